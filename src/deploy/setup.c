/* `deploy setup`: writes the list of signers, and starts the service. */
#include "base/typed.h"
#include "deploy/command.h"
#include "deploy/root/run.h"
#include "deploy/root/trust.h"
#include "io/os/files.h"
#include "io/os/state.h"

#include <errno.h>
#include <libgen.h>
#include <pwd.h>
#include <unistd.h>

#define USER "seedpeer-deploy"
#define UNIT "seedpeer-deploy.service"
#define SYSTEMCTL_TIMEOUT_MS 3600000 /* a restart awaits the release */

/* Appends a line with a key, after ssh-keygen has read it. A bare key may sign
 * anything. */
static bool add_key(struct buf *list, const char *line, size_t n)
{
	int key = release_find_key(line);
	char *argv[] = { "ssh-keygen", "-lf", "-", NULL }, output[ERROR_MAX];

	if (key < 0)
		return FAIL("expected one public key, as in id_ed25519.pub, "
			    "alone or after * or NAME/SHA256");
	buf_fmt(list, "%s%.*s\n", key > 0 ? "" : "* ", (int)n, line);
	return run_program(argv, line + key, n - (size_t)key, KEYGEN_TIMEOUT_MS,
			   output);
}

static bool read_keys(const char *path, struct buf *text, struct buf *list)
{
	enum err e = files_read_path(path, SIGNERS_MAX / 2, text);
	char *rest = allocated((char *)buf_text(text));

	if (e != ERR_OK)
		return e == ERR_SYSTEM ? FAIL("%s: %m", path)
				       : FAIL("%s: %s", path, err_text(e));
	if (strlen(rest) != text->len)
		return FAIL("%s is not UTF-8 text", path);
	for (unsigned number = 1; rest != NULL; number++) {
		const char *line = strsep(&rest, "\n");
		size_t n = strlen(line);

		typed_trim(&line, &n);
		if (n > 0 && *line != '#' && !add_key(list, line, n))
			return FAIL("%s: line %u: %s", path, number,
				    error_text());
	}
	return (list->len > 0 && !list->failed) || FAIL("%s has no key", path);
}

static bool write_signers(const char *config, const struct buf *list)
{
	char copy[PATH_MAX];
	struct state *folder = NULL;
	struct buf why = { 0 };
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
	buf_free(&why);
	return ok;
}

static bool systemctl(char *verb)
{
	char output[ERROR_MAX];

	return run_program((char *[]){ "systemctl", verb, UNIT, NULL }, NULL, 0,
			   SYSTEMCTL_TIMEOUT_MS, output) ||
	       FAIL("cannot %s " UNIT ": %s", verb, error_text());
}

static void print_command(const char *config)
{
	printf("Start the agent with:\n  %s agent", program_invocation_name);
	if (geteuid() != 0)
		printf(" --state ~/.local/state/seedpeer-deploy");
	else if (strcmp(config, SYSTEM_CONFIG) == 0 && getpwnam(USER) != NULL)
		printf(" --user " USER);
	for (printf(" -c '"); *config != '\0'; config++)
		printf("%s%c", *config == '\'' ? "'\\'" : "", *config);
	puts("'");
}

int command_setup(const struct arguments *a)
{
	static struct buf text, list;
	char config[PATH_MAX];
	struct about machine;

	if (!read_keys(a->operands[0], &text, &list) ||
	    !trust_absolute(config, a->config, SYSTEM_CONFIG))
		return EXIT_WITH(EXIT_USAGE);
	if (!trust_machine(config, &machine) || !write_signers(config, &list))
		return EXIT_WITH(EXIT_FAILED);
	if (strcmp(config, SYSTEM_CONFIG) != 0 ||
	    access("/run/systemd/system", F_OK) != 0)
		print_command(config);
	else if (systemctl("enable") && systemctl("restart"))
		puts("Running " UNIT);
	else
		return EXIT_WITH(EXIT_FAILED);
	return EXIT_DONE;
}
