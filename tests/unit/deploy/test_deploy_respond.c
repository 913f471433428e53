/* The answers of the root process. The Makefile links respond.c without the
 * files that read the disk or run commands; this file stands in for those. */
#include "deploy/root/respond.h"

#include "test.h"

#include "deploy/root/run.h"
#include "deploy/root/trust.h"

#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define ACCEPTED "ok 0 0\n"

struct packet {
	char text[256];
};

/* The Makefile wraps the real function with this. */
int64_t __wrap_clock_ms(void);

/* Time stands still, so that no examination is cut short. */
int64_t __wrap_clock_ms(void)
{
	return 1;
}

bool trust_machine(const char *config, struct about *machine)
{
	(void)config;
	*machine = (struct about){ .name = "a" };
	return true;
}

bool trust_signature(const struct signed_text *s, const char *config,
		     const char *scratch, char signer[SIGNER_MAX])
{
	(void)s;
	(void)config;
	(void)scratch;
	*signer = '\0';
	return false;
}

struct evidence trust_verify(const struct release *r, const char *config,
			     const char *scratch)
{
	(void)r;
	(void)config;
	(void)scratch;
	return (struct evidence){ .verified = true };
}

bool install_is_edited(const struct record *r)
{
	return r->result.edited;
}

/* A step that exists fails, with its command as the error. */
bool run_step(const struct target *t, enum step step)
{
	return *t->steps[step] == '\0' || FAIL("%s", t->steps[step]);
}

bool run_is_shutting_down(void)
{
	return false;
}

/* Returns the answer, which is empty after an error. */
static struct packet ask(struct responder *r, const char *question)
{
	struct packet answer = { "" };
	int fd = respond(r, question);

	if (fd >= 0) {
		(void)!recv(fd, answer.text, sizeof answer.text - 1, 0);
		close(fd);
	}
	return answer;
}

TEST(a_check_examines_every_installed_target)
{
	static struct record all[] = {
		{ .name = "fine", .installed.release.content.size = 1 },
		{ .name = "app",
		  .installed.release.content.size = 1,
		  .result.edited = true },
		{ .name = "removed",
		  .installed.release.target.steps[STEP_HEALTH] = "gone" },
		{ .name = "db",
		  .installed.release.content.size = 1,
		  .installed.release.target.steps[STEP_HEALTH] = "down" },
	};
	struct installer installer = { .records.first = all };
	struct responder r = { &installer, .stop_fd = -1 };
	struct packet answer;

	for (size_t i = 1; i < COUNT_OF(all); i++)
		all[i - 1].next = &all[i];
	answer = ask(&r, "seedpeer-question 1 check 1 999\na\n\n");
	assert_true(r.examiner > 0);
	respond_interrupt(&r); /* ends its rest */
	assert_int_equal(waitpid(r.examiner, NULL, 0), r.examiner);
	assert_string_equal(answer.text,
			    ACCEPTED "app edited \ndb unhealthy down\n");
}

/* Has a new process issue two tickets. Each begins with the same memory. */
static void run_agent(struct packet shared[2])
{
	struct installer installer = { 0 };
	struct responder r = { &installer, .stop_fd = -1 };
	int status = -1;
	pid_t pid = fork();

	if (pid == 0) {
		for (size_t i = 0; i < 2; i++)
			shared[i] = ask(
				&r, "seedpeer-question 1 ticket 1 0\na\n\n");
		_exit(EXIT_SUCCESS);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
}

/* Otherwise any member could have a signed command run a second time. */
TEST(no_ticket_repeats_even_after_a_restart)
{
	enum { COUNT = 4 };
	struct packet *all =
		mmap(NULL, COUNT * sizeof *all, PROT_READ | PROT_WRITE,
		     MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	assert_true(all != MAP_FAILED);
	run_agent(all);
	run_agent(all + 2);
	for (size_t i = 0; i < COUNT; i++) {
		assert_memory_equal(all[i].text, ACCEPTED, strlen(ACCEPTED));
		assert_int_equal(strlen(all[i].text),
				 strlen(ACCEPTED) + HASH_HEX);
		for (size_t k = 0; k < i; k++)
			assert_string_not_equal(all[i].text, all[k].text);
	}
	munmap(all, COUNT * sizeof *all);
}
