#include "deploy/root/install.h"

#include "deploy/disk/archive.h"
#include "deploy/root/run.h"
#include "deploy/root/signers.h"
#include "deploy/root/stage.h"
#include "deploy/root/trust.h"
#include "io/os/clock.h"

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

static bool swap(struct installer *in, struct record *r, const struct place *p)
{
	if (!place_sync(p))
		return FAIL("path: %s", error_text());
	r->old_inode = tree_stat(p->path).st_ino;
	return enter(in, r, PHASE_SWAP) &&
	       (place_swap(p) || FAIL("path: %s", error_text()));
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
	if (!locate(in, r))
		return FAIL("path: %s", error_text());
	p = place_of(r);
	if (!export_machine(r) || !enter(in, r, PHASE_STAGE) ||
	    !stage_content(r, &p, in->channel))
		return false;
	if (decide_unchanged(r) && archive_matches(p.path, &r->attempt.files) &&
	    run_step(t, STEP_HEALTH))
		return commit(in, r, signer, false);
	/* The second verification stops a list of signers or a configuration
	 * that would lock out its own signer. */
	return swap(in, r, &p) &&
	       trust_verify(release, in->config, in->records.scratch)
		       .verified &&
	       signers_check(in->config, p.path) && run_step(t, STEP_CHECK) &&
	       enter(in, r, PHASE_RELOAD) && run_step(t, STEP_RELOAD) &&
	       (release->content.size == 0 || run_health(t)) &&
	       commit(in, r, signer, true);
}

/* Swaps back if the attempt is open, and deletes its staging folder. */
static bool settle_files(struct record *r)
{
	struct place p;

	if (*r->attempt.path == '\0')
		return true;
	p = place_of(r);
	/* A staging folder can reappear when its disk is mounted. */
	if (r->settled && tree_stat(p.staging).st_mode == 0)
		return true;
	if (r->phase >= PHASE_SWAP && !place_restore(&p, r->old_inode))
		return false;
	if (r->phase >= PHASE_SWAP &&
	    (tree_stat(p.path).st_ino != r->old_inode ||
	     (r->new_parents == 0 && tree_stat(p.parent).st_mode == 0)))
		return FAIL(
			"the old content of %s was moved, or is not mounted",
			p.parent);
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
	       run_health(decide_restoring(r, STEP_HEALTH));
}

/* Checks that the restored files are not left from a failed rollback. */
static bool check_sound(const struct record *r)
{
	return !r->unsound || r->phase < PHASE_SWAP || !decide_managed(r) ||
	       archive_matches(r->attempt.path, &r->installed.files) ||
	       FAIL("the files are not those that last passed");
}

void install_roll_back(struct installer *in, struct record *r)
{
	bool has_files = settle_files(r);
	bool restored = has_files && restore_service(in, r) && check_sound(r);
	const char *cause = *r->cause != '\0' ? r->cause : "agent: interrupted";

	if (!restored)
		FORMAT(r->result.error, "%s; restoring: %s" NOT_RESTORED, cause,
		       error_text());
	else if (*r->cause != '\0')
		FORMAT(r->result.error, "%s%s", cause,
		       r->phase >= PHASE_SWAP ? "; restored" : "");
	if (!restored || *r->cause != '\0')
		r->result.failed_serial = r->attempt.release.serial;
	r->unsound |= !restored;
	r->phase = has_files ? PHASE_IDLE : r->phase;
	if (!records_save(&in->records, r))
		SAY("%s", error_text());
}

void install_recover(struct record *r)
{
	r->settled = settle_files(r);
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

/* Completes an open rollback, or gives it up for other content if the old
 * content is lost for good. Returns whether a new attempt may begin. */
static bool make_way(struct installer *in, struct record *r,
		     const struct release *next)
{
	struct place p = place_of(r);

	install_roll_back(in, r);
	if (next->serial != r->attempt.release.serial &&
	    next->content.size > 0 && trust_path(p.parent, false) &&
	    (tree_stat(p.staging).st_mode == 0 ||
	     tree_stat(p.staged).st_ino != r->old_inode))
		r->phase = PHASE_IDLE;
	return r->phase == PHASE_IDLE;
}

enum outcome install_release(struct installer *in, struct record *r,
			     const struct release *release,
			     const struct evidence *e)
{
	if (r->phase != PHASE_IDLE && !make_way(in, r, release))
		return OUTCOME_FAILED;
	if (release->serial != r->attempt.release.serial)
		r->interruptions = 0;
	r->attempt = r->installed;
	r->attempt.release = *release;
	FORMAT(r->machine, "%s", e->machine.name);
	*r->cause = '\0';
	r->settled = false;
	if (attempt(in, r, e->signer)) {
		settle_files(r);
		return OUTCOME_INSTALLED;
	}
	FORMAT(r->cause, "%s", error_text());
	if (r->phase == PHASE_RELOAD)
		record_set_final(r);
	/* A commit that failed in its sync may be on the disk nevertheless. */
	records_save(&in->records, r);
	install_roll_back(in, r);
	return record_is_final(r, release->serial) ? OUTCOME_FINAL
						   : OUTCOME_FAILED;
}
