/* Keeps a seed's list file current, on a thread of its own so that a slow disk
 * delays nothing else. */
#ifndef SEED_SAVER_H
#define SEED_SAVER_H

#include "core/registry/registry.h"
#include "core/tables/machine_list.h"
#include "io/os/thread.h"
#include "seed/list_file.h"

/* All of these must outlive the saver. */
struct saver_options {
	struct list_file *file, *machines_file, *forgotten_file;
	struct mutex *mu; /* guards the lists */
	const struct registry *candidates, *listed;
	const struct machine_list *machines, *forgotten;
};

struct saver;

/* ERR_NOMEM, ERR_SYSTEM. */
enum err MUST_CHECK saver_start(struct saver **out,
				const struct saver_options *o);
/* Saves the last changes and frees it. Accepts NULL. */
void saver_close(struct saver *s);

#endif
