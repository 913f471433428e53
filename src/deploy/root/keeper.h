/* The agent's second root process, which keeps the network key up to date. It
 * works while a release runs or the daemon is down. The courier brings it the
 * refusals and the reports, and is not trusted. */
#ifndef DEPLOY_KEEPER_H
#define DEPLOY_KEEPER_H

/* Works from the courier's first packet until it closes the channel. `user` may
 * be NULL. */
void keeper_run(int channel, const char *config, const char *user);

#endif
