#include "engine/delivery/value_format.h"

#include "base/payload64.h"
#include "io/admin/prompt.h"
#include "wire/codec.h"

#include <stdlib.h>
#include <string.h>

struct bytes value_data(struct bytes records)
{
	struct record r = { .data.at = (const uint8_t *)"" };

	(void)record_next(&records, &r);
	return r.data;
}

static void format_json(struct buf *b, const struct record *r)
{
	buf_str(b, "{\"key\":");
	buf_json(b, r->key.at, r->key.n);
	buf_str(b, r->deleted ? ",\"deleted\":true" : ",\"data\":");
	if (!r->deleted)
		payload64_json(b, r->data.at, r->data.n,
			       codec_wants_base64(r->data.at, r->data.n));
	buf_str(b, ",\"version\":");
	buf_u64(b, r->version);
	buf_str(b, ",\"writer\":");
	buf_json(b, r->writer.at, r->writer.n);
	buf_char(b, '}');
}

void value_format(struct buf *b, const struct record *r, bool json)
{
	if (json) {
		format_json(b, r);
	} else {
		buf_add(b, r->key.at, r->key.n);
		buf_str(b, r->deleted ? " deleted" : " = ");
		buf_visible(b, r->data.at, r->data.n);
	}
	buf_char(b, '\n');
}

void value_format_lines(struct buf *b, struct bytes data)
{
	do {
		const uint8_t *end = memchr(data.at, '\n', data.n);
		size_t n = end != nullptr ? (size_t)(end - data.at) : data.n;

		buf_visible(b, data.at, n);
		buf_char(b, '\n');
		n += end != nullptr;
		data = (struct bytes){ data.at + n, data.n - n };
	} while (data.n > 0);
}

static int compare_keys(const struct record *a, const struct record *b)
{
	int order = memcmp(a->key.at, b->key.at,
			   a->key.n < b->key.n ? a->key.n : b->key.n);

	return order != 0 ? order : (int)a->key.n - (int)b->key.n;
}

static int compare_key_then_position(const void *first, const void *second)
{
	const struct record *a = first, *b = second;
	int order = compare_keys(a, b);

	return order != 0 ? order : a->key.at < b->key.at ? -1 : 1;
}

size_t values_sort(struct bytes all, bool deletions, struct buf *sorted)
{
	struct record *v, r;
	size_t n, kept = 0;

	while (record_next(&all, &r))
		buf_add(sorted, &r, sizeof r);
	v = (void *)sorted->data;
	n = sorted->failed ? 0 : sorted->len / sizeof r;
	if (n > 1)
		qsort(v, n, sizeof r, compare_key_then_position);
	for (size_t i = 0; i < n; i++)
		if ((deletions || !v[i].deleted) &&
		    (i + 1 == n || compare_keys(&v[i], &v[i + 1]) != 0))
			v[kept++] = v[i];
	return kept;
}

static void format_sorted(struct buf *b, struct bytes all, bool deletions,
			  bool json)
{
	SCOPED_BUF sorted = {};
	size_t n = values_sort(all, deletions, &sorted);

	for (size_t i = 0; i < n; i++)
		value_format(b, (const struct record *)(void *)sorted.data + i,
			     json);
	b->failed |= sorted.failed;
}

void values_format(struct buf *b, struct bytes all, bool json)
{
	format_sorted(b, all, false, json);
}

void values_format_with_deletions(struct buf *b, struct bytes all, bool json)
{
	format_sorted(b, all, true, json);
}

int value_exit_status(enum value_status s)
{
	return s == VALUE_OK        ? PROMPT_DONE
	       : s == VALUE_INVALID ? PROMPT_USAGE
	       : s < VALUE_UNKNOWN  ? PROMPT_FAILED
				    : PROMPT_UNREACHABLE;
}

#define QUEUED_WARNING                                                   \
	"queued on this machine: no neighbor has it yet, or no seed is " \
	"reachable"

const char *value_warning(const struct value_result *r)
{
	if (r->status != VALUE_OK)
		return nullptr;
	if (r->stale)
		return STALE_WARNING;
	if (r->unsaved)
		return r->clock_off ? UNSAVED_WARNING "; " CLOCK_WARNING
				    : UNSAVED_WARNING;
	if (r->queued)
		return r->clock_off ? QUEUED_WARNING "; " CLOCK_WARNING
				    : QUEUED_WARNING;
	if (*r->reason != '\0')
		return r->reason;
	return r->clock_off ? CLOCK_WARNING : nullptr;
}
