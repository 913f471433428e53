/* Which machine a key belongs to, and what that allows an edge. */
#include "wire/key_scope.h"

#include "records.h"

static struct edge_id id_of(const char *name)
{
	return edge_id_of(name, strlen(name));
}

static void expect_scope(const char *key, enum key_kind kind, const char *name)
{
	struct key_scope scope = key_scope_of(text_of(key));
	struct edge_id own = id_of(name), other = id_of("other");
	bool private = kind == KEY_KIND_AGENT || kind == KEY_KIND_ADDRESSED;
	bool written =
		kind == KEY_KIND_AGENT || kind == KEY_KIND_MACHINE_RECORD;

	if (scope.kind != kind)
		fail_msg("%s has the kind %d", key, scope.kind);
	if (kind != KEY_KIND_COMMON)
		assert_memory_equal(&scope.machine, &own, sizeof own);
	assert_int_equal(key_is_private(text_of(key)), private);
	assert_true(edge_may_read_key(&own, text_of(key)));
	assert_int_equal(edge_may_read_key(&other, text_of(key)), !private);
	assert_int_equal(edge_may_write_key(&own, text_of(key)), written);
	assert_false(edge_may_write_key(&other, text_of(key)));
}

TEST(a_machine_writes_its_record_and_all_get_it)
{
	expect_scope("$shop7", KEY_KIND_MACHINE_RECORD, "shop7");
	expect_scope("$shop7.eu", KEY_KIND_MACHINE_RECORD, "shop7.eu");
}

TEST(each_key_of_an_agent_belongs_to_its_machine)
{
	static const char *const keys[] = {
		"seedpeer.deploy.result.app.shop7",
		"seedpeer.deploy.agent.shop7",
		"seedpeer.deploy.machine.shop7",
		"seedpeer.deploy.progress.shop7",
		"seedpeer.deploy.ready.shop7",
		"seedpeer.deploy.had.app.shop7",
		"seedpeer.deploy.boots.shop7",
		"seedpeer.deploy.forgets.shop7",
		"seedpeer.deploy.tries.app.shop7",
		"seedpeer.deploy.answer.0123456789ab.run0-0001.shop7",
	};

	for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
		expect_scope(keys[i], KEY_KIND_AGENT, "shop7");
}

TEST(a_key_of_another_shape_is_common)
{
	static const char *const keys[] = {
		"17",
		"price.17",
		"seedpeer.deploy.17",
		"seedpeer.deploy.release.app.17",
		"seedpeer.deploy.sources.17",
		"seedpeer.deploy.question.0123456789ab.17",
		"file~seedpeer.deploy.content.app.17",
		"file~seedpeer.deploy.agent.17",
		"seedpeer.deploy.agent.",
		"seedpeer.deploy.agent.x.17",
		"seedpeer.deploy.result.17",
		"seedpeer.deploy.result.app.x.17",
		"seedpeer.deploy.answer.x.17",
		"x.seedpeer.deploy.agent.17",
		"seedpeer.edge",
		"seedpeer.edges.17.a",
		"x.seedpeer.edge.17.a",
	};

	for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
		expect_scope(keys[i], KEY_KIND_COMMON, "17");
	assert_false(edge_may_write_key(&(struct edge_id){}, text_of("a")));
}

TEST(values_files_and_folders_are_addressed_to_a_machine)
{
	static const struct {
		const char *key, *name;
	} rows[] = {
		{ "seedpeer.edge.shop7.tariff", "shop7" },
		{ "seedpeer.edge.shop7", "shop7" },
		{ "seedpeer.edge.shop7.eu.tariff", "shop7" },
		{ "seedpeer.edge.shop7=2Eeu.tariff", "shop7.eu" },
		{ "seedpeer.edge.shop7=2e.tariff", "shop7." },
		{ "seedpeer.edge.shop7=2.tariff", "shop7=2" },
		{ "seedpeer.edge.Shop7.tariff", "Shop7" },
		{ "seedpeer.edge.eu:7.tariff", "eu:7" },
		{ "file~seedpeer.edge.shop7.logo.png", "shop7" },
		{ "file~seedpeer.edge.shop7.menu/a.txt", "shop7" },
		{ "file~seedpeer.edge.shop7/a.txt", "shop7" },
	};

	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		expect_scope(rows[i].key, KEY_KIND_ADDRESSED, rows[i].name);
}

TEST(a_name_becomes_one_word)
{
	assert_string_equal(machine_word("azAZ09_-").s, "azAZ09_-");
	assert_string_equal(machine_word("a.b/@:\xc3\xbc").s,
			    "a=2Eb=2F=40=3A=C3=BC");
}

TEST(a_word_that_is_too_long_becomes_a_hash)
{
	char name[64] = "", key[TOPIC_MAX + 1];

	memset(name, '.', MACHINE_WORD_MAX / 3);
	assert_int_equal(strlen(machine_word(name).s), MACHINE_WORD_MAX);
	name[MACHINE_WORD_MAX / 3] = 'a';
	assert_int_equal(strlen(machine_word(name).s), 2 + HASH_HEX);
	(void)snprintf(key, sizeof key, KEY_AGENT "%s", machine_word(name).s);
	expect_scope(key, KEY_KIND_AGENT, name);
}
