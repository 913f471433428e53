/* Where a test failed: the lines that called the assertion, and the rows that
 * its loops were at. Both are quoted from the source files.
 *
 * A test may have made malloc fail, or may stand in for read and open. So this
 * file uses only static memory and stdio, which --wrap does not reach. */
#include "test.h"

#include <ctype.h>
#include <limits.h>
#include <link.h>
#include <unistd.h>
#include <unwind.h>

#define LOOPS_MAX 16
#define FRAMES_MAX 32
#define QUOTE_MAX 500 /* characters of source text; not tuned */

/* --- source text ---------------------------------------------------------- */

static char top[PATH_MAX];

/* Runs before main, because tests change the directory. */
__attribute__((constructor)) static void note_top_directory(void)
{
	if (getcwd(top, sizeof top) == NULL)
		strcpy(top, ".");
}

/* Returns the file's text until the next call; "" if it cannot be read. */
static const char *read_source(const char *file)
{
	static char text[1 << 18];
	char path[2 * PATH_MAX];
	size_t size = 0;
	FILE *in;

	snprintf(path, sizeof path, "%s/%s", file[0] == '/' ? "" : top, file);
	in = fopen(path, "r");
	if (in != NULL) {
		size = fread(text, 1, sizeof text - 1, in);
		fclose(in);
	}
	text[size] = '\0';
	return text;
}

static const char *find_line(const char *text, long line)
{
	while (line > 1 && *text != '\0')
		line -= *text++ == '\n';
	return text;
}

static int line_of(const char *text, const char *at)
{
	int line = 1;

	while (text < at)
		line += *text++ == '\n';
	return line;
}

/* Steps over one character, or over a whole comment or literal. */
static const char *step(const char *at)
{
	char quote = *at;

	if (strncmp(at, "/*", 2) == 0 && strstr(at + 2, "*/") != NULL)
		return strstr(at + 2, "*/") + 2;
	if (quote != '"' && quote != '\'')
		return at + 1;
	for (at++; *at != quote && *at != '\0'; at++)
		if (at[0] == '\\' && at[1] != '\0')
			at++;
	return *at == quote ? at + 1 : at;
}

/* Returns the first of the characters `ends` outside of nested brackets. */
static const char *find_outside(const char *at, const char *ends)
{
	int depth = 0;

	for (; *at != '\0'; at = step(at)) {
		if (depth <= 0 && strchr(ends, *at) != NULL)
			break;
		depth += strchr("({[", *at) != NULL;
		depth -= strchr(")}]", *at) != NULL;
	}
	return at;
}

static const char *skip_space(const char *at)
{
	return at + strspn(at, " \t\n");
}

/* Ends a line of output with ": " and the text, without its line breaks. */
static void quote(const char *at, const char *end)
{
	at = skip_space(at);
	while (end > at && isspace((unsigned char)end[-1]))
		end--;
	if (at < end)
		fputs(": ", stderr);
	for (int n = 0; at < end && n < QUOTE_MAX; n++) {
		fputc(*at == '\n' ? ' ' : *at, stderr);
		at = *at == '\n' ? skip_space(at) : at + 1;
	}
	fputs(at < end ? "...\n" : "\n", stderr);
}

/* --- rows ----------------------------------------------------------------- */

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

/* Finds the last "table[...] = {" before the loop, and returns what follows. */
static const char *find_table(const char *text, const struct loop *l)
{
	const char *end = find_line(text, l->line), *found = NULL;
	size_t n = strlen(l->table);

	for (const char *at = text; at < end; at = step(at)) {
		const char *rest;

		if (isalnum((unsigned char)*at) || *at == '_' ||
		    strncmp(at + 1, l->table, n) != 0 || at[1 + n] != '[')
			continue;
		rest = find_outside(at + 1 + n, " ;,)");
		if (strncmp(rest, " =", 2) == 0 && *skip_space(rest + 2) == '{')
			found = skip_space(rest + 2) + 1;
	}
	return found;
}

/* Returns the start of the current row. Returns NULL if the text does not list
 * the rows one by one and in order, since it might then quote a wrong one. */
