#include "io/settings/options.h"

#include "sockets.h"
#include "texts.h"

#include <fcntl.h>
#include <sys/stat.h>

#define SEEDS "[seeds]\nnode1 = 127.0.0.1:5345\nnode2 = 127.0.0.1:5281\n"

/* What the last run left behind. */
static struct options options;
static char out[32768], err[4096];

/* --- a run with its own stdout and stderr, in a directory of its own ---- */

static char room[ROOM_MAX];

static void write_file(const char *path, const char *text)
{
	FILE *file = fopen(path, "w");

	assert_non_null(file);
	assert_int_equal(fwrite(text, 1, strlen(text), file), strlen(text));
	fclose(file);
}

static int enter(void **state)
{
	(void)state;
	room_make(room);
	assert_int_equal(chdir(room), 0);
	write_file("config.ini", SEEDS);
	return 0;
}

static int leave(void **state)
{
	(void)state;
	release_stderr();
	room_remove(room);
	return chdir("/");
}

static int run_into(int to_out, char **argv, char **envp)
{
	enum program program = argv[0][0] == 'p' ? PROGRAM_PEER : PROGRAM_SEED;
	int stdout_kept = dup(STDOUT_FILENO), status, argc = 0;

	while (argv[argc] != NULL)
		argc++;
	fflush(stdout);
	assert_true(dup2(to_out, STDOUT_FILENO) >= 0);
	catch_stderr();
	status = options_read(&options, program, argc, argv, envp);
	if (status < 0 && options.check)
		status = options_print_check(&options);
	snprintf(err, sizeof err, "%s", release_stderr());
	fflush(stdout);
	clearerr(stdout);
	assert_true(dup2(stdout_kept, STDOUT_FILENO) >= 0);
	close(stdout_kept);
	return status;
}

static void says(int status, int expected, const char *message)
{
	assert_string_equal(err, message);
	assert_int_equal(status, expected);
	assert_string_equal(out, "");
}

/* A line like "peer --list": the program and its arguments. */
static int run_with(const char *line, char **envp)
{
	static char text[400], *argv[24]; /* the options point into them */
	int to_out = memfd_create("out", 0), status;
	char *rest = text;
	ssize_t n;

	snprintf(text, sizeof text, "%s", line);
	memset(argv, 0, sizeof argv);
	for (size_t i = 0; rest != NULL; i++)
		argv[i] = strsep(&rest, " ");
	status = run_into(to_out, argv, envp);
	n = pread(to_out, out, sizeof out - 1, 0);
	assert_true(n >= 0);
	out[n] = '\0';
	close(to_out);
	return status;
}

static int run(const char *line)
{
	return run_with(line, NULL);
}

static void goes_on(int status)
{
	assert_string_equal(err, "");
	assert_int_equal(status, -1);
}

#define OPTIONS_TEST(name) TEST_WITH(name, enter, leave)

/* To whom it is asked, and the words behind it. All that follows "send" is
 * text. */
OPTIONS_TEST(a_question_takes_the_words_behind_it)
{
	static const struct {
		const char *line, *to, *words;
		bool json;
	} t[] = {
		{ "peer --to 5001 get a --json b", "5001", " get a b", true },
		{ "seed --to list", "list", "", false },
		{ "peer -c /dev/null --to peers", "peers", "", false },
		{ "peer --to 5001 --json send run -l host:1 --json", "5001",
		  " send run -l host:1 --json", true },
		{ "peer --to send --json -- -x", "send", " --json -- -x",
		  false },
		{ "peer --to 5001 -- send -x", "5001", " send -x", false },
		{ "peer to send -t a --json", "send", " -t a --json", false },
		{ "peer to --json 5001 send -l x", "5001", " send -l x", true },
		{ "peer why web1 --json", "why", " web1", true },
		{ "seed --to send list --json", "send", " list", true },
	};

	for (size_t i = 0; i < COUNT_OF(t); i++) {
		char words[100] = "";

		goes_on(run(t[i].line));
		for (int k = 0; k < options.word_count; k++)
			strcat(strcat(words, " "), options.words[k]);
		assert_string_equal(words, t[i].words);
		assert_string_equal(options.to, t[i].to);
		assert_int_equal(options.json, t[i].json);
		assert_false(options.listen_given);
		assert_null(options.name);
	}
	assert_int_equal(run("peer --to 5001 --foo send a"), EXIT_USAGE);
}

/* --- what is printed ---------------------------------------------------- */

/* Which of the words between the bars are in out. */
static size_t count_in_out(const char *words)
{
	const char *word;
	size_t n = 0;

	while ((word = next_text(&words)) != NULL)
		n += strstr(out, word) != NULL;
	return n;
}

