#include "peer/cmd/doctor/doctor.h"

#include "test.h"

static struct addr parsed(const char *text)
{
	struct addr a = { 0 };

	assert_true(*text == '\0' || addr_parse(text, strlen(text), &a));
	return a;
}

TEST(a_doctor_on_loopback_defers_to_the_daemon)
{
	static const struct {
		const char *bound, *self, *daemon;
		bool defers;
	} rows[] = {
		{ "127.0.0.1:9", "127.0.0.1:9", "10.0.0.1:4000", true },
		{ "[::1]:9", "[::1]:9", "10.0.0.1:4000", true },
		{ "127.0.0.1:9", "10.0.0.1:4000", "10.0.0.1:4000", true },
		{ "127.0.0.1:9", "10.0.0.2:4000", "10.0.0.1:4000", false },
		{ "127.0.0.1:9", "127.0.0.1:9", "", false },
		{ "10.0.0.1:9", "10.0.0.1:9", "10.0.0.1:4000", false },
	};

	EACH_ROW (i, rows) {
		struct addr bound = parsed(rows[i].bound);
		struct addr self = parsed(rows[i].self);
		struct addr daemon = parsed(rows[i].daemon);

		assert_int_equal(doctor_defers(&bound, &self, &daemon),
				 rows[i].defers);
	}
}
