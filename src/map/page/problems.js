// Finds the problems that need attention, and words their causes.

import { duration, plural } from "./dom.js";
import { byNumber, hasFailedHook, LIST_MOST, nameOf, present, reasonText,
	some } from "./network.js";

const SLOW_US = 50000;
const WRONG_CLOCK_MS = 1000;

// A kind of problem has these fields:
//   key        identifies it
//   has        tells whether a peer has it
//   one, many  end a sentence about one peer, and about several
//   note       (optional) follows a peer's name in the list of problems
//   cause      (optional) words what is known about one peer's case
//   command    (optional) tells more, on that machine
//   label      (optional) marks the peer in the picture

// --- the problems that a peer reports about itself

const CAUSES = { absent: "the collector cannot be reached",
	refused: "for example, the collector has no such handler, or does not trust the sender",
	failed: "the handler fails or is too slow",
	full: "the queue has reached store_bytes", disk: "the queue cannot be read or written" };

function queueText({ name, machine, cause }) {
	const meaning = machine === "@rejected" && cause === "refused" ?
		"this collector has set them aside" : CAUSES[cause];
	return `queue ${name} for ${machine}, ${cause}${meaning ? ` (${meaning})` : ""}`;
}

function queueProblem(isWanted) {
	const queues = peer => (peer.failing_queues || []).filter(isWanted);
	return { has: peer => queues(peer).length > 0, command: "to posts",
		cause: peer => queues(peer).map(queueText).join("; ") };
}

// The full members say which edges they serve, and the edge only why it has no link.
const UNLINKED = { key: "unlinked", has: peer => peer.isUnlinked, label: "no link",
	command: "doctor", one: "is an edge without a link", many: "are edges without a link",
	cause: peer => (peer.no_place ? "no full member has a free place" :
		"no reachable full member serves it") };

// The gravest come first. Posts for an absent collector are not stuck: they need no operator.
const REPORTED = [
	UNLINKED,
	{ key: "full disk", has: peer => peer.full_disk, label: "disk full", command: "doctor",
		one: "has a full disk", many: "have a full disk" },
	{ key: "newer", has: peer => peer.newer_values, label: "newer values", command: "doctor",
		one: "has newer values than its full member",
		many: "have newer values than their full members" },
	{ key: "posts", ...queueProblem(({ cause }) => cause !== "absent"), label: "posts stuck",
		one: "has stuck posts", many: "have stuck posts" },
	{ key: "hook", has: hasFailedHook, label: "hook failed", command: "doctor",
		one: "has a failed value hook", many: "have a failed value hook",
		note: peer => ` (${plural(peer.values.failed, "key")})`,
		cause: peer => plural(peer.values.failed, "key") },
	{ key: "message hook", has: peer => peer.failing_message_hook, label: "hook failed",
		command: "doctor", one: "has a failing message hook", many: "have a failing message hook" },
	{ key: "query", has: peer => peer.failing_query, label: "query failed",
		one: "has a failing query", many: "have a failing query",
		cause: () => "the last run of an entry of [queries] failed, within the past hour" },
	{ key: "stale", has: peer => peer.edge && peer.differs && !peer.newer_values,
		label: "values differ", command: "doctor",
		one: "has other values than this daemon", many: "have other values than this daemon" },
	{ key: "files", has: peer => peer.lacks_files, command: "doctor",
		one: "is missing files", many: "are missing files" },
	{ key: "disk", has: peer => peer.low_disk && !peer.full_disk,
		one: "is low on disk space", many: "are low on disk space",
		cause: () => "under 15 % of the disk of state_dir is free" },
	{ key: "waiting posts", ...queueProblem(({ cause }) => cause === "absent"),
		one: "has posts for an absent collector", many: "have posts for an absent collector" },
];

export const problemsOf = peer =>
	(peer.state === "up" ? REPORTED.filter(({ has }) => has(peer)) : []);

// Returns the words that mark a peer in the picture, or "" if it needs no mark.
export const faultLabel = peer => problemsOf(peer).map(({ label }) => label).find(Boolean) || "";

// --- the problems that the page observes

