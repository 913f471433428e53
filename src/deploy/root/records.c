#include "deploy/root/records.h"

#include "deploy/root/place.h"

#define SUFFIX ".state"

struct record *records_find(const struct records *all, const char *name)
{
	struct record *r = all->first;

	while (r != NULL && strcmp(r->name, name) != 0)
		r = r->next;
	return r;
}

struct record *records_add(struct records *all, const char *name,
			   const char *stored)
{
	struct record *r = allocated(malloc(sizeof *r));

	if (!record_decode(r, stored) && stored != NULL) {
		SAY("agent: cannot read %s/%s" SUFFIX
		    "; if it is damaged, and not of a newer version, remove it "
		    "and restart the agent",
		    all->folder, name);
		FORMAT(r->result.error, "%s", error_text());
		r->result.blame = BLAME_MACHINE;
		r->damaged = true;
	}
	FORMAT(r->name, "%s", name);
	r->next = all->first;
	all->first = r;
	return r;
}

static bool load(void *records, const struct tree_node *node)
{
	struct records *all = records;
	char name[TARGET_NAME_MAX + 1];
	const char *rest = node->path;
	struct buf text = { 0 };

	if (!target_name(&rest, name) || strcmp(rest, SUFFIX) != 0)
		return true;
	if (node->stat.st_uid != geteuid() || (node->stat.st_mode & 022) != 0 ||
	    state_read(all->state, node->name, RECORD_MAX, &text) != ERR_OK)
		buf_reset(&text);
	records_add(all, name, buf_said(&text));
	buf_free(&text);
	return true;
}

bool records_open(struct records *all, const char *folder)
{
	struct buf why = { 0 };
	bool ok = place_make_folder(folder, 0700) &&
		  (realpath(folder, all->folder) != NULL ||
		   FAIL("%s: %m", folder)) &&
		  (state_open(&all->state, folder, &why) == ERR_OK ||
		   FAIL("%s", buf_said(&why)));

	buf_free(&why);
	FORMAT(all->scratch, "%s/signature", all->folder);
	/* A killed run may have renamed a record without syncing the folder. */
	if (ok)
		place_sync_path(all->folder);
	return ok &&
	       tree_walk_except(all->folder, ASIDE,
				(struct tree_visitor){ load, all, false });
}

bool records_save(struct records *all, const struct record *r)
{
	char file[TARGET_NAME_MAX + sizeof SUFFIX], *text = record_encode(r);
	bool ok;

	_Static_assert(sizeof file <= STATE_NAME_MAX, "every name fits");
	FORMAT(file, "%s" SUFFIX, r->name);
	ok = state_write(all->state, file, text, strlen(text)) == ERR_OK ||
	     FAIL("agent: cannot write %s/%s: %m", all->folder, file);
	free(text);
	return ok;
}
