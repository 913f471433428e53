/* An agent's report: its machine key and the signers that it trusts, with a
 * proof that it has the network key. Any member can overwrite a report. */
#ifndef DEPLOY_REPORT_H
#define DEPLOY_REPORT_H

#include "deploy/pure/machine_key.h"

#define REPORT_MAX 1023
#define REPORT_SIGNERS_MAX 64
#define FINGERPRINT_TEXT 8
#define REPORT_SIGNERS_TEXT (REPORT_SIGNERS_MAX * (FINGERPRINT_TEXT + 1))

struct machine_report {
	char name[ABOUT_NAME_MAX + 1];
	char key[PUBLIC_KEY_TEXT + 1];
	char run[DECIMAL_MAX + 1]; /* of its daemon */
	uint64_t key_count;        /* in its key file */
	/* Their fingerprints, separated by commas; "-" for none. */
	char signers[REPORT_SIGNERS_TEXT];
	uint64_t serial; /* of its notice; 0 if it has none, or is of 0.7.0 */
	bool forgets;    /* its next boot will lose a signer */
	bool proven;     /* set by report_parse */
};

/* Sets r->signers to those of a list that may sign a notice. */
void report_set_signers(struct machine_report *r, const char *list);
/* Keeps only the signers that the next boot will bring back too. */
void report_limit_signers(struct machine_report *r, const char *lasting);
/* Returns whether the machine trusts the key that has made this signature. */
bool report_trusts(const struct machine_report *r, const char *signature);
void report_format(const struct machine_report *r, const struct member_key *key,
		   char out[REPORT_MAX + 1]);
/* Formats what an agent publishes instead, if it cannot use its key files. */
void report_format_fault(const char *run, const char *error,
			 char out[REPORT_MAX + 1]);
/* Returns that error if the text is of this run of the daemon, or else NULL. */
const char *report_fault(const char *text, const char *run);
/* Parses a report, which may be NULL, and checks its proof with the key. */
bool report_parse(const char *text, const struct member_key *key,
		  struct machine_report *out);
/* Returns whether a seed or peer with this `status` has exactly these keys, and
 * no link with another. */
bool report_status_has(const char *status, const struct keyring *keys);

#endif