OPTIONS_TEST(the_help_names_every_option_in_80_columns)
{
	static const char *const helps[] = { "seed -h", "peer --help" };

	for (size_t peer = 0; peer < 2; peer++) {
		char *rest = out, *line;

		assert_int_equal(run(helps[peer]), EXIT_DONE);
		assert_string_equal(err, "");
		assert_int_equal(
			count_in_out(
				"-c, --config FILE|-l, --listen HOST:PORT|"
				"--log-dir DIR|"
				"--log-level LEVEL|--set SECTION.KEY=VALUE|"
				"--check|--print-config|--no-color|--to|"
				"-V, --version|-h, --help|./config.ini|"
				"/etc/seedpeer/config.ini|--json|Example: |"
				"SEEDPEER_SECTION_KEY|Usage: | 69 |78"),
			19);
		assert_int_equal(
			count_in_out("--send|--receive|--count N|--map|"
				     "--wait SECONDS|default 10|127.0.0.1:0|"
				     "-a, --advertise HOST:PORT"),
			peer ? 8 : 0);
		while ((line = strsep(&rest, "\n")) != NULL)
			assert_true(strlen(line) <= 80);
	}
}

OPTIONS_TEST(help_and_version_need_no_configuration)
{
	write_file("config.ini", "nonsense\n");
	assert_int_equal(run("peer --help -c /nonexistent"), EXIT_DONE);
	assert_int_equal(run("peer --help --foo"), EXIT_USAGE);
	assert_int_equal(run("peer --version"), EXIT_DONE);
	assert_string_equal(out, "peer (Seed and Peer) " SEEDPEER_VERSION "\n");
	assert_string_equal(err, "");
	assert_int_equal(run("seed -V"), EXIT_DONE);
	assert_string_equal(out, "seed (Seed and Peer) " SEEDPEER_VERSION "\n");
}

OPTIONS_TEST(check_tells_the_file_and_the_seeds)
{
	assert_int_equal(run("peer --check"), EXIT_DONE);
	assert_string_equal(out, "config.ini: ok, 2 seeds\n");
	assert_string_equal(err, "");
	assert_int_equal(run("seed --check --set seeds.node2="), EXIT_DONE);
	assert_string_equal(out, "config.ini: ok, 1 seed\n");
	write_file("config.ini", SEEDS "[peer]\nlisen = 127.0.0.1:1\n");
	says(run("peer --check"), EXIT_CONFIG,
	     "config.ini:5: unknown key 'lisen' in [peer]; did you mean listen "
	     "in [peer]?\n");
}

OPTIONS_TEST(print_config_shows_the_result_of_all_sources)
{
	static char printed[sizeof out];

	assert_int_equal(run("peer --print-config --set overlay.dials=3"),
			 EXIT_DONE);
	assert_string_equal(err, "");
	assert_non_null(strstr(out, "\n# set by config.ini:3\nnode2 = "));
	assert_non_null(strstr(out, "; set by --set overlay.dials\n"
				    "dials = 3\n"));
	memcpy(printed, out, sizeof out);
	write_file("other.ini", printed);
	assert_int_equal(run("seed --print-config -c other.ini"), EXIT_DONE);
	assert_non_null(strstr(out, "; set by other.ini:"));
	without_comments(out);
	without_comments(printed);
	assert_string_equal(out, printed);
}

OPTIONS_TEST(print_config_names_what_set_a_value)
{
	static const struct {
		const char *options, *line;
	} t[] = {
		{ "", "; set by config.ini:5\ndirectory = logs\n" },
		{ " --log-dir x", "; set by --log-dir\ndirectory = x\n" },
		{ " --set log.color=auto --no-color",
		  "; set by --no-color\ncolor = never\n" },
		{ " --receive --since-last --set peer.state_dir=s",
		  "; set by --since-last\ncatch_up = yes\n" },
		{ " --receive --skip-history",
		  "; set by --skip-history\ncatch_up = no\n" },
		{ " --set gossip.catch_up=no",
		  "; set by --set gossip.catch_up\ncatch_up = no\n" },
		{ "", "; set by environment SEEDPEER_LOG_LEVEL\n"
		      "level = warn\n" },
		{ "", "; derived\ndirectory = /run/x\n" },
	};
	char *envp[] = { "SEEDPEER_LOG_LEVEL=warn", "RUNTIME_DIRECTORY=/run/x",
			 NULL };
	char line[100];

	write_file("config.ini", SEEDS "[log]\ndirectory = logs\n"
				       "[gossip]\ncatch_up = no\n"
				       "[control]\ndirectory = bin/run\n");
	for (size_t i = 0; i < COUNT_OF(t); i++) {
		snprintf(line, sizeof line, "peer --print-config%s",
			 t[i].options);
		assert_int_equal(run_with(line, envp), EXIT_DONE);
		if (strstr(out, t[i].line) == NULL)
			fail_msg("%s: no %s", line, t[i].line);
	}
}

