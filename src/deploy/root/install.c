#include "deploy/root/install.h"

#include "deploy/disk/archive.h"
#include "deploy/root/aside.h"
#include "deploy/root/merge.h"
#include "deploy/root/run.h"
#include "deploy/root/signers.h"
#include "deploy/root/stage.h"
#include "deploy/root/trust.h"
#include "io/os/clock.h"
#include "io/os/files.h"

/* Saves a phase, so that the next start can undo its work. */
static bool enter(struct installer *in, struct record *r, enum phase phase)
{
	uint64_t before = r->phase;

	r->phase = phase;
	if (records_save(&in->records, r))
		return true;
	r->phase = before;
	return false;
}

static bool export_machine(const struct record *r)
{
	return setenv("MACHINE", r->machine, 1) == 0 || FAIL("agent: %m");
}

/* Makes the attempt the installed release, once that is on the disk. */
static bool commit(struct installer *in, struct record *r, const char *signer,
		   bool changed)
{
	const struct release *release = &r->attempt.release;
	struct record next = *r;

	next.installed = r->attempt;
	next.result = (struct result){ release->serial, r->result.since_ms,
				       .changed = changed,
				       .removed = release->content.size == 0 };
	if (changed || r->result.serial == 0)
		next.result.since_ms = (uint64_t)clock_wall_ms();
	FORMAT(next.result.version, "%s", release->version);
	FORMAT(next.result.signer, "%s", signer);
	FORMAT(next.result.aside, "%s", r->result.aside);
	next.unsound = false;
	next.new_parents = 0;
	if (!enter(in, &next, PHASE_IDLE))
		return false;
	*r = next;
	return true;
}

/* Finds the path of the attempt. A removal deletes what was installed. */
static bool locate(struct installer *in, struct record *r)
{
	struct installation *i = &r->attempt;
	bool removes = i->release.content.size == 0;

	if (!place_resolve(removes ? r->installed.path : i->release.target.path,
			   i->path, &r->new_parents)) {
		*i->path = '\0';
		return false;
	}
	if (paths_overlap(i->path, in->records.folder))
		return FAIL("%s overlaps the agent's state", i->path);
	return decide_overlap(r, in->records.first);
}

/* Takes the fingerprint that a rollback must restore. */
static bool fingerprint(const struct record *r, const struct place *p,
			struct sum *sum)
{
	return decide_managed(r)
		       ? archive_fingerprint_released(p->path, p->keep, sum)
		       : archive_fingerprint(p->path, p->keep, sum);
}

static bool swap(struct installer *in, struct record *r, const struct place *p)
{
	bool merges = *p->keep != '\0';
	struct sum sum;

	archive_mark(p->staged);
	if (!(merges ? merge_check(p) && merge_index(p) : place_sync(p)))
		return FAIL("path: %s", error_text());
	/* After a failed rollback, the files on disk may be bad. Keep the earlier
	 * fingerprint, so that returning to them does not count as restored. */
	if (!r->unsound || !decide_managed(r))
		FORMAT(r->before, "%s",
		       fingerprint(r, p, &sum) ? sum.sha256 : "");
	r->old_inode = tree_stat(p->path).st_ino;
	r->created_ms = files_created_ms(p->staged);
	r->disk_id = place_disk_id(p, r->new_parents);
	return enter(in, r, PHASE_SWAP) &&
	       ((merges ? merge_swap(p, false) : place_swap(p)) ||
		FAIL("path: %s", error_text()));
}

/* Writes to the disk what the target's steps, if it has any, have written. */
static bool sync_steps(const struct target *t, const struct record *r)
{
	struct place p = place_of(r);

	for (int step = 0; step < STEPS; step++)
		if (*t->steps[step] != '\0')
			return place_sync_steps(&p) ||
			       FAIL("path: %s", error_text());
	return true;
}

