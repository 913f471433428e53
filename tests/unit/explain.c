/* The assertions of explain.h: what was expected, and the values.
 * explain_place.c adds the callers and the steps, explain_rows.c the rows. */
#include "test.h"

#include <inttypes.h>

#include "base/err.h"
#include "source_names.h"
#include "source_text.h"

#define TEXT_SHOWN 600 /* bytes of a string; not tuned */
#define BYTES_SHOWN 48 /* of a block of memory, whose escapes are longer */

static void begin(const char *file, int line, const char *a_text,
		  const char *relation, const char *b_text)
{
	fprintf(stderr, "%s:%d: expected %s %s %s\n", file, line, a_text,
		relation, b_text);
}

static _Noreturn void finish(const char *file, int line)
{
	explain_callers(file, line);
	explain_rows();
	explain_steps();
	_fail(file, line);
	abort(); /* cmocka 1 does not declare that _fail never returns */
}

void explain_failure(const char *file, int line, const char *format, ...)
{
	static char message[1 << 16];
	va_list args;

	fprintf(stderr, "%s:%d: ", file, line);
	va_start(args, format);
	vsnprintf(message, sizeof message, format, args);
	va_end(args);
	for (const char *at = message; *at != '\0'; at++) {
		unsigned char c = (unsigned char)*at;
		bool is_plain =
			(c >= ' ' && c <= '~') || c == '\n' || c == '\t';

		fprintf(stderr, is_plain ? "%c" : "\\x%02x", c);
	}
	fputc('\n', stderr);
	finish(file, line);
}

void explain_truth(const char *file, int line, const char *text, bool wanted,
		   bool got)
{
	if (got == wanted)
		return;
	begin(file, line, text, "to be", wanted ? "true" : "false");
	finish(file, line);
}

/* --- numbers -------------------------------------------------------------- */

/* Prints "expression = value", unless the expression is that very literal. */
static void show(const char *text, const char *value)
{
	if (strcmp(text, value) != 0)
		fprintf(stderr, "    %s = %s\n", text, value);
}

/* The macros drop the type, so a number with the top bit set is shown in both
 * readings. `other_text` is what the number was compared with; it reveals an
 * error code or a character. */
static void show_integer(const char *text, uintmax_t n, const char *other_text)
{
	char value[160];

	if (n > INTMAX_MAX)
		snprintf(value, sizeof value, "%jd (unsigned: %ju)",
			 (intmax_t)n, n);
	else if (strncmp(other_text, "ERR_", 4) == 0 && n <= UINT8_MAX)
		snprintf(value, sizeof value, "%ju (%s)", n,
			 err_text((enum err)n));
	else if (other_text[0] == '\'' && n >= ' ' && n <= '~')
		snprintf(value, sizeof value, "%ju ('%c')", n, (int)n);
	else
		snprintf(value, sizeof value, "%ju", n);
	if (text[0] != '-' || strtoumax(text, NULL, 10) != n)
		show(text, value);
}

static void show_real(const char *text, long double x)
{
	char value[60];

	/* Twenty digits hold every integer, but would show a fraction's noise.
	 */
	snprintf(value, sizeof value, "%.*Lg", x > -1e15 && x < 1e15 ? 15 : 20,
		 x);
	show(text, value);
}

/* Returns the enum constant that an expression stands for, or NULL. That is the
 * expression itself, or what the current row has for a field like rows[i].kind.
 */
static const char *find_constant(const char *source, const char *file,
				 const char *text, uintmax_t n)
{
	const char *word = strchr(text, '\0'), *name;

	while (word > text && source_word_size(word - 1) > 0)
		word--;
	if (word > text)
		word = strchr(".>", word[-1]) != NULL
			       ? explain_row_value(source, file, word)
			       : NULL;
	name = word != NULL ? source_enum_name(source, word, n) : NULL;
	return name != NULL && source_is_same_word(name, word) ? name : NULL;
}

/* Shows a number by its name, if it was compared with an enum's `constant`. */
static bool show_enum(const char *source, const char *constant,
		      const char *text, uintmax_t n)
{
	const char *name =
		constant != NULL ? source_enum_name(source, constant, n) : NULL;

	if (name == NULL)
		return false;
	if (!source_is_same_word(name, text))
		fprintf(stderr, "    %s = %ju (%.*s)\n", text, n,
			(int)source_word_size(name), name);
	return true;
}

static void show_integers(const char *file, const char *a_text,
			  const char *b_text, uintmax_t a, uintmax_t b)
{
	const char *source = source_read(file);
	const char *constant = find_constant(source, file, b_text, b);

	if (constant == NULL)
		constant = find_constant(source, file, a_text, a);
	if (constant != NULL && strncmp(constant, "ERR_", 4) == 0) {
		show_integer(a_text, a, constant);
		show_integer(b_text, b, constant);
		return;
	}
	if (!show_enum(source, constant, a_text, a))
		show_integer(a_text, a, b_text);
	if (!show_enum(source, constant, b_text, b))
		show_integer(b_text, b, a_text);
}

void explain_integers(const char *file, int line, const char *a_text,
		      const char *b_text, bool equal, uintmax_t a, uintmax_t b)
{
	if ((a == b) == equal)
		return;
	begin(file, line, a_text, equal ? "==" : "!=", b_text);
	show_integers(file, a_text, b_text, a, b);
	finish(file, line);
}

