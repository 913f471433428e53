// Shortens the labels of peers, and places them without overlaps.

import { FEW } from "./layout.js";

const LENGTH_MAX = 18;
const TAIL = 7; // how many characters of the end stay
// An estimate in pixels, because measuring the text would force a layout in each frame.
const CHARACTER_WIDTH = 7.2;
const HEIGHT = 15;

const DOMAIN = /(\.[a-z][\w-]*){2,}$/i;

const hostOf = text => text.replace(DOMAIN, "");

// Shortens a long name by dropping its domain, and then its middle. The end stays, because host
// names often differ only there.
function withoutMiddle(text) {
	const host = text.length > LENGTH_MAX ? text.replace(DOMAIN, "…") : text;
	const characters = [...host];
	return characters.length <= LENGTH_MAX ? host :
		[...characters.slice(0, LENGTH_MAX - TAIL - 1), "…", ...characters.slice(-TAIL)].join("");
}

// Shortens a name to its first word that is not the same in all of `alike`, and the end of its host
// name. If only the domains differ, the host name comes first instead.
function byDifference(text, alike) {
	const host = hostOf(text);
	const inDomain = alike.every(other => hostOf(other) === host);
	const words = name => name.split(inDomain ? "." : /[-_. ]/);
	const word = words(text).find((one, i) => alike.some(other => words(other)[i] !== one));
	const label = inDomain ?
		`${withoutMiddle(host)}${text.startsWith(`${host}.${word}`) ? "." : "…"}${word}…` :
		`${text.startsWith(word) ? "" : "…"}${word}…${[...host].slice(-TAIL).join("")}`;
	return word && label.length < text.length ? label : text;
}

// Returns a Map from each of the distinct `texts` to a label that no other has. Those whose labels
// coincide are told apart among themselves, twice, and finally stay whole.
export function abbreviate(texts) {
	const labels = new Map(texts.map(text => [text, withoutMiddle(text)]));
	for (const shorten of [byDifference, byDifference, text => text]) {
		const owners = new Map([...labels.values()].map(label => [label, []]));
		for (const [text, label] of labels)
			owners.get(label).push(text);
		for (const alike of [...owners.values()].filter(({ length }) => length > 1))
			alike.forEach(text => labels.set(text, shorten(text, alike)));
	}
	return labels;
}

// An ellipsis is about as wide as two characters.
const halfWidth = text => text.replace(/…/g, "..").length * CHARACTER_WIDTH / 2;

// The horizontal offset that keeps a label centered at x inside the picture.
export const inset = (text, x, width) =>
	Math.max(halfWidth(text) + 4, Math.min(x, width - halfWidth(text) - 4)) - x;

const overlap = (a, b) => Math.abs(a.x - b.x) < a.rx + b.rx && Math.abs(a.y - b.y) < a.ry + b.ry;

// Places `labels`, which are [address, text] pairs, where they cover no peer and no earlier label.
// Failing that, one may cover the peers whose addresses are in `minor`. On the ring, its outside
// comes first. Returns a Map from address to the offset of the label's baseline from its peer, for
// the labels that fit.
export function placeLabels({ targets, radius, width, height, center }, labels, minor) {
	const placed = new Map();
	const isRing = targets.size <= FEW;
	const taken = [...targets].map(([a, at]) =>
		({ ...at, rx: radius, ry: radius, isMinor: minor.has(a) }));
	for (const [address, text] of labels) {
		const { x, y } = targets.get(address);
		const [rx, ry] = [halfWidth(text), HEIGHT / 2];
		const [beside, below] = [radius + rx + 3, radius + ry + 3];
		const out = isRing && y < center.y - 1 ? -below : below;
		const farther = isRing ? [[rx - radius, out], [radius - rx, out], [0, out * 1.7]] : [];
		const boxes = [[0, out], [0, -out], [beside, 0], [-beside, 0], ...farther]
			.map(([dx, dy]) => ({ x: x + dx + inset(text, x + dx, width), y: y + dy, rx, ry }))
			.filter(one => one.y + ry < height);
		const covered = one => taken.filter(other => overlap(one, other));
		const box = boxes.find(one => !covered(one).length) ||
			boxes.find(one => covered(one).every(({ isMinor }) => isMinor));
		if (box) {
			taken.push(box);
			placed.set(address, { x: box.x - x, y: box.y - y + 4 });
		}
	}
	return placed;
}
