#include "peer/console/console_values.h"

#include "base/commands.h"
#include "engine/delivery/value_format.h"
#include "engine/hooks/hooks.h"
#include "io/os/clock.h"
#include "peer/cmd/doctor/doctor.h"
#include "peer/peer.h"
#include "engine/values/largest.h"
#include "engine/values/values.h"

#include <dirent.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>

/* The wait for a request. It is shorter than the timeout of the --to client, so
 * that the answer still arrives. */
#define WAIT_MS 4000
#define POLL_MS 2
#define MOVED_FILES_SHOWN 6

static int run_value_request(struct peer *p, const struct prompt_request *keys,
			     struct msg_value_request q, struct buf *b)
{
	SCOPED_BUF records = {};
	struct value_call c;

	q.keys = (struct plain_text){ keys->text, keys->bytes };
	q.user = text_of(keys->user);
	if (is_file_key(q.keys) &&
	    (q.action == VALUE_GET || q.action == VALUE_PUT)) {
		buf_str(b, FILE_ACCESS_TEXT "\n");
		return value_exit_status(VALUE_INVALID);
	}
	values_begin(&c, p->run.member.values, &q);
	while (!values_poll(&c, false, &records))
		poll(nullptr, 0, POLL_MS);
	if (c.result.status != VALUE_OK)
		buf_fmt(b, "%s\n", c.result.reason);
	else if (value_warning(&c.result) != nullptr && !keys->json)
		buf_fmt(b, "%s\n", value_warning(&c.result));
	if (records.len > 0 && q.action == VALUE_GET && !keys->json)
		value_format_lines(b, value_data(bytes_of(&records)));
	else
		values_format(b, bytes_of(&records), keys->json);
	b->failed |= records.failed;
	return value_exit_status(c.result.status);
}

/* Appends hints for a user at a terminal who seems to have meant a prefix of
 * keys. */
static void append_prefix_hints(struct peer *p,
				const struct prompt_request *keys,
				struct buf *b)
{
	struct msg_value_request q = { VALUE_LIST,
				       .keys = { keys->text, keys->bytes } };
	char filter[TOPIC_FILTER_MAX];

	if (!keys->terminal || keys->json || p->run.member.values == nullptr ||
	    value_request_check(&q).status != VALUE_OK)
		return;
	value_request_keys(&q, filter);
	values_hint(p->run.member.values, filter, &(uint64_t){ 0 }, b);
}

int console_put(void *ctx, const struct prompt_request *q, struct buf *b)
{
	struct prompt_request key = prompt_word(q);
	const char *end = q->text + q->bytes;
	const char *blank = memchr(key.text, ' ', (size_t)(end - key.text));
	struct msg_value_request put = { VALUE_PUT, .wait_ms = WAIT_MS };

	if (blank == nullptr)
		return prompt_fail(b, PROMPT_USAGE, "usage: put KEY TEXT");
	key.bytes = (size_t)(blank++ - key.text);
	put.data =
		(struct bytes){ (const uint8_t *)blank, (size_t)(end - blank) };
	return run_value_request(ctx, &key, put, b);
}

int console_delete(void *ctx, const struct prompt_request *q, struct buf *b)
{
	struct msg_value_request delete = { VALUE_DELETE, .wait_ms = WAIT_MS };
	struct prompt_request key = prompt_word(q);

	append_prefix_hints(ctx, &key, b);
	if (b->len > 0)
		buf_str(b, "to delete by pattern, run " PEER_COMMAND " delete "
			   "--matching\n");
	return run_value_request(ctx, &key, delete, b);
}

int console_values(void *ctx, const struct prompt_request *q, struct buf *b)
{
	struct msg_value_request list = { VALUE_LIST, .wait_ms = WAIT_MS };
	struct prompt_request filter = prompt_word(q);
	int status = run_value_request(ctx, &filter, list, b);

	if (b->len == 0 && q->terminal)
		buf_str(b, "no values\n");
	if (status == EXIT_DONE)
		append_prefix_hints(ctx, &filter, b);
	return status;
}

