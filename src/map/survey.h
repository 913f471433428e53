/* Rounds of questions: the seeds first, then everybody whom they and others
 * name.
 *
 * A round begins when somebody looks and the last one is old enough. Those
 * that are silent hold up nobody: the picture is shown after SHOW_MS without
 * their answers, which enter it when they come. One survey is the map; others
 * follow one message each, and do not ask twice who has it. Any thread.
 */
#ifndef MAP_SURVEY_H
#define MAP_SURVEY_H

#include "io/os/pool.h"
#include "map/map.h"
#include "map/picture.h"

/* (c) constant, (s) mu */
struct survey {
	const struct map_host *host; /* (c) */
	struct pool *pool;           /* (c) */
	struct msg_look what;        /* (c) while it is at work */
	struct mutex mu;
	struct cond changed;           /* nobody is left to ask, or no worker */
	struct addr self;              /* (s) of the daemon; none: any */
	struct picture now, before;    /* (s) the last two rounds */
	size_t next;                   /* (s) of now's peers, to be asked */
	size_t left;                   /* (s) who has not answered yet */
	bool heard;                    /* (s) somebody else has */
	unsigned workers, workers_max; /* (s) */
	unsigned at_silent;            /* (s) that ask who was silent before */
	int64_t looked_ms;             /* (s) when somebody did last */
};

/* A round that can be shown. */
struct shown {
	const struct picture *picture;
	int64_t took_ms, age_ms;
	bool heard; /* somebody else answers */
};

void survey_init(struct survey *s, const struct map_host *host,
		 struct pool *pool);
void survey_free(struct survey *s); /* when no worker is left */
/* Begins a round if it is time. True: *out is there until survey_close; false:
 * nothing is yet, ask again. To be closed in any case. */
bool survey_open(struct survey *s, struct shown *out) ACQUIRES(s->mu);
void survey_close(struct survey *s) RELEASES(s->mu);
/* Like survey_open, but runs a new round and waits for it, some seconds at
 * most. *out is that round, however long it took. */
void survey_wait(struct survey *s, struct shown *out) ACQUIRES(s->mu);
/* Follows another message from now on. False: it is at work. */
bool survey_turn_to(struct survey *s, const struct msg_look *what);
/* After pool_stop: no worker is left, or one does not wake up (false). */
bool survey_has_ended(struct survey *s);

#endif
