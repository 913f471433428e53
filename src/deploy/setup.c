/* `deploy setup`: writes the list of signers, and starts the service. */
#include "base/path.h"
#include "deploy/command.h"
#include "deploy/root/child.h"
#include "deploy/root/run.h"
#include "deploy/root/installer/signers.h"
#include "deploy/root/trust.h"
#include "io/os/state.h"

#include <errno.h>
#include <unistd.h>

#define UNIT "seedpeer-deploy.service"
/* Restarting the agent can take long, because it first finishes a running
 * installation. */
#define SYSTEMCTL_TIMEOUT_MS 3600000

static bool write_signers(const char *config, const struct buf *list)
{
	char copy[PATH_MAX];
	struct state *folder = nullptr;
	SCOPED_BUF why = {};
	bool ok;

	FORMAT(copy, "%s", config);
	ok = (state_open(&folder, dirname(copy), &why) == ERR_OK ||
	      FAIL("cannot write to %s; run setup as its owner, normally "
		   "root, and let nobody else write to it",
		   copy)) &&
	     (state_write(folder, SIGNERS, list->data, list->len) == ERR_OK ||
	      FAIL("%s/" SIGNERS ": %m", copy));
	if (ok)
		printf("Wrote %s\n", state_path(folder, SIGNERS));
	state_close(folder);
	return ok;
}

/* Prints the fingerprint of each key in the valid `list`. */
static void print_fingerprints(struct buf *list)
{
	char *argv[] = { "ssh-keygen", "-lf", "-", nullptr }, output[ERROR_MAX];
	char *copy = allocated(strdup(buf_said(list))), *rest = copy;

	for (const char *line; *(line = strsep(&rest, "\n")) != '\0';) {
		const char *key = line + release_find_key(line);

		if (run_program(argv, key, strlen(key), KEYGEN_TIMEOUT_MS,
				output))
			printf("Signer: %s\n", output);
	}
	free(copy);
}

static bool run_systemctl(char *verb)
{
	char output[ERROR_MAX];

	return run_program((char *[]){ "systemctl", verb, UNIT, nullptr },
			   nullptr, 0, SYSTEMCTL_TIMEOUT_MS, output) ||
	       FAIL("cannot %s " UNIT ": %s", verb, error_text());
}

static void print_config_option(const char *config)
{
	for (printf(" -c '"); *config != '\0'; config++)
		printf("%s%c", *config == '\'' ? "'\\'" : "", *config);
	puts("'");
}

static void print_start_instructions(const char *config)
{
	const char *state =
		geteuid() != 0 ? " --state ~/.local/state/seedpeer-deploy" : "";

	printf("At each boot, before the daemons start, run:\n  %s refresh%s",
	       program_invocation_name, state);
	print_config_option(config);
	printf("Start the agent with:\n  %s agent%s", program_invocation_name,
	       state);
	if (child_default_user(config) != nullptr)
		printf(" --user %s", child_default_user(config));
	print_config_option(config);
}

int command_setup(const struct arguments *a)
{
	static struct buf list;
	char config[PATH_MAX];
	struct about machine;

	if (!signers_read(a->operands[0], true, &list) ||
	    !trust_make_absolute(config, a->config, SYSTEM_CONFIG))
		return EXIT_WITH(EXIT_USAGE);
	/* Keys from a pipe, such as those of an invitation, were not seen. */
	if (strcmp(a->operands[0], "-") == 0)
		print_fingerprints(&list);
	if (!trust_read_name_and_tags(config, &machine) ||
	    !write_signers(config, &list))
		return EXIT_WITH(EXIT_FAILED);
	if (!run_has_services(config))
		print_start_instructions(config);
	else if (run_systemctl("enable") && run_systemctl("restart"))
		puts("Running " UNIT);
	else
		return EXIT_WITH(EXIT_FAILED);
	return EXIT_DONE;
}
