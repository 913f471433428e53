/* Tells which files use the quota. Any thread that holds no lock. */
#ifndef CONTENT_USAGE_H
#define CONTENT_USAGE_H

#include "core/shares.h"
#include "engine/content/content.h"

/* Adds the current files that this machine holds or wants; equal content counts
 * once. c may be NULL. */
void content_add_shares(struct content *c, struct shares *s);

#endif
