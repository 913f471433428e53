/* The head of a notice, and its way from a real seed to notice_ask. */
#include "io/transport/notice_ask.h"

#include "scarce.h"
#include "sockets.h"

#include "seed/seed.h"

#include <fcntl.h>

#define KEY_1 "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE="
#define KEY_2 "AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgI="
#define HEAD NOTICE_HEADER "7\npass " KEY_2 "\n"

static struct member_key key_of(uint8_t byte)
{
	struct member_key k = {};

	memset(k.secret, byte, sizeof k.secret);
	k.id = key_id_of(k.secret);
	return k;
}

TEST(a_head_ends_after_its_passes)
{
	struct member_key one = key_of(1), three = key_of(3);
	struct notice_head h;

	assert_true(notice_head_parse(HEAD "pass " KEY_1 "\nmachine", &h));
	assert_int_equal(h.serial, 7);
	assert_int_equal(h.pass_count, 2);
	assert_int_equal(h.bytes, strlen(HEAD "pass " KEY_1 "\n"));
	assert_ptr_equal(notice_head_find_pass(&h, &one.id), &h.passes[1]);
	assert_null(notice_head_find_pass(&h, &three.id));
	notice_head_free(&h);
}

TEST(a_bad_head_is_refused_and_left_empty)
{
	static const char *const bad[] = {
		"",
		"seedpeer-notice 2\nserial 7\npass " KEY_2 "\n",
		NOTICE_HEADER "7",
		NOTICE_HEADER "7\n",
		NOTICE_HEADER "7\npass " KEY_2,
		NOTICE_HEADER "7\npass " KEY_2 "=\n",
		NOTICE_HEADER "\npass " KEY_2 "\n",
		NOTICE_HEADER "0\npass " KEY_2 "\n",
		NOTICE_HEADER "07\npass " KEY_2 "\n",
		NOTICE_HEADER "9007199254740992\npass " KEY_2 "\n",
		HEAD "pass AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgIC\n",
	};
	struct notice_head h;

	EACH_ROW (i, bad) {
		assert_false(notice_head_parse(bad[i], &h));
		assert_null(h.passes);
		assert_int_equal(h.serial, 0);
	}
}

/* --- a seed with KEY_1 -------------------------------------------------- */

struct fixture {
	char room[ROOM_MAX], path[ROOM_MAX + 16];
	struct config config;
	struct config_seed entry;
	struct keys *keys;
	struct log *log;
	struct seed *seed;
	struct buf got;
};