void explain_range(const char *file, int line, const char *n_text,
		   const char *low_text, const char *high_text, uintmax_t n,
		   uintmax_t low, uintmax_t high)
{
	bool spans_zero = low > INTMAX_MAX && high <= INTMAX_MAX;

	if (spans_zero ? n >= low || n <= high : n >= low && n <= high)
		return;
	fprintf(stderr, "%s:%d: expected %s <= %s <= %s\n", file, line,
		low_text, n_text, high_text);
	show_integer(low_text, low, "");
	show_integer(n_text, n, low_text);
	show_integer(high_text, high, "");
	finish(file, line);
}

void explain_order(const char *file, int line, const char *a_text,
		   const char *op, const char *b_text, long double a,
		   long double b)
{
	begin(file, line, a_text, op, b_text);
	show_real(a_text, a);
	show_real(b_text, b);
	finish(file, line);
}

void explain_floats(const char *file, int line, const char *a_text,
		    const char *b_text, double a, double b, double margin)
{
	char relation[60];

	if (a == b || (a - b <= margin && b - a <= margin))
		return;
	snprintf(relation, sizeof relation, "within %g of", margin);
	explain_order(file, line, a_text, relation, b_text, a, b);
}

static void show_pointer(const char *text, uintptr_t p)
{
	char value[30] = "NULL";

	if (p != 0)
		snprintf(value, sizeof value, "%#jx", (uintmax_t)p);
	show(text, value);
}

void explain_pointers(const char *file, int line, const char *a_text,
		      const char *b_text, bool equal, uintptr_t a, uintptr_t b)
{
	if ((a == b) == equal)
		return;
	begin(file, line, a_text, equal ? "==" : "!=", b_text);
	show_pointer(a_text, a);
	show_pointer(b_text, b);
	finish(file, line);
}

/* --- strings and bytes ---------------------------------------------------- */

/* Writes at most four characters and a terminator. */
static char *escape(char *out, unsigned char c)
{
	if (c == '\n' || c == '\t')
		return stpcpy(out, c == '\n' ? "\\n" : "\\t");
	if (c < ' ' || c > '~')
		return out + sprintf(out, "\\x%02x", c);
	return out + sprintf(out, c == '"' || c == '\\' ? "\\%c" : "%c", c);
}

/* Shows at most `limit` of the bytes, those around the offset `focus`. */
static void show_bytes(const char *text, const char *bytes, size_t size,
		       size_t focus, size_t limit)
{
	char value[4 * TEXT_SHOWN + sizeof "...\"\"..."], *out = value;
	size_t from = size > limit && focus > limit / 2 ? focus - limit / 2 : 0;
	size_t to = size - from > limit ? from + limit : size;

	if (bytes == NULL) {
		show(text, "NULL");
		return;
	}
	out = stpcpy(out, from > 0 ? "...\"" : "\"");
	for (size_t i = from; i < to; i++)
		out = escape(out, (unsigned char)bytes[i]);
	stpcpy(out, to < size ? "\"..." : "\"");
	show(text, value);
}

static void show_string(const char *text, const char *s, size_t focus)
{
	show_bytes(text, s, s != NULL ? strlen(s) : 0, focus, TEXT_SHOWN);
}

void explain_null(const char *file, int line, const char *text, const void *p,
		  bool is_string)
{
	if (p == NULL)
		return;
	begin(file, line, text, "==", "NULL");
	if (is_string) /* often the reason for a refusal */
		show_string(text, p, 0);
	else
		show_pointer(text, (uintptr_t)p);
	finish(file, line);
}

void explain_strings(const char *file, int line, const char *a_text,
		     const char *b_text, bool equal, const char *a,
		     const char *b)
{
	bool valid = a != NULL && b != NULL;
	size_t at = 0;

	if (valid && (strcmp(a, b) == 0) == equal)
		return;
	while (valid && equal && a[at] == b[at])
		at++;
	begin(file, line, a_text, equal ? "to equal" : "to differ from",
	      b_text);
	show_string(a_text, a, at);
	show_string(b_text, b, at);
	if (valid && equal)
		fprintf(stderr, "    first difference at offset %zu\n", at);
	finish(file, line);
}

void explain_bytes(const char *file, int line, const char *a_text,
		   const char *b_text, bool equal, const void *a, const void *b,
		   size_t size)
{
	const unsigned char *x = a, *y = b;
	bool valid = size == 0 || (a != NULL && b != NULL);
	size_t at = 0;

	if (valid && (size == 0 || memcmp(a, b, size) == 0) == equal)
		return;
	while (valid && equal && at + 1 < size && x[at] == y[at])
		at++;
	begin(file, line, a_text, equal ? "to equal" : "to differ from",
	      b_text);
	show_bytes(a_text, a, size, at, BYTES_SHOWN);
	show_bytes(b_text, b, size, at, BYTES_SHOWN);
	if (valid && equal && size > 0)
		fprintf(stderr,
			"    first difference at offset %zu of %zu: %u != %u\n",
			at, size, x[at], y[at]);
	finish(file, line);
}

void explain_part(const char *file, int line, const char *whole_text,
		  const char *part_text, bool wanted, const char *whole,
		  const char *part)
{
	bool valid = whole != NULL && part != NULL;
	const char *found = valid ? strstr(whole, part) : NULL;

	if (valid && (found != NULL) == wanted)
		return;
	begin(file, line, whole_text, wanted ? "to contain" : "not to contain",
	      part_text);
	show_string(whole_text, whole,
		    found != NULL ? (size_t)(found - whole) : 0);
	show_string(part_text, part, 0);
	finish(file, line);
}
