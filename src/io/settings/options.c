#include "io/settings/options.h"

#include "base/keyring.h"
#include "base/typed.h"
#include "io/settings/reading.h"

#include <errno.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TEXT_COLUMN 30 /* of a help text, where the explanations start */
#define COUNT_MAX INT64_MAX
#define APPLIED_WAIT_MS 60000 /* after a write */
#define RESTART_WAIT_MS 600000
#define HEADING (-1)          /* the letter of a row that begins a group */

enum { FOR_SEED = 1 << PROGRAM_SEED, FOR_PEER = 1 << PROGRAM_PEER };
enum { FOR_BOTH = FOR_SEED | FOR_PEER };

/* Options without a letter; above any character. */
enum {
	OPT_LOG_DIR = 256,
	OPT_LOG_LEVEL,
	OPT_SET,
	OPT_CHECK,
	OPT_PRINT_CONFIG,
	OPT_NO_COLOR,
	OPT_SEND,
	OPT_RECEIVE,
	OPT_JSON,
	OPT_COUNT,
	OPT_TOPIC,
	OPT_TTL,
	OPT_ORDERED,
	OPT_SINCE_LAST,
	OPT_LIST,
	OPT_GENKEY,
	OPT_DOCTOR,
	OPT_WAIT,
	OPT_FILE,
	OPT_TO,
	OPT_MAP,
	OPT_MEMBERS,
	OPT_FOLLOW,
	OPT_TRACE,
	OPT_CONFIRM,
	OPT_QUERY,
	OPT_TAG,
	OPT_MACHINE,
	OPT_BATCH,
	OPT_EXPECT,
	OPT_ALL,
	OPT_NO_CANCEL,
	OPT_AWAIT_RESTART,
	OPT_FORGET,
	OPT_INIT,
	OPT_JOIN,
	OPT_UPDATE,
	OPT_DEFAULT,
	OPT_PUT, /* from here on, the values in the help are operands */
	OPT_GET,
	OPT_DELETE,
	OPT_MATCHING,
	OPT_VALUES,
	OPT_APPLIED,
};

#define FLAG(f) offsetof(struct options, f)
/* config is the first member, so that 0 can mean no flag. */
_Static_assert(FLAG(config) == 0, "offset 0 is not a flag");

