#include "cell_upload.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "admin/replicas/cell_plan.h"

/* A backup of any format ends with this word, 16 digits and a newline. */
#define SEAL_WORD "seal "
#define SEAL_LINE_BYTES 22u
/* An upload starts over when the replica restarts, or another command sends a different backup. */
#define RESTARTS_MAX 3

/* ---- the local file ------------------------------------------------------------------------- */

static bool copy_stream(int from, int to)
{
	uint8_t data[1 << 16];
	uint64_t total_bytes = 0;
	ssize_t size;

	while ((size = read(from, data, sizeof(data))) > 0) {
		total_bytes += (uint64_t)size;
		errno = total_bytes > CELL_PLAN_BACKUP_MAX_BYTES ? EFBIG : ENOSPC;
		if (errno == EFBIG || write(to, data, (size_t)size) != size)
			return false;
	}
	return size == 0;
}

/* Copies a pipe to an unnamed file, because the digest comes last and each replica needs a copy.
 * Memory serves as the file in a container that has no writable directory. */
static int spool(int from, const char *name)
{
	const char *directory = getenv("TMPDIR");
	int fd = open(directory != NULL ? directory : "/tmp", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

	if (fd < 0)
		fd = memfd_create("backup", MFD_CLOEXEC);
	if (fd >= 0 && copy_stream(from, fd))
		return fd;
	say("cannot copy %s to a temporary file in $TMPDIR or /tmp: %s", name, strerror(errno));
	if (fd >= 0)
		close(fd);
	return -1;
}

/* Returns a descriptor of a regular file, or -1 after a message. */
static int open_seekable(const char *path, const char *name)
{
	const int fd = strcmp(path, "-") == 0 ? dup(STDIN_FILENO)
					      : open(path, O_RDONLY | O_CLOEXEC);
	struct stat st;
	int copy = -1;

	if (fd < 0 || fstat(fd, &st) != 0)
		say("cannot read %s: %s", name, strerror(errno));
	else if (S_ISREG(st.st_mode))
		return fd;
	else if (S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode))
		copy = spool(fd, name);
	else
		say("%s is not a file or a pipe%s", name,
		    name != path ? ": redirect it from a backup (kubectl exec needs -i, without -t)"
				 : "");
	if (fd >= 0)
		close(fd);
	return copy;
}

/* Returns 0 if the file does not end with a digest. */
static uint64_t read_digest(int fd, off_t size)
{
	char line[SEAL_LINE_BYTES + 1] = "", *end;
	uint64_t digest;

	if (size < SEAL_LINE_BYTES ||
	    pread(fd, line, SEAL_LINE_BYTES, size - SEAL_LINE_BYTES) != SEAL_LINE_BYTES ||
	    strncmp(line, SEAL_WORD, strlen(SEAL_WORD)) != 0)
		return 0;
	digest = strtoull(line + strlen(SEAL_WORD), &end, 16);
	return strcmp(end, "\n") == 0 ? digest : 0;
}

int upload_source_open(const char *path, struct upload_source *ret_source)
{
	const char *name = strcmp(path, "-") == 0 ? "standard input" : path;
	struct upload_source s = {.fd = open_seekable(path, name)};
	off_t size;

	if (s.fd < 0)
		return 1;
	size = lseek(s.fd, 0, SEEK_END);
	s.total_bytes = (uint64_t)size;
	s.digest = read_digest(s.fd, size);
	if (s.digest == 0) {
		say("%s is %s: use a file written by `chubby backup` or a scheduled backup", name,
		    size == 0 ? "empty" : "truncated, or is not a backup");
		close(s.fd);
		return 1;
	}
	*ret_source = s;
	return 0;
}

/* ---- the upload ----------------------------------------------------------------------------- */

/* Sets the request's data to the piece at its offset, which is stored in `room`. */
static int read_piece(struct cell_calls *c, const struct upload_source *source, uint8_t *room,
		      struct request *stage)
{
	struct request r = *stage;
	struct reply reply = {0};
	struct arena arena;
	ssize_t size;
	int status;

	if (source->fd >= 0) {
		size = pread(source->fd, room, WIRE_CONTENTS_MAX_BYTES, (off_t)r.init_cell.offset);
		if (size <= 0) {
			say("cannot read the backup: %s",
			    size < 0 ? strerror(errno) : "the file was truncated");
			return 1;
		}
		stage->init_cell.data = (struct bytes){room, (size_t)size};
		return 0;
	}
	r.init_cell.step = WIRE_INIT_READ;
	r.init_cell.data = BYTES_NONE;
	arena_init(&arena, CELL_REPLY_MAX_BYTES);
	status = cell_call(c, source->position, &r, &arena, &reply);
	/* The piece is empty if a concurrent command has made the supplier a member. */
	if (reply.init_cell.data.size > 0)
		memcpy(room, reply.init_cell.data.data, reply.init_cell.data.size);
	stage->init_cell.data = (struct bytes){room, reply.init_cell.data.size};
	arena_release(&arena);
	return status;
}

static bool wants_more(const struct request *stage, const struct reply *r)
{
	const uint64_t digest = stage->init_cell.plan.backup_digest;

	return r->init_cell.staged_digest != digest &&
	       r->init_cell.received_bytes < stage->init_cell.total_bytes &&
	       (r->init_cell.state == WIRE_INIT_BLANK || r->init_cell.plan.backup_digest == digest);
}

int upload_run(struct cell_calls *c, const struct upload_source *source, uint32_t position,
	       struct request stage, struct arena *arena, struct reply *ret_reply)
{
	uint8_t *room = mem_zalloc(WIRE_CONTENTS_MAX_BYTES);
	int status, restarts = 0;

	/* The first request has no data, and finds out where an interrupted upload has stopped. */
	stage.init_cell.total_bytes = source->total_bytes;
	status = cell_call(c, position, &stage, arena, ret_reply);
	while (status == 0 && wants_more(&stage, ret_reply) && restarts <= RESTARTS_MAX) {
		stage.init_cell.offset = ret_reply->init_cell.received_bytes;
		arena_release(arena);
		status = read_piece(c, source, room, &stage);
		if (status == 0)
			status = cell_call(c, position, &stage, arena, ret_reply);
		restarts += ret_reply->init_cell.received_bytes <= stage.init_cell.offset;
	}
	cell_hang_up(c);
	free(room);
	return status;
}
