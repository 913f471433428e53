#include "deploy/client/progress.h"

#include <unistd.h>

void progress_publish(seedpeer *p, const struct machine *m,
		      const struct release *r, uint64_t bytes)
{
	char text[sizeof(struct key)];

	FORMAT(text, "%s %" PRIu64, key_of_release("", r).text, bytes);
	seedpeer_put(p, key_below(KEY_PROGRESS, m->about.name).text, text,
		     strlen(text));
}

bool progress_read(const struct listing *l, struct machine *m,
		   const struct release *r)
{
	const char *text =
		listing_find(l, key_below(KEY_PROGRESS, m->about.name).text);
	uint64_t bytes;

	if (text == NULL || !text_skip(&text, key_of_release("", r).text) ||
	    !text_skip(&text, " ") ||
	    !text_number(&text, r->content.size, &bytes) || bytes <= m->fetched)
		return false;
	m->fetched = bytes;
	return true;
}

void progress_show(const char *line)
{
	const char *terminal = getenv("TERM");

	if (terminal != NULL && strcmp(terminal, "dumb") != 0 &&
	    tcgetpgrp(STDERR_FILENO) == getpgrp())
		fprintf(stderr, "\r\033[K\033[?7l%s\033[?7h", line);
}
