/* Decodes the body on each line of stdin, and prints "ok" or why it is refused.
 * It compiles with the sources of every release. */
#include "wire/codec.h"

#include <stdio.h>
#include <stdlib.h>

int main(void)
{
	char *line = NULL;
	size_t room = 0;

	for (ssize_t n; (n = getline(&line, &room, stdin) - 1) > 0;) {
		const char *why = "too long";
		struct message m = { 0 };

		if ((size_t)n <= FRAME_BODY_MAX &&
		    codec_decode(line, (size_t)n, &m, &why) == ERR_OK)
			why = "ok";
		puts(why);
		message_clear(&m);
	}
	free(line);
	return 0;
}
