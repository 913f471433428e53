/* The user's name, which a client states so that the daemon can log it. It
 * proves nothing. Any thread. */
#ifndef IO_USER_H
#define IO_USER_H

#include <stdbool.h>
#include <stddef.h>

#define USER_NAME_MAX 63

/* Returns whether the name is one word that needs no escapes in a frame or a
 * log. */
bool user_name_is_plain(const char *name, size_t n);
/* Looks up the name of the effective user, which may be slow. Gives the number
 * if there is no plain name. */
void user_name_look_up(char out[USER_NAME_MAX + 1]);

#endif
