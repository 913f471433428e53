#include "io/os/guest.h"

#include <stdatomic.h>

static atomic_bool guest;

void guest_begin(void)
{
	atomic_store(&guest, true);
}

bool is_guest(void)
{
	return atomic_load(&guest);
}
