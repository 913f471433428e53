#include "base/ascii.h"
#include "base/typed.h"
#include "base/utf8.h"
#include "config/table.h"

#include <string.h>

#define BLANKS " \t"
#define HOST_LETTERS                                             \
	"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_" \
	"0123456789."

struct unit {
	const char *names[6]; /* the first one is printed */
	uint64_t factor;
};

/* The largest first: printing takes the first that divides. */
static const struct unit durations[] = {
	{ { "h", "hr", "hrs", "hour", "hours" }, 3600000 },
	{ { "m", "min", "mins", "minute", "minutes" }, 60000 },
	{ { "s", "sec", "secs", "second", "seconds" }, 1000 },
	{ { "ms", "msec", "msecs", "millisecond", "milliseconds" }, 1 },
	/* Never printed, because hours come first. */
	{ { "d", "day", "days" }, 86400000 },
	{ { "w", "week", "weeks" }, 604800000 },
	{ { NULL }, 0 },
};
static const struct unit sizes[] = {
	{ { "G", "GB", "GiB" }, 1073741824 },
	{ { "M", "MB", "MiB" }, 1048576 },
	{ { "K", "KB", "KiB" }, 1024 },
	{ { "", "B", "byte", "bytes" }, 1 },
	{ { "T", "TB", "TiB" }, 1099511627776 }, /* never printed either */
	{ { NULL }, 0 },
};
static const char *const truths[] = { "no", "yes", "false", "true", "off",
				      "on", "0",   "1",     NULL };

/* Digits; *p moves behind them. */
static enum err read_digits(const char **p, uint64_t *out)
{
	const char *first = *p;
	uint64_t v = 0;

	for (; **p >= '0' && **p <= '9'; ++*p) {
		uint64_t digit = (uint64_t)(**p - '0');

		if (v > (INT64_MAX - digit) / 10)
			return ERR_RANGE;
		v = v * 10 + digit;
	}
	*out = v;
	return *p == first ? ERR_SYNTAX : ERR_OK;
}

/* Thousandths and below, as a count of units: ".5" of 1000 is 500. */
static enum err read_fraction(const char **p, uint64_t factor, uint64_t *out)
{
	uint64_t v = 0, scale = 1;
	const char *first;
	enum err err;

	if (**p != '.')
		return ERR_OK;
	first = ++*p;
	err = read_digits(p, &v);
	if (err != ERR_OK)
		return err;
	if (*p - first > 9)
		return ERR_RANGE;
	for (; first < *p; first++)
		scale *= 10;
	for (; scale % 2 == 0 && factor % 2 == 0; scale /= 2)
		factor /= 2; /* keeps the product within 64 bits */
	*out = v * factor / scale;
	return v * factor % scale == 0 ? ERR_OK : ERR_RANGE;
}

/* 0: there is no such unit. */
static uint64_t unit_factor(const struct unit *units, const char *name)
{
	for (size_t i = 0; units[i].factor != 0; i++)
		for (size_t k = 0; units[i].names[k] != NULL; k++)
			if (ascii_casecmp(units[i].names[k], name) == 0)
				return units[i].factor;
	return 0;
}

/* A number with a unit, as "1.5s" or "128 KB". */
static enum err parse_amount(const char *text, const struct unit *units,
			     const char *bare, uint64_t *out)
{
	const char *p = text, *unit = text + strspn(text, "0123456789.");
	uint64_t whole = 0, part = 0, factor;
	const char *end = unit;
	enum err err;

	unit += strspn(unit, BLANKS);
	factor = unit_factor(units, *unit != '\0' ? unit : bare);
	if (factor == 0)
		return ERR_SYNTAX;
	err = read_digits(&p, &whole);
	if (err == ERR_OK)
		err = read_fraction(&p, factor, &part);
	if (err != ERR_OK)
		return err;
	if (p != end)
		return ERR_SYNTAX;
	if (whole > INT64_MAX / factor - 1)
		return ERR_RANGE;
	*out = whole * factor + part;
	return ERR_OK;
}

static enum err parse_count(const char *text, uint64_t *out)
{
	uint64_t v = 0;
	enum err err = read_digits(&text, &v);

	if (err == ERR_OK && *text != '\0')
		err = ERR_SYNTAX;
	if (err == ERR_OK)
		*out = v;
	return err;
}

/* As somebody typed it. */
static enum err parse_typed(const char *text, bool duration, uint64_t *out)
{
	struct buf b = { 0 };
	enum err err = ERR_NOMEM;

