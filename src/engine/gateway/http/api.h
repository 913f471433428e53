/* The HTTP API of a daemon (docs/http.md). A NULL `api` means that it is off.
 *
 * api.c checks a request's token and picks its route. The route either refuses
 * at once, or creates a task that the HTTP server polls until it has an answer,
 * and then releases. An event stream is a task that keeps producing output.
 *
 * Routes run in the server's one thread, and must not block. Pool workers
 * publish messages (posts.c), list members (members.c) and run calls (calls.c).
 * They hand results back through atomic flags and an eventfd. The error
 * "not_published" means that a message was not sent; after "unconfirmed", the
 * request may still take effect. */
#ifndef GATEWAY_HTTP_API_H
#define GATEWAY_HTTP_API_H

#include "io/admin/http.h"
#include "engine/member/member.h"

struct api;

/* Reads the token and starts the API, if it is configured. Returns ERR_CONFIG
 * or ERR_SYSTEM on failure. Call api_free even after an error. */
[[nodiscard]] enum err api_open(struct api **out, struct member *me,
				struct buf *why);
/* Checks the token file without starting the API. */
[[nodiscard]] enum err api_check(const struct config_http *c, struct buf *why);
/* Returns whether the file no longer has the token that api_open has read. */
bool api_has_outdated_token(const struct api *api);
const struct http_api *api_handlers(struct api *api);
/* Returns the number of open requests and streams. Any thread. */
size_t api_count(const struct api *api);
/* Joins the API's worker threads. Call this after the HTTP server has closed
 * and the member has left the network. */
void api_join(struct api *api);
void api_free(struct api *api);

#endif
