#include "deploy/client/progress.h"

static struct key key_of_progress(const struct machine *m)
{
	struct key agent = key_of_machine(NULL, m->about.name), key;

	FORMAT(key.text, KEY_PROGRESS "%s", agent.text + strlen(KEY_AGENT));
	return key;
}

void progress_publish(seedpeer *p, const struct machine *m,
		      const struct release *r, uint64_t bytes)
{
	char text[sizeof(struct key)];

	FORMAT(text, "%s %" PRIu64, key_of_release("", r).text, bytes);
	seedpeer_put(p, key_of_progress(m).text, text, strlen(text));
}

bool progress_read(const struct listing *l, struct machine *m,
		   const struct release *r)
{
	const char *text = listing_find(l, key_of_progress(m).text);
	uint64_t bytes;

	if (text == NULL || !text_skip(&text, key_of_release("", r).text) ||
	    !text_skip(&text, " ") ||
	    !text_number(&text, r->content.size, &bytes) || bytes <= m->fetched)
		return false;
	m->fetched = bytes;
	return true;
}
