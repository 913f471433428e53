#include "engine/posts/post_path.h"

#include <stdarg.h>
#include <stdio.h>

struct post_path post_path(const char *format, ...)
{
	struct post_path p;
	va_list args;

	va_start(args, format);
	(void)vsnprintf(p.s, sizeof p.s, format, args);
	va_end(args);
	return p;
}
