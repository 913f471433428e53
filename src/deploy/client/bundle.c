#include "deploy/client/bundle.h"

#include "deploy/disk/archive.h"
#include "io/os/clock.h"
#include "io/os/files.h"

#include <spawn.h>
#include <sys/wait.h>

static FILE *temporary(void)
{
	const char *folder = getenv("TMPDIR");

	return archive_temporary(
		folder != NULL && *folder != '\0' ? folder : "/var/tmp");
}

/* Appends to the release, up to the end of its signature. */
static bool read_release(struct release *r, FILE *in)
{
	char *end = r->text + strlen(r->text);

	for (int c; end < r->text + RELEASE_MAX && (c = getc(in)) > 0;) {
		*end++ = (char)c;
		*end = '\0';
		if (c == '\n' && strstr(r->text, SIGNATURE_END) != NULL)
			return release_parse(r);
	}
	return FAIL("expected a signed release of up to %d bytes", RELEASE_MAX);
}

static bool read_target(struct release *r, const char *path, struct buf *out)
{
	const char *rest = basename(path);
	struct buf text = { 0 };
	bool ok;

	if (!target_name(&rest, r->name) || strcmp(rest, ".target") != 0)
		return FAIL("%s: expected NAME.target, where NAME has up to %d "
			    "of a-z, 0-9 and -",
			    path, TARGET_NAME_MAX);
	if (files_read_path(path, TARGET_MAX, &text) == ERR_SYSTEM ||
	    buf_text(&text) == NULL)
		ok = FAIL("%m");
	else
		ok = target_encode(&r->target, text.data, text.len, out) &&
		     (buf_text(out) != NULL || FAIL("%m")) &&
		     (target_parse(&r->target, out->data, out->len) ||
		      FAIL("is too large; use lowercase keys, and # for "
			   "comments"));
	buf_free(&text);
	return ok || FAIL("%s: %s", path, error_text());
}

static bool pack_source(struct bundle *b, const char *source)
{
	char root[PATH_MAX];

	if (realpath(source, root) == NULL)
		return FAIL("%s: %m", source);
	return archive_pack(root, b->content, &b->release.content);
}

bool bundle_load(struct bundle *b, const struct arguments *a)
{
	struct release *r = &b->release;
	struct buf target = { 0 };
	bool ok;

	*b = (struct bundle){ .content = temporary() };
	if (b->content == NULL)
		return false;
	if (strcmp(a->operands[0], "-") == 0)
		return (read_release(r, stdin) &&
			archive_copy(stdin, b->content, &r->content)) ||
		       FAIL("invalid bundle: %s", error_text());
	ok = read_target(r, a->operands[0], &target) &&
	     (a->remove || pack_source(b, a->operands[1]));
	/* Pushes that start together can read the same microsecond, and would
	 * share their keys. */
	r->serial = (uint64_t)(clock_wall_ms() * 1000 + getpid() % 1000);
	ok = ok && release_compose(r, target.data);
	buf_free(&target);
	return ok;
}

/* Runs ssh-keygen in this session, where it can ask for a passphrase. */
static bool run_keygen(const char *key, int in, int out)
{
	char *argv[] = { "ssh-keygen",        "-q", "-Ysign",    "-n",
			 SIGNATURE_NAMESPACE, "-f", (char *)key, NULL };
	posix_spawn_file_actions_t streams;
	int error, status;
	pid_t pid;

	posix_spawn_file_actions_init(&streams);
	posix_spawn_file_actions_adddup2(&streams, in, STDIN_FILENO);
	posix_spawn_file_actions_adddup2(&streams, out, STDOUT_FILENO);
	error = posix_spawnp(&pid, argv[0], &streams, NULL, argv, environ);
	posix_spawn_file_actions_destroy(&streams);
	if (error != 0)
		return FAIL("cannot run ssh-keygen: %s", strerror(error));
	return (waitpid(pid, &status, 0) == pid && status == 0) ||
	       FAIL("ssh-keygen cannot sign with %s", key);
}

bool bundle_sign(struct bundle *b, const char *key)
{
	struct release *r = &b->release;
	FILE *file = temporary();
	bool ok;

	if (file == NULL)
		return false;
	/* ssh-keygen reads the file to its end, and appends the signature. */
	ok = ((fputs(r->text, file) >= 0 && fflush(file) == 0 &&
	       lseek(fileno(file), 0, SEEK_SET) == 0) ||
	      FAIL("cannot write: %m")) &&
	     run_keygen(key, fileno(file), fileno(file));
	rewind(file);
	*r->text = '\0';
	ok = ok && read_release(r, file);
	fclose(file);
	return ok;
}

int command_bundle(const struct arguments *a)
{
	static struct bundle b;

	if (isatty(STDOUT_FILENO)) {
		SAY("a bundle is binary; redirect it to a file or a pipe");
		return EXIT_USAGE;
	}
	if (!bundle_load(&b, a) || !bundle_sign(&b, a->key))
		return EXIT_WITH(EXIT_USAGE);
	fputs(b.release.text, stdout);
	rewind(b.content);
	return archive_copy(b.content, stdout, &b.release.content)
		       ? EXIT_DONE
		       : EXIT_WITH(EXIT_FAILED);
}