	typed_value(text, &b);
	if (buf_text(&b) != NULL)
		err = duration ? parse_amount(b.data, durations, "s", out)
			       : parse_count(b.data, out);
	buf_free(&b);
	return err;
}

enum err config_parse_duration(const char *text, int64_t *ms)
{
	uint64_t v = 0;
	enum err err = parse_typed(text, true, &v);

	if (err == ERR_OK)
		*ms = (int64_t)v;
	return err;
}

const char *config_duration_warning(const char *text)
{
	return strcmp(text + strspn(text, "0123456789." BLANKS), "M") == 0
		       ? "M means minutes; for months, write days or weeks, as "
			 "in 90d"
		       : NULL;
}

int64_t config_parse_ttl(const char *text)
{
	int64_t ms = 0;

	return config_parse_duration(text, &ms) == ERR_OK &&
			       ms <= CONFIG_TTL_MAX_MS
		       ? ms
		       : 0;
}

enum err config_parse_count(const char *text, uint64_t *out)
{
	return parse_typed(text, false, out);
}

static enum err parse_word(const char *const *words, const char *text,
			   uint64_t *out)
{
	if (ascii_casecmp(text, "warning") == 0)
		text = "warn";
	for (size_t i = 0; words[i] != NULL; i++)
		if (ascii_casecmp(words[i], text) == 0) {
			*out = i;
			return ERR_OK;
		}
	return ERR_SYNTAX;
}

enum err config_parse_switch(const char *text, bool *on)
{
	uint64_t v = 0;
	enum err err = parse_word(truths, text, &v);

	if (err == ERR_OK)
		*on = v % 2 != 0;
	return err;
}

/* Returns whether the text is no, off, false or 0. */
static bool means_no(const char *text)
{
	bool on = true;

	return config_parse_switch(text, &on) == ERR_OK && !on;
}

/* Finds the word of a choice that a spelling of yes or no stands for. */
static enum err parse_switch_word(const char *const *words, const char *text,
				  uint64_t *out)
{
	bool on = false;

	if (config_parse_switch(text, &on) != ERR_OK)
		return ERR_SYNTAX;
	if (parse_word(words, on ? "yes" : "no", out) == ERR_OK)
		return ERR_OK;
	return parse_word(words, on ? "always" : "never", out);
}

/* Can a line of a file hold it? At its start a comment could begin. */
static bool line_holds(const char *text)
{
	size_t len = strlen(text);

	if (text[0] == ';' || strncmp(text, "# ", 2) == 0 ||
	    !utf8_valid(text, len))
		return false;
	for (size_t i = 0; i < len; i++)
		if ((unsigned char)text[i] < 0x20 || text[i] == 0x7f)
			return false;
	return true;
}

/* A quote, or what only a shell replaces, would become part of a path. Of that
 * we know ~/ alone (config_go_home). */
static bool path_valid(const char *text)
{
	return strchr("\"'$", text[0]) == NULL &&
	       (text[0] != '~' || text[1] == '/' || text[1] == '\0');
}

static bool text_valid(const struct config_key *k, const char *text)
{
	struct command command;

	if (text[0] == '\0')
		return k->max != 0;
	if (!line_holds(text))
		return false;
	return config_is_command(k) ? command_split(text, &command) == ERR_OK
				    : path_valid(text);
}

static bool hosts_valid(const char *text)
{
	size_t n;

	for (text += strspn(text, BLANKS); *text != '\0';
	     text += n + strspn(text + n, BLANKS)) {
		n = strcspn(text, BLANKS);
		if (n >= HOST_MAX || text[0] == '.' || text[0] == '-' ||
		    strspn(text, HOST_LETTERS) < n)
			return false;
	}
	return true;
}

/* NULL: the text is valid, or the key is of another kind. */
static const char *about_fault(const struct config_key *k, const char *text)
{
	if (k->kind == KIND_PEER_NAME)
		return about_name_fault(text);
	return k->kind == KIND_TAGS ? about_tags_fault(text) : NULL;
}

static const char *filter_fault(const struct config_key *k, const char *text)
{
	if (k->kind != KIND_TOPICS)
		return NULL;
	if (k->min == 2)
		return topic_file_filter_fault(text);
	return k->min ? topic_key_filter_fault(text) : topic_filter_fault(text);
}

