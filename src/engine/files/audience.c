/* Knows which edges may have a blob. Content is asked for by its ID, and
 * several keys may share it, so an edge gets it if it may read any of those
 * keys. */
#include "engine/files/content_impl.h"

#include "wire/key_scope.h"

#include <utlist.h>

void audience_add_key(struct blob *b, struct versions *v, struct plain_text key)
{
	v->is_private = key_is_private(key);
	if (!v->is_private)
		return;
	v->reader = key_scope_of(key).machine;
	DL_APPEND(b->private_keys, v);
	b->private_count++;
}

void audience_remove_key(struct blob *b, struct versions *v)
{
	if (!v->is_private)
		return;
	DL_DELETE(b->private_keys, v);
	b->private_count--;
}

/* Content without a key is not served, but could be the dictionary of a
 * transfer, whose size would then reveal parts of it. */
bool audience_has_edge(const struct blob *b, const struct edge_id *edge)
{
	if (b->keys == 0)
		return b->label != nullptr &&
		       edge_may_read_key(edge, label_key(b));
	if (b->private_count < b->keys)
		return true;
	for (const struct versions *v = b->private_keys; v != nullptr;
	     v = v->next)
		if (edge_id_equal(&v->reader, edge))
			return true;
	return false;
}
