/* The one table of keys, and the forms of their values.
 *
 * Everything a configuration can say is a row here; reading, setting, checking
 * and printing are loops over it. Numbers are kept as 64 bits: durations in
 * ms, sizes in bytes, choices as the index of their word. Constant, pure.
 */
#ifndef CONFIG_TABLE_H
#define CONFIG_TABLE_H

#include "base/buf.h"
#include "config/config.h"

#define CONFIG_SEEDS_SECTION "seeds"
#define CONFIG_COMMENT_CURE                                       \
	"an inline comment begins with a space and ';', or with " \
	"a '#' between two spaces"

enum config_kind {
	KIND_TEXT,      /* a path; min: 1 for a command, max: 1 when it may be
			 * empty */
	KIND_NAME,      /* of a network, or empty */
	KIND_HOSTS,     /* names of hosts, with blanks between them; or empty */
	KIND_TOPICS,    /* a filter of base/topic.h; min: 1 for keys, 2 files */
	KIND_PEER_NAME, /* these two: base/about.h */
	KIND_TAGS,
	KIND_HOSTPORT, /* min: the smallest port; max: 1 when it may be empty */
	KIND_DURATION,
	KIND_SIZE,
	KIND_COUNT,
	KIND_BOOL,
	KIND_CHOICE,
};

struct config_key {
	const char *section, *name;
	enum config_kind kind;
	size_t offset, size; /* of the field in struct config */
	uint64_t min, max;
	bool off; /* 0 is allowed though below min: it turns the thing off */
	const char *const *words; /* of a choice, NULL behind the last; of a
				     duration, the name of 0 */
	const char *preset; /* the built-in default, as a person writes it */
	const char *text;   /* what it is for */
};

struct config_retired_key {
	const char *section, *name;
	/* The key that takes its value; both NULL if the value is ignored. */
	const char *new_section, *new_name;
};

struct config_section {
	const char *name, *text;
};

extern const struct config_key config_keys[];
extern const size_t config_key_count;
extern const struct config_section config_sections[];
extern const size_t config_section_count;

/* In capitals, too. The name as the table has it; NULL: there is none. */
const char *config_section_find(const char *name);
bool config_is_seeds(const char *section);
bool config_is_queries(const char *section);
/* config_set for [queries]; an empty value removes the entry. */
enum err config_query_set(struct config *c, const char *name, const char *value,
			  const char **why);
const struct config_key *config_key_find(const char *section, const char *name);

/* Returns the row of a retired key, or NULL. */
const struct config_retired_key *config_retired_find(const char *section,
						     const char *name);
/* Returns the warning about k, in the scratch of c; "" if c is quiet. */
const char *config_retired_warning(struct config *c,
				   const struct config_retired_key *k);

/* The key that somebody meant who wrote another name, section or variable;
 * NULL: none is near. */
const struct config_key *config_key_near(const char *section, const char *name);
const struct config_key *config_key_near_variable(const char *variable);
const char *config_section_near(const char *name);

/* Is the field a text, which ends with a NUL? */
bool config_is_text(const struct config_key *k);
bool config_is_command(const struct config_key *k);
/* Writes the field of k in c; ERR_OK or why not, and then c is unchanged. */
enum err MUST_CHECK config_value_read(const struct config_key *k,
				      struct config *c, const char *text);
/* In the largest unit that is exact; config_value_read takes it back. */
void config_value_print(const struct config_key *k, const struct config *c,
			struct buf *out);
/* "10ms to 1h", "yes or no"; and with a noun in front for a sentence. */
void config_value_range(const struct config_key *k, struct buf *out);
void config_value_form(const struct config_key *k, struct buf *out);

/* "host:port" as we accept it: numeric addresses, which become canonical, and
 * names of letters, digits, '.', '-' and '_'. */
enum err MUST_CHECK config_hostport(const char *text, bool allow_zero,
				    char host[HOST_MAX], uint16_t *port);
/* What is wrong with a text that config_hostport refused, and the cure; "": no
 * more than that it is no HOST:PORT. */
const char *config_hostport_cure(const char *text);
/* The same for a value that config_value_read refused. */
const char *config_value_cure(const struct config_key *k, const char *text);

#endif
