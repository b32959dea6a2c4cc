#include "store/volume.h"

#include <stdatomic.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "store_internal.h"

/* This belongs to the process, because a backup or a measurement may outlive the store. */
static atomic_long unnamed_kib;

void store_volume_count_unnamed(int64_t bytes)
{
	atomic_fetch_add(&unnamed_kib, (long)(bytes / 1024));
}

bool store_volume_measure(const char *directory, struct store_volume *ret_volume)
{
	static const char *const files[] = {
		STORE_FILE_LOG,   STORE_FILE_LOG "-wal", STORE_FILE_STATE, STORE_FILE_STATE "-wal",
		STORE_FILE_IMAGE, STORE_FILE_PART,       STORE_FILE_READY, STORE_FILE_BACKUP,
	};
	struct statvfs fs;

	if (statvfs(directory, &fs) != 0 || fs.f_blocks == 0)
		return false;
	ret_volume->free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
	ret_volume->own_bytes = (uint64_t)atomic_load(&unnamed_kib) * 1024;
	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
		char *path = store_path(directory, files[i]);
		struct stat st;

		if (stat(path, &st) == 0)
			ret_volume->own_bytes += (uint64_t)st.st_blocks * 512;
		free(path);
	}
	return true;
}
