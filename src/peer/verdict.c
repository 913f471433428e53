#include "peer/verdict.h"

int exit_status_of(enum err e)
{
	switch (e) {
	case ERR_OK:
		return EXIT_DONE;
	case ERR_NOT_FOUND: /* no seed answers */
		return EXIT_UNREACHABLE;
	default:
		return EXIT_FAILED;
	}
}
