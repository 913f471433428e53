/* Gives glibc's getopt_long the habits of musl's: it moves an option before the
 * operands at once, and counts a letter's missing value as a word. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <getopt.h>
#include <stdio.h>
#include <string.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int getopt_long(int argc, char *const *argv, const char *letters,
		const struct option *longs, int *row)
{
	__typeof__(getopt_long) *real = dlsym(RTLD_NEXT, "getopt_long");
	char **words = (char **)argv, in_order[256];
	int first = optind > 0 ? optind : 1, at = first, code;

	if (*letters != '+' && *letters != '-') {
		snprintf(in_order, sizeof in_order, "+%s", letters);
		letters = in_order;
		if (optind == 0)
			real(1, argv, letters, longs, row);
		while (at < argc && (argv[at][0] != '-' || argv[at][1] == '\0'))
			at++;
		if (at >= argc)
			return -1;
		optind = at;
	}
	if (optind > argc)
		return -1;
	code = real(argc, argv, letters, longs, row);
	if (code == ':' && optind == argc && argv[optind - 1][1] != '-')
		optind++;
	for (; at < optind; at++, first++) {
		char *word = words[at];

		memmove(words + first + 1, words + first,
			(size_t)(at - first) * sizeof *words);
		words[first] = word;
	}
	optind = first;
	return code;
}
