/* Assertions and table loops whose failures explain themselves:
 *
 *	tests/unit/base/test_topic.c:31: expected depth(t) == rows[i].depth
 *	    depth(t) = 3
 *	    rows[i].depth = 2
 *	  called from tests/unit/base/test_topic.c:58: check(&rows[i]);
 *	  in rows[4], tests/unit/base/test_topic.c:52 (rows passed: 4, ...)
 *	    .topic = "a/b"
 *	    .depth = 2
 *	    55 | TEST(a_slash_adds_a_level)
 *	    56 | {
 *	    57 |	EACH_ROW (i, rows)
 *	    58 |		check(&rows[i]);
 *
 * test.h includes this file after cmocka, whose assertions it replaces under
 * their own names. Each argument is evaluated once.
 *
 * The callers need addr2line and debug information. Source text is quoted only
 * if the program was started in the top directory.
 */
#ifndef EXPLAIN_H
#define EXPLAIN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* --- tables --------------------------------------------------------------- */

/* Loops over an array with the index `i`. A failure in the body shows the
 * row's index and source text. Loops may nest, and may be left in any way. */
#define EACH_ROW(i, rows) ROW_LOOP(i, #rows, COUNT_OF(rows), NULL)

/* EACH_ROW for a table with a field `name`, which a failure shows too. */
#define EACH_NAMED_ROW(i, rows) \
	ROW_LOOP(i, #rows, COUNT_OF(rows), (rows)[i].name)

#define ROW_LOOP(i, table, count, name)                                  \
	for (size_t i = 0,                                               \
		    i##_depth __attribute__((cleanup(row_leave))) =      \
			    row_enter(table, count, __FILE__, __LINE__); \
	     i < (count) && (row_note(i##_depth, i, name), true); i++)

size_t row_enter(const char *table, size_t count, const char *file, int line);
void row_note(size_t depth, size_t index, const char *name);
void row_leave(const size_t *depth);

/* Prints the rows that this thread's loops are at, and forgets them. */
void explain_rows(void);

/* Returns the source of a field's value in the current row, or NULL. `text` is
 * what source_read returned for `file`. */
const char *explain_row_value(const char *text, const char *file,
			      const char *field);

/* Prints the project's lines on the call stack, except for the given one. */
void explain_callers(const char *file, int line);

/* Quotes the test up to the line that explain_callers found in it. Does so only
 * for the first few failures of a program. */
void explain_steps(void);

/* --- assertions ----------------------------------------------------------- */

/* Compares two numbers as C does: assert_compare(took_ms, <, 2 * limit_ms). */
#define assert_compare(a, op, b)                                       \
	do {                                                           \
		__typeof__((a) + (b)) left_ = (a), right_ = (b);       \
		if (!(left_ op right_))                                \
			explain_order(__FILE__, __LINE__, #a, #op, #b, \
				      (long double)left_,              \
				      (long double)right_);            \
	} while (0)

/* The string has this part somewhere, or nowhere. */
#define assert_contains(text, part) \
	explain_part(__FILE__, __LINE__, #text, #part, true, text, part)
#define assert_not_contains(text, part) \
	explain_part(__FILE__, __LINE__, #text, #part, false, text, part)

/* The analyzer keeps cmocka's macros, which scripts/lint.sh adapts for it. */
#ifndef __clang_analyzer__
#undef fail
#undef fail_msg
#undef assert_true
#undef assert_false
#undef assert_null
#undef assert_non_null
#undef assert_int_equal
#undef assert_int_not_equal
#undef assert_in_range
#undef assert_ptr_equal
#undef assert_ptr_not_equal
#undef assert_float_equal
#undef assert_string_equal
#undef assert_string_not_equal
#undef assert_memory_equal
#undef assert_memory_not_equal

#define fail() explain_failure(__FILE__, __LINE__, "failed")
#define fail_msg(...) explain_failure(__FILE__, __LINE__, __VA_ARGS__)
#define assert_true(c) explain_truth(__FILE__, __LINE__, #c, true, (c) != 0)
#define assert_false(c) explain_truth(__FILE__, __LINE__, #c, false, (c) != 0)
#define assert_null(p)                                     \
	explain_null(                                      \
		__FILE__, __LINE__, #p, (const void *)(p), \
		__builtin_types_compatible_p(__typeof__(p), const char *))
#define assert_non_null(p)                                      \
	explain_pointers(__FILE__, __LINE__, #p, "NULL", false, \
			 (uintptr_t)(p), 0)
#define assert_ptr_equal(a, b)                                             \
	explain_pointers(__FILE__, __LINE__, #a, #b, true, (uintptr_t)(a), \
			 (uintptr_t)(b))
#define assert_ptr_not_equal(a, b)                                          \
	explain_pointers(__FILE__, __LINE__, #a, #b, false, (uintptr_t)(a), \
			 (uintptr_t)(b))
#define assert_int_equal(a, b)                                             \
	explain_integers(__FILE__, __LINE__, #a, #b, true, (uintmax_t)(a), \
			 (uintmax_t)(b))
#define assert_int_not_equal(a, b)                                          \
	explain_integers(__FILE__, __LINE__, #a, #b, false, (uintmax_t)(a), \
			 (uintmax_t)(b))
#define assert_in_range(n, low, high)                                      \
	explain_range(__FILE__, __LINE__, #n, #low, #high, (uintmax_t)(n), \
		      (uintmax_t)(low), (uintmax_t)(high))
#define assert_float_equal(a, b, margin)                                     \
	explain_floats(__FILE__, __LINE__, #a, #b, (double)(a), (double)(b), \
		       (double)(margin))
#define assert_string_equal(a, b)                                            \
	explain_strings(__FILE__, __LINE__, #a, #b, true, (const char *)(a), \
			(const char *)(b))
#define assert_string_not_equal(a, b)                                         \
	explain_strings(__FILE__, __LINE__, #a, #b, false, (const char *)(a), \
			(const char *)(b))
#define assert_memory_equal(a, b, size)                                    \
	explain_bytes(__FILE__, __LINE__, #a, #b, true, (const void *)(a), \
		      (const void *)(b), size)
#define assert_memory_not_equal(a, b, size)                                 \
	explain_bytes(__FILE__, __LINE__, #a, #b, false, (const void *)(a), \
		      (const void *)(b), size)
#endif

/* These end the test. */
__attribute__((format(printf, 3, 4))) _Noreturn void
explain_failure(const char *file, int line, const char *format, ...);
_Noreturn void explain_order(const char *file, int line, const char *a_text,
			     const char *op, const char *b_text, long double a,
			     long double b);

/* These return if the assertion holds. */
void explain_truth(const char *file, int line, const char *text, bool wanted,
		   bool got);
void explain_pointers(const char *file, int line, const char *a_text,
		      const char *b_text, bool equal, uintptr_t a, uintptr_t b);
void explain_null(const char *file, int line, const char *text, const void *p,
		  bool is_string);
void explain_integers(const char *file, int line, const char *a_text,
		      const char *b_text, bool equal, uintmax_t a, uintmax_t b);
void explain_range(const char *file, int line, const char *n_text,
		   const char *low_text, const char *high_text, uintmax_t n,
		   uintmax_t low, uintmax_t high);
void explain_floats(const char *file, int line, const char *a_text,
		    const char *b_text, double a, double b, double margin);
void explain_strings(const char *file, int line, const char *a_text,
		     const char *b_text, bool equal, const char *a,
		     const char *b);
void explain_bytes(const char *file, int line, const char *a_text,
		   const char *b_text, bool equal, const void *a, const void *b,
		   size_t size);
void explain_part(const char *file, int line, const char *whole_text,
		  const char *part_text, bool wanted, const char *whole,
		  const char *part);

#endif
