/* A word on stderr that never hangs: a full pipe or a stopped terminal costs
 * the word, not the program. Any thread; waits COMPLAIN_WAIT_MS at most, and
 * not at all while nobody reads. */
#ifndef IO_COMPLAIN_H
#define IO_COMPLAIN_H

#include "base/buf.h"

#define COMPLAIN_WAIT_MS 100
#define COMPLAIN_MAX 512 /* longer words are cut, the newline stays */

void complain(const char *fmt, ...) PRINTF_LIKE(1, 2);
/* Prints each line of *text after the program's name, and frees *text. */
void complain_lines(const char *program, struct buf *text);
/* Prints *text as it is, unless it has failed, and frees it. */
void complain_buf(struct buf *text);
/* Under systemd stderr is the journal, to which "<3>" in front of a line says
 * how grave it is (3: an error). complain does it by itself. */
bool complain_to_journal(void);
/* "<3>", or "" when stderr is something else. */
const char *complain_mark(void);
/* Bytes of any length, to any descriptor, as patiently. Returns how many were
 * written. */
size_t complain_bytes(int fd, const char *p, size_t n);

#endif
