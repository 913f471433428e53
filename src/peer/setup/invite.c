#include "peer/setup/invite.h"

#include "base/commands.h"
#include "base/path.h"
#include "base/revocation.h"
#include "base/typed.h"
#include "config/join_file.h"
#include "io/os/complain.h"
#include "io/os/files.h"
#include "io/os/modes.h"
#include "io/settings/service_user.h"
#include "io/transport/keys.h"

#include <errno.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

/* Leaves room in a join file for the seeds, the keys and the prefixes. */
constexpr size_t INVITED_SIGNERS_MAX = JOIN_FILE_MAX / 2;

static bool refuse(struct buf *why, const char *reason)
{
	buf_str(why, reason);
	return false;
}

/* An edge may write the records of its name, so it must not get a server's. */
static bool check_name(const struct config *c, const char *name,
		       struct buf *why)
{
	if (*c->security.key_file == '\0')
		return refuse(why, "edges need a network key, and [security] "
				   "key_file is not set");
	if (strcasecmp(name, c->peer.about.name) == 0)
		return refuse(why, "that is the name of this machine");
	for (size_t i = 0; i < c->seed_count; i++)
		if (strcasecmp(name, c->seeds[i].host) == 0)
			return refuse(why, "that is the host of a seed, which "
					   "needs the network key");
	return true;
}

static const char *describe(enum err e)
{
	if (e == ERR_TOO_LONG)
		return "is too long for an invitation";
	if (e != ERR_SYSTEM)
		return err_text(e);
	return errno == EACCES ? "cannot be read; run this as root"
			       : strerror(errno);
}

/* Reads the signers beside the configuration, if there are any. They decide who
 * gets root on the edge, so no other user may be able to change them. */
static bool read_signers(const char *config, struct buf *out, struct buf *why)
{
	SCOPED_BUF path = {};
	const char *fault = nullptr;
	struct stat st;
	enum err e;

	if (config == nullptr)
		return true;
	buf_add(&path, config, (size_t)(path_name(config) - config));
	buf_str(&path, JOIN_SIGNERS_FILE);
	if (stat(buf_said(&path), &st) != 0 && errno == ENOENT)
		return true;
	e = files_read_path(buf_said(&path), INVITED_SIGNERS_MAX, out);
	if (e != ERR_OK)
		fault = describe(e);
	else if ((st.st_uid != 0 && st.st_uid != geteuid()) ||
		 (modes_judged(&st) & 022) != 0)
		fault = "another user can change it";
	return fault == nullptr ||
	       files_explain(why, buf_said(&path), fault) == ERR_OK;
}

/* Only root can read the signers, and only their owner the keys. So root
 * becomes the daemon's user, who has another name without the package. */
static bool become_key_owner(const struct options *o)
{
	struct stat st;

	if (service_user_has_key(o))
		return service_user_become() < 0;
	if (geteuid() != 0 || stat(o->config.security.key_file, &st) != 0 ||
	    st.st_uid == 0 ||
	    (setgid(st.st_gid) == 0 && setuid(st.st_uid) == 0))
		return true;
	complain("peer: cannot switch to the key file's owner: %s\n",
		 strerror(errno));
	return false;
}

/* An older copy of the signers may have lines that the agent here ignores. A
 * new edge would trust them, because it has no list of revoked lines. */
static bool drop_revoked(struct buf *signers, struct buf *why)
{
	static const char path[] = SYSTEM_STATE "/" REVOKED;
	SCOPED_BUF revoked = {}, rest = {};
	enum err e;

	/* A folder that this user cannot enter is another user's agent's. */
	if (signers->len == 0 ||
	    (access(path, F_OK) != 0 && (errno == ENOENT || errno == EACCES)))
		return true;
	e = files_read_path(path, SIGNERS_MAX, &revoked);
	if (e != ERR_OK)
		return files_explain(why, path, describe(e)) == ERR_OK;
	typed_unmark(signers->data, signers->len);
	revocation_filter(buf_said(signers), buf_said(&revoked), &rest);
	if (signers->failed || revoked.failed || rest.failed)
		return refuse(why, err_text(ERR_NOMEM));
	buf_reset(signers);
	buf_add(signers, rest.data, rest.len);
	return true;
}

static bool derive_keys(const struct config *c, const char *name,
			struct keyring *keys, struct buf *why)
{
	if (keys_read(c->security.key_file, keys, why) != ERR_OK)
		return false;
	if (key_is_edge(&keys->v[0]))
		return refuse(why, "this machine is an edge; run " PEER_COMMAND
				   " invite on a server");
	for (size_t i = 0; i < keys->n; i++)
		keys->v[i] = key_for_edge(&keys->v[i], name);
	return true;
}

/* Bypasses stdio, whose buffer would keep a copy of the keys. */
static int print_invitation(const struct config *c, const struct keyring *keys,
			    const struct buf *signers)
{
	SCOPED_BUF text = {};
	bool ok;

	/* A realloc would leave a copy of the keys too. */
	buf_reserve(&text, JOIN_FILE_MAX);
	join_format(c, keys, signers, &text);
	errno = ENOMEM;
	ok = !text.failed &&
	     files_write_all(STDOUT_FILENO, text.data, text.len);
	if (!ok)
		complain("peer: cannot write the invitation: %s\n",
			 strerror(errno));
	crypto_wipe(text.data, text.len);
	return ok ? EXIT_DONE : EXIT_OUTPUT;
}

int invite_run(const struct options *o)
{
	const struct config *c = &o->config;
	const char *name = o->words[0];
	SCOPED_BUF signers = {}, why = {};
	struct keyring keys = {};
	int status = EXIT_CONFIG;
	bool ok = check_name(c, name, &why) &&
		  read_signers(o->config_path, &signers, &why) &&
		  drop_revoked(&signers, &why);

	if (ok && !become_key_owner(o))
		return EXIT_FAILED;
	if (ok && derive_keys(c, name, &keys, &why))
		status = print_invitation(c, &keys, &signers);
	else
		complain("peer: %s\n", buf_said(&why));
	keyring_wipe(&keys);
	return status;
}
