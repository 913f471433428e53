/* When a seed grants a claim, and when it leaves the name open. */
#include "seed/names.h"

#include "seed/recovery.h"
#include "sockets.h"

#include <fcntl.h>

#define NETWORK_KEY "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=\n"
#define A "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
#define B "BAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
#define ALIVE PROBE_ALIVE

/* The claimant has port 1, and the other member port 2. */
static const struct row {
	const char *name;
	struct {
		enum probe_outcome outcome;
		const char *key;
	} members[2];
	const char *holder;
	const char *other_name; /* if it is not the claimant's */
	bool lacks_socket, recovers;
} rows[] = {
	{ "beside a worker", { { ALIVE, A }, { ALIVE, "" } }, .holder = A },
	{ "beside its former run",
	  { { ALIVE, A }, { PROBE_REFUSED, "" } },
	  .holder = A },
	{ "at two addresses", { { ALIVE, A }, { ALIVE, A } }, .holder = A },
	{ "beside another name",
	  { { ALIVE, A }, { ALIVE, B } },
	  A,
	  .other_name = "office2" },
	{ "once the seed has recovered",
	  { { ALIVE, A }, { ALIVE, "" } },
	  A,
	  .recovers = true },
	{ "beside a namesake", { { ALIVE, A }, { ALIVE, B } }, .holder = "" },
	{ "beside a silent member",
	  { { ALIVE, A }, { PROBE_SILENT, "" } },
	  .holder = "" },
	{ "gone, and a namesake is left",
	  { { PROBE_REFUSED, "" }, { ALIVE, B } },
	  .holder = "" },
	{ "at a seed that nobody can tell to replace",
	  { { ALIVE, A }, { ALIVE, "" } },
	  "",
	  .lacks_socket = true },
};

static const struct row *row;
static int probes, sleeps;
static bool recovering; /* until the seed has looked once */

bool __wrap_recovery_is_pending(const struct recovery *r);
bool __wrap_recovery_is_pending(const struct recovery *r)
{
	bool pending = recovering;

	(void)r;
	recovering = false;
	return pending;
}

enum err __wrap_waker_sleep(struct waker *w, int64_t until_ms);
enum err __wrap_waker_sleep(struct waker *w, int64_t until_ms)
{
	(void)w, (void)until_ms;
	sleeps++;
	return ERR_OK;
}

enum probe_outcome __wrap_probe_run(struct log *log, const struct greeting *g,
				    const struct addr *to, struct waker *w,
				    const struct probe_limits *limits,
				    struct identity *found);
enum probe_outcome __wrap_probe_run(struct log *log, const struct greeting *g,
				    const struct addr *to, struct waker *w,
				    const struct probe_limits *limits,
				    struct identity *found)
{
	(void)log, (void)g, (void)w, (void)found;
	assert_int_equal(sleeps, row->recovers);
	probes++;
	(void)snprintf(limits->key, SIGN_KEY_TEXT + 1, "%s",
		       row->members[to->port - 1].key);
	return row->members[to->port - 1].outcome;
}

enum err __wrap_pool_submit(struct pool *p, struct job *j);
enum err __wrap_pool_submit(struct pool *p, struct job *j)
{
	(void)p;
	j->run(j, NULL, false);
	return ERR_OK;
}

static struct keys *open_keys(const char *room)
{
	char path[ROOM_MAX + 8];
	struct buf why = { 0 };
	struct keys *keys;
	int fd;

	(void)snprintf(path, sizeof path, "%s/key", room);
	fd = open(path, O_CREAT | O_WRONLY, 0600);
	assert_int_equal(write(fd, NETWORK_KEY, strlen(NETWORK_KEY)),
			 strlen(NETWORK_KEY));
	close(fd);
	assert_ok(keys_open(&keys, path, &why));
	return keys;
}

static struct identity list(struct seed *s, uint16_t port, const char *name)
{
	struct identity id = { .addr = { .family = ADDR_V4, .port = port },
			       .incarnation = 7 };

	id.addr.ip[0] = 127;
	assert_ok(registry_put_about(s->registry, &id, &(struct hash){ 0 },
				     name, 0));
	return id;
}

static void claim_twice(struct seed *s)
{
	struct msg_register reg = { list(s, 1, "office"), .about = "office" };

	(void)list(s, 2, row->other_name != NULL ? row->other_name : "office");
	names_note_claim(s->names, &reg);
	assert_string_equal(holders_find(seed_holders(s), "office").key,
			    row->holder);
	probes = 0;
	names_note_claim(s->names, &reg);
	assert_int_equal(probes > 0, !*row->holder && !row->lacks_socket);
}

TEST(a_claim_is_granted_only_without_doubt)
{
	static struct config config = { .seed.peers_max = 2 };
	struct registry_config limits = { .peers_max = 2 };
	char room[ROOM_MAX];

	room_make(room);
	EACH_NAMED_ROW (i, rows) {
		struct seed s = { &config, .to_us.keys = open_keys(room),
				  .registry = registry_new(&limits) };

		row = &rows[i];
		recovering = row->recovers;
		sleeps = 0;
		s.control = row->lacks_socket ? NULL : (void *)room;
		mutex_init(&s.mu);
		assert_ok(names_start(&s, NULL));
		claim_twice(&s);
		names_join(s.names);
		mutex_destroy(&s.mu);
		registry_free(s.registry);
		keys_close(s.to_us.keys);
	}
	room_remove(room);
}
