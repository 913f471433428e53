#include "source_text.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define QUOTE_MAX 500 /* characters; not tuned */

/* --- reading -------------------------------------------------------------- */

static char top[PATH_MAX];
static char loaded[1 << 21];
static char included[1 << 14]; /* the names of the loaded headers, in quotes */

/* Runs before main, because tests change the directory. */
__attribute__((constructor)) static void note_top_directory(void)
{
	if (getcwd(top, sizeof top) == NULL)
		strcpy(top, ".");
}

static bool append_file(const char *folder, const char *file)
{
	char path[3 * PATH_MAX];
	size_t size = strlen(loaded);
	FILE *in;

	snprintf(path, sizeof path, "%s/%s/%s", file[0] == '/' ? "" : top,
		 folder, file);
	in = fopen(path, "r");
	if (in == NULL)
		return false;
	size += fread(loaded + size, 1, sizeof loaded - 1 - size, in);
	loaded[size] = '\0';
	fclose(in);
	return true;
}

static void append_header_once(const char *name)
{
	static const char *const folders[] = { "src", "include", "tests/unit" };
	size_t used = strlen(included);
	char quoted[210];

	snprintf(quoted, sizeof quoted, "\"%s\"", name);
	if (strstr(included, quoted) != NULL ||
	    used + sizeof quoted > sizeof included)
		return;
	strcpy(included + used, quoted);
	for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++)
		if (append_file(folders[i], name))
			return;
}

const char *source_read(const char *file)
{
	const char *at = loaded;
	char name[200];

	loaded[0] = included[0] = '\0';
	append_file(".", file);
	for (; (at = strstr(at, "#include \"")) != NULL; at++)
		if (sscanf(at, "#include \"%199[^\"]", name) == 1)
			append_header_once(name);
	return loaded;
}

/* --- scanning ------------------------------------------------------------- */

const char *source_find_line(const char *text, long line)
{
	while (line > 1 && *text != '\0')
		line -= *text++ == '\n';
	return text;
}

int source_line_of(const char *text, const char *at)
{
	int line = 1;

	while (text < at)
		line += *text++ == '\n';
	return line;
}

const char *source_find_definition(const char *text, const char *at)
{
	while (at > text + 2 && (at[-2] != '\n' || at[-1] != '\n' ||
				 isspace((unsigned char)*at)))
		at--;
	return at > text + 2 ? at : text;
}

bool source_is_comment(const char *at)
{
	return at[0] == '/' && at[1] == '*';
}

const char *source_step(const char *at)
{
	char quote = *at;

	if (source_is_comment(at)) {
		for (at += 2; *at != '\0'; at++)
			if (at[0] == '*' && at[1] == '/')
				return at + 2;
		return at;
	}
	if (quote != '"' && quote != '\'')
		return at + 1;
	for (at++; *at != quote && *at != '\0'; at++)
		if (at[0] == '\\' && at[1] != '\0')
			at++;
	return *at == quote ? at + 1 : at;
}

const char *source_find_outside(const char *at, const char *ends)
{
	int depth = 0;

	for (; *at != '\0'; at = source_step(at)) {
		if (depth <= 0 && strchr(ends, *at) != NULL)
			break;
		depth += strchr("({[", *at) != NULL;
		depth -= strchr(")}]", *at) != NULL;
	}
	return at;
}

const char *source_skip_space(const char *at)
{
	return at + strspn(at, " \t\n");
}

const char *source_skip_comments(const char *at)
{
	at = source_skip_space(at);
	while (source_is_comment(at))
		at = source_skip_space(source_step(at));
	return at;
}

const char *source_comment_behind(const char *at)
{
	if (*at != ',' && *at != ';')
		return NULL;
	at += 1 + strspn(at + 1, " \t");
	return source_is_comment(at) ? at : NULL;
}

size_t source_word_size(const char *at)
{
	size_t size = 0;

	while (isalnum((unsigned char)at[size]) || at[size] == '_')
		size++;
	return size;
}

bool source_is_same_word(const char *a, const char *b)
{
	size_t size = source_word_size(a);

	return size > 0 && size == source_word_size(b) &&
	       memcmp(a, b, size) == 0;
}

void source_quote(const char *at, const char *end)
{
	at = source_skip_space(at);
	while (end > at && isspace((unsigned char)end[-1]))
		end--;
	for (int n = 0; at < end && n < QUOTE_MAX; n++) {
		fputc(*at == '\n' ? ' ' : *at, stderr);
		at = *at == '\n' ? source_skip_space(at) : at + 1;
	}
	if (at < end)
		fputs("...", stderr);
}