OPTIONS_TEST(a_full_disk_behind_stdout_is_told)
{
	int full = open("/dev/full", O_WRONLY | O_CLOEXEC);

	assert_int_equal(
		run_into(full, (char *[]){ "peer", "--help", NULL }, NULL),
		EXIT_OUTPUT);
	assert_string_equal(err, "peer: cannot write to stdout: "
				 "No space left on device\n");
	assert_int_equal(
		run_into(full, (char *[]){ "seed", "--check", NULL }, NULL),
		EXIT_OUTPUT);
	close(full);
}

/* --- wrong usage -------------------------------------------------------- */

OPTIONS_TEST(wrong_usage_gets_one_line_and_a_hint)
{
	static const char *const t[][3] = {
		{ "peer --foo", "unknown option --foo" },
		{ "seed --foo=bar", "unknown option --foo" },
		{ "peer -x", "unknown option -x" },
		{ "peer --no-color -Vx", "unknown option -x" },
		{ "peer --no-color -xV", "unknown option -x" },
		{ "peer --log", "unknown option --log" },
		{ "peer --a\x1b[2J", "unknown option --a\\x1b[2J" },
		{ "peer --check=yes", "option --check takes no value" },
		{ "peer --help=me", "option --help takes no value" },
		{ "peer --listen", "option --listen needs a value" },
		{ "peer --json -l", "option -l needs a value" },
		{ "peer --state-dir x", "unknown option --state-dir; did you "
					"mean --set peer.state_dir=VALUE?" },
		{ "peer -check",
		  "long options begin with two dashes, not '-check'" },
		{ "seed \xe2\x80\x93"
		  "check",
		  "'\xe2\x80\x93"
		  "check' begins with a long dash; options begin "
		  "with --" },
		{ "peer --set log.level debug",
		  "--set takes one argument, SECTION.KEY=VALUE, not "
		  "'log.level'" },
		{ "seed --log-dir", "option --log-dir needs a value" },
		/* Options of the peer. */
		{ "seed --send", "unknown option --send" },
		{ "seed --receive", "unknown option --receive" },
		{ "seed --count=1", "unknown option --count" },
		{ "seed --list=1", "unknown option --list" },
		{ "seed --advertise=a:1", "unknown option --advertise" },
		{ "seed -a a:1", "unknown option --advertise" },
		{ "seed --wait 7", "unknown option --wait" },
		/* What does not go together. */
		{ "peer --follow", "--follow needs --members or --values" },
		{ "peer --send --json text",
		  "send --json reads one object per line from stdin, "
		  "and takes no argument or --file", " send" },
		{ "peer --update", "--update needs --init or --join" },
		{ "peer get a --update",
		  "--update applies to init and join, not to get", " get" },
		{ "peer --applied upload",
		  "write upload PATH [NAME], or upload - NAME", " upload" },
		{ "seed --json", "--json needs --to" },
		{ "peer --to 5001 --send peers",
		  "--to cannot be combined with --send", " to" },
		{ "peer --map --receive",
		  "--map cannot be combined with --receive", " map" },
		{ "peer --trace --list",
		  "--trace cannot be combined with --list", " trace" },
		{ "peer --trace=12ab34 hello",
		  "--trace=12ab34 publishes nothing", " trace" },
		{ "peer --file x",
		  "--file needs --put, --send or --query" },
		{ "peer --send --file x hello",
		  "give the data as an argument or with --file, not both",
		  " send" },
		{ "peer --count 3", "--count needs --receive" },
		{ "peer --list --count 3",
		  "--count needs --receive; it does not apply to list",
		  " list" },
		{ "peer --list --send", "--list cannot be combined with --send",
		  " list" },
		/* Arguments: a seed has one, its name. */
		{ "peer list node1", "unexpected argument 'node1'", " list" },
		{ "seed node1 no\tde2", "unexpected argument 'no\\tde2'" },
	};

	for (size_t i = 0; i < COUNT_OF(t); i++) {
		char expected[200];

		snprintf(expected, sizeof expected,
			 "%.4s: %s\nTry '%s%s'.\n", t[i][0], t[i][1],
			 *t[i][0] == 's' ? "seed --help" : "peer help",
			 t[i][2] != NULL ? t[i][2] : "");
		says(run(t[i][0]), EXIT_USAGE, expected);
	}
	assert_int_equal(run("peer --since-last"), EXIT_USAGE);
	/* As it was started, if that was by its name. */
	run_into(STDOUT_FILENO, (char *[]){ "x", "-x", NULL }, NULL);
	assert_string_equal(err, "seed: unknown option -x\n"
				 "Try 'bin/seed --help'.\n");
	goes_on(run("peer --send --receive --json --count=1"));
	goes_on(run("peer --json --list"));
	goes_on(run("peer one --send two -- --json"));
	assert_int_equal(options.message_count, 3);
	assert_string_equal(options.messages[2], "--json");
	assert_false(options.json);
}

