/* The reader of a daemon's marker. The input is the file, which this target
 * writes to a temporary directory. Only a complete line reserves a setting. */
#include "fuzz.h"
#include "marker_fixture.h"

static struct options options;

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void)argc;
	(void)argv;
	make_directory();
	atexit(remove_directory);
	load(&options, "config", NULL, NULL);
	options.config_path = "/nonexistent/config";
	return 0;
}

/* The first line is the header. */
static bool has_line(struct tape in, const char *line)
{
	for (size_t at = 0, start = 0; at < in.n; at++) {
		if (in.p[at] != '\n')
			continue;
		if (start > 0 && at - start == strlen(line) &&
		    memcmp(in.p + start, line, at - start) == 0)
			return true;
		start = at + 1;
	}
	return false;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct tape in = { data, size };
	bool file = has_line(in, "file=/nonexistent/config");
	struct reserved r;

	put_file("daemon-0", data, size);
	r = marker_find_reserved(profile_of(&options), &options.config);
	assert_int_equal(r.marked, size > 0);
	assert_int_equal(r.port, file || has_line(in, "port=5001"));
	assert_int_equal(r.name, file || has_line(in, "peer.name=web"));
	assert_int_equal(r.state_dir,
			 has_line(in, "peer.state_dir=/nonexistent/state"));
	assert_false(r.http || r.tags);
	assert_int_equal(*r.unshared == '\0',
			 !r.marked || file ||
				 (r.port && r.name && r.state_dir));
	return 0;
}
