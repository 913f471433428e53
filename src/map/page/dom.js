// DOM helpers: creating elements, updating keyed lists, keeping the focus, and formatting text.

export const byId = id => document.getElementById(id);

const SVG = "http://www.w3.org/2000/svg";

function add(element, attributes, children) {
	for (const [name, value] of Object.entries(attributes))
		element.setAttribute(name, value);
	element.append(...children);
	return element;
}

export const make = (name, attributes = {}, ...children) =>
	add(document.createElement(name), attributes, children);
export const makeSvg = (name, attributes = {}, ...children) =>
	add(document.createElementNS(SVG, name), attributes, children);

export function setText(element, text) {
	if (element.textContent !== text)
		element.textContent = text;
}

// Sets only the attributes that differ, because each write makes the browser recompute styles.
export function set(element, attributes) {
	for (const [name, value] of Object.entries(attributes)) {
		if (element.getAttribute(name) !== String(value))
			element.setAttribute(name, value);
	}
}

const isShown = element => element.getClientRects().length > 0;

const known = new WeakMap();

// Updates `parent` to have one child for each item, in order. An item with the same `key` reuses
// its element, which preserves the focus and the text selection.
export function fill(parent, items, create, update) {
	const old = known.get(parent) || new Map();
	const now = new Map();
	for (const item of items)
		now.set(item.key, old.get(item.key) || create(item));
	for (const [key, element] of old) {
		if (!now.has(key))
			element.remove();
	}
	let at = parent.firstElementChild;
	for (const item of items) {
		const element = now.get(item.key);
		update(element, item);
		if (element === at)
			at = at.nextElementSibling;
		else
			parent.insertBefore(element, at);
	}
	known.set(parent, now);
}

const STEPS = { ArrowUp: -1, ArrowLeft: -1, ArrowDown: 1, ArrowRight: 1, Home: -Infinity,
	End: Infinity };

// Makes the buttons in `list` a single stop for Tab, among which the arrow keys move. The stop is
// the button that last had the focus, or else the first.
export function rove(list) {
	const buttons = () => [...list.querySelectorAll("button")];
	let stop = null;
	const mark = () => buttons().forEach((button, i) =>
		set(button, { tabindex: (list.contains(stop) ? button === stop : i === 0) ? 0 : -1 }));
	new MutationObserver(mark).observe(list, { childList: true });
	list.addEventListener("focusin", ({ target }) => {
		stop = target;
		mark();
	});
	list.addEventListener("keydown", event => {
		const all = buttons().filter(isShown);
		const to = all.indexOf(event.target) + STEPS[event.key];
		if (Number.isNaN(to) || event.altKey)
			return;
		event.preventDefault();
		all[Math.max(0, Math.min(to, all.length - 1))].focus();
	});
}

export function isInView(element) {
	const { top, bottom } = element.getBoundingClientRect();
	return top > -1 && bottom < window.innerHeight + 1; // scrolling rounds to whole pixels
}

// Inputs are left out, because focusing one opens a phone's keyboard.
const CONTROLS = "button, .peer[tabindex='0']";

// Calls `change`, which may move, hide or remove the focused element. The focus stays on it if
// possible, and otherwise goes to a control in the same part of the page, or to the first of all.
export function keepFocus(change) {
	const focused = document.activeElement;
	const part = focused.closest("figure, section");
	change();
	if (!part || (focused === document.activeElement && isShown(focused)))
		return;
	[focused, ...part.querySelectorAll(CONTROLS), ...document.querySelectorAll(CONTROLS)]
		.find(isShown)?.focus({ preventScroll: true });
}

// Control characters and bidirectional overrides are shown as escapes. Marks that a language needs
// are kept.
// eslint-disable-next-line no-control-regex
const UNSEEN = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069]/g;

export const visible = text =>
	text.replace(UNSEEN, c => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);

// Formats a time as 22:46:58, preceded by the date unless that is today.
export function clockTime(ms) {
	const two = n => String(n).padStart(2, "0");
	const at = new Date(ms);
	const day = at.toDateString() === new Date().toDateString() ? "" :
		`${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())} `;
	return day + [at.getHours(), at.getMinutes(), at.getSeconds()].map(two).join(":");
}

const grouped = new Intl.NumberFormat("en");

export const number = n => grouped.format(n);

export const plural = (n, one, many = `${one}s`) =>
	`${number(n)} ${n === 1 ? one : many}`;

export function duration(ms) {
	if (ms < 0.1)
		return "<0.1 ms";
	if (ms < 10)
		return `${ms.toFixed(1)} ms`;
	return ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`;
}
