/* Finds out which process uses a directory, without trying the lock:
 * that could keep a daemon from starting. */
#include "store/store_internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

/* The kernel gives its list of locks in pieces, and skips lines if other locks end between two of
 * them. So a lock counts as absent only after so many readings. */
#define READINGS 8

/* A file as /proc/locks names it. */
struct file_id {
	unsigned int major, minor;
	unsigned long long inode;
};

/* Finds the device and inode of a file. On btrfs, and where file systems lie over each other,
 * stat(2) tells another device than the kernel's own lists do. So this asks for the mount, and
 * looks for its device in the list of mounts. */
static bool find_file_id(const char *path, struct file_id *ret_id)
{
	struct statx s;
	FILE *f = statx(AT_FDCWD, path, 0, STATX_INO | STATX_MNT_ID, &s) == 0
			  ? fopen("/proc/self/mountinfo", "re")
			  : NULL;
	struct file_id p = {.inode = f != NULL ? s.stx_ino : 0};
	bool found = false;
	char *line = NULL;
	size_t size = 0;

	/* "36 35 98:0 /mnt1 /mnt2 rw,noatime - ext3 /dev/root rw" */
	while (f != NULL && !found && getline(&line, &size, f) > 0) {
		unsigned long long mount;

		found = sscanf(line, "%llu %*u %u:%u", &mount, &p.major, &p.minor) == 3 &&
			mount == s.stx_mnt_id;
	}
	free(line);
	if (f != NULL)
		fclose(f);
	if (found)
		*ret_id = p;
	return found;
}

/* Returns the process that has locked the file; 0 if the kernel's list names none. */
static int find_locker(const struct file_id *wanted)
{
	FILE *f = fopen("/proc/locks", "re");
	char line[256];
	int found = 0;

	/* "1: FLOCK  ADVISORY  WRITE 4711 08:01:12345 0 EOF" */
	while (f != NULL && found == 0 && fgets(line, sizeof(line), f) != NULL) {
		struct file_id p;
		int process;

		if (sscanf(line, "%*[^:]: FLOCK ADVISORY WRITE %d %x:%x:%llu", &process, &p.major,
			   &p.minor, &p.inode) == 4 &&
		    p.inode == wanted->inode && p.major == wanted->major &&
		    p.minor == wanted->minor)
			found = process;
	}
	if (f != NULL)
		fclose(f);
	return found;
}

int store_using_process(const char *directory)
{
	char *path = store_path(directory, STORE_FILE_LOCK);
	struct file_id wanted;
	bool exists = find_file_id(path, &wanted);
	int found = 0;

	free(path);
	for (int i = 0; exists && found == 0 && i < READINGS; i++)
		found = find_locker(&wanted);
	return found;
}
