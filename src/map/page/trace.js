// The route of one message. It collects the daemon's answers, so a peer that has had the message
// still counts after it has left. A newcomer is a peer that started after the message was
// published. It may fetch the message, but that says nothing about how far and fast it spread.

import { ask } from "./daemon.js";
import { present } from "./network.js";

const AGAIN_MS = 1000;

export const newTrace = (network, message) => ({ message, arrivals: [], newcomers: new Set(),
	known: new Set(present(network).map(({ a }) => a)), began: 0, error: "", isGone: false });

function merge(trace, { arrivals, newcomers = [] }) {
	const old = new Set(trace.arrivals.map(({ a }) => a));
	for (const address of newcomers)
		trace.newcomers.add(address);
	trace.arrivals.push(...arrivals.filter(({ a }) => !old.has(a))
		.map(arrival => ({ ...arrival, isNewcomer: newcomers.includes(arrival.a) })));
	trace.arrivals.sort((a, b) => a.hops - b.hops);
	trace.began = trace.began || performance.now();
}

// Returns the present peers that are not known to have the message.
function lacking(trace, network) {
	const reached = new Set(trace.arrivals.map(({ a }) => a));
	return present(network).filter(({ a }) => !reached.has(a));
}

// Asks for the route, unless it is complete. Returns after how many ms to call it again.
export async function extend(trace, network) {
	const { origin, incarnation, seq } = trace.message;
	const isComplete = trace.began && !lacking(trace, network).some(peer => peer.state === "up");
	if (isComplete || trace.isGone)
		return AGAIN_MS;
	try {
		const answer = await ask(`trace?${new URLSearchParams({ origin, incarnation, seq })}`);
		trace.error = "";
		if (answer.again)
			return answer.wait_ms;
		merge(trace, answer);
	} catch (error) {
		trace.isGone = error.status === 404;
		trace.error = trace.isGone ? "No peer holds this message any more." :
			error.status ? error.message : "The daemon is unreachable.";
	}
	return AGAIN_MS;
}

// Returns the arrivals without those at newcomers, and three numbers: `all` peers that the message
// should have reached, the `silent` ones among them, and the newcomers that have `fetched` it.
export function tally(trace, network) {
	const reached = trace.arrivals.filter(({ isNewcomer }) => !isNewcomer);
	const missed = lacking(trace, network)
		.filter(({ a }) => trace.known.has(a) && !trace.newcomers.has(a));
	return { reached, all: reached.length + missed.length,
		silent: missed.filter(({ state }) => state === "silent").length,
		fetched: trace.arrivals.length - reached.length };
}
