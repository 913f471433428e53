/* `deploy check`: has each machine examine itself, and prints the problems. */
#include "deploy/client/ask.h"
#include "io/os/clock.h"

#include <sys/param.h>

#define PROBLEM_METRIC "seedpeer_deploy_problem"
#define FINE_METRIC "seedpeer_deploy_fine_machines"
#define TIME_MAX_MS (INT64_C(1) << 47) /* still a year of four digits */

struct problem {
	const char *machine, *target; /* the latter may be empty, */
	enum verdict result;
	const char *error; /* and so may this */
	uint64_t seen_ms;
};

static void print(const struct fleet *f, struct problem p)
{
	const char *result = verdict_name(p.result);
	struct buf line = { 0 }, out = { 0 };

	if (f->metrics) {
		buf_fmt(&out,
			PROBLEM_METRIC
			"{machine=\"%s\",target=\"%s\",result=\"%s\"} 1",
			p.machine, p.target, result);
	} else if (f->json) {
		buf_fmt(&out, "{\"name\":\"%s\",\"result\":\"%s\",", p.machine,
			result);
		fleet_json_text(&out, "target", p.target);
		fleet_json_text(&out, "error", p.error);
		buf_fmt(&out,
			p.seen_ms > 0 ? "\"seen_ms\":%" PRIu64 "}"
				      : "\"seen_ms\":null}",
			p.seen_ms);
	} else {
		buf_fmt(&line, "%-*s  %-11s  %s%s%s", f->name_width, p.machine,
			result, p.target, *p.target != '\0' ? "  " : "",
			p.error);
		if (*p.target == '\0' && *p.error == '\0' && p.seen_ms > 0)
			buf_fmt(&line, "last answer %.16sZ",
				clock_text((int64_t)p.seen_ms).s);
		while (line.len > 0 && line.data[line.len - 1] == ' ')
			line.len--;
		buf_visible(&out, line.data, line.len);
	}
	puts(buf_said(&out));
	buf_free(&line);
	buf_free(&out);
}

/* Returns when a check from here last got the machine's answer, or 0. An ID
 * begins with the time of its question. */
static uint64_t last_seen(const struct listing *answers, const char *machine)
{
	struct key end = key_below(".", machine);
	uint64_t seen_ms = 0, ms;

	for (size_t i = 0; i < answers->count; i++) {
		const char *key = answers->at[i].key, *id = answers->at[i].text;
		const char *last = strrchr(key, '.');
		const char *lane = strstr(key, "." LANE_CHECK);

		if (strcmp(last, end.text) == 0 && lane != NULL &&
		    lane < last && text_number(&id, TIME_MAX_MS, &ms))
			seen_ms = MAX(seen_ms, ms);
	}
	return seen_ms;
}

/* Returns whether the target has a stable release with content, for any tags.
 */
static bool is_wanted(const struct fleet *f, const char *target)
{
	struct release r;
	const char *trial;

	for (size_t i = 0; i < f->values.count; i++)
		if (listing_offer(&f->values.at[i], &r, &trial) &&
		    trial == NULL && r.content.size > 0 &&
		    strcmp(r.name, target) == 0)
			return true;
	return false;
}

/* Prints where the machine's results differ from the stable releases, and
 * returns whether they do. Edits are left to the fresh examination. */
static bool print_results(const struct fleet *f, const struct arguments *a,
			  struct machine *m, struct problem p)
{
	char target[TARGET_NAME_MAX + 1] = "";
	bool found = false;

	p.target = target;
	p.error = m->result.error;
	while (fleet_next_target(f, a, target)) {
		struct key had = key_of_had(target, m->about.name);
		bool wanted = is_wanted(f, target);

		if (!fleet_judge(f, target, m, &p.result)) {
			p.result = VERDICT_UNSELECTED;
			*m->result.error = '\0';
		}
		if (asked_is_problem(p.result, &m->result, wanted,
				     listing_find(&f->values, had.text))) {
			print(f, p);
			found = true;
		}
	}
	return found;
}

/* Prints the problems of a machine, and returns whether it has any. */
static bool print_problems(const struct asking *k, const struct arguments *a,
			   size_t i, const struct listing *answers)
{
	const struct fleet *f = &k->fleet;
	struct machine *m = &f->machines[i];
	const char *body = k->at[i].answer.body;
	struct problem p = { m->about.name, "", k->at[i].result, body,
			     last_seen(answers, m->about.name) };
	struct finding finding;
	bool found;

	if (p.result != VERDICT_OK) {
		/* A series must be unique, also for a duplicate name. */
		if (i == 0 || strcmp(m[-1].about.name, m->about.name) != 0)
			print(f, p);
		return true;
	}
	found = print_results(f, a, m, p) || *body != '\0';
	while (finding_parse(&body, &finding))
		print(f, (struct problem){ p.machine, finding.target,
					   finding.result, finding.error,
					   p.seen_ms });
	return found;
}

int command_check(const struct arguments *a)
{
	static struct asking k;
	struct fleet *f = &k.fleet;
	struct listing answers = { 0 };
	struct key pattern;
	size_t fine = 0;
	int status = ask_open(&k, a, LANE_CHECK,
			      " " KEY_RELEASE "> " KEY_RESULT "> " KEY_HAD ">");

	if (status != EXIT_DONE)
		return status;
	f->ignores_edits = true;
	ask_compose(&k, QUESTION_CHECK, 0);
	ask_await(&k, clock_ms() + a->wait_ms, a->wait_ms);
	FORMAT(pattern.text, KEY_ANSWER "%s.>", key_of_asker(f->self).text);
	network_list(f->peer, pattern.text, &answers);
	if (a->metrics)
		puts("# HELP " PROBLEM_METRIC " A problem of a machine\n"
		     "# TYPE " PROBLEM_METRIC " gauge");
	for (size_t i = 0; i < f->count; i++)
		fine += !print_problems(&k, a, i, &answers);
	if (a->metrics)
		printf("# HELP " FINE_METRIC " Machines without a problem\n"
		       "# TYPE " FINE_METRIC " gauge\n" FINE_METRIC " %zu\n",
		       fine);
	listing_free(&answers);
	fflush(stdout);
	SAY("%zu of %zu machines are fine", fine, f->count);
	return ask_close(&k, fine);
}
