#include "base/revocation.h"

#include <string.h>

#define BLANKS " \t\r"
/* Every SSH public key begins with a small 32-bit length, in base64. */
#define KEY_START "AAAA"

static const char *next_line(const char *line)
{
	line += strcspn(line, "\n");
	return *line == '\n' ? line + 1 : line;
}

/* Sets `grant` to the words of a line up to its key, between two newlines.
 * Returns false for a comment, or a line without a key. */
static bool read_grant(const char *line, struct buf *grant)
{
	buf_reset(grant);
	line += strspn(line, BLANKS);
	if (*line == '#')
		return false;
	for (size_t n; (n = strcspn(line, BLANKS "\n")) > 0;) {
		bool is_key = grant->len > 0 &&
			      strncmp(line, KEY_START, strlen(KEY_START)) == 0;

		buf_fmt(grant, "%c%.*s%s", grant->len > 0 ? ' ' : '\n', (int)n,
			line, is_key ? "\n" : "");
		if (is_key)
			return true;
		line += n + strspn(line + n, BLANKS);
	}
	return false;
}

/* Without memory, the set fails. */
static bool contains(struct buf *set, struct buf *grant)
{
	set->failed |= buf_text(grant) == nullptr;
	return buf_text(set) == nullptr ||
	       strstr(set->data, grant->data) != nullptr;
}

/* Adds the list's grants to a set, which has a newline around each. */
static void add_grants(const char *list, struct buf *set)
{
	SCOPED_BUF grant = {};

	if (set->len == 0)
		buf_char(set, '\n');
	for (; *list != '\0'; list = next_line(list))
		if (read_grant(list, &grant) && !contains(set, &grant))
			buf_str(set, grant.data + 1);
}

bool revocation_filter(const char *list, const char *revoked, struct buf *out)
{
	SCOPED_BUF set = {}, grant = {};
	bool any = false;

	add_grants(revoked, &set);
	for (; *list != '\0'; list = next_line(list)) {
		if (read_grant(list, &grant) && contains(&set, &grant)) {
			buf_char(out, '\n');
			any = true;
		} else {
			buf_add(out, list, (size_t)(next_line(list) - list));
		}
	}
	out->failed |= set.failed;
	return any;
}

void revocation_update(const char *revoked, const char *before,
		       const char *after, struct buf *out)
{
	SCOPED_BUF set = {};
	size_t listed;

	add_grants(after, &set);
	listed = set.len;
	add_grants(revoked, &set);
	add_grants(before, &set);
	out->failed |= set.failed;
	if (!set.failed)
		buf_add(out, set.data + listed, set.len - listed);
}
