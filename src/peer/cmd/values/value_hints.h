/* Hints on stderr for likely mistakes in the commands for values. None changes
 * what a command does. */
#ifndef PEER_CMD_VALUE_HINTS_H
#define PEER_CMD_VALUE_HINTS_H

#include "io/settings/options.h"
#include "wire/record.h"

/* Names the patterns that match no key although keys begin with them. It asks
 * the daemon, with this user's permissions, unless one of the records in
 * `known` matches. */
void hint_prefixes(const struct options *o, const char *filter,
		   struct bytes known);
/* Prints the key of the file with this name, if there is one. A list of values
 * passes ">", to say that it omits files. */
void hint_files(const struct options *o, const char *name);
/* Warns if the value of --put is - or @FILE. */
void hint_literal_value(const struct options *o);
/* Warns about the first written key that resembles an owned key but is not
 * one. */
void hint_not_owned(const struct record *v, size_t n);
/* Warns if some of the deleted keys belong to deployments. */
void hint_deleted_deployments(const struct record *v, size_t n);
/* Returns whether stdin is an export of Consul or etcd, and then prints the
 * command that converts it. `line` is the first line; more of stdin may be
 * read. */
bool hint_foreign_export(const struct options *o, const char *line);

#endif
