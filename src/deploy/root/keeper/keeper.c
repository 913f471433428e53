#include "deploy/root/keeper/keeper.h"

#include "deploy/root/keeper/daemons.h"
#include "deploy/root/durable.h"
#include "deploy/root/keeper/keeper_impl.h"
#include "deploy/root/place.h"
#include "io/os/clock.h"

#include <poll.h>
#include <sys/param.h>
#include <sys/socket.h>

#define TICK_MS 1000
/* The time that daemons get to reload before their keys are checked again. */
#define RELOAD_WAIT_MS 200
#define REVIEW_MAX_MS 60000
/* After this many failed checks, daemons that still have the old key are
 * restarted. */
#define RESTART_ROUND 3
#define WARNING_ROUND 5
#define FAULT_ROUND 2

/* Logs the error, unless it repeats the previous one. */
static void log_error_once(struct keeper *k)
{
	if (strcmp(k->warning, error_text()) == 0)
		return;
	FORMAT(k->warning, "%s", error_text());
	SAY("%s", k->warning);
}

static void schedule_key_review(struct keeper *k, bool reload)
{
	k->prepared &= !reload;
	k->review = (struct backoff){ 0 };
	k->round = 0;
}

/* Installs a fetched notice, and returns false to reject it. If the key files
 * cannot be read or written, the disk is at fault and the notice is not
 * rejected, because the retry delays would cut the machine off for hours. */
static bool handle_fetched_notice(void *keeper, const char *text,
				  uint64_t serial)
{
	struct keeper *k = keeper;
	bool ok = keystore_apply_notice(&k->store, text, serial);

	if (!ok)
		log_error_once(k);
	schedule_key_review(k, true);
	return ok || k->store.keys.n == 0 || !keystore_save_known(&k->store);
}

static void read_signers(const struct keystore *s, struct machine_report *r)
{
	SCOPED_BUF list = {};

	if (!trust_read_signers(s->path, &list))
		buf_reset(&list);
	report_set_signers(r, buf_said(&list));
}

/* Renews the configuration folder's boot mark. It is stored in the lock file,
 * which the agent protects from releases. */
static void renew_config_boot_mark(struct keeper *k)
{
	const struct keystore *s = &k->store;
	struct machine_report r;

	read_signers(s, &r);
	k->boot = mark_renew(
		s->lock_fd, trust_path_beside_config(s->path, ".").text,
		trust_path_beside_config(s->path, SIGNERS).text, r.signers);
	k->reply.mark = k->boot.mark;
}

/* Loads the key files, installs a pending network key, and renews the machine
 * key if needed. The folder is synced, because a killed process may have
 * renamed a file without syncing. */
static bool prepare_key_files(struct keeper *k)
{
	struct keystore *s = &k->store;
	bool ok;

	k->reply.epoch++;
	k->unsaved = false;
	if (!keystore_load(s) || !keystore_take_agent_lock(s) ||
	    !keystore_lock(s))
		return false;
	if (k->boot.mark.left == 0)
		renew_config_boot_mark(k);
	ok = keystore_install(s) && keystore_renew_machine_key(s, k->name) &&
	     durable_can_replace(s->key_path) && durable_sync(s->key_path) &&
	     place_sync_path(trust_path_beside_config(s->path, "").text);
	keystore_unlock(s);
	if (ok && !notice_is_up_to_date(&s->notice, &s->keys, 0))
		log_error_once(k);
	return ok;
}

/* Tells the local seeds to drop the excluded machines, which cannot register
 * again now that the seeds have the new key. */
static void drop_excluded_from_seeds(const struct keystore *s)
{
	for (size_t i = 0; i < s->notice.excluded.count; i++) {
		const char *name = s->notice.excluded.at[i].name;
		char command[ABOUT_NAME_MAX + 32];

		FORMAT(command, "drop-excluded %s", name);
		if (notice_excludes_name(&s->notice, name))
			daemons_send_command(s, "seed", command);
	}
}

