/* `deploy refresh`: takes a new network key before the daemons start, so that
 * they do not link to a machine that was excluded in the meantime. */
#include "deploy/command.h"
#include "deploy/root/child.h"
#include "deploy/root/fetch.h"

#include <sys/stat.h>

static bool take(void *store, const char *text, uint64_t serial)
{
	if (!keystore_take(store, text, serial))
		SAY("%s", error_text());
	return true;
}

int command_refresh(const struct arguments *a)
{
	static struct keystore store;
	struct keystore *k = &store;
	struct fetcher f = { k, a->user, take, .ctx = k };

	umask(022);
	if (!keystore_init(k, a->config) || !keystore_lock(k) ||
	    !keystore_install(k))
		return EXIT_WITH(EXIT_FAILED);
	keystore_unlock(k);
	f.user = f.user != NULL ? f.user : child_default_user(k->path);
	fetch_all(&f, k->notice.head.serial);
	if (!notice_is_up_to_date(&k->notice, &k->keys, f.claimed))
		return EXIT_WITH(EXIT_FAILED);
	if (!f.answered) {
		SAY("no seed answers");
		return EXIT_UNREACHABLE;
	}
	if (k->notice.text == NULL || notice_brings(&k->notice, &k->keys.v[0]))
		return EXIT_DONE;
	SAY("the key in %s is not that of the notice; unless it is newer, copy "
	    "the file from a working machine",
	    k->key_path);
	return EXIT_FAILED;
}
