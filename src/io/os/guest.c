#include "io/os/guest.h"

#include <stdatomic.h>

static atomic_bool guest;

void guest_enter_library_mode(void)
{
	atomic_store(&guest, true);
}

bool is_guest(void)
{
	return atomic_load(&guest);
}
