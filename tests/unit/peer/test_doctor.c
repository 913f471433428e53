#include "peer/cmd/doctor/doctor.h"
#include "wire/release_number.h"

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

TEST(releases_before_0_17_0_are_too_old_to_link)
{
	static const struct {
		const char *version;
		bool is_too_old;
	} rows[] = {
		{ "0.2.0", true },   { "0.9.0", true },
		{ "0.16.0", true },  { "0.16.12", true },
		{ "0.17.0", false }, { "0.17.1", false },
		{ "0.18.0", false }, { "0.100.0", false },
		{ "1.0.0", false },  { "", false },
		{ "-1", false },     { "client.py", false },
	};

	EACH_ROW (i, rows)
		assert_int_equal(doctor_is_older(rows[i].version, LINK_FLOOR),
				 rows[i].is_too_old);
}