/* Runs the steps, up to the first failure. */
static bool attempt(struct installer *in, struct record *r, const char *signer)
{
	const struct release *release = &r->attempt.release;
	const struct target *t = &release->target;
	struct place p;

	if (release->content.size == 0 &&
	    r->installed.release.content.size == 0)
		return commit(in, r, signer, false);
	if (!locate(in, r) || !aside_clear(&in->records, r, &r->installed))
		return FAIL("path: %s", error_text());
	p = place_of(r);
	if (!export_machine(r) || !enter(in, r, PHASE_STAGE) ||
	    !stage_content(r, &p, in->channel))
		return false;
	if (decide_unchanged(r) &&
	    archive_matches(p.path, p.keep, &r->attempt.files) &&
	    (*p.keep == '\0' || merge_is_complete(&p)) &&
	    run_step(t, STEP_HEALTH))
		return commit(in, r, signer, false);
	lifeline_measure(in->lifeline, t, r->interruptions > 0);
	/* The second verification stops a list of signers or a configuration
	 * that would lock out its own signer. */
	return swap(in, r, &p) &&
	       trust_verify(release, in->config, in->records.scratch)
		       .verified &&
	       signers_check(in->config, p.path) && run_step(t, STEP_CHECK) &&
	       enter(in, r, PHASE_RELOAD) && run_step(t, STEP_RELOAD) &&
	       (release->content.size == 0 || run_health(t)) &&
	       lifeline_holds(in->lifeline, t) && sync_steps(t, r) &&
	       commit(in, r, signer, true);
}

static struct sighting sight(const struct record *r, const char *path)
{
	return (struct sighting){
		tree_stat(path).st_ino, files_created_ms(path),
		archive_matches(path, "", &r->attempt.files)
	};
}

/* Puts the old content back, unless it is lost. It can be repeated. */
static bool swap_back(const struct record *r, const struct place *p)
{
	uint64_t disk = place_disk_id(p, r->new_parents);
	struct stat st;

	if (!tree_look(AT_FDCWD, *p->keep != '\0' ? p->index : p->staging, &st))
		return false;
	if (st.st_mode == 0)
		return tree_stat(p->path).st_mode != 0 ||
		       (r->disk_id != 0 ? disk == r->disk_id : disk != 0) ||
		       FAIL("%s is missing; mount its disk, or create it",
			    p->path);
	if (!trust_path(p->staging, false) ||
	    !tree_look(AT_FDCWD, p->staged, &st))
		return false;
	if (*p->keep != '\0')
		return merge_swap(p, true);
	return decide_swapped(r, sight(r, p->path), sight(r, p->staged))
		       ? place_swap(p)
		       : place_sync_folders(p);
}

/* Swaps back if the attempt is open, and removes its staging folder, which then
 * probably holds `spent`. */
static bool settle_files(struct installer *in, struct record *r,
			 const struct installation *spent)
{
	struct place p;

	if (*r->attempt.path == '\0')
		return true;
	p = place_of(r);
	if (r->phase >= PHASE_SWAP && !swap_back(r, &p))
		return false;
	if (r->phase == PHASE_STAGE
		    ? trust_path(p.parent, false) && !tree_remove(p.staging)
		    : !aside_clear(&in->records, r, spent))
		SAY("%s", error_text());
	place_clean(&p, r->phase != PHASE_IDLE ? r->new_parents : 0);
	return true;
}

/* Makes the service load the restored files. */
static bool restore_service(struct installer *in, struct record *r)
{
	if (r->phase < PHASE_RELOAD)
		return true;
	if (r->interruptions >= INTERRUPTIONS_MAX)
		return FAIL("the old files are back, but were not reloaded");
	/* These commands may kill the agent too, which must be counted. */
	if (!records_save(&in->records, r) && r->interruptions > 0)
		return false;
	return export_machine(r) &&
	       run_step(decide_restoring(r, STEP_RELOAD), STEP_RELOAD) &&
	       run_health(decide_restoring(r, STEP_HEALTH)) &&
	       sync_steps(decide_restoring(r, STEP_RELOAD), r);
}

/* Returns whether the path has its recorded fingerprint. There is none if the
 * old files were changing, or an older agent began the attempt. */
