#include "member/report.h"

#include "io/os/clock.h"
#include "member/hub.h"
#include "member/seeds.h"

#include <string.h>

void report_time(struct buf *b, int64_t wall_ms)
{
	char text[CLOCK_TEXT_MAX];

	clock_format(wall_ms, text);
	buf_add(b, text + 11, 8); /* of an ISO time */
}

static void show_neighbor(struct buf *b, const struct neighbor *v,
			  int64_t since_ms)
{
	char address[ADDR_TEXT_MAX];

	addr_format(&v->id.addr, address);
	buf_fmt(b, "  %-21s  %-8s  since ", address,
		v->dialed ? "dialed" : "accepted");
	report_time(b, since_ms);
	if (v->rtt_ms < 0)
		buf_str(b, "  rtt -");
	else if (v->rtt_ms == 0)
		buf_str(b, "  rtt <1 ms");
	else
		buf_fmt(b, "  rtt %lld ms", (long long)v->rtt_ms);
}

static void neighbor_json(struct buf *b, const struct neighbor *v,
			  int64_t since_ms)
{
	char address[ADDR_TEXT_MAX];

	addr_format(&v->id.addr, address);
	buf_fmt(b,
		"{\"address\":\"%s\",\"incarnation\":%llu,\"dialed\":%s,"
		"\"since_ms\":%lld,\"rtt_ms\":",
		address, (unsigned long long)v->id.incarnation,
		v->dialed ? "true" : "false", (long long)since_ms);
	if (v->rtt_ms < 0)
		buf_str(b, "null}");
	else
		buf_fmt(b, "%lld}", (long long)v->rtt_ms);
}

/* What a seed said of it is all that is known. */
static void show_alone(struct buf *b, struct member *me)
{
	const char *why = seeds_trouble(me->seeds);

	buf_fmt(b, "0 neighbors, %s\n",
		why != NULL ? why + strlen(SEEDS_ALONE)
			    : "and no seed knows another peer");
}

void report_peers(struct member *me, bool json, const struct snapshot *names,
		  struct buf *b)
{
	struct neighbor v[LINK_SLOTS];
	size_t n = hub_neighbors(me->hub, v);
	int64_t began_ms = clock_wall_ms() - clock_ms();

	if (!json && n == 0)
		show_alone(b, me);
	else if (!json)
		buf_fmt(b, "%zu neighbor%s\n", n, n == 1 ? "" : "s");
	for (size_t i = 0; i < n; i++) {
		(json ? neighbor_json
		      : show_neighbor)(b, &v[i], began_ms + v[i].since_ms);
		if (!json)
			snapshot_label(names, &v[i].id.addr, true, b);
		buf_char(b, '\n');
	}
}
