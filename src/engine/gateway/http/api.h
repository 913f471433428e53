/* The HTTP API of a daemon (docs/http.md). A NULL api is one that is turned
 * off. */
#ifndef GATEWAY_HTTP_API_H
#define GATEWAY_HTTP_API_H

#include "io/admin/http.h"
#include "engine/member/member.h"

struct api;

/* Both read the token, and return the errors of member_open. Call api_free even
 * after an error. */
enum err MUST_CHECK api_open(struct api **out, struct member *me,
			     struct buf *why);
enum err MUST_CHECK api_check(const struct config_http *c, struct buf *why);
const struct http_api *api_handlers(struct api *api);
/* Returns the number of open requests and streams. Any thread. */
size_t api_count(const struct api *api);
/* Ends its workers, once the server is closed and the member has left. */
void api_join(struct api *api);
void api_free(struct api *api);

#endif
