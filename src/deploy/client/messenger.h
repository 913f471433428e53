/* The messenger: the agent's unprivileged process for `deploy run` and `deploy
 * check`. It is separate, so that a long installation does not delay
 * answers. */
#ifndef DEPLOY_MESSENGER_H
#define DEPLOY_MESSENGER_H

/* Runs the messenger until the root process behind the socket `responder`
 * closes it. */
void messenger_run(int responder, const char *config);

#endif
