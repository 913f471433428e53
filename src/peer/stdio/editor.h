/* Line editing at the prompt, with libedit: arrow keys, history, completion of
 * commands, and lines of any length. Without libedit or a capable terminal
 * there is no editor, and the prompt reads plain lines. Only for the thread
 * that opened it. */
#ifndef PEER_STDIO_EDITOR_H
#define PEER_STDIO_EDITOR_H

#include "io/admin/prompt.h"

struct editor;

struct editor_options {
	int in_fd, out_fd; /* both must be terminals */
	const char *prompt;
	/* The commands that Tab completes. */
	const struct prompt_command *commands;
	/* Waits for the next typed byte; returns -1 at the end of input. */
	int (*next)(void *ctx);
	/* Prints text. It must return even if the terminal accepts no
	 * output. */
	void (*print)(void *ctx, const char *text, size_t n);
	void *ctx;
};

/* Returns NULL if line editing is not available. */
struct editor *editor_open(const struct editor_options *o);
/* Shows the prompt, and waits for a line. Returns it without its newline, valid
 * until the next call, or NULL at the end of input or Ctrl-D. */
const char *editor_line(struct editor *e, size_t *n);
/* Redraws the line if the window was resized, or if another program has changed
 * the terminal's mode. Call it only from the callback editor_options.next. */
void editor_look(struct editor *e);
/* Prints whole lines, and redraws the line being typed below them. Call it only
 * from the callback editor_options.next. */
void editor_print_above(struct editor *e, const char *lines);
void editor_close(struct editor *e);

#endif
