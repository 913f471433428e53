// Draws the seeds, the peers, their links, and the route of a traced message. All links of one kind
// are a single SVG path, so that a thousand of them are cheap to draw.

import { fill, makeSvg, plural, set, setText } from "./dom.js";
import { abbreviate, inset, placeLabels } from "./labels.js";
import { FEW, newPlaces, rings, settle, spot } from "./layout.js";
import { isAway, linkKind, placeText, shortName, STATES } from "./network.js";
import { faultLabel, problemsOf } from "./problems.js";

// The duration of one hop in the animation of a trace. A real hop takes far less.
const HOP_MS = 380;
const WAVE_MS = 1300; // limit for the animation of all hops, with more than FEW peers
const MOVE_MS = 600;
// More labels would hide the links, so none is placed.
const LABELED_MAX = 120;
const MINOR_SIZE = 0.65; // see isMinor
const TOP = 72; // height of the row of seeds
const LINKS = ["plain", "one-sided", "ended", "new", "chosen", "tree"];
const KEYS = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1] };

const calm = window.matchMedia("(prefers-reduced-motion: reduce)");

// Sets up the picture in the element `svg`. A click on a peer or a seed calls choose(address).
export function newPicture(svg, choose) {
	const layer = name => svg.appendChild(makeSvg("g", { class: name }));
	const picture = { svg, choose, places: newPlaces(), at: new Map(), from: new Map(),
		targets: new Map(), view: null, frame: 0,
		moved: -Infinity, seeds: layer("seeds"), links: layer("links"), peers: layer("peers") };
	for (const kind of LINKS)
		picture[kind] = picture.links.appendChild(makeSvg("path", { class: kind }));
	svg.addEventListener("keydown", event => walk(picture, event));
	new ResizeObserver(() => {
		picture.targets.clear(); // peers jump to their new positions without animation
		if (picture.view)
			draw(picture, picture.view);
	}).observe(svg);
	return picture;
}

// --- positioning the peers

function measure(picture, count) {
	const { width, height } = picture.svg.getBoundingClientRect();
	const x = Math.max(40, width / 2 - 46);
	const y = Math.max(40, (height - TOP) / 2 - (count <= FEW ? 36 : 22));
	const room = Math.sqrt(Math.PI * x * y / Math.max(count, 1));
	Object.assign(picture, { width, height, center: { x: width / 2, y: TOP + (height - TOP) / 2 },
		reach: { x: Math.min(x, y * 1.9), y: Math.min(y, x * 1.5) },
		radius: count <= FEW ? 13 : Math.max(3, Math.min(11, room * 0.2)) });
	picture.svg.setAttribute("viewBox", `0 0 ${width} ${height}`);
}

function targets(picture, { network, trace }) {
	const addresses = [...network.peers.keys()];
	const inDisc = trace && trace.arrivals.length && addresses.length > FEW ?
		rings(trace.arrivals, addresses, 2.5 * picture.radius / picture.reach.y) :
		new Map(addresses.map(a => [a, spot(picture.places.of.get(a), picture.places.size)]));
	const { center, reach } = picture;
	return new Map(addresses.map(a => [a, { x: center.x + inDisc.get(a).x * reach.x,
		y: center.y + inDisc.get(a).y * reach.y }]));
}

const mix = (p, q, part) => ({ x: p.x + (q.x - p.x) * part, y: p.y + (q.y - p.y) * part });

// Animates the peers toward their targets; new ones appear there at once. Returns whether the
// animation continues.
function move(picture, now) {
	const part = calm.matches ? 1 : Math.min(1, (now - picture.moved) / MOVE_MS);
	const eased = 1 - (1 - part) ** 3;
	for (const [a, to] of picture.targets)
		picture.at.set(a, mix(picture.from.get(a) || to, to, eased));
	return part < 1;
}

// --- drawing the links

// Returns the path from one peer to another, or the first `part` of it. On the ring it curves
// toward the center, so that it crosses no third peer.
function line(picture, a, b, part = 1) {
	const [from, to] = [picture.at.get(a), picture.at.get(b)];
	if (!from || !to || part <= 0)
		return "";
	const bend = picture.at.size <= FEW ? 0.22 : 0;
	const control = mix(mix(from, to, 0.5), picture.center, bend);
	const first = mix(from, control, part);
	const end = mix(first, mix(control, to, part), part);
	const text = ({ x, y }) => `${x.toFixed(1)} ${y.toFixed(1)}`;
	return `M${text(from)}Q${text(first)} ${text(end)}`;
}

