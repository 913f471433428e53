#include "wire/message.h"

#include "test.h"

TEST(names_every_type_as_the_protocol_does)
{
	char names[600] = "";

	for (int i = -1; i <= MSG_TYPES; i++)
		sprintf(names + strlen(names), "%s, ",
			message_name((enum message_type)i));
	assert_string_equal(
		names,
		"?, Register, Get Peer List, Peer List, Death, "
		"Death Reply, Peer Request, Peer Reply, Liveliness, "
		"Liveliness Reply, Message, Have, getData, Not Found, "
		"Graft, Prune, Bye, Identity, Look, View, Query, Answer, "
		"Follow, "
		"Receipt, Sums, Get Ids, Ids, Ids End, "
		"Get Cells, Cells, Equal Cells, Offer, Fetch, Values, Value "
		"Request, "
		"Value Reply, Listen, Connect, Ring, Accept, Relay Reply, "
		"Get File, File, Get Part, Part, Get Notice, Notice, "
		"Ping, Pong, ?, ");
}

TEST(names_every_reason_and_verdict)
{
	char names[300] = "";

	for (int i = 0; i <= 5; i++)
		sprintf(names + strlen(names), "%s %s %s %s\n",
			death_reason_name((enum death_reason)i),
			death_verdict_name((enum death_verdict)i),
			peer_verdict_name((enum peer_verdict)i),
			bye_reason_name((enum bye_reason)i));
	assert_string_equal(names, "left removed accepted rotate\n"
				   "silent verifying busy busy\n"
				   "reset alive duplicate duplicate\n"
				   "refused unknown self slow\n"
				   "? busy ? shutdown\n"
				   "? ? ? ?\n");
}

TEST(clears_a_message_twice)
{
	struct message m = { .type = MSG_MESSAGE, .memory = malloc(3) };

	m.message.data = m.memory;
	message_clear(&m);
	assert_null(m.memory);
	assert_null(m.message.data);
	message_clear(&m);
}