/* Refuses that option with each of the values between the bars. */
static void refuses_each(const char *option, const char *values,
			 const char *reason)
{
	char line[600], *value;

	while ((value = next_text(&values)) != NULL) {
		snprintf(line, sizeof line, "peer %s=%s", option, value);
		assert_int_equal(run(line), EXIT_USAGE);
		assert_non_null(strstr(err, reason));
	}
}

OPTIONS_TEST(a_count_and_a_wait_have_one_form)
{
	refuses_each("--receive --count",
		     "|0|x|-1|1.5|1K|1;2|99999999999999999999",
		     "--count must be 1 or more, not '");
	refuses_each("--send --wait", "|x|-1|5secs.|25h|0.0001",
		     "must be a duration of at most 24h, not '");
	goes_on(run("peer --send --wait 5SEC --receive --count \t1"));
	assert_int_equal(options.wait_ms, 5000);
	assert_int_equal(options.count, 1);
	goes_on(run("peer --send --wait 0.25"));
	assert_int_equal(options.wait_ms, 250);
	goes_on(run("peer --send --wait=0"));
	assert_int_equal(options.wait_ms, 0);
	goes_on(run("peer --receive --count=9223372036854775807"));
	assert_true(options.count == 9223372036854775807u);
}

/* --- options that go on ------------------------------------------------- */

OPTIONS_TEST(a_seed_may_have_a_name)
{
	static const char *const t[][2] = {
		{ "seed node1 --no-color", "node1" },
		{ "seed -- -node", "-node" },
		{ "seed nowhere", "nowhere" }, /* though it is none */
	};

	for (size_t i = 0; i < COUNT_OF(t); i++) {
		goes_on(run(t[i][0]));
		assert_string_equal(options.name, t[i][1]);
	}
	goes_on(run("seed --"));
	assert_null(options.name);
}

OPTIONS_TEST(without_options_all_is_off)
{
	goes_on(run("peer --"));
	assert_string_equal(out, "");
	assert_string_equal(options.config_path, "config.ini");
	assert_int_equal(options.config.seed_count, 2);
	assert_false(options.send || options.receive || options.json ||
		     options.list || options.no_color || options.check ||
		     options.print_config || options.help || options.version ||
		     options.listen_given || options.log_dir_given);
	assert_int_equal(options.count, 0);
	assert_int_equal(options.wait_ms, 10000);
}

OPTIONS_TEST(every_option_arrives_where_it_belongs)
{
	goes_on(run("peer --no-color --send --receive --json --count 17 "
		    "--wait 3 -l a:1 --log-dir x --set hooks.join=true"));
	assert_true(options.no_color && options.send && options.receive &&
		    options.json && options.listen_given &&
		    options.log_dir_given && options.hooks_given &&
		    !options.list);
	assert_int_equal(options.count, 17);
	assert_int_equal(options.wait_ms, 3000);
	goes_on(run("peer --list"));
	assert_true(options.list);
	goes_on(run("seed --listen=0.0.0.0:1 --log-dir=x node2"));
	assert_true(options.listen_given && options.log_dir_given);
	assert_false(options.hooks_given);
	assert_string_equal(options.name, "node2");
}

/* An option goes over the environment, the environment over the file, the file
 * over what is built in; and the later of two options over the first. */
