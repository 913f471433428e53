#include "deploy/pure/target.h"

#include "base/typed.h"
#include "base/utf8.h"
#include "config/config.h"

enum key { PATH = STEPS, TAGS, OWNER, MODE, TIMEOUT, ADOPT, KEYS };

static const char *const keys[KEYS] = { "prepare", "check", "reload", "health",
					"path",    "tags",  "owner",  "mode",
					"timeout", "adopt" };

const char *step_name(enum step step)
{
	return keys[step];
}

bool target_name(const char **text, char name[TARGET_NAME_MAX + 1])
{
	int n = (int)strspn(*text, "abcdefghijklmnopqrstuvwxyz0123456789-");

	*text += n;
	return text_format(name, TARGET_NAME_MAX + 1, "%.*s", n, *text - n) &&
	       n > 0;
}

bool tags_match(const char *wanted, const char *tags)
{
	for (size_t n; *wanted != '\0'; wanted += n + (wanted[n] == ',')) {
		n = strcspn(wanted, ",");
		if (!text_lists(tags, ',', wanted, n))
			return false;
	}
	return true;
}

bool duration_parse(const char *text, int64_t *ms)
{
	return (config_parse_duration(text, ms) == ERR_OK && *ms > 0 &&
		*ms <= DURATION_MAX_MS) ||
	       FAIL("must be seconds, above 0 and up to 86400");
}

static bool set_tags(struct target *t, char *value)
{
	for (char *blank; (blank = strstr(value, ", ")) != NULL;)
		memmove(blank + 1, blank + 2, strlen(blank + 1));
	if (about_tags_fault(value) != NULL)
		return FAIL("%s", about_tags_fault(value));
	return FORMAT(t->tags, "%s", value);
}

static bool set_value(struct target *t, unsigned key, char *value)
{
	size_t n = strlen(value);

	if (n == 0)
		return FAIL("the value is missing");
	switch (key) {
	case PATH:
		n -= value[n - 1] == '/';
		return (FORMAT(t->path, "%.*s", (int)n, value) &&
			*t->path == '/' && path_is_plain(t->path + 1)) ||
		       FAIL("must be absolute, without . or .., and below 1 "
			    "KiB");
	case TAGS:
		return set_tags(t, value);
	case OWNER:
		return FORMAT(t->owner, "%s", value) || FAIL("is too long");
	case MODE:
		t->mode = (int)(strtoul(value, NULL, 8) & 07777);
		return (n >= 3 && n <= 4 && strspn(value, "01234567") == n) ||
		       FAIL("must be octal, such as 644");
	case TIMEOUT:
		return duration_parse(value, &t->timeout_ms);
	case ADOPT:
		t->adopt = strcmp(value, "yes") == 0;
		return t->adopt || strcmp(value, "no") == 0 ||
		       FAIL("must be yes or no");
	default:
		if (strstr(value, "\xc2\xa0") != NULL)
			return FAIL("has a no-break space; retype its blanks");
		return FORMAT(t->steps[key], "%s", value);
	}
}

/* Copies a part of a line without the blanks around it. */
static bool trim(char out[TARGET_LINE_MAX], const char *text, size_t n)
{
	typed_trim(&text, &n);
	return text_format(out, TARGET_LINE_MAX, "%.*s", (int)n, text) ||
	       FAIL("is longer than %d bytes", TARGET_LINE_MAX - 1);
}

static bool parse_line(struct target *t, const char *line, bool seen[KEYS])
{
	char name[TARGET_LINE_MAX], value[TARGET_LINE_MAX];
	size_t n = strcspn(line, "=");
	struct buf plain = { 0 };
	unsigned key = 0;

	if (*line == '\0' || *line == '#')
		return true;
	if (line[n] != '=')
		return FAIL("expected KEY = VALUE");
	trim(name, line, n);
	trim(value, line + n + 1, strlen(line + n + 1));
	while (key < KEYS && strcmp(name, keys[key]) != 0)
		key++;
	if (key == KEYS || seen[key])
		return FAIL("%s key '%s'", key == KEYS ? "unknown" : "repeated",
			    name);
	seen[key] = true;
	if (key >=
	    STEPS) { /* in a command, the shell reads quotes and comments */
		typed_value(value, &plain);
		FORMAT(value, "%s", buf_text(&plain) != NULL ? plain.data : "");
		buf_free(&plain);
	}
	return set_value(t, key, value) || FAIL("%s: %s", name, error_text());
}

bool target_parse(struct target *t, const char *text, size_t n)
{
	char copy[TARGET_MAX + 1], line[TARGET_LINE_MAX];
	bool seen[KEYS] = { false };
	const char *at = copy;

	*t = (struct target){ .mode = -1, .timeout_ms = 60000 };
	if (n > TARGET_MAX)
		return FAIL("is larger than %d bytes", TARGET_MAX);
	if (!utf8_valid(text, n) || memchr(text, '\0', n) != NULL)
		return FAIL("is not UTF-8 text");
	*(char *)mempcpy(copy, text, n) = '\0';
	for (unsigned number = 1; *at != '\0'; number++) {
		size_t length = strcspn(at, "\r\n");

		if (!trim(line, at, length) || !parse_line(t, line, seen))
			return FAIL("line %u: %s", number, error_text());
		at += length;
		text_skip(&at, "\r");
		text_skip(&at, "\n");
	}
	return seen[PATH] || FAIL("the key 'path' is missing");
}
