// Sends requests to the daemon that serves the page.

const TIMEOUT_MS = 10000;
// A proxy gives these statuses when the daemon has not answered.
const FROM_PROXY = [502, 504];

// Returns the answer's JSON, in which `again` says that the result is not ready. A refusal throws
// an error with its text and `status`. An error without `status` means that no answer came.
export async function ask(path, options = {}) {
	const stop = new AbortController();
	const bell = setTimeout(() => stop.abort(), TIMEOUT_MS);
	try {
		const answer = await fetch(path, { ...options, cache: "no-store", signal: stop.signal });
		if (!answer.ok)
			throw Object.assign(new Error((await answer.text()).trim()),
				FROM_PROXY.includes(answer.status) ? {} : { status: answer.status });
		return { again: answer.status === 202, ...await answer.json() };
	} finally {
		clearTimeout(bell);
	}
}
