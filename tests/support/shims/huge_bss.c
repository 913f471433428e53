/* scripts/stages.sh links this into the builds with sanitizers. Their runtimes
 * have about 10 MB of zeroed tables, which every process touches at its start
 * or exit. Huge pages save most of those page faults. */
#include <stdint.h>
#include <sys/mman.h>

#ifdef __GLIBC__
#define PAGE_BYTES 4096

extern char __bss_start[], _end[];

static void nothing(void)
{
}

/* Only the resolver of an indirect function runs before a sanitizer starts.
 * The PLT is not ready then, so this file needs -fno-plt. */
static void (*advise(void))(void)
{
	char *start = __bss_start + -(uintptr_t)__bss_start % PAGE_BYTES;

	if (start < _end)
		madvise(start, (size_t)(_end - start), MADV_HUGEPAGE);
	return nothing;
}

[[gnu::ifunc("advise")]] static void early(void);
[[gnu::used]] static void (*const needs_early)(void) = early;
#endif