int console_get(void *ctx, const struct prompt_request *key, bool waits,
		struct buf *b)
{
	struct msg_value_request get = { VALUE_GET,
					 .wait_ms = waits ? WAIT_MS : 0 };

	return run_value_request(ctx, key, get, b);
}

int console_failed_keys(void *ctx, const struct prompt_request *q,
			struct buf *b)
{
	struct values *values = ((struct peer *)ctx)->run.member.values;

	(void)q;
	if (values != nullptr && values_name_failed(values, b))
		buf_str(b, DOCTOR_ONLY_CONTENT);
	buf_char(b, '\n');
	return EXIT_DONE;
}

int console_stuck_files(void *ctx, const struct prompt_request *q,
			struct buf *b)
{
	struct values *values = ((struct peer *)ctx)->run.member.values;

	(void)q;
	if (values != nullptr)
		values_name_stuck(values, b);
	buf_char(b, '\n');
	return EXIT_DONE;
}

int console_newer_values(void *ctx, const struct prompt_request *q,
			 struct buf *b)
{
	struct values *values = ((struct peer *)ctx)->run.member.values;

	(void)q;
	if (values != nullptr)
		values_describe_newer(values, b);
	buf_char(b, '\n');
	return EXIT_DONE;
}

int console_moved_files(void *ctx, const struct prompt_request *q,
			struct buf *b)
{
	const struct config *c = ((struct peer *)ctx)->run.member.config;
	DIR *dir = opendir(c->peer.state_dir);
	long long bytes = 0;
	struct stat st;
	int n = 0;

	(void)q;
	for (struct dirent *e;
	     dir != nullptr && (e = readdir(dir)) != nullptr;) {
		if ((strstr(e->d_name, ".db.damaged-") == nullptr &&
		     strstr(e->d_name, ".db.foreign-") == nullptr) ||
		    fstatat(dirfd(dir), e->d_name, &st, 0) != 0)
			continue;
		bytes += st.st_size;
		if (n++ < MOVED_FILES_SHOWN)
			buf_fmt(b, "%s%s", n > 1 ? ", " : "", e->d_name);
	}
	if (n > MOVED_FILES_SHOWN)
		buf_fmt(b, " and %d more", n - MOVED_FILES_SHOWN);
	if (n > 0)
		buf_fmt(b, " (%lld bytes in %s)", bytes, c->peer.state_dir);
	if (dir != nullptr)
		closedir(dir);
	buf_char(b, '\n');
	return EXIT_DONE;
}

int console_largest(void *ctx, const struct prompt_request *q, struct buf *b)
{
	const struct member *me = &((struct peer *)ctx)->run.member;

	if (!largest_describe(me, (struct plain_text){ q->text, q->bytes }, b))
		return prompt_fail(b, PROMPT_USAGE,
				   "name values, deletions, files or messages");
	buf_char(b, '\n');
	return EXIT_DONE;
}

int console_owner(void *ctx, const struct prompt_request *q, struct buf *b)
{
	const struct member *me = &((struct peer *)ctx)->run.member;

	return values_name_owners(me, q->json, b) == ERR_OK ? EXIT_DONE
							    : EXIT_FAILED;
}

int console_check_owner(void *ctx, const struct prompt_request *q,
			struct buf *b)
{
	const struct member *me = &((struct peer *)ctx)->run.member;
	enum err e = values_name_owners(me, false, b);

	(void)q;
	if (e == ERR_NOT_FOUND)
		buf_reset(b);
	return e == ERR_KEY ? EXIT_FAILED : EXIT_DONE;
}

int console_dropped_writes(void *ctx, const struct prompt_request *q,
			   struct buf *b)
{
	const struct member *me = &((struct peer *)ctx)->run.member;
	const char *dir = me->config->peer.state_dir;
	int64_t deadline_ms = clock_ms() + WAIT_MS;
	struct stat st;

	(void)q;
	/* The agent asks right after a conversion. */
	while (me->values != nullptr && values_is_erasing(me->values) &&
	       clock_ms() < deadline_ms)
		poll(nullptr, 0, POLL_MS);
	buf_fmt(b, "%s/" DROPPED_FILE, dir);
	if (*dir == '\0' || stat(buf_said(b), &st) != 0)
		buf_reset(b);
	buf_char(b, '\n');
	return EXIT_DONE;
}

