#include "deploy/root/keeper/keystore.h"

#include "config/join_file.h"
#include "deploy/root/durable.h"
#include "deploy/root/place.h"
#include "deploy/root/run.h"
#include "io/os/clock.h"
#include "io/os/dropins.h"
#include "io/os/files.h"

#include <poll.h>
#include <pwd.h>
#include <sys/prctl.h>

#define NEXT_FILE NOTICE_FILE ".next"
#define LOCK_RETRY_MS 10
#define BESIDE(k, name) (trust_path_beside_config((k)->path, name).text)

/* The offsets of two byte-range locks in NOTICE_LOCK: one guards changes to the
 * files, and the running agent holds the other. */
enum { BYTE_OF_CHANGES, BYTE_OF_AGENT };

bool keystore_init(struct keystore *k, const char *config)
{
	k->lock_fd = -1;
	k->lock_wait_ms = 15000;
	/* Disable core dumps, which would contain the keys. */
	prctl(PR_SET_DUMPABLE, 0L, 0L, 0L, 0L);
	return trust_make_absolute(k->path, config, SYSTEM_CONFIG);
}

static struct hash hash_file_metadata(const struct keystore *k)
{
	const struct path beside[] = {
		trust_path_beside_config(k->path, NOTICE_FILE),
		trust_path_beside_config(k->path, NEXT_FILE),
		trust_path_beside_config(k->path, MACHINE_KEY_FILE),
		trust_path_beside_config(k->path, SIGNERS), trust_revoked_path()
	};
	const char *paths[] = { k->path,        k->key_path,    beside[0].text,
				beside[1].text, beside[2].text, beside[3].text,
				beside[4].text };
	int64_t marks[sizeof paths / sizeof *paths][3] = { 0 };
	struct stat st;

	for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
		if (stat(paths[i], &st) != 0)
			continue;
		marks[i][0] = (int64_t)st.st_ino ^ st.st_size << 32;
		marks[i][1] = st.st_ctim.tv_sec;
		marks[i][2] = st.st_ctim.tv_nsec;
	}
	marks[0][0] ^= dropins_fingerprint(k->path);
	return hash_of(marks, sizeof marks);
}

bool keystore_has_changed(const struct keystore *k)
{
	struct hash now = hash_file_metadata(k);

	return !crypto_equal(&now, &k->stamp);
}

/* Reads a secret without leaving a copy on the heap. */
static bool read_secret(const char *path, char *text, size_t size)
{
	int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	ssize_t n = fd >= 0 ? read(fd, text, size - 1) : -1;

	files_close(fd);
	text[n > 0 ? n : 0] = '\0';
	return n >= 0 || FAIL("%s: %m", path);
}

static bool load_secrets(struct keystore *k)
{
	struct path own = trust_path_beside_config(k->path, MACHINE_KEY_FILE);
	char text[KEYRING_TEXT_MAX + 1];
	const char *why = "";
	unsigned line;
	bool ok = read_secret(k->key_path, text, sizeof text) &&
		  (keyring_parse(text, strlen(text), &k->keys, &line, &why) ==
			   ERR_OK ||
		   FAIL("%s: %s", k->key_path, why));

	if (ok && (access(own.text, F_OK) == 0 || errno != ENOENT)) {
		ok = trust_check_path(own.text, false) &&
		     read_secret(own.text, text, sizeof text);
		machine_key_parse(ok ? text : "", &k->own);
	}
	crypto_wipe(text, sizeof text);
	return ok;
}

/* Reads the notice and the list of known machines. A damaged file is ignored,
 * so that the machine recovers by itself: the seeds supply the notice again,
 * and all machine keys count as newly seen. */
static void load_notice_and_known_keys(struct keystore *k)
{
	struct path notice = trust_path_beside_config(k->path, NOTICE_FILE);
	struct path known = trust_path_beside_config(k->path, KNOWN_FILE);
	SCOPED_BUF text = {};

	if (access(notice.text, F_OK) == 0 &&
	    !(trust_read(notice.text, NOTICE_MAX, &text) &&
	      notice_parse(buf_said(&text), &k->notice)))
		SAY("ignoring %s: %s", notice.text, error_text());
	buf_reset(&text);
	if (access(known.text, F_OK) == 0 &&
	    !trust_read(known.text, KNOWN_FILE_MAX, &text)) {
		SAY("ignoring %s: %s", known.text, error_text());
		buf_reset(&text);
	}
	if (!known_parse(buf_said(&text), &k->notice, &k->keys.v[0], &k->known))
		SAY("ignoring %s: it is damaged", known.text);
}

