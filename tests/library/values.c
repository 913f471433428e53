/* Uses values through a daemon that has none yet, and max_values = 128K. */
#include "check.h"

#define VALUE_MAX 65536

static char large[VALUE_MAX + 1];

static void add_key(void *keys, const struct seedpeer_value *v)
{
	size_t n = strlen(keys);

	snprintf((char *)keys + n, 100 - n, "%s ", v->key);
}

static void read_and_write(seedpeer *p)
{
	struct seedpeer_value *v;
	char keys[100] = "";

	OK(seedpeer_put(p, "app.b", "a\0b", 3));
	OK(seedpeer_put(p, "app.a", NULL, 0));
	OK(seedpeer_put(p, "large", large, VALUE_MAX));
	OK(seedpeer_put(p, "app.gone", "x", 1));
	OK(seedpeer_delete(p, "app.gone"));
	OK(seedpeer_get(p, "app.b", &v));
	CHECK(v->size == 3 && memcmp(v->data, "a\0b", 4) == 0);
	CHECK(strcmp(v->key, "app.b") == 0 && strcmp(v->writer, "alpha") == 0);
	CHECK(v->version > 0 && !v->deleted);
	free(v);
	CHECK(seedpeer_list(p, "app.>", add_key, keys) == 2);
	CHECK(seedpeer_list(p, NULL, add_key, keys) == 3);
	CHECK(strcmp(keys, "app.a app.b app.a app.b large ") == 0);
}

static void make_mistakes(seedpeer *p)
{
	struct seedpeer_value *v;

	FAILS(seedpeer_get(p, "app.gone", &v), ENOENT, "no such value");
	FAILS(seedpeer_get(p, "app.a", NULL), EINVAL, "NULL");
	FAILS(seedpeer_put(p, NULL, "x", 1), EINVAL, "a key is");
	FAILS(seedpeer_delete(p, "app.*"), EINVAL, "a key is");
	FAILS(seedpeer_put(p, "app.a", NULL, 1), EINVAL, "NULL");
	FAILS(seedpeer_put(p, "app.a", large, sizeof large), EMSGSIZE, "65536");
	FAILS(seedpeer_put(p, "app.a", large, VALUE_MAX), ENOSPC, "full");
	FAILS(seedpeer_list(p, NULL, NULL, NULL), EINVAL, "NULL");
	CHECK(seedpeer_follow(p, "a..b") == -EINVAL);
}

static void expect(seedpeer *p, const char *key, size_t size, bool deleted)
{
	const struct seedpeer_event *e;

	OK(seedpeer_receive(p, &e, PATIENCE_MS));
	CHECK(e->kind == SEEDPEER_VALUE && strcmp(e->value->key, key) == 0);
	CHECK(e->value->size == size && e->value->deleted == deleted);
	seedpeer_release(e);
}

static void follow(seedpeer *p)
{
	OK(seedpeer_follow(p, "app.>"));
	FAILS(seedpeer_follow(p, NULL), EALREADY, "already");
	expect(p, "app.a", 0, false);
	expect(p, "app.b", 3, false);
	OK(seedpeer_delete(p, "large"));
	OK(seedpeer_delete(p, "app.b"));
	expect(p, "app.b", 0, true);
}

int main(void)
{
	seedpeer *p = seedpeer_new();

	OK(seedpeer_set(p, "receive", "no"));
	OK(seedpeer_set(p, "wait", "60"));
	OK(seedpeer_start(p));
	read_and_write(p);
	make_mistakes(p);
	follow(p);
	seedpeer_stop(p);
	FAILS(seedpeer_put(p, "app.a", "x", 1), ECANCELED, "stopped");
	seedpeer_free(p);
	return 0;
}
