#include "client/locate.h"

#include "client/attach.h"
#include "io/net/unix_socket.h"

char *locate_control_socket(const struct options *o, struct buf *why)
{
	struct attach a = {
		.options = o, .config = &o->config, .stop_fd = -1, .conn.fd = -1
	};
	char port[DECIMAL_MAX + 1] = "";

	if (attach_daemon(&a, why) < OFFER_PARTIAL) {
		if (why->len == 0)
			buf_str(why, "none is running");
		return NULL;
	}
	framed_close(&a.conn);
	(void)decimal_write(port, a.port);
	return unix_socket_path(o->config.control.directory, "peer", port);
}
