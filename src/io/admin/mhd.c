#include "io/admin/mhd.h"

#include <dlfcn.h>
#include <stddef.h>

#define SONAME "libmicrohttpd.so.12"

#define RESOLVE(name)                                                          \
	mhd.name = (__typeof__(mhd.name))dlsym(library, "MHD_" #name);         \
	if (mhd.name == NULL)                                                  \
		return dlerror();

struct mhd_functions mhd;

const char *mhd_load(void)
{
	void *library = dlopen(SONAME, RTLD_NOW);

	if (library == NULL)
		return dlerror();
	MHD_FUNCTIONS(RESOLVE)
	return NULL;
}
