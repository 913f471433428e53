/* Prints the meaning of each command line of stdin, whose arguments are
 * separated by tabs. It is built with the parser of a release, and with ours.
 */
#include "io/settings/reading.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define ARGUMENTS_MAX 64
#define NUMBER(f) print_number(#f, (uint64_t)o->f)
#define TEXT(f) print_text(#f, o->f)

static FILE *out;

static void print_number(const char *name, uint64_t n)
{
	if (n != 0)
		fprintf(out, " %s=%llu", name, (unsigned long long)n);
}

static void print_text(const char *name, const char *text)
{
	if (text != NULL)
		fprintf(out, " %s='%s'", name, text);
}

/* These replace the loading of the configuration, and print what it is given.
 */
void skip_defaults(struct config *c) __asm__("__wrap_config_init");
int print_sources(struct reading *r,
		  char *const *envp) __asm__("__wrap_sources_load");

void skip_defaults(struct config *c)
{
	(void)c;
}

int print_sources(struct reading *r, char *const *envp)
{
	(void)envp;
	print_text("path", r->path);
	for (size_t i = 0; i < r->setting_count; i++) {
		print_text("section", r->settings[i].row->section);
		print_text("key", r->settings[i].row->key);
		print_text("value", r->settings[i].value);
	}
	print_number("signs", r->o->to == NULL && options_publishes(r->o));
	return EXIT_CONFIG;
}

static void print_fields(const struct options *o)
{
	NUMBER(print_config), NUMBER(check), NUMBER(no_color), NUMBER(genkey);
	NUMBER(listen_given), NUMBER(log_dir_given), NUMBER(wait_given);
	NUMBER(send), NUMBER(receive), NUMBER(json), NUMBER(list), NUMBER(map);
	NUMBER(since_last), NUMBER(doctor), NUMBER(update), NUMBER(init);
	NUMBER(confirm), NUMBER(all), NUMBER(no_cancel), NUMBER(expect);
	NUMBER(batch), NUMBER(applied), NUMBER(members), NUMBER(follow);
	NUMBER(put), NUMBER(get), NUMBER(delete), NUMBER(values), NUMBER(trace);
	NUMBER(matching), NUMBER(verbatim), NUMBER(count), NUMBER(wait_ms);
	NUMBER(ttl_ms), NUMBER(ordered), NUMBER(publishes);
	TEXT(config_path), TEXT(name), TEXT(join), TEXT(setup_listen), TEXT(to);
	TEXT(forget), TEXT(query), TEXT(tags), TEXT(names), TEXT(fallback);
	TEXT(trace_id), TEXT(topics), TEXT(file);
	for (size_t i = 0; i < o->forget_count; i++)
		TEXT(forget_names[i]);
	for (int i = 0; i < o->message_count; i++)
		TEXT(messages[i]);
	for (int i = 0; i < o->word_count; i++)
		TEXT(words[i]);
}

int main(void)
{
	static struct options o;
	char line[1024];

	out = fdopen(dup(STDOUT_FILENO), "w");
	if (out == NULL || freopen("/dev/null", "w", stdout) == NULL)
		return 1;
	while (fgets(line, sizeof line, stdin) != NULL) {
		enum program program =
			*line == 'p' ? PROGRAM_PEER : PROGRAM_SEED;
		char *argv[ARGUMENTS_MAX + 1] = { 0 }, *rest = line;
		int argc = 0;

		line[strcspn(line, "\n")] = '\0';
		while (rest != NULL && argc < ARGUMENTS_MAX)
			argv[argc++] = strsep(&rest, "\t");
		if (options_read(&o, program, argc, argv, NULL) == EXIT_USAGE)
			fputs("refused", out);
		else if (o.help || o.version)
			fputs(o.help ? "help" : "version", out);
		else
			print_fields(&o);
		fputc('\n', out);
	}
	return fclose(out) != 0;
}
