/* The content of files on a daemon with a journal (docs/files.md). It follows
 * the table of values, fetches what this machine keeps, serves other machines,
 * and removes what no record refers to.
 *
 * Any thread that holds no lock; content.mu is taken before node.mu. Where a
 * function accepts NULL, that stands for a daemon without a journal. */
#ifndef FILES_CONTENT_H
#define FILES_CONTENT_H

#include "io/log/figures.h"
#include "engine/member/member.h"
#include "wire/file_ref.h"

struct content_owner {
	void *ctx;
	/* Tells whether the records up to that serial are synced, and otherwise
	 * asks for that. It must not block. */
	bool (*sync)(void *ctx, uint64_t serial);
	/* Reports that the state of some file has changed. Likewise. */
	void (*changed)(void *ctx);
};

/* Sets me->content, after the table is restored and before the member starts.
 * ERR_NOMEM; ERR_SYSTEM with errno. */
enum err MUST_CHECK content_start(struct member *me,
				  const struct content_owner *owner);
/* Ends the threads, once the member has stopped and no caller is left. */
void content_end(struct member *me);
/* Reports that the record of a file has changed. Takes no lock. */
void content_wake(struct content *c);

/* --- state --- */

struct content_info {
	enum file_state state;
	uint64_t held; /* bytes that are here */
	/* Grows while the file arrives here or at a source, or waits behind one
	 * that arrives. For unknown content, it counts all downloads. */
	uint64_t received;
	int64_t stalled_ms; /* time without progress, while it is its turn */
	int error;          /* for FILE_NO_ROOM; see content_error_text */
	/* For a folder whose index is here: the bytes of that and the parts.
	 * `held` is then the same share of the index. */
	uint64_t folder_held, folder_size;
	size_t parts_missing;
};

enum content_need {
	CONTENT_LOOK,
	CONTENT_ASK,  /* keep it, end a pause, and give it precedence */
	CONTENT_AWAIT /* extend that precedence by a few seconds */
};

/* Returns the state of the content. It is FILE_UNKNOWN if no record refers to
 * it, and FILE_SKIPPED for NULL. An index includes its parts, unless the key is
 * empty or that of a part. */
struct content_info content_state(struct content *c, struct plain_text key,
				  const struct file_ref *r,
				  enum content_need need);
/* Has surplus parts dropped if that makes room for a copy of so many bytes, and
 * returns whether to wait for that. The copy's file system is recognized by its
 * size, because overlays and subvolumes have devices of their own. Accepts
 * NULL.
 */
bool content_make_room(struct content *c, uint64_t bytes, uint64_t disk_size);
/* Finds the content of a key's current record. Accepts NULL. */
bool content_current(struct content *c, struct plain_text key,
		     struct file_ref *out);
/* Finds the last whole content that a key's current record has replaced. */
bool content_previous(struct content *c, struct plain_text key,
		      struct file_ref *out);
/* Tells whether all content that has lost its last reference to a record up to
 * that serial is off the disk, or is an old version of a key. A deleted release
 * may wait for its successor, and so counts only with `releases`. Accepts NULL.
 */
bool content_is_erased(struct content *c, uint64_t serial, bool releases);
/* Returns EDQUOT or ENOSPC if not even the smallest file would fit after all
 * old versions and surplus parts were removed; otherwise 0. */
int content_check_room(struct content *c);
/* Explains an errno of this module, and names the setting involved. EDQUOT
 * stands for files_quota, and EMSGSIZE for max_file. */
const char *content_error_text(int error);
/* Adds the figures of `status`. Accepts NULL. */
void content_tell(struct content *c, struct figures *f);

/* --- reading --- */

/* Is called often during long work. Returns false to cancel it. */
typedef bool content_progress(void *ctx, uint64_t done);

/* Verifies the content, and returns a read-only descriptor at its start.
 * Returns -EAGAIN if it is not whole, or damaged and now being repaired;
 * -ECANCELED; or another negative errno. f may be NULL. */
int content_open(struct content *c, const struct file_ref *r,
		 content_progress *f, void *ctx);

/* --- writing; these return 0 or an errno --- */

struct content_put;

/* size: 0 if it is unknown. content_put_free is due in any case. */
int content_put_begin(struct content_put **out, struct content *c,
		      uint64_t size);
int content_put_write(struct content_put *p, const void *bytes, size_t n);
/* Syncs the content, and holds it until content_put_free. */
int content_put_end(struct content_put *p, struct plain_text key,
		    struct file_ref *out);
/* Removes new content unless a record refers to it by now. Accepts NULL. */
void content_put_free(struct content_put *p);

/* Holds the content of the files among these records, so that they can be
 * written. If some is not whole here, it holds none, and returns false and that
 * key. Accepts NULL. */
bool content_hold(struct content *c, struct bytes records,
		  struct plain_text *missing);
void content_release(struct content *c, struct bytes records);

/* Waits until a neighbor has synced the content. Returns false if none takes
 * it, if it is replaced, or after wait_ms without progress. `done` is the most
 * that a neighbor has; with `folder`, that includes the parts. */
bool content_await_copy(struct content *c, const struct file_ref *r,
			bool folder, int64_t wait_ms, struct waker *w,
			content_progress *f, void *ctx);

#endif
