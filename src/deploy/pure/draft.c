#include "deploy/pure/draft.h"

#include <sys/param.h>

static bool is_named(const struct order *o, const char *name)
{
	for (size_t i = 0; i < o->count; i++)
		if (strcmp(o->names[i], name) == 0)
			return true;
	return false;
}

static uint64_t newest_serial(const struct survey *s)
{
	uint64_t serial = s->notice->head.serial;

	for (size_t i = 0; i < s->offered_count; i++)
		serial = MAX(serial, s->offered[i].head.serial);
	return serial;
}

/* Appends a pass, unless it is listed. */
static void add_pass(struct notice_head *h, struct member_key pass)
{
	if (notice_head_find(h, &pass.id) != NULL)
		return;
	h->passes = allocated(
		realloc(h->passes, (h->pass_count + 1) * sizeof *h->passes));
	h->passes[h->pass_count++] = pass;
}

/* Lets the holders of every earlier key fetch the notice, also those of a rival
 * notice's key. The serial exceeds all known ones, whatever the clock says. */
static void fill_head(const struct survey *s, const struct order *o,
		      const struct member_key *key, struct notice_head *h)
{
	h->serial = MAX(o->now_ms, newest_serial(s) + 1);
	for (size_t i = 0; i <= s->offered_count; i++) {
		const struct notice *n =
			i == 0 ? s->notice : &s->offered[i - 1];

		for (size_t k = 0; k < n->head.pass_count; k++)
			add_pass(h, n->head.passes[k]);
	}
	for (size_t i = 0; i < s->keys->n; i++)
		add_pass(h, notice_pass_of(&s->keys->v[i]));
	add_pass(h, notice_pass_of(key));
}

/* Returns the key that a machine had at its loss, NO_PUBLIC_KEY if that is
 * unknown, or NULL if no list has the name. */
static const char *lost_key(const struct survey *s, const struct order *o,
			    const char *name)
{
	const struct key_entry *e = known_before(s->known, name, o->since_ms);
	bool exists = survey_member(s, name) != NULL;

	if (e == NULL)
		e = key_list_find(&s->known->all, name, NULL);
	if (e == NULL)
		e = key_list_find(&s->notice->excluded, name, NULL);
	for (size_t i = 0; i < s->offered_count; i++)
		exists |= key_list_find(&s->offered[i].excluded, name, NULL) !=
			  NULL;
	return e != NULL ? e->key : exists ? NO_PUBLIC_KEY : NULL;
}

static bool add_exclusion(const struct survey *s, const struct order *o,
			  const char *name, struct notice *n)
{
	const char *key = lost_key(s, o, name);
	struct key_entry e = { .time = n->head.serial }, *earlier;

	if (key == NULL)
		return FAIL("no machine is named %s; 'machines' lists them",
			    name);
	if (strcmp(name, s->name) == 0)
		return FAIL("%s is this machine; run the command on another "
			    "one with a seed",
			    name);
	if (key_list_find(&o->kept, name, NULL) != NULL ||
	    key_list_find(&o->kept, NULL, key) != NULL)
		return FAIL("%s cannot be both excluded and kept", name);
	FORMAT(e.name, "%s", name);
	FORMAT(e.key, "%s", key);
	earlier = key_list_find(&n->excluded, name, key);
	*(earlier != NULL ? earlier : key_list_add(&n->excluded, &e)) = e;
	return true;
}

/* Adds the keys that stay whatever their dates: this machine's, and the kept.
 */
static bool add_kept(const struct survey *s, const struct order *o,
		     struct notice *n)
{
	const struct key_entry *own =
		key_list_find(&s->known->all, s->name, s->public_key);
	struct key_entry e = {
		.time = own != NULL ? known_first(s->known, own)->time
				    : o->now_ms
	};

	FORMAT(e.name, "%s", s->name);
	FORMAT(e.key, "%s", s->public_key);
	key_list_add(&n->machines, &e);
	for (size_t i = 0; i < o->kept.count; i++) {
		const struct key_entry *k = &o->kept.at[i];

		if (key_list_find(&n->machines, k->name, NULL) == NULL)
			key_list_add(&n->machines, k);
		else if (key_list_find(&n->machines, k->name, k->key) == NULL)
			return FAIL("%s cannot have two keys", k->name);
	}
	return true;
}

/* Returns whether an excluded machine had this key before its loss. Later, the
 * thief can report the key of an honest machine as its own. */
static bool is_lost(const struct survey *s, const struct order *o,
		    const char *key)
{
	for (size_t i = 0; i < o->count; i++) {
		const struct key_entry *e =
			known_before(s->known, o->names[i], o->since_ms);

		if (e != NULL && strcmp(e->key, key) == 0)
			return true;
	}
	return false;
}