/* Returns whether a peer runs and all local daemons use the key file's keys.
 * Others are reloaded, and later restarted, but only for a notice's key, so
 * that a manual key rotation is not disturbed. */
static bool update_daemon_keys(struct keeper *k)
{
	const struct keystore *s = &k->store;
	bool ours = s->keys.n == 1 &&
		    notice_distributes_key(&s->notice, &s->keys.v[0]);
	bool hard =
		k->round >= RESTART_ROUND && clock_ms() >= k->restart.due_ms;
	enum remedy remedy = !ours  ? REMEDY_NONE
			     : hard ? REMEDY_RESTART
				    : REMEDY_RELOAD;
	struct daemons seeds = daemons_check(s, "seed", remedy);
	struct daemons peers = daemons_check(s, "peer", remedy);

	if (remedy == REMEDY_RESTART && seeds.other + peers.other > 0) {
		k->restart.pause_ms = MAX(k->restart.pause_ms, REVIEW_MAX_MS);
		backoff_extend(&k->restart, clock_ms(), PAUSE_MAX_MS);
		schedule_key_review(k, false);
	}
	if (k->switching && seeds.other == 0)
		drop_excluded_from_seeds(s);
	k->runs_seed = seeds.current > 0;
	k->has_queue = peers.has_queue;
	k->has_dropped = peers.has_dropped;
	k->switching = ours && seeds.other > 0;
	if (seeds.other + peers.other > 0)
		return FAIL("a local daemon is silent, of an old release, or "
			    "has other keys than %s",
			    s->key_path);
	return peers.current > 0 ||
	       FAIL("no peer runs in %s", s->config.control.directory);
}

static void write_key_report(struct keeper *k)
{
	const struct keystore *s = &k->store;
	struct machine_report r = { .key_count = s->keys.n,
				    .serial = s->notice.head.serial,
				    .knows_edges = true,
				    .runs_seed = k->runs_seed,
				    .has_queue = k->has_queue,
				    .has_dropped = k->has_dropped };

	FORMAT(r.name, "%s", s->own.name);
	FORMAT(r.key, "%s", s->own.public_key);
	FORMAT(r.run, "%s", k->run);
	read_signers(s, &r);
	if (k->forgets)
		report_limit_signers(&r, k->boot.signers);
	report_format(&r, &s->keys.v[0], k->reply.report);
}

/* When due, brings the key files and the daemons up to date. This machine's key
 * report is written only after both have succeeded. */
static void review_keys(struct keeper *k)
{
	if (keystore_has_changed(&k->store)) {
		schedule_key_review(k, true);
		fetch_reset_retry_delays(&k->fetcher);
	}
	if (clock_ms() < k->review.due_ms)
		return;
	*k->reply.report = '\0';
	k->prepared = (k->prepared && durable_can_replace(k->store.key_path)) ||
		      prepare_key_files(k);
	if (k->prepared && update_daemon_keys(k)) {
		if (*k->run != '\0')
			write_key_report(k);
		schedule_key_review(k, false);
		k->restart = (struct backoff){ 0 };
		/* Check again later, because a seed that was just starting may
		 * have read the old key. `rekey` waits for a new edge's queue,
		 * which its first link usually clears. */
		k->review.due_ms =
			clock_ms() + (k->has_queue ? TICK_MS : REVIEW_MAX_MS);
		return;
	}
	if (*k->store.config.security.key_file != '\0' &&
	    (!k->prepared || (k->round >= WARNING_ROUND && *k->run != '\0'))) {
		if (!k->prepared && k->round >= FAULT_ROUND)
			report_format_fault(k->run, error_text(),
					    k->reply.report);
		error_set("this machine cannot report its key: %s",
			  error_text());
		log_error_once(k);
	}
	if (k->round++ == 0)
		k->review.due_ms = clock_ms() + RELOAD_WAIT_MS;
	else
		backoff_extend(&k->review, clock_ms(), REVIEW_MAX_MS);
}

