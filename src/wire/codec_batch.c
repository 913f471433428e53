/* Reads single fields of Messages that were checked when their batch was made.
 */
#include "wire/codec.h"

#include "base/payload64.h"
#include "wire/codec_message.h"

#include <string.h>

bool codec_copy_data(const struct batch *b, uint64_t seq, void *out, size_t n)
{
	const struct batch_item *item = batch_item(b, seq);
	const uint8_t *data;
	struct message m;
	size_t bytes;

	if (item->base64_at > 0) {
		payload64_decode((const char *)b->bytes + item->at +
					 item->base64_at,
				 n, out);
		return true;
	}
	data = codec_data(b, seq, &bytes, &m);
	if (data == nullptr)
		return false;
	memcpy(out, data, n);
	message_clear(&m);
	return true;
}

bool codec_read_time(struct opening *last, const struct batch *b, uint64_t seq,
		     int64_t *time_ms)
{
	struct message m;

	if (message_read_time(last, batch_body(b, seq),
			      batch_body_bytes(b, seq), time_ms))
		return true;
	if (codec_open(b, seq, &m) != ERR_OK)
		return false;
	*time_ms = m.message.time_ms;
	message_clear(&m);
	return true;
}

enum err codec_skim(const struct batch *b, uint64_t seq, struct message *out)
{
	return codec_read_next(&(struct opening){ .skims = true },
			       batch_body(b, seq), batch_body_bytes(b, seq),
			       out)
		       ? ERR_OK
		       : codec_open(b, seq, out);
}

int64_t codec_read_ttl(const struct batch *b, uint64_t seq, int64_t *time_ms)
{
	int64_t ttl_ms;
	struct message m;

	if (codec_skim(b, seq, &m) != ERR_OK)
		return 0;
	ttl_ms = m.message.ttl_ms;
	*time_ms = m.message.time_ms;
	message_clear(&m);
	return ttl_ms;
}
