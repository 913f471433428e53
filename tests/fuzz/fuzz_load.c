/* The whole load of a configuration, and its reload, as the seed, the peer and
 * the library do it: files, environment, options and derived settings.
 *
 * Form feeds cut the input into steps. The first byte of a step says what it
 * does with the rest:
 *
 *   F U S V   write ./config.ini, the user's file, the system's, or a unit's
 *   f u s v   remove that file
 *   E A       set the environment, or the arguments; one on each line
 *   D P L     start a seed, a peer or the library
 *   R         reload the seed or the peer
 *
 * The files exist only in memory.
 */
#include "fuzz.h"

#include "io/os/clock.h"
#include "io/settings/options.h"
#include "io/settings/reload.h"

#include <errno.h>
#include <glob.h>
#include <stdio_ext.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define WORDS_MAX 16
#define STEPS_MAX 24
#define UNIT_FILE "/etc/seedpeer/peer-a.env"

static const char *const paths[] = { OPTIONS_FILE,
				     "/h/.config/seedpeer/config.ini",
				     OPTIONS_FILE_SYSTEM, UNIT_FILE };
static const char *const fixed[] = { "peer.listen", "peer.state_dir",
				     "overlay.max_candidates", "seeds.a",
				     NULL };
static const char *const foreign[][4] = {
	[PROGRAM_SEED] = { "peer", "gossip", "queries", NULL },
	[PROGRAM_PEER] = { "seed", NULL },
};

/* What the steps have set up. Texts point into a copy of the input. */
static struct world {
	struct tape files[COUNT_OF(paths)]; /* p is NULL: there is none */
	char *arguments[WORDS_MAX + 1], *variables[WORDS_MAX + 1];
	char *argv[WORDS_MAX + 2], *envp[WORDS_MAX + 1]; /* at the start */
	bool active, guest, running;
	unsigned log_lines;
	struct reload reload;
} world;

static struct options options;
static int captured_fd, stdout_fd;

/* --- in place of the operating system ----------------------------------- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*): --wrap needs them */
int __wrap_open(const char *path, int flags, ...);
int __wrap___open_2(const char *path, int flags);
int __real_stat(const char *path, struct stat *st);
int __wrap_stat(const char *path, struct stat *st);
int __wrap_access(const char *path, int mode);
ssize_t __wrap_readlink(const char *path, const char *target, size_t size);
int __wrap_glob(const char *pattern, int flags, void *on_error, glob_t *found);
void __wrap_globfree(glob_t *found);
bool __wrap_is_guest(void);

static const struct tape *find_file(const char *path)
{
	for (size_t i = 0; i < COUNT_OF(paths); i++)
		if (strcmp(path, paths[i]) == 0 && world.files[i].p != NULL)
			return &world.files[i];
	errno = ENOENT;
	return NULL;
}

int __wrap_open(const char *path, int flags, ...)
{
	const struct tape *file = find_file(path);
	int fd = file != NULL ? memfd_create("file", 0) : -1;

	(void)flags;
	if (file != NULL)
		assert_int_equal(pwrite(fd, file->p, file->n, 0), file->n);
	return fd;
}

int __wrap___open_2(const char *path, int flags) /* _FORTIFY_SOURCE */
{
	return __wrap_open(path, flags);
}

int __wrap_stat(const char *path, struct stat *st)
{
	const struct tape *file = find_file(path);

	if (!world.active) /* libFuzzer looks at its corpus */
		return __real_stat(path, st);
	if (file == NULL)
		return -1;
	*st = (struct stat){ .st_ino = (ino_t)(file - world.files) };
	return 0;
}

int __wrap_access(const char *path, int mode)
{
	(void)mode;
	return strcmp(path, ".") == 0 || find_file(path) != NULL ? 0 : -1;
}

ssize_t __wrap_readlink(const char *path, const char *target, size_t size)
{
	(void)path, (void)target, (void)size;
	return -1;
}

/* A pattern with a wildcard finds the file twice, as if there were several. */
int __wrap_glob(const char *pattern, int flags, void *on_error, glob_t *found)
{
	static char *names[] = { UNIT_FILE, UNIT_FILE };

	(void)flags, (void)on_error;
	found->gl_pathv = names;
	if (find_file(UNIT_FILE) != NULL)
		found->gl_pathc = strstr(pattern, "seed-*") != NULL ? 2 : 1;
	return 0;
}

void __wrap_globfree(glob_t *found)
{
	(void)found;
}

bool __wrap_is_guest(void)
{
	return world.guest;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */

int64_t clock_ms(void)
{
	return 0;
}

int clock_left(int64_t then_ms)
{
	return then_ms > 0 ? (int)then_ms : 0;
}

void log_event(struct log *l, enum log_level level, enum log_kind kind,
	       enum log_way way, const char *what, const struct addr *who,
	       const char *fmt, ...)
{
	va_list args;

	(void)l, (void)level, (void)kind, (void)way, (void)what, (void)who;
	va_start(args, fmt);
	assert_true(vsnprintf(NULL, 0, fmt, args) > 0);
	va_end(args);
	world.log_lines++;
}

/* The programs' stderr stays in the stream's buffer and is discarded, so that
 * the descriptor is free for the sanitizers. */
int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	static char buffer[1 << 20];

	(void)argc, (void)argv;
	captured_fd = memfd_create("stdout", 0);
	stdout_fd = dup(STDOUT_FILENO);
	return setvbuf(stderr, buffer, _IOFBF, sizeof buffer);
}

