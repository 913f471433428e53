#include "peer/chatter.h"

#include "io/os/clock.h"
#include "engine/member/hub/hub.h"
#include "engine/member/publisher.h"

#include <stdio.h>

/* 0: silent. */
static int64_t interval_ms(const struct chatter *c)
{
	const struct peer *p = c->peer;

	if (p->options->send || p->options->receive)
		return 0;
	return p->run.member.config->peer.message_interval_ms;
}

int chatter_wait(const struct chatter *c)
{
	int64_t interval = interval_ms(c);

	return interval == 0 ? -1 : clock_left(c->said_ms + interval);
}

void chatter_say(struct chatter *c)
{
	static const char *const words[] = { "hello", "hi", "bye" };
	char text[128];
	struct identity self;
	struct range said;
	int n;

	if (chatter_wait(c) != 0)
		return;
	c->said_ms = clock_ms();
	self = hub_self(c->peer->run.member.hub);
	c->number++;
	n = snprintf(text, sizeof text, "%s from %s, number %llu",
		     words[(c->number - 1) % 3], addr_text(&self.addr).s,
		     (unsigned long long)c->number);
	/* A demo message that cannot be sent is no loss. */
	(void)!publisher_send(
		&c->peer->run.member,
		&(struct line){ .text = text, .bytes = (size_t)n }, false,
		&said);
}
