/* Checks for programs that know the library only by its public header. */
#ifndef CHECK_H
#define CHECK_H

#include <errno.h>
#include <seedpeer.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PATIENCE_MS 60000

#ifndef LAST_ERROR
#define LAST_ERROR seedpeer_error()
#endif
#define CHECK(truth)                                                        \
	((truth) ? (void)0                                                  \
		 : (fprintf(stderr, "%s:%d: expected %s; last error: %s\n", \
			    __FILE__, __LINE__, #truth, LAST_ERROR),        \
		    _exit(1)))
#define OK(call) check_result(__FILE__, __LINE__, #call, call, 0, "")
#define FAILS(call, number, words) \
	check_result(__FILE__, __LINE__, #call, call, -(number), words)

static inline void show_result(const char *label, long long result,
			       const char *words)
{
	fprintf(stderr, "    %s %lld", label, result);
	if (result < 0)
		fprintf(stderr, " (%s), \"%s\"", strerror((int)-result), words);
	fputc('\n', stderr);
}

/* Ends the program unless the call has returned `wanted`, and the library's
 * last error contains `words`. */
static inline void check_result(const char *file, int line, const char *call,
				long long got, long long wanted,
				const char *words)
{
	if (got == wanted &&
	    (*words == '\0' || strstr(LAST_ERROR, words) != NULL))
		return;
	fprintf(stderr, "%s:%d: %s\n", file, line, call);
	show_result("returned", got, LAST_ERROR);
	show_result("expected", wanted, words);
	_exit(1);
}

#endif
