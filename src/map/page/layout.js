// Where the peers stand, in a disc of radius 1. A peer keeps its place for as long as the
// network does not outgrow the places; so the picture stays calm.

import { byNumber } from "./network.js";

export const FEW = 20; // up to that many stand on a ring, and keep their places for a message
const GROWTH = 1.6;
const MARGIN = 1.2; // the disc leaves room for that many times its peers
const GOLDEN_ANGLE = Math.PI * (3 - Math.sqrt(5));

export const newPlaces = () => ({ size: 0, of: new Map() });

const polar = (radius, angle) => ({ x: radius * Math.cos(angle), y: radius * Math.sin(angle) });

// spot(i, size): place i of an arrangement made for that many. Those that join stand between
// the others on the ring, or around the disc.
export function spot(i, size) {
	if (size === 1 && i === 0)
		return polar(0, 0);
	if (size <= FEW)
		return polar(1, 2 * Math.PI * (i < size ? i : i + 0.5) / size - Math.PI / 2);
	return polar(Math.sqrt((i + 0.5) / (size * MARGIN)), i * GOLDEN_ANGLE);
}

// Numbers that are the same in every browser, so that all show the same picture.
function* chance(below) {
	for (let seed = 1; ; seed = (seed * 48271) % 2147483647)
		yield seed % below;
}

// Peers change places where that shortens their links: linked groups gather.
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

// settle(places, addresses, links): the places after some have come or gone.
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

// Moves those that stand closer than gap apart, in turns, all around.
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

// Each peer gets a sector as large as the number of leaves behind it, and stands in its middle.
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
	// Behind the only peer that the origin sent it to, no line may lead back across the origin.
	const width = roots.length === 1 && children.get(roots[0].a).length === 1 ? 0.75 : 1;
	for (const node of nodes)
		node.angle = Math.PI + (2 * Math.PI * node.angle / leaves - Math.PI) * width;
	return nodes;
}

// rings(arrivals, addresses, width): a Map from address to place, for peers that wide. Those
// that the message has not reached stand outside.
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
