/* Posts to the machine `office`, which takes the files `reports` and the lines
 * `log`, and has no handler for `nowhere`. The file `a.db` exists. */
#include "check.h"

#include <poll.h>

struct reports {
	char text[200];
	int stage;
	uint64_t done, total;
};

/* Describes the first and the last report of each stage. */
static int describe(void *reports, int stage, uint64_t done, uint64_t total)
{
	struct reports *r = reports;
	size_t n = strlen(r->text);

	if (stage != r->stage)
		(void)snprintf(r->text + n, sizeof r->text - n,
			       "%d/%d %d:", (int)r->done, (int)r->total, stage);
	r->stage = stage;
	r->done = done;
	r->total = total;
	return 0;
}

static int stop_in_transfer(void *p, int stage, uint64_t done, uint64_t total)
{
	(void)done, (void)total;
	if (stage == SEEDPEER_TRANSFERRING && p != NULL)
		seedpeer_stop(p);
	return stage == SEEDPEER_TRANSFERRING && p == NULL;
}

static int post_file(seedpeer *p, const char *name, const char *path,
		     const char *machine)
{
	return seedpeer_post_file(p, name, path, machine, 0, -1, NULL, NULL);
}

static void make_mistakes(seedpeer *p)
{
	seedpeer_task *t;

	FAILS(post_file(NULL, "reports", "a.db", "office"), EINVAL, "handle");
	FAILS(post_file(p, NULL, "a.db", "office"), EINVAL, "name");
	FAILS(post_file(p, "reports", NULL, "office"), EINVAL, "path");
	FAILS(post_file(p, "reports", "a.db", NULL), EINVAL, "one machine");
	FAILS(post_file(p, "reports/", "a.db", "office"), EINVAL, "1 to 25");
	FAILS(post_file(p, "reports", "a.db", "office\nsize=1"), EINVAL,
	      "a machine's name");
	FAILS(post_file(p, "reports", "a.db", "ofice"), EINVAL, "no machine");
	FAILS(post_file(p, "reports", "none", "office"), ENOENT, "none");
	FAILS(post_file(p, "reports", "state", "office"), EINVAL, "regular");
	FAILS(seedpeer_post_file(p, "reports", "a.db", "office", 0, 0, NULL,
				 NULL),
	      EINVAL, "time limit");
	FAILS(seedpeer_post_confirmed(p, "log", "x", 1, "ofice", -1), EINVAL,
	      "no machine");
	FAILS(seedpeer_begin_confirm_post(p, NULL, -1, &t), EINVAL, "answer");
	FAILS(seedpeer_begin_confirm_post(p,
					  "{\"name\":\"log\",\"machine\":"
					  "\"office\",\"incarnation\":1}",
					  -1, &t),
	      EINVAL, "answer");
}

static int finish(seedpeer_task *t, char **json)
{
	CHECK(poll(&(struct pollfd){ seedpeer_task_fd(t), POLLIN, 0 }, 1,
		   PATIENCE_MS) == 1);
	return seedpeer_finish(t, json);
}

/* A new queue of the same name must not confirm the post of a dropped one. */
static void outlive_a_queue(seedpeer *p)
{
	char *queued, *answer;
	seedpeer_task *t;

	OK(seedpeer_begin_post(p, "nowhere", "x", 1, "office", -1, &t));
	OK(finish(t, &queued));
	OK(seedpeer_begin_confirm_post(p, queued, 1, &t));
	FAILS(finish(t, NULL), ETIME, "queued, but not confirmed: ");
	OK(seedpeer_ask(p, "posts drop nowhere office", &answer));
	OK(seedpeer_post(p, "nowhere", "y", 1, "office", -1));
	OK(seedpeer_begin_confirm_post(p, queued, -1, &t));
	FAILS(finish(t, NULL), EREMOTEIO, "dropped");
	free(answer);
	free(queued);
}

/* On a busy machine, the time limit must grow until it suffices for queuing. */
static int post_and_wait_briefly(seedpeer *p)
{
	int rc = -EAGAIN;

	for (int ms = 1000;
	     ms < PATIENCE_MS && (rc == -EAGAIN || rc == -ETIMEDOUT); ms *= 4)
		rc = seedpeer_post_confirmed(p, "nowhere", "z", 1, "office",
					     ms);
	return rc;
}

int main(void)
{
	seedpeer *p = seedpeer_new();
	struct reports r = { 0 };

	OK(seedpeer_set(p, "receive", "no"));
	OK(seedpeer_set(p, "wait", "60s"));
	OK(seedpeer_start(p));
	make_mistakes(p);
	OK(seedpeer_post_file(p, "reports", "./a.db", "office", 1, -1, describe,
			      &r));
	CHECK(strcmp(r.text, "0/0 1:300000/300000 2:") == 0);
	CHECK(r.done == 300000 && r.total == 300000);
	CHECK(access("../office/in/shop/a.db", F_OK) == 0);
	OK(seedpeer_post_confirmed(p, "log", "x", 1, "office", -1));
	CHECK(access("../office/log", F_OK) == 0);
	outlive_a_queue(p);
	FAILS(post_and_wait_briefly(p), ETIME, "queued, but not confirmed: ");
	FAILS(seedpeer_post_file(p, "nowhere", "a.db", "office", 1, -1,
				 stop_in_transfer, NULL),
	      ECANCELED, "cancelled");
	FAILS(seedpeer_post_file(p, "nowhere", "a.db", "office", 1, -1,
				 stop_in_transfer, p),
	      ECANCELED, "stopped");
	seedpeer_free(p);
	return 0;
}
