/* Reading a configuration: what the command line (options.c) leaves to the
 * other sources (sources.c). */
#ifndef IO_READING_H
#define IO_READING_H

#include "base/buf.h"
#include "io/settings/options.h"

#define GO_ON (-1) /* not an exit status */

struct row {
	const char *name, *value; /* --name value; NULL: takes none */
	int letter;               /* or one of OPT_ */
	int who;
	size_t flag; /* the bool in struct options that it sets, 0: none */
	const char *section, *key; /* that it sets, NULL: none */
	const char *text;          /* of --help */
};

/* A setting waits here until the file and the environment were read. */
struct setting {
	const struct row *row;
	const char *value;
};

struct reading {
	struct options *o;
	enum program program;
	const char *name;         /* of the program; NULL: the library */
	const char *command;      /* how it was called, or NULL */
	const char *path;         /* of -c, or NULL */
	const char *after_dashes; /* the argument after "--", or NULL */
	struct buf text;          /* of the file that was read */
	struct buf unit_text;     /* of a unit's .env file, */
	char **unit_envp;         /* and its variables; or NULL */
	struct setting *settings; /* room for argc of them */
	size_t setting_count;
	struct buf *why; /* takes what is wrong; NULL: stderr does */
	bool placed;     /* [control] directory was worked out */
};

/* Whatever stands in argv, it must not play with the terminal. */
void reading_add_word(struct buf *b, const char *text);
/* A line on stderr, or into r->why. Frees b. */
void reading_complain(const struct reading *r, struct buf *b);

/* Lays the file, the environment and the options over the defaults, and checks
 * the result. GO_ON, or how to exit: then it is said. */
int sources_load(struct reading *r, char *const *envp);
/* A config_setter for --print-config; ctx is the struct reading. */
void sources_setter(void *ctx, const char *setting, struct buf *out);

#endif