/* Asks for a newer notice: all seeds at the start and after a seed has refused
 * the key, and otherwise one seed per period. Returns when to ask next. */
static int64_t poll_seeds_for_notice(struct keeper *k)
{
	const struct config *c = &k->store.config;
	uint64_t serial = k->store.notice.head.serial;

	if (!k->prepared || c->seed_count == 0)
		return INT64_MAX;
	if (k->searched && clock_ms() < k->poll_ms)
		return k->poll_ms;
	if (k->searched)
		fetch_next(&k->fetcher, serial);
	for (size_t i = 0; !k->searched && i < c->seed_count; i++)
		fetch_start(&k->fetcher, i, serial);
	k->searched = true;
	k->poll_ms = clock_ms() + c->seed.period_ms;
	return k->poll_ms;
}

static void remember_reported_key(struct keeper *k, const char *text)
{
	struct keystore *s = &k->store;
	struct machine_report r;

	if (k->prepared && report_parse(text, &s->keys.v[0], &r))
		k->unsaved |= known_add_reported_key(
			&s->known, &s->notice, &r,
			(uint64_t)MAX(clock_wall_ms(), 1));
}

/* Handles KEEPER_ASK: stores the daemon's name, run ID and count of key
 * refusals, and replies with this machine's key report. */
static bool answer_courier_request(struct keeper *k,
				   const struct keeper_request *q)
{
	if (q->refusals > 0 && (q->refusals != k->refusals ||
				strncmp(k->run, q->text, DECIMAL_MAX) != 0))
		k->searched = false;
	k->refusals = q->refusals;
	if (strncmp(k->run, q->text, DECIMAL_MAX) != 0) {
		FORMAT(k->run, "%.*s", (int)strspn(q->text, "0123456789"),
		       q->text);
		schedule_key_review(k, false);
	}
	if (strcmp(k->name, q->name) != 0) {
		FORMAT(k->name, "%s", q->name);
		schedule_key_review(k, strcmp(k->name, k->store.own.name) != 0);
	}
	if (k->forgets != q->forgets)
		schedule_key_review(k, false);
	k->forgets = q->forgets;
	if (k->unsaved && k->prepared && keystore_save_known(&k->store))
		k->unsaved = false;
	else if (k->unsaved && k->prepared)
		log_error_once(k);
	review_keys(k);
	return send(k->channel, &k->reply, sizeof k->reply, MSG_NOSIGNAL) ==
	       sizeof k->reply;
}

static bool receive_courier_request(struct keeper *k)
{
	struct keeper_request q;

	if (recv(k->channel, &q, sizeof q, 0) != sizeof q)
		return false;
	q.text[REPORT_MAX] = q.name[ABOUT_NAME_MAX] = '\0';
	if (q.kind == KEEPER_ASK)
		return answer_courier_request(k, &q);
	remember_reported_key(k, q.text);
	return true;
}

void keeper_run(int channel, const char *config, const char *user)
{
	static struct keeper k;
	bool readable = false;

	k.channel = channel;
	k.fetcher = (struct fetcher){ &k.store, user, handle_fetched_notice,
				      .ctx = &k };
	umask(022);
	keystore_init(&k.store, config);
	/* Wait only briefly for the lock, because the courier blocks on the
	 * keeper's replies, and that delays deployments. */
	k.store.lock_wait_ms = TICK_MS;
	poll(&(struct pollfd){ channel, POLLIN, 0 }, 1, -1);
	while (!readable || receive_courier_request(&k)) {
		int64_t due_ms;

		review_keys(&k);
		due_ms = MIN(clock_ms() + TICK_MS, k.review.due_ms);
		readable = fetch_wait(
			&k.fetcher, channel,
			clock_sooner(clock_left(due_ms),
				     clock_left(poll_seeds_for_notice(&k))));
	}
}