static const struct row rows[] = {
	{ "", NULL, HEADING, FOR_PEER, 0, NULL, NULL, "Values" },
	{ "get", "KEY", OPT_GET, FOR_PEER, FLAG(get), NULL, NULL,
	  "print a value and exit (status 1 if there is none)" },
	{ "default", "VALUE", OPT_DEFAULT, FOR_PEER, 0, NULL, NULL,
	  "with --get: print this if there is no value" },
	{ "put", "KEY VALUE", OPT_PUT, FOR_PEER, FLAG(put), NULL, NULL,
	  "set a value on all machines, and exit; with\n"
	  "--json: write the objects of --values from stdin" },
	{ "delete", "KEY", OPT_DELETE, FOR_PEER, FLAG(delete), NULL, NULL,
	  "delete a value on all machines, and exit" },
	{ "matching", "PATTERN...", OPT_MATCHING, FOR_PEER, FLAG(matching),
	  NULL, NULL,
	  "with --delete: delete the values whose keys match,\n"
	  "and print their number" },
	{ "values", "[PATTERN...]", OPT_VALUES, FOR_PEER, FLAG(values), NULL,
	  NULL,
	  "print the values whose keys match, as in 'app.>'\n"
	  "or 'app/>', and exit" },
	{ "", NULL, HEADING, FOR_PEER, 0, NULL, NULL, "Messages" },
	{ "send", NULL, OPT_SEND, FOR_PEER, FLAG(send), NULL, NULL,
	  "publish each MESSAGE, or each line of stdin if\n"
	  "none is given, and exit" },
	{ "receive", NULL, OPT_RECEIVE, FOR_PEER, FLAG(receive), NULL, NULL,
	  "print received messages on stdout, one per line" },
	{ "topic", "TOPIC", OPT_TOPIC, FOR_PEER, 0, NULL, NULL,
	  "with --send: the topic of the messages, as a.b.c;\n"
	  "with --receive: print only this topic, where * is\n"
	  "any word and > the rest; repeatable" },
	{ "file", "PATH", OPT_FILE, FOR_PEER, 0, NULL, NULL,
	  "with --send or --put: this file is the message or\n"
	  "the value (-: all of stdin)" },
	{ "ttl", "DURATION", OPT_TTL, FOR_PEER, 0, NULL, NULL,
	  "with --send: no hook or reader gets the messages\n"
	  "after this time, such as 30s, 10m or 2d" },
	{ "count", "N", OPT_COUNT, FOR_PEER, 0, NULL, NULL,
	  "with --receive: exit after N messages (default:\n"
	  "no limit)" },
	{ "ordered", NULL, OPT_ORDERED, FOR_PEER, FLAG(ordered), NULL, NULL,
	  "with --receive: print the messages of each origin\n"
	  "in the order in which they were sent" },
	{ "since-last", NULL, OPT_SINCE_LAST, FOR_PEER, FLAG(since_last), NULL,
	  NULL,
	  "with --receive: resume from the checkpoint saved\n"
	  "in [peer] state_dir" },
	{ "", NULL, HEADING, FOR_PEER, 0, NULL, NULL, "Members and queries" },
	{ "members", NULL, OPT_MEMBERS, FOR_PEER, FLAG(members), NULL, NULL,
	  "print all live peers with name, address, start\n"
	  "time and tags, and exit" },
	{ "follow", NULL, OPT_FOLLOW, FOR_PEER, FLAG(follow), NULL, NULL,
	  "with --members: print joins and deaths as they\n"
	  "happen, instead of the list; with --values: go on\n"
	  "to print each change" },
	{ "forget", "NAME...", OPT_FORGET, FOR_PEER, 0, NULL, NULL,
	  "remove absent machines from the known ones, and\n"
	  "exit (status 1 if one is live or unknown)" },
	{ "query", "NAME", OPT_QUERY, FOR_PEER, 0, NULL, NULL,
	  "run the program NAME of [queries] on every member,\n"
	  "with MESSAGE or --file on its stdin, and print the\n"
	  "results; takes --wait and --json" },
	{ "batch", "N", OPT_BATCH, FOR_PEER, 0, NULL, NULL,
	  "with --query: run on N members at a time, in order\n"
	  "of name, and stop after a failure" },
	{ "await-restart", NULL, OPT_AWAIT_RESTART, FOR_PEER,
	  FLAG(await_restart), NULL, NULL,
	  "with --query: a member succeeds only once it has\n"
	  "restarted and is back (default --wait 10m)" },
	{ "no-cancel", NULL, OPT_NO_CANCEL, FOR_PEER, FLAG(no_cancel), NULL,
	  NULL,
	  "with --query: let the programs run to their end,\n"
	  "even after Ctrl-C or --wait" },
	{ "", NULL, HEADING, FOR_PEER, 0, NULL, NULL,
	  "Confirmation, and which members are asked" },
	{ "confirm", NULL, OPT_CONFIRM, FOR_PEER, FLAG(confirm), NULL, NULL,
	  "with --send, --put or --delete: wait until every\n"
	  "member has the data, and name those that do not" },
	{ "applied", "[PATTERN...]", OPT_APPLIED, FOR_PEER, FLAG(applied), NULL,
	  NULL,
	  "with --put or --delete: wait until the value hooks\n"
	  "have succeeded (default --wait 60); alone: ask\n"
	  "whether they have, for matching keys or for all" },
	{ "tag", "KEY=VALUE", OPT_TAG, FOR_PEER, 0, NULL, NULL,
	  "with --query, --confirm, --applied or --members:\n"
	  "only members with this tag; repeatable" },
	{ "machine", "NAME", OPT_MACHINE, FOR_PEER, 0, NULL, NULL,
	  "with --query, --members, or --applied without a\n"
	  "write: only the member of this name; repeatable" },
	{ "all", NULL, OPT_ALL, FOR_PEER, FLAG(all), NULL, NULL,
	  "with --members, --confirm, --applied or --query:\n"
	  "include known machines that are absent" },
	{ "expect", "N", OPT_EXPECT, FOR_PEER, 0, NULL, NULL,
	  "with --query, --confirm or --applied: fail unless\n"
	  "at least N members succeed (default 1)" },
	{ "", NULL, HEADING, FOR_PEER, 0, NULL, NULL, "Output and timeouts" },
	{ "json", NULL, OPT_JSON, FOR_PEER, FLAG(json), NULL, NULL,
	  "with --receive, --list, --members, --doctor,\n"
	  "--map, --trace, --get, --values or --to: a JSON\n"
	  "object per line; with --send alone or --put: read\n"
	  "such objects from stdin" },
	{ "wait", "SECONDS", OPT_WAIT, FOR_PEER, FLAG(wait_given), NULL, NULL,
	  "with --send: acknowledgement timeout (default 10);\n"
	  "with --query, --confirm or values: reply timeout;\n"
	  "with --receive alone: exit when idle for this long" },
	{ "", NULL, HEADING, FOR_BOTH, 0, NULL, NULL, "Diagnosis" },
	{ "to", "[PORT] COMMAND", OPT_TO, FOR_PEER, 0, NULL, NULL,
	  "run a command in a running peer, selected by PORT\n"
	  "or socket path (optional if only one is running);\n"
	  "see --to help for the commands" },
	{ "to", "[NAME] COMMAND", OPT_TO, FOR_SEED, 0, NULL, NULL,
	  "run a command in a running seed, selected by NAME\n"
	  "or socket path (optional if only one is running);\n"
	  "see --to help for the commands" },
	{ "json", NULL, OPT_JSON, FOR_SEED, FLAG(json), NULL, NULL,
	  "with --to: a JSON object per line" },
	{ "doctor", NULL, OPT_DOCTOR, FOR_PEER, FLAG(doctor), NULL, NULL,
	  "diagnose this host and the seeds, suggest fixes,\n"
	  "and exit (status 10 if a problem was found)" },
	{ "list", NULL, OPT_LIST, FOR_PEER, FLAG(list), NULL, NULL,
	  "print each seed's peer list and exit" },
	{ "map", NULL, OPT_MAP, FOR_PEER, FLAG(map), NULL, NULL,
	  "print the topology in Graphviz format and exit:\n"
	  "peer --map | dot -Tsvg >map.svg" },
	{ "trace", "[=ID]", OPT_TRACE, FOR_PEER, FLAG(trace), NULL, NULL,
	  "publish like --send and print each message's path\n"
	  "as a tree; with ID, trace an earlier message" },
	{ "", NULL, HEADING, FOR_PEER, 0, NULL, NULL, "Setting up a machine" },
	{ "init", NULL, OPT_INIT, FOR_PEER, FLAG(init), NULL, NULL,
	  "create a network whose seeds are the arguments,\n"
	  "HOST[:PORT]...: write the key, the configuration\n"
	  "and a join file, and start the services" },
	{ "join", "FILE", OPT_JOIN, FOR_PEER, 0, NULL, NULL,
	  "set up this machine from the join file that\n"
	  "--init wrote (-: stdin)" },
	{ "update", NULL, OPT_UPDATE, FOR_PEER, FLAG(update), NULL, NULL,
	  "with --init or --join: change the seeds of a\n"
	  "machine that is already set up" },
	{ "genkey", NULL, OPT_GENKEY, FOR_PEER, FLAG(genkey), NULL, NULL,
	  "print a new network key for key_file and exit" },
	{ "", NULL, HEADING, FOR_BOTH, 0, NULL, NULL, "Configuration" },
	{ "config", "FILE", 'c', FOR_BOTH, 0, NULL, NULL,
	  "read FILE (default: the first of ./" OPTIONS_FILE ",\n"
	  "~/.config/seedpeer/" OPTIONS_FILE " and\n" //
	  OPTIONS_FILE_SYSTEM " that exists)" },
	{ "set", "SECTION.KEY=VALUE", OPT_SET, FOR_BOTH, 0, NULL, NULL,
	  "override a configuration key; repeatable" },
	{ "check", NULL, OPT_CHECK, FOR_BOTH, FLAG(check), NULL, NULL,
	  "check the configuration and exit" },
	{ "print-config", NULL, OPT_PRINT_CONFIG, FOR_BOTH, FLAG(print_config),
	  NULL, NULL, "print the effective configuration and exit" },
	{ "", NULL, HEADING, FOR_BOTH, 0, NULL, NULL, "Addresses and logs" },
	{ "listen", "HOST:PORT", 'l', FOR_SEED, FLAG(listen_given), "peer",
	  "listen", "address to listen on (default: that of NAME)" },
	{ "listen", "HOST:PORT", 'l', FOR_PEER, FLAG(listen_given), "peer",
	  "listen",
	  "address to listen on (default 127.0.0.1:0; port 0\n"
	  "selects a free port)" },
	{ "advertise", "HOST:PORT", 'a', FOR_SEED, 0, "peer", "advertise",
	  "ignored; accepted for compatibility" },
	{ "advertise", "HOST:PORT", 'a', FOR_PEER, 0, "peer", "advertise",
	  "address that other peers connect to (default: that\n"
	  "of -l or, for a wildcard, the one a seed observes)" },
	{ "log-dir", "DIR", OPT_LOG_DIR, FOR_SEED, FLAG(log_dir_given), "log",
	  "directory",
	  "write DIR/servers/output_NAME.log (default: bin\n"
	  "beside ./config.ini, else ~/.local/state/seedpeer)" },
	{ "log-dir", "DIR", OPT_LOG_DIR, FOR_PEER, FLAG(log_dir_given), "log",
	  "directory",
	  "write DIR/clients/output_PORT.log (default: bin\n"
	  "beside ./config.ini, else ~/.local/state/seedpeer;\n"
	  "with --send, --receive or --list: no log, and no\n"
	  "socket for --to)" },
	{ "log-level", "LEVEL", OPT_LOG_LEVEL, FOR_BOTH, 0, "log", "level",
	  "error, warn, info or debug (default info)" },
	{ "no-color", NULL, OPT_NO_COLOR, FOR_BOTH, FLAG(no_color), NULL, NULL,
	  "disable colors in logs and on the terminal" },
	{ "", NULL, HEADING, FOR_BOTH, 0, NULL, NULL, "Help" },
	{ "help", NULL, 'h', FOR_BOTH, FLAG(help), NULL, NULL,
	  "print this help and exit" },
	{ "version", NULL, 'V', FOR_BOTH, FLAG(version), NULL, NULL,
	  "print the version and exit" },
};
#define ROWS (sizeof rows / sizeof rows[0])