static void put(struct fixture *f, const char *name, const char *text, off_t n)
{
	int fd;

	(void)snprintf(f->path, sizeof f->path, "%s/%s", f->room, name);
	fd = open(f->path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	assert_int_equal(ftruncate(fd, n), 0);
	close(fd);
}

static void open_seed(struct fixture *f)
{
	struct log_options quiet = { .path = "/dev/null",
				     .config = &f->config.log };
	struct buf why = { 0 };

	config_init(&f->config);
	f->config.seed.handshake_ms = f->config.seed.idle_ms = PATIENCE_MS;
	room_make(f->room);
	put(f, "key", KEY_1, KEY_TEXT);
	assert_ok(keys_open(&f->keys, f->path, &why));
	assert_ok(log_open(&f->log, &quiet));
	strcpy(f->entry.host, "127.0.0.1");
}

static void start(struct fixture *f, const char *config_path)
{
	struct addr listen = local_addr(ADDR_V4);
	struct seed_options o = { .config = &f->config,
				  .log = f->log,
				  .keys = f->keys,
				  .listen = &listen,
				  .listen_count = 1,
				  .config_path = config_path };

	assert_ok(seed_start(&f->seed, &o));
	f->entry.port = f->seed->self.addr.port;
}

static void close_seed(struct fixture *f)
{
	if (f->seed != NULL) {
		seed_stop(f->seed);
		seed_join(f->seed);
	}
	keys_close(f->keys);
	log_close(f->log);
	buf_free(&f->got);
	room_remove(f->room);
}

FIXTURE(open_seed, close_seed);

static enum err ask(struct fixture *f, struct member_key pass, uint64_t after)
{
	return notice_ask(&f->entry, &pass, after, PATIENCE_MS, NULL, &f->got);
}

FIXTURE_TEST(only_a_newer_notice_is_appended)
{
	put(f, NOTICE_FILE, HEAD, NOTICE_MAX);
	start(f, f->path);
	buf_char(&f->got, '>');
	assert_ok(ask(f, key_of(2), 7));
	assert_int_equal(ask(f, key_of(2), 8), ERR_RANGE);
	assert_int_equal(ask(f, key_of(3), 0), ERR_KEY);
	assert_int_equal(f->got.len, 1);
	assert_ok(ask(f, key_of(2), 6));
	assert_int_equal(f->got.len, 1 + NOTICE_MAX);
	assert_memory_equal(f->got.data, ">" HEAD, sizeof HEAD);
}

FIXTURE_TEST(a_seed_without_a_file_answers_the_pass_of_its_key)
{
	struct member_key key = key_of(1);

	start(f, NULL);
	assert_ok(ask(f, key_pass_of(&key), 0));
	assert_int_equal(ask(f, key, 0), ERR_KEY);
	assert_int_equal(f->got.len, 0);
}

FIXTURE_TEST(an_unchanged_file_is_not_read_again)
{
	struct member_key pass = key_of(2);
	struct notice_file file;

	put(f, NOTICE_FILE, HEAD, sizeof HEAD);
	notice_file_init(&file, f->path, f->log);
	assert_true(notice_file_find_pass(&file, &pass.id, &pass));
	file.head.serial = 99;
	assert_true(notice_file_find_pass(&file, &pass.id, &pass));
	assert_int_equal(file.head.serial, 99);
	notice_file_free(&file);
}

FIXTURE_TEST(a_file_is_tried_again_after_a_lack_of_memory)
{
	struct member_key pass = key_of(2);

	put(f, NOTICE_FILE, HEAD, sizeof HEAD);
	for (unsigned n = 0; n < 2; n++) {
		struct notice_file file;

		notice_file_init(&file, f->path, f->log);
		scarce_after(n, true);
		assert_false(notice_file_find_pass(&file, &pass.id, &pass));
		assert_compare(scarce_end(), >, 0);
		assert_true(notice_file_find_pass(&file, &pass.id, &pass));
		notice_file_free(&file);
	}
}

/* --- a bad line --------------------------------------------------------- */

static int timeouts;  /* so many reads end after one byte */
static bool arriving; /* and segments come meanwhile */
static _Atomic uint32_t segments;

struct sock_flow __wrap_sock_flow(int fd);
struct sock_flow __wrap_sock_flow(int fd)
{
	(void)fd;
	return (struct sock_flow){ .received = segments };
}

enum err __real_talk_recv_raw(struct talk *t, uint8_t *out, size_t n,
			      size_t *got, int64_t timeout_ms);
enum err __wrap_talk_recv_raw(struct talk *t, uint8_t *out, size_t n,
			      size_t *got, int64_t timeout_ms);
enum err __wrap_talk_recv_raw(struct talk *t, uint8_t *out, size_t n,
			      size_t *got, int64_t timeout_ms)
{
	assert_int_equal(timeout_ms, NOTICE_GAP_MS);
	if (timeouts-- <= 0)
		return __real_talk_recv_raw(t, out, n, got, timeout_ms);
	assert_ok(__real_talk_recv_raw(t, out, 1, got, timeout_ms));
	segments += arriving;
	return ERR_TIMEOUT;
}

FIXTURE_TEST(a_timeout_counts_only_if_no_segment_arrives)
{
	put(f, NOTICE_FILE, HEAD, sizeof HEAD);
	start(f, f->path);
	timeouts = 3;
	assert_int_equal(ask(f, key_of(2), 0), ERR_TIMEOUT);
	assert_int_equal(f->got.len, 0);
	arriving = true;
	assert_ok(ask(f, key_of(2), 0));
	assert_int_equal(f->got.len, sizeof HEAD);
	assert_string_equal(f->got.data, HEAD);
}
