#include "deploy/root/signers.h"

#include "base/typed.h"
#include "deploy/root/run.h"
#include "deploy/root/trust.h"
#include "io/os/files.h"

/* Appends a line of the signers file to `list`. Fails if the line is malformed,
 * or ssh-keygen cannot read its key. */
static bool append_signer_line(struct buf *list, const char *line, size_t n,
			       bool bare)
{
	int key = release_find_key(line);
	char *argv[] = { "ssh-keygen", "-lf", "-", NULL }, output[ERROR_MAX];

	if (key < 0 || (bare && release_has_wildcard_authority(line)))
		return FAIL("expected one public key, as in id_ed25519.pub, "
			    "alone or after * or NAME/SHA256; "
			    "cert-authority needs the latter");
	if (key == 0 && !bare)
		return FAIL("put * or NAME/SHA256 before the key");
	buf_fmt(list, "%s%.*s\n", key > 0 ? "" : "* ", (int)n, line);
	return run_program(argv, line + key, n - (size_t)key, KEYGEN_TIMEOUT_MS,
			   output);
}

static bool read_keys(const char *path, bool bare, struct buf *text,
		      struct buf *list)
{
	enum err e =
		files_read_path(path, SIGNERS_MAX / (bare ? 2U : 1U), text);
	char *rest = allocated((char *)buf_text(text));

	if (e != ERR_OK)
		return e == ERR_SYSTEM ? FAIL("%s: %m", path)
				       : FAIL("%s: %s", path, err_text(e));
	if (typed_is_utf16(rest, text->len))
		return FAIL("%s " TYPED_UTF16, path);
	if (strlen(rest) != text->len)
		return FAIL("%s is not UTF-8 text", path);
	for (unsigned number = 1; rest != NULL; number++) {
		const char *line = strsep(&rest, "\n");
		size_t n = strlen(line);

		typed_trim(&line, &n);
		if (n > 0 && *line != '#' &&
		    !append_signer_line(list, line, n, bare))
			return FAIL("%s: line %u: %s", path, number,
				    error_text());
	}
	return (list->len > 0 && !list->failed) || FAIL("%s has no key", path);
}

bool signers_read(const char *path, bool bare, struct buf *list)
{
	struct buf text = { 0 };
	bool ok = read_keys(path, bare, &text, list);

	buf_free(&text);
	return ok;
}

bool signers_check(const char *config, const char *replaced)
{
	struct path path = trust_path_beside_config(config, SIGNERS);
	struct buf list = { 0 };
	char real[PATH_MAX];
	bool ok = realpath(path.text, real) == NULL ||
		  !paths_overlap(real, replaced) ||
		  signers_read(path.text, false, &list);

	buf_free(&list);
	return ok || FAIL("signature: %s", error_text());
}