OPTIONS_TEST(a_value_comes_from_where_it_was_said_last)
{
	static const struct {
		const char *words, *variable, *printed;
	} t[] = {
		{ "peer", "", "\nmax_links = 12\n" },
		{ "peer", "", "\ndials = 5\n" },
		{ "peer", "SEEDPEER_OVERLAY_DIALS=6", "\ndials = 6\n" },
		{ "peer --set overlay.dials=7", "SEEDPEER_OVERLAY_DIALS=6",
		  "\ndials = 7\n" },
		{ "seed", "SEEDPEER_SEEDS_NODE2=127.0.0.1:9",
		  "\nnode2 = 127.0.0.1:9\n" },
		{ "seed --set seeds.more=[::1]:9", "", "\nmore = [::1]:9\n" },
		{ "peer -l a:1 --set peer.listen=b:2", "", "\nlisten = b:2\n" },
		{ "peer --set peer.listen=b:2 --listen=a:1", "",
		  "\nlisten = a:1\n" },
		{ "peer -a a.example:7001", "",
		  "\nadvertise = a.example:7001\n" },
		{ "seed --log-dir /logs --log-level debug", "",
		  "[log]\ndirectory = /logs\nlevel = debug\n" },
		{ "peer --no-color --set log.color=always", "",
		  "\ncolor = never\n" },
		/* A service has its own directory for sockets. */
		{ "peer", "RUNTIME_DIRECTORY=/run/a:/run/b",
		  "[control]\ndirectory = /run/a\n" },
		{ "peer",
		  "RUNTIME_DIRECTORY=", "[control]\ndirectory = bin/run\n" },
		{ "seed --set control.directory=here",
		  "RUNTIME_DIRECTORY=/run/a", "[control]\ndirectory = here\n" },
	};

	write_file("config.ini", SEEDS "[overlay]\ndials = 5\n");
	for (size_t i = 0; i < COUNT_OF(t); i++) {
		char *envp[] = { (char *)t[i].variable, "HOME=/", NULL };
		char line[100];

		snprintf(line, sizeof line, "%s --print-config", t[i].words);
		assert_int_equal(run_with(line, envp), EXIT_DONE);
		assert_string_equal(err, "");
		without_comments(out);
		if (strstr(out, t[i].printed) == NULL)
			fail_msg("%s: no%s", line, t[i].printed);
	}
}

OPTIONS_TEST(a_wrong_value_is_told_with_where_it_stands)
{
	/* How the only line of the answer begins. */
	static const char *const t[][2] = {
		{ "peer -l here", "peer: --listen: listen must be HOST:PORT" },
		{ "peer --advertise a:0",
		  "peer: --advertise: advertise must be HOST:PORT or empty" },
		{ "seed --log-level=loud", "seed: --log-level: level must be" },
		{ "seed --log-dir=", "seed: --log-dir: directory must be" },
		{ "peer --set overlay.dails=1",
		  "peer: --set overlay.dails: unknown key 'dails' in [over" },
		{ "peer --set dials",
		  "peer: --set: must be section.key=value, not 'dials'" },
		{ "peer --set liveness.interval=1m",
		  "peer: --set liveness.interval: [liveness] timeout must be" },
		{ "peer -l a:1 -a 0.0.0.0:1",
		  "peer: --advertise: [peer] advertise: peers cannot" },
		{ "peer --set seeds.node2=127.0.0.1:5345",
		  "peer: --set seeds.node2: seeds node1 and node2 have the" },
		/* Of a file. */
		{ "peer -c missing.ini", "missing.ini: No such file or dir" },
		{ "peer -c config.ini/x", "config.ini/x: Not a directory\n" },
		{ "peer --config=", ": No such file or directory\n" },
		{ "peer -c dir", "dir: is a directory\n" },
		{ "peer -c loop.ini", "loop.ini: Too many levels of symb" },
		{ "peer -c /dev/zero", "/dev/zero: is larger than 1 MiB\n" },
		{ "seed -c /dev/null --check", "/dev/null: no seeds: [seeds]" },
		{ "seed -c other.ini", "other.ini:4: level must be error, " },
	};

	write_file("other.ini", "[seeds]\nx = 127.0.0.1:1\n[log]\nlevel=loud");
	assert_int_equal(symlink("loop.ini", "loop.ini"), 0);
	assert_int_equal(mkdir("dir", 0700), 0);
	for (size_t i = 0; i < COUNT_OF(t); i++) {
		assert_int_equal(run(t[i][0]), EXIT_CONFIG);
		if (strncmp(err, t[i][1], strlen(t[i][1])) != 0)
			fail_msg("%s: %s", t[i][0], err);
		assert_ptr_equal(strchr(err, '\n'), err + strlen(err) - 1);
		assert_string_equal(out, "");
	}
}

OPTIONS_TEST(of_a_contradiction_the_last_word_is_blamed)
{
	static const char reason[] =
		"[overlay] dials must not be more than max_links";
	char *envp[] = { "SEEDPEER_OVERLAY_MAX_LINKS=4", "SEEDPEER_=", NULL };
	const struct {
		const char *line;
		char **envp;
		const char *blamed;
		int dials, max_links;
	} t[] = {
		{ "peer --check", NULL, "config.ini:7", 6, 5 },
		{ "peer --check", envp,
		  "environment SEEDPEER_OVERLAY_MAX_LINKS", 6, 4 },
		{ "peer --set overlay.dials=5 --check", envp,
		  "peer: --set overlay.dials", 5, 4 },
	};

	write_file("config.ini",
		   SEEDS "[overlay]\nmax_links = 5\n\ndials = 6\n");
	for (size_t i = 0; i < COUNT_OF(t); i++) {
		char expected[200];

		snprintf(expected, sizeof expected,
			 "%s: %s (dials = %d, max_links = %d)\n", t[i].blamed,
			 reason, t[i].dials, t[i].max_links);
		says(run_with(t[i].line, t[i].envp), EXIT_CONFIG, expected);
	}
	goes_on(run_with("peer --set overlay.dials=4", envp));
}