static bool is_restored(const struct record *r)
{
	const struct installation *i = &r->installed;
	struct place p = place_of(r);
	struct sum sum;

	if (decide_managed(r) &&
	    archive_matches(p.path, i->release.target.keep, &i->files))
		return true;
	if (*r->before == '\0')
		return !r->unsound && tree_stat(p.path).st_ino == r->old_inode;
	return fingerprint(r, &p, &sum) && strcmp(sum.sha256, r->before) == 0;
}

/* Sets the result of a rollback. An interruption alone is no failure. */
static void report(struct record *r, bool restored)
{
	const char *cause = *r->cause != '\0' ? r->cause : "agent: interrupted";
	uint64_t serial = r->attempt.release.serial;

	if (!restored)
		FORMAT(r->result.error, "%s; restoring: %s" NOT_RESTORED, cause,
		       error_text());
	else if (*r->cause != '\0')
		FORMAT(r->result.error, "%s%s", cause,
		       r->phase >= PHASE_SWAP ? "; restored" : "");
	else if (r->result.failed_serial == serial)
		*r->result.error = '\0';
	else
		return;
	r->result.failed_serial = *r->result.error != '\0' ? serial : 0;
}

void install_roll_back(struct installer *in, struct record *r)
{
	bool over = settle_files(in, r, &r->attempt);
	bool has_files = over && (r->phase < PHASE_SWAP || is_restored(r));
	bool restored =
		over && restore_service(in, r) &&
		(has_files || FAIL("the files are not those that last passed"));

	report(r, restored);
	if (over) {
		r->unsound |= !restored;
		r->phase = PHASE_IDLE;
	}
	if (!records_save(&in->records, r))
		SAY("%s", error_text());
}

void install_recover(struct installer *in, struct record *r)
{
	settle_files(in, r, &r->attempt);
	if (r->phase == PHASE_IDLE)
		return;
	SAY("%s: rolling back an interrupted release", r->name);
	if (++r->interruptions >= INTERRUPTIONS_MAX) {
		record_set_final(r);
		if (*r->cause == '\0')
			FORMAT(r->cause, "agent: interrupted %d times",
			       INTERRUPTIONS_MAX);
	}
}

/* Moves aside what the last attempt could not. A release with another path in
 * the same folder would not find these files, and delete them. */
static bool rescue(struct installer *in, struct record *r)
{
	struct place p;

	if (*r->attempt.path == '\0')
		return true;
	p = place_of(r);
	return aside_clear(&in->records, r, &r->installed) ||
	       strcmp(r->result.aside, p.spent) != 0 ||
	       FAIL("path: %s", error_text());
}

enum outcome install_release(struct installer *in, struct record *r,
			     const struct release *release,
			     const struct evidence *e)
{
	const struct installation previous = r->installed;
	char earlier[ERROR_MAX] = "";

	if (r->phase != PHASE_IDLE)
		install_roll_back(in, r);
	if (r->phase != PHASE_IDLE) {
		r->result.failed_serial = release->serial;
		return OUTCOME_FAILED;
	}
	if (release->serial != r->attempt.release.serial) {
		r->interruptions = 0;
		*r->result.aside = '\0';
	} else {
		FORMAT(earlier, "%s", r->cause);
	}
	if (!rescue(in, r)) {
		result_fail(&r->result, release->serial, error_text());
		return OUTCOME_FAILED;
	}
	r->attempt = r->installed;
	r->attempt.release = *release;
	FORMAT(r->machine, "%s", e->machine.name);
	*r->cause = '\0';
	if (attempt(in, r, e->signer)) {
		settle_files(in, r, &previous);
		return OUTCOME_INSTALLED;
	}
	/* Every machine receives each new result, so a retry keeps its text. */
	FORMAT(r->cause, "%s",
	       errors_share_step(earlier, error_text()) ? earlier : error_text());
	if (r->phase == PHASE_RELOAD)
		record_set_final(r);
	/* A commit that failed in its sync may be on the disk nevertheless. */
	records_save(&in->records, r);
	install_roll_back(in, r);
	return record_is_final(r, release->serial) ? OUTCOME_FINAL
						   : OUTCOME_FAILED;
}
