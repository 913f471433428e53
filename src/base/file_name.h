/* Converts between file names and the keys under which files are shared. Bytes
 * that a key cannot hold are escaped as +=HEX=, so "file~a b" becomes
 * "file~a+=20=b". Pure. */
#ifndef BASE_FILE_NAME_H
#define BASE_FILE_NAME_H

#include "base/topic.h"

/* Encodes a file's key or pattern, and returns `out`, which may be `text`.
 * Returns `text` unchanged if it needs no encoding, would be too long, or has
 * the path component . or .. */
const char *file_key_encode(const char *text, char out[TOPIC_MAX + 1]);
/* Decodes the file name in a valid file key; the result points into `out`. It
 * accepts only escapes that file_key_encode writes, so no key can hide a slash
 * or a NUL. */
const char *file_key_name(const char *key, size_t n, char out[TOPIC_MAX + 1]);

#endif
