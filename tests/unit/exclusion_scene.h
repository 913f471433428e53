/* A scene is what a command finds on the machine "admin", whose key is A.
 *
 * The usual network also has a bakery with the key B, and a van with the key V,
 * which gets stolen. A machine's key is a capital letter, and a network key is
 * a digit. Times and serials are small numbers of milliseconds.
 *
 * A list of keys reads "bakery key B at 1, ghost no key at 8". The time is
 * when the key was first seen, or the serial of the notice that has excluded
 * it. The word "edge" may follow the time. */
#ifndef EXCLUSION_SCENE_H
#define EXCLUSION_SCENE_H

#include "deploy_rows.h"
#include "exclusion_fixture.h"

#define ADMIN_AND_BAKERY "admin key A at 1, bakery key B at 1"
#define ALL_THREE ADMIN_AND_BAKERY ", van key V at 1"

struct notice_spec {
	unsigned serial; /* 0 if there is no notice */
	/* Whoever has one of these keys can fetch the notice. The last is the
	 * new key that it distributes. */
	const char *network_keys;
	const char *excluded, *stay; /* lists of keys */
};

/* The usual first notice. It replaces the network key 0 by 1. */
#define VAN_EXCLUDED                    \
	{ .serial = 5,                  \
	  .network_keys = "0 1",        \
	  .excluded = "van key V at 5", \
	  .stay = ADMIN_AND_BAKERY }

/* A member's daemon has started at the time 7, unless this says otherwise. */
enum presence { LIVE, ABSENT, DUPLICATE, RUN_UNKNOWN, STARTED_AT_3 };

struct member_spec {
	const char *name;
	enum presence presence;
	bool edge; /* it has the address of an edge */
};

/* What a machine's agent reports about its keys. */
struct report_spec {
	const char *name;
	char key;
	int network_key; /* the key with which the report is proven */
	unsigned notice_serial;
	bool from_old_run;
	bool two_network_keys;
	bool lacks_signer; /* it does not trust the draft's signer */
	bool other_name;   /* the report's text names another machine */
	const char *fault; /* the agent reports this instead of its keys */
	bool knows_edges, runs_seed;
};

#define SCENE_MAX 3 /* members, reports, or offered notices */

struct scene {
	const char *network_keys;  /* this machine's, such as "1 0" */
	struct notice_spec notice; /* this machine's own */
	const char *seen;          /* the keys reported since the notice */
	struct member_spec members[SCENE_MAX]; /* sorted by name */
	struct report_spec reports[SCENE_MAX];
	struct notice_spec offered[SCENE_MAX]; /* by the seeds */
	unsigned now_ms;
	bool no_seed_answers;
};

/* What survey_of has made of the last scene, and room for a test's results. */
static struct {
	struct keyring keys;
	struct key_notice notice, offered[SCENE_MAX], draft;
	struct known_keys known;
	struct machine members[SCENE_MAX];
	struct key_list late;
	struct buf text;
} world;

static inline int clear_scene(void **state)
{
	(void)state;
	notice_free(&world.notice);
	for (size_t i = 0; i < SCENE_MAX; i++)
		notice_free(&world.offered[i]);
	notice_free(&world.draft);
	key_list_free(&world.known.all);
	key_list_free(&world.late);
	buf_free(&world.text);
	return 0;
}

/* Appends a list of keys, which may be NULL, to `out`. */
static inline void parse_entries(const char *list, struct key_list *out)
{
	for (const char *at = or_empty(list); *at != '\0';) {
		int length = (int)strcspn(at, " ");
		struct key_entry e = { .key = NO_PUBLIC_KEY };

		FORMAT(e.name, "%.*s", length, at);
		at += length;
		if (text_skip(&at, " key "))
			FORMAT(e.key, "%s", machine_key(*at++)->public_key);
		else
			assert_true(text_skip(&at, " no key"));
		assert_true(text_skip(&at, " at "));
		assert_true(text_number(&at, INT64_MAX, &e.time));
		e.edge = text_skip(&at, " edge");
		key_list_add(out, &e);
		at += strspn(at, ", ");
	}
}

/* Appends "bakery key B" or "ghost no key" to world.text. */
static inline void show_name_and_key(const struct key_entry *e)
{
	for (int letter = 'A'; letter <= 'Z'; letter++)
		if (strcmp(machine_key(letter)->public_key, e->key) == 0) {
			buf_fmt(&world.text, "%s key %c", e->name, letter);
			return;
		}
	assert_string_equal(e->key, NO_PUBLIC_KEY);
	buf_fmt(&world.text, "%s no key", e->name);
}

