/*
 * Proves that a session's process is dead. Linux grants a read lease on a file only if no process
 * has that file open for writing. Unlike a process id, this works across PID namespaces, and unlike
 * a POSIX file lock, it is unaffected when the process closes another descriptor of the file.
 */
#include "reap.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "support/session_file.h"

#define BOOT_ID_PATH "/proc/sys/kernel/random/boot_id"
#define LINE_MAX_BYTES 128
#define LITTER_AGE_S 3600
#define DEPTH_MAX 16 /* of the subdirectories of nested wrappers */

bool reaper_init(struct reaper *r, struct reporter *reporter)
{
	const int fd = open(BOOT_ID_PATH, O_RDONLY | O_CLOEXEC);

	*r = (struct reaper){.reporter = reporter, .locked_directory = -1};
	if (fd < 0 || read(fd, r->boot_id, BOOT_ID_BYTES) != BOOT_ID_BYTES) {
		r->boot_id[0] = '\0';
		say("cannot read " BOOT_ID_PATH ", so dead sessions cannot be found; mount /proc");
	}
	if (fd >= 0)
		close(fd);
	return r->boot_id[0] != '\0';
}

int session_directory_open(const char *path, bool create)
{
	int fd = -1;

	if (!create || mkdir(path, 0700) == 0 || errno == EEXIST)
		fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		say("cannot use %s: %s; set " SESSION_DIR_VARIABLE " to a directory of this user",
		    path, strerror(errno));
	return fd;
}

/* Returns the text after exactly `count` hexadecimal digits and a hyphen, or NULL. */
static const char *hex_field_skip(const char *text, size_t count)
{
	return strspn(text, "0123456789abcdef") == count && text[count] == '-' ? &text[count + 1]
									       : NULL;
}

/* Accepts only CELL_ID-NONCE-SESSION, as clients spell it. Other files are never touched. */
static bool name_parse(const char *name, struct dead_session *ret_dead)
{
	const size_t digits = 2 * sizeof(ret_dead->cell_id);
	const char *nonce = hex_field_skip(name, digits);
	const char *session = nonce != NULL ? hex_field_skip(nonce, 2 * sizeof(ret_dead->nonce))
					    : NULL;

	if (session == NULL || session[0] == '0' || !number_parse(session, &ret_dead->session))
		return false;
	ret_dead->nonce = strtoull(nonce, NULL, 16);
	for (size_t i = 0; i < digits; i += 2)
		ret_dead->cell_id[i / 2] = (uint8_t)strtoul((char[]){name[i], name[i + 1], '\0'},
							    NULL, 16);
	return ret_dead->nonce != 0;
}

static bool is_old(const struct stat *about)
{
	return about->st_mtime < time(NULL) - LITTER_AGE_S;
}

/* Explains errno once. A missing file was removed by its client or by another reaper. */
static void error_warn(struct reaper *r, const char *action, const char *name)
{
	if (errno == ENOENT || r->warned_of_error)
		return;
	r->warned_of_error = true;
	say("cannot %s %s: %s; " SESSION_DIR_VARIABLE " must be a writable directory on a local "
	    "file system",
	    action, name, strerror(errno));
}

static bool is_candidate(struct reaper *r, const struct stat *about, const char *name)
{
	if (!S_ISREG(about->st_mode))
		return false;
	if (about->st_uid == geteuid())
		return about->st_size > 0 || is_old(about);
	if (!r->warned_of_owner)
		say("skipping other users' session files, such as %s; run `chubby reap` as user "
		    "%ju for that file",
		    name, (uintmax_t)about->st_uid);
	r->warned_of_owner = true;
	return false;
}

static bool has_no_writer(int fd)
{
	return fcntl(fd, F_SETLEASE, F_RDLCK) == 0;
}

/* A copy never had the client as its writer, and another kernel's writers are invisible here. */
static bool is_original(const struct reaper *r, int fd, const struct stat *about)
{
	char found[LINE_MAX_BYTES], expected[LINE_MAX_BYTES];
	const int size = snprintf(expected, sizeof(expected), "%s %ju %ju\n", r->boot_id,
				  (uintmax_t)about->st_dev, (uintmax_t)about->st_ino);

	return read(fd, found, sizeof(found)) == size && memcmp(found, expected, (size_t)size) == 0;
}

/* A living wrapper keeps its directory locked. Only that wrapper knows when the programs that a
 * dead holder started have exited. */
