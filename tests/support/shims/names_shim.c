/* A name server of the test's own, preloaded: "both.test" is [::1] and
 * 127.0.0.1, as localhost is on many hosts, also on those without IPv6, of
 * which this is one if NO_IPV6 is set; "two.test" is two hosts, 127.0.0.2 and
 * 127.0.0.1, and "own.test" 127.0.1.1, as the own name on Debian; for
 * "slow.test" there is no answer, for "later.test" none yet, and "never.test"
 * is no host. "moving.test" is 127.0.0.1, and 127.0.0.2 once the file exists
 * that NAME_MOVED names. "nine.test" is [::1], and 127.0.0.1 to 127.0.0.8.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

typedef int lookup(const char *host, const char *service,
		   const struct addrinfo *hints, struct addrinfo **out);
typedef int make(int domain, int type, int protocol);

int getaddrinfo(const char *host, const char *service,
		const struct addrinfo *hints, struct addrinfo **out)
{
	static const char *const known[][11] = {
		{ "both.test", "::1", "127.0.0.1" },
		{ "two.test", "127.0.0.2", "127.0.0.1" },
		{ "own.test", "127.0.1.1", "127.0.1.1" },
		{ "nine.test", "::1", "127.0.0.1", "127.0.0.2", "127.0.0.3",
		  "127.0.0.4", "127.0.0.5", "127.0.0.6", "127.0.0.7",
		  "127.0.0.8" },
		{ NULL }
	};
	lookup *real = (lookup *)dlsym(RTLD_NEXT, "getaddrinfo");
	const char *moved = getenv("NAME_MOVED");
	int error, i = 0;

	while (strcmp(host, "slow.test") == 0)
		sleep(60);
	if (strcmp(host, "later.test") == 0)
		return EAI_AGAIN;
	if (strcmp(host, "never.test") == 0)
		return EAI_NONAME;
	if (moved != NULL && strcmp(host, "moving.test") == 0)
		host = access(moved, F_OK) == 0 ? "127.0.0.2" : "127.0.0.1";
	while (known[i][0] != NULL && strcmp(host, known[i][0]) != 0)
		i++;
	if (known[i][0] == NULL)
		return real(host, service, hints, out);
	for (const char *const *a = known[i] + 1; *a != NULL; a++) {
		error = real(*a, service, hints, out);
		if (error != 0)
			return error;
		out = &(*out)->ai_next;
	}
	return 0;
}

int socket(int domain, int type, int protocol)
{
	if (domain != AF_INET6 || getenv("NO_IPV6") == NULL)
		return ((make *)dlsym(RTLD_NEXT, "socket"))(domain, type,
							    protocol);
	errno = EAFNOSUPPORT;
	return -1;
}
