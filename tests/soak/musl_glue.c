/* What Debian's libraries take from glibc and musl lacks; see scripts/musl.sh.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#undef fcntl64

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*): glibc's names */
void __explicit_bzero_chk(void *to, size_t n, size_t room)
{
	(void)room;
	explicit_bzero(to, n);
}

void *__memcpy_chk(void *to, const void *from, size_t n, size_t room)
{
	(void)room;
	return memcpy(to, from, n);
}

void *__memset_chk(void *to, int byte, size_t n, size_t room)
{
	(void)room;
	return memset(to, byte, n);
}

long __fdelt_chk(long fd)
{
	return fd / (long)(8 * sizeof(long));
}

int __vfprintf_chk(FILE *file, int flag, const char *format, va_list values)
{
	(void)flag;
	return vfprintf(file, format, values);
}

int __snprintf_chk(char *to, size_t size, int flag, size_t room,
		   const char *format, ...)
{
	va_list values;
	int n;

	(void)flag, (void)room;
	va_start(values, format);
	n = vsnprintf(to, size, format, values);
	va_end(values);
	return n;
}

int __fprintf_chk(FILE *file, int flag, const char *format, ...)
{
	va_list values;
	int n;

	(void)flag;
	va_start(values, format);
	n = vfprintf(file, format, values);
	va_end(values);
	return n;
}

int __sprintf_chk(char *to, int flag, size_t room, const char *format, ...)
{
	va_list values;
	int n;

	(void)flag, (void)room;
	va_start(values, format);
	n = vsprintf(to, format, values);
	va_end(values);
	return n;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */

int fcntl64(int fd, int cmd, ...)
{
	va_list values;
	void *argument;

	va_start(values, cmd);
	argument = va_arg(values, void *);
	va_end(values);
	return fcntl(fd, cmd, argument);
}
