/* A temporary control directory with a configuration file in it. */
#ifndef MARKER_FIXTURE_H
#define MARKER_FIXTURE_H

#include "test.h"

#include "io/admin/marker.h"
#include "io/settings/options.h"

#include <dirent.h>
#include <unistd.h>

static char directory[64];

/* Valid until the next call. */
static inline const char *path_of(const char *name)
{
	static char path[sizeof directory + 256];

	snprintf(path, sizeof path, "%s/%s", directory, name);
	return path;
}

static inline void put_file(const char *name, const void *bytes, size_t n)
{
	FILE *file;

	unlink(path_of(name)); /* truncation would wait for the disk */
	file = fopen(path_of(name), "w");
	assert_non_null(file);
	assert_true(n == 0 || fwrite(bytes, n, 1, file) == 1);
	assert_int_equal(fclose(file), 0);
}

static inline void make_directory(void)
{
	static const char text[] =
		"[seeds]\na = 127.0.0.1:1\n"
		"[peer]\nlisten = 127.0.0.1:5001\nname = web\n"
		"state_dir = /nonexistent/state\n";

	strcpy(directory, "/tmp/seedpeer-marker-XXXXXX");
	assert_non_null(mkdtemp(directory));
	put_file("config", text, sizeof text - 1);
	put_file("copy", text, sizeof text - 1);
}

static inline void remove_directory(void)
{
	DIR *dir = opendir(directory);

	assert_non_null(dir);
	for (const struct dirent *e; (e = readdir(dir)) != NULL;)
		if (e->d_name[0] != '.')
			assert_int_equal(remove(path_of(e->d_name)), 0);
	closedir(dir);
	assert_int_equal(rmdir(directory), 0);
}

/* setting: as for --set; variable: of the environment. Either may be NULL. */
static inline void load(struct options *o, const char *file,
			const char *setting, const char *variable)
{
	struct buf settings = { 0 }, why = { 0 };
	char *envp[] = { (char *)variable, NULL };

	buf_fmt(&settings, "control.directory=%s%c", directory, 0);
	if (setting != NULL)
		buf_add(&settings, setting, strlen(setting) + 1);
	if (options_read_settings(o, path_of(file), &settings, envp, &why) !=
	    ERR_OK)
		fail_msg("%s", buf_said(&why));
	o->config_path = strcpy(o->given_file, path_of(file));
	buf_free(&settings);
	buf_free(&why);
}

/* Valid until the next call. */
static inline const struct profile *profile_of(const struct options *o)
{
	static struct profile profile;

	profile = options_profile(o);
	return &profile;
}

#endif
