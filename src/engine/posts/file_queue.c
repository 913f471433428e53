#include "engine/posts/file_queue.h"

#include "engine/posts/file_check.h"
#include "engine/posts/outbox.h"
#include "io/os/clock.h"
#include "io/os/files.h"
#include "wire/record.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

/* Copies that are no longer needed are deleted within twice this time. */
#define SWEEP_MS 15000
#define UNREADABLE                                                          \
	"a file's copy cannot be read; 'to posts skip' gives up the first " \
	"file"

static bool check_disk(struct spool *s, bool has_worked)
{
	if (!has_worked && s->db.fault == NULL)
		s->db.fault = strerror(errno);
	return s->db.fault == NULL;
}

static sqlite3_stmt *select_waiting(struct spool *s, const char *order)
{
	return small_db_prepare(&s->db,
				SPOOL_SELECT "WHERE seq > %lld ORDER BY seq %s",
				s->at.handled.mark.seq, order);
}

/* --- adding and moving files --- */

/* Returns the number of a waiting post for the file, or 0. Only the newest post
 * with its name counts: after the contents A and B, another A must be sent, or
 * B would seem to be the latest. A post of an earlier run does not count: after
 * a restore, the collector's mark may have passed it without the file. */
static long long find_same_file(struct spool *s, const struct post_file *f)
{
	sqlite3_stmt *select = select_waiting(s, "DESC");
	struct post_file old;
	struct spool_row r;
	bool found = false;

	while (!found && spool_row_next(&s->db, select, &r))
		found = post_file_decode(r.post.data, &old) &&
			strcmp(old.name, f->name) == 0;
	(void)small_db_finish(&s->db, select);
	found = found && strcmp(old.sha256, f->sha256) == 0 &&
		old.size == f->size && r.run == s->run &&
		!outbox_has_given_up(&s->id, r.seq);
	return found ? r.seq : 0;
}

/* A file that waits already gets the new copy, as its own may be damaged. */
long long file_queue_add(struct spool *s, struct posting p, const char *key)
{
	long long seq = s->at.last.mark.seq + 1, same;
	struct post_file f;

	(void)post_file_decode(p.data, &f);
	if (spool_has_key(s, p.key)) {
		seq = small_db_run(&s->db,
				   "SELECT seq FROM posts WHERE key = %lld",
				   p.key);
		(void)spool_sync(s);
	} else if (!outbox_has_copied(&s->id, key, f.size)) {
		return 0;
	} else if ((same = find_same_file(s, &f)) != 0) {
		seq = same;
		if (spool_sync(s))
			(void)check_disk(s, outbox_replace(&s->id, key, seq));
	} else if (s->db.fault == NULL &&
		   check_disk(s, outbox_commit(&s->id, key, seq))) {
		(void)spool_add(s, p);
	}
	if (s->db.fault != NULL)
		return 0;
	outbox_forget(&s->id, key);
	return seq;
}

bool file_queue_link_copies(struct spool *from, struct spool *to)
{
	sqlite3_stmt *select = select_waiting(from, "");
	long long seq = to->at.last.mark.seq;
	struct spool_row r;

	while (to->db.fault == NULL && spool_row_next(&from->db, select, &r))
		(void)check_disk(to,
				 outbox_link(&from->id, r.seq, &to->id, ++seq));
	if (!small_db_finish(&from->db, select))
		to->db.fault = from->db.fault;
	return check_disk(to, outbox_sync(&to->id));
}

/* --- giving a file up --- */

static void give_up(struct post_queue *q, long long seq, const char *name)
{
	const struct spool_name *id = &q->spool.id;
	bool is_news = !outbox_has_given_up(id, seq);

	if (check_disk(&q->spool, outbox_give_up(id, seq)) && is_news)
		post_queues_note_loss(q->all,
				      "%s for %s: gave up %s, whose copy is "
				      "missing, damaged or skipped",
				      id->name, id->machine, name);
}

static bool give_up_first_file(struct post_queue *q)
{
	struct spool *s = &q->spool;
	sqlite3_stmt *select = select_waiting(s, "");
	struct post_file f;
	struct spool_row r;
	bool found = spool_row_next(&s->db, select, &r);

	if (found)
		(void)post_file_decode(r.post.data, &f);
	if (small_db_finish(&s->db, select) && found)
		give_up(q, r.seq, f.name);
	return found;
}

/* The next batch finds no copy, and tells the collector so. */
const char *file_queue_skip(struct post_queues *all, struct post_queue *q)
{
	bool found;

	post_queue_hold(all, q);
	found = give_up_first_file(q);
	if (!post_queue_release(all, q))
		return q->spool.db.fault;
	if (!found)
		return "no file waits in that queue";
	q->transfer.resume_ms = q->fault_ms = 0;
	q->is_urgent = true;
	return NULL;
}