/* Abbreviations that later options would have made ambiguous. */
static const struct option abbreviations[] = {
	{ "t", required_argument, NULL, OPT_TO },
	{ "j", no_argument, NULL, OPT_JSON },
	{ "v", no_argument, NULL, 'V' },
	{ "p", no_argument, NULL, OPT_PRINT_CONFIG },
	{ "g", no_argument, NULL, OPT_GENKEY },
	{ "ge", no_argument, NULL, OPT_GENKEY },
	{ "d", no_argument, NULL, OPT_DOCTOR },
	{ "de", no_argument, NULL, OPT_DELETE },
	{ "ma", no_argument, NULL, OPT_MAP },
	{ "a", required_argument, NULL, 'a' },
	{ "fo", no_argument, NULL, OPT_FOLLOW },
	{ "n", no_argument, NULL, OPT_NO_COLOR },
	{ "no", no_argument, NULL, OPT_NO_COLOR },
	{ "no-", no_argument, NULL, OPT_NO_COLOR },
	{ "no-c", no_argument, NULL, OPT_NO_COLOR },
	{ "con", required_argument, NULL, 'c' },
	{ "conf", required_argument, NULL, 'c' },
	{ "confi", required_argument, NULL, 'c' },
	{ 0 },
};
#define LONGS (ROWS + sizeof abbreviations / sizeof abbreviations[0])

/* Words that stand for an option of the peer, with its value. */
static const struct verb {
	const char *word, *operands;
	int letter;
	const char *value, *text;
} verbs[] = {
	{ "get", "KEY", OPT_GET, NULL, "print a value" },
	{ "put", "KEY VALUE", OPT_PUT, NULL, "set a value on all machines" },
	{ "delete", "KEY", OPT_DELETE, NULL, "delete a value on all machines" },
	{ "values", "[PATTERN...]", OPT_VALUES, NULL, "list values" },
	{ "members", "", OPT_MEMBERS, NULL, "list the live peers" },
	{ "status", "", OPT_TO, "status", "print the daemon's counters" },
	{ "send", "[MESSAGE...]", OPT_SEND, NULL, "publish messages" },
	{ "receive", "", OPT_RECEIVE, NULL, "print received messages" },
	{ "query", "NAME [DATA]", OPT_QUERY, NULL, "run a program on every member" },
	{ "applied", "[PATTERN...]", OPT_APPLIED, NULL, "ask whether value hooks succeeded" },
	{ "forget", "NAME...", OPT_FORGET, NULL, "remove absent machines" },
	{ "to", "[PORT] COMMAND", OPT_TO, NULL, "run a command in a daemon" },
	{ "doctor", "", OPT_DOCTOR, NULL, "diagnose this host" },
	{ "list", "", OPT_LIST, NULL, "print the seeds' lists" },
	{ "map", "", OPT_MAP, NULL, "print the topology" },
	{ "trace", "[MESSAGE...]", OPT_TRACE, NULL, "print the paths of messages" },
	{ "init", "HOST...", OPT_INIT, NULL, "create a network" },
	{ "join", "FILE", OPT_JOIN, NULL, "join a network" },
	{ "genkey", "", OPT_GENKEY, NULL, "print a new key" },
	{ "check", "", OPT_CHECK, NULL, "check the configuration" },
	{ "print-config", "", OPT_PRINT_CONFIG, NULL, "print the configuration" },
	{ "help", "", 'h', NULL, "print this help" },
};
#define VERBS (sizeof verbs / sizeof verbs[0])

static const char *name_of(enum program program)
{
	return program == PROGRAM_PEER ? "peer" : "seed";
}

/* --- what is printed -------------------------------------------------- */

/* What to type: an installed program is not in bin/, and may have a prefix. */
static void add_command(struct buf *b, const struct reading *r)
{
	if (r->command != NULL)
		reading_add_word(b, r->command);
	else
		buf_fmt(b, "bin/%s", r->name);
}

static int usage_error(const struct reading *r, const char *before,
		       const char *word, const char *after)
{
	struct buf b = { 0 };

	buf_fmt(&b, "%s: %s", r->name, before);
	reading_add_word(&b, word);
	buf_fmt(&b, "%s\nTry '", after);
	add_command(&b, r);
	buf_str(&b, " --help'.");
	reading_complain(r, &b);
	return EXIT_USAGE;
}