/* Returns the list in words. The next use of world.text overwrites them. */
static inline const char *shown_entries(const struct key_list *list)
{
	buf_reset(&world.text);
	for (size_t i = 0; i < list->count; i++) {
		buf_str(&world.text, i > 0 ? ", " : "");
		show_name_and_key(&list->at[i]);
		buf_fmt(&world.text, " at %d%s", (int)list->at[i].time,
			list->at[i].edge ? " edge" : "");
	}
	return buf_said(&world.text);
}

/* Creates a notice. The caller frees it. */
static inline struct key_notice notice_from(const struct notice_spec *spec)
{
	struct key_notice n = { .signature = "", .head.serial = spec->serial };
	struct member_key key = { 0 };

	if (spec->serial == 0)
		return n;
	n.head.passes = calloc(10, sizeof key);
	for (const char *at = spec->network_keys; *at != '\0'; at++) {
		if (*at == ' ')
			continue;
		key = network_key(*at);
		n.head.passes[n.head.pass_count++] = key_pass_of(&key);
	}
	parse_entries(spec->excluded, &n.excluded);
	parse_entries(spec->stay, &n.machines);
	for (size_t i = 0; i < n.machines.count; i++)
		assert_true(machine_key_seal(n.machines.at[i].key, &key,
					     n.machines.at[i].box));
	return n;
}

static inline const char *report_text(const struct report_spec *spec)
{
	static char text[REPORT_MAX + 1];
	struct member_key key = network_key('0' + spec->network_key);
	struct machine_report r = { .serial = spec->notice_serial,
				    .knows_edges = spec->knows_edges,
				    .runs_seed = spec->runs_seed,
				    .key_count =
					    spec->two_network_keys ? 2 : 1 };

	FORMAT(r.name, "%s", spec->other_name ? "stranger" : spec->name);
	FORMAT(r.run, "%s", spec->from_old_run ? "6" : "7");
	FORMAT(r.key, "%s", machine_key(spec->key)->public_key);
	report_set_signers(&r, spec->lacks_signer ? "" : "* ssh-x " SIGNER);
	if (spec->fault != NULL)
		report_format_fault(r.run, spec->fault, text);
	else
		report_format(&r, &key, text);
	return text;
}

static inline const char *report_of(const void *scene, const char *name)
{
	const struct report_spec *reports =
		((const struct scene *)scene)->reports;

	for (size_t i = 0; i < SCENE_MAX && reports[i].name != NULL; i++)
		if (strcmp(reports[i].name, name) == 0)
			return report_text(&reports[i]);
	return NULL;
}

static inline struct machine member_from(const struct member_spec *spec)
{
	struct machine m = { .since = "7",
			     .edge = spec->edge,
			     .absent = spec->presence == ABSENT,
			     .duplicate = spec->presence == DUPLICATE };

	FORMAT(m.about.name, "%s", spec->name);
	if (spec->presence == RUN_UNKNOWN)
		FORMAT(m.since, "0");
	if (spec->presence == STARTED_AT_3)
		FORMAT(m.since, "3");
	return m;
}

/* Fills `world` from the scene. The survey points into both. */
static inline struct key_survey survey_of(const struct scene *scene)
{
	struct key_survey s = {
		.name = "admin",
		.public_key = machine_key('A')->public_key,
		.keys = &world.keys,
		.notice = &world.notice,
		.known = &world.known,
		.members = world.members,
		.offered = world.offered,
		.seed_answered = !scene->no_seed_answers,
		.now_ms = scene->now_ms,
		.report_of = report_of,
		.ctx = scene,
	};

	clear_scene(NULL);
	world.keys = ring(scene->network_keys);
	world.notice = notice_from(&scene->notice);
	assert_true(
		known_parse("", &world.notice, &world.keys.v[0], &world.known));
	parse_entries(scene->seen, &world.known.all);
	for (size_t i = 0; i < SCENE_MAX; i++) {
		if (scene->members[i].name != NULL)
			world.members[s.member_count++] =
				member_from(&scene->members[i]);
		if (scene->offered[i].serial != 0)
			world.offered[s.offered_count++] =
				notice_from(&scene->offered[i]);
	}
	return s;
}

/* Returns the error of a call that has failed, or "" if it has not. */
static inline const char *refusal(bool ok)
{
	return ok ? "" : error_text();
}

#endif
