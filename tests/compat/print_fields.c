/* Prints a line of JSON for each field of each frame type: [type, name, largest
 * value, 0], or for a list [type, name, an element, greatest length]. */
#include "base/topic.h"
#include "wire/schema.h"

#include <inttypes.h>
#include <stdio.h>

#define ADDRESS "\"[2fff:ffff:ffff:ffff:ffff:ffff:ffff:ffff]:65535\""
#define NUMBER ",9007199254740991"

static void print_text(uint64_t length, const char *end)
{
	printf("\"%0*d%s\"", (int)length, 0, end);
}

static void print_about(void)
{
	printf("\"%063d t=%094d\"", 0, 0);
}

static void print_base64(uint64_t bytes)
{
	static const char *const ends[] = { "", "AA==", "AAA=" };

	print_text(bytes / 3 * 4, ends[bytes % 3]);
}

static void print_value(const struct field *f)
{
	static const char *const samples[KIND_DATA + 1] = {
		[KIND_BOOLEAN] = "true",
		[KIND_ADDRESS] = ADDRESS,
		[KIND_ADDRESSES] = ADDRESS,
		[KIND_RUNS] = ("[" ADDRESS NUMBER "]"),
		[KIND_RANGES] = ("[" ADDRESS NUMBER NUMBER NUMBER "]"),
		[KIND_AGES] = ("[" ADDRESS NUMBER NUMBER NUMBER NUMBER "]"),
		[KIND_RECORDS] = "\"AAAAAAAAAAEAAQEAAAABa3dk\"",
	};
	const uint64_t lengths[KIND_DATA + 1] = {
		[KIND_HASH] = HASH_HEX,    [KIND_NAME] = NETWORK_MAX - 1,
		[KIND_DIGITS] = f->hi,     [KIND_TOPIC] = TOPIC_MAX,
		[KIND_STRING] = TOPIC_MAX, [KIND_DATA] = DATA_MAX,
	};

	if (samples[f->kind] != NULL) {
		printf("%s", samples[f->kind]);
	} else if (lengths[f->kind] > 0) {
		print_text(lengths[f->kind], "");
	} else if (f->kind == KIND_INTEGER) {
		printf("%" PRIu64, f->hi);
	} else if (f->kind == KIND_WORD) { /* later ones may be negotiated */
		printf("\"%s\"", f->words[0]);
	} else if (f->kind == KIND_BYTES) {
		print_base64(f->hi > 0 ? f->hi : HASH_BYTES);
	} else if (f->kind == KIND_MEMBERS) {
		printf("[" ADDRESS NUMBER ",\"listed\",");
		print_about();
		printf("]");
	} else {
		print_about();
	}
}

int main(void)
{
	for (const struct schema *s = schemas; s < schemas + MSG_TYPES; s++)
		for (size_t i = 0; i < s->n; i++) {
			const struct field *f = &s->fields[i];
			bool is_list = f->kind >= KIND_ADDRESSES &&
				       f->kind <= KIND_AGES;

			printf("[\"%s\",\"%s\",", s->name, f->key);
			print_value(f);
			printf(",%" PRIu64 "]\n", is_list ? f->hi : 0);
		}
	return 0;
}