static int print_out(const char *program, struct buf *b)
{
	const char *text = buf_text(b);
	bool good = text != NULL && fwrite(text, 1, b->len, stdout) == b->len &&
		    fflush(stdout) == 0;

	if (!good)
		fprintf(stderr, "%s: cannot write to stdout: %s\n", program,
			strerror(text != NULL ? errno : ENOMEM));
	buf_free(b);
	return good ? EXIT_DONE : EXIT_OUTPUT;
}

static void add_row(struct buf *b, const struct row *row)
{
	size_t start = b->len, used;
	const char *line = row->text;

	if (row->letter == HEADING) {
		buf_fmt(b, "\n%s:\n", row->text);
		return;
	}
	if (row->letter < OPT_LOG_DIR)
		buf_fmt(b, "  -%c, --%s", row->letter, row->name);
	else
		buf_fmt(b, "      --%s", row->name);
	if (row->value != NULL)
		buf_fmt(b, "%s%s", row->letter == OPT_TRACE ? "" : " ",
			row->value);
	for (used = b->len - start; *line != '\0'; used = 0) {
		size_t len = strcspn(line, "\n");

		if (used + 2 > TEXT_COLUMN) {
			buf_char(b, '\n');
			used = 0;
		}
		buf_fmt(b, "%*s", (int)(TEXT_COLUMN - used), "");
		buf_add(b, line, len);
		buf_char(b, '\n');
		line += len + (line[len] == '\n');
	}
}

static void add_peer_usage(struct buf *b, const struct reading *r)
{
	buf_str(b, " [OPTIONS] COMMAND\n       ");
	add_command(b, r);
	buf_str(b, " [OPTIONS] [MESSAGE...]\n"
		   "Share values and messages in a gossip network. Without a "
		   "command or a task,\n"
		   "run as a daemon that relays them and reads commands from "
		   "stdin.\n\n"
		   "Commands (the same as the options of these names; status "
		   "is --to status):\n");
	for (const struct verb *c = verbs; c < verbs + VERBS; c++)
		buf_fmt(b, "  %s %-*s%s\n", c->word,
			TEXT_COLUMN - 3 - (int)strlen(c->word), c->operands,
			c->text);
}

static int print_help(const struct reading *r)
{
	bool peer = r->program == PROGRAM_PEER;
	struct buf b = { 0 };

	buf_str(&b, "Usage: ");
	add_command(&b, r);
	if (peer)
		add_peer_usage(&b, r);
	else
		buf_str(&b, " [OPTIONS] [NAME]\n"
			    "Maintain the list of live peers. NAME is an entry "
			    "of [seeds]; the default is\n"
			    "the first entry whose address is available.\n");
	for (size_t i = 0; i < ROWS; i++)
		if (rows[i].who & (1 << r->program))
			add_row(&b, &rows[i]);
	buf_str(&b, "\n"
		    "Precedence: options, environment (SEEDPEER_SECTION_KEY), "
		    "file, defaults.\n");
	buf_str(&b, "Exit status: 0 success, 1 failure, 2 usage error, 7 "
		    "daemon not running (--to),\n"
		    "10 problem found (peer only), 69 unreachable or "
		    "unacknowledged,\n"
		    "74 cannot write to stdout, 78 configuration error.\n");
	buf_str(&b, peer ? "Example: echo hello | " : "Example: ");
	add_command(&b, r);
	buf_str(&b, peer ? " --send\n" : " --log-level debug node1\n");
	return print_out(r->name, &b);
}

static int print_new_key(const struct reading *r)
{
	char key[KEY_TEXT + 1];
	struct buf b = { 0 };

	if (crypto_init() != ERR_OK) {
		fprintf(stderr, "%s: no source of random numbers\n", r->name);
		return EXIT_FAILED;
	}
	keyring_generate(key);
	buf_fmt(&b, "%s\n", key);
	crypto_wipe(key, sizeof key);
	return print_out(r->name, &b);
}

int options_print_check(const struct options *o)
{
	const char *path = o->config_path;
	size_t n = o->config.seed_count;
	struct buf b = { 0 };

	reading_add_word(&b, path != NULL ? path : "no file");
	buf_fmt(&b, ": ok, %zu seed%s\n", n, n == 1 ? "" : "s");
	return print_out(name_of(o->invocation.program), &b);
}

/* --- the command line ------------------------------------------------- */

static const struct row *row_of(int who, int letter)
{
	for (size_t i = 0; i < ROWS; i++)
		if (rows[i].letter == letter && (rows[i].who & who) != 0)
			return &rows[i];
	return NULL;
}

/* What getopt_long wants; with the first letter it stops at the first word that
 * is no option, without it that word is put behind them. Each program knows the
 * options of the other one too, to refuse them: else it would take the peer's
 * --list for an abbreviation of --listen. */
static void describe(struct option longs[LONGS], char letters[2 * ROWS + 3])
{
	size_t k = 0;

	letters[k++] = '+';
	letters[k++] = ':'; /* tell a missing value from an unknown option */
	for (size_t i = 0; i < ROWS; i++) {
		const struct row *row = &rows[i];
		int has = row->value == NULL || row->letter >= OPT_PUT
				  ? no_argument
			  : row->letter == OPT_TRACE ? optional_argument
						     : required_argument;

		if (row->letter == HEADING)
			continue;
		*longs++ = (struct option){ row->name, has, NULL, row->letter };
		if (row->letter >= OPT_LOG_DIR)
			continue;
		letters[k++] = (char)row->letter;
		if (row->value)
			letters[k++] = ':';
	}
	memcpy(longs, abbreviations, sizeof abbreviations);
	letters[k] = '\0';
}

/* Each key of the configuration could be an option, and some are. */
static int unknown_option(const struct reading *r, const char *name)
{
	char setting[CONFIG_SETTING_MAX], more[CONFIG_SETTING_MAX + 40] = "";
	bool put = r->o->put;

	for (int i = 1; i < optind && r->program == PROGRAM_PEER; i++)
		put |= strcmp(r->o->invocation.argv[i], "put") == 0;
	if (strncmp(name, "--", 2) == 0 && config_find_near(name, setting))
		snprintf(more, sizeof more, "; did you mean --set %s=VALUE?",
			 setting);
	return usage_error(
		r, "unknown option ", name,
		put ? "; write --put -- KEY VALUE if a value begins with -"
		    : more);
}

