// The form that publishes a message. The text leaves the field at once, so that the user can type
// the next one. Unless the daemon confirms the message, the text returns to the field, or waits
// below it if the user has typed another.

import { ask } from "./daemon.js";
import { byId, fill, make, setText } from "./dom.js";
import { messageKey } from "./network.js";

const UNANSWERED = "The daemon has not answered. The message may have been sent.";
const UNLISTED = "The daemon answers again, and does not have the message.";
const DISCONNECTED = "The message was not sent, because the page was disconnected.";
const BUSY = "Wait: the previous message is still being sent.";

const field = byId("text");
let form = null; // the arguments of newForm
let isSending = false;
// Whether the user has tried to send during another send.
let hasHurried = false;
// The messages that have failed, as { key, text, why, before, isInField }. If one got no answer,
// `before` has the daemon's address (`via`) and the `keys` of the messages when it was sent.
let failures = [];
let failureCount = 0;

function drop(isOver) {
	failures = failures.filter(failure => !isOver(failure));
	drawForm();
}

function fail(text, why, before) {
	failures.push({ key: ++failureCount, text, why, before, isInField: !field.value });
	field.value = field.value || text;
}

async function send(text) {
	const { network, onSent, isDisconnected } = form;
	const before = { via: network.via, keys: new Set(network.messages.map(messageKey)) };
	if (isDisconnected())
		return fail(text, DISCONNECTED);
	try {
		const id = await ask("say", { method: "POST", body: new TextEncoder().encode(text),
			headers: { "Content-Type": "application/octet-stream" } });
		onSent({ ...id, text });
	} catch (error) {
		fail(text, error.status ? error.message : UNANSWERED, error.status ? null : before);
	}
}

// Sends a text unless another is on its way. take() removes it from where the user saw it.
async function submit(text, take) {
	hasHurried = isSending;
	if (isSending)
		return drawForm();
	isSending = true;
	take();
	await send(text);
	isSending = hasHurried = false;
	drawForm();
}

function createFailure(failure) {
	const discard = () => drop(one => one === failure);
	const buttons = [["Send again", () => submit(failure.text, discard)], ["Discard", discard]]
		.map(([label, act]) => {
			const button = make("button", { type: "button" }, label);
			button.addEventListener("click", act);
			return button;
		});
	return make("li", {}, make("bdi", {}, failure.text), make("p", { class: "bad" }), ...buttons);
}

// A disabled button would lose the focus, so the button only says that it is disabled.
function drawForm() {
	byId("send").setAttribute("aria-disabled", isSending);
	setText(byId("say-error"), hasHurried ? BUSY : failures.find(one => one.isInField)?.why || "");
	fill(byId("unsent"), failures.filter(one => !one.isInField), createFailure,
		(element, { why }) => setText(element.children[1], why));
}

// Sets up the form. onSent(message) is called when the daemon confirms a message.
export function newForm(network, onSent, isDisconnected) {
	form = { network, onSent, isDisconnected };
	byId("say").addEventListener("submit", event => {
		event.preventDefault();
		if (!field.value)
			return;
		submit(field.value, () => {
			field.value = "";
			drop(one => one.isInField);
		});
	});
	field.addEventListener("input", () => drop(one => one.isInField && one.why !== UNANSWERED));
}

// Updates the form after an answer to /map, which may be the first after an outage. If an
// unanswered message has been published, its text goes, so that it is not sent twice.
export function updateForm(network, endsOutage) {
	const isPublished = ({ text, before }) => before && network.messages.some(one =>
		one.text === text && one.origin === before.via && !before.keys.has(messageKey(one)));
	byId("say").hidden = !network.maySay;
	for (const failure of failures) {
		failure.why = endsOutage && failure.before ? UNLISTED : failure.why;
		if (failure.isInField && isPublished(failure) && field.value === failure.text)
			field.value = "";
	}
	drop(isPublished);
}
