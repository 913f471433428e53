#include "config/table.h"

#include "base/ascii.h"

#include <assert.h>
#include <string.h>

/* One line each, for scripts/manual.sh. */
/* clang-format off */
static const char *const levels[] = { "error", "warn", "info", "debug", NULL };
static const char *const colors[] = { "always", "auto", "never", NULL };
static const char *const formats[] = { "text", "json", NULL };
static const char *const clients[] = { "no", "auto", "user", "group", "all", NULL };
static const char *const askers[] = { "user", "group", NULL };
static const char *const always[] = { "always", NULL };
static const char *const pages[] = { "no", "look", "talk", NULL };
/* clang-format on */

#define FIELD(f) offsetof(struct config, f), sizeof(((struct config *)0)->f)
/* "default", "text", "origin" stand at the end of each row. */
#define ROW(section, name, kind, field, min, max, off, words, ...)       \
	{                                                                \
		section, name, kind, FIELD(field), min, max, off, words, \
			__VA_ARGS__                                      \
	}
#define HOSTPORT(section, name, field, min_port, or_empty, ...)             \
	ROW(section, name, KIND_HOSTPORT, field, min_port, or_empty, false, \
	    NULL, __VA_ARGS__)
#define NAME_OR_NONE(section, name, field, ...) \
	ROW(section, name, KIND_NAME, field, 0, 1, false, NULL, "", __VA_ARGS__)
#define HOSTS(section, name, field, ...) \
	ROW(section, name, KIND_HOSTS, field, 0, 1, false, NULL, "", \
	    __VA_ARGS__)
#define TOPICS(section, name, field, ...)                             \
	ROW(section, name, KIND_TOPICS, field, 0, 1, false, NULL, "", \
	    __VA_ARGS__)
#define PEER_NAME(section, name, field, ...)                             \
	ROW(section, name, KIND_PEER_NAME, field, 0, 1, false, NULL, "", \
	    __VA_ARGS__)
#define TAGS(section, name, field, ...) \
	ROW(section, name, KIND_TAGS, field, 0, 1, false, NULL, "", __VA_ARGS__)
#define DURATION(section, name, field, min, max, ...)                   \
	ROW(section, name, KIND_DURATION, field, min, max, false, NULL, \
	    __VA_ARGS__)
#define DURATION_OR_OFF(section, name, field, min, max, ...)           \
	ROW(section, name, KIND_DURATION, field, min, max, true, NULL, \
	    __VA_ARGS__)
#define DURATION_OR_ALWAYS(section, name, field, min, max, ...)          \
	ROW(section, name, KIND_DURATION, field, min, max, true, always, \
	    __VA_ARGS__)
#define SIZE(section, name, field, min, max, ...) \
	ROW(section, name, KIND_SIZE, field, min, max, false, NULL, __VA_ARGS__)
#define COUNT(section, name, field, min, max, ...)                   \
	ROW(section, name, KIND_COUNT, field, min, max, false, NULL, \
	    __VA_ARGS__)
#define BOOL(section, name, field, ...) \
	ROW(section, name, KIND_BOOL, field, 0, 1, false, NULL, __VA_ARGS__)
#define CHOICE(section, name, field, words, ...) \
	ROW(section, name, KIND_CHOICE, field, 0, 0, false, words, __VA_ARGS__)
#define PATH(section, name, field, ...) \
	ROW(section, name, KIND_TEXT, field, 0, 0, false, NULL, __VA_ARGS__)
#define PATH_OR_NONE(section, name, field, ...) \
	ROW(section, name, KIND_TEXT, field, 0, 1, false, NULL, "", __VA_ARGS__)
#define COMMAND_OR_NONE(section, name, field, ...) \
	ROW(section, name, KIND_TEXT, field, 1, 1, false, NULL, "", __VA_ARGS__)

#define MSEC 1u
#define MINUTE 60000u
#define HOUR (60u * MINUTE)
#define DAY (24u * HOUR)
#define DECADE ((uint64_t)3650 * 24 * 3600000)
#define KB ((uint64_t)1024)
#define MB (1024 * KB)
#define GB (1024 * MB)
/* A process cannot have more where addresses have 32 bits. */
#define MEMORY_MAX(bytes) (SIZE_MAX > UINT32_MAX ? (bytes) : 2 * GB)
#define SHORTEST (10 * MSEC) /* so that tests can run fast */