/* Fills the whole field: print.c compares it with the default as memory. */
static enum err store_text(const struct config_key *k, char *field,
			   const char *text)
{
	if (strlen(text) >= k->size)
		return ERR_TOO_LONG;
	memset(field, 0, k->size);
	memcpy(field, text, strlen(text));
	return ERR_OK;
}

static enum err read_text(const struct config_key *k, char *field,
			  const char *text)
{
	size_t len = strlen(text);

	if (k->kind == KIND_HOSTPORT && !(len == 0 && k->max != 0)) {
		char host[HOST_MAX];
		uint16_t port;
		enum err err = config_hostport(text, k->min == 0, host, &port);

		if (err != ERR_OK)
			return err;
		return store_text(k, field, hostport_text(host, port).s);
	}
	if (k->kind == KIND_TOPICS && k->min == 2 &&
	    (means_no(text) || ascii_casecmp(text, "none") == 0))
		return store_text(k, field, "none");
	if (len >= k->size)
		return ERR_TOO_LONG;
	if (about_fault(k, text) != NULL)
		return ERR_SYNTAX;
	if (k->kind == KIND_TEXT && !text_valid(k, text))
		return ERR_SYNTAX;
	if (k->kind == KIND_NAME && len != 0 && !network_is_name(text, len))
		return ERR_SYNTAX;
	if (filter_fault(k, text) != NULL)
		return ERR_SYNTAX;
	if (k->kind == KIND_HOSTS && !hosts_valid(text))
		return ERR_SYNTAX;
	return store_text(k, field, text);
}

static enum err read_number(const struct config_key *k, const char *text,
			    uint64_t *out)
{
	/* Not sync, where 0 is always, or a size, where off suggests no limit.
	 */
	bool zero_is_off = k->words != NULL ? k->off && means_no(k->words[0])
					    : k->off || (k->min == 0 &&
							 k->kind != KIND_SIZE);
	enum err err;

	if (zero_is_off && means_no(text))
		text = "0";
	if (k->words != NULL && parse_word(k->words, text, out) == ERR_OK)
		return ERR_OK;
	if (k->kind == KIND_DURATION)
		err = parse_amount(text, durations, "s", out);
	else if (k->kind == KIND_SIZE)
		err = parse_amount(text, sizes, "", out);
	else if (k->kind == KIND_COUNT)
		err = parse_count(text, out);
	else
		return parse_switch_word(k->words, text, out);
	if (err == ERR_OK && (*out < k->min || *out > k->max) &&
	    !(k->off && *out == 0))
		err = ERR_RANGE;
	return err;
}

bool config_is_text(const struct config_key *k)
{
	return k->kind == KIND_TEXT || k->kind == KIND_NAME ||
	       k->kind == KIND_PEER_NAME || k->kind == KIND_TAGS ||
	       k->kind == KIND_HOSTS || k->kind == KIND_TOPICS ||
	       k->kind == KIND_HOSTPORT;
}

bool config_is_command(const struct config_key *k)
{
	return k->kind == KIND_TEXT && k->min != 0;
}

enum err config_value_read(const struct config_key *k, struct config *c,
			   const char *text)
{
	char *field = (char *)c + k->offset;
	uint64_t v = 0;
	enum err err;

	if (config_is_text(k))
		return read_text(k, field, text);
	if (k->kind == KIND_BOOL)
		return config_parse_switch(text, (bool *)field);
	err = read_number(k, text, &v);
	if (err == ERR_OK)
		memcpy(field, &v, sizeof v);
	return err;
}

static void print_number(enum config_kind kind, uint64_t v, struct buf *out)
{
	const struct unit *unit = kind == KIND_SIZE ? sizes : durations;

	if (kind == KIND_COUNT || v == 0) {
		buf_u64(out, v);
		return;
	}
	while (v % unit->factor != 0)
		unit++;
	buf_u64(out, v / unit->factor);
	buf_str(out, unit->names[0]);
}

void config_value_print(const struct config_key *k, const struct config *c,
			struct buf *out)
{
	const void *field = (const char *)c + k->offset;

	if (config_is_text(k))
		buf_str(out, field);
	else if (k->kind == KIND_BOOL)
		buf_str(out, truths[*(const bool *)field]);
	else if (k->kind == KIND_CHOICE ||
		 (k->words != NULL && *(const uint64_t *)field == 0))
		buf_str(out, k->words[*(const uint64_t *)field]);
	else
		print_number(k->kind, *(const uint64_t *)field, out);
}

