// The caption below the picture, which describes the selection.

import { byId, clockTime, duration, number, plural, setText } from "./dom.js";
import { byNumber, findNode, placeText, present, reasonText, shortName, some, stateText,
	tagsText } from "./network.js";
import { messageText } from "./panels.js";
import { ABSENT, adviceText, casesOf, caseText, problemsOf } from "./problems.js";
import { tally } from "./trace.js";

const QUOTED = 60; // how many characters of a message its sentence quotes
const CASES = 4; // how many peers of a problem get a line

const sentences = (...all) => all.filter(Boolean).join(" ");

// Without the origin's answer, the times count from the first of the other peers.
function spreadText(reached) {
	const depth = Math.max(0, ...reached.map(({ hops }) => hops));
	const time = duration(Math.max(0, ...reached.map(({ ms = 0 }) => ms)));
	const within = depth ? `, within ${plural(depth, "hop")}` : "";
	if (reached.some(({ hops }) => hops === 0))
		return ` in ${time}${within}`;
	return within + (reached.length > 1 ? `, the last ${time} after the first` : "");
}

function messageCaption(network, trace) {
	const characters = [...messageText(trace.message).replace(/\s+/g, " ")];
	const quoted = `“${characters.slice(0, QUOTED).join("")}${characters[QUOTED] ? "…" : ""}”`;
	if (!trace.arrivals.length)
		return trace.error || `${quoted} is on its way …`;
	const { timed, reached, missed, silent, ended, fetched, absent } = tally(trace, network);
	return sentences(
		`${quoted} reached ${number(reached)} of ${plural(reached + missed.length, "peer")}` +
			`${spreadText(timed)}.`,
		silent.length && `${plural(silent.length, "unreachable peer")} may have it too.`,
		ended.length && `${some(network, ended, "ended", "ended")} without confirming it.`,
		fetched && `${plural(fetched, "peer")} that started later fetched it.`,
		absent && `This leaves out ${plural(absent, "absent machine")}.`,
		trace.isPartial && "This counts only peers that still ran when the page first saw it.");
}

function listingText({ seeds }, peer) {
	if (peer.seeds.length)
		return `Listed by ${peer.seeds.map(i => seeds[i].name).join(", ")}.`;
	return seeds.some(seed => seed.up) ? "Not listed by any seed." : "No seed is reachable.";
}

function peerCaption(network, peer) {
	const names = peer.neighbors.map(a => shortName(network, a)).sort(byNumber);
	const state = peer.a === network.via ? "serves this page" :
		peer.state === "up" ? `responds in ${duration(peer.rtt_us / 1000)}` :
		peer.state === "gone" && peer.since ? `left at ${clockTime(peer.since)}` :
		`is ${stateText(peer)}`;
	const links = names.length > 6 ? `${names.length} peers` : names.join(", ");
	const tags = tagsText(peer);
	const problems = problemsOf(peer);
	return sentences(`${peer.name ? `${peer.name} (${placeText(peer)})` : peer.a} ${state}.`,
		...problems.map(kind => `It ${caseText(kind, peer)}`), adviceText(problems),
		tags && `Tags: ${tags}.`, links && `Linked to ${links}.`,
		peer.edgeCount && `It serves ${plural(peer.edgeCount, "edge")}.`,
		listingText(network, peer));
}

const absentCaption = machine => sentences(`${machine.name} ${caseText(ABSENT, machine)}`,
	`If it is retired, use the command "forget ${machine.name}".`);

function seedCaption(network, seed) {
	const subject = seed.name === seed.a ? `Seed ${seed.a}` : `Seed ${seed.name} at ${seed.a}`;
	const others = network.seeds.filter(({ up }) => up).length;
	if (seed.up)
		return `${subject} lists ${plural(seed.count, "peer")}, marked here.`;
	return sentences(`${subject} is unreachable: ${reasonText(seed)}.`, others ?
		`${plural(others, "other seed is", "other seeds are")} reachable.` :
		"No seed is reachable.");
}

function concernCaption(network, concern) {
	if (concern.seed)
		return seedCaption(network, concern.seed);
	const cases = casesOf(network, concern);
	const rest = cases.length > CASES && `The table has ${number(cases.length - CASES)} more.`;
	return [...cases.slice(0, CASES), sentences(rest, adviceText([concern.kind]))]
		.filter(Boolean).join("\n");
}

function caption({ network, chosen, concern, trace }) {
	const node = findNode(network, chosen);
	if (network.seeds.includes(node))
		return seedCaption(network, node);
	if (node)
		return node.state === "absent" ? absentCaption(node) : peerCaption(network, node);
	if (concern)
		return concernCaption(network, concern);
	if (trace)
		return messageCaption(network, trace);
	if (!network.complete)
		return "Discovering the network …";
	return present(network).length > 1 ? "Select a peer, a seed or a message for details." :
		"Other peers appear here when they join.";
}

export function drawCaption(view) {
	const { chosen, concern, trace } = view;
	const text = trace && !chosen ? messageText(trace.message) : "";
	setText(byId("sentence"), caption(view));
	setText(byId("whole"), [...text].length > QUOTED || text.includes("\n") ? text : "");
	byId("back").hidden = !trace && !chosen && !concern;
}
