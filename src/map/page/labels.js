// Shortens the labels of peers, and places those of a crowded picture without overlaps.

const LENGTH_MAX = 18;
const TAIL = 7; // how many characters of the end stay
// An estimate in pixels, because measuring the text would force a layout in each frame.
const CHARACTER_WIDTH = 7.2;
const HEIGHT = 13;
const PEERS_MAX = 120;

// Shortens a long name by dropping its domain, and then its middle. The end stays, because host
// names often differ only there.
function withoutMiddle(text) {
	const host = text.length > LENGTH_MAX ? text.replace(/(\.[a-z][\w-]*){2,}$/i, "…") : text;
	const characters = [...host];
	return characters.length <= LENGTH_MAX ? host :
		[...characters.slice(0, LENGTH_MAX - TAIL - 1), "…", ...characters.slice(-TAIL)].join("");
}

// Shortens a name to its first word that is not the same in all of `alike`, and its end.
function byDifference(text, alike) {
	const words = name => name.split(/[-_. ]/);
	const word = words(text).find((one, i) => alike.some(other => words(other)[i] !== one));
	const tail = [...text].slice(-TAIL).join("");
	const label = text.startsWith(word) ? `${word}…${tail}` : `…${word}…${tail}`;
	return word && label.length < text.length ? label : text;
}

// Returns a Map from each of the distinct `texts` to a label that no other has. Those whose labels
// coincide get the next way of shortening, and finally stay whole.
export function abbreviate(texts) {
	const labels = new Map(texts.map(text => [text, withoutMiddle(text)]));
	for (const shorten of [byDifference, text => text]) {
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

// Places `labels`, which are [address, text] pairs, without overlaps. Returns a Map from address to
// the offset of the label's baseline from its peer, for the labels that fit.
export function placeLabels({ targets, radius, width }, labels) {
	const placed = new Map();
	if (targets.size > PEERS_MAX)
		return placed;
	const taken = [...targets.values()].map(at => ({ ...at, rx: radius, ry: radius }));
	for (const [address, text] of labels) {
		const { x, y } = targets.get(address);
		const [rx, ry] = [halfWidth(text), HEIGHT / 2];
		const [beside, below] = [radius + rx + 3, radius + ry + 3];
		const box = [[0, below], [0, -below], [beside, 0], [-beside, 0]]
			.map(([dx, dy]) => ({ x: x + dx + inset(text, x + dx, width), y: y + dy, rx, ry }))
			.find(candidate => !taken.some(other => overlap(candidate, other)));
		if (box) {
			taken.push(box);
			placed.set(address, { x: box.x - x, y: box.y - y + 4 });
		}
	}
	return placed;
}