bool keystore_load(struct keystore *k)
{
	const char *key_file = k->config.security.key_file;
	struct config_fault fault;

	k->stamp = hash_file_metadata(k);
	keyring_wipe(&k->keys);
	crypto_wipe(&k->own, sizeof k->own);
	notice_free(&k->notice);
	key_list_free(&k->known.all);
	if (!trust_load_config(k->path, &k->config))
		return false;
	if (config_go_home(&k->config, getenv("HOME"), &fault) != ERR_OK)
		return FAIL("%s: %s", k->path, fault.why);
	if (*key_file == '\0')
		return FAIL("%s has no [security] key_file", k->path);
	if (!trust_make_absolute(k->key_path, key_file, "") ||
	    !load_secrets(k)) {
		keyring_wipe(&k->keys);
		return false;
	}
	load_notice_and_known_keys(k);
	return true;
}

/* Runs an fcntl lock command on one byte of the lock file. Returns the
 * resulting l_type, or -1 on error. The file stays open, because closing it
 * would release all of this process's locks on it. */
static int fcntl_lock_byte(struct keystore *k, int command, short type,
			   off_t byte)
{
	struct flock lock = { .l_type = type, .l_start = byte, .l_len = 1 };
	struct path path = trust_path_beside_config(k->path, NOTICE_LOCK);

	if (k->lock_fd < 0 && !trust_check_path(BESIDE(k, "."), false))
		return -1;
	if (k->lock_fd < 0)
		k->lock_fd =
			open(path.text,
			     O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (k->lock_fd >= 0 && fcntl(k->lock_fd, command, &lock) == 0)
		return lock.l_type;
	error_set("cannot lock %s: %s", path.text,
		  errno == EAGAIN ? "another process holds it"
				  : strerror(errno));
	return -1;
}

bool keystore_lock(struct keystore *k)
{
	int64_t deadline_ms = clock_ms() + k->lock_wait_ms;

	while (fcntl_lock_byte(k, F_SETLK, F_WRLCK, BYTE_OF_CHANGES) < 0) {
		if (k->lock_fd < 0 || clock_ms() >= deadline_ms)
			return false;
		poll(nullptr, 0, LOCK_RETRY_MS);
	}
	/* Completes keystore_save after a crash. */
	if ((access(BESIDE(k, NEXT_FILE), F_OK) != 0 ||
	     durable_rename(BESIDE(k, NEXT_FILE), BESIDE(k, NOTICE_FILE))) &&
	    keystore_load(k))
		return true;
	keystore_unlock(k);
	return false;
}

void keystore_unlock(struct keystore *k)
{
	fcntl_lock_byte(k, F_SETLK, F_UNLCK, BYTE_OF_CHANGES);
}

bool keystore_take_agent_lock(struct keystore *k)
{
	return fcntl_lock_byte(k, F_SETLK, F_WRLCK, BYTE_OF_AGENT) >= 0;
}

bool keystore_is_agent_running(struct keystore *k)
{
	return fcntl_lock_byte(k, F_GETLK, F_WRLCK, BYTE_OF_AGENT) == F_WRLCK;
}

bool keystore_verify(const struct keystore *k, const char *text,
		     struct key_notice *out)
{
	struct signed_text s = { text, notice_signature(text), NOTICE_NAMESPACE,
				 NOTICE_IDENTITY, .purpose = "everything" };
	struct path scratch =
		trust_path_beside_config(k->path, NOTICE_FILE ".signature");
	char signer[SIGNER_MAX];
	bool ok = (s.signature != nullptr || FAIL("it ends in no signature")) &&
		  trust_verify_signature(&s, k->path, scratch.text, signer);

	return ok && notice_parse(text, out);
}

/* Returns an owner and mode that let the local seed read a file that root
 * writes. The seed runs as the key file's owner or, with LoadCredential=, as
 * the user "seedpeer". */
static struct rights seed_readable_rights(const struct keystore *k)
{
	const struct passwd *user;
	struct stat st;

	if (geteuid() != 0 || stat(k->key_path, &st) != 0)
		return *OWN_RIGHTS(0600);
	user = st.st_uid != 0                        ? getpwuid(st.st_uid)
	       : strcmp(k->path, SYSTEM_CONFIG) == 0 ? getpwnam("seedpeer")
						     : nullptr;
	return (struct rights){ 0, user != nullptr ? user->pw_gid : st.st_gid,
				0640 };
}

/* The notice is on the disk before the seed can see it. Otherwise a power loss
 * could erase the only copy after some machines have taken its key. */
bool keystore_save(const struct keystore *k, const struct key_notice *n)
{
	return durable_write(BESIDE(k, NEXT_FILE),
			     &(struct buf){ n->text, .len = strlen(n->text) },
			     seed_readable_rights(k)) &&
	       durable_rename(BESIDE(k, NEXT_FILE), BESIDE(k, NOTICE_FILE));
}

/* Writes the network keys to `path`: in the key file's format if that is
 * k->key_path, and otherwise as a join file. */
static bool write_key(const struct keystore *k, const struct keyring *keys,
		      const char *path)
{
	SCOPED_BUF text = {};
	bool ok;

	/* Reserve all space now, because a realloc would leave key copies on
	 * the heap. */
	buf_reserve(&text, JOIN_FILE_MAX);
	if (path == k->key_path)
		join_format_keys(keys, "", &text);
	else
		join_format(&k->config, keys, nullptr, &text);
	ok = durable_replace(path, &text);
	crypto_wipe(text.data, text.len);
	return ok;
}

/* Installs the notice's network key if the current key is revoked. The key file
 * is written after the join file, so that a crash in between repeats both. */
static bool install_key_from_notice(struct keystore *k,
				    const struct key_notice *n)
{
	struct keyring keys = { .n = 1 };
	struct path join = trust_path_beside_config(k->path, "join");
	/* 3 more bytes for a byte order mark. */
	char magic[sizeof JOIN_MAGIC + 3];
	bool ok;

	if (!notice_revokes(n, &k->notice, &k->keys))
		return true;
	/* Accept a notice without a key for this machine only if it lists the
	 * revoked key itself. Otherwise that key would later be mistaken for
	 * one that was installed by hand. */
	if (!notice_decrypt_key(n, &k->own, &keys.v[0]))
		return notice_revokes(n, nullptr, &k->keys) ||
		       FAIL("it has no key for this machine");
	if (read_secret(join.text, magic, sizeof magic) &&
	    strstr(magic, JOIN_MAGIC) != nullptr &&
	    !write_key(k, &keys, join.text))
		SAY("%s", error_text());
	ok = write_key(k, &keys, k->key_path);
	keyring_wipe(&keys);
	if (ok)
		SAY("installed the network key of notice %" PRIu64,
		    n->head.serial);
	return ok;
}

bool keystore_install(struct keystore *k)
{
	return install_key_from_notice(k, &k->notice) && keystore_load(k);
}

/* The key is installed before the notice is saved, because the previous notice
 * may be the only evidence that the old key is revoked. After a crash in
 * between, the seeds supply the notice again. */
bool keystore_apply_notice(struct keystore *k, const char *text,
			   uint64_t serial)
{
	struct key_notice n = { 0 };
	bool ok = keystore_lock(k);

	if (ok) {
		ok = (serial > 0 && serial <= k->notice.head.serial) ||
		     (keystore_verify(k, text, &n) &&
		      notice_may_replace(&n, &k->notice, &k->keys) &&
		      install_key_from_notice(k, &n) && keystore_save(k, &n) &&
		      keystore_load(k));
		keystore_unlock(k);
	}
	notice_free(&n);
	return ok ||
	       FAIL("not taking notice %" PRIu64 ": %s", serial, error_text());
}

static bool generate_machine_key(struct keystore *k)
{
	struct path fresh = trust_path_beside_config(
		k->path, MACHINE_KEY_FILE DURABLE_SUFFIX);
	char *name = k->config.peer.about.name, output[ERROR_MAX];
	char *argv[] = { "ssh-keygen", "-qted25519", "-N",       "",     "-C",
			 name,         "-f",         fresh.text, nullptr };
	bool ok;

	unlink(fresh.text);
	ok = (run_program(argv, nullptr, 0, KEYGEN_TIMEOUT_MS, output) ||
	      FAIL("cannot create %s: %s", fresh.text, error_text())) &&
	     place_sync_path(fresh.text) &&
	     durable_rename(fresh.text, BESIDE(k, MACHINE_KEY_FILE));
	unlink(BESIDE(k, MACHINE_KEY_FILE DURABLE_SUFFIX ".pub"));
	return ok && keystore_load(k) &&
	       (strcmp(k->own.name, name) == 0 ||
		FAIL("cannot read the key that ssh-keygen has written"));
}

/* machine-key.pub is rewritten from the private key whenever the two differ. */
bool keystore_renew_machine_key(struct keystore *k, const char *daemon_name)
{
	const char *name = k->config.peer.about.name;
	struct path path =
		trust_path_beside_config(k->path, MACHINE_KEY_FILE ".pub");
	SCOPED_BUF old = {}, text = {};
	bool ok = true;

	if (*k->own.name == '\0' ||
	    (strcmp(k->own.name, name) != 0 &&
	     strcmp(daemon_name, name) == 0) ||
	    (notice_distributes_key(&k->notice, &k->keys.v[0]) &&
	     notice_excludes(&k->notice, k->own.public_key)))
		ok = generate_machine_key(k);
	buf_fmt(&text, "ssh-ed25519 %s %s\n", k->own.public_key, k->own.name);
	if (ok && (!trust_read(path.text, MACHINE_KEY_MAX, &old) ||
		   strcmp(buf_said(&old), buf_said(&text)) != 0))
		ok = durable_write(path.text, &text, *OWN_RIGHTS(0644));
	return ok;
}

bool keystore_save_known(const struct keystore *k)
{
	SCOPED_BUF text = {};

	known_format(&k->known, &k->keys.v[0], &text);
	return durable_write(BESIDE(k, KNOWN_FILE), &text, *OWN_RIGHTS(0644));
}
