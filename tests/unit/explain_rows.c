/* The loops of EACH_ROW: notes the rows that they are at, and quotes those from
 * the source when a test fails. */
#include "test.h"

#include "explain_values.h"
#include "source_text.h"

#define LOOPS_MAX 16

struct loop {
	const char *table, *file;
	int line;
	size_t count, index;
	char name[200]; /* a copy, because a crash unwinds the table's frame */
};

static _Thread_local struct loop loops[LOOPS_MAX];
static _Thread_local size_t loop_count;

size_t row_enter(const char *table, size_t count, const char *file, int line)
{
	if (loop_count == LOOPS_MAX)
		fail_msg("more than %d nested tables", LOOPS_MAX);
	loops[loop_count] = (struct loop){
		.table = table, .count = count, .file = file, .line = line
	};
	return loop_count++;
}

void row_note(size_t depth, size_t index, const char *name)
{
	struct loop *l = &loops[depth];

	l->index = index;
	l->name[0] = '\0';
	if (name != NULL)
		strncat(l->name, name, sizeof l->name - 1);
}

void row_leave(const size_t *depth)
{
	loop_count = *depth;
}

/* --- finding a row in the source ------------------------------------------ */

struct row {
	struct declared type;
	const char *start;
	const char *heading; /* the nearest comment above it, or NULL */
};

/* Finds the last "table[...] = {" before the loop, and returns its name. */
static const char *find_table(const char *text, const struct loop *l)
{
	const char *end = source_find_line(text, l->line), *found = NULL;
	size_t n = strlen(l->table);

	for (const char *at = text; at < end; at = source_step(at)) {
		const char *rest;

		if (source_word_size(at) > 0 ||
		    strncmp(at + 1, l->table, n) != 0 || at[1 + n] != '[')
			continue;
		rest = source_find_outside(at + 1 + n, " ;,)");
		if (strncmp(rest, " =", 2) == 0 &&
		    *source_skip_space(rest + 2) == '{')
			found = at + 1;
	}
	return found;
}

/* Returns the last comment between a separator and the next row, or `earlier`.
 * One right behind a comma belongs to the previous row. */
static const char *find_heading(const char *separator, const char *earlier)
{
	const char *at = source_comment_behind(separator);

	at = source_skip_space(at != NULL ? source_step(at) : separator + 1);
	for (; source_is_comment(at); at = source_skip_space(source_step(at)))
		if (strncmp(at, "/* clang-format", 15) != 0)
			earlier = at;
	return earlier;
}

/* Finds the loop's current row. Fails if the text does not list the rows one by
 * one and in order, since it might then quote a wrong one. */
static bool find_row(const char *text, const struct loop *l, struct row *row)
{
	const char *table = find_table(text, l), *at;
	size_t count = 0;

	if (table == NULL)
		return false;
	*row = (struct row){ .type = source_variable(text, table) };
	row->type.dimensions--;
	for (at = strchr(table, '{'); *at == '{' || *at == ','; count++) {
		const char *start = source_skip_comments(at + 1);

		if (*start == '[' || *start == '#')
			return false;
		if (*start == '}')
			break;
		if (count <= l->index) {
			row->start = start;
			row->heading = find_heading(at, row->heading);
		}
		at = source_find_outside(start, ",}");
	}
	return count == l->count && row->start != NULL;
}

const char *explain_row_value(const char *text, const char *file,
			      const char *field)
{
	const struct loop *l = loop_count > 0 ? &loops[loop_count - 1] : NULL;
	struct row row;

	if (l == NULL || strcmp(l->file, file) != 0 || !find_row(text, l, &row))
		return NULL;
	return explain_find_value(text, row.start, row.type, field);
}

/* --- showing it ----------------------------------------------------------- */

static void show_comment(const char *label, const char *comment)
{
	if (comment == NULL || !source_is_comment(comment))
		return;
	fprintf(stderr, "    %s: ", label);
	source_quote(comment, source_step(comment));
	fputc('\n', stderr);
}

static void show_row(const char *text, const struct row *row)
{
	const char *end = source_find_outside(row->start, ",}");
	const char *first = find_heading(strchr(row->type.name, '{'), NULL);

	explain_values(text, row->start, row->type);
	show_comment("behind the row", source_comment_behind(end));
	show_comment("nearest comment above", row->heading);
	/* Without fields, the first comment tends to name the columns. */
	if (row->type.body == NULL && first != row->heading)
		show_comment("first comment", first);
	show_comment("about the table",
		     source_find_definition(text, row->type.name));
}

void explain_rows(void)
{
	while (loop_count > 0) {
		const struct loop *l = &loops[--loop_count];
		const char *text = source_read(l->file);
		struct row row;
		bool found = find_row(text, l, &row);

		fprintf(stderr, "  in %s[%zu]", l->table, l->index);
		if (l->name[0] != '\0')
			fprintf(stderr, " \"%s\"", l->name);
		fprintf(stderr, ", %s:%d", l->file,
			found ? source_line_of(text, row.start) : l->line);
		fprintf(stderr, " (rows passed: %zu, not tried: %zu)\n",
			l->index, l->count - l->index - 1);
		if (found)
			show_row(text, &row);
	}
}
