/* The parsers of deploy. Each gets the whole input: as a target, an offered
 * release, a result, a record, a signer and content. Content is unpacked in a
 * temporary directory, which it must not leave. */
#include "fuzz.h"

#include "base/utf8.h"
#include "deploy/disk/archive.h"
#include "deploy/pure/record.h"

static char directory[PATH_MAX], root[PATH_MAX];

static void remove_directory(void)
{
	rmdir(directory);
}

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	char name[] = "/tmp/fuzz-deploy-XXXXXX";

	(void)argc;
	(void)argv;
	assert_non_null(realpath(allocated(mkdtemp(name)), directory));
	FORMAT(root, "%s/root", directory);
	return atexit(remove_directory);
}

static void check_target(const struct target *t)
{
	assert_true(*t->path == '/' && strstr(t->path, "/../") == NULL);
	assert_null(about_tags_fault(t->tags));
	assert_in_range(t->timeout_ms, 1, DURATION_MAX_MS);
}

/* Checks that the signed bytes alone determine the release. */
static void try_offer(const char *text)
{
	static struct release r, cut;
	char signer[SIGNER_MAX] = "";
	const char *trial;

	if (!release_parse_offer(&r, "app.7", text, &trial))
		return;
	check_target(&r.target);
	signature_signer(r.text + r.signed_bytes, text, signer);
	assert_true(utf8_valid(signer, strlen(signer)));
	FORMAT(cut.text, "%.*s", (int)r.signed_bytes, r.text);
	assert_true(release_parse(&cut));
	assert_string_equal(cut.version, r.version);
	assert_memory_equal(cut.target.steps, r.target.steps,
			    sizeof r.target.steps);
}

/* Checks that what was decoded can be stored and read again. */
static void try_record(const char *text)
{
	static struct record r;
	char *once, *twice;

	if (!record_decode(&r, text) && !result_decode(&r.result, text))
		return;
	r.result.serial = r.installed.release.serial;
	once = record_encode(&r);
	assert_true(record_decode(&r, once));
	twice = record_encode(&r);
	assert_string_equal(once, twice);
	free(once);
	free(twice);
}

static bool check_node(void *ctx, const struct tree_node *node)
{
	char path[PATH_MAX], real[PATH_MAX];

	(void)ctx;
	FORMAT(path, "%s/%s", directory, node->path);
	if (node->depth > 0 && realpath(path, real) != NULL)
		assert_true(strlen(real) >= strlen(root) &&
			    paths_overlap(real, root));
	assert_true(S_ISLNK(node->stat.st_mode) ||
		    (node->stat.st_mode & 07022) == 0);
	return true;
}

static void try_content(char *bytes, size_t size)
{
	FILE *in = allocated(fmemopen(bytes, size, "r"));

	archive_unpack(in, root, false);
	fclose(in);
	assert_true(tree_walk(directory,
			      (struct tree_visitor){ .visit = check_node }));
	assert_true(tree_remove(root));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = allocated(calloc(size + 1, 1));
	static struct target target;

	if (size > 0) {
		memcpy(text, data, size);
		if (target_parse(&target, (const char *)data, size))
			check_target(&target);
		try_offer(text);
		try_record(text);
	}
	if (strstr(text, " AAAA") != NULL) /* compiling the pattern is slow */
		assert_true(release_find_key(text) < (int)strlen(text));
	if (strlen(text) < size) /* an entry has a NUL */
		try_content(text, size);
	assert_true(utf8_valid(error_text(), strlen(error_text())));
	assert_null(strpbrk(error_text(), "\033\r\n"));
	free(text);
	return 0;
}
