/* Serves a local client's requests to store and fetch the content of shared
 * files (docs/protocol.md). */
#ifndef GATEWAY_FILE_REQUESTS_H
#define GATEWAY_FILE_REQUESTS_H

#include "engine/gateway/value_session.h"

void file_request_answer(struct session *s, const struct msg_value_request *q);

#endif
