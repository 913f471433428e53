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
#define HOSTS(section, name, field, ...)                             \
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
	{ "seeds", "Seed addresses, NAME = HOST:PORT. Use the same list on every host." },
	{ "peer", "Addresses, identity and state of a peer." },
	{ "overlay", "Links between peers, and their repair." },
	{ "liveness", "Failure detection between neighbors." },
	{ "gossip", "Message propagation and memory limits." },
	{ "store", "The journal, in which a daemon with a state_dir keeps its messages." },
	{ "hooks", "Commands that a peer runs on events, without a shell." },
	{ "queries", "Programs that a daemon runs for --query, NAME = COMMAND, without a shell." },
	{ "seed", "Registration, probing and limits of a seed." },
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
	"Address that other peers connect to; empty: derived from listen", "choice"),
NAME_OR_NONE("peer", "network", peer.network,
	"Name of the network; peers and seeds with another name are refused",
	"choice"),
PEER_NAME("peer", "name", peer.about.name,
	"Name of this peer in the list of members", "choice"),
TAGS("peer", "tags", peer.about.tags,
	"Tags in the member list, such as role=web,zone=b", "choice"),
DURATION_OR_OFF("peer", "message_interval", peer.message_interval_ms,
	SHORTEST, DAY, "0",
	"Interval between demo messages; 0: disabled",
	"choice"),
PATH_OR_NONE("peer", "state_dir", peer.state_dir,
	"Directory for persistent state: identity, journal and checkpoints",
	"choice"),
COUNT("peer", "max_connections", peer.connections_max, 1, 65536, "64",
	"Maximum number of inbound connections", "guess"),
COUNT("peer", "max_per_source", peer.per_source_max, 1, 65536, "16",
	"Maximum number of inbound connections from one remote host", "guess"),

COUNT("overlay", "dials", overlay.dials, 1, 15, "4",
	"Target number of outbound links", "the fan-out in the HyParView paper"),
/* The core keeps a set of links in 16 bits, one of them for a moment's more. */
COUNT("overlay", "max_links", overlay.links_max, 4, 15, "12",
	"Maximum number of links, inbound and outbound", "guess"),
COUNT("overlay", "max_per_host", overlay.per_host_max, 1, 15, "2",
	"Maximum number of links to one remote host", "guess"),
COUNT("overlay", "sample", overlay.sample, 1, 32, "32",
	"Number of addresses to request from each seed", "the most that the protocol allows"),
COUNT("overlay", "max_candidates", overlay.candidates_max, 1, 4096, "64",
	"Maximum number of cached addresses of possible neighbors", "guess"),
DURATION("overlay", "dial_timeout", overlay.dial_timeout_ms,
	SHORTEST, HOUR, "3s",
	"Timeout for connecting to a peer", "guess"),
DURATION("overlay", "seed_timeout", overlay.seed_timeout_ms,
	SHORTEST, HOUR, "4s",
	"Timeout for a request to a seed", "guess"),
DURATION("overlay", "repair_first", overlay.repair_first_ms,
	SHORTEST, HOUR, "50ms",
	"Delay before requesting new neighbors from the seeds", "guess"),
DURATION("overlay", "repair", overlay.repair_ms, SHORTEST, HOUR, "500ms",
	"Delay before the first retry; doubles with each further retry",
	"guess"),
DURATION("overlay", "repair_max", overlay.repair_max_ms, SHORTEST, DAY, "30s",
	"Maximum delay between retries", "guess"),
DURATION("overlay", "urgent_interval", overlay.urgent_interval_ms,
	SHORTEST, DAY, "10s",
	"Minimum interval between evictions of a link to admit an isolated peer",
	"guess"),
DURATION("overlay", "tie", overlay.tie_ms, SHORTEST, HOUR, "3s",
	"Window in which duplicate links to a peer are resolved by identity",
	"guess"),
