/* Base64 for payloads. It accepts and writes the same text as base/crypto.h,
 * but its time depends on the data, so it is not for keys. Pure. */
#ifndef BASE_PAYLOAD64_H
#define BASE_PAYLOAD64_H

#include "base/buf.h"

static inline size_t payload64_size(size_t bytes)
{
	return (bytes + 2) / 3 * 4;
}

/* Writes payload64_size(n) characters, and no NUL. */
void payload64_encode(const void *bytes, size_t n, char *out);
void payload64_add(struct buf *b, const void *bytes, size_t n);
/* Appends the bytes as a JSON string. With `base64`, it encodes them, and also
 * appends the member "encoding":"base64". */
void payload64_json(struct buf *b, const void *bytes, size_t n, bool base64);
/* Returns the length of the longest valid base64 that the text begins with, and
 * in *bytes its decoded size. */
size_t payload64_scan(const char *text, size_t n, size_t *bytes);
/* Decodes the first `bytes` bytes of a text that payload64_scan accepted. */
void payload64_decode(const char *text, size_t bytes, void *out);
/* Replaces n characters with their bytes. Returns false unless all of them are
 * valid base64. */
bool payload64_decode_in_place(char *text, size_t n, size_t *bytes);

#endif
