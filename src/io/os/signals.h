/* The signals of a daemon: blocked before any thread exists, read by main.
 *
 * SIGINT and SIGTERM ask it to end, SIGHUP to reopen its log, SIGUSR1 to write
 * its status there; SIGPIPE and SIGXFSZ are ignored, and SIGCHLD is not,
 * whoever started us. Children that others left to this process, as the first
 * of a container gets them, are reaped. Main thread only, which starts no
 * program itself.
 */
#ifndef IO_SIGNALS_H
#define IO_SIGNALS_H

enum signal_wish { WISH_NOTHING, WISH_END, WISH_REOPEN, WISH_STATUS };

/* First of all in main. A program that was started with a standard stream
 * closed would get a socket or a log as its stdin or stdout; reading and
 * writing what was closed still fails. And SIGINT and SIGTERM end also the
 * first process of a container. */
void signals_begin(void);
/* Keeps SIGHUP and SIGUSR1 pending during a start that may wait. */
void signals_defer(void);
/* Blocks them and returns a descriptor that is readable when one came, or -1
 * with errno. */
int signals_block(void);
/* What the signal that came wants. Does not block if the descriptor is
 * readable. */
enum signal_wish signals_read(int fd);
/* From now on SIGINT or SIGTERM end the process at once. */
void signals_let_kill(void);

#endif
