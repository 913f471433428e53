/* Decides whether an identity may use a machine's name (R33). The file of
 * reserved names decides on the names that it lists, and the seeds' holders on
 * all others. Any thread. */
#ifndef ROSTER_NAME_CHECK_H
#define ROSTER_NAME_CHECK_H

#include "io/transport/holders.h"

/* `key` is the identity that a connection has proven, or "". The reason for
 * NAME_UNPROVEN is appended to `why`, unless that is NULL. */
enum name_claim name_check(struct holders *h, const char *name, const char *key,
			   struct buf *why);
/* The same, but the file only overrules a refusal by the holders. So even a
 * faulty file refuses nothing that the seeds allow. */
enum name_claim name_check_holder(struct holders *h, const char *name,
				  const char *key, struct buf *why);

#endif
