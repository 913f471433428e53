/* Inspection of the system service by root and by the group "seedpeer".
 * Main thread, before any other exists. */
#ifndef IO_SERVICE_USER_H
#define IO_SERVICE_USER_H

#include "io/settings/options.h"

#define SERVICE_USER "seedpeer"
#define SERVICE_LOGS "/var/log/seedpeer"
#define SERVICE_SOCKETS "/run/seedpeer"
#define SERVICE_ENABLED "/etc/systemd/system/multi-user.target.wants/"

/* Prepares --check, --doctor, --list, --map, --members and --trace; ignores
 * other commands. Root becomes the service's user if the configuration is the
 * service's. For the group, --check omits that user's private files. Returns
 * -1 to continue, or the exit status. */
int service_user_prepare(struct options *o);
/* Returns whether this is root and the key belongs to the service's user. */
bool service_user_has_key(const struct options *o);
/* Root becomes that user. Returns -1 to continue, or the exit status. */
int service_user_become(void);

/* Returns whether this process runs as the service's user. Any thread. */
bool service_user_is_current(void);
/* Returns whether the service has its own PATH or working directory. Any
 * thread. */
bool service_changes_lookup(void);

#endif
