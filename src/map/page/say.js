// The form that publishes a message. The text leaves the field at once, so that the user can type
// the next one, and returns to it unless the daemon confirms it.

import { ask } from "./daemon.js";
import { byId, setText } from "./dom.js";
import { messageKey } from "./network.js";

const UNANSWERED = "The daemon has not answered. The message may have been sent.";

const field = byId("text");
let isSending = false;
// The last message that got no answer, as { text, before }, or null. `before` has the keys of the
// messages that were listed when it was sent.
let doubt = null;

const showError = text => setText(byId("say-error"), text);
const isUnanswered = () => byId("say-error").textContent === UNANSWERED;

// A disabled button would lose the focus, so the button only says that it is disabled.
function setSending(value) {
	isSending = value;
	byId("send").setAttribute("aria-disabled", value);
}

async function send(network, onSent) {
	const text = field.value;
	const before = new Set(network.messages.map(messageKey));
	field.value = "";
	doubt = null;
	showError("");
	setSending(true);
	try {
		const id = await ask("say", { method: "POST", body: new TextEncoder().encode(text),
			headers: { "Content-Type": "application/octet-stream" } });
		onSent({ ...id, text });
	} catch (error) {
		field.value = field.value ? `${text} ${field.value}` : text;
		doubt = error.status ? null : { text, before };
		showError(error.status ? error.message : UNANSWERED);
	}
	setSending(false);
}

// Sets up the form. onSent(message) is called when the daemon confirms a message.
export function newForm(network, onSent) {
	byId("say").addEventListener("submit", event => {
		event.preventDefault();
		if (field.value && !isSending)
			send(network, onSent);
	});
	field.addEventListener("input", () => isUnanswered() || showError(""));
}

// Updates the form after an answer to /map, which may be the first after an outage. If the
// unanswered message has been published, its text leaves the field, so that it is not sent twice.
export function updateForm(network, endsOutage) {
	const isPublished = doubt && network.messages.some(message => message.text === doubt.text &&
		message.origin === network.via && !doubt.before.has(messageKey(message)));
	byId("say").hidden = !network.maySay;
	if ((isPublished || endsOutage) && isUnanswered())
		showError("");
	if (!isPublished)
		return;
	if (`${field.value} `.startsWith(`${doubt.text} `))
		field.value = field.value.slice(doubt.text.length + 1);
	doubt = null;
}