/* --- the steps ---------------------------------------------------------- */

static void stop(void)
{
	if (world.running)
		reload_end(&world.reload);
	world.running = false;
}

/* Checks that the output of --print-config is a valid file. */
static void check_printed(void)
{
	static char text[1 << 18];
	static struct config again;
	ssize_t n = pread(captured_fd, text, sizeof text, 0);
	struct buf message = { 0 };

	assert_in_range(n, 1, sizeof text - 1);
	config_init(&again);
	if (config_read(&again, "printed", text, (size_t)n, &message) != ERR_OK)
		fail_msg("%s", buf_said(&message));
	buf_free(&message);
}

/* Calls options_read, and checks that a refusal comes with a message. */
static int read_options(enum program program, int argc)
{
	bool complained;
	int status;

	assert_int_equal(fflush(NULL), 0);
	assert_int_equal(ftruncate(captured_fd, 0), 0);
	assert_int_equal(lseek(captured_fd, 0, SEEK_SET), 0);
	dup2(captured_fd, STDOUT_FILENO);
	status = options_read(&options, program, argc, world.argv, world.envp);
	dup2(stdout_fd, STDOUT_FILENO);
	complained = __fpending(stderr) > 0;
	__fpurge(stderr);
	if (status > 0) {
		assert_true(status == EXIT_USAGE || status == EXIT_CONFIG);
		assert_true(complained);
	}
	return status;
}

static void start_program(enum program program)
{
	const struct options *o = &options;
	int argc = 1, status;

	stop();
	world.argv[0] = program == PROGRAM_SEED ? "seed" : "peer";
	memcpy(world.argv + 1, world.arguments, sizeof world.arguments);
	memcpy(world.envp, world.variables, sizeof world.envp);
	while (world.argv[argc] != NULL)
		argc++;
	status = read_options(program, argc);
	if (status == 0 && !o->help && !o->version && !o->genkey)
		check_printed();
	if (status >= 0 || o->check || o->doctor || o->to != NULL || o->init ||
	    o->join != NULL)
		return;
	assert_ptr_equal(options_profile(o).config, &o->config);
	reload_init(&world.reload, o, fixed, foreign[program]);
	world.running = true;
}

/* The arguments are the library's settings. */
static void start_library(void)
{
	struct buf settings = { 0 }, why = { 0 };
	struct profile profile;
	struct config *c;

	for (char **word = world.arguments; *word != NULL; word++)
		buf_add(&settings, *word, strlen(*word) + 1);
	world.guest = true;
	if (profile_read(&profile, &c, NULL, &settings, world.variables,
			 &why) == ERR_OK)
		assert_int_not_equal(c->seed_count, 0);
	else
		assert_int_not_equal(why.len, 0);
	world.guest = false;
	profile_free(&profile);
	buf_free(&settings);
	buf_free(&why);
}

/* Every reload is logged, and leaves a valid configuration in force. */
static void reload(void)
{
	static struct config now;
	const struct config *before = world.reload.now, *next;
	struct config_fault fault;

	if (!world.running)
		return;
	world.log_lines = 0;
	next = reload_read(&world.reload, NULL);
	assert_int_not_equal(world.log_lines, 0);
	assert_ptr_equal(world.reload.now, next != NULL ? next : before);
	now = *world.reload.now;
	assert_int_equal(options_check(&options, &now, &fault), ERR_OK);
	assert_string_equal(now.peer.listen, options.config.peer.listen);
	assert_string_equal(now.log.directory, options.config.log.directory);
}

static void split_lines(char *text, char *words[WORDS_MAX + 1])
{
	size_t n = 0;

	while (n < WORDS_MAX && text != NULL && *text != '\0')
		words[n++] = strsep(&text, "\n");
	words[n] = NULL;
}

static void step(char kind, char *text, size_t n)
{
	for (size_t i = 0; i < COUNT_OF(paths); i++)
		if (kind == "FUSV"[i])
			world.files[i] = (struct tape){ (uint8_t *)text, n };
		else if (kind == "fusv"[i])
			world.files[i].p = NULL;
	if (kind == 'E' || kind == 'A')
		split_lines(text,
			    kind == 'E' ? world.variables : world.arguments);
	else if (kind == 'D' || kind == 'P')
		start_program(kind == 'D' ? PROGRAM_SEED : PROGRAM_PEER);
	else if (kind == 'L')
		start_library();
	else if (kind == 'R')
		reload();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *copy = malloc(size + 1);
	size_t at = 0;

	assert_non_null(copy);
	memcpy(copy, data, size);
	world = (struct world){ .active = true };
	for (int i = 0; i < STEPS_MAX && at < size; i++) {
		const char *cut = memchr(copy + at, '\f', size - at);
		size_t end = cut != NULL ? (size_t)(cut - copy) : size;

		copy[end] = '\0';
		if (end > at)
			step(copy[at], copy + at + 1, end - at - 1);
		at = end + 1;
	}
	stop();
	world.active = false;
	free(copy);
	return 0;
}