DURATION("overlay", "report_delay", overlay.report_delay_ms, 0, HOUR, "300ms",
	"Maximum random delay before a dead peer is reported to the seeds",
	"guess"),

DURATION("liveness", "interval", liveness.interval_ms, SHORTEST, HOUR, "5s",
	"Idle time before a neighbor is pinged; empty: a third of timeout",
	"guess"),
DURATION("liveness", "busy_interval", liveness.busy_interval_ms,
	SHORTEST, DAY, "30s",
	"Ping interval for active neighbors", "guess"),
DURATION("liveness", "timeout", liveness.timeout_ms, SHORTEST, DAY, "15s",
	"Idle time after which a neighbor is considered dead", "guess"),
DURATION("liveness", "handshake", liveness.handshake_ms, SHORTEST, HOUR, "5s",
	"Timeout for the first frame of a connection", "guess"),
DURATION("liveness", "idle", liveness.idle_ms, SHORTEST, HOUR, "10s",
	"Idle timeout for connections other than links", "guess"),

BOOL("gossip", "tree", gossip.tree, "yes",
	"Send messages along trees; no: send them over every link",
	"measured: half the bytes per delivery"),
BOOL("gossip", "catch_up", gossip.catch_up, "yes",
	"Fetch messages that were published before this program started", "choice"),
DURATION("gossip", "have_flush", gossip.have_flush_ms, SHORTEST, HOUR, "100ms",
	"Time for which message announcements are batched",
	"guess"),
DURATION("gossip", "ask_after", gossip.ask_after_ms, SHORTEST, HOUR, "300ms",
	"Delay before requesting a message that was announced but not received",
	"guess"),
DURATION("gossip", "ask_min", gossip.ask_min_ms, SHORTEST, HOUR, "100ms",
	"Minimum ask_after once round-trip times are known", "guess"),
DURATION("gossip", "ask_max", gossip.ask_max_ms, SHORTEST, HOUR, "1s",
	"Maximum ask_after once round-trip times are known", "guess"),
DURATION("gossip", "hole_wait", gossip.hole_wait_ms, SHORTEST, HOUR, "5s",
	"Delay before requesting a missing message that was not announced",
	"guess"),
DURATION("gossip", "lost_after", gossip.lost_after_ms, SHORTEST, DAY, "30s",
	"Delay before a message that no neighbor has is reported lost",
	"guess"),
DURATION("gossip", "lazy_time", gossip.lazy_ms, SHORTEST, DAY, "60s",
	"Time for which a lagging neighbor receives only announcements",
	"guess"),
SIZE("gossip", "max_data", gossip.data_max, 1, MB, "64K",
	"Maximum size of a message published by this peer", "guess"),
COUNT("gossip", "max_runs", gossip.runs_max, 1, 16777216, "65536",
	"Maximum number of tracked runs; each start of a publisher is one run", "guess"),
COUNT("gossip", "store_messages", gossip.store_messages, 1, 16777216, "262144",
	"Maximum number of messages in the store", "guess"),
SIZE("gossip", "store_bytes", gossip.store_bytes, 64 * KB, MEMORY_MAX(64 * GB), "64M",
	"Memory limit of the message store", "guess"),
SIZE("gossip", "history", gossip.history_bytes, 64 * KB, MEMORY_MAX(64 * GB), "3M",
	"Memory limit for messages that all neighbors have; daemons: only if set",
	"measured: holds a burst of 5,000 messages"),
SIZE("gossip", "max_outbox", gossip.outbox_max, 256 * KB, GB, "4M",
	"Maximum size of the send queue of one neighbor", "guess"),
SIZE("gossip", "outbox_high", gossip.outbox_high, 4 * KB, GB, "128K",
	"Send queue size above which publishing blocks",
	"measured: fewest duplicates with four publishers"),
DURATION("gossip", "publish_wait", gossip.publish_wait_ms,
	SHORTEST, HOUR, "10s",
	"Maximum time that publishing blocks for a neighbor", "guess"),
