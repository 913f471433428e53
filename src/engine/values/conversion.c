/* Erases the private keys of other machines, once this machine is an edge. The
 * table tells values.db and the store of files, like any deletion. */
#include "engine/values/values_impl.h"

#include "core/values/table/edge_table.h"

#include <dirent.h>
#include <errno.h>
#include <unistd.h>

#define DAMAGED_PREFIX "values.db.damaged-"
/* The most keys that are looked at before the lock is released. */
constexpr uint32_t ERASE_BATCH = 1024;

struct erasure {
	uint32_t slot; /* the next one to look at */
	size_t keys, kept;
	bool short_of_memory;
};

/* Keeps each write of this machine, because only other shops may have
 * acknowledged it. `rekey --edge` has seen to it that the servers have replaced
 * those that they got. Returns false when out of memory. */
static bool keep_if_own(struct values *v, const struct value *value,
			struct erasure *e)
{
	struct record r = value_record(value);
	struct buf *kept = &v->dropped.own;
	size_t before = kept->len;

	if (!v->persistent || key_scope_of(r.key).kind != KEY_KIND_ADDRESSED)
		return true;
	e->kept += dropped_keep_if_own(v, &r);
	if (!kept->failed)
		return true;
	kept->len = before;
	kept->failed = false;
	return false;
}

/* Returns whether more keys are left. */
static bool erase_next_keys(struct values *v, struct value_table *t,
			    struct erasure *e)
{
	for (uint32_t end = e->slot + ERASE_BATCH; e->slot < end; e->slot++) {
		const struct value *value = table_at(t, e->slot);

		if (value == nullptr)
			return false;
		if (!table_must_erase(t, value))
			continue;
		if (!keep_if_own(v, value, e) ||
		    table_erase(t, e->slot) != ERR_OK) {
			t->has_foreign_keys = e->short_of_memory = true;
			return false;
		}
		e->keys++;
	}
	return true;
}

/* The damaged copies of values.db have private keys too. Their intact rows were
 * salvaged when they were set aside. */
static void remove_damaged_copies(struct values *v)
{
	DIR *dir = opendir(v->me->config->peer.state_dir);

	if (dir == nullptr)
		return;
	for (const struct dirent *e; (e = readdir(dir)) != nullptr;)
		if (strncmp(e->d_name, DAMAGED_PREFIX,
			    strlen(DAMAGED_PREFIX)) == 0 &&
		    unlinkat(dirfd(dir), e->d_name, 0) != 0)
			log_warn(v->me->log, "values",
				 "cannot remove %s, which may have private "
				 "keys of other machines: %s",
				 e->d_name, strerror(errno));
	closedir(dir);
}

static void log_erasure(struct values *v, const struct erasure *e)
{
	log_event(v->me->log, LOG_INFO, KIND_START, WAY_NONE, "values", nullptr,
		  "this machine is an edge: erased %zu private key%s of other "
		  "machines",
		  e->keys, e->keys == 1 ? "" : "s");
	if (e->kept > 0)
		log_warn(v->me->log, "values",
			 "this machine wrote %zu of them, which may exist "
			 "nowhere else; check that %s has no outdated ones, "
			 "import it on a full member with put --json, and "
			 "delete it",
			 e->kept, state_path(v->dropped.state, DROPPED_FILE));
}

static bool erase_all_keys(struct values *v)
{
	struct hub *hub = v->me->hub;
	struct erasure e = {};
	enum err saved;

	for (bool more = true; more;) {
		more = erase_next_keys(v, hub_lock_values(hub), &e);
		hub_unlock_values(hub);
	}
	if (e.keys == 0)
		return !e.short_of_memory;
	if (v->persistent)
		remove_damaged_copies(v);
	log_erasure(v, &e);
	/* The kept writes must be in their file before their rows go. A closed
	 * values.db sees to that when it is opened again. */
	saved = e.kept > 0 && v->disk.file.open ? dropped_purge_rows(v)
						: ERR_OK;
	if (saved != ERR_OK)
		mirror_fail(&v->disk.file, saved);
	if (v->me->begun)
		hub_broadcast_values(hub);
	return !e.short_of_memory;
}

bool conversion_erase_foreign_keys(struct values *v)
{
	struct value_table *t = hub_lock_values(v->me->hub);
	bool done;

	v->erasing = t->has_foreign_keys;
	t->has_foreign_keys = false;
	hub_unlock_values(v->me->hub);
	done = !v->erasing || erase_all_keys(v);
	v->erasing = false;
	return done;
}

bool values_is_erasing(struct values *v)
{
	bool has_edge_key = keys_are_edge(v->me->to_peers.keys);
	const struct value_table *t = hub_lock_values(v->me->hub);
	bool due = t->has_foreign_keys || (has_edge_key && !t->on_edge);

	hub_unlock_values(v->me->hub);
	return due || v->erasing;
}