// Returns the connected components of the peers, the largest first.
function groups(peers) {
	const left = new Map(peers.map(peer => [peer.a, []]));
	for (const peer of peers) {
		for (const other of peer.neighbors.filter(a => left.has(a))) {
			left.get(peer.a).push(other);
			left.get(other).push(peer.a);
		}
	}
	const found = [];
	for (const [first] of left) {
		const group = [first];
		for (let i = 0; i < group.length; i++) {
			group.push(...(left.get(group[i]) || []));
			left.delete(group[i]);
		}
		found.push(new Set(group));
	}
	return found.sort((a, b) => b.size - a.size);
}

function commonVersion(peers) {
	const count = new Map();
	for (const { version } of peers.filter(peer => peer.version))
		count.set(version, (count.get(version) || 0) + 1);
	return [...count].sort((a, b) => b[1] - a[1]).map(([version]) => version)[0];
}

export const isSlow = (network, peer) => peer.rtt_us > Math.max(SLOW_US, 5 * network.usualRtt);

export const hasWrongClock = peer => Math.abs(peer.clock_ms || 0) >= WRONG_CLOCK_MS;

export const skewText = peer =>
	`${(Math.abs(peer.clock_ms) / 1000).toFixed(1)} s ${peer.clock_ms > 0 ? "ahead" : "behind"}`;

export const ABSENT = { key: "absent", one: "is absent", many: "are absent",
	cause: ({ edge, relayed, address }) =>
		(edge ? "it is an edge" : relayed ? "it was relayed" : `its last address was ${address}`) };

const SILENT = { key: "silent", one: "is unreachable", many: "are unreachable", cause: reasonText };

// Returns the kinds of problems that show only by comparing the peers that are `up`.
function compared(network, up) {
	const version = commonVersion(up);
	const parts = groups(up.filter(peer => !peer.edge));
	const areListsWhole = network.seeds.some(seed => seed.up) &&
		network.seeds.every(seed => !(seed.count > LIST_MOST));
	return [
		{ key: "cut", has: peer => !peer.edge && !parts[0].has(peer.a),
			one: "is partitioned from the others", many: "are partitioned from the others",
			cause: () => `no link leads to the main group of ${plural(parts[0].size, "peer")}` },
		{ key: "unlisted", has: peer => areListsWhole && peer.seeds.length === 0, command: "doctor",
			one: "is not listed by any seed", many: "are not listed by any seed" },
		{ key: "slow", has: peer => isSlow(network, peer),
			one: "responds slowly", many: "respond slowly",
			cause: peer => `${duration(peer.rtt_us / 1000)}, while ` +
				`${duration(network.usualRtt / 1000)} is usual` },
		{ key: "clock", has: hasWrongClock, one: "has clock skew", many: "have clock skew",
			cause: skewText },
		{ key: "version", has: peer => peer.version && peer.version !== version,
			one: `runs a version other than ${version}`, many: `run versions other than ${version}`,
			cause: peer => peer.version },
	];
}

// --- wording

// Returns the end of a sentence about a peer that has this kind of problem.
export const caseText = ({ one, cause = () => "" }, peer) =>
	`${[one, cause(peer)].filter(Boolean).join(": ")}.`;

export function adviceText(kinds) {
	const commands = new Set(kinds.filter(kind => kind.command)
		.map(({ command }) => `"seedpeer-peer ${command}"`));
	return commands.size ? `For more, run ${[...commands].join(" and ")} there.` : "";
}

// Returns a sentence for each peer of a concern.
export const casesOf = (network, { kind, peers }) =>
	peers.map(peer => `${nameOf(network, peer)} ${caseText(kind, peer)}`).sort(byNumber);

// Returns the problems as [{ key, text, kind, peers }], or as { key, text, seed } for a seed.
export function concerns(network) {
	const inState = state => present(network).filter(peer => peer.state === state);
	const up = inState("up");
	const cases = [[ABSENT, network.absent], [SILENT, inState("silent")],
		...[...REPORTED, ...compared(network, up)].map(kind => [kind, up.filter(kind.has)])];
	return [
		...network.seeds.filter(seed => !seed.up)
			.map(seed => ({ key: seed.a, text: `Seed ${seed.name} is unreachable`, seed })),
		...cases.filter(([, peers]) => peers.length).map(([kind, peers]) => ({ key: kind.key, kind,
			peers, text: some(network, peers, kind.one, kind.many, kind.note) })),
	];
}
