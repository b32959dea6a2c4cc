/*
 * Finds the database that an SQLite URL means. Frameworks disagree: sqlite:///a/b is relative for
 * SQLAlchemy and Django, and absolute for Rails and JDBC. SQLite makes a missing file without a
 * word, so a URL with several readings is accepted only if exactly one of them exists, or
 * if only the absolute reading has a directory in which the file can be created.
 */
#include "fence.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/directory.h"

#define READINGS_MAX 3

static bool skip(char **text, const char *prefix)
{
	if (strncmp(*text, prefix, strlen(prefix)) != 0)
		return false;
	*text += strlen(prefix);
	return true;
}

/* Adds the paths that `url` may mean, and changes it for that. Returns their number. */
static size_t readings_add(char *url, const char *ret_paths[READINGS_MAX - 1])
{
	char *query = strchr(url, '?');
	bool is_uri = skip(&url, "file:");
	const bool has_slashes = skip(&url, "//");

	if (query != NULL && strchr(query, '=') != NULL)
		*query = '\0';
	is_uri = (has_slashes && skip(&url, "/file:")) || is_uri;
	if (is_uri || has_slashes)
		fence_url_decode(url);
	ret_paths[0] = url;
	if (is_uri || !has_slashes || url[0] != '/' || url[1] == '/')
		return 1;
	ret_paths[1] = url + 1;
	return 2;
}

/* Compares paths without regard to the number of slashes with which they begin. */
static bool same_path(const char *a, const char *b)
{
	return (a[0] == '/') == (b[0] == '/') &&
	       strcmp(a + strspn(a, "/"), b + strspn(b, "/")) == 0;
}

/* Tells whether the path names a file in an existing directory other than the root. */
static bool has_directory(const char *path)
{
	char *directory = directory_of(path);
	struct stat found, root;
	const bool exists = stat(directory, &found) == 0 && S_ISDIR(found.st_mode);

	free(directory);
	return exists && stat("/", &root) == 0 &&
	       (found.st_dev != root.st_dev || found.st_ino != root.st_ino);
}

/* Returns the absolute reading of sqlite:///a/b if no other file can be meant, or else NULL. In
 * the root directory, both readings are the same file. */
static const char *new_choose(const char *absolute, const char *relative)
{
	char here[sizeof("/")];
	const bool is_in_root = getcwd(here, sizeof(here)) != NULL;

	return has_directory(absolute) && (is_in_root || !has_directory(relative)) ? absolute
										   : NULL;
}

static const char *existing_choose(const char *const paths[], size_t count, char **ret_path)
{
	const char *found = NULL;
	struct stat first = {0}, other;

	for (size_t i = 0; i < count; i++) {
		if (stat(paths[i], &other) != 0 || !S_ISREG(other.st_mode))
			continue;
		if (found != NULL && (first.st_dev != other.st_dev || first.st_ino != other.st_ino))
			return "it may mean two files, and both exist: write sqlite:./RELATIVE or "
			       "sqlite:/ABSOLUTE";
		found = paths[i];
		first = other;
	}
	if (found == NULL && count == READINGS_MAX)
		found = new_choose(paths[1], paths[2]);
	if (found == NULL)
		return "no file of that name exists: change to the application's directory, or "
		       "write sqlite:./RELATIVE or sqlite:/ABSOLUTE, which makes a new database";
	*ret_path = mem_strdup(found);
	return NULL;
}

const char *fence_sqlite_find(const char *rest, char **ret_path)
{
	const char *paths[READINGS_MAX] = {rest}, *trouble = NULL;
	char *copy = mem_strdup(rest);
	const size_t count = 1 + readings_add(copy, paths + 1);

	if (rest[strspn(rest, "/")] == '\0')
		trouble = "the path of the database is missing";
	else if (count == 2 && same_path(rest, paths[1]) && strcmp(rest, ":memory:") != 0)
		*ret_path = mem_strdup(rest);
	else
		trouble = existing_choose(paths, count, ret_path);
	free(copy);
	return trouble;
}