static void print_words(const char *const *words, struct buf *out)
{
	for (size_t i = 0; words[i] != NULL; i++) {
		if (i > 0)
			buf_str(out, words[i + 1] != NULL ? ", " : " or ");
		buf_str(out, words[i]);
	}
}

void config_value_range(const struct config_key *k, struct buf *out)
{
	switch (k->kind) {
	case KIND_TEXT:
		buf_str(out, k->min ? "a command" : "a path");
		buf_str(out, k->max ? " or empty" : "");
		break;
	case KIND_TAGS:
		buf_str(out, "KEY=VALUE,... or empty");
		break;
	case KIND_PEER_NAME:
	case KIND_NAME:
		buf_str(out, "a name or empty");
		break;
	case KIND_TOPICS:
		buf_str(out, k->min == 2 ? "patterns of files, or none"
					 : "topics or empty");
		break;
	case KIND_HOSTS:
		buf_str(out, "names or empty");
		break;
	case KIND_HOSTPORT:
		buf_str(out, k->max ? "HOST:PORT or empty" : "HOST:PORT");
		break;
	case KIND_BOOL:
		buf_str(out, "yes or no");
		break;
	case KIND_CHOICE:
		print_words(k->words, out);
		break;
	default:
		if (k->off)
			buf_fmt(out, "%s or ",
				k->words != NULL ? k->words[0] : "0");
		print_number(k->kind, k->min, out);
		buf_str(out, " to ");
		print_number(k->kind, k->max, out);
	}
}

void config_value_form(const struct config_key *k, struct buf *out)
{
	static const char *const nouns[] = {
		[KIND_DURATION] = "a duration",
		[KIND_SIZE] = "a size",
		[KIND_COUNT] = "a number",
	};
	bool number = k->kind == KIND_DURATION || k->kind == KIND_SIZE ||
		      k->kind == KIND_COUNT;

	if (number)
		buf_fmt(out, "%s (", nouns[k->kind]);
	config_value_range(k, out);
	if (number)
		buf_char(out, ')');
	if (k->kind == KIND_HOSTPORT)
		buf_fmt(out, " (port %u to 65535)", (unsigned)k->min);
	if (k->kind == KIND_PEER_NAME || k->kind == KIND_TAGS)
		buf_fmt(out, " (up to %zu bytes)", k->size - 1);
	if (k->kind == KIND_NAME)
		buf_fmt(out, " (up to %zu letters, digits, '.', '-' and '_')",
			k->size - 1);
	if (k->kind == KIND_HOSTS)
		buf_str(out, " (space-separated host names)");
	if (k->kind == KIND_TEXT)
		buf_fmt(out, " of up to %zu printable characters%s",
			k->size - 1, k->min ? ", quotes in pairs" : "");
}

static const char *text_cure(const struct config_key *k, const char *text)
{
	bool command = config_is_command(k);

	if (strlen(text) >= k->size)
		return command ? "the command is too long: put it in a script"
			       : "";
	if (!command && strchr("\"'", text[0]) != NULL)
		return "unmatched quote";
	if (!command && text[0] == '~')
		return "only ~/ is expanded to a home directory: use an "
		       "absolute path";
	if (!command && text[0] == '$')
		return "variables are not expanded here: use an absolute path, "
		       "or ~/ for your home directory";
	return "";
}

const char *config_value_cure(const struct config_key *k, const char *text)
{
	bool comma = strspn(text, "0123456789") > 0 &&
		     text[strspn(text, "0123456789")] == ',';

	if (text[0] == '\0')
		return "";
	if (filter_fault(k, text) != NULL)
		return filter_fault(k, text);
	if (about_fault(k, text) != NULL)
		return about_fault(k, text);
	if (k->kind != KIND_TEXT && strpbrk(text, ";#") != NULL)
		return CONFIG_COMMENT_CURE;
	switch (k->kind) {
	case KIND_HOSTPORT:
		return config_hostport_cure(text);
	case KIND_TEXT:
		return text_cure(k, text);
	case KIND_DURATION:
		if (!comma && strpbrk(text, "oy") != NULL)
			return "the units are ms, s, m, h, d and w, as in 90d";
		return comma ? "use a decimal point, like 1.5s"
			     : "write it like 250ms, 1.5s or 2m";
	case KIND_SIZE:
		return comma ? "use a decimal point, like 1.5M"
			     : "write it like 64K or 4M";
	case KIND_COUNT:
		return comma ? "use digits only" : "";
	default:
		return "";
	}
}
