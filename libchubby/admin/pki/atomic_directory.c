#include "admin/pki/atomic_directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/directory.h"

static enum error trouble_of(const char *path, const char *what, char **ret_trouble)
{
	int code = errno;

	*ret_trouble = mem_format("%s: cannot %s: %s", path, what, strerror(code));
	switch (code) {
	case ENOENT:
		return ERROR_NOT_FOUND;
	case EACCES:
	case EPERM:
		return ERROR_PERMISSION_DENIED;
	default:
		return ERROR_STORAGE_IO;
	}
}

/* ---- reading --------------------------------------------------------------------------------- */

enum error atomic_directory_read(const char *directory, const char *name, struct buffer *ret_data,
				 struct stat *ret_stat, char **ret_trouble)
{
	char *path = mem_format("%s/%s", directory, name);
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	enum error e = ERROR_OK;
	ssize_t size = -1;
	uint8_t *room;

	buffer_init(ret_data, WHOLE_FILE_MAX_BYTES);
	if (fd < 0 || fstat(fd, ret_stat) != 0) {
		e = trouble_of(path, "read", ret_trouble);
	} else if (!S_ISREG(ret_stat->st_mode) || ret_stat->st_size <= 0 ||
		   (size_t)ret_stat->st_size > WHOLE_FILE_MAX_BYTES) {
		*ret_trouble = mem_format("%s: this is no file of 1 byte to 1 MiB", path);
		e = ERROR_INVALID_ARGUMENT;
	} else {
		room = buffer_extend(ret_data, (size_t)ret_stat->st_size);
		size = room != NULL ? read(fd, room, (size_t)ret_stat->st_size) : -1;
		if (size != ret_stat->st_size)
			e = trouble_of(path, "read all of it", ret_trouble);
	}
	if (fd >= 0)
		close(fd);
	if (e != ERROR_OK)
		buffer_release(ret_data);
	free(path);
	return e;
}

/* ---- writing --------------------------------------------------------------------------------- */

static bool make_parents(struct atomic_directory *w)
{
	bool there = true;

	w->parents = strlen(w->path);
	for (char *slash = strchr(w->path + 1, '/'); slash != NULL && there;
	     slash = strchr(slash + 1, '/')) {
		bool made;

		*slash = '\0';
		made = mkdir(w->path, 0700) == 0;
		there = made || errno == EEXIST;
		*slash = '/';
		if (made && (size_t)(slash - w->path) < w->parents)
			w->parents = (size_t)(slash - w->path) - 1;
	}
	return there;
}

/* Removes the parent directories that were made and are not needed. */
static void remove_parents(struct atomic_directory *w)
{
	char *slash;

	while ((slash = strrchr(w->path, '/')) != NULL && (size_t)(slash - w->path) > w->parents) {
		*slash = '\0';
		(void)rmdir(w->path);
	}
}

static enum error begin(struct atomic_directory *w, char **ret_trouble)
{
	sigset_t all;

	w->part = mem_format("%s.part-XXXXXX", w->path);
	sigfillset(&all);
	pthread_sigmask(SIG_BLOCK, &all, &w->signals);
	if (mkdtemp(w->part) != NULL)
		return ERROR_OK;
	free(w->part);
	w->part = NULL;
	pthread_sigmask(SIG_SETMASK, &w->signals, NULL);
	return trouble_of(w->path, "make it", ret_trouble);
}

enum error atomic_directory_begin(struct atomic_directory *w, const char *path, char **ret_trouble)
{
	size_t size = strlen(path);
	enum error e;

	*w = (struct atomic_directory){.path = mem_strdup(path)};
	if (size == 0) {
		*ret_trouble = mem_strdup("the directory to be made has an empty name");
		return ERROR_INVALID_ARGUMENT;
	}
	while (size > 1 && w->path[size - 1] == '/')
		w->path[--size] = '\0';
	e = make_parents(w) ? begin(w, ret_trouble)
			    : trouble_of(w->path, "make the directories above it", ret_trouble);
	if (e != ERROR_OK)
		remove_parents(w);
	return e;
}

enum error atomic_directory_begin_anew(struct atomic_directory *w, const char *path,
				       char **ret_trouble)
{
	*w = (struct atomic_directory){.path = realpath(path, NULL)};
	if (w->path == NULL)
		return trouble_of(path, "find it", ret_trouble);
	w->parents = strlen(w->path);
	return begin(w, ret_trouble);
}

enum error atomic_directory_add_directory(struct atomic_directory *w, const char *name,
					  char **ret_trouble)
{
	char *path = mem_format("%s/%s", w->part, name);
	enum error e = mkdir(path, 0700) == 0 ? ERROR_OK : trouble_of(path, "make it", ret_trouble);

	free(path);
	return e;
}

static bool write_all(int fd, struct bytes data)
{
	while (data.size > 0) {
		ssize_t n = write(fd, data.data, data.size);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return false;
		data.data += n;
		data.size -= (size_t)n;
	}
	return fsync(fd) == 0;
}

