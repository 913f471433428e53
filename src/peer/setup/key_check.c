#include "peer/setup/key_check.h"

#include "io/os/files.h"
#include "io/transport/seed_talk.h"
#include "wire/notice.h"

#include <string.h>

#define CONNECT_MS 500 /* for seeds that are not up, if another one answers */
#define SLOW_CONNECT_MS 5000 /* if none does, and for a repair */

struct question {
	const struct config_seed *seed;
	const struct greeting *greeting;
	int64_t connect_ms;
	pthread_t thread;
	bool started;
	enum err answer;
};

static void *ask(void *question)
{
	struct question *q = question;

	q->answer = seed_talk_try(q->seed, q->greeting, q->connect_ms);
	return NULL;
}

/* Returns whether seed i of c runs on this machine, in a network with others.
 */
static bool is_ours(const struct plan *p, const struct config *c, size_t i)
{
	size_t k = config_seed_place(&p->config, &c->seeds[i]);

	return !p->loopback &&
	       (k < p->config.seed_count ? p->local[k] : p->dropped[i]);
}

/* Asks all seeds of c at once. This machine's own seed gets its key from this
 * setup. Its refusal therefore never counts, and it speaks for the old key only
 * if no other seed of the join file refuses that. */
static struct votes vote(const struct plan *p, const struct config *c,
			 const struct member_key *key, int64_t connect_ms)
{
	const struct greeting g = { .role = CHANNEL_TO_SEED, .pass = key };
	struct question q[CONFIG_SEEDS_MAX];
	struct votes v = { 0 };
	size_t n = c->seed_count, ours = 0;
	bool overruled = false;

	for (size_t i = 0; i < n; i++) {
		q[i] = (struct question){ &c->seeds[i], &g,
					  .connect_ms = connect_ms };
		q[i].started =
			thread_start(&q[i].thread, ask, &q[i], "ask") == ERR_OK;
	}
	for (size_t i = 0; i < n; i++) {
		if (q[i].started)
			thread_join(q[i].thread);
		else
			ask(&q[i]);
		v.accepted += q[i].answer == ERR_OK;
		v.refused += q[i].answer == ERR_KEY && !is_ours(p, c, i);
		v.strangers += q[i].answer == ERR_NO_SEED;
		ours += q[i].answer == ERR_OK && is_ours(p, c, i);
		overruled |= q[i].answer == ERR_KEY &&
			     config_has_seed(&p->config, &c->seeds[i]);
	}
	if (c == &p->before && overruled)
		v.accepted -= ours;
	return v;
}

/* Returns whether the notice beside the configuration has replaced the key. */
static bool is_revoked(const struct plan *p, const struct member_key *key)
{
	struct member_key pass = notice_pass_of(key);
	struct buf path = { 0 }, text = { 0 };
	struct notice_head h = { 0 };
	const struct member_key *found = NULL;
	bool revoked;

	buf_add(&path, p->join_path, strlen(p->join_path) - strlen("join"));
	buf_str(&path, NOTICE_FILE);
	if (files_read_path(buf_said(&path), NOTICE_MAX, &text) == ERR_OK &&
	    notice_head_parse(buf_said(&text), &h))
		found = notice_head_find(&h, &pass.id);
	revoked = found != NULL && found != &h.passes[h.pass_count - 1];
	notice_head_free(&h);
	buf_free(&path);
	buf_free(&text);
	return revoked;
}

/* Returns whether a key is in use. One seed that accepts it is no proof,
 * because an excluded seed keeps the old key. */
static bool is_in_use(struct votes v)
{
	return v.accepted > 0 && v.accepted >= v.refused;
}

enum key_verdict key_judge(const struct key_facts *f)
{
	if (f->revoked || (f->file.refused > 0 && f->file.accepted == 0))
		return KEY_OUTDATED;
	if (f->replaces && is_in_use(f->file) && !is_in_use(f->own))
		return KEY_REPLACES;
	return f->foreign ? KEY_DIFFERS : KEY_FITS;
}

bool key_check(struct plan *p)
{
	const struct member_key *key = &p->join_keys.v[0], *own = &p->keys.v[0];
	bool other = !key_id_equal(&key->id, &own->id);
	struct key_facts f = {
		.foreign = keyring_find(&p->keys, &key->id) == NULL,
		.revoked = other && is_revoked(p, key),
		.replaces = other && p->options->update && !p->new_config
	};
	enum key_verdict verdict;

	if (!f.replaces)
		f.file = vote(p, &p->config, key, CONNECT_MS);
	if (f.file.accepted + f.file.refused == 0)
		f.file = vote(p, &p->config, key, SLOW_CONNECT_MS);
	if (f.replaces && f.file.accepted > 0)
		f.own = vote(p, &p->before, own, SLOW_CONNECT_MS);
	verdict = key_judge(&f);
	if (verdict == KEY_OUTDATED)
		buf_fmt(&p->why,
			"the join file is outdated: the network no longer "
			"accepts its key; the current one is "
			"/etc/seedpeer/join "
			"on the machine that ran init (after a rotation by "
			"hand, repeat init)%s",
			f.revoked ? "" : OR_FILTER);
	else if (verdict == KEY_DIFFERS)
		buf_fmt(&p->why,
			"%s: holds a different key; use a current join file "
			"with --update while its seeds run, or move the key "
			"away",
			p->key_path);
	else if (f.file.refused > 0)
		buf_str(&p->warnings,
			"Warning: some seeds refuse this key; "
			"the join file may be outdated" OR_FILTER ".\n");
	else if (f.file.strangers > 0)
		buf_fmt(&p->warnings, "Warning: %s in the place of a seed.\n",
			err_text(ERR_NO_SEED));
	p->replaces_key = verdict == KEY_REPLACES;
	if (p->replaces_key)
		p->keys = p->join_keys;
	return verdict == KEY_FITS || verdict == KEY_REPLACES;
}