/* clang-format off */
const struct config_section config_sections[] = {
	{ "seeds", "Addresses of the seeds, NAME = HOST:PORT: the same everywhere." },
	{ "peer", "A peer." },
	{ "overlay", "Links between peers, and their repair." },
	{ "liveness", "How a peer notices that another one is gone." },
	{ "gossip", "How messages spread, and the memory they may take." },
	{ "store", "The journal, in which a daemon with a state_dir keeps its messages." },
	{ "hooks", "Commands that a peer runs on events, without a shell." },
	{ "queries", "Programs that a daemon runs for --query, NAME = COMMAND, without a shell." },
	{ "seed", "A seed." },
	{ "log", "Logs of both programs." },
	{ "control", "Sockets through which --to and pipelines use a running daemon." },
	{ "security", "Keys and signatures." },
	{ "http", "Monitoring: /metrics, /healthz and /status; a map of the network." },
};
const size_t config_section_count =
	sizeof config_sections / sizeof config_sections[0];

/* scripts/manual.sh reads these rows, too. */
const struct config_key config_keys[] = {
HOSTPORT("peer", "listen", peer.listen, 0, 0, "127.0.0.1:0",
	"Address to listen on; port 0: any free one",
	"choice: safe without a key"),
HOSTPORT("peer", "advertise", peer.advertise, 1, 1, "",
	"Address that others dial; empty: worked out from listen", "choice"),
NAME_OR_NONE("peer", "network", peer.network,
	"Name of the network; peers and seeds with another name are refused",
	"choice"),
PEER_NAME("peer", "name", peer.about.name,
	"Name of this peer in the list of members", "choice"),
TAGS("peer", "tags", peer.about.tags,
	"Tags of this peer in that list, like role=web,zone=b", "choice"),
DURATION_OR_OFF("peer", "message_interval", peer.message_interval_ms,
	SHORTEST, DAY, "0",
	"Publish a greeting this often, as a demonstration; 0: never",
	"choice"),
PATH_OR_NONE("peer", "state_dir", peer.state_dir,
	"Directory for what a restart must not lose, such as the peer's identity",
	"choice"),
COUNT("peer", "max_connections", peer.connections_max, 1, 65536, "64",
	"Accepted connections at a time", "guess"),
COUNT("peer", "max_per_source", peer.per_source_max, 1, 65536, "16",
	"Accepted connections at a time from one remote host", "guess"),

COUNT("overlay", "dials", overlay.dials, 1, 15, "4",
	"Links that this peer opens", "the fan-out in the HyParView paper"),
/* The core keeps a set of links in 16 bits, one of them for a moment's more. */
COUNT("overlay", "max_links", overlay.links_max, 4, 15, "12",
	"Links in all, opened and accepted", "guess"),
COUNT("overlay", "max_per_host", overlay.per_host_max, 1, 15, "2",
	"Links to one remote host", "guess"),
COUNT("overlay", "sample", overlay.sample, 1, 32, "32",
	"Addresses to ask of each seed", "the most that the protocol allows"),
COUNT("overlay", "max_candidates", overlay.candidates_max, 1, 4096, "64",
	"Addresses remembered for dialing", "guess"),
DURATION("overlay", "dial_timeout", overlay.dial_timeout_ms,
	SHORTEST, HOUR, "3s",
	"Time to connect to a peer", "guess"),
DURATION("overlay", "seed_timeout", overlay.seed_timeout_ms,
	SHORTEST, HOUR, "4s",
	"Time to ask a seed and get its answer", "guess"),
DURATION("overlay", "repair_first", overlay.repair_first_ms,
	SHORTEST, HOUR, "50ms",
	"Pause before the seeds are asked for new neighbors", "guess"),
DURATION("overlay", "repair", overlay.repair_ms, SHORTEST, HOUR, "500ms",
	"Pause before the second attempt; it doubles with each further one",
	"guess"),
DURATION("overlay", "repair_max", overlay.repair_max_ms, SHORTEST, DAY, "30s",
	"Longest pause between attempts", "guess"),
DURATION("overlay", "urgent_interval", overlay.urgent_interval_ms,
	SHORTEST, DAY, "10s",
	"A full peer drops a link for a peer without any at most this often",
	"guess"),
DURATION("overlay", "tie", overlay.tie_ms, SHORTEST, HOUR, "3s",
	"Of two links to one peer, both younger than this, identities decide which stays",
	"guess"),
DURATION("overlay", "report_delay", overlay.report_delay_ms, 0, HOUR, "300ms",
	"Longest random delay before a dead peer is reported to the seeds",
	"guess"),

DURATION("liveness", "interval", liveness.interval_ms, SHORTEST, HOUR, "5s",
	"Ping a neighbor after this much silence; empty: a third of timeout",
	"guess"),
DURATION("liveness", "busy_interval", liveness.busy_interval_ms,
	SHORTEST, DAY, "30s",
	"Ping a neighbor that is not silent this often", "guess"),
DURATION("liveness", "timeout", liveness.timeout_ms, SHORTEST, DAY, "15s",
	"Treat a neighbor as dead after this much silence", "guess"),
DURATION("liveness", "handshake", liveness.handshake_ms, SHORTEST, HOUR, "5s",
	"Time for the first frame of a connection", "guess"),
DURATION("liveness", "idle", liveness.idle_ms, SHORTEST, HOUR, "10s",
	"Close a connection that is no link after this much silence", "guess"),

BOOL("gossip", "tree", gossip.tree, "yes",
	"Send messages along trees; no: send them over every link",
	"measured: half the bytes per delivery"),
BOOL("gossip", "catch_up", gossip.catch_up, "yes",
	"Fetch messages that were published before this program started", "choice"),
DURATION("gossip", "have_flush", gossip.have_flush_ms, SHORTEST, HOUR, "100ms",
	"Collect announcements of messages for this long before sending them",
	"guess"),
DURATION("gossip", "ask_after", gossip.ask_after_ms, SHORTEST, HOUR, "300ms",
	"Ask for an announced message that has not come after this long",
	"guess"),
DURATION("gossip", "ask_min", gossip.ask_min_ms, SHORTEST, HOUR, "100ms",
	"Shortest ask_after once round trips are known", "guess"),
DURATION("gossip", "ask_max", gossip.ask_max_ms, SHORTEST, HOUR, "1s",
	"Longest ask_after once round trips are known", "guess"),
DURATION("gossip", "hole_wait", gossip.hole_wait_ms, SHORTEST, HOUR, "5s",
	"Ask for a missing message that nobody announced after this long",
	"guess"),
DURATION("gossip", "lost_after", gossip.lost_after_ms, SHORTEST, DAY, "30s",
	"Time for a message that no neighbor has to come by another way",
	"guess"),
DURATION("gossip", "lazy_time", gossip.lazy_ms, SHORTEST, DAY, "60s",
	"Send a neighbor that fell behind only announcements for this long",
	"guess"),
SIZE("gossip", "max_data", gossip.data_max, 1, MB, "64K",
	"Longest message that this peer publishes", "guess"),
COUNT("gossip", "max_runs", gossip.runs_max, 1, 16777216, "65536",
	"Publishers remembered; each start of a peer is one", "guess"),
COUNT("gossip", "store_messages", gossip.store_messages, 1, 16777216, "262144",
	"Messages kept for others", "guess"),
SIZE("gossip", "store_bytes", gossip.store_bytes, 64 * KB, MEMORY_MAX(64 * GB), "64M",
	"Memory for messages kept for others", "guess"),
SIZE("gossip", "history", gossip.history_bytes, 64 * KB, MEMORY_MAX(64 * GB), "3M",
	"Limit for messages that all neighbors have; in a daemon only if set",
	"measured: holds a burst of 5,000 messages"),
SIZE("gossip", "max_outbox", gossip.outbox_max, 256 * KB, GB, "4M",
	"Bytes queued for one neighbor", "guess"),
SIZE("gossip", "outbox_high", gossip.outbox_high, 4 * KB, GB, "128K",
	"Publishing waits while more than this is queued for a neighbor",
	"measured: fewest duplicates with four publishers"),
DURATION("gossip", "publish_wait", gossip.publish_wait_ms,
	SHORTEST, HOUR, "10s",
	"Longest time that publishing waits for a neighbor", "guess"),
DURATION("gossip", "forward_wait", gossip.forward_wait_ms,
	SHORTEST, HOUR, "1s",
	"Stop waiting for a neighbor that takes nothing for this long",
	"measured: busy peers count as full with 100ms"),
DURATION("gossip", "slow", gossip.slow_ms, SHORTEST, HOUR, "10s",
	"Time in which a neighbor must take slow_bytes of what is queued for it",
	"guess"),
SIZE("gossip", "slow_bytes", gossip.slow_bytes, 1, GB, "64K",
	"Drop a neighbor that takes, or sends of a frame, less than this",
	"guess"),
SIZE("gossip", "max_output", gossip.output_max, 64 * KB, MEMORY_MAX(4 * GB), "32M",
	"Bytes queued for stdout", "guess"),

BOOL("store", "persist", store.persist, "yes",
	"Keep the journal; no: keep messages in memory only", "choice"),
DURATION_OR_ALWAYS("store", "sync", store.sync_ms, SHORTEST, HOUR, "1s",
	"Longest time from a commit to its fsync; always: before every acknowledgement",
	"choice"),
DURATION("store", "max_age", store.max_age_ms, SHORTEST, DECADE, "168h",
	"Do not restore older messages, unless they were never acknowledged",
	"choice"),

COMMAND_OR_NONE("hooks", "message", hooks.command[HOOK_MESSAGE],
	"Run when a message arrives, which is on stdin", "choice"),
TOPICS("hooks", "message_topic", hooks.message_topic,
	"Run message only for these topics, with blanks between them", "choice"),
COMMAND_OR_NONE("hooks", "join", hooks.command[HOOK_JOIN],
	"Run when a peer becomes a neighbor", "choice"),
COMMAND_OR_NONE("hooks", "leave", hooks.command[HOOK_LEAVE],
	"Run when a neighbor is gone", "choice"),
COMMAND_OR_NONE("hooks", "death", hooks.command[HOOK_DEATH],
	"Run when a peer is reported dead to the seeds", "choice"),
COMMAND_OR_NONE("hooks", "lost", hooks.command[HOOK_LOST],
	"Run when messages are lost: no peer has them any more", "choice"),
COMMAND_OR_NONE("hooks", "member_join", hooks.command[HOOK_MEMBER_JOIN],
	"Run when any peer joins the network", "choice"),
COMMAND_OR_NONE("hooks", "member_death", hooks.command[HOOK_MEMBER_DEATH],
	"Run when any peer leaves the network or dies", "choice"),
BOOL("hooks", "resume", hooks.resume, "no",
	"A daemon's hooks continue where they stopped; needs [peer] state_dir",
	"choice: as in 0.2.0"),
DURATION("hooks", "timeout", hooks.timeout_ms, SHORTEST, HOUR, "30s",
	"End a command that takes longer", "guess"),
COUNT("hooks", "at_once", hooks.at_once, 1, 16, "1",
	"Commands that run at a time; with 1 they keep the order of events",
	"choice"),

PATH_OR_NONE("seed", "state_dir", seed.state_dir,
	"Directory in which a seed saves its list, under seed-NAME", "choice"),
BOOL("seed", "allow_foreign", seed.allow_foreign, "no",
	"Let a peer register an address of another host",
	"choice: safe without a key"),
DURATION("seed", "period", seed.period_ms, SHORTEST, DAY, "1m",
	"Time between registrations of a peer; longer with very many peers",
	"guess"),
COUNT("seed", "lease_periods", seed.lease_periods, 1, 1000, "3",
	"Check a peer that has not registered for so many periods", "guess"),
COUNT("seed", "max_connections", seed.connections_max, 1, 65536, "1024",
	"Accepted connections at a time", "guess"),
COUNT("seed", "max_per_source", seed.per_source_max, 1, 65536, "64",
	"Accepted connections at a time from one remote host", "guess"),
DURATION("seed", "handshake", seed.handshake_ms, SHORTEST, HOUR, "5s",
	"Time for the first frame of a connection", "guess"),
DURATION("seed", "idle", seed.idle_ms, SHORTEST, HOUR, "10s",
	"Close a connection after this much silence", "guess"),
DURATION("seed", "dial_back", seed.dial_back_ms, SHORTEST, HOUR, "2s",
	"Time in which a new peer must answer at the address it registers",
	"guess"),
DURATION("seed", "verify_connect", seed.verify_connect_ms,
	SHORTEST, HOUR, "3s",
	"Time to connect to a peer that was reported dead", "guess"),
DURATION("seed", "verify_reply", seed.verify_reply_ms, SHORTEST, HOUR, "10s",
	"Time for the answer of a peer that was reported dead", "guess"),
DURATION("seed", "verify_retry", seed.verify_retry_ms, SHORTEST, HOUR, "1s",
	"Pause before the second attempt to connect to such a peer", "guess"),
COUNT("seed", "max_verify", seed.verify_max, 1, 1024, "64",
	"Peers checked at a time", "guess"),
COUNT("seed", "verify_queue", seed.verify_queue, 1, 1048576, "4096",
	"Peers waiting to be checked", "guess"),
COUNT("seed", "max_peers", seed.peers_max, 1, 16777216, "1048576",
	"Peers in the list", "guess"),
COUNT("seed", "max_per_host", seed.per_host_max, 1, 16777216, "256",
	"Peers of one remote host in the list", "guess"),

PATH("log", "directory", log.directory, CONFIG_LOG_DIRECTORY,
	"Directory of the log files; stderr: write to stderr instead",
	"choice"),
CHOICE("log", "level", log.level, levels, "info",
	"Least important lines to write", "choice"),
CHOICE("log", "color", log.color, colors, "always",
	"Colors in the log files", "choice"),
CHOICE("log", "format", log.format, formats, "text",
	"Lines for people (text) or for programs (json)", "choice"),
SIZE("log", "max_size", log.max_size, 4 * KB, 64 * GB, "10M",
	"Rename a log file that is larger, and keep one old file", "guess"),

PATH("control", "directory", control.directory, CONFIG_CONTROL_DIRECTORY,
	"Directory of the sockets; a service has $RUNTIME_DIRECTORY instead",
	"choice"),
CHOICE("control", "clients", control.clients, clients, "auto",
	"Users whose pipelines use the daemon; auto: those who may control it",
	"choice"),
CHOICE("control", "queries", control.queries, askers, "user",
	"Relay --query for root and the daemon's user, or also for its group",
	"choice"),

PATH_OR_NONE("security", "key_file", security.key_file,
	"File with the key of the network; peers without that key are refused",
	"choice"),
BOOL("security", "insecure", security.insecure, "no",
	"Serve other machines without a key", "choice: safe without a key"),
BOOL("security", "sign", security.sign, "no",
	"Sign messages and drop forged ones; needs [peer] state_dir", "choice"),
BOOL("security", "require_signed", security.require_signed, "no",
	"Drop messages without a signature, too", "choice"),

HOSTPORT("http", "listen", http.listen, 0, 1, "",
	"Address to answer on; port 0: any free one; empty: off", "choice"),
BOOL("http", "public", http.open, "no",
	"Answer other machines, too, without a password", "choice: safe"),
CHOICE("http", "page", http.page, pages, "no",
	"Show the network at /, without (look) or with messages (talk)",
	"choice: safe"),
HOSTS("http", "hosts", http.hosts,
	"Names with a dot by which a browser may ask for that page",
	"choice: safe"),
PATH_OR_NONE("http", "token_file", http.token_file,
	"File with the bearer token of the API at /v1; empty: no API",
	"choice: safe"),
};
/* clang-format on */

const size_t config_key_count = sizeof config_keys / sizeof config_keys[0];
static_assert(sizeof config_keys / sizeof config_keys[0] <= CONFIG_KEYS_MAX,
	      "make CONFIG_KEYS_MAX larger");

const char *config_section_find(const char *name)
{
	for (size_t i = 0; i < config_section_count; i++)
		if (ascii_casecmp(config_sections[i].name, name) == 0)
			return config_sections[i].name;
	return NULL;
}

bool config_is_seeds(const char *section)
{
	return ascii_casecmp(section, CONFIG_SEEDS_SECTION) == 0;
}

const struct config_key *config_key_find(const char *section, const char *name)
{
	for (size_t i = 0; i < config_key_count; i++) {
		const struct config_key *k = &config_keys[i];

		if (ascii_casecmp(k->section, section) == 0 &&
		    ascii_casecmp(k->name, name) == 0)
			return k;
	}
	return NULL;
}
