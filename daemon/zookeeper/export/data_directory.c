/* The snapshot is written under a temporary directory name, so ZooKeeper never sees a part of
 * it. */
#include "zookeeper/export/export.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"

#define DATA_NAME "version-2"

char *data_directory_prepare(const char *directory)
{
	char *data = mem_format("%s/" DATA_NAME, directory), *trouble = NULL;
	struct stat s;

	if (mkdir(directory, 0777) != 0 && errno != EEXIST)
		trouble = mem_format("cannot create %s: %s", directory, strerror(errno));
	else if (lstat(data, &s) == 0)
		trouble = mem_format("%s already exists; move it away, or choose another directory",
				     data);
	else if (errno != ENOENT || access(directory, W_OK) != 0)
		trouble = mem_format("cannot write to %s: %s", directory, strerror(errno));
	free(data);
	return trouble;
}

/* These two return 0, or an errno. */

static int file_write(const char *path, struct tree *t)
{
	FILE *f = fopen(path, "wxe");
	int error = 0;

	if (f == NULL)
		return errno;
	zk_snapshot_write(t, f);
	if (fflush(f) != 0 || ferror(f) || fsync(fileno(f)) != 0)
		error = errno != 0 ? errno : EIO;
	return fclose(f) != 0 && error == 0 ? errno : error;
}

static int names_sync(const char *directory)
{
	const int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int error = fd < 0 || fsync(fd) != 0 ? errno : 0;

	if (fd >= 0)
		close(fd);
	return error;
}

char *data_directory_write(const char *directory, struct tree *t, char **ret_snapshot_path)
{
	/* ZooKeeper takes its zxid, and from that its epoch, from the name of the snapshot. */
	const uint64_t zxid = tree_figures(t)->zxid;
	char *data = mem_format("%s/" DATA_NAME, directory);
	char *staging = mem_format("%s/unfinished-XXXXXX", directory);
	int error = mkdtemp(staging) == NULL ? errno : 0;

	if (error == 0) {
		char *file = mem_format("%s/snapshot.%" PRIx64, staging, zxid);

		error = file_write(file, t);
		if (error == 0)
			error = names_sync(staging);
		if (error == 0 && rename(staging, data) != 0)
			error = errno;
		if (error != 0) {
			(void)unlink(file);
			(void)rmdir(staging);
		}
		free(file);
	}
	if (error == 0)
		error = names_sync(directory);
	if (error == 0)
		*ret_snapshot_path = mem_format("%s/snapshot.%" PRIx64, data, zxid);
	free(staging);
	free(data);
	return error == 0 ? NULL
			  : mem_format("cannot write the snapshot to %s: %s", directory,
				       strerror(error));
}
