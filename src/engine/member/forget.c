#include "engine/member/forget.h"

#include "io/os/pool.h"
#include "io/transport/seed_talk.h"
#include "engine/member/hub/hub_values.h"
#include "wire/machine.h"

struct request {
	/* Must be first: the job is cast back to this struct. */
	struct job job;
	const struct member *me;
	struct config_seed seed;
	const char *name;
	bool done;
};

/* Asks one seed to forget the machine. The reply lists no members, but the
 * machines that the seed still remembers, which reveals a seed that ignores
 * `forget`. */
static void ask_seed_to_forget(struct job *job, struct waker *w, bool stopped)
{
	struct request *q = (void *)job;
	const struct config *c = q->me->config;
	struct addr own = hub_self(q->me->hub).addr, who;
	struct asker as = { &q->me->to_seeds, .from = &own };
	struct message m = { .type = MSG_GET_PEER_LIST }, reply = { 0 };
	const struct member_list *left = &reply.peer_list.machines;

	m.get_peer_list = (struct msg_get_peer_list){ .has_after = true,
						      .after = UINT32_MAX,
						      .forget = q->name };
	memcpy(m.get_peer_list.network, c->peer.network, NETWORK_MAX);
	q->done = !stopped &&
		  seed_talk(&q->seed, &as, &m, MSG_PEER_LIST, w,
			    c->overlay.seed_timeout_ms, &reply, &who) == ERR_OK;
	for (size_t i = 0; q->done && i < left->n; i++)
		q->done = about_compare_names(left->v[i].about, q->name) != 0;
	message_clear(&reply);
}

size_t forget_at_seeds(const struct member *me, const char *name)
{
	const struct config *c = me->config;
	struct request all[CONFIG_SEEDS_MAX];
	size_t n = c->seed_count, left = 0;
	struct pool *pool;

	if (pool_start(&pool, "seed-client", CONFIG_SEEDS_MAX, 0) != ERR_OK)
		return n;
	for (size_t i = 0; i < n; i++) {
		all[i] = (struct request){ .job.run = ask_seed_to_forget,
					   .me = me,
					   c->seeds[i],
					   name };
		(void)!pool_submit(pool, &all[i].job);
	}
	(void)pool_wait(pool, me->observer.is_ending, me->observer.ctx);
	pool_join(pool);
	for (size_t i = 0; i < n; i++)
		left += !all[i].done;
	return left;
}

/* A machine may have returned since its record was deleted. So the deletion
 * must be newer than the incarnation that the seed remembers, and no exchange
 * of values that could bring a newer record may be in progress. */
void forget_missed(const struct member *me, const struct config_seed *seed,
		   const struct member_list *machines, struct waker *w)
{
	enum exchange_state x = hub_value_outlook(me->hub, DISK_NONE).exchange;
	bool going = (x == EXCHANGE_DONE || x == EXCHANGE_NONE) &&
		     !keys_are_edge(me->to_seeds.keys);

	for (size_t i = 0; going && i < machines->n; i++) {
		struct about a = about_split(machines->v[i].about);
		struct request q = { .me = me, *seed, a.name, true };
		const struct value *v =
			table_find(hub_lock_values(me->hub),
				   text_of(machine_key(a.name).s));
		bool forgotten =
			v != nullptr && value_record(v).deleted &&
			value_record(v).version > machines->v[i].id.incarnation;

		hub_unlock_values(me->hub);
		if (forgotten)
			ask_seed_to_forget(&q.job, w, false);
		going = q.done;
	}
}