function drawLinks(picture, { network, trace, chosen }, hops) {
	const lines = Object.fromEntries(LINKS.map(kind => [kind, []]));
	const now = Date.now();
	for (const link of network.links.values()) {
		lines[linkKind(link, now)].push(line(picture, link.a, link.b));
		if (chosen && !link.ended && (link.a === chosen || link.b === chosen))
			lines.chosen.push(line(picture, link.a, link.b));
	}
	for (const { a, from, hops: hop } of trace ? trace.arrivals : [])
		lines.tree.push(from ? line(picture, from, a, Math.min(1, hops - hop + 1)) : "");
	picture.tree.style.strokeWidth = Math.min(3, picture.radius / 3.5);
	for (const kind of LINKS)
		set(picture[kind], { d: lines[kind].join("") });
}

// --- drawing the peers and seeds

function createPeer(picture, { key }) {
	const peer = makeSvg("g", { role: "button", tabindex: "-1", "data-address": key },
		makeSvg("circle", { class: "area" }), makeSvg("circle", { class: "dot" }),
		makeSvg("path", { class: "cross", d: "M-4-4L4 4M4-4L-4 4" }),
		makeSvg("text", { class: "hops", dy: "0.36em" }), makeSvg("text", { class: "name" }));
	peer.addEventListener("click", () => picture.choose(key));
	return peer;
}

const isFailing = peer => faultLabel(peer) !== "";

const needsCare = peer => isFailing(peer) || isAway(peer);

const labelText = ({ view, names }, peer) =>
	names.get(shortName(view.network, peer.a)) +
	(isAway(peer) ? ` ${STATES[peer.state]}` : isFailing(peer) ? ` ${faultLabel(peer)}` : "");

// Among many peers, an edge without a problem is drawn small, below the others, and unlabeled.
const isMinor = (network, peer) =>
	Boolean(peer.edge) && !needsCare(peer) && network.peers.size > FEW;

// Returns the places of the labels that fit. Those of peers with a problem come first.
function labelPlaces(picture, network) {
	const all = [...network.peers.values()];
	const minor = new Set(all.filter(peer => isMinor(network, peer)).map(({ a }) => a));
	const wanted = all.filter(({ a, name }) => !minor.has(a) && (name || all.length <= FEW))
		.sort((a, b) => needsCare(b) - needsCare(a));
	return placeLabels(picture, wanted.length > LABELED_MAX ? [] :
		wanted.map(peer => [peer.a, labelText(picture, peer)]), minor);
}

function describe(peer, arrival) {
	return (peer.name ? `${peer.name}, ${placeText(peer)}` : peer.a) +
		`, ${STATES[peer.state]}, ${plural(peer.neighbors.length, "neighbor")}` +
		(peer.edgeCount ? `, ${plural(peer.edgeCount, "edge")}` : "") +
		problemsOf(peer).map(({ one }) => `, ${one}`).join("") +
		(arrival ? `, has the message after ${plural(arrival.hops, "hop")}` : "");
}

function drawPeer(picture, element, peer, hops) {
	const { network, chosen, marked, arrivals } = picture.view;
	const arrival = arrivals.get(peer.a);
	const { x, y } = picture.at.get(peer.a);
	const radius = picture.radius * (isMinor(network, peer) ? MINOR_SIZE : 1);
	const has = arrival && arrival.hops <= hops && !isAway(peer);
	const classes = ["peer", peer.state, has && "has", arrival && arrival.hops === 0 && "origin",
		peer.a === network.via && "via", peer.a === chosen && "chosen",
		picture.labels.has(peer.a) && "labeled", isFailing(peer) && "failing",
		isMinor(network, peer) && "minor",
		marked && (marked.has(peer.a) ? "marked" : "unmarked")];
	set(element, { class: classes.filter(Boolean).join(" "), "aria-label": describe(peer, arrival),
		"aria-pressed": peer.a === chosen,
		transform: `translate(${x.toFixed(1)} ${y.toFixed(1)})` });
	const [area, dot, , number, name] = element.children;
	set(area, { r: picture.radius + 5 });
	set(dot, { r: radius, "stroke-width": Math.min(2.5, radius / 4) });
	setText(number, radius < 8 ? "" : has ? String(arrival.hops) : isFailing(peer) ? "!" : "");
	const label = labelText(picture, peer);
	set(name, picture.labels.get(peer.a) ||
		{ x: inset(label, x, picture.width), y: radius + 17 });
	setText(name, label);
}

function createSeed(picture, { key }) {
	const seed = makeSvg("g", { role: "button", tabindex: "0" },
		makeSvg("rect", { x: -21, y: -13, width: 42, height: 26, rx: 6 }),
		makeSvg("text", { class: "count", dy: "0.36em" }),
		makeSvg("text", { class: "name", y: 30 }));
	seed.addEventListener("click", () => picture.choose(key));
	return seed;
}