static const char *find_row(const char *text, const struct loop *l)
{
	const char *at = find_table(text, l), *row = NULL;
	size_t count = 0;

	while (at != NULL && *at != '}' && *at != '\0') {
		const char *start = at = skip_space(at);

		while (strncmp(at, "/*", 2) == 0)
			at = skip_space(step(at));
		if (*at == '[' || *at == '#')
			return NULL;
		/* A comment behind the comma belongs to the previous row. */
		if (start[-1] == ' ' && start != at)
			start = skip_space(step(start));
		if (*at != '}' && count++ == l->index)
			row = start;
		at = find_outside(at, ",}");
		at += *at == ',';
	}
	return count == l->count ? row : NULL;
}

/* A row includes a comment that follows its comma on the same line. */
static const char *find_row_end(const char *row)
{
	const char *end = find_outside(row, ",}");
	const char *next = *end == ',' ? end + 1 + strspn(end + 1, " ") : end;

	return strncmp(next, "/*", 2) == 0 ? step(next) : end;
}

void explain_rows(void)
{
	while (loop_count > 0) {
		const struct loop *l = &loops[--loop_count];
		const char *text = read_source(l->file);
		const char *row = find_row(text, l);

		fprintf(stderr, "  in %s[%zu]", l->table, l->index);
		if (l->name[0] != '\0')
			fprintf(stderr, " \"%s\"", l->name);
		fprintf(stderr, ", %s:%d", l->file,
			row != NULL ? line_of(text, row) : l->line);
		if (row != NULL)
			quote(row, find_row_end(row));
		else
			fputc('\n', stderr);
	}
}

/* --- callers -------------------------------------------------------------- */

/* The call stack, as arguments for addr2line. */
struct stack {
	uintptr_t load_address;
	unsigned count;
	char addresses[FRAMES_MAX * sizeof " 0123456789abcdef"];
};

static int note_load_address(struct dl_phdr_info *info, size_t size, void *arg)
{
	struct stack *s = arg;

	(void)size;
	s->load_address = info->dlpi_addr;
	return 1; /* the first object is the program */
}

static _Unwind_Reason_Code note_frame(struct _Unwind_Context *frame, void *arg)
{
	struct stack *s = arg;
	int is_exact = 0;
	uintptr_t call = _Unwind_GetIPInfo(frame, &is_exact) - s->load_address;

	if (!is_exact)
		call--; /* a return address may belong to the next line */
	sprintf(strchr(s->addresses, '\0'), " %jx", (uintmax_t)call);
	return ++s->count < FRAMES_MAX ? _URC_NO_REASON : _URC_END_OF_STACK;
}

/* An invariant prints its own line. The optimizer merges the aborts of several
 * invariants, so the stack could name a wrong one. */
static bool is_worth_showing(const char *file)
{
	return strstr(file, "tests/unit/explain") != file &&
	       strstr(file, "tests/invariants/") != file &&
	       strcmp(file, "tests/unit/main.c") != 0;
}

/* Prints a line of addr2line, "/path/file.c:12", if it is in src or tests. */
static void show_caller(char *place, const char *own_file, int own_line)
{
	char *colon = strrchr(place, ':'), *file = NULL;
	const char *statement;
	long line;

	for (char *at = place; *at != '\0'; at++)
		if (strncmp(at, "/tests/", 7) == 0 ||
		    strncmp(at, "/src/", 5) == 0)
			file = at + 1;
	if (file == NULL || colon == NULL || colon < file)
		return;
	*colon = '\0';
	line = strtol(colon + 1, NULL, 10);
	if (line == 0 || !is_worth_showing(file) ||
	    (line == own_line && strcmp(file, own_file) == 0))
		return;
	fprintf(stderr, "  called from %s:%ld", file, line);
	statement = find_line(read_source(file), line);
	quote(statement, find_outside(statement, ";\n"));
}

void explain_callers(const char *file, int line)
{
	struct stack s = { 0 };
	char command[sizeof s.addresses + 100], place[PATH_MAX];
	FILE *program = fopen("/proc/self/exe", "r"), *places;

	if (program == NULL)
		return;
	dl_iterate_phdr(note_load_address, &s);
	_Unwind_Backtrace(note_frame, &s);
	snprintf(command, sizeof command,
		 "addr2line -i -e /proc/self/fd/%d 0%s 2>/dev/null",
		 fileno(program), s.addresses);
	places = popen(command, "r");
	if (places != NULL) {
		while (fgets(place, sizeof place, places) != NULL)
			show_caller(place, file, line);
		pclose(places);
	}
	fclose(program);
}
