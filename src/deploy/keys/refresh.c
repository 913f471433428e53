/* `deploy refresh`: fetches a new network key before the daemons start, so that
 * they do not connect to a machine that was excluded while this one was off. */
#include "base/commands.h"
#include "deploy/command.h"
#include "deploy/pure/key_state.h"
#include "deploy/root/child.h"
#include "deploy/root/keeper/fetch.h"

#include <sys/stat.h>

static bool install_fetched_notice(void *store, const char *text,
				   uint64_t serial)
{
	if (!keystore_apply_notice(store, text, serial))
		SAY("%s", error_text());
	return true;
}

/* Returns the exit status for the state of the network key, and prints the
 * reason for a failure. */
static int report_key_state(const struct keystore *k, const struct fetcher *f)
{
	enum network_key_state state =
		key_state_of(f->accepted, f->refused, f->answered,
			     k->notice.excluded.count > 0);

	if (!notice_is_up_to_date(&k->notice, &k->keys, f->claimed))
		return EXIT_WITH(EXIT_FAILED);
	if (state == KEY_UNCONFIRMED) {
		SAY("no seed answers");
		return EXIT_UNREACHABLE;
	}
	if (state == KEY_REFUSED && f->refused == f->accepted)
		SAY("half of the seeds refuse the key in %s; either they or "
		    "this machine have missed a rotation" OR_FILTER,
		    k->key_path);
	else if (state == KEY_REFUSED)
		SAY("the seeds refuse the key in %s; run " PEER_COMMAND
		    " join --update with a current %s" OR_FILTER,
		    k->key_path,
		    key_is_edge(&k->keys.v[0]) ? "invitation" : "join file");
	if (k->notice.text == nullptr ||
	    notice_distributes_key(&k->notice, &k->keys.v[0]))
		return state == KEY_CURRENT ? EXIT_DONE : EXIT_FAILED;
	SAY("the key in %s is not that of the notice; unless it is newer, copy "
	    "the file from a working machine",
	    k->key_path);
	return EXIT_FAILED;
}

int command_refresh(const struct arguments *a)
{
	static struct keystore store;
	struct keystore *k = &store;
	struct fetcher f = { k, a->user, install_fetched_notice, .ctx = k,
			     .tries_key = true };
	struct key_id tried;

	umask(022);
	if (!trust_set_state(a->state) || !keystore_init(k, a->config) ||
	    !keystore_lock(k) || !keystore_install(k))
		return EXIT_WITH(EXIT_FAILED);
	keystore_unlock(k);
	f.user = f.user != nullptr ? f.user : child_default_user(k->path);
	tried = k->keys.v[0].id;
	fetch_all(&f, k->notice.head.serial);
	if (!key_id_equal(&tried, &k->keys.v[0].id))
		fetch_all(&f, k->notice.head.serial);
	return report_key_state(k, &f);
}