function drawSeeds(picture, { network, chosen, concern }) {
	const step = Math.min(120, picture.width / (network.seeds.length + 1));
	const peer = network.peers.get(chosen);
	const lists = new Set(peer ? peer.seeds : []);
	const seeds = network.seeds.map((seed, i) => ({ ...seed, key: seed.a, i }));
	fill(picture.seeds, seeds, seed => createSeed(picture, seed), (element, seed) => {
		const x = picture.width / 2 + (seed.i - (seeds.length - 1) / 2) * step;
		const isChosen = seed.a === (chosen || concern?.key) || lists.has(seed.i);
		set(element, { transform: `translate(${x} 30)`,
			class: `seed ${seed.up ? "up" : "silent"}${isChosen ? " chosen" : ""}`,
			"aria-label": `Seed ${seed.name} ` +
				(seed.up ? `lists ${plural(seed.count, "peer")}` : "is unreachable") });
		setText(element.children[1], seed.up ? String(seed.count) : "×");
		setText(element.children[2], seed.name);
	});
}

// --- drawing the whole picture

function paint(picture) {
	const { view } = picture;
	const now = performance.now();
	const moving = move(picture, now);
	const last = view.trace ? Math.max(0, ...view.trace.arrivals.map(arrival => arrival.hops)) : 0;
	const hopMs = view.network.peers.size > FEW ? Math.min(HOP_MS, WAVE_MS / last) : HOP_MS;
	const hops = !view.trace || calm.matches ? Infinity : (now - view.trace.began) / hopMs;
	const peers = [...view.network.peers.values()]
		.sort((a, b) => isMinor(view.network, b) - isMinor(view.network, a))
		.map(peer => ({ key: peer.a, peer }));
	drawLinks(picture, view, hops);
	fill(picture.peers, peers, item => createPeer(picture, item),
		(element, { peer }) => drawPeer(picture, element, peer, hops));
	picture.frame = moving || hops < last ? requestAnimationFrame(() => paint(picture)) : 0;
}

// Redraws the picture for `view`, which is { network, trace, concern, chosen, marked }.
export function draw(picture, view) {
	const { network, trace } = view;
	const addresses = [...network.peers.keys()];
	view.arrivals = new Map(trace ? trace.arrivals.map(arrival => [arrival.a, arrival]) : []);
	picture.view = view;
	picture.places = settle(picture.places, addresses, [...network.links.values()]);
	measure(picture, addresses.length);
	const next = targets(picture, view);
	const isElsewhere = ([a, { x, y }]) => next.has(a) &&
		Math.hypot(next.get(a).x - x, next.get(a).y - y) > 0.5;
	if ([...picture.targets].some(isElsewhere)) {
		picture.from = new Map(picture.at);
		picture.moved = performance.now();
	}
	picture.targets = next;
	picture.names = abbreviate(addresses.map(a => shortName(network, a)));
	picture.labels = labelPlaces(picture, network);
	for (const a of [...picture.at.keys()].filter(address => !next.has(address)))
		picture.at.delete(a);
	picture.svg.classList.toggle("traced", Boolean(trace));
	picture.svg.classList.toggle("many", addresses.length > FEW);
	drawSeeds(picture, view);
	cancelAnimationFrame(picture.frame);
	paint(picture);
	const peers = [...picture.peers.children];
	if (peers.length && !peers.some(peer => peer.tabIndex === 0))
		peers[0].tabIndex = 0;
}

// --- keyboard: an arrow key focuses the nearest peer in its direction, and Enter selects it

function walk(picture, event) {
	const here = event.target.closest("g[role=button]");
	if (!here)
		return;
	if (event.key === "Enter" || event.key === " ") {
		here.dispatchEvent(new MouseEvent("click", { bubbles: true }));
		event.preventDefault();
	}
	const from = picture.at.get(here.dataset.address);
	const way = KEYS[event.key];
	if (!way || !from)
		return;
	event.preventDefault();
	const far = element => {
		const { x, y } = picture.at.get(element.dataset.address);
		const ahead = (x - from.x) * way[0] + (y - from.y) * way[1];
		const aside = Math.abs((x - from.x) * way[1]) + Math.abs((y - from.y) * way[0]);
		return ahead > 1 ? ahead + 2 * aside : Infinity;
	};
	const next = [...picture.peers.children].reduce((a, b) => (far(b) < far(a) ? b : a));
	if (far(next) === Infinity)
		return;
	here.tabIndex = -1;
	next.tabIndex = 0;
	next.focus();
}