/* "-check" is -c with the file "heck" to getopt. */
static bool lacks_dash(const char *word, const char *value)
{
	for (size_t i = 0; i < ROWS && value == word + 2; i++)
		if (strcmp(rows[i].name, word + 1) == 0)
			return true;
	return false;
}

/* getopt said ':' or '?'. An unknown long option leaves optopt 0; a word that
 * starts a bundle of letters may not be left behind yet. */
static int option_error(const struct reading *r, int said, char **argv)
{
	const char *word = argv[optind - 1];
	const struct row *row = row_of(FOR_BOTH, optopt);
	char name[64] = { '-', (char)optopt, '\0' };
	bool is_long =
		optopt == 0 || (row != NULL && strncmp(word, "--", 2) == 0);

	if (is_long)
		snprintf(name, sizeof name, "%.*s", (int)strcspn(word, "="),
			 word);
	if (row_of(1 << r->program, optopt) == NULL)
		return unknown_option(r, name);
	if (said == ':')
		return usage_error(r, "option ", name, " needs a value");
	return usage_error(r, "option ", name, " takes no value");
}

static int take_count(const struct reading *r, const char *value)
{
	uint64_t n = 0;

	if (config_parse_count(value, &n) != ERR_OK || n == 0 || n > COUNT_MAX)
		return usage_error(r, "--count must be 1 or more, not '", value,
				   "'");
	r->o->count = n;
	return GO_ON;
}

static void warn_of_duration(const struct reading *r, const char *option,
			     const char *value)
{
	const char *warning = config_duration_warning(value);
	struct buf b = { 0 };

	if (warning == NULL)
		return;
	buf_fmt(&b, "%s: warning: %s: %s", r->name, option, warning);
	reading_complain(r, &b);
}

static int take_wait(const struct reading *r, const char *value)
{
	const int64_t day_ms = 86400000;
	int64_t ms = 0;

	if (config_parse_duration(value, &ms) != ERR_OK || ms > day_ms)
		return usage_error(
			r, "--wait must be a duration of at most 24h, not '",
			value, "'");
	warn_of_duration(r, "--wait", value);
	r->o->wait_ms = ms;
	return GO_ON;
}

static int take_ttl(const struct reading *r, const char *value)
{
	r->o->ttl_ms = config_parse_ttl(value);
	warn_of_duration(r, "--ttl", value);
	if (r->o->ttl_ms != 0)
		return GO_ON;
	return usage_error(r, "--ttl must be " CONFIG_TTL_RULE ", not '", value,
			   "'");
}

static int topic_error(const struct reading *r, const char *topic,
		       const char *why)
{
	char shown[48], after[128];

	if (why == NULL)
		return GO_ON;
	snprintf(shown, sizeof shown, "%.40s%s", topic,
		 strlen(topic) > 40 ? "..." : "");
	snprintf(after, sizeof after, "': %s", why);
	return usage_error(r, "--topic '", shown, after);
}

static void warn_of_topics(const struct reading *r)
{
	const char *warning = topic_filter_warning(r->o->topics);
	struct buf b = { 0 };

	if (warning == NULL || !r->o->receive)
		return;
	buf_fmt(&b, "%s: warning: --topic: %s", r->name, warning);
	reading_complain(r, &b);
}

static int check_topics(const struct reading *r)
{
	const struct options *o = r->o;
	size_t first = strcspn(o->topics, " ");

	warn_of_topics(r);
	if (o->ordered && !o->receive)
		return usage_error(r, "--ordered needs --receive", "", "");
	if (first > 0 && !o->send && !o->receive)
		return usage_error(r, "--topic needs --send or --receive", "",
				   "");
	if (o->topics[first] != '\0' && !o->receive)
		return usage_error(r, "--send takes only one --topic", "", "");
	if (first > 0 && o->send)
		return topic_error(r, o->topics, topic_fault(o->topics, first));
	return GO_ON;
}

static int take_tag(const struct reading *r, const char *value)
{
	char *tags = r->o->tags;
	size_t used = strlen(tags), room = sizeof r->o->tags - used;
	int n = snprintf(tags + used, room, "%s%s", used > 0 ? "," : "", value);
	const char *why = about_tags_fault(tags);

	if (*value == '\0')
		why = "write KEY=VALUE";
	if ((size_t)n >= room)
		why = "the tags are too long";
	return why == NULL ? GO_ON : usage_error(r, "--tag: ", "", why);
}

static int take_machine(const struct reading *r, const char *name)
{
	char *names = r->o->names;
	size_t used = strlen(names), room = sizeof r->o->names - used;
	int n = snprintf(names + used, room, "%s%s", used > 0 ? "," : "", name);

	if (*name == '\0' || about_name_fault(name) != NULL)
		return usage_error(r, "--machine: '", name,
				   "' is not a valid name");
	return (size_t)n < room
		       ? GO_ON
		       : usage_error(r, "--machine: too many names", "", "");
}

static int take_batch(const struct reading *r, const char *value)
{
	if (config_parse_count(value, &r->o->batch) == ERR_OK &&
	    r->o->batch > 0)
		return GO_ON;
	return usage_error(r, "--batch must be 1 or more, not '", value, "'");
}

static int take_expect(const struct reading *r, const char *value)
{
	if (config_parse_count(value, &r->o->expect) == ERR_OK &&
	    r->o->expect > 0)
		return GO_ON;
	return usage_error(r, "--expect must be 1 or more, not '", value, "'");
}

static int take_forget(const struct reading *r, const char *name)
{
	struct options *o = r->o;

	if (o->forget_count == OPTIONS_FORGET_MAX)
		return usage_error(r, "--forget: too many names", "", "");
	o->forget = o->forget_names[o->forget_count++] = name;
	if (*name != '\0' && about_name_fault(name) == NULL)
		return GO_ON;
	return usage_error(r, "--forget: '", name, "' is not a valid name");
}

/* Checks the options that say which members are asked, and how. */
static const char *selection_fault(const struct options *o, bool asks)
{
	bool lists = o->members && !o->follow;

	if (o->all && !asks && !lists)
		return "--all needs --query, --confirm, --applied, or "
		       "--members "
		       "without --follow";
	if (*o->names != '\0' && (o->put || o->delete || o->send))
		return "--machine cannot be combined with a write or --send, "
		       "which go to all machines";
	if ((*o->tags != '\0' || *o->names != '\0') && !asks && !lists)
		return "--tag and --machine need --query, --confirm, "
		       "--applied, "
		       "or --members without --follow";
	if (o->expect > 0 && !asks)
		return "--expect needs --query, --confirm or --applied";
	if (o->applied && o->follow)
		return "--applied cannot be combined with --follow";
	return o->batch > 0 && o->query == NULL ? "--batch needs --query"
						: NULL;
}

