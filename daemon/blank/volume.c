#include "blank/volume.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <mntent.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/check.h"

/* Tells whether a file system is mounted there, even if it is mounted at several places. */
static bool is_mounted_at(const char *path)
{
	struct statx s;

	return statx(AT_FDCWD, path, 0, STATX_TYPE, &s) == 0 &&
	       (s.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

static bool is_empty(const char *path)
{
	DIR *d = opendir(path);
	const struct dirent *entry;
	bool empty = d != NULL;

	while (empty && (entry = readdir(d)) != NULL)
		empty = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0;
	if (d != NULL)
		closedir(d);
	return empty;
}

/* Returns the directory, or else the one in which it would be made, without links;
 * NULL: there is none. */
static char *nearest(const char *data)
{
	char *place = realpath(data, NULL), *copy;

	if (place != NULL || errno != ENOENT)
		return place;
	copy = mem_strdup(data);
	place = realpath(dirname(copy), NULL);
	free(copy);
	return place;
}

static bool is_above(const char *mount, const char *place)
{
	size_t size = strlen(mount);

	if (size > 1 && mount[size - 1] == '/')
		size--;
	return size > 1 && mount[0] == '/' && strncmp(mount, place, size) == 0 &&
	       (place[size] == '/' || place[size] == '\0');
}

/* Returns the mount point of `fstab`, at `place` or above it, where no volume is mounted. The
 * caller frees it. NULL: there is none. */
static char *missing(const char *place, const char *fstab)
{
	FILE *f = setmntent(fstab, "re");
	const struct mntent *entry;
	char *found = NULL;

	while (f != NULL && found == NULL && (entry = getmntent(f)) != NULL) {
		if (is_above(entry->mnt_dir, place) && !is_mounted_at(entry->mnt_dir))
			found = mem_strdup(entry->mnt_dir);
	}
	if (f != NULL)
		endmntent(f);
	return found;
}

enum volume volume_check(const char *data, const char *fstab, char **ret_place)
{
	char *place = nearest(data), *late;
	enum volume v = VOLUME_LOST;

	if (place == NULL)
		return v;
	late = missing(place, fstab);
	if (late != NULL) {
		*ret_place = late;
		v = VOLUME_MISSING;
	} else if (!is_mounted_at(place) && is_empty(place)) {
		v = VOLUME_MAYBE_MISSING;
	}
	free(place);
	return v;
}