/* Copies owner and mode. The owner is set first, since that clears bits of the mode. */
static bool liken(int fd, const struct stat *like)
{
	struct stat own;

	return fstat(fd, &own) == 0 &&
	       ((own.st_uid == like->st_uid && own.st_gid == like->st_gid) ||
		fchown(fd, like->st_uid, like->st_gid) == 0) &&
	       fchmod(fd, like->st_mode & 0777) == 0;
}

enum error atomic_directory_add(struct atomic_directory *w, const char *name, struct bytes data,
				mode_t mode, const struct stat *like, char **ret_trouble)
{
	char *path = mem_format("%s/%s", w->part, name);
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
	enum error e = ERROR_OK;

	if (fd < 0 || (like != NULL ? !liken(fd, like) : fchmod(fd, mode) != 0))
		e = trouble_of(path, "make it with the owner and mode that it is to have",
			       ret_trouble);
	else if (!write_all(fd, data))
		e = trouble_of(path, "write", ret_trouble);
	if (fd >= 0)
		close(fd);
	free(path);
	return e;
}

/* ---- taking the place ------------------------------------------------------------------------ */

/* Removes a tree that this file has made: files, and directories of files. */
static void remove_tree(const char *path)
{
	DIR *d = opendir(path);
	const struct dirent *entry;

	while (d != NULL && (entry = readdir(d)) != NULL) {
		char *inner;

		if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
			continue;
		inner = mem_format("%s/%s", path, entry->d_name);
		if (unlink(inner) != 0 && (errno == EISDIR || errno == EPERM))
			remove_tree(inner);
		free(inner);
	}
	if (d != NULL)
		closedir(d);
	(void)rmdir(path);
}

static void end(struct atomic_directory *w)
{
	free(w->part);
	w->part = NULL;
	pthread_sigmask(SIG_SETMASK, &w->signals, NULL);
}

void atomic_directory_release(struct atomic_directory *w)
{
	if (w->part != NULL) {
		remove_tree(w->part);
		remove_parents(w);
		end(w);
	}
	free(w->path);
	w->path = NULL;
}

enum error atomic_directory_finish(struct atomic_directory *w, char **ret_trouble)
{
	/* rename() may replace an empty directory. */
	if (!directory_sync(w->part) || rename(w->part, w->path) != 0) {
		if (errno == EBUSY) {
			*ret_trouble =
				mem_format("%s: this is \".\", or where a file system is mounted: "
					   "name a new directory in it",
					   w->path);
			return ERROR_INVALID_ARGUMENT;
		}
		if (errno != ENOTEMPTY && errno != EEXIST && errno != ENOTDIR)
			return trouble_of(w->path, "make it", ret_trouble);
		*ret_trouble = mem_format("%s is there already", w->path);
		return ERROR_EXISTS;
	}
	end(w);
	return directory_sync_of(w->path)
		       ? ERROR_OK
		       : trouble_of(w->path, "sync what is above it", ret_trouble);
}

static bool has_others(const char *path, const char *const names[], size_t count)
{
	DIR *d = opendir(path);
	const struct dirent *entry;
	bool found = d == NULL;

	while (d != NULL && (entry = readdir(d)) != NULL) {
		bool known = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0;

		for (size_t i = 0; i < count; i++)
			known = known || strcmp(entry->d_name, names[i]) == 0;
		found = found || !known;
	}
	if (d != NULL)
		closedir(d);
	return found;
}

/* The directory keeps its owner and mode. Both may be those of another user. */
static bool exchange(const struct atomic_directory *w)
{
	struct stat old, own;

	return stat(w->path, &old) == 0 && stat(w->part, &own) == 0 &&
	       ((own.st_uid == old.st_uid && own.st_gid == old.st_gid) ||
		chown(w->part, old.st_uid, old.st_gid) == 0) &&
	       chmod(w->part, old.st_mode & 07777) == 0 && directory_sync(w->part) &&
	       rename_exchanging(w->part, w->path) == 0;
}

enum error atomic_directory_finish_anew(struct atomic_directory *w, const char *const names[],
					size_t count, char **ret_trouble)
{
	if (!has_others(w->path, names, count) && exchange(w)) {
		remove_tree(w->part); /* this is the old one now */
		end(w);
		return directory_sync_of(w->path)
			       ? ERROR_OK
			       : trouble_of(w->path, "sync what is above it", ret_trouble);
	}
	for (size_t i = 0; i < count; i++) {
		char *from = mem_format("%s/%s", w->part, names[i]);
		char *to = mem_format("%s/%s", w->path, names[i]);
		bool moved = rename(from, to) == 0;

		free(from);
		free(to);
		if (!moved)
			return trouble_of(w->path, "replace its files", ret_trouble);
	}
	return directory_sync(w->path) ? ERROR_OK : trouble_of(w->path, "sync it", ret_trouble);
}