static int check_query(const struct reading *r)
{
	const struct options *o = r->o;
	bool asks = o->confirm || o->applied || o->query != NULL;
	const char *why = selection_fault(o, asks);

	if (why != NULL)
		return usage_error(r, why, "", "");
	if (o->confirm && !o->put &&
	    !o->delete &&(!o->send || o->receive || o->trace))
		why = "--confirm needs --put, --delete, or --send without "
		      "--receive or --trace";
	else if (o->no_cancel && o->query == NULL)
		why = "--no-cancel needs --query";
	else if (o->await_restart && o->query == NULL)
		why = "--await-restart needs --query";
	else if (asks && o->wait_ms == 0)
		why = "--query, --confirm and --applied need a --wait above 0";
	else if (o->query == NULL)
		return GO_ON;
	else if (*o->query == '-' ||
		 !network_is_name(o->query, strlen(o->query)))
		return usage_error(r, "--query: '", o->query,
				   "' is not a valid name");
	else if (o->message_count > 1)
		why = "--query takes its data as one argument; use quotes";
	return why == NULL ? GO_ON : usage_error(r, why, "", "");
}

static int take(struct reading *r, int letter, const char *value)
{
	const struct row *row = row_of(1 << r->program, letter);

	if (row == NULL)
		return usage_error(r, "unknown option --",
				   row_of(FOR_BOTH, letter)->name, "");
	if (row->flag != 0)
		*(bool *)((char *)r->o + row->flag) = true;
	r->o->send |= r->o->trace;
	if (row->section != NULL || row->letter == OPT_SET)
		r->settings[r->setting_count++] =
			(struct setting){ row, value };
	else if (row->letter == 'c')
		r->path = value;
	else if (row->letter == OPT_TO)
		r->o->to = value;
	else if (row->letter == OPT_JOIN)
		r->o->join = value;
	else if (row->letter == OPT_FILE)
		r->o->file = value;
	else if (row->letter == OPT_DEFAULT)
		r->o->fallback = value;
	else if (row->letter == OPT_TRACE)
		r->o->trace_id = value;
	else if (row->letter == OPT_TOPIC)
		return topic_error(r, value,
				   topic_filter_add(r->o->topics, value));
	else if (row->letter == OPT_QUERY)
		r->o->query = value;
	else if (row->letter == OPT_FORGET)
		return take_forget(r, value);
	else if (row->letter == OPT_TAG)
		return take_tag(r, value);
	else if (row->letter == OPT_MACHINE)
		return take_machine(r, value);
	else if (row->letter == OPT_BATCH)
		return take_batch(r, value);
	else if (row->letter == OPT_EXPECT)
		return take_expect(r, value);
	else if (row->letter == OPT_COUNT)
		return take_count(r, value);
	else if (row->letter == OPT_WAIT)
		return take_wait(r, value);
	else if (row->letter == OPT_TTL)
		return take_ttl(r, value);
	return GO_ON;
}

/* Each of these is a job of its own. */
static int check_jobs(const struct reading *r)
{
	const struct options *o = r->o;
	const struct {
		const char *name;
		bool given;
	} jobs[] = {
		{ "--init", o->init },
		{ "--join", o->join != NULL },
		{ "--trace", o->trace },
		{ "--to", o->to != NULL },
		{ "--doctor", o->doctor },
		{ "--list", o->list },
		{ "--query", o->query != NULL },
		{ "--map", o->map },
		{ "--members", o->members },
		{ "--forget", o->forget != NULL },
		{ "--put", o->put },
		{ "--get", o->get },
		{ "--delete", o->delete },
		{ "--values", o->values },
		{ "--applied", o->applied && !o->put && !o->delete },
		{ "--send", o->send && !o->trace },
		{ "--receive", o->receive },
	};
	const char *first = NULL;

	for (size_t i = 0; i < sizeof jobs / sizeof jobs[0]; i++) {
		if (!jobs[i].given)
			continue;
		if (first != NULL && strcmp(first, "--send") != 0)
			return usage_error(r, first,
					   " cannot be combined with ",
					   jobs[i].name);
		first = jobs[i].name;
	}
	return GO_ON;
}

static bool is_id(const char *text)
{
	size_t n = strspn(text, "0123456789abcdefABCDEF");

	return text[n] == '\0' && n >= 6 && n <= 32;
}

static int check_trace(const struct reading *r)
{
	const struct options *o = r->o;

	if (o->trace_id != NULL && !is_id(o->trace_id))
		return usage_error(r, "--trace=", o->trace_id,
				   ": an id has 6 to 32 hex digits");
	if (o->trace_id != NULL && (o->message_count > 0 || o->file != NULL))
		return usage_error(r, "--trace=", o->trace_id,
				   " publishes nothing");
	if (o->message_count == 1 && is_id(o->messages[0]))
		return usage_error(r, "write --trace=", o->messages[0],
				   " for an id, or give this text on stdin");
	return GO_ON;
}

bool options_import(const struct options *o)
{
	return o->put && o->json && o->word_count == 0 && o->file == NULL;
}

static const char *value_usage_fault(const struct options *o)
{
	int n = o->word_count;

	if (*o->topics != '\0' || o->ordered || o->count > 0 || o->since_last)
		return "options for messages do not apply to values";
	if (o->follow && !o->values)
		return "--follow needs --members or --values";
	if (o->file != NULL && !o->put)
		return "--file needs --send or --put";
	if (o->put && !options_import(o) &&
	    (n != (o->file != NULL ? 1 : 2) || (o->json && !o->confirm)))
		return "write --put KEY VALUE, --put KEY --file PATH, or --put "
		       "--json";
	if (o->get && n != 1)
		return "--get takes one key";
	if (o->matching)
		return n == 0 || (o->json && !o->confirm)
			       ? "--matching takes patterns, and no --json"
			       : NULL;
	return o->delete &&(n != 1 || (o->json && !o->confirm))
		       ? "--delete takes one key, and no --json"
		       : NULL;
}

