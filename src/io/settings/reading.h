/* Reading a configuration: what the command line (options.c) leaves to the
 * other sources (sources.c). */
#ifndef IO_READING_H
#define IO_READING_H

#include "base/buf.h"
#include "io/os/dropins.h"
#include "io/settings/tables.h"

#define GO_ON (-1) /* not an exit status */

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
	struct dropins dropins;   /* of that file */
	struct buf unit_text;     /* of a unit's .env file, */
	char **unit_envp;         /* and its variables; or NULL */
	struct setting *settings; /* room for argc of them */
	size_t setting_count;
	struct buf *why; /* takes what is wrong; NULL: stderr does */
	bool placed;     /* [control] directory was worked out */

	const struct task *task;
	uint64_t given;  /* a mask of options */
	char **operands; /* without the task's word and its option's value */
	int operand_count;
	bool upload_first;          /* that word precedes --applied */
	const struct task *by_word; /* the task given as a word, or NULL */
	bool full_help;             /* --help rather than -h */
	const char *after[ROWS];    /* the operand directly after each option */
	const struct row *lacks_value; /* the line ends before its value */
	int wrong_count;               /* of the options that getopt rejected */
	int wrong_code, wrong_option;  /* its result and optopt for the first */
	const char *wrong_word;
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

/* The command line, from the lowest file up. An int is GO_ON or an exit status.
 */

/* usage.c. A `why` or `warning` of NULL prints nothing. */
void usage_add_command(struct buf *b, const struct reading *r);
int usage_error(const struct reading *r, const char *before, const char *word,
		const char *after);
int topic_error(const struct reading *r, const char *topic, const char *why);
void usage_warning(const struct reading *r, const char *option,
		   const char *warning);

/* option_table.c */
const struct row *option_named(const char *name);
bool option_value_is_optional(const struct row *row);
uint64_t options_of(enum program program);
int option_take(struct reading *r, const struct row *row, const char *value);

/* tasks.c */
const struct task *task_named(const char *word);
/* Makes t the task if there is none yet, or if t takes the current one as an
 * option, as put takes --applied. */
void task_choose(struct reading *r, const struct task *t);
/* Returns the options to suggest and to complete. */
uint64_t task_offers(const struct reading *r);
/* Checks the options and operands, and completes r->o. */
int task_check(struct reading *r);

/* advice.c: the errors for an unknown option or task, and the warnings about a
 * valid line. */
int advise_on_option(const struct reading *r, const char *name);
int advise_on_word(const struct reading *r, const char *word);
void advise_on_doubts(const struct reading *r);

/* arguments.c: the first only fills in *r; the second also checks it. */
int arguments_scan(struct reading *r, int argc, char **argv);
int arguments_read(struct reading *r, int argc, char **argv);

/* help.c and complete.c append what is to be printed. */
void help_describe(struct buf *b, const struct reading *r);
void complete_describe(struct buf *b, struct reading *r, int argc, char **argv);

#endif
