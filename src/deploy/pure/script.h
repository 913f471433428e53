/* Turns the input of `run` into the text that an agent gives to `sh -c`. */
#ifndef DEPLOY_SCRIPT_H
#define DEPLOY_SCRIPT_H

#include "deploy/pure/question.h"

/* Checks a script, adds the final newline, and removes a byte order mark and
 * the CR of each CRLF. A script whose first line names another interpreter than
 * plain sh is wrapped in shell code, which agents of every release can run. */
bool script_prepare(struct buf *script);

#endif
