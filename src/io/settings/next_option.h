/* Options among operands, read in the same way with every C library. */
#ifndef IO_NEXT_OPTION_H
#define IO_NEXT_OPTION_H

#include <getopt.h>
#include <stdbool.h>

struct passed { /* the operands so far; starts as zeros */
	int count, end;
	/* Optional: may a negative number follow these operands? */
	bool (*takes_number)(void *ctx, char **operands, int count);
	void *ctx;
};

/* Like glibc's getopt_long: an option moves before the operands only at the
 * next call, so the caller sees its neighbors as they were typed. musl's moves
 * it at once. `letters` must begin with '+', and optind must not be 0. */
int next_option(struct passed *p, int argc, char **argv, const char *letters,
		const struct option *longs, int *row);

#endif
