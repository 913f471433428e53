/* Values with edges (R35): private keys, changes of role, and how each table
 * must end.
 *
 * With --edges, two of four keys belong to a place behind the servers: one is
 * meant for it, and one is its agent's. A place changes its role by a restart
 * with its disk. The seeds remember an edge once its table has been complete.
 */
#ifndef SIM_EDGE_VALUES_H
#define SIM_EDGE_VALUES_H

#include "base/buf.h"

struct sim;
struct image;

/* Appends the key's name and returns true, if the key belongs to a place. */
bool edge_values_name_key(const struct sim *s, uint32_t key, struct buf *out);
/* Returns false if the peer is an edge, and the key is private to another. */
bool edge_values_may_have(const struct sim *s, uint32_t peer, uint32_t key);
/* Returns false if the peer is an edge, and the key is not its agent's. */
bool edge_values_may_write(const struct sim *s, uint32_t peer, uint32_t key);

/* Gives a new daemon's table the role that it had on that disk. */
void edge_values_restore_role(struct sim *s, uint32_t peer,
			      const struct image *disk);
/* Tells a daemon that has just started of the edges that the seeds remember. */
void edge_values_started(struct sim *s, uint32_t peer);
/* Erases an edge's private keys of others, as its values thread does. */
void edge_values_erase(struct sim *s, uint32_t peer);
/* Declares one table complete, if all those of full members wait for that. */
void edge_values_declare_complete(struct sim *s);
/* Returns NULL, or what is wrong with an edge's table, given the write that
 * each key has on the full members. */
const char *edge_values_find_lack(const struct sim *s, uint32_t peer,
				  const uint32_t *best);

#endif