/* Seeds, peers and people at a shell read the same file. */
OPTIONS_TEST(what_a_program_does_not_use_does_not_stop_it)
{
	static const char *const sections[] = {
		"[security]\nsign = yes\n",
		"[overlay]\ndials = 6\nmax_links = 5\n",
		"[peer]\nadvertise = 0.0.0.0:1\n",
	};
	static const char *const others[] = { "peer --list", "peer --doctor",
					      "peer --receive" };
	char text[200];

	for (size_t i = 0; i < COUNT_OF(sections); i++) {
		snprintf(text, sizeof text, "%s%s", SEEDS, sections[i]);
		write_file("config.ini", text);
		goes_on(run("seed node1"));
		assert_int_equal(run("peer --check"), EXIT_CONFIG);
	}
	write_file("config.ini", SEEDS "[security]\nsign = yes\n");
	for (size_t i = 0; i < COUNT_OF(others); i++)
		goes_on(run(others[i]));
	goes_on(run("peer --set peer.state_dir=state"));
	goes_on(run("peer --send")); /* a daemon may sign for it */
	says(run("peer --send --set control.clients=no"), EXIT_CONFIG,
	     "config.ini:5: [security] sign needs a [peer] state_dir for the "
	     "key\n");
	assert_int_equal(run("peer --receive --log-dir x"), EXIT_CONFIG);
	/* The seeds themselves concern everybody. */
	write_file("config.ini", "[seeds]\na = a:1\nb = a:1\n");
	assert_int_equal(run("seed a"), EXIT_CONFIG);
}

/* --- where the configuration comes from --------------------------------- */

OPTIONS_TEST(a_bad_variable_is_a_wrong_configuration)
{
	char *envp[] = { "SEEDPEER_OVERLAY_DIALS=many", NULL };

	says(run_with("peer --set overlay.dials=3", envp), EXIT_CONFIG,
	     "environment SEEDPEER_OVERLAY_DIALS: dials must be a number "
	     "(1 to 15), not 'many'\n");
}

OPTIONS_TEST(what_may_be_a_mistake_is_told_and_taken)
{
	char *envp[] = { "SEEDPEER_KEY_FILE=key", NULL };

	write_file("config.ini", SEEDS "[hooks]\njoin = a ; b\nleave = a | b");
	assert_int_equal(run_with("peer --set hooks.death=$A", envp), -1);
	assert_int_equal(strncmp(err, "config.ini:5: ", 14), 0);
	assert_non_null(strstr(err, "\nconfig.ini:6: commands run without"));
	assert_non_null(strstr(err, "\nenvironment SEEDPEER_KEY_FILE: "));
	assert_non_null(strstr(err, "\npeer: --set hooks.death: commands run"));
	assert_string_equal(options.config.hooks.command[HOOK_JOIN], "a");
	/* Who only asks a daemon is spared. */
	goes_on(run_with("peer --set hooks.death=$A --to peers", envp));
}

OPTIONS_TEST(a_home_directory_stands_for_the_tilde)
{
	char home[ROOM_MAX + 8];

	goes_on(run_with("peer --set peer.state_dir=~/state",
			 (char *[]){ "HOME=/home/a", NULL }));
	assert_string_equal(options.config.peer.state_dir, "/home/a/state");
	write_file("x.ini", SEEDS);
	snprintf(home, sizeof home, "HOME=%s", room);
	goes_on(run_with("peer --config=~/x.ini", (char *[]){ home, NULL }));
	write_file("config.ini", SEEDS "[log]\ndirectory = ~/logs");
	assert_int_equal(run("peer --"), EXIT_CONFIG);
	assert_int_equal(strncmp(err, "config.ini:5: the home", 22), 0);
}

/* Its disk may not be there yet: another configuration would be a surprise. */
OPTIONS_TEST(a_link_to_nothing_is_an_error)
{
	unlink("config.ini");
	assert_int_equal(symlink("disk/x.ini", "config.ini"), 0);
	says(run("peer --set seeds.a=a:1"), EXIT_CONFIG,
	     "config.ini: is a link to disk/x.ini, which does not exist\n");
}

