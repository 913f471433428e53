#include "explain_values.h"

#include <stdio.h>
#include <string.h>

#include "source_text.h"

#define COMMENT_MAX 100 /* characters; a longer one is left out */

/* A walk through the values between two braces. */
struct walk {
	const char *text;
	struct declared type, fields[FIELDS_MAX];
	size_t count, next; /* next >= count: the position is unknown */
	const char *start, *value, *end; /* start includes comments and label */
	struct declared field; /* of this value; all zero if unknown */
};

static void begin_walk(struct walk *w, const char *text, const char *brace,
		       struct declared type)
{
	*w = (struct walk){ .text = text, .type = type, .end = brace };
	if (type.dimensions == 0)
		w->count = source_fields(text, type.body, w->fields);
}

static size_t find_field(const struct walk *w, const char *name)
{
	size_t i = 0;

	while (i < w->count && (w->fields[i].name == NULL ||
				!source_is_same_word(w->fields[i].name, name)))
		i++;
	return i;
}

/* Moves to the next value. Returns false if there is none. */
static bool advance(struct walk *w)
{
	if (*w->end != '{' && *w->end != ',')
		return false;
	w->start = source_skip_space(w->end + 1);
	w->value = source_skip_comments(w->start);
	w->end = source_find_outside(w->value, ",}");
	w->field = (struct declared){ 0 };
	if (*w->value == '.') {
		const char *name = w->value + 1;
		const char *rest = name + source_word_size(name);

		w->next = w->count;
		if (strncmp(rest, " =", 2) == 0)
			w->next = find_field(w, name);
		if (w->next < w->count)
			w->value = source_skip_space(rest + 2);
	} else if (source_is_list_macro(w->text, w->value)) {
		w->next = w->count;
	}
	if (w->type.dimensions > 0) {
		w->field.body = w->type.body;
		w->field.dimensions = w->type.dimensions - 1;
	} else if (w->next < w->count) {
		w->field = w->fields[w->next++];
	}
	return w->value != w->end;
}

static void show_list(const char *text, const char *brace,
		      struct declared type);

static void show_value(const struct walk *w)
{
	const char *name = w->field.name;

	if (source_is_comment(w->start)) {
		source_quote(w->start, source_step(w->start));
		fputc(' ', stderr);
	}
	if (name != NULL)
		fprintf(stderr, ".%.*s = ", (int)source_word_size(name), name);
	if (*w->value == '{' && w->field.body != NULL)
		show_list(w->text, w->value, w->field);
	else
		source_quote(w->value, w->end);
}

static void show_list(const char *text, const char *brace, struct declared type)
{
	struct walk w;

	begin_walk(&w, text, brace, type);
	fputc('{', stderr);
	for (int n = 0; advance(&w); n++) {
		fputs(n == 0 ? " " : ", ", stderr);
		show_value(&w);
	}
	fputs(" }", stderr);
}

void explain_values(const char *text, const char *at, struct declared type)
{
	struct walk w;

	if (*at != '{' || type.body == NULL) {
		fputs("    ", stderr);
		source_quote(at, source_find_outside(at, ",}"));
		fputc('\n', stderr);
		return;
	}
	begin_walk(&w, text, at, type);
	while (advance(&w)) {
		const char *comment = w.field.comment;

		fputs("    ", stderr);
		show_value(&w);
		if (comment != NULL &&
		    source_step(comment) - comment <= COMMENT_MAX) {
			fputc(' ', stderr);
			source_quote(comment, source_step(comment));
		}
		fputc('\n', stderr);
	}
}

const char *explain_find_value(const char *text, const char *at,
			       struct declared type, const char *field)
{
	struct walk w;

	if (*at != '{' || type.body == NULL)
		return NULL;
	begin_walk(&w, text, at, type);
	while (advance(&w))
		if (w.field.name != NULL &&
		    source_is_same_word(w.field.name, field))
			return w.value;
	return NULL;
}
