#include "io/admin/prompt.h"

#include "base/ascii.h"
#include "base/typed.h"
#include "io/os/exits.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

_Static_assert((int)PROMPT_DONE == EXIT_DONE &&
		       (int)PROMPT_FAILED == EXIT_FAILED &&
		       (int)PROMPT_USAGE == EXIT_USAGE &&
		       (int)PROMPT_UNREACHABLE == EXIT_UNREACHABLE,
	       "same numbers");

#define USAGE_COLUMN 16 /* of help */
#define NAME_SHOWN 40   /* bytes of an unknown command */

struct words {
	const char *name;
	size_t name_n;
	struct prompt_request q;
};

static struct words split(const char *line, size_t n)
{
	struct words w = { 0 };
	size_t i = 0;

	while (n > 0 && (line[n - 1] == '\r' || line[n - 1] == '\n'))
		n--;
	while (i < n && typed_blank(line + i, n - i) > 0)
		i += typed_blank(line + i, n - i);
	w.name = line + i;
	while (i < n && typed_blank(line + i, n - i) == 0)
		i++;
	w.name_n = (size_t)(line + i - w.name);
	w.q.text = line + (i < n ? i + typed_blank(line + i, n - i) : n);
	w.q.bytes = (size_t)(line + n - w.q.text);
	return w;
}

/* The same in any mix of small letters and capitals. */
static bool is_word(const char *name, const char *text, size_t n)
{
	return n == strlen(name) && ascii_ncasecmp(name, text, n) == 0;
}

static void help_row(const char *usage, const char *help, bool json,
		     struct buf *out)
{
	if (!json) {
		buf_fmt(out, "  %-*s%s\n", USAGE_COLUMN, usage, help);
		return;
	}
	buf_json_after(out, "{\"command\":", usage);
	buf_json_after(out, ",\"help\":", help);
	buf_str(out, "}\n");
}

static int help(const struct prompt_command *table, bool json, struct buf *out)
{
	for (const struct prompt_command *c = table; c->name != NULL; c++)
		if (c->usage != NULL)
			help_row(c->usage, c->help, json, out);
	help_row("help", "this list", json, out);
	return EXIT_DONE;
}

static int run(const struct prompt_command *table, void *ctx,
	       const struct words *w, struct buf *out)
{
	for (const struct prompt_command *c = table; c->name != NULL; c++)
		if (is_same_word(c->name, w->name, w->name_n))
			return c->run(ctx, &w->q, out);
	if (is_same_word("help", w->name, w->name_n))
		return help(table, w->q.json, out);
	buf_str(out, "unknown command: ");
	buf_excerpt(out, w->name, w->name_n, NAME_SHOWN);
	buf_str(out, typed_is_utf16(w->name, w->name_n)
			     ? " (the input " TYPED_UTF16 ")\n"
			     : " (try help)\n");
	return EXIT_USAGE;
}

/* The line of text becomes an object. */
static void wrap(struct buf *out)
{
	struct buf text = *out;
	size_t n = text.len > 0 ? text.len - 1 : 0; /* without the newline */

	*out = (struct buf){ .failed = text.failed };
	buf_str(out, "{\"error\":");
	buf_json(out, n > 0 ? text.data : "", n);
	buf_str(out, "}\n");
	buf_free(&text);
}

int prompt_run_request(const struct prompt_command *table, void *ctx,
		       struct prompt_request line, struct buf *out)
{
	struct words w = split(line.text, line.bytes);
	int status;

	if (w.name_n == 0)
		return EXIT_DONE;
	w.q.json = line.json;
	w.q.terminal = line.terminal && !line.json;
	w.q.user = line.user;
	status = run(table, ctx, &w, out);
	if (line.json && status > EXIT_DONE)
		wrap(out);
	return status;
}

int prompt_run(const struct prompt_command *table, void *ctx, const char *line,
	       size_t n, bool json, struct buf *out)
{
	return prompt_run_request(
		table, ctx, (struct prompt_request){ line, n, .json = json },
		out);
}

bool prompt_knows(const struct prompt_command *table, const char *name)
{
	for (const struct prompt_command *c = table; c->name != NULL; c++)
		if (strcmp(c->name, name) == 0)
			return true;
	return strcmp(name, "help") == 0;
}

int prompt_fail(struct buf *out, int status, const char *why)
{
	buf_fmt(out, "%s\n", why);
	return status;
}

struct prompt_request prompt_word(const struct prompt_request *q)
{
	struct prompt_request word = *q;

	typed_trim(&word.text, &word.bytes);
	return word;
}

int prompt_loglevel(struct log *l, const struct prompt_request *q,
		    struct buf *out)
{
	struct prompt_request word = prompt_word(q);
	int level = LOG_ERROR;

	if (l == NULL)
		return prompt_fail(out, EXIT_FAILED, "logging is disabled");
	if (is_word("warning", word.text, word.bytes))
		word.bytes = strlen("warn");
	if (word.bytes > 0) {
		while (level <= LOG_DEBUG &&
		       !is_word(log_level_name((enum log_level)level),
				word.text, word.bytes))
			level++;
		if (level > LOG_DEBUG)
			return prompt_fail(
				out, EXIT_USAGE,
				"the level must be error, warn, info or debug");
		log_set_level(l, (enum log_level)level);
	}
	buf_fmt(out, q->json ? "{\"level\":\"%s\"}\n" : "%s\n",
		log_level_name(log_get_level(l)));
	return EXIT_DONE;
}

int prompt_reload(void *ctx, const struct prompt_request *q, struct buf *out)
{
	(void)ctx;
	if (prompt_word(q).bytes > 0)
		return prompt_fail(out, EXIT_USAGE, "usage: reload");
	kill(getpid(), SIGHUP);
	buf_str(out, q->json ? "{\"requested\":true}\n"
			     : "reload requested; the log shows the result\n");
	return EXIT_DONE;
}
