/* The messenger, which is the agent's unprivileged process for questions. It
 * does not share the courier's waits for installations. */
#ifndef DEPLOY_MESSENGER_H
#define DEPLOY_MESSENGER_H

/* Works until the responder closes its channel. */
void messenger_run(int responder, const char *config);

#endif
