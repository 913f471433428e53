/* Runs the steps of a target, and other programs. */
#ifndef DEPLOY_RUN_H
#define DEPLOY_RUN_H

#include "deploy/pure/target.h"

#define SYSTEM_CONFIG "/etc/seedpeer/config.ini"

struct step_failure {
	enum target_step step;
	struct buf output; /* its last 16 KiB */
};

/* Returns whether systemd runs the daemons of this configuration. */
bool run_has_services(const char *config);
/* Runs a program. Its error, and `output`, have the end of what it printed. */
bool run_program(char *const *argv, const char *input, size_t input_bytes,
		 int64_t timeout_ms, char output[ERROR_MAX]);
/* Waits up to two minutes until systemd has completed the boot. */
void run_await_boot(void);
bool run_is_shutting_down(void);
/* Makes each later program end as at its timeout, once fd is readable. */
void run_stop_at(int fd);
/* Returns whether logind has a shutdown that is due within near_ms. */
bool run_is_shutdown_scheduled(int64_t near_ms);
/* Returns whether a shutdown has begun, or is due within near_ms. */
bool run_expects_shutdown(int64_t near_ms);
/* Exits once a near shutdown begins. Returns if there is none, if it is
 * cancelled, or after four minutes. */
void run_await_shutdown(void);
/* Exits during a shutdown, when a failure says nothing about the release. The
 * next start treats that as interrupted. Otherwise it keeps the error. */
void run_exit_at_shutdown(void);
/* Runs a step once. It succeeds if the target is NULL or lacks the step. */
bool run_step(const struct target *t, enum target_step step);
/* Repeats `health` until it passes, or its timeout has expired. */
bool run_health(const struct target *t);
/* Returns the last step, and its output if it has failed a release. The caller
 * frees that before the next step. */
struct step_failure *run_failure(void);

#endif
