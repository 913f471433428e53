/* The figures of a daemon, told once and printed in two ways: as the JSON
 * object of `status`, and as metrics in the text format of Prometheus (0.0.4).
 *
 * A daemon has a function that tells its figures one after the other. Any
 * thread.
 */
#ifndef IO_FIGURES_H
#define IO_FIGURES_H

#include "base/buf.h"

enum figure_type { FIGURE_COUNTER, FIGURE_GAUGE };

/* key: in the status; a time in ms ends with _ms, and its metric is in seconds.
 * name: without "seedpeer_" in front and "_total" behind. */
struct figure {
	const char *key; /* NULL behind the last */
	enum figure_type type;
	const char *name, *help;
	uint64_t value;
};
#define COUNTER(key, name, help, value)                \
	{                                              \
		key, FIGURE_COUNTER, name, help, value \
	}
#define GAUGE(key, name, help, value)                \
	{                                            \
		key, FIGURE_GAUGE, name, help, value \
	}

struct figures {
	struct buf *out;
	bool metrics;
	struct figure group; /* that was opened last, */
	const char *label;   /* what its parts are, */
	bool has_parts;      /* and whether one was told */
};

typedef void figures_teller(void *ctx, struct figures *f);

void figures_print(figures_teller *tell, void *ctx, bool metrics,
		   struct buf *out);

void figures_add(struct figures *f, const struct figure *all);
/* Numbers of one kind: an object in the status, samples with a label in the
 * metrics. */
void figures_open(struct figures *f, const struct figure *group,
		  const char *label);
void figures_part(struct figures *f, const char *key, uint64_t value);
void figures_close(struct figures *f);
/* What is no number is in the status alone. */
void figures_text(struct figures *f, const char *key, const char *text);
void figures_truth(struct figures *f, const char *key, bool truth);

/* What this process uses, as the kernel counts it. */
uint64_t figures_threads(void);
uint64_t figures_fds(void);

#endif