DURATION("gossip", "forward_wait", gossip.forward_wait_ms,
	SHORTEST, HOUR, "1s",
	"Maximum time that forwarding waits for a stalled neighbor",
	"measured: busy peers count as full with 100ms"),
DURATION("gossip", "slow", gossip.slow_ms, SHORTEST, HOUR, "10s",
	"Period in which a neighbor must read slow_bytes of its send queue",
	"guess"),
SIZE("gossip", "slow_bytes", gossip.slow_bytes, 1, GB, "64K",
	"Minimum progress per slow period; slower neighbors are disconnected",
	"guess"),
SIZE("gossip", "max_output", gossip.output_max, 64 * KB, MEMORY_MAX(4 * GB), "32M",
	"Maximum size of the stdout queue", "guess"),

BOOL("store", "persist", store.persist, "yes",
	"Keep the journal; no: keep messages in memory only", "choice"),
DURATION_OR_ALWAYS("store", "sync", store.sync_ms, SHORTEST, HOUR, "1s",
	"Maximum time from commit to fsync; always: before every acknowledgement",
	"choice"),
DURATION("store", "max_age", store.max_age_ms, SHORTEST, DECADE, "168h",
	"Do not restore older messages, unless they were never acknowledged",
	"choice"),

COMMAND_OR_NONE("hooks", "message", hooks.command[HOOK_MESSAGE],
	"Run for each received message, with the message on stdin", "choice"),
TOPICS("hooks", "message_topic", hooks.message_topic,
	"Space-separated topic filters for the message hook", "choice"),
COMMAND_OR_NONE("hooks", "join", hooks.command[HOOK_JOIN],
	"Run when a peer becomes a neighbor", "choice"),
COMMAND_OR_NONE("hooks", "leave", hooks.command[HOOK_LEAVE],
	"Run when a neighbor disconnects", "choice"),
COMMAND_OR_NONE("hooks", "death", hooks.command[HOOK_DEATH],
	"Run when a peer is reported dead to the seeds", "choice"),
COMMAND_OR_NONE("hooks", "lost", hooks.command[HOOK_LOST],
	"Run when messages are lost: no peer has them any more", "choice"),
COMMAND_OR_NONE("hooks", "member_join", hooks.command[HOOK_MEMBER_JOIN],
	"Run when any peer joins the network", "choice"),
COMMAND_OR_NONE("hooks", "member_death", hooks.command[HOOK_MEMBER_DEATH],
	"Run when any peer leaves the network or dies", "choice"),
BOOL("hooks", "resume", hooks.resume, "no",
	"Resume a daemon's hooks after a restart; needs [peer] state_dir",
	"choice: as in 0.2.0"),
DURATION("hooks", "timeout", hooks.timeout_ms, SHORTEST, HOUR, "30s",
	"Time after which a hook is terminated", "guess"),
COUNT("hooks", "at_once", hooks.at_once, 1, 16, "1",
	"Maximum number of concurrent hooks; 1 preserves the order of events",
	"choice"),

PATH_OR_NONE("seed", "state_dir", seed.state_dir,
	"Directory in which a seed saves its list, under seed-NAME", "choice"),
BOOL("seed", "allow_foreign", seed.allow_foreign, "no",
	"Let a peer register an address of another host",
	"choice: safe without a key"),
DURATION("seed", "period", seed.period_ms, SHORTEST, DAY, "1m",
	"Interval between lease renewals; increases in very large networks",
	"guess"),
COUNT("seed", "lease_periods", seed.lease_periods, 1, 1000, "3",
	"Number of periods without a renewal before a peer is probed", "guess"),
COUNT("seed", "max_connections", seed.connections_max, 1, 65536, "1024",
	"Maximum number of inbound connections", "guess"),
