/* A batch with a piece of a large post. Whatever a collector accepts must have
 * one post within the limit, and no byte beyond that post. The input is also
 * tried as the content of such a post. */
#include "base/payload64.h"
#include "base/utf8.h"
#include "fuzz.h"
#include "wire/post_batch.h"
#include "wire/record.h"

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void)argc;
	(void)argv;
	return 0;
}

static struct buf encode(struct post_batch b, const struct post_entry *post)
{
	struct buf out = { 0 };

	post_batch_begin(&b, &out);
	assert_true(post_batch_add(&b, post, 0, &out));
	assert_false(post_batch_add(&b, post, SIZE_MAX, &out));
	post_batch_add_piece(&out, POST_LARGE_FORMAT, &b.piece);
	return out;
}

static void try_batch(struct bytes in)
{
	struct post_entry post;
	struct post_batch b;
	struct bytes posts;
	struct buf out;
	size_t tail;

	if (post_batch_decode(in, &b) != ERR_OK)
		return;
	assert_int_equal(b.large_size > 0, *in.at == POST_LARGE_FORMAT);
	if (b.large_size == 0)
		return;
	assert_int_equal(post_batch_count(&b), 1);
	assert_false(b.has_piece || b.piece.is_lost);
	assert_in_range(b.large_size, 1, POST_DATA_MAX);
	assert_in_range(b.piece.offset, 0, b.large_size);
	assert_in_range(b.after_piece, 0, b.large_size);
	assert_int_equal(b.piece.offset + b.after_piece,
			 b.large_size - b.piece.data.n);
	posts = b.posts;
	assert_true(post_entry_decode_next(&posts, &post));
	post.large_size = b.large_size;
	out = encode(b, &post);
	tail = POST_LABEL_BYTES + 8 + b.piece.data.n;
	assert_int_equal(out.len, in.n);
	assert_memory_equal(out.data + in.n - tail, in.at + in.n - tail, tail);
	buf_free(&out);
}

/* Any content becomes one line, at most as long as its base64. */
static void try_content(struct bytes content)
{
	struct post_batch b = { "r", "shop", .piece.data = content };
	uint8_t label[POST_LABEL_BYTES];
	struct post_entry post = { .data = { label, sizeof label },
				   .large_size = content.n };
	struct buf out, line = { 0 };

	post_label_encode(content, label);
	assert_true(post_label_matches(post.data, content));
	assert_false(post_label_matches(
		post.data, (struct bytes){ content.at, content.n - 1 }));
	out = encode(b, &post);
	assert_int_equal(post_batch_decode(bytes_of(&out), &b), ERR_OK);
	assert_int_equal(b.after_piece, 0);
	b.content = content;
	post_batch_to_json_lines(&b, true, &line);
	assert_true(utf8_valid(line.data, line.len));
	assert_ptr_equal(memchr(line.data, '\n', line.len),
			 line.data + line.len - 1);
	assert_in_range(line.len, content.n, payload64_size(content.n) + 140);
	buf_free(&out);
	buf_free(&line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = { data, size };

	try_batch(in);
	if (size > 0)
		try_content(in);
	return 0;
}