OPTIONS_TEST(a_pipe_is_not_read_a_second_time)
{
	static struct options again;
	struct buf why = { 0 };
	int fd;

	assert_int_equal(mkfifo("pipe", 0600), 0);
	fd = open("pipe", O_RDWR | O_CLOEXEC);
	assert_true(fd >= 0);
	goes_on(run("peer --"));
	options.config_path = "pipe";
	assert_int_not_equal(options_read_again(&again, &options, &why),
			     ERR_OK);
	assert_int_equal(strncmp(buf_text(&why), "pipe: is a pipe", 15), 0);
	buf_free(&why);
	close(fd);
}

OPTIONS_TEST(the_last_file_that_was_named_is_read)
{
	write_file("other.ini", "[seeds]\nx = 127.0.0.1:1\n");
	goes_on(run("peer -c missing.ini -c other.ini"));
	assert_string_equal(options.config_path, "other.ini");
	assert_int_equal(options.config.seed_count, 1);
	goes_on(run("peer -c /dev/null --set seeds.a=a:1"));
	assert_string_equal(options.config_path, "/dev/null");
}

OPTIONS_TEST(a_default_file_that_is_no_file_is_an_error)
{
	unlink("config.ini");
	assert_int_equal(mkdir("config.ini", 0700), 0);
	says(run("peer --set seeds.a=a:1"), EXIT_CONFIG,
	     "config.ini: is a directory\n");
}

OPTIONS_TEST(without_any_file_the_built_in_values_hold)
{
	unlink("config.ini");
	if (access(OPTIONS_FILE_SYSTEM, F_OK) == 0)
		skip();
	says(run("peer --"), EXIT_CONFIG,
	     "peer: no seeds: [seeds] is empty or missing; there is no "
	     "./config.ini and no /etc/seedpeer/config.ini\n");
	says(run_with("seed --", (char *[]){ "HOME=/nowhere", NULL }),
	     EXIT_CONFIG,
	     "seed: no seeds: [seeds] is empty or missing; there is no "
	     "./config.ini, no /nowhere/.config/seedpeer/config.ini and no "
	     "/etc/seedpeer/config.ini\n");
	goes_on(run("peer --set seeds.a=a:1"));
	assert_null(options.config_path);
	assert_int_equal(run("seed --set seeds.a=a:1 --check"), EXIT_DONE);
	assert_string_equal(out, "no file: ok, 1 seed\n");
}

/* Elsewhere a file of the user's is found, and that has an example of all that
 * is built in. */
OPTIONS_TEST(an_installed_program_has_its_files_at_home)
{
	static const struct {
		const char *words, *variable, *log, *control;
	} t[] = {
		{ "peer", "X=", "HOME/.local/state/seedpeer",
		  "HOME/.local/state/seedpeer/run" },
		{ "seed", "XDG_STATE_HOME=/x", "/x/seedpeer",
		  "/x/seedpeer/run" },
		{ "seed", "XDG_STATE_HOME=x", "HOME/.local/state/seedpeer",
		  "HOME/.local/state/seedpeer/run" },
		{ "peer", "STATE_DIRECTORY=/s/a:/s/b", "/s/a", "/s/a/run" },
		{ "peer", "RUNTIME_DIRECTORY=/r", "HOME/.local/state/seedpeer",
		  "/r" },
		/* What was asked for. */
		{ "peer --log-dir bin", "STATE_DIRECTORY=/s", "bin", "/s/run" },
		{ "peer --set control.directory=bin/run",
		  "SEEDPEER_LOG_DIRECTORY=bin", "bin", "bin/run" },
		{ "peer -c ../../config.ini", "STATE_DIRECTORY=/s", "logs",
		  "/s/run" },
		{ "peer -c ../b/here.ini", "STATE_DIRECTORY=/s", "bin",
		  "bin/run" },
		{ "peer -c ../full.ini", "STATE_DIRECTORY=/s", "bin",
		  "bin/run" },
	};
	char home[ROOM_MAX + 8];

	snprintf(home, sizeof home, "HOME=%s", room);
	write_file("config.ini", SEEDS "[log]\ndirectory = logs\n");
	assert_int_equal(system("mkdir -p .config/seedpeer a/b"), 0);
	write_file("a/full.ini", SEEDS "[log]\ndirectory = bin\n"
				       "[control]\ndirectory = bin/run\n");
	write_file(".config/seedpeer/config.ini",
		   SEEDS "[log]\ndirectory = bin\n"
			 "[control]\ndirectory = bin/run\n");
	assert_int_equal(chdir("a/b"), 0);
	write_file("here.ini", SEEDS);
	for (size_t i = 0; i < COUNT_OF(t); i++) {
		char *envp[] = { (char *)t[i].variable, home, NULL };
		const char *got[] = { options.config.log.directory,
				      options.config.control.directory };
		const char *want[] = { t[i].log, t[i].control };

		assert_int_equal(run_with(t[i].words, envp), -1);
		for (size_t k = 0; k < 2; k++) {
			char path[100];
			bool at_home = strncmp(want[k], "HOME", 4) == 0;

			snprintf(path, sizeof path, "%s%s", at_home ? room : "",
				 want[k] + (at_home ? 4 : 0));
			assert_string_equal(got[k], path);
		}
	}
	assert_int_equal(run_with("peer", (char *[]){ home, NULL }), -1);
	assert_non_null(strstr(options.config_path, "/.config/seedpeer/"));
	/* A daemon says which one it took; scripts do not want to hear it. */
	assert_non_null(strstr(err, "peer: there is no ./config.ini; read /"));
	goes_on(run_with("peer --list", (char *[]){ home, NULL }));
	/* Nobody's home. */
	goes_on(run_with("peer -c /dev/null --set seeds.a=a:1",
			 (char *[]){ "HOME=/", NULL }));
	assert_string_equal(options.config.log.directory, "/var/lib/seedpeer");
	assert_int_equal(chdir(room), 0);
}

