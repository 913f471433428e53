#include "wire/file_ref.h"

struct file_ref_text file_ref_text(const struct file_ref *r)
{
	struct file_ref_text text;
	size_t n = decimal_write(text.s, r->size);

	text.s[n] = ' ';
	digest_format(&r->id, text.s + n + 1);
	return text;
}

bool file_ref_parse(const void *text, size_t n, struct file_ref *out)
{
	const char *s = text;
	size_t digits = n - DIGEST_HEX - 1;

	return n > DIGEST_HEX + 1 && s[digits] == ' ' &&
	       (*s != '0' || digits == 1) &&
	       decimal_read(s, digits, FILE_BYTES_MAX, &out->size) &&
	       digest_parse(s + digits + 1, &out->id);
}
