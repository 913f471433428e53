#include "source_names.h"

#include <inttypes.h>
#include <string.h>

#include "source_text.h"

/* Returns what follows the next `keyword` and its blank, or NULL. */
static const char *find_behind(const char *at, const char *keyword)
{
	size_t size = strlen(keyword);

	for (; *at != '\0'; at = source_step(at))
		if (*at == *keyword && strncmp(at, keyword, size) == 0 &&
		    at[size] == ' ')
			return at + size + 1;
	return NULL;
}

/* Returns the start of the word that ends at `end`; `end` if there is none. */
static const char *word_before(const char *text, const char *end)
{
	while (end > text && source_word_size(end - 1) > 0)
		end--;
	return end;
}

/* --- structs -------------------------------------------------------------- */

/* Returns the body of the struct that is named right before a variable, or that
 * ends there. Of several with one tag, the nearest above counts. */
static const char *find_struct(const char *text, const char *variable)
{
	const char *tag = word_before(text, variable - 1), *found = NULL;

	for (const char *at = text; (at = find_behind(at, "struct")) != NULL;) {
		const char *brace =
			source_skip_space(at + source_word_size(at));

		if (*brace != '{')
			continue;
		if (source_find_outside(brace + 1, "}") + 2 == variable)
			return brace + 1;
		if (source_is_same_word(at, tag) &&
		    (found == NULL || at < variable))
			found = brace + 1;
	}
	return found;
}

static int count_dimensions(const char *name)
{
	int count = 0;

	for (const char *at = name + source_word_size(name); *at == '[';
	     count++)
		at = source_find_outside(at + 1, "]") + 1;
	return count;
}

struct declared source_variable(const char *text, const char *name)
{
	return (struct declared){ .name = name,
				  .body = find_struct(text, name),
				  .dimensions = count_dimensions(name) };
}

/* Returns the name in "int n", "char *s[4]", "int bit : 1" or "int (*f)(int)".
 */
static const char *find_field_name(const char *at)
{
	const char *end = source_find_outside(at, "([:,;"), *name;

	if (*end == '(')
		return end[1] == '*' ? end + 2 : NULL;
	name = word_before(at, end - (end[-1] == ' '));
	return source_word_size(name) > 0 ? name : NULL;
}

size_t source_fields(const char *text, const char *body,
		     struct declared fields[FIELDS_MAX])
{
	const char *at = source_skip_comments(body), *first = NULL;
	size_t count = 0;

	while (count < FIELDS_MAX && strchr("}#", *at) == NULL) {
		const char *end = source_find_outside(at, ",;");
		const char *name = find_field_name(at);
		struct declared *f = &fields[count++];

		first = first != NULL ? first : name;
		*f = (struct declared){ .name = name };
		if (name != NULL) {
			f->body = find_struct(text, first);
			f->dimensions = count_dimensions(name);
		}
		f->comment =
			source_comment_behind(source_find_outside(at, ";"));
		if (*end != ',')
			first = NULL;
		at = source_skip_comments(end + (*end != '\0'));
	}
	return count;
}

bool source_is_list_macro(const char *text, const char *word)
{
	const char *at = text, *end;

	do
		at = find_behind(at, "#define");
	while (at != NULL && !source_is_same_word(at, word));
	if (at == NULL)
		return false;
	end = source_find_outside(at, ",=\n");
	while (*end == '\n' && end[-1] == '\\')
		end = source_find_outside(end + 1, ",=\n");
	return *end == ',' || *end == '=';
}

/* --- enums ---------------------------------------------------------------- */

static const char *next_constant(const char *at)
{
	at = source_find_outside(at, ",}");
	return source_skip_comments(at + (*at == ','));
}

/* Gives up at a constant whose value is not a plain number. */
static const char *find_constant(const char *at, uintmax_t wanted)
{
	for (uintmax_t value = 0; source_word_size(at) > 0; value++) {
		const char *rest = source_skip_space(at + source_word_size(at));
		char *end;

		if (*rest == '=') {
			value = strtoumax(rest + 1, &end, 0);
			rest = source_skip_comments(end);
		}
		if (strchr(",}", *source_skip_comments(rest)) == NULL)
			return NULL;
		if (value == wanted)
			return at;
		at = next_constant(at);
	}
	return NULL;
}

const char *source_enum_name(const char *text, const char *sibling,
			     uintmax_t value)
{
	for (const char *at = text; (at = find_behind(at, "enum")) != NULL;) {
		const char *brace =
			source_skip_space(at + source_word_size(at));
		const char *first;

		/* An enum without a tag holds unrelated numbers. */
		if (*brace != '{' || brace == at)
			continue;
		first = source_skip_comments(brace + 1);
		for (at = first; source_word_size(at) > 0;
		     at = next_constant(at))
			if (source_is_same_word(at, sibling))
				return find_constant(first, value);
	}
	return NULL;
}
