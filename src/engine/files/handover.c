/* Hands a small upload to one distant neighbor over the link (R29). Fetching it
 * would take that neighbor a dial, a handshake and several requests.
 *
 * The uploader's thread asks its direct neighbors whether they want the file,
 * and sends it to the first that does. A link's reader must not wait for the
 * disk or for content.mu, so each frame is handled on a pool thread. Nothing
 * relies on a handover: after any failure, the file is fetched as usual. */
#include "engine/files/content_impl.h"

#include "core/files/batching.h"
#include "engine/member/hub/hub_uplink.h"
#include "io/os/clock.h"
#include "io/os/files.h"

#include <stdlib.h>

#define FIRST_RELEASE 1800 /* earlier ones reject these frames on a link */
/* Frames are dropped while the pool runs this many jobs. Each job has a thread
 * and up to HANDOVER_BYTES. */
#define JOBS_MAX 32

/* A copy of a Get File or File that has arrived on a link. */
struct heard {
	/* Must be first: the callback casts the job to this struct. */
	struct job job;
	struct content *content;
	struct addr from;
	bool is_answer;
	uint64_t number;
	enum file_state state;
	struct file_ref ref;
	size_t size;
	uint8_t data[];
};

/* --- the uploader --- */

/* Sends m to n neighbors, and waits until one wants or has the file, all have
 * refused, or the time is up. The result is in c->handover. */
static void ask_locked(struct content *c, const struct handing *h,
		       struct message *m, const struct addr *to, size_t n)
	NEEDS(c->mu)
{
	struct handover *o = &c->handover;
	int64_t within_ms = m->file.data.n > 0
				    ? batching_reply_timeout_ms(h->rtt_ms)
				    : search_reply_timeout_ms(0, h->rtt_ms);
	int64_t deadline_ms = clock_ms() + within_ms;
	bool gives_up = false;

	*o = (struct handover){ .number = o->number + 1,
				.unanswered = n,
				.is_running = true };
	m->file.number = o->number;
	mutex_unlock(&c->mu);
	for (size_t i = 0; i < n; i++)
		hub_tell(c->me->hub, &to[i], m);
	mutex_lock(&c->mu);
	while (o->unanswered > 0 && !gives_up && clock_ms() < deadline_ms) {
		mutex_unlock(&c->mu);
		gives_up = h->pause(h->ctx);
		mutex_lock(&c->mu);
	}
	o->unanswered = 0;
}

static void note_answer_locked(struct handover *o, const struct heard *m)
{
	if (m->number != o->number || o->unanswered == 0)
		return;
	o->unanswered--;
	if (m->state == FILE_WHOLE || m->state == FILE_FETCHING) {
		o->state = m->state;
		o->taker = m->from;
		o->unanswered = 0;
	}
}

/* Makes a relayed uploader refer other machines to the taker for a while, as
 * after any transfer out of its LAN. */
static void mark_sent_locked(struct content *c, const struct file_ref *r)
{
	struct blob *b = catalog_find(c, r);

	if (b != nullptr) {
		b->taken_ms = clock_ms();
		b->batch_id = ++c->last_batch_id;
	}
}

static bool offer_and_send_locked(struct content *c, const struct handing *h,
				  struct bytes data, const struct addr *to,
				  size_t n) NEEDS(c->mu)
{
	struct file_ref_text ref = file_ref_text(h->ref);
	struct message m = { MSG_GET_FILE, .file.ref = text_of(ref.s) };
	struct handover *o = &c->handover;

	ask_locked(c, h, &m, to, n);
	if (o->state == FILE_FETCHING) {
		struct addr taker = o->taker;

		m.file.data = data;
		mark_sent_locked(c, h->ref);
		ask_locked(c, h, &m, &taker, 1);
	}
	o->is_running = false;
	return o->state == FILE_WHOLE;
}