static int check_values(const struct reading *r)
{
	struct options *o = r->o;
	const char *why = value_usage_fault(o);
	bool patterns = o->values || o->matching;
	char after[200];

	if (why != NULL && (!o->help || o->word_count > 0))
		return usage_error(r, why, "", "");
	for (int i = 0; i < o->word_count && (i == 0 || patterns); i++) {
		const char *word = o->words[i];

		why = patterns ? topic_key_filter_add(o->topics, word)
			       : topic_key_fault(word, strlen(word));
		if (why == NULL)
			continue;
		snprintf(after, sizeof after, "': %s", why);
		return usage_error(r, "'", word, after);
	}
	return GO_ON;
}

/* Sets the options that --applied builds on. */
static void expand_applied(struct options *o)
{
	bool writes = o->put || o->delete;

	o->confirm |= writes;
	o->values = !writes;
	if (writes && !o->wait_given)
		o->wait_ms = APPLIED_WAIT_MS;
}

static int check_usage(const struct reading *r)
{
	const struct options *o = r->o;
	int status = check_jobs(r);

	if (o->applied)
		expand_applied(r->o);
	if (o->await_restart && !o->wait_given)
		r->o->wait_ms = RESTART_WAIT_MS;
	if (status == GO_ON && o->ttl_ms != 0 && (!o->send || o->trace))
		return usage_error(r, "--ttl needs --send", "", "");
	if (status == GO_ON && o->fallback != NULL && !o->get)
		return usage_error(r, "--default needs --get", "", "");
	if (status == GO_ON && o->matching && !o->delete)
		return usage_error(r, "--matching needs --delete", "", "");
	if (status == GO_ON)
		status = check_query(r);
	if (status == GO_ON && options_use_values(o))
		return check_values(r);
	if (status == GO_ON)
		status = check_topics(r);
	if (status != GO_ON)
		return status;
	if (o->json && o->send && !o->receive && !o->trace && !o->confirm &&
	    (o->file != NULL || o->message_count > 0))
		return usage_error(
			r,
			"--send --json reads one object per line from stdin, ",
			"", "and takes no argument or --file");
	if (o->update && !o->init && o->join == NULL)
		return usage_error(r, "--update needs --init or --join", "",
				   "");
	if (o->json && !o->receive && !o->list && !o->doctor && !o->map &&
	    !o->members && o->to == NULL && o->query == NULL && !o->confirm &&
	    !o->send)
		return usage_error(r, "--json needs ",
				   r->program == PROGRAM_PEER
					   ? "--receive, --list, --doctor, "
					     "--map, --members, --trace or --to"
					   : "--to",
				   "");
	if (o->follow && !o->members)
		return usage_error(r, "--follow needs --members or --values",
				   "", "");
	if (o->count > 0 && !o->receive)
		return usage_error(r, "--count needs --receive", "", "");
	if (o->file != NULL &&
	    ((!o->send && o->query == NULL) || o->message_count > 0))
		return usage_error(r, "--file needs --send", "",
				   ", and no other message");
	if (o->since_last && !o->receive)
		return usage_error(r, "--since-last needs --receive", "", "");
	return o->trace ? check_trace(r) : GO_ON;
}

/* Returns the command that the first operand names, or NULL if it is none or
 * belongs to an option. --applied takes patterns, but also goes with a write,
 * which must not turn into a question that succeeds. */
static const struct verb *verb_named(const struct reading *r, const char *word)
{
	const struct options *o = r->o;
	const struct verb *c = verbs;

	if (r->program != PROGRAM_PEER || o->to != NULL || o->init || o->send ||
	    o->query != NULL || o->forget != NULL || options_use_values(o))
		return NULL;
	while (strcmp(c->word, word) != 0)
		if (++c == verbs + VERBS)
			return NULL;
	if (o->applied && (word == r->after_dashes ||
			   (c->letter != OPT_PUT && c->letter != OPT_DELETE)))
		return NULL;
	return c;
}

static int take_operands(struct reading *r, int n, char **operands)
{
	const struct verb *c = n > 0 ? verb_named(r, *operands) : NULL;
	int max = r->program == PROGRAM_SEED ? 1 : 0;

	if (c != NULL) {
		const char *value = c->value;

		if (value == NULL &&
		    (c->letter == OPT_QUERY || c->letter == OPT_FORGET ||
		     c->letter == OPT_TO || c->letter == OPT_JOIN)) {
			if (--n == 0)
				return usage_error(r, c->word, " needs ",
						   c->operands);
			value = *++operands;
		}
		if (take(r, c->letter, value) != GO_ON)
			return EXIT_USAGE;
		operands++;
		n = c->letter == 'h' ? 0 : n - 1; /* "help put" is help, too */
		if (n > 0 && *c->operands == '\0')
			return usage_error(r, "unexpected argument '",
					   *operands, "'");
	}
	for (; n > 0 && r->o->forget != NULL; n--)
		if (take_forget(r, *operands++) != GO_ON)
			return EXIT_USAGE;
	if (r->o->to != NULL || r->o->init || r->o->matching || r->o->applied ||
	    options_use_values(r->o)) {
		r->o->words = operands;
		r->o->word_count = n;
		return GO_ON;
	}
	if (r->o->send || r->o->query != NULL) {
		r->o->messages = operands;
		r->o->message_count = n;
		return GO_ON;
	}
	for (int i = 0; i < n; i++)
		if (typed_dash(operands[i], strlen(operands[i])))
			return usage_error(r, "'", operands[i],
					   "' begins with a long dash; options "
					   "begin with --");
	for (size_t i = 0; n > max && i < r->setting_count; i++)
		if (r->settings[i].row->letter == OPT_SET &&
		    strchr(r->settings[i].value, '=') == NULL)
			return usage_error(r,
					   "--set takes one argument, "
					   "SECTION.KEY=VALUE, not '",
					   r->settings[i].value, "'");
	if (n > max)
		return usage_error(r, "unexpected argument '", operands[max],
				   "'");
	if (n == 1)
		r->o->name = operands[0];
	return GO_ON;
}

static bool is_send(const char *word)
{
	return strncmp(word, "send", 4) == 0 &&
	       (word[4] == '\0' || word[4] == ' ');
}

/* What follows `send` is its text, whatever it looks like. Returns where that
 * begins, or argc. */
