#include "client/trust.h"

#include "io/control.h"
#include "io/keys.h"
#include "io/unix_socket.h"

#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define NO_KEY "the daemon runs without a key"

/* The owner of a directory that hides the file stands in for that of the file.
 */
static uid_t owner_of(const char *path)
{
	char copy[CONFIG_TEXT_MAX], *at = strcpy(copy, path);
	struct stat st;

	for (; stat(at, &st) != 0; at = dirname(at))
		if (strchr(at + 1, '/') == NULL)
			return 0;
	return st.st_uid;
}

/* Only root creates entries in /run, so the owner of a service's directory
 * there is root's choice. That service may get its key as a credential, and a
 * client may have a copy of the key: then no key file names the daemon's user.
 */
static bool owns_service_directory(uid_t uid, const char *path)
{
	char *real = realpath(path, NULL);
	struct stat st, run;
	bool owns = real != NULL && stat(real, &st) == 0 && st.st_uid == uid &&
		    strcmp(dirname(real), "/run") == 0 &&
		    stat("/run", &run) == 0 && run.st_uid == 0 &&
		    ((st.st_mode | run.st_mode) & (S_IWGRP | S_IWOTH)) == 0;

	free(real);
	return owns;
}

const char *trust_owner(const struct config *c, int fd)
{
	socklen_t size = sizeof(struct ucred);
	struct ucred peer;

	if (*c->security.key_file == '\0' ||
	    (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
	     (peer.uid == 0 || peer.uid == geteuid() ||
	      peer.uid == owner_of(c->security.key_file) ||
	      owns_service_directory(peer.uid, c->control.directory))))
		return NULL;
	return "the daemon belongs to neither root, this user nor the owner of "
	       "the key file";
}

bool trust_lacks_key(const struct config *c)
{
	const char *path = c->security.key_file;
	struct buf why = { 0 };
	struct keyring ring;
	bool lacks;

	if (*path == '\0' || access(path, R_OK) != 0)
		return *path != '\0';
	/* Any other fault of the file is a configuration error. */
	lacks = owner_of(path) != geteuid() &&
		keys_read(path, &ring, &why) != ERR_OK;
	keyring_wipe(&ring);
	buf_free(&why);
	return lacks;
}

/* ids: any text that names the daemon's keys. */
static const char *compare(const struct config *c, const void *ids, size_t n)
{
	struct key_id own[KEYRING_MAX];
	size_t count = keys_peek(c->security.key_file, own);

	for (size_t i = 0; i < count; i++) {
		char text[KEY_ID_TEXT + 1];

		key_id_format(&own[i], text);
		if (memmem(ids, n, text, KEY_ID_TEXT) != NULL)
			return NULL;
	}
	return count > 0 ? "the daemon has another key" : NULL;
}

/* The status of 0.2.0 names the keys of the links, so there may be none. */
static const char *judge_status(const struct config *c, const char *status)
{
	const char *keys = strstr(status, "\"keys\":{\"");

	if (*status != '\0' && strstr(status, "\"security\":\"keyed\"") == NULL)
		return NO_KEY;
	if (keys != NULL)
		return compare(c, keys, strcspn(keys, "}"));
	return trust_lacks_key(c) ? NULL : "the daemon's key is unknown";
}

const char *trust_keys(const struct config *c, const struct msg_peer_reply *m,
		       const char *name)
{
	struct buf answer = { 0 };
	const char *fault;
	int status = 0;
	char *path;

	if (*c->security.key_file == '\0')
		return NULL;
	if (m->keys.at != NULL)
		return m->keys.n > 0 ? compare(c, m->keys.at, m->keys.n)
				     : NO_KEY;
	path = unix_socket_path(c->control.directory, "peer", name);
	if (path == NULL ||
	    control_call(path, "status", NULL, &status, &answer) != ERR_OK ||
	    buf_text(&answer) == NULL)
		buf_reset(&answer);
	fault = judge_status(c, answer.len > 0 ? answer.data : "");
	buf_free(&answer);
	free(path);
	return fault;
}
