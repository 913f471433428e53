/* The network as one process sees it: who is there, who is linked to whom, and
 * how a message spread.
 *
 * A map asks the seeds, and then everybody whom they and others name, with Look
 * (R20 of docs/rules.md). It asks only when somebody wants to see it, on a few
 * threads that end soon after. Any thread; nothing here waits but what says so.
 */
#ifndef MAP_MAP_H
#define MAP_MAP_H

#include "config/config.h"
#include "io/admin/http.h"
#include "io/transport/greeting.h"
#include "wire/message.h"

/* Who draws it. */
struct map_host {
	void *ctx;
	bool is_seed;
	struct greeting to_peers, to_seeds; /* their keys outlive the map */
	const struct config *(*config)(void *ctx); /* the one in force */
	/* What it would answer itself, with room for the list; NULL: it is no
	 * daemon, and in no network. */
	void (*view)(void *ctx, const struct msg_look *m,
		     struct addr room[WANT_LIST_MAX], struct message *out);
	/* The newest messages, as a JSON array; NULL: it has none. */
	void (*messages)(void *ctx, bool texts, struct buf *out);
	/* The absent machines, as a JSON array; NULL: it knows none. */
	void (*absent)(void *ctx, struct buf *out);
	/* Publishes; *said is the message. NULL: it cannot. */
	enum err (*say)(void *ctx, const void *data, size_t n,
			struct range *said);
};

struct map;

enum err MUST_CHECK map_new(struct map **m, const struct map_host *host);
/* It asks nobody any more, and nobody waits for it. Idempotent, never blocks.
 * NULL is fine, here and below. */
void map_stop(struct map *m);
/* Waits for its threads, but not for one that looks up a name: that one, and
 * what it uses of the map, stay until the process ends. */
void map_close(struct map *m);

/* Its pages, for http_pages.more; ctx is the map. */
bool map_answer(void *map, const struct http_request *q, struct http_answer *a);

/* Waits until everybody was asked, and writes the network as JSON, like /map,
 * or for Graphviz. ERR_NOT_FOUND: nobody answers. */
enum err MUST_CHECK map_print(struct map *m, bool json, struct buf *out);
/* The same for the way of a message, as a tree or like /trace; some may not
 * have it yet, and are asked again for so long. ERR_NOT_FOUND: nobody holds it;
 * ERR_FULL: too many others are followed. */
enum err MUST_CHECK map_print_trace(struct map *m, const struct msg_look *what,
				    int64_t spread_ms, bool json,
				    struct buf *out);

#endif
