/* Errors as values.
 *
 * Every function that can fail for a reason its caller may want to know
 * returns an enum err; results go out by pointer and are written only on
 * ERR_OK. Usable from any thread.
 *
 * Nearly every header includes this one, so the types that all of them use come
 * with it.
 */
#ifndef BASE_ERR_H
#define BASE_ERR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ERR_LIST(X)                            \
	X(OK, "no error")                      \
	X(NOMEM, "out of memory")              \
	X(SYNTAX, "malformed")                 \
	X(RANGE, "out of range")               \
	X(TOO_LONG, "too long")                \
	X(VERSION, "unknown protocol version") \
	X(UNKNOWN, "unknown type")             \
	X(FULL, "full")                        \
	X(NOT_FOUND, "not found")              \
	X(RESOLVER, "no name server answers")  \
	X(CLOSED, "closed by the other side")  \
	X(RESET, "connection reset")           \
	X(REFUSED, "connection refused")       \
	X(UNREACHED, "not reachable")          \
	X(KEY, "no key in common, or overloaded") \
	X(NETWORK, "of another network")       \
	X(CONFIG, "invalid configuration")     \
	X(TIMEOUT, "timed out")                \
	X(STOPPED, "stopping")                 \
	X(SYSTEM, "system error")              \
	X(NO_RELAY, "no seed can relay the connection") \
	X(OTHER_MEMBER, "another member answers there") \
	X(NO_ROUTE, "no route from this host") \
	X(NO_SEED, "a login page or another program answers") \
	X(MISLED, "no seed answers at its new address") \
	X(FORBIDDEN, "a frame that no edge may send") \
	X(READ_ONLY, "this machine is an edge, so it cannot publish; use post")

enum err {
#define ERR_ENUM(name, text) ERR_##name,
	ERR_LIST(ERR_ENUM)
#undef ERR_ENUM
};

#define MUST_CHECK __attribute__((warn_unused_result))
#define PRINTF_LIKE(fmt, args) __attribute__((format(printf, fmt, args)))

/* Ends a message about a refused key, because these look the same. */
#define OR_FILTER                                                         \
	"; or the seed is out of threads or descriptors, or a filter in " \
	"this network closes the connection"

/* A short English text, never NULL, in static storage. */
const char *err_text(enum err e);

#endif
