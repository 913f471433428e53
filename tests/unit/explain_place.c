/* Where a test failed: the lines that called the assertion, and the steps of
 * the test that led there. Both are quoted from the source files. */
#include "test.h"

#include <limits.h>
#include <link.h>
#include <unwind.h>

#include "source_text.h"

#define FRAMES_MAX 32
#define TEST_LINES 18     /* quoted before the failing call */
#define HELPER_LINES 10   /* the same, in a helper of the test's file */
#define FAILURES_QUOTED 3 /* in a program; later ones tend to repeat them */

/* --- steps ---------------------------------------------------------------- */

/* The file of the stack's outermost line, which is the test's own, and the
 * innermost line in that file. */
static char test_file[PATH_MAX];
static long test_line, inner_line;

/* Takes the lines of the stack, from the inside out. */
static void note_step(const char *file, long line)
{
	if (strcmp(file, test_file) != 0)
		inner_line = line;
	snprintf(test_file, sizeof test_file, "%s", file);
	test_line = line;
}

static void show_lines(const char *text, long first, long last)
{
	for (long line = first; line <= last; line++) {
		const char *at = source_find_line(text, line);

		fprintf(stderr, "  %4ld | %.*s\n", line, (int)strcspn(at, "\n"),
			at);
	}
}

/* Quotes a function's comment and head, and its last lines up to `line`. */
static void show_function(const char *text, long line, long count)
{
	const char *at = source_find_line(text, line);
	const char *head = source_find_definition(text, at);
	long first = source_line_of(text, head);
	long brace = source_line_of(text, source_find_outside(head, "{;"));

	if (*at == '\0')
		return;
	if (brace + 1 < line - count) {
		show_lines(text, first, brace);
		fputs("       | ...\n", stderr);
		first = line - count;
	}
	show_lines(text, first,
		   source_line_of(text, source_find_outside(at, ";{\n")));
}

void explain_steps(void)
{
	static int failures;
	const char *text;

	if (test_file[0] == '\0' || ++failures > FAILURES_QUOTED)
		return;
	text = source_read(test_file);
	show_function(text, test_line, TEST_LINES);
	if (source_find_definition(text, source_find_line(text, inner_line)) !=
	    source_find_definition(text, source_find_line(text, test_line))) {
		fputs("       | ... which leads to:\n", stderr);
		show_function(text, inner_line, HELPER_LINES);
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
	statement = source_find_line(source_read(file), line);
	fputs(*statement != '\0' ? ": " : "", stderr);
	source_quote(statement, source_find_outside(statement, ";\n"));
	fputc('\n', stderr);
	note_step(file, line);
}

void explain_callers(const char *file, int line)
{
	struct stack s = { 0 };
	char command[sizeof s.addresses + 100], place[PATH_MAX];
	FILE *program = fopen("/proc/self/exe", "r"), *places;

	test_file[0] = '\0';
	note_step(file, line);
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
