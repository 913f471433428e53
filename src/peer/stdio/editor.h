/* The line that is being typed at the prompt: arrow keys, history, completion
 * of commands, lines of any length. By libedit; where that or the terminal
 * cannot do it there is none, and the terminal's own line must do. The thread
 * that opened it. */
#ifndef PEER_STDIO_EDITOR_H
#define PEER_STDIO_EDITOR_H

#include "io/admin/prompt.h"

struct editor;

struct editor_options {
	int in_fd, out_fd; /* a terminal, both */
	const char *prompt;
	const struct prompt_command *commands; /* to complete */
	/* The next byte that was typed, waiting for it; -1: no more. */
	int (*next)(void *ctx);
	/* Shows text, and returns in the end also when the terminal takes
	 * nothing. */
	void (*print)(void *ctx, const char *text, size_t n);
	void *ctx;
};

/* NULL: there is none. */
struct editor *editor_open(const struct editor_options *o);
/* Shows the prompt, and waits for a line: without its newline, valid until the
 * next call. NULL: no more, or Ctrl-D. */
const char *editor_line(struct editor *e, size_t *n);
/* Inside of `next`: somebody else may have used the terminal, or its window has
 * another size. Repairs what that did to the line. */
void editor_look(struct editor *e);
/* Inside of `next`: prints whole lines, and redraws the typed line below. */
void editor_print_above(struct editor *e, const char *lines);
void editor_close(struct editor *e);

#endif
