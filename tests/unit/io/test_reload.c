#include "io/settings/reload.h"

#include "io/settings/options.h"

#include "scarce.h"
#include "test.h"

#include <unistd.h>

static const char *const fixed[] = { "peer.listen", "peer.state_dir", "seeds.a",
				     NULL };
static const char *const foreign[] = { "seed", NULL };

static char path[] = "/tmp/reload-XXXXXX";
static struct options options;
static struct reload r;

static void write_file(const char *text)
{
	FILE *file = fopen(path, "w");

	assert_non_null(file);
	assert_true(fputs(text, file) >= 0);
	fclose(file);
}

/* With another file; NULL: nothing is new. */
static const struct config *reload(const char *text)
{
	write_file(text);
	return reload_read(&r, NULL);
}

static int enter(void **state)
{
	static char level[] = "--log-level=error", program[] = "peer";
	static char option[] = "-c";
	static char *argv[] = { program, option, path, level, NULL };
	int fd = mkstemp(path);

	(void)state;
	if (fd < 0)
		return -1;
	close(fd);
	write_file("[seeds]\na = 127.0.0.1:1\n[log]\nlevel = info\n");
	if (options_read(&options, PROGRAM_PEER, 4, argv, NULL) >= 0)
		return -1;
	reload_init(&r, &options, fixed, foreign);
	return 0;
}

static int leave(void **state)
{
	(void)state;
	reload_end(&r);
	return unlink(path);
}

TEST(options_and_what_is_fixed_or_foreign_win_over_a_new_file)
{
	const struct config *c;

	assert_null(reload("[seeds]\na = 127.0.0.1:1\n[log]\nlevel = debug\n"));
	c = reload("[seeds]\na = 127.0.0.1:3\nc = 127.0.0.1:4\n"
		   "[peer]\nlisten = 127.0.0.1:99\n[seed]\nperiod = 9s\n");
	assert_non_null(c);
	assert_int_equal(c->log.level, LOG_ERROR);
	assert_string_equal(c->peer.listen, options.config.peer.listen);
	assert_int_equal(c->seed.period_ms, options.config.seed.period_ms);
	assert_int_equal(c->seed_count, 2);
	assert_int_equal(c->seeds[0].port, 1);
	assert_int_equal(c->seeds[1].port, 4);
}

TEST(the_own_entry_may_get_another_name_but_not_move)
{
	const struct config *c = reload("[seeds]\nother = 127.0.0.1:1\n");

	assert_non_null(c);
	assert_int_equal(c->seed_count, 1);
	assert_string_equal(c->seeds[0].name, "other");
	assert_null(reload("[seeds]\nother = 127.0.0.1:3\n"));
	assert_int_equal(r.now->seeds[0].port, 1);
	for (int port = 3; port < 5; port++) { /* somebody else's */
		c = reload(port == 3
				   ? "[seeds]\nother=127.0.0.1:1\nb=[::1]:3\n"
				   : "[seeds]\nother=127.0.0.1:1\nb=[::1]:4\n");
		assert_non_null(c);
		assert_int_equal(c->seeds[1].port, port);
	}
}

TEST(what_stays_may_contradict_what_is_new)
{
	assert_non_null(reload("[seeds]\na = 127.0.0.1:1\n"));
	assert_null(reload("[seeds]\na = 127.0.0.1:1\n[peer]\nstate_dir = x\n"
			   "[security]\nsign = yes\n"));
	assert_false(r.now->security.sign);
}

TEST(only_a_file_that_is_taken_whole_is_all_in_effect)
{
	static const struct {
		const char *text;
		bool all_in_effect;
	} files[] = {
		{ "[seeds]\na=127.0.0.1:1\n[overlay]\nsample=7\n", true },
		{ "[seeds]\na=127.0.0.1:1\n[overlay]\nsimple=7\n", false },
		{ "[seeds]\na=127.0.0.1:1\n[overlay]\nsample=7\n", true },
		{ "[seeds]\na=127.0.0.1:1\n[peer]\nstate_dir=x\n", false },
		{ "[seeds]\na=127.0.0.1:1\n[peer]\nstate_dir=x\n", false },
		{ "[seeds]\na=127.0.0.1:1\n[seed]\nperiod=9s\n", true },
	};

	for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
		(void)reload(files[i].text);
		assert_int_equal(r.all_in_effect, files[i].all_in_effect);
	}
}

TEST(a_change_that_finds_no_memory_is_not_in_effect)
{
	write_file("[seeds]\na=127.0.0.1:1\n[overlay]\nsample=5\n");
	for (long n = 0, failures = 1; failures > 0; n++) {
		reload_end(&r);
		reload_init(&r, &options, fixed, foreign);
		scarce_after(n, false);
		(void)reload_read(&r, nullptr);
		failures = scarce_end();
		assert_true(!r.all_in_effect || r.now->overlay.sample == 5);
	}
	assert_true(r.all_in_effect);
}

TEST(history_takes_effect_even_at_its_default_value)
{
	(void)reload("[seeds]\na = 127.0.0.1:1\n");
	assert_true(r.now->gossip.keeps_all);
	assert_non_null(
		reload("[seeds]\na=127.0.0.1:1\n[gossip]\nhistory=3M\n"));
	assert_false(r.now->gossip.keeps_all);
	assert_non_null(reload("[seeds]\na = 127.0.0.1:1\n"));
	assert_true(r.now->gossip.keeps_all);
}

/* Somebody may be reading them. */
TEST(the_last_ones_outlive_their_end_and_are_bounded)
{
	const struct config *c, *last = NULL;
	char text[80];
	size_t n = 0;

	for (;; n++) {
		snprintf(text, sizeof text,
			 "[seeds]\na = 127.0.0.1:1\n[overlay]\nsample = %zu\n",
			 n % 30 + 1);
		c = reload(text);
		if (c == NULL)
			break;
		if (last != NULL)
			assert_int_equal(last->overlay.sample,
					 (n + 29) % 30 + 1);
		last = c;
	}
	assert_in_range(n, RELOAD_KEPT_MAX - 10, RELOAD_KEPT_MAX + 1);
	/* A minute later. */
	for (size_t i = 0; i < r.kept_count; i++)
		r.kept[i].until_ms = 0;
	assert_non_null(reload_read(&r, NULL));
	assert_int_equal(r.kept_count, RELOAD_KEPT_MIN + 1);
}

TEST_GROUP(enter, leave);
