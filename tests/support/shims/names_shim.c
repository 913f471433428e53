/* A name server of the test's own, preloaded: "both.test" is [::1] and
 * 127.0.0.1, as localhost is on many hosts, also on those without IPv6, of
 * which this is one if NO_IPV6 is set; "two.test" is two hosts, 127.0.0.2 and
 * 127.0.0.1, and "own.test" 127.0.1.1, as the own name on Debian; for
 * "slow.test" there is no answer, for "later.test" none yet, and "never.test"
 * is no host. "moving.test" is 127.0.0.1, and 127.0.0.2 once the file exists
 * that NAME_MOVED names.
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
	static const char *const known[][3] = {
		{ "both.test", "::1", "127.0.0.1" },
		{ "two.test", "127.0.0.2", "127.0.0.1" },
		{ "own.test", "127.0.1.1", "127.0.1.1" },
		{ NULL, NULL, NULL }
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
	error = real(known[i][1], service, hints, out);
	return error != 0 ? error
			  : real(known[i][2], service, hints, &(*out)->ai_next);
}

int socket(int domain, int type, int protocol)
{
	if (domain != AF_INET6 || getenv("NO_IPV6") == NULL)
		return ((make *)dlsym(RTLD_NEXT, "socket"))(domain, type,
							    protocol);
	errno = EAFNOSUPPORT;
	return -1;
}
