#include "wire/key_scope.h"

#include "wire/record.h"

#include <stdio.h>
#include <stdlib.h>

#define HASHED "=="

static const struct {
	const char *prefix;
	int words_between; /* between the prefix and the machine's word */
} AGENT_SHAPES[] = {
	{ KEY_RESULT, 1 },   { KEY_AGENT, 0 },   { KEY_REPORT, 0 },
	{ KEY_PROGRESS, 0 }, { KEY_READY, 0 },   { KEY_HAD, 1 },
	{ KEY_BOOTS, 0 },    { KEY_FORGETS, 0 }, { KEY_TRIES, 1 },
	{ KEY_ANSWER, 2 },
};

static bool needs_no_escape(unsigned char c)
{
	return ((c | 32) >= 'a' && (c | 32) <= 'z') || (c >= '0' && c <= '9') ||
	       c == '_' || c == '-';
}

struct machine_word machine_word(const char *name)
{
	struct machine_word word = {};
	size_t n = 0;

	for (const unsigned char *c = (const void *)name;
	     *c != '\0' && n < sizeof word.s; c++)
		n += (size_t)snprintf(word.s + n, sizeof word.s - n,
				      needs_no_escape(*c) ? "%c" : "=%02X", *c);
	if (n >= sizeof word.s)
		(void)snprintf(word.s, sizeof word.s, HASHED "%s",
			       hash_text(hash_of(name, strlen(name))).s);
	return word;
}

static struct plain_text text_after(struct plain_text t, size_t n)
{
	return (struct plain_text){ t.at + n, t.n - n };
}

/* Advances *t past the prefix, if *t begins with it and has more. */
static bool skip_prefix(struct plain_text *t, const char *prefix)
{
	size_t n = strlen(prefix);

	if (t->n <= n || memcmp(t->at, prefix, n) != 0)
		return false;
	*t = text_after(*t, n);
	return true;
}

/* Returns the ID of the name that the word stands for. A byte that machine_word
 * would have escaped stands for itself, as users expect of a name like a:b. */
static struct edge_id id_of_word(struct plain_text word)
{
	char name[TOPIC_MAX];
	struct edge_id id;
	struct hash hash;
	size_t n = 0;

	if (skip_prefix(&word, HASHED) && hash_parse(word.at, word.n, &hash)) {
		memcpy(id.b, hash.b, sizeof id.b);
		return id;
	}
	for (size_t i = 0; i < word.n && n < sizeof name; i++, n++) {
		name[n] = word.at[i];
		if (name[n] != '=' || i + 2 >= word.n)
			continue;
		name[n] = (char)strtoul(
			(char[]){ word.at[i + 1], word.at[i + 2], '\0' },
			nullptr, 16);
		i += 2;
	}
	return edge_id_of(name, n);
}

/* Returns the last word of a text that has exactly `before` other words. For
 * any other text the result is empty. */
static struct plain_text last_word(struct plain_text t, int before)
{
	for (const char *dot; (dot = memchr(t.at, '.', t.n)) != nullptr;
	     before--)
		t = text_after(t, (size_t)(dot + 1 - t.at));
	return before == 0 ? t : (struct plain_text){};
}

/* Returns the machine's word in an agent's key. For other keys it is empty. */
static struct plain_text agent_word(struct plain_text key)
{
	if (!skip_prefix(&(struct plain_text){ key.at, key.n }, DEPLOY_SPACE))
		return (struct plain_text){};
	for (size_t i = 0; i < sizeof AGENT_SHAPES / sizeof *AGENT_SHAPES; i++)
		if (skip_prefix(&key, AGENT_SHAPES[i].prefix))
			return last_word(key, AGENT_SHAPES[i].words_between);
	return (struct plain_text){};
}

/* Returns the key's kind, and in *word the part that names the machine. */
static enum key_kind classify(struct plain_text key, struct plain_text *word)
{
	if (is_machine_key(key)) {
		*word = text_after(key, 1);
		return KEY_KIND_MACHINE_RECORD;
	}
	*word = text_after(key, topic_file_prefix(key.at, key.n));
	if (skip_prefix(word, EDGE_SPACE)) {
		size_t n = 0;

		while (n < word->n && word->at[n] != '.' && word->at[n] != '/')
			n++;
		word->n = n;
		return KEY_KIND_ADDRESSED;
	}
	*word = agent_word(key);
	return word->n > 0 ? KEY_KIND_AGENT : KEY_KIND_COMMON;
}

struct key_scope key_scope_of(struct plain_text key)
{
	struct plain_text word;
	struct key_scope scope = { .kind = classify(key, &word) };

	if (scope.kind == KEY_KIND_MACHINE_RECORD)
		scope.machine = edge_id_of(word.at, word.n);
	else if (scope.kind != KEY_KIND_COMMON)
		scope.machine = id_of_word(word);
	return scope;
}

bool key_is_private(struct plain_text key)
{
	return key_kind_is_private(classify(key, &(struct plain_text){}));
}

bool edge_may_read_key(const struct edge_id *edge, struct plain_text key)
{
	struct plain_text word;
	struct edge_id machine;

	if (!key_kind_is_private(classify(key, &word)))
		return true;
	machine = id_of_word(word);
	return edge_id_equal(&machine, edge);
}

bool key_is_private_to_another(const char *key, const char *name)
{
	struct edge_id id = edge_id_of(name, strlen(name));

	return !edge_may_read_key(&id, (struct plain_text){ key, strlen(key) });
}

bool edge_may_write_key(const struct edge_id *edge, struct plain_text key)
{
	struct key_scope scope = key_scope_of(key);

	return key_kind_is_written_by_machine(scope.kind) &&
	       edge_id_equal(&scope.machine, edge);
}
