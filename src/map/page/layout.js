// Positions the peers in a disc of radius 1. To keep the picture steady, a peer keeps its place
// until the network has grown or shrunk by a large factor.

import { byNumber } from "./network.js";

export const FEW = 20; // up to this many peers form a ring, even while a message is traced
const GROWTH = 1.6;
// The disc has room for this multiple of its initial peers, so that more can join.
const MARGIN = 1.2;
const GOLDEN_ANGLE = Math.PI * (3 - Math.sqrt(5));

export const newPlaces = () => ({ size: 0, of: new Map() });

const polar = (radius, angle) => ({ x: radius * Math.cos(angle), y: radius * Math.sin(angle) });

// Returns position i of a layout for `size` peers. Peers that join later go between the others on
// the ring, or around the edge of the disc.
export function spot(i, size) {
	if (size === 1 && i === 0)
		return polar(0, 0);
	if (size <= FEW)
		return polar(1, 2 * Math.PI * (i < size ? i : i + 0.5) / size - Math.PI / 2);
	return polar(Math.sqrt((i + 0.5) / (size * MARGIN)), i * GOLDEN_ANGLE);
}

// Yields pseudorandom numbers from a fixed seed, so that every browser shows the same layout.
function* chance(below) {
	for (let seed = 1; ; seed = (seed * 48271) % 2147483647)
		yield seed % below;
}

// Swaps random pairs of peers if that shortens their links, so that linked peers cluster.
function gather(order, neighbors) {
	const spots = order.map((_, i) => spot(i, order.length));
	const at = new Map(order.map((address, i) => [address, spots[i]]));
	const length = (address, { x, y }) => neighbors.get(address).map(other => at.get(other))
		.reduce((sum, other) => sum + Math.hypot(other.x - x, other.y - y), 0);
	const random = chance(order.length);
	for (let tries = Math.min(150 * order.length, 100000); tries > 0; tries--) {
		const [i, j] = [random.next().value, random.next().value];
		const [a, b] = [order[i], order[j]];
		if (length(a, spots[j]) + length(b, spots[i]) <
			length(a, spots[i]) + length(b, spots[j])) {
			[order[i], order[j]] = [b, a];
			at.set(a, spots[j]).set(b, spots[i]);
		}
	}
}

function arrange(addresses, links) {
	const order = [...addresses].sort(byNumber);
	if (order.length > FEW) {
		const neighbors = new Map(order.map(address => [address, []]));
		const known = links.filter(({ a, b }) => neighbors.has(a) && neighbors.has(b));
		for (const { a, b } of known) {
			neighbors.get(a).push(b);
			neighbors.get(b).push(a);
		}
		gather(order, neighbors);
	}
	return { size: order.length, of: new Map(order.map((address, i) => [address, i])) };
}

// Returns the places after peers have joined or left. A new peer takes the first free place.
export function settle(places, addresses, links) {
	const count = addresses.length;
	if (count > places.size * GROWTH || count * GROWTH * GROWTH < places.size)
		return arrange(addresses, links);
	const here = new Set(addresses);
	const taken = new Map([...places.of].filter(([address]) => here.has(address))
		.map(([address, i]) => [i, address]));
	for (const address of addresses.filter(a => !places.of.has(a))) {
		let i = 0;
		while (taken.has(i))
			i++;
		taken.set(i, address);
		for (const [other, j] of places.of) {
			if (i === j)
				places.of.delete(other);
		}
		places.of.set(address, i);
	}
	return places;
}

// --- rings around the origin of a message

// Pushes adjacent nodes of a ring apart, iteratively, toward an angle of at least `gap`.
function spread(ring, gap) {
	for (let turn = 0; turn < 60; turn++) {
		ring.forEach((node, i) => {
			const next = ring[(i + 1) % ring.length];
			const distance = next.angle - node.angle + (i + 1 < ring.length ? 0 : 2 * Math.PI);
			if (distance < gap) {
				node.angle -= (gap - distance) / 2;
				next.angle += (gap - distance) / 2;
			}
		});
	}
}

// Gives each peer the middle angle of a sector that is proportional to the leaves of its subtree.
function sectors(arrivals) {
	const children = new Map(arrivals.map(({ a }) => [a, []]));
	const roots = arrivals.filter(({ a, from }) => !children.has(from) || from === a);
	for (const arrival of arrivals.filter(one => !roots.includes(one)))
		children.get(arrival.from).push(arrival);
	const nodes = [];
	let leaves = 0;
	const visit = ({ a, hops }) => {
		const first = leaves;
		children.get(a).forEach(visit);
		leaves += children.get(a).length ? 0 : 1;
		nodes.push({ a, hops, angle: (first + leaves) / 2 });
	};
	roots.forEach(visit);
	// If the origin has only one child, use 3/4 of the circle, so that no line crosses the origin.
	const width = roots.length === 1 && children.get(roots[0].a).length === 1 ? 0.75 : 1;
	for (const node of nodes)
		node.angle = Math.PI + (2 * Math.PI * node.angle / leaves - Math.PI) * width;
	return nodes;
}

// Returns a Map from address to position, with one ring per hop. `width` is the space that a peer
// needs. Peers that the message has not reached form the outermost ring.
export function rings(arrivals, addresses, width) {
	const nodes = sectors(arrivals);
	const placed = new Set(nodes.map(node => node.a));
	const missing = addresses.filter(address => !placed.has(address));
	const last = Math.max(1, ...nodes.map(node => node.hops));
	const places = new Map(missing.map((address, i) =>
		[address, polar(1, 2 * Math.PI * (i + 0.5) / missing.length)]));
	const reach = missing.length ? 0.86 : 1;
	const step = Math.min(0.85 * width, reach / (last + 1)); // keeps the outer rings apart
	let inside = 0;
	for (let hops = 0; hops <= last; hops++) {
		const ring = nodes.filter(node => node.hops === hops).sort((a, b) => a.angle - b.angle);
		inside += ring.length;
		const even = reach * (hops / last + Math.sqrt(inside / nodes.length)) / 2;
		const radius = Math.min(even, reach - (last - hops) * step);
		spread(ring, Math.min(width / radius, 2 * Math.PI / ring.length));
		for (const { a, angle } of ring)
			places.set(a, polar(hops ? radius : 0, angle));
	}
	return places;
}
