#include "peer/cmd/network/map.h"

#include "base/commands.h"
#include "io/os/complain.h"
#include "map/map.h"

int map_command(const struct options *o, struct keys *keys, struct buf *b)
{
	const struct config *_Atomic config = &o->config;
	const struct map_host host = {
		.to_peers = { keys, .role = CHANNEL_TO_PEER },
		.to_seeds = { keys, .role = CHANNEL_TO_SEED },
		.config = &config,
	};
	struct map *m;
	enum err e = map_new(&m, &host);

	if (e == ERR_OK) {
		e = map_print(m, o->json, b);
		map_close(m);
	}
	if (e == ERR_NOT_FOUND) {
		complain("peer: no seed answers; run " PEER_COMMAND
			 " doctor\n");
		return EXIT_UNREACHABLE;
	}
	if (e != ERR_OK)
		complain("peer: %s\n", err_text(e));
	return e == ERR_OK ? EXIT_DONE : EXIT_FAILED;
}
