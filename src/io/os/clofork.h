/* Close-on-fork, which Linux lacks. Without it a child of the library's host
 * keeps ports, connections and file locks alive. Marking does nothing unless
 * is_guest(). Any thread; errno is preserved. */
#ifndef IO_CLOFORK_H
#define IO_CLOFORK_H

#include <stdbool.h>
#include <sys/socket.h>

/* Installs the fork handlers; call it once. False when out of memory. */
bool clofork_init(void);
/* Returns fd, which may be -1. Without memory it stays unmarked. A marked
 * descriptor must be closed by clofork_close, files_close or sock_close. */
int clofork_mark(int fd);
/* Returns a marked close-on-exec stream socket, or -1 with errno. */
int clofork_socket(int domain);
int clofork_datagram(int domain); /* likewise, a datagram socket */
/* As accept, but marks the socket. Only one thread may accept on a listener. */
int clofork_accept(int listener, struct sockaddr *from, socklen_t *len);
void clofork_close(int fd); /* marked or not; -1 is fine */

#endif
