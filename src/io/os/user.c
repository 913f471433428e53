#include "io/os/user.h"

#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define ENTRY_BYTES 4096

bool user_name_is_plain(const char *name, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (name[i] <= ' ' || name[i] > '~' || name[i] == '"' ||
		    name[i] == '\\')
			return false;
	return n > 0 && n <= USER_NAME_MAX;
}

void user_name_look_up(char out[USER_NAME_MAX + 1])
{
	struct passwd entry, *found = NULL;
	char texts[ENTRY_BYTES];
	uid_t uid = geteuid();

	(void)getpwuid_r(uid, &entry, texts, sizeof texts, &found);
	if (found != NULL &&
	    user_name_is_plain(found->pw_name, strlen(found->pw_name)))
		snprintf(out, USER_NAME_MAX + 1, "%s", found->pw_name);
	else
		snprintf(out, USER_NAME_MAX + 1, "%lu", (unsigned long)uid);
}