/* --- sending pieces --- */

/* Reads a piece of a copy. A missing or short copy differs from its post. */
static enum file_likeness read_piece(int fd, struct post_span span,
				     uint8_t *data)
{
	ssize_t got = fd >= 0 ? pread(fd, data, span.bytes, span.offset) : -1;

	if (got < 0)
		return errno == ENOENT ? FILE_DIFFERS : FILE_UNREADABLE;
	return (size_t)got == span.bytes ? FILE_SAME : FILE_DIFFERS;
}

/* A short read may be due to a bad sector, so it too leads to a full check. */
static void add_piece(struct post_queue *q, long long seq,
		      const struct post_file *file, struct post_flight *f,
		      struct post_span span, bool checks_copy, struct buf *out)
{
	uint8_t data[POST_PIECE_MAX];
	struct post_piece piece = { span.offset, { data, span.bytes }, false };
	int fd = outbox_open(&q->spool.id, seq);
	enum file_likeness likeness = read_piece(fd, span, data);

	if (fd >= 0 && likeness == FILE_DIFFERS)
		likeness = file_compare(fd, file) == FILE_DIFFERS
				   ? FILE_DIFFERS
				   : FILE_UNREADABLE;
	else if (likeness == FILE_SAME && checks_copy && span.offset == 0)
		likeness = file_compare(fd, file);
	files_close(fd);
	f->file_size = file->size;
	f->lacking = file->size - span.offset - (long long)span.bytes;
	if (likeness == FILE_UNREADABLE) {
		q->spool.db.fault = UNREADABLE;
		return;
	}
	if (likeness == FILE_DIFFERS) {
		give_up(q, seq, file->name);
		piece = (struct post_piece){ .is_lost = true };
		f->lacking = 0;
	}
	post_batch_add_piece(out, &piece);
}

void file_queue_pack(struct post_queue *q, struct post_flight *f, size_t room,
		     bool checks_copy, struct buf *out)
{
	struct spool *s = &q->spool;
	struct post_batch b = spool_pack_batch(s, f->last, 0, out), decoded;
	long long lacking = f->lacking;
	struct post_entry post;
	struct post_file file;

	f->lacking = 0;
	if (s->db.fault == NULL && post_batch_count(&b) > 0) {
		if (post_batch_decode(bytes_of(out), &decoded) != ERR_OK ||
		    !post_file_of_batch(&decoded, &post, &file))
			s->db.fault = "a post is not a file";
		else
			add_piece(q, b.last.seq, &file, f,
				  post_next_piece(file.size, lacking, room),
				  checks_copy, out);
		f->bytes = out->len;
	}
	if (out->failed)
		(void)small_db_check(&s->db, SQLITE_NOMEM);
	if (f->lacking == 0)
		f->last = b.last;
}

enum post_outcome file_queue_apply_outcome(struct post_queue *q,
					   const struct post_flight *f,
					   enum post_outcome outcome,
					   struct post_delivery *d)
{
	if (!post_transfer_update(&q->transfer, f, outcome, d->lacking,
				  clock_ms()))
		return outcome;
	buf_str(&d->reason, q->outcome == POST_FAULT
				    ? q->reason
				    : "it keeps losing its partial file");
	return POST_FAULT;
}

/* --- deleting copies --- */

/* The position is saved first, or the deleted files would seem lost after a
 * crash. A full disk fails that, and needs the sweep most. */
static void sweep_held_queue(struct spool *s, long long room)
{
	const struct spool_extent *at = &s->at;
	long long excess =
		post_files_to_trim(at->handled.mark.seq - at->oldest.mark.seq,
				   at->handled.bytes - at->oldest.bytes);
	struct post_sweep sweep;

	if (excess > 0 || at->noted != at->handled.mark.seq)
		(void)spool_trim(s, excess);
	sweep = (struct post_sweep){
		at->oldest.mark.seq, at->handled.mark.seq,
		s->db.fault == NULL ? at->last.mark.seq : INT64_MAX,
		file_has_room(s->id.folder, room) ? room : 0
	};
	outbox_sweep(&s->id, &sweep);
}

/* A queue that has just drained is swept at once, as the next large file may
 * need the room. */
bool file_queue_sweep(struct post_queues *all, struct post_queue *q)
{
	long long room = queue_limit(all) / 2;
	bool has_drained = waiting_posts(&q->at) == 0 &&
			   q->swept_seq != q->at.handled.mark.seq;

	if (clock_ms() < q->sweep_ms && !has_drained)
		return false;
	q->sweep_ms = clock_ms() + SWEEP_MS;
	q->swept_seq = q->at.handled.mark.seq;
	post_queue_hold(all, q);
	if (!q->removed)
		sweep_held_queue(&q->spool, room);
	(void)post_queue_release(all, q);
	return true;
}