/* Waits until the changes up to `serial` are on the disk. Returns false after
 * WAIT_MS. */
static bool wait_until_saved(struct values *values, uint64_t serial)
{
	int64_t deadline_ms = clock_ms() + WAIT_MS;

	while (!values_sync(values, serial)) {
		if (clock_ms() >= deadline_ms)
			return false;
		poll(nullptr, 0, POLL_MS);
	}
	return true;
}

static int rerun_messages(struct peer *p, bool json, struct buf *b)
{
	struct hooks_rerun r = hooks_rerun(p->hooks);

	switch (r.result) {
	case RERUN_NO_HOOK:
		return prompt_fail(
			b, EXIT_FAILED,
			"this peer has no message hook, or no state_dir");
	case RERUN_FETCHING:
		return prompt_fail(
			b, EXIT_UNREACHABLE,
			"this peer is still fetching messages; try again");
	case RERUN_FAULT:
		return prompt_fail(b, EXIT_UNREACHABLE,
				   "the disk or the memory fails, so the "
				   "messages are still kept");
	case RERUN_DONE:
		break;
	}
	/* The text of a failure is wrapped as a JSON string. */
	buf_fmt(b,
		json && r.gone == 0
			? "{\"messages\":%llu,\"gone\":%llu}\n"
			: "messages that run again: %llu; expired or no "
			  "longer stored: %llu\n",
		(unsigned long long)r.queued, (unsigned long long)r.gone);
	return r.gone == 0 ? EXIT_DONE : EXIT_FAILED;
}

int console_complete(void *ctx, const struct prompt_request *q, struct buf *b)
{
	struct values *values = ((struct peer *)ctx)->run.member.values;
	struct value_result r =
		values != nullptr ? values_declare_complete(values)
				  : value_failure(VALUE_FAILED,
						  "only a daemon holds values");

	if (r.status != VALUE_OK)
		return prompt_fail(b, value_exit_status(r.status), r.reason);
	if (!wait_until_saved(values, values_serial(values)))
		return prompt_fail(b, EXIT_UNREACHABLE,
				   "unconfirmed: the table is complete, but "
				   "values.db cannot be written");
	buf_str(b, q->json ? "{}\n" : "the table is complete\n");
	return EXIT_DONE;
}

int console_rerun(void *ctx, const struct prompt_request *q, struct buf *b)
{
	const struct member *me = &((struct peer *)ctx)->run.member;
	struct prompt_request patterns = prompt_word(q);
	struct msg_value_request list = {
		VALUE_LIST, .keys = { patterns.text, patterns.bytes }
	};
	struct value_result check = value_request_check(&list);
	char filter[TOPIC_FILTER_MAX];
	struct rerun r;

	if (check.status != VALUE_OK)
		return prompt_fail(b, PROMPT_USAGE, check.reason);
	value_request_keys(&list, filter);
	if (strcmp(filter, HOOKS_KEPT_WORD) == 0)
		return rerun_messages(ctx, q->json, b);
	if (me->values == nullptr ||
	    *me->config->hooks.command[HOOK_VALUE] == '\0')
		return prompt_fail(b, EXIT_FAILED,
				   "this peer has no value hook");
	r = values_rerun(me->values, filter);
	if (r.short_of_memory || !wait_until_saved(me->values, r.serial))
		return prompt_fail(
			b, EXIT_UNREACHABLE,
			"unconfirmed: the disk or the memory fails; it is "
			"safe to repeat rerun");
	if (r.keys == 0 && *filter != '\0')
		return prompt_fail(b, EXIT_FAILED,
				   "no key of the value hook matches");
	if (q->json)
		buf_fmt(b, "{\"keys\":%zu}\n", r.keys);
	else
		buf_fmt(b, "the value hook runs again for %zu key%s\n", r.keys,
			r.keys == 1 ? "" : "s");
	return EXIT_DONE;
}
