#include "journal/sqlite.h"

#include <dlfcn.h>
#include <stdbool.h>
#include <stddef.h>

#define SONAME "libsqlite3.so.0"

#define RESOLVE(name)                                                      \
	sql.name = (__typeof__(sql.name))dlsym(library, "sqlite3_" #name); \
	if (sql.name == NULL)                                              \
		return dlerror();

struct sql_functions sql;

const char *sql_load(void)
{
	static bool loaded;
	void *library;

	if (loaded)
		return NULL;
	library = dlopen(SONAME, RTLD_NOW);
	if (library == NULL)
		return dlerror();
	SQL_FUNCTIONS(RESOLVE)
	loaded = true;
	return NULL;
}