COUNT("seed", "max_per_source", seed.per_source_max, 1, 65536, "64",
	"Maximum number of inbound connections from one remote host", "guess"),
DURATION("seed", "handshake", seed.handshake_ms, SHORTEST, HOUR, "5s",
	"Timeout for the first frame of a connection", "guess"),
DURATION("seed", "idle", seed.idle_ms, SHORTEST, HOUR, "10s",
	"Idle timeout for connections", "guess"),
DURATION("seed", "dial_back", seed.dial_back_ms, SHORTEST, HOUR, "2s",
	"Timeout for verifying the address that a new peer registers",
	"guess"),
DURATION("seed", "verify_connect", seed.verify_connect_ms,
	SHORTEST, HOUR, "3s",
	"Timeout for connecting to a peer that was reported dead", "guess"),
DURATION("seed", "verify_reply", seed.verify_reply_ms, SHORTEST, HOUR, "10s",
	"Timeout for the reply of a peer that was reported dead", "guess"),
DURATION("seed", "verify_retry", seed.verify_retry_ms, SHORTEST, HOUR, "1s",
	"Delay before retrying the connection to a peer that was reported dead", "guess"),
COUNT("seed", "max_verify", seed.verify_max, 1, 1024, "64",
	"Maximum number of concurrent probes", "guess"),
COUNT("seed", "verify_queue", seed.verify_queue, 1, 1048576, "4096",
	"Maximum number of queued probes", "guess"),
COUNT("seed", "max_peers", seed.peers_max, 1, 16777216, "1048576",
	"Maximum number of registered peers", "guess"),
COUNT("seed", "max_per_host", seed.per_host_max, 1, 16777216, "256",
	"Maximum number of registered peers on one remote host", "guess"),

PATH("log", "directory", log.directory, CONFIG_LOG_DIRECTORY,
	"Directory of the log files; stderr: write to stderr instead",
	"choice"),
CHOICE("log", "level", log.level, levels, "info",
	"Minimum severity to log", "choice"),
CHOICE("log", "color", log.color, colors, "always",
	"Colors in the log files", "choice"),
CHOICE("log", "format", log.format, formats, "text",
	"Format of log lines", "choice"),
BOOL("log", "data", log.data, "yes",
	"Include the beginning of each message's text in the log", "choice"),
SIZE("log", "max_size", log.max_size, 4 * KB, 64 * GB, "10M",
	"Size at which a log file is rotated; one old file is kept", "guess"),

PATH("control", "directory", control.directory, CONFIG_CONTROL_DIRECTORY,
	"Directory of the sockets; services use $RUNTIME_DIRECTORY",
	"choice"),
CHOICE("control", "clients", control.clients, clients, "auto",
	"Users allowed to connect as clients; auto: those who may use --to",
	"choice"),
CHOICE("control", "queries", control.queries, askers, "user",
	"Relay --query for root and the daemon's user, or also for its group",
	"choice"),

PATH_OR_NONE("security", "key_file", security.key_file,
	"File with the network key; peers without that key are rejected",
	"choice"),
BOOL("security", "insecure", security.insecure, "no",
	"Allow listening on non-loopback addresses without a key", "choice: safe without a key"),
BOOL("security", "sign", security.sign, "no",
	"Sign messages and drop forged ones; needs [peer] state_dir", "choice"),
BOOL("security", "require_signed", security.require_signed, "no",
	"Also drop unsigned messages", "choice"),

HOSTPORT("http", "listen", http.listen, 0, 1, "",
	"Address to listen on; port 0: any free port; empty: disabled", "choice"),
BOOL("http", "public", http.open, "no",
	"Allow a non-loopback address; only /v1 requires authentication", "choice: safe"),
CHOICE("http", "page", http.page, pages, "no",
	"Serve the network map at /; talk also shows and publishes messages",
	"choice: safe"),
HOSTS("http", "hosts", http.hosts,
	"Additional domain names accepted in the Host header for the map",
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
