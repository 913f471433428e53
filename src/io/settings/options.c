#include "io/settings/options.h"

#include "base/keyring.h"
#include "io/os/files.h"
#include "io/settings/places.h"
#include "io/settings/reading.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *name_of(enum program program)
{
	return program == PROGRAM_PEER ? "peer" : "seed";
}

static int print_out(const char *program, struct buf *b)
{
	const char *text = buf_text(b);
	bool good = text != NULL && fwrite(text, 1, b->len, stdout) == b->len &&
		    fflush(stdout) == 0;

	if (!good)
		fprintf(stderr, "%s: cannot write to stdout: %s\n", program,
			strerror(text != NULL ? errno : ENOMEM));
	buf_free(b);
	return good ? EXIT_DONE : EXIT_OUTPUT;
}

static int print_new_key(const struct reading *r)
{
	char key[KEY_TEXT + 1];
	struct buf b = { 0 };

	if (crypto_init() != ERR_OK) {
		fprintf(stderr, "%s: no source of random numbers\n", r->name);
		return EXIT_FAILED;
	}
	keyring_generate(key);
	buf_fmt(&b, "%s\n", key);
	crypto_wipe(key, sizeof key);
	return print_out(r->name, &b);
}

/* Reads the drop-ins again, because root has become the service's user by now. */
int options_print_check(const struct options *o)
{
	const char *path = o->config_path;
	size_t n = o->config.seed_count;
	struct dropins d = { 0 };
	struct buf b = { 0 };

	if (path != NULL && !dropins_read(&d, path, &b) &&
	    places_is_system(path)) {
		fprintf(stderr, "%s\n", buf_said(&b));
		dropins_free(&d);
		buf_free(&b);
		return EXIT_CONFIG;
	}
	buf_reset(&b);
	reading_add_word(&b, path != NULL ? path : "no file");
	buf_fmt(&b, ": ok, %zu seed%s\n", n, n == 1 ? "" : "s");
	for (size_t i = 0; i < d.count; i++)
		(void)files_explain(&b, buf_said(&d.paths[i]), "ok\n");
	dropins_free(&d);
	return print_out(name_of(o->invocation.program), &b);
}

/* --init and --join write the configuration instead of loading it. */
static int take_setup(const struct reading *r)
{
	if (r->setting_count > 0) /* they accept no other setting */
		r->o->setup_listen = r->settings[r->setting_count - 1].value;
	r->o->config_path = r->path;
	return GO_ON;
}

static int run(struct reading *r, int argc, char **argv, char *const *envp)
{
	struct buf b = { 0 };
	int status;

	if (argc > 2 && strcmp(argv[1], "--complete") == 0) {
		r->o->help = true;
		complete_describe(&b, r, argc - 1, argv + 1);
		return print_out(r->name, &b);
	}
	status = arguments_read(r, argc, argv);
	if (status != GO_ON)
		return status;
	if (r->o->help) {
		help_describe(&b, r);
		return print_out(r->name, &b);
	}
	if (r->o->version) {
		buf_fmt(&b, "%s (Seed and Peer) %s\n", r->name,
			SEEDPEER_VERSION);
		return print_out(r->name, &b);
	}
	if (r->o->init || r->o->join != NULL)
		return take_setup(r);
	if (r->o->genkey)
		return print_new_key(r);
	status = sources_load(r, envp);
	if (status != GO_ON || !r->o->print_config)
		return status;
	config_print(&r->o->config, sources_setter, r, &b);
	return print_out(r->name, &b);
}

/* argv[0], if it ends in the name of the program: anything can stand there. */
static const char *command_of(const char *name, const char *typed)
{
	size_t n = typed != NULL ? strlen(typed) : 0, k = strlen(name);

	return n >= k && strcmp(typed + n - k, name) == 0 ? typed : NULL;
}

/* What both ways to read begin and end with. */
static enum err reading_begin(struct reading *r, const struct invocation *how)
{
	struct options *o = r->o;

	*o = (struct options){ .wait_ms = PROFILE_WAIT_MS, .invocation = *how };
	config_init(&o->config);
	r->task = &task_rows[TASK_DAEMON];
	r->program = how->program;
	r->name = name_of(how->program);
	r->command = command_of(r->name, how->argv[0]);
	r->settings = calloc((size_t)how->argc + 1, sizeof r->settings[0]);
	return r->settings != NULL ? ERR_OK : ERR_NOMEM;
}

static void reading_end(struct reading *r)
{
	buf_free(&r->text);
	dropins_free(&r->dropins);
	buf_free(&r->unit_text);
	free((void *)r->unit_envp);
	free(r->settings);
}

int options_read(struct options *o, enum program program, int argc, char **argv,
		 char *const *envp)
{
	struct invocation how = { program, argc, argv, envp };
	struct reading r = { .o = o };
	int status = EXIT_FAILED;

	if (reading_begin(&r, &how) == ERR_OK)
		status = run(&r, argc, argv, envp);
	else
		fprintf(stderr, "%s: %s\n", r.name, err_text(ERR_NOMEM));
	reading_end(&r);
	return status;
}

/* The file that was read must still be there: without it this would be quite
 * another configuration. */
enum err options_read_again(struct options *o, const struct options *first,
			    struct buf *why)
{
	const struct invocation *how = &first->invocation;
	struct reading r = { .o = o, .why = why };
	enum err e = reading_begin(&r, how);

	if (e == ERR_OK && arguments_read(&r, how->argc, how->argv) != GO_ON)
		e = ERR_SYNTAX;
	if (first->config_path != NULL)
		r.path = first->config_path;
	if (e == ERR_OK && sources_load(&r, how->envp) != GO_ON)
		e = ERR_SYNTAX;
	reading_end(&r);
	return e;
}

enum err options_read_settings(struct options *o, const char *path,
			       const struct buf *settings, char *const *envp,
			       struct buf *why)
{
	static char *no_words[] = { NULL };
	struct invocation how = { PROGRAM_PEER, 0, no_words, envp };
	struct reading r = { .o = o, .path = path, .why = why };
	const char *text = settings->data;
	enum err e;

	for (size_t i = 0; i < settings->len; i++)
		how.argc += text[i] == '\0';
	e = reading_begin(&r, &how);
	r.name = NULL;
	for (int i = 0; e == ERR_OK && i < how.argc; i++) {
		(void)option_take(&r, &option_rows[OPT_SET], text);
		text += strlen(text) + 1;
	}
	if (e == ERR_OK && sources_load(&r, envp) != GO_ON)
		e = ERR_SYNTAX;
	reading_end(&r);
	o->invocation = (struct invocation){ PROGRAM_PEER, .argv = no_words };
	return e;
}