/* Adds the last key of each other name from before the loss. */
static void add_known(const struct survey *s, const struct order *o,
		      struct notice *n, struct key_list *late)
{
	for (size_t i = 0; i < s->known->all.count; i++) {
		const struct key_entry *e = &s->known->all.at[i];
		const struct key_entry *first = known_first(s->known, e);

		if (is_named(o, e->name) || notice_excludes(s->notice, e->key))
			continue;
		if (e == known_before(s->known, e->name, o->since_ms) &&
		    !is_lost(s, o, e->key) &&
		    key_list_find(&n->machines, e->name, NULL) == NULL)
			key_list_add(&n->machines, first);
		if (e == first && e->time >= o->since_ms &&
		    key_list_find(&n->machines, e->name, e->key) == NULL)
			key_list_add(late, e);
	}
}

bool draft_create(const struct survey *s, const struct order *o,
		  const struct member_key *key, struct notice *out,
		  struct key_list *late)
{
	struct notice n = { 0 };
	struct buf text = { 0 };
	bool ok = o->since_ms <= o->now_ms || FAIL("--since is in the future");

	fill_head(s, o, key, &n.head);
	for (size_t i = 0; i < s->notice->excluded.count; i++)
		key_list_add(&n.excluded, &s->notice->excluded.at[i]);
	for (size_t i = 0; ok && i < o->count; i++)
		ok = add_exclusion(s, o, o->names[i], &n);
	ok = ok && add_kept(s, o, &n);
	add_known(s, o, &n, late);
	for (size_t i = 0; ok && i < n.machines.count; i++)
		ok = machine_key_seal(n.machines.at[i].key, key,
				      n.machines.at[i].box);
	notice_format(&n, &text);
	ok = ok && notice_parse(buf_said(&text), out);
	notice_free(&n);
	buf_free(&text);
	return ok;
}

/* Checks that the notice keeps the exclusions of all that the seeds have. */
static bool check_offered(const struct survey *s, const struct notice *n)
{
	struct buf names = { 0 };
	bool ok;

	for (size_t i = 0; i < s->offered_count; i++)
		notice_drops(n, &s->offered[i], &names);
	ok = names.len == 0 ||
	     FAIL("a seed has a notice that excludes other machines; add these "
		  "names:%s",
		  buf_said(&names));
	buf_free(&names);
	return ok;
}

static void doubt_machine(const struct survey *s, const struct notice *n,
			  const char *name, struct buf *doubts)
{
	const struct machine *m = survey_member(s, name);
	struct machine_report r;

	if (m != NULL && m->duplicate)
		buf_fmt(doubts, "%s is the name of two members\n", name);
	else if (m != NULL && !m->absent && !survey_is_fresh(s, name))
		buf_fmt(doubts,
			"%s is live, but its agent has not reported since its "
			"daemon started\n",
			name);
	else if (*n->signature != '\0' && survey_report(s, name, &r) &&
		 !report_trusts(&r, n->signature))
		buf_fmt(doubts, "%s does not list this signer under *\n", name);
}

static void find_doubts(const struct survey *s, const struct notice *n,
			struct buf *doubts)
{
	for (size_t i = 0; i < s->member_count; i++) {
		const char *name = s->members[i].about.name;

		if (key_list_find(&n->machines, name, NULL) == NULL &&
		    key_list_find(&n->excluded, name, NULL) == NULL)
			buf_fmt(doubts, "%s would be left out: %s\n", name,
				key_list_find(&s->known->all, name, NULL) !=
						NULL
					? "it has no key from before --since"
					: "it has never reported a key");
	}
	for (size_t i = 0; i < n->machines.count; i++)
		doubt_machine(s, n, n->machines.at[i].name, doubts);
	if (s->hint > newest_serial(s))
		buf_str(doubts,
			"the network has a newer notice than this machine; "
			"copy the file '" NOTICE_FILE "' from another one\n");
}

bool draft_check(const struct survey *s, const struct notice *n,
		 struct buf *doubts)
{
	if (!survey_is_current(s))
		return false;
	if (n->head.serial <= newest_serial(s))
		return FAIL("the draft is outdated: there is a notice that is "
			    "as new");
	if (!notice_may_follow(n, s->notice, s->keys))
		return FAIL("the draft is outdated: %s", error_text());
	if (!notice_revokes(n, NULL, &(struct keyring){ { s->keys->v[0] }, 1 }))
		return FAIL(
			"the draft is outdated: the network key has changed");
	if (key_list_find(&n->machines, s->name, s->public_key) == NULL)
		return FAIL("the draft has no key for this machine");
	find_doubts(s, n, doubts);
	return check_offered(s, n);
}
