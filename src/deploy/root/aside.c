#include "deploy/root/aside.h"

#include "deploy/disk/archive.h"
#include "deploy/root/place.h"
#include "deploy/root/trust.h"
#include "io/os/clock.h"
#include "io/os/files.h"

/* This file grows by a byte for each hour that the agent runs, so a folder's
 * age does not depend on the wall clock. */
#define HOURS "/.seedpeer-hours"
#define HOURS_MAX 720
#define HOUR_MS 3600000

static bool can_move(const char *from, const char *to)
{
	int a = tree_open(AT_FDCWD, from), b = tree_open(AT_FDCWD, to);
	bool ok = tree_same_mount(a, b) && trust_path(to, false);

	files_close(a);
	files_close(b);
	return ok;
}

/* Finds the target's folder: in the state, or else as far above the path as its
 * mount permits, where no service searches. */
static void find_home(const struct records *all, const struct record *r,
		      char home[PATH_MAX])
{
	struct place p = place_of(r);
	char top[PATH_MAX];

	FORMAT(top, "%s/", all->folder);
	for (const char *at = p.path;
	     !can_move(p.parent, top) && (at = strchr(at, '/')) != NULL; at++)
		FORMAT(top, "%.*s/", (int)(at - p.path), p.path);
	text_format(home, PATH_MAX, "%s" ASIDE "/%s", top, r->name);
}

/* Moves the content aside. The result names the folder before it is filled. */
static bool move(struct records *all, struct record *r, const char *content)
{
	char to[PATH_MAX], *folder = r->result.aside;
	const char *name = strrchr(content, '/');

	find_home(all, r, to);
	if (!FORMAT(r->result.aside, "%s/%" PRIu64, to,
		    r->attempt.release.serial))
		return FAIL("%s is too long", to);
	if (!place_make_folder(folder, 0700) || !place_sync_disk(folder) ||
	    !records_save(all, r))
		return false;
	FORMAT(to, "%s" HOURS, folder);
	unlink(to);
	FORMAT(to, "%s%s", folder, name);
	for (unsigned n = 2; tree_stat(to).st_mode != 0; n++)
		FORMAT(to, "%s%.200s.%u", folder, name, n);
	if (!tree_move(AT_FDCWD, content, AT_FDCWD, to))
		return FAIL("cannot move %s aside: %m", content);
	SAY("%s: moved files that no release installed to %s", r->name, to);
	return true;
}

static bool clear_spent(struct records *all, struct record *r,
			const struct place *p,
			const struct installation *expected)
{
	char content[PATH_MAX];
	struct stat st;

	FORMAT(content, "%s/%s", p->spent, p->name);
	if (!S_ISDIR(tree_stat(p->spent).st_mode))
		return tree_remove(p->spent);
	if (!trust_path(p->spent, false) || !place_sync_path(p->parent))
		return false;
	if (expected->files.size > 0 &&
	    archive_matches(
		    content,
		    *expected->release.target.keep != '\0' ? KEEP_NOTHING : "",
		    &expected->files))
		return tree_remove(p->spent);
	archive_remove_marked(content);
	if (tree_look(AT_FDCWD, content, &st) &&
	    (st.st_mode == 0 || move(all, r, content)) &&
	    place_sync_disk(p->parent))
		return tree_remove(p->spent);
	if (tree_stat(content).st_mode != 0)
		FORMAT(r->result.aside, "%s", p->spent);
	return false;
}

/* The folder is renamed first, so that no rollback uses a half-deleted one. */
bool aside_clear(struct records *all, struct record *r,
		 const struct installation *expected)
{
	struct place p = place_of(r);

	if (tree_stat(p.staging).st_mode == 0 &&
	    tree_stat(p.spent).st_mode == 0)
		return true;
	return trust_path(p.parent, false) &&
	       clear_spent(all, r, &p, expected) &&
	       (rename(p.staging, p.spent) == 0 || errno == ENOENT ||
		FAIL("cannot rename %s: %m", p.staging)) &&
	       clear_spent(all, r, &p, expected);
}

static bool age_node(void *hours, const struct tree_node *node)
{
	char path[PATH_MAX];
	off_t age;

	FORMAT(path, "%s" HOURS, node->path);
	age = tree_stat(path).st_size + *(int *)hours;
	files_close(open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
	if (age > HOURS_MAX ? !tree_remove(node->path)
			    : truncate(path, age) != 0)
		SAY("cannot expire %s: %m", node->path);
	return true;
}

void aside_expire(struct records *all, struct record *r)
{
	int hours = r->aged_ms != 0 && clock_ms() - r->aged_ms >= HOUR_MS;
	char homes[2][PATH_MAX] = { "", "" };

	if (r->aged_ms == 0 || hours > 0)
		r->aged_ms = clock_ms();
	FORMAT(homes[0], "%s/" ASIDE "/%s", all->folder, r->name);
	if (*r->attempt.path != '\0')
		find_home(all, r, homes[1]);
	for (int i = strcmp(homes[0], homes[1]) == 0; i < 2; i++) {
		struct tree_node home = { .path = homes[i], .depth = 1 };
		int fd = tree_open(AT_FDCWD, home.path);

		if (fd >= 0 && trust_path(home.path, false))
			tree_each(&home, fd, -1, age_node, &hours);
		files_close(fd);
	}
	if (tree_stat(r->result.aside).st_mode == 0)
		*r->result.aside = '\0';
}
