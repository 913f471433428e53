/* Keeps a daemon's store on disk (docs/journal.md). One thread does all the
 * writing and holds no lock meanwhile, so a slow disk never stalls gossip.
 * Every function accepts NULL, which stands for a member without a journal. */
#ifndef MEMBER_JOURNAL_H
#define MEMBER_JOURNAL_H

#include "core/persist.h"
#include "engine/member/member.h"

#define JOURNAL_STALL_MS 1000 /* a slower write is not waited for */

struct journal_state {
	uint64_t id;     /* 0: there is none, or it has failed */
	bool failing;    /* there is one, and it has failed */
	bool identified; /* it is known to belong to this network */
	bool stalled;    /* the write in progress exceeds JOURNAL_STALL_MS */
	bool copied_on_write; /* its bound on disk use may then not hold */
	/* Own messages up to `committed` survive a crash; up to `synced`, a
	 * power loss. */
	uint64_t committed, synced;
	uint64_t unsynced; /* all before this place of the stream is synced */
	uint64_t failures;
	char trouble[160]; /* the reason of the current failure */
};

/* Restores the store and sets me->journal; call it before member_start. A
 * failing disk is no error. ERR_VERSION, with the reason in *why; ERR_NOMEM;
 * ERR_SYSTEM with errno. */
enum err MUST_CHECK journal_open(struct member *me, struct buf *why);
/* Writes and syncs the rest, once the member's other threads have ended. */
void journal_close(struct member *me);

struct journal_state journal_state(struct journal *j);
/* Translates a position of an earlier run of this daemon into one of this run.
 */
bool journal_locate(struct journal *j, uint64_t run, int64_t *position);
/* Returns the journal's id if a commit is likely to succeed, otherwise 0. */
uint64_t journal_id(struct journal *j);
/* Commits own messages before they are published; under publish_mu. Returns
 * false if the disk fails or stalls. They are then written later. */
bool journal_commit(struct journal *j, const struct saved_batch *b);
/* Withdraws the messages from that seq on, which could not be published. Waits
 * until their row is gone, because their publisher will repeat them. */
void journal_retract(struct journal *j, uint64_t seq);
/* Requests a commit and an fsync that cover these seqs, without waiting for the
 * next group. hub_wake_watch follows them. */
void journal_hurry(struct journal *j, uint64_t commit, uint64_t sync);
/* The same for all messages up to that place of the stream. */
void journal_hurry_stream(struct journal *j, uint64_t place);
/* Syncs all commits on the calling thread, so that others can go on committing.
 * Returns whether the own messages up to that seq now survive a power loss. */
bool journal_sync_here(struct member *me, uint64_t seq);

#endif
