/* Labels content with the latest record that referred to it. After a crash,
 * that tells replaced content from content whose record is lost or yet to come.
 */
#include "content/content_impl.h"

#include "io/os/files.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define DIGITS "0123456789"
#define VERSION_BITS 53
#define LABEL_BYTES (sizeof "18446744073709551615 \n" + TOPIC_MAX)

void label_set(struct blob *b, const struct record *r)
{
	char text[LABEL_BYTES];

	(void)snprintf(text, sizeof text, "%" PRIu64 " %.*s\n", r->version,
		       (int)r->key.n, r->key.at);
	b->label_saved &= b->label != NULL && strcmp(b->label, text) == 0;
	free(b->label);
	b->label = strdup(text);
}

void label_save(const struct content *c, struct blob *b)
{
	int fd;

	if (b->label_saved || b->label == NULL || !b->on_disk)
		return;
	fd = open(folder_path(c, &b->ref.id, LABEL).s,
		  O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	b->label_saved =
		fd >= 0 && folder_write(fd, b->label, strlen(b->label), 0) == 0;
	files_close(fd);
}

void label_load(const struct content *c, struct blob *b)
{
	int fd =
		open(folder_path(c, &b->ref.id, LABEL).s, O_RDONLY | O_CLOEXEC);
	char text[LABEL_BYTES] = "";

	if (fd >= 0 && read(fd, text, sizeof text - 1) > 0 &&
	    strchr(text, '\n') != NULL)
		b->label = strndup(text, strcspn(text, "\n") + 1);
	b->label_saved = b->label != NULL;
	files_close(fd);
}

uint32_t label_replaced(const struct blob *b, const struct value_table *t)
{
	char *key;
	uint64_t version = strtoull(b->label != NULL ? b->label : "", &key, 10);
	uint32_t slot;

	if (*key++ != ' ')
		return INDEX_NONE;
	slot = table_slot(t, (struct plain_text){ key, strcspn(key, "\n") });
	if (slot == INDEX_NONE ||
	    value_record(table_at(t, slot)).version <= version)
		return INDEX_NONE;
	return slot;
}

uint64_t label_likeness(const struct blob *b, const struct blob *other)
{
	const char *x = b->label != NULL ? strchr(b->label, ' ') : NULL;
	const char *y = other->label != NULL ? strchr(other->label, ' ') : NULL;
	uint64_t common = 0;

	if (x == NULL || y == NULL)
		return 0;
	for (; *x != '\0' && *x == *y; x++, y++)
		common++;
	do {
		x += strspn(x, DIGITS);
		y += strspn(y, DIGITS);
		if (*x != *y++)
			return 0;
	} while (*x++ != '\0');
	return common << VERSION_BITS | strtoull(other->label, NULL, 10);
}
