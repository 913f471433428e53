/* Invariants of the pure state of posts: the send window, the search for
 * rejected posts, and the arrival times of piped input. */
#include "core/posts/post_search.h"
#include "core/posts/post_times.h"
#include "core/posts/post_window.h"
#include "invariant.h"

WRAP(post_window_add);
WRAP(post_window_take_oldest);
WRAP(post_window_reset);
WRAP(post_search_apply_result);
WRAP(post_search_skip_rejected);
WRAP(post_arrivals_record);
WRAP(post_arrivals_consume);

#define RECOUNT_MAX 64 /* a longer list of arrivals is not summed up */

/* The window's unanswered bytes are the sum of its batches. */
static void check_window(const struct post_window *w, unsigned count)
{
	size_t bytes = 0;

	INVARIANT(w->count == count && count <= POST_FLIGHTS_MAX);
	for (unsigned i = 0; i < count; i++)
		bytes += w->flights[(w->oldest + i) % POST_FLIGHTS_MAX].bytes;
	INVARIANT(w->unanswered == bytes);
}

void __wrap_post_window_add(struct post_window *w, struct post_flight f)
{
	unsigned count = w->count;

	__real_post_window_add(w, f);
	check_window(w, count + 1);
}

struct post_flight __wrap_post_window_take_oldest(struct post_window *w)
{
	unsigned count = w->count;
	struct post_flight f = __real_post_window_take_oldest(w);

	check_window(w, count - 1);
	return f;
}

void __wrap_post_window_reset(struct post_window *w)
{
	__real_post_window_reset(w);
	check_window(w, 0);
}

/* A search passes exactly the posts that were stored or set aside. Only the
 * first post of a batch can follow a gap. */
static void check_progress(const struct post_search *old,
			   const struct post_search *s, size_t passed)
{
	INVARIANT(s->rest.after.seq == old->rest.after.seq + (long long)passed);
	INVARIANT(s->has_moved == (old->has_moved || passed > 0));
	INVARIANT(s->has_gap == (old->has_gap && passed == 0));
	INVARIANT(s->span <= post_batch_count(&s->rest));
}

/* A stored post proves that the handler works, and narrows the range that
 * contains the bad post. */
enum post_next __wrap_post_search_apply_result(struct post_search *s,
					       struct post_run_result t)
{
	struct post_search old = *s;
	enum post_next next = __real_post_search_apply_result(s, t);

	check_progress(&old, s, t.stored);
	INVARIANT(s->streak == old.streak + t.stored);
	INVARIANT(t.stored == 0 || !s->suspects->doubts_handler);
	INVARIANT(old.span == 0 || s->span + t.stored <= old.span);
	return next;
}

/* The search starts afresh after a post is set aside. */
enum post_next __wrap_post_search_skip_rejected(struct post_search *s,
						enum post_blame blame)
{
	struct post_search old = *s;
	enum post_next next = __real_post_search_skip_rejected(s, blame);

	check_progress(&old, s, 1);
	INVARIANT(s->span == 0 && s->streak == 0 && s->step > 0);
	INVARIANT(blame != BLAME_UNKNOWN || s->suspects->doubts_handler);
	return next;
}

/* The unread bytes of stdin are the sum of the arrivals, and no finished
 * arrival is empty. */
static void check_arrivals(const struct post_arrivals *a, size_t unread)
{
	const struct post_arrival *list = (const void *)a->list.data;
	size_t count = a->list.len / sizeof *list, bytes = a->latest.bytes;

	INVARIANT(a->unread == unread && a->first <= count && !a->list.failed);
	INVARIANT(!a->is_cut || unread > 0);
	if (count - a->first > RECOUNT_MAX)
		return;
	for (size_t i = a->first; i < count; i++) {
		INVARIANT(list[i].bytes > 0);
		bytes += list[i].bytes;
	}
	INVARIANT(bytes == unread);
}

void __wrap_post_arrivals_record(struct post_arrivals *a, size_t unread,
				 int64_t now_ms)
{
	__real_post_arrivals_record(a, unread, now_ms);
	check_arrivals(a, unread);
}

struct post_arrival __wrap_post_arrivals_consume(struct post_arrivals *a,
						 size_t bytes)
{
	size_t unread = a->unread;
	struct post_arrival taken = __real_post_arrivals_consume(a, bytes);

	check_arrivals(a, unread - taken.bytes);
	return taken;
}
