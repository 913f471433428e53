#include "core/values/table/portions.h"

struct search {
	const struct portions *portions;
	const struct edge_id *machine;
};

static struct portion *portion_at(const struct portions *s, size_t i)
{
	return (struct portion *)(void *)s->all.data + i;
}

static size_t portion_count(const struct portions *s)
{
	return s->all.len / sizeof(struct portion);
}

static bool is_portion_of_machine(const void *ctx, uint32_t i)
{
	const struct search *s = ctx;

	return edge_id_equal(&portion_at(s->portions, i)->machine, s->machine);
}

struct portion *portions_find(const struct portions *s, uint64_t secret,
			      const struct edge_id *machine)
{
	uint32_t i = index_find(
		&s->index, hash_keyed(secret, machine, sizeof *machine),
		is_portion_of_machine, &(struct search){ s, machine });

	return i != INDEX_NONE ? portion_at(s, i) : nullptr;
}

struct portion *portions_get(struct portions *s, uint64_t secret,
			     const struct edge_id *machine)
{
	struct portion *found = portions_find(s, secret, machine);
	size_t i = portion_count(s);

	if (found != nullptr)
		return found;
	s->all.failed = false;
	if (!buf_reserve(&s->all, sizeof *found) ||
	    index_put(&s->index, hash_keyed(secret, machine, sizeof *machine),
		      (uint32_t)i) != ERR_OK)
		return nullptr;
	buf_add(&s->all, &(struct portion){ .machine = *machine },
		sizeof *found);
	return portion_at(s, i);
}

void portions_free(struct portions *s)
{
	for (size_t i = 0; i < portion_count(s); i++)
		buf_free(&portion_at(s, i)->private_slots);
	buf_free(&s->all);
	index_free(&s->index);
}
