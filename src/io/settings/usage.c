/* Prints errors and warnings about the command line. */
#include "io/settings/reading.h"

#include <stdio.h>
#include <string.h>

/* Appends the program's name as it was invoked, so that a hint also works for
 * an installed program, whose path and prefix differ. */
void usage_add_command(struct buf *b, const struct reading *r)
{
	if (r->command != NULL)
		reading_add_word(b, r->command);
	else
		buf_fmt(b, "bin/%s", r->name);
}

int usage_error(const struct reading *r, const char *before, const char *word,
		const char *after)
{
	struct buf b = { 0 };

	buf_fmt(&b, "%s: %s", r->name, before);
	reading_add_word(&b, word);
	buf_fmt(&b, "%s\nTry '", after);
	usage_add_command(&b, r);
	if (r->program == PROGRAM_SEED)
		buf_str(&b, " --help'.");
	else
		buf_fmt(&b, " help%s%s'.", *r->task->name != '\0' ? " " : "",
			r->task->name);
	reading_complain(r, &b);
	return EXIT_USAGE;
}

int topic_error(const struct reading *r, const char *topic, const char *why)
{
	char shown[48], after[128];

	if (why == NULL)
		return GO_ON;
	snprintf(shown, sizeof shown, "%.40s%s", topic,
		 strlen(topic) > 40 ? "..." : "");
	snprintf(after, sizeof after, "': %s", why);
	return usage_error(r, "--topic '", shown, after);
}

void usage_warning(const struct reading *r, const char *option,
		   const char *warning)
{
	struct buf b = { 0 };

	if (warning == NULL)
		return;
	buf_fmt(&b, "%s: warning: %s: %s", r->name, option, warning);
	reading_complain(r, &b);
}
