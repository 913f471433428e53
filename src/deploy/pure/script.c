#include "deploy/pure/script.h"

#include "base/typed.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

static void tidy(struct buf *script)
{
	const char *text = buf_said(script);

	text_skip(&text, BYTE_ORDER_MARK);
	for (script->len = 0; *text != '\0'; text++)
		if (text[0] != '\r' || text[1] != '\n')
			script->data[script->len++] = *text;
}

bool script_prepare(struct buf *script)
{
	const char *text = buf_said(script);

	if (script->len >= SCRIPT_MAX)
		return FAIL("a command must be shorter than %d bytes",
			    SCRIPT_MAX);
	if (typed_is_utf16(text, script->len))
		return FAIL("the script " TYPED_UTF16);
	if (strlen(text) != script->len)
		return FAIL("the script contains a NUL");
	buf_char(script, '\n');
	tidy(script);
	text = buf_said(script);
	if (text[strspn(text, " \t\n")] == '\0')
		return FAIL("the command is empty");
	/* sh would run a part of a script for another interpreter. */
	return strncmp(text, "#!", 2) != 0 ||
	       text_match("^(#! *(/usr)?/bin/(env +)?sh *\n)", text) > 0 ||
	       FAIL("commands run in plain sh, which would ignore '%.*s'; use "
		    "'set -e', or call that program",
		    (int)strcspn(text, "\n"), text);
}