OPTIONS_TEST(a_file_of_a_mebibyte_is_read_and_a_longer_one_is_not)
{
	const char line[] = "# sixteen bytes\n";
	char *text = malloc(CONFIG_FILE_MAX + 2);
	size_t n = strlen(SEEDS);

	assert_non_null(text);
	for (size_t i = 0; i < CONFIG_FILE_MAX; i++)
		text[i] = line[i % 16];
	memcpy(text, SEEDS "\n#", n + 2);
	text[CONFIG_FILE_MAX] = '\0';
	write_file("config.ini", text);
	goes_on(run("peer --"));
	memcpy(text + CONFIG_FILE_MAX, "\n", 2);
	write_file("config.ini", text);
	says(run("peer --"), EXIT_CONFIG, "config.ini: is larger than 1 MiB\n");
	free(text);
}

static bool keeps_all(const char *line, char *variable)
{
	static char *envp[2];

	envp[0] = variable;
	goes_on(run_with(line, envp));
	return options.config.gossip.keeps_all;
}

OPTIONS_TEST(only_a_daemon_without_a_history_setting_keeps_its_whole_store)
{
	static char variable[] = "SEEDPEER_GOSSIP_HISTORY=3M";
	struct buf none = { 0 }, why = { 0 };

	assert_true(keeps_all("peer", NULL));
	assert_false(keeps_all("peer --send", NULL));
	assert_false(keeps_all("peer --receive", NULL));
	assert_false(keeps_all("peer --set gossip.history=3M", NULL));
	assert_false(keeps_all("peer", variable));
	assert_ok(options_read_settings(&options, "config.ini", &none, NULL,
					&why));
	assert_false(options.config.gossip.keeps_all); /* the library */
	/* A member checks again once a name has turned out to be several seeds. */
	assert_ok(options_check(&options, &options.config,
				&(struct config_fault){ 0 }));
	write_file("config.ini", SEEDS "[gossip]\nhistory = 3M\n");
	assert_false(keeps_all("peer", NULL));
}

OPTIONS_TEST(a_daemon_runs_the_same_on_its_saved_configuration)
{
	static const char *const files[] = {
		SEEDS,
		SEEDS "[store]\nuse_relay = no\n[hooks]\nresume = no\n",
		SEEDS "[gossip]\nhistory = 3M\n[log]\ndirectory = bin\n",
	};
	char *envp[] = { "HOME=/nowhere", NULL }, setting[CONFIG_SETTING_MAX];
	static struct config before;

	assert_int_equal(mkdir("etc", 0700), 0);
	for (size_t i = 0; i < COUNT_OF(files); i++) {
		size_t at = 0;

		write_file("etc/a.ini", files[i]);
		goes_on(run_with("peer -c etc/a.ini", envp));
		before = options.config;
		assert_int_equal(
			run_with("peer -c etc/a.ini print-config", envp),
			EXIT_DONE);
		write_file("etc/a.ini", out);
		goes_on(run_with("peer -c etc/a.ini", envp));
		if (config_next_change(&before, &options.config, &at, setting))
			fail_msg("file %zu: %s differs", i, setting);
		assert_int_equal(options.config.gossip.keeps_all,
				 before.gossip.keeps_all);
	}
	assert_int_equal(unlink("etc/a.ini") + rmdir("etc"), 0);
}

OPTIONS_TEST(a_ttl_that_looks_like_months_is_minutes_with_a_warning)
{
	goes_on(run("peer --send --ttl 3m x"));
	assert_int_equal(run("peer --send --ttl 3M x"), -1);
	assert_int_equal(options.ttl_ms, 180000);
	assert_non_null(strstr(err, "warning: --ttl: M means minutes"));
}
