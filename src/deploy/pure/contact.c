#include "deploy/pure/contact.h"

static const struct {
	const char *works, *fails, *error;
} kinds[] = {
	{ "\"seed\":true", "\"seed\":false", "no seed accepts this machine" },
	{ "\"outbound\":true", "\"outbound\":false",
	  "this machine cannot connect to any other" },
	{ "\"inbound\":true", "\"inbound\":false",
	  "no other machine can connect to this one" },
	{ "\"direct\":true", "\"direct\":false",
	  "no other machine can connect to this one directly" },
};

bool contact_exists(const char *answer)
{
	return strstr(answer, "\":true") != NULL;
}

bool contact_kept(const char *before, const char *after)
{
	for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
		if (strstr(before, kinds[i].works) != NULL &&
		    strstr(after, kinds[i].fails) != NULL)
			return FAIL("%s", kinds[i].error);
	return contact_exists(after) || FAIL("the agent reports no connection");
}
