/* The user's name, which a client states so that the daemon can log it. With
 * PrivateUsers, the daemon can tell only root and itself from other users. Any
 * thread. */
#ifndef IO_USER_H
#define IO_USER_H

#include <stdbool.h>
#include <stddef.h>

#define USER_NAME_MAX 63
#define USER_UNVERIFIED " unverified"

struct user_text {
	char s[USER_NAME_MAX + sizeof USER_UNVERIFIED];
};

/* Looks up the name of the effective user, which may be slow. Gives the number
 * if there is no plain name. For root under sudo, it is "root,sudo=NAME". */
void user_name_look_up(char out[USER_NAME_MAX + 1]);
/* Returns whether the client of a Unix socket is root or this process's user.
 */
bool user_is_owner(int fd);
/* Returns the log's text for the name that the client states; empty if that is
 * no plain word. */
struct user_text user_describe(int fd, const char *stated, size_t n);

#endif
