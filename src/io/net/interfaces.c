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

bool interfaces_is_nat(const struct addr *a)
{
	return memcmp(a->ip, (const uint8_t[]){ 10, 0, 2, 15 }, 4) == 0;
}

/* Returns whether the interface is a bridge to containers or virtual machines.
 * Docker names its bridges br- and 12 hexadecimal digits. */
static bool leads_to_guests(const char *interface)
{
	static const char *const prefixes[] = { "docker", "virbr",   "lxcbr",
						"lxdbr",  "incusbr", "cni",
						"podman", "flannel", "vboxnet",
						"vmnet" };

	for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
		if (strncmp(interface, prefixes[i], strlen(prefixes[i])) == 0)
			return true;
	return strncmp(interface, "br-", 3) == 0 &&
	       strspn(interface + 3, "0123456789abcdef") == 12;
}

/* Collects the first usable IPv4 address of each interface. The addresses of an
 * interface are adjacent in the list; an alias is named like "eth0:1". */
static size_t collect(const struct ifaddrs *all, bool nat,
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
		    leads_to_guests(i->ifa_name) ||
		    (a.ip[0] == 169 && a.ip[1] == 254) ||
		    (!nat && interfaces_is_nat(&a)))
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
