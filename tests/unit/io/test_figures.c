#include "io/log/figures.h"

#include "test.h"

#define BUILD_INFO                                      \
	"# HELP seedpeer_build_info Program version.\n" \
	"# TYPE seedpeer_build_info gauge\n"            \
	"seedpeer_build_info{version=\"" SEEDPEER_VERSION "\"} 1\n"

/* Name, help and type of a metric, then its samples. */
#define METRIC(name, help, type, samples)                                    \
	"# HELP seedpeer_" name " " help ".\n# TYPE seedpeer_" name " " type \
	"\n" samples

static void tell(void *ctx, struct figures *f)
{
	static const struct figure group =
		COUNTER("rejected", "rejected",
			"Rejected connections and requests, by reason", 0);
	static const struct figure all[] = {
		COUNTER("published", "messages_published", "Own messages",
			UINT64_MAX),
		GAUGE("uptime_ms", "uptime_seconds", "Time since the start",
		      61005),
		GAUGE("news", "news", "Unread news", 3),
		{ 0 },
	};

	figures_text(f, "address", "1.2.3.4:5");
	figures_add_bool(f, "reachable", ctx != NULL);
	figures_add(f, all);
	figures_open(f, &group, "reason");
	for (size_t i = 0; ctx != NULL && i < 2; i++)
		figures_part(f, i == 0 ? "full" : "key", 20 * i + 1);
	figures_close(f);
}

static const struct {
	bool parts, metrics;
	const char *want;
} cases[] = {
	{ true, false,
	  "{\"address\":\"1.2.3.4:5\",\"reachable\":true,"
	  "\"published\":18446744073709551615,\"uptime_ms\":61005,\"news\":3,"
	  "\"rejected\":{\"full\":1,\"key\":21}}" },
	{ false, false,
	  "{\"address\":\"1.2.3.4:5\",\"reachable\":false,"
	  "\"published\":18446744073709551615,\"uptime_ms\":61005,\"news\":3,"
	  "\"rejected\":{}}" },
#define NUMBERS                                                            \
	BUILD_INFO                                                         \
	METRIC("messages_published_total", "Own messages", "counter",      \
	       "seedpeer_messages_published_total 18446744073709551615\n") \
	/* Times are in seconds. */                                        \
	METRIC("uptime_seconds", "Time since the start", "gauge",          \
	       "seedpeer_uptime_seconds 61.005\n")                         \
	METRIC("news", "Unread news", "gauge", "seedpeer_news 3\n")
	{ true, true,
	  NUMBERS METRIC("rejected_total",
			 "Rejected connections and requests, by reason",
			 "counter",
			 "seedpeer_rejected_total{reason=\"full\"} 1\n"
			 "seedpeer_rejected_total{reason=\"key\"} 21\n") },
	{ false, true, NUMBERS }, /* a group without parts is no metric */
};

TEST(figures_become_a_status_and_metrics)
{
	EACH_ROW (i, cases) {
		struct buf b = { 0 };

		figures_print(tell, cases[i].parts ? &b : NULL,
			      cases[i].metrics, &b);
		assert_non_null(buf_text(&b));
		assert_string_equal(buf_text(&b), cases[i].want);
		buf_free(&b);
	}
}
