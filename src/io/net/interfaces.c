#include "io/net/interfaces.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <string.h>

static struct addr address_of(const struct ifaddrs *i)
{
	int family = i->ifa_addr != NULL ? i->ifa_addr->sa_family : AF_UNSPEC;
	const void *name = i->ifa_addr;
	struct addr a = { 0 };

	if (family == AF_INET) {
		a.family = ADDR_V4;
		memcpy(a.ip, &((const struct sockaddr_in *)name)->sin_addr, 4);
	} else if (family == AF_INET6) {
		a.family = ADDR_V6;
		memcpy(a.ip, &((const struct sockaddr_in6 *)name)->sin6_addr,
		       sizeof a.ip);
	}
	return a;
}

bool interfaces_have(const struct addr *a)
{
	bool found = addr_is_loopback(a) || addr_is_wildcard(a);
	struct ifaddrs *all;

	if (found || getifaddrs(&all) != 0)
		return found;
	for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
		struct addr own = address_of(i);

		found |= addr_same_host(&own, a);
	}
	freeifaddrs(all);
	return found;
}

/* VirtualBox and QEMU give each guest 10.0.2.15 on its NAT interface. */
static bool is_private(const char *interface, const struct addr *a)
{
	static const char *const bridges[] = { "docker",  "br-",    "virbr",
					       "lxcbr",   "lxdbr",  "incusbr",
					       "cni",     "podman", "flannel",
					       "vboxnet", "vmnet" };

	for (size_t i = 0; i < sizeof bridges / sizeof *bridges; i++)
		if (strncmp(interface, bridges[i], strlen(bridges[i])) == 0)
			return true;
	return memcmp(a->ip, (const uint8_t[]){ 10, 0, 2, 15 }, 4) == 0 ||
	       (a->ip[0] == 169 && a->ip[1] == 254);
}

/* The addresses of an interface follow one another; an alias is "eth0:1". */
static size_t collect(const struct ifaddrs *all, bool any,
		      struct addr out[INTERFACES_MAX])
{
	const char *last = "";
	size_t n = 0;

	for (const struct ifaddrs *i = all; i != NULL && n < INTERFACES_MAX;
	     i = i->ifa_next) {
		struct addr a = address_of(i);

		if (a.family != ADDR_V4 ||
		    (i->ifa_flags & (IFF_RUNNING | IFF_LOOPBACK)) !=
			    IFF_RUNNING ||
		    strchr(i->ifa_name, ':') != NULL ||
		    strcmp(i->ifa_name, last) == 0 ||
		    (!any && is_private(i->ifa_name, &a)))
			continue;
		last = i->ifa_name;
		out[n++] = a;
	}
	return n;
}

size_t interfaces_outward(struct addr out[INTERFACES_MAX])
{
	struct ifaddrs *all;
	size_t n;

	if (getifaddrs(&all) != 0)
		return 0;
	n = collect(all, false, out);
	if (n == 0)
		n = collect(all, true, out);
	freeifaddrs(all);
	return n;
}