static bool has_other_wrapper(const struct reaper *r, int directory)
{
	if (directory == r->locked_directory)
		return false;
	if (flock(directory, LOCK_SH | LOCK_NB) != 0)
		return errno == EWOULDBLOCK;
	(void)flock(directory, LOCK_UN);
	return false;
}

static void wrapper_warn(struct reaper *r, const char *name)
{
	if (!r->warned_of_wrapper)
		say("not reporting %s while a `chubby reap -- COMMAND` is using the directory; "
		    "give unrelated programs their own " SESSION_DIR_VARIABLE,
		    name);
	r->warned_of_wrapper = true;
}

enum verdict { VERDICT_UNKNOWN, VERDICT_IN_USE, VERDICT_DEAD };

/*
 * T1 depends on the order of these steps. The line is read under the lease, because a living client
 * empties its file before closing it. The lease is requested again after the file's last name is
 * gone, because until then a checkpointed process could be restored and reopen the file.
 */
static enum verdict examine(struct reaper *r, int directory, const char *name, int fd)
{
	struct stat about;

	if (fstat(fd, &about) != 0 || !is_candidate(r, &about, name))
		return VERDICT_UNKNOWN;
	if (!has_no_writer(fd)) {
		if (errno == EAGAIN)
			return VERDICT_IN_USE;
		error_warn(r, "take a file lease on", name);
		return VERDICT_UNKNOWN;
	}
	if (about.st_nlink != 1 || !is_original(r, fd, &about)) {
		if (is_old(&about))
			(void)unlinkat(directory, name, 0);
		return VERDICT_UNKNOWN;
	}
	if (has_other_wrapper(r, directory)) {
		wrapper_warn(r, name);
		return VERDICT_IN_USE;
	}
	if (unlinkat(directory, name, 0) != 0) {
		error_warn(r, "remove", name);
		return VERDICT_UNKNOWN;
	}
	if (fstat(fd, &about) != 0 || about.st_nlink != 0 || !has_no_writer(fd))
		return VERDICT_UNKNOWN;
	return VERDICT_DEAD;
}

bool reap_file(struct reaper *r, int directory, const char *name)
{
	struct dead_session dead;
	enum verdict verdict;
	struct stat about;
	int fd;

	/* The type is checked first, because opening a device or a FIFO has side effects. */
	if (r->boot_id[0] == '\0' || !name_parse(name, &dead) ||
	    fstatat(directory, name, &about, AT_SYMLINK_NOFOLLOW) != 0 ||
	    !is_candidate(r, &about, name))
		return false;
	fd = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	if (fd < 0) {
		error_warn(r, "open", name);
		return false;
	}
	verdict = examine(r, directory, name, fd);
	close(fd);
	if (verdict == VERDICT_DEAD)
		reporter_add(r->reporter, &dead);
	return verdict == VERDICT_IN_USE;
}

/* Visits every entry, and returns whether any visit returned true. */
static bool entries_visit(struct reaper *r, int directory,
			  bool (*visit)(struct reaper *r, int directory, const char *name))
{
	const int fd = openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *entries = fd >= 0 ? fdopendir(fd) : NULL;
	const struct dirent *e;
	bool any = false;

	if (entries == NULL) {
		error_warn(r, "list", "the session files");
		if (fd >= 0)
			close(fd);
		return false;
	}
	while ((e = readdir(entries)) != NULL)
		any |= visit(r, directory, e->d_name);
	closedir(entries);
	return any;
}

bool reap_files(struct reaper *r, int directory)
{
	return entries_visit(r, directory, reap_file);
}

static bool subdirectory_reap(struct reaper *r, int directory, const char *name)
{
	bool has_writer = false;
	struct stat about;
	int fd;

	if (strncmp(name, PRIVATE_PREFIX, strlen(PRIVATE_PREFIX)) != 0)
		return false;
	fd = openat(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return false;
	if (fstat(fd, &about) == 0 && about.st_uid == geteuid() && !has_other_wrapper(r, fd)) {
		has_writer = reap_files(r, fd);
		reap_abandoned(r, fd);
		if (is_old(&about))
			(void)unlinkat(directory, name, AT_REMOVEDIR);
	}
	close(fd);
	return has_writer;
}

void reap_abandoned(struct reaper *r, int directory)
{
	if (r->depth == DEPTH_MAX)
		return;
	r->depth++;
	(void)entries_visit(r, directory, subdirectory_reap);
	r->depth--;
}
