/* Answers the query "price", or announces an order and asks for its price.
 *     cc price.c -o price $(pkg-config --cflags --libs seedpeer)
 *     ./price                  serves; needs price = unix:/PATH in [queries]
 *     ./price MACHINE ITEM     orders, and asks that machine */
#include <errno.h>
#include <seedpeer.h>
#include <stdio.h>
#include <string.h>

static void print(void *ctx, const struct seedpeer_result *r)
{
	(void)ctx;
	printf("%s: %s %s\n", r->name, r->result, (const char *)r->data);
}

static int order(seedpeer *p, const char *machine, const char *item)
{
	const char *names[] = { machine, NULL };
	struct seedpeer_selection who = { .machines = names };
	struct seedpeer_publication m = { .topic = "orders",
					  .data = item,
					  .size = strlen(item) };
	struct seedpeer_sent sent;
	int rc = seedpeer_publish(p, &m, 10000, &sent);

	if (rc == 0)
		rc = seedpeer_confirm(p, sent.origin, sent.incarnation,
				      sent.seq, &who, 10000, print, NULL);
	if (rc == 0)
		rc = seedpeer_query(p, "price", item, strlen(item), &who, 10000,
				    print, NULL);
	return rc;
}

static int serve(seedpeer *p)
{
	const struct seedpeer_event *event;
	int rc = seedpeer_serve(p, "price");

	while (rc == 0 || rc == -EINTR) {
		rc = seedpeer_receive(p, &event, -1);
		if (rc < 0)
			continue;
		if (event->kind == SEEDPEER_QUERY)
			seedpeer_reply(event, 1, "250", 3);
		seedpeer_release(event);
	}
	return rc;
}

int main(int argc, char **argv)
{
	if (argc != 1 && argc != 3) {
		fprintf(stderr, "usage: price [MACHINE ITEM]\n");
		return 2;
	}
	seedpeer *p = seedpeer_new();
	int failed = p == NULL || seedpeer_set(p, "receive", "no") < 0 ||
		     seedpeer_start(p) < 0 ||
		     (argc == 3 ? order(p, argv[1], argv[2]) : serve(p)) < 0;

	if (failed)
		fprintf(stderr, "price: %s\n", seedpeer_error());
	seedpeer_free(p);
	return failed;
}
