#include "deploy/root/installer/signers.h"

#include "base/revocation.h"
#include "base/typed.h"
#include "deploy/root/durable.h"
#include "deploy/root/place.h"
#include "deploy/root/run.h"
#include "deploy/root/trust.h"
#include "io/os/files.h"

#define PREPARED REVOKED ".next"
/* The first line of REVOKED names the release that has written it. */
#define REVOKED_HEAD "# seedpeer-revoked-signers 1 %s %" PRIu64 "\n"

/* Appends a line of the signers file to `list`. Fails if the line is malformed,
 * or ssh-keygen cannot read its key. */
static bool append_signer_line(struct buf *list, const char *line, size_t n,
			       bool bare)
{
	int key = release_find_key(line);
	char *argv[] = { "ssh-keygen", "-lf", "-", nullptr }, output[ERROR_MAX];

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
	if (typed_has_bare_cr(rest, text->len))
		return FAIL("%s " TYPED_BARE_CR, path);
	if (strlen(rest) != text->len)
		return FAIL("%s is not UTF-8 text", path);
	for (unsigned number = 1; rest != nullptr; number++) {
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
	SCOPED_BUF text = {};

	return read_keys(path, bare, &text, list);
}

bool signers_check(const char *config, const char *replaced)
{
	struct path path = trust_path_beside_config(config, SIGNERS);
	SCOPED_BUF list = {};
	char real[PATH_MAX];
	bool ok = realpath(path.text, real) == nullptr ||
		  !paths_overlap(real, replaced) ||
		  signers_read(path.text, false, &list);

	return ok || FAIL("signature: %s", error_text());
}

/* Finds the signers file that the attempt has replaced, which the swap has left
 * in the staging folder. Returns false if it has replaced none. That includes a
 * file that `keep` protects: it may be an older copy, which must lift no
 * revocation. */
static bool find_replaced_list(const char *signers,
			       const struct target_state *r, char old[PATH_MAX])
{
	struct place p = place_of(r);
	char real[PATH_MAX];
	const char *below = real;

	return realpath(signers, real) != nullptr &&
	       text_skip(&below, p.path) && (*below == '\0' || *below == '/') &&
	       text_format(old, PATH_MAX, "%s%s", p.staged, below) &&
	       tree_stat(old).st_mode != 0;
}

bool signers_prepare_revocations(struct records *all, const char *config,
				 const struct target_state *r)
{
	struct path path = trust_path_beside_config(config, SIGNERS);
	SCOPED_BUF revoked = {}, before = {}, after = {}, next = {};
	char old[PATH_MAX];
	bool ok;

	if (!find_replaced_list(path.text, r, old))
		return true;
	/* The previous release's list may still wait for its rename. */
	if (!signers_commit_revocations(all, r))
		return FAIL("agent: %s", error_text());
	/* A relative link leads nowhere from the staging folder. */
	ok = (files_read_path(old, SIGNERS_MAX, &before) == ERR_OK ||
	      errno == ENOENT || FAIL("%s: %m", old)) &&
	     trust_read(path.text, SIGNERS_MAX, &after) &&
	     trust_read_revoked(&revoked);
	typed_unmark(before.data, before.len);
	buf_fmt(&next, REVOKED_HEAD, r->name, r->attempt.release.serial);
	revocation_update(buf_said(&revoked), buf_said(&before),
			  buf_said(&after), &next);
	ok = ok &&
	     ((next.len <= SIGNERS_MAX && !next.failed) ||
	      FAIL("%s/" REVOKED " is full", all->folder)) &&
	     (state_write(all->state, PREPARED, next.data, next.len) ==
		      ERR_OK ||
	      FAIL("cannot write %s/" PREPARED ": %m", all->folder));
	return ok || FAIL("agent: %s", error_text());
}

bool signers_commit_revocations(struct records *all,
				const struct target_state *r)
{
	char head[sizeof REVOKED_HEAD + TARGET_NAME_MAX + DECIMAL_MAX];
	SCOPED_BUF text = {};
	bool ok;

	FORMAT(head, REVOKED_HEAD, r->name, r->installed.release.serial);
	ok = state_read(all->state, PREPARED, SIGNERS_MAX, &text) != ERR_OK ||
	     !text_skip(&(const char *){ buf_said(&text) }, head) ||
	     durable_rename(state_path(all->state, PREPARED),
			    trust_revoked_path().text);
	if (!ok)
		SAY("%s", error_text());
	return ok;
}
