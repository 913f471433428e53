#include "deploy/pure/boots.h"

#include <inttypes.h>

/* Reads a number, and the blank after it. Returns 0 if there is none. */
static uint64_t next_number(const char **at, uint64_t max)
{
	uint64_t number;

	if (*at == NULL || !text_number(at, max, &number))
		return 0;
	text_skip(at, " ");
	return number;
}

struct boots boots_count(const char *stored, const struct mark marks[FOLDERS])
{
	struct boots b = { 0 };
	bool restarts = false, continues = false;

	for (size_t i = 0; i < FOLDERS; i++) {
		uint64_t count = next_number(&stored, UINT32_MAX);
		uint64_t found = next_number(&stored, UINT64_MAX);
		uint64_t left = next_number(&stored, UINT64_MAX);
		size_t n = strlen(b.text);

		if (marks[i].left != 0 && marks[i].found == found) {
			b.counts[i] = count + (marks[i].left != left);
			continues |= marks[i].left != left;
		} else if (marks[i].left != 0) {
			b.counts[i] = 1;
			restarts |= count > 0;
		}
		text_format(b.text + n, sizeof b.text - n,
			    "%s%" PRIu64 " %" PRIu64 " %" PRIu64,
			    i > 0 ? " " : "", b.counts[i], marks[i].found,
			    marks[i].left);
	}
	b.doubtful = restarts && !continues;
	return b;
}

bool boots_counts_release(const char *stored, uint64_t serial)
{
	next_number(&stored, UINT32_MAX);
	return serial != 0 && next_number(&stored, UINT64_MAX) == serial;
}

uint64_t boots_next_try(const char *stored, uint64_t serial, uint64_t boots)
{
	uint64_t tries;

	/* The first boot looked ordinary, so its try was not counted. */
	if (!boots_counts_release(stored, serial))
		return boots == 2 ? 2 : 1;
	tries = next_number(&stored, UINT32_MAX);
	return tries > 0 ? tries + 1 : 0;
}