static int find_text(struct reading *r, int argc, char **argv,
		     const char *letters, const struct option *longs)
{
	const char *to = NULL;
	int letter;

	optind = 0; /* from the start, whoever used getopt before */
	do {
		letter = getopt_long(argc, argv, letters, longs, NULL);
		if (letter == OPT_TO)
			to = optarg;
	} while (letter != -1 && (to == NULL || !is_send(to)));
	if (to == NULL && optind + 1 < argc && strcmp(argv[optind], "to") == 0) {
		to = argv[optind + 1];
		optind += 2;
	}
	if (to != NULL && !is_send(to) && optind < argc)
		to = argv[optind++]; /* that was the port */
	r->o->publishes = to != NULL && is_send(to);
	return r->o->publishes ? optind : argc;
}

static int read_arguments(struct reading *r, int argc, char **argv)
{
	struct option longs[LONGS];
	char letters[2 * ROWS + 3];
	int letter, status, end = argc;

	for (int i = argc - 1; i > 1; i--) /* before getopt reorders them */
		if (strcmp(argv[i - 1], "--") == 0)
			r->after_dashes = argv[i];
	r->o->verbatim = r->after_dashes != NULL;
	describe(longs, letters);
	opterr = 0;
	if (r->program == PROGRAM_PEER)
		end = find_text(r, argc, argv, letters, longs);
	optind = 0;
	for (;;) {
		letter = getopt_long(end, argv, letters + 1, longs, NULL);
		if (letter == -1)
			break;
		if (letter == ':' || letter == '?')
			return option_error(r, letter, argv);
		if (optarg != NULL && lacks_dash(argv[optind - 1], optarg))
			return usage_error(
				r, "long options begin with two dashes, not '",
				argv[optind - 1], "'");
		status = take(r, letter, optarg);
		if (status != GO_ON)
			return status;
	}
	status = take_operands(r, argc - optind, argv + optind);
	return status == GO_ON ? check_usage(r) : status;
}

/* --init and --join write the configuration instead of loading it. */
static int take_setup(const struct reading *r)
{
	struct options *o = r->o;
	bool other = o->check || o->print_config || o->genkey;

	for (size_t i = 0; i < r->setting_count; i++) {
		other |= r->settings[i].row->letter != 'l';
		o->setup_listen = r->settings[i].value;
	}
	if (other)
		return usage_error(
			r, o->init ? "--init" : "--join", "",
			" accepts only --config, --listen and --update");
	if (o->init && o->word_count == 0)
		return usage_error(r, "--init needs the seed hosts", "", "");
	o->config_path = r->path;
	return GO_ON;
}

static int run(struct reading *r, int argc, char **argv, char *const *envp)
{
	int status = read_arguments(r, argc, argv);
	struct buf b = { 0 };

	if (status != GO_ON)
		return status;
	if (r->o->help)
		return print_help(r);
	if (r->o->version) {
		buf_fmt(&b, "%s (Seed and Peer) %s\n", r->name,
			SEEDPEER_VERSION);
		return print_out(r->name, &b);
	}
	if (r->o->init || r->o->join != NULL)
		return take_setup(r);
	if (r->o->genkey)
		return print_new_key(r);
	status = sources_load(r, envp);
	if (status != GO_ON || !r->o->print_config)
		return status;
	config_print(&r->o->config, sources_setter, r, &b);
	return print_out(r->name, &b);
}

/* argv[0], if it ends in the name of the program: anything can stand there. */
static const char *command_of(const char *name, const char *typed)
{
	size_t n = typed != NULL ? strlen(typed) : 0, k = strlen(name);

	return n >= k && strcmp(typed + n - k, name) == 0 ? typed : NULL;
}

/* What both ways to read begin and end with. */
static enum err reading_begin(struct reading *r, const struct invocation *how)
{
	struct options *o = r->o;

	*o = (struct options){ .wait_ms = PROFILE_WAIT_MS, .invocation = *how };
	config_init(&o->config);
	r->program = how->program;
	r->name = name_of(how->program);
	r->command = command_of(r->name, how->argv[0]);
	r->settings = calloc((size_t)how->argc + 1, sizeof r->settings[0]);
	return r->settings != NULL ? ERR_OK : ERR_NOMEM;
}

static void reading_end(struct reading *r)
{
	buf_free(&r->text);
	buf_free(&r->unit_text);
	free((void *)r->unit_envp);
	free(r->settings);
}

int options_read(struct options *o, enum program program, int argc, char **argv,
		 char *const *envp)
{
	struct invocation how = { program, argc, argv, envp };
	struct reading r = { .o = o };
	int status = EXIT_FAILED;

	if (reading_begin(&r, &how) == ERR_OK)
		status = run(&r, argc, argv, envp);
	else
		fprintf(stderr, "%s: %s\n", r.name, err_text(ERR_NOMEM));
	reading_end(&r);
	return status;
}

/* The file that was read must still be there: without it this would be quite
 * another configuration. */
enum err options_read_again(struct options *o, const struct options *first,
			    struct buf *why)
{
	const struct invocation *how = &first->invocation;
	struct reading r = { .o = o, .why = why };
	enum err e = reading_begin(&r, how);

	if (e == ERR_OK && read_arguments(&r, how->argc, how->argv) != GO_ON)
		e = ERR_SYNTAX;
	if (first->config_path != NULL)
		r.path = first->config_path;
	if (e == ERR_OK && sources_load(&r, how->envp) != GO_ON)
		e = ERR_SYNTAX;
	reading_end(&r);
	return e;
}

enum err options_read_settings(struct options *o, const char *path,
			       const struct buf *settings, char *const *envp,
			       struct buf *why)
{
	char *no_words[] = { NULL };
	struct invocation how = { PROGRAM_PEER, 0, no_words, envp };
	struct reading r = { .o = o, .path = path, .why = why };
	const char *text = settings->data;
	enum err e;

	for (size_t i = 0; i < settings->len; i++)
		how.argc += text[i] == '\0';
	e = reading_begin(&r, &how);
	r.name = NULL;
	for (int i = 0; e == ERR_OK && i < how.argc; i++) {
		(void)take(&r, OPT_SET, text);
		text += strlen(text) + 1;
	}
	if (e == ERR_OK && sources_load(&r, envp) != GO_ON)
		e = ERR_SYNTAX;
	reading_end(&r);
	o->invocation = (struct invocation){ .program = PROGRAM_PEER };
	return e;
}
