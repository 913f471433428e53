/* The file `hooks.members` in the state_dir: the members that the member hooks
 * have seen. Errors are logged. Any thread that may wait for the disk. */
#ifndef HOOKS_MEMBERS_FILE_H
#define HOOKS_MEMBERS_FILE_H

#include "core/consumer/member_view.h"
#include "engine/member/member.h"

struct hook_roster;

/* Reads the file into the view. Main thread. ERR_NOMEM, ERR_SYSTEM. */
enum err MUST_CHECK hook_roster_open(struct hook_roster **out,
				     struct member *me,
				     struct member_view *view);
/* Saves a record for member_view_restore. */
void hook_roster_save(struct hook_roster *r, const struct member_record *m);
void hook_roster_close(struct hook_roster *r); /* NULL is fine */

#endif
