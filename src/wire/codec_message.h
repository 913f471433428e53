/* A Message as this program writes it, both ways, and fast: almost all that a
 * network carries is Messages, and almost all of those are of our making.
 *
 * Any other valid spelling of one is the codec's, which reads it by the tables
 * of schema.h. Pure but for memory.
 */
#ifndef WIRE_CODEC_MESSAGE_H
#define WIRE_CODEC_MESSAGE_H

#include "wire/codec.h"
#include "wire/scan.h"

/* True: the body is laid out as message_write does it, and *out is what
 * codec_decode_any would make of it. False says nothing about the body. */
bool message_read(const void *body, size_t n, struct message *out);

/* What the string of the field "data" stands for, with or without the field
 * that says base64. Whatever it returns, message_clear frees m. */
enum err MUST_CHECK message_read_data(const struct scan_text *text, bool base64,
				      struct message *m);

/* False: the string is no topic, and *out stays. */
bool message_read_topic(const struct scan_text *text, struct plain_text *out);

/* Reads no further than the time. False says nothing about the body. */
bool message_read_time(struct opening *last, const void *body, size_t n,
		       int64_t *time_ms);

/* Are these all digits of base64, or its padding? NULL has none. */
bool message_is_digits(const void *text, size_t n);

/* codec_decode without message_read, which saves time and changes no answer;
 * apart, so that tests can compare the two. */
enum err MUST_CHECK codec_decode_any(const void *body, size_t n,
				     struct message *out, const char **why);

#define MESSAGE_OPENING "{\"type\":\"Message\",\"origin\":\""
/* Returns how many of n bytes precede the first character of the data, or 0
 * unless they begin a Message in this form. Its rest may be missing. */
size_t message_envelope_bytes(struct opening *last, const void *body, size_t n);

#endif
