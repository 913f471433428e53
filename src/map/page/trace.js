// The routes of messages. A trace begins when the page first sees a message: it notes the peers
// that run then, and later collects the daemon's answers. So a peer still counts after it has
// ended, whether it had the message or not. A newcomer is a peer that started after the message was
// published. It may fetch the message, but that says nothing about how far and fast it spread.

import { ask } from "./daemon.js";
import { messageKey, present } from "./network.js";

const AGAIN_MS = 1000;
// After a longer pause between two polls, peers may have come and gone unseen. The longest regular
// pause is 5 s.
const UNWATCHED_MS = 10000;

const traces = new Map();
let lastPoll = { at: -Infinity, peers: [] };

// The model changes its peers, and forgets those that have ended.
const copyPeers = network => present(network).map(peer => ({ ...peer }));

const byAddress = peers => new Map(peers.map(peer => [peer.a, peer]));

// The fields of a trace:
//   peers      those that the message should have reached, by address, as the page first saw them
//   unchecked  more peers, which count from the daemon's next answer, unless they are newcomers
//   later      the addresses in `peers` that have turned out to be those of newcomers
//   isPartial  the page was not watching when the message was published
const newTrace = (message, peers, hasPaused) => ({ message, peers: byAddress(peers), unchecked: [],
	later: new Set(), arrivals: [], began: 0, error: "", isGone: false,
	isPartial: hasPaused || Date.now() - message.time > UNWATCHED_MS });

// Begins a trace for each new message in the list, and drops those of older messages. A message is
// from some moment since the last poll, so the peers of both polls count.
export function noteMessages(network) {
	const poll = { at: Date.now(), peers: copyPeers(network) };
	const hasPaused = poll.at - lastPoll.at > UNWATCHED_MS;
	const peers = hasPaused ? poll.peers : [...poll.peers, ...lastPoll.peers];
	for (const message of network.messages) {
		const key = messageKey(message);
		const trace = traces.get(key) || newTrace(message, peers, hasPaused);
		traces.set(key, Object.assign(trace, { listedAt: poll.at }));
	}
	for (const [key, trace] of traces) {
		// The run of a pending peer is known only when it answers, or fails to.
		for (const peer of poll.peers.filter(({ a }) => trace.peers.get(a)?.state === "asked"))
			trace.peers.set(peer.a, peer);
		if (poll.at - trace.listedAt > UNWATCHED_MS)
			traces.delete(key);
	}
	lastPoll = poll;
}

// Returns the trace of a message that is listed, or that this page has just sent.
export function openTrace(network, message) {
	const key = messageKey(message);
	const trace = traces.get(key) || newTrace(message, copyPeers(network), false);
	traces.set(key, Object.assign(trace, { listedAt: Date.now(), unchecked: copyPeers(network),
		began: trace.began && performance.now() }));
	return trace;
}

// Returns the name of a listed message's publisher, even if that has ended; or undefined.
export const publisherName = message =>
	traces.get(messageKey(message))?.peers.get(message.origin)?.name;

// Returns whether the peer is still in the run in which the page first saw it.
function isSameRun(network, { a, state, incarnation }) {
	const now = network.peers.get(a);
	return now?.state === "up" && (state === "asked" || incarnation === now.incarnation);
}

function merge(trace, network, { arrivals, newcomers = [] }) {
	const old = new Set(trace.arrivals.map(({ a }) => a));
	const fresh = arrivals.filter(({ a }) => !old.has(a))
		.map(arrival => ({ ...arrival, isNewcomer: newcomers.includes(arrival.a) }));
	const holders = copyPeers(network).filter(({ a }) => arrivals.some(one => one.a === a));
	trace.peers = new Map([...byAddress([...trace.unchecked, ...holders]), ...trace.peers]);
	trace.unchecked = copyPeers(network);
	for (const peer of newcomers.map(a => trace.peers.get(a))) {
		if (peer && isSameRun(network, peer))
			trace.later.add(peer.a);
	}
	trace.arrivals = [...trace.arrivals, ...fresh].sort((a, b) => a.hops - b.hops);
	trace.began = trace.began || performance.now();
}

// Asks for the route, unless it is complete. Returns after how many ms to call it again.
export async function extend(trace, network) {
	const { origin, incarnation, seq } = trace.message;
	const holders = new Set(trace.arrivals.map(({ a }) => a));
	const isComplete = trace.began &&
		present(network).every(({ a, state }) => state !== "up" || holders.has(a));
	if (isComplete || trace.isGone)
		return AGAIN_MS;
	try {
		const answer = await ask(`trace?${new URLSearchParams({ origin, incarnation, seq })}`);
		trace.error = "";
		if (answer.again)
			return answer.wait_ms;
		merge(trace, network, answer);
	} catch (error) {
		trace.isGone = error.status === 404;
		trace.error = trace.isGone ? "No peer holds this message any more." :
			error.status ? error.message : "The daemon is unreachable.";
	}
	return AGAIN_MS;
}

// Counts the peers. `timed` are the arrivals at all but newcomers. `reached` also counts the peers
// that have not answered, but have published the message or passed it on. Of the others, which are
// `missed`, some are `silent`, and some have `ended` or restarted. `fetched` counts newcomers,
// and `absent` the absent machines that are in no other count.
export function tally(trace, network) {
	const timed = trace.arrivals.filter(({ isNewcomer }) => !isNewcomer);
	const isFromNewcomer = ({ from, ms }) =>
		trace.arrivals.some(one => one.a === from && one.isNewcomer && !(one.ms > ms));
	// An edge speaks only for itself, and a newcomer not for the earlier run at its address.
	const senders = timed.filter(one => !one.edge && !isFromNewcomer(one)).map(({ from }) => from);
	const answered = new Set(timed.map(({ a }) => a));
	const others = [...trace.peers.values()]
		.filter(({ a }) => !answered.has(a) && !trace.later.has(a));
	const missed = others.filter(({ a }) => a !== trace.message.origin && !senders.includes(a));
	const names = new Set([...trace.peers.values()].map(({ name }) => name));
	const isIn = (states, { a }) => states.includes(network.peers.get(a)?.state);
	return { timed, reached: timed.length + others.length - missed.length, missed,
		silent: missed.filter(peer => isIn(["silent"], peer)),
		ended: missed.filter(peer => !isIn(["silent", "asked"], peer) && !isSameRun(network, peer)),
		fetched: trace.arrivals.length - timed.length,
		absent: network.absent.filter(({ name }) => !names.has(name)).length };
}