/* Lists the neighbors that can take a file and pass it on without a relay. */
static size_t list_takers(struct hub *hub, struct addr out[LINK_SLOTS])
{
	struct neighbor v[LINK_SLOTS];
	size_t linked = hub_neighbors(hub, v), n = 0;

	for (size_t i = 0; i < linked; i++)
		if (v[i].release >= FIRST_RELEASE &&
		    !addr_is_relayed(&v[i].id.addr))
			out[n++] = v[i].id.addr;
	return n;
}

bool handover_run(struct handing h)
{
	struct content *c = h.content;
	struct addr to[LINK_SLOTS];
	size_t n = list_takers(c->me->hub, to);
	uint8_t data[HANDOVER_BYTES];
	bool is_copied = false;
	const struct blob *b;
	int fd;

	h.rtt_ms = hub_nearest_ms(c->me->hub);
	if (n == 0 || !batching_hands_over(h.ref->size, h.rtt_ms,
					   c->me->config->store.files_rate))
		return false;
	catalog_lock(c);
	b = catalog_find(c, h.ref);
	fd = b != nullptr && b->whole ? storage_open_blob(c, b) : -1;
	if (fd >= 0 && !c->handover.is_running &&
	    storage_read_at(fd, data, (size_t)h.ref->size, 0) == 0)
		is_copied = offer_and_send_locked(
			c, &h, (struct bytes){ data, (size_t)h.ref->size }, to,
			n);
	mutex_unlock(&c->mu);
	files_close(fd);
	return is_copied;
}

/* --- the neighbor --- */

/* Returns the state as for a probe, but FILE_FETCHING only if this machine
 * takes the content now. */
static enum file_state state_for_uploader(struct content *c,
					  const struct file_ref *r)
{
	enum file_state state;
	struct blob *b;

	catalog_lock(c);
	b = catalog_find(c, r);
	state = mirrors_folder_status(c, b).state;
	if (state == FILE_FETCHING &&
	    (b->whole || c->me->config->store.files_rate > 0))
		state = FILE_BUSY;
	mutex_unlock(&c->mu);
	return state;
}

static void answer_uploader(const struct heard *h)
{
	struct content *c = h->content;
	struct digest list = digest_of(h->data, h->size);
	struct message m = { MSG_FILE, .file.number = h->number,
			     .file.state = state_for_uploader(c, &h->ref) };

	if (m.file.state == FILE_FETCHING && h->size > 0 &&
	    h->size == h->ref.size && file_piece_list_matches(&h->ref, &list) &&
	    put_received(c, (struct bytes){ h->data, h->size }) == 0)
		m.file.state = state_for_uploader(c, &h->ref);
	hub_tell(c->me->hub, &h->from, &m);
}

static void handle_heard(struct job *job, struct waker *, bool stopped)
{
	struct heard *h = (struct heard *)job;
	struct content *c = h->content;

	if (!stopped && h->is_answer) {
		mutex_lock(&c->mu);
		note_answer_locked(&c->handover, h);
		mutex_unlock(&c->mu);
	} else if (!stopped) {
		answer_uploader(h);
	}
	free(h);
}

void handover_hear(struct content *c, const struct addr *from,
		   const struct message *m)
{
	const struct msg_file *f = &m->file;
	size_t size = f->data.n <= HANDOVER_BYTES ? f->data.n : 0;
	struct heard *h = malloc(sizeof *h + size);

	if (h == nullptr)
		return;
	*h = (struct heard){ .job.run = handle_heard,
			     .content = c,
			     .from = *from,
			     .is_answer = m->type == MSG_FILE,
			     .number = f->number,
			     .state = f->state,
			     .size = size };
	if (size > 0)
		memcpy(h->data, f->data.at, size);
	if ((!h->is_answer && !file_ref_parse(f->ref.at, f->ref.n, &h->ref)) ||
	    pool_busy(c->jobs) >= JOBS_MAX ||
	    pool_submit(c->jobs, &h->job) != ERR_OK)
		free(h);
}
