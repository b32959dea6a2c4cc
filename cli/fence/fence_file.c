/* chubby fence read and write: streams a file through its fence (libchubby/file_fence). */
#include "fence.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/atomic_file.h"
#include "base/check.h"

#define CHUNK_BYTES ((size_t)64 << 10)
#define JSON_CONTENTS_MAX_BYTES ((size_t)16 << 20)

/* One run of a verb. */
struct access {
	const struct cli *cli;
	struct fence_locks locks;
	struct file_fence fence;
	struct fence_hold hold; /* The first pass chooses it; token 0: there was none yet. */
};

static int failed(const char *path, const char *what)
{
	say("%s: cannot %s: %s", path, what, strerror(errno));
	return 1;
}

int fence_file_status(const struct file_fence *f, enum error e)
{
	if (e == ERROR_OK)
		return 0;
	say("%s", f->trouble);
	switch (e) {
	case ERROR_LOCK_LOST:
		return EXIT_FENCED;
	case ERROR_INVALID_ARGUMENT:
		return EXIT_USAGE;
	case ERROR_BUSY:
	case ERROR_DEADLINE_EXCEEDED:
		return error_exit_code(ERROR_BUSY);
	case ERROR_NOT_FOUND:
		return error_exit_code(ERROR_NOT_FOUND);
	default:
		return 1;
	}
}

/* Passes the fence. If it returns 0, nobody else passes until the fence is unlocked. */
static int fence_pass(struct access *a)
{
	struct file_fence *f = &a->fence;
	int status = fence_file_status(f, file_fence_lock(f, timeout_ms(a->cli)));

	if (status == 0 && a->hold.token == 0)
		status = fence_locks_choose(&a->locks, f->path,
					    f->guard[0] != '\0' ? f->guard : NULL, &a->hold);
	return status == 0 ? fence_file_status(f, file_fence_raise(f, a->hold)) : status;
}

static json_t *result_of(const struct access *a)
{
	return json_pack("{s:o, s:I}", "file", json_of_bytes(bytes_of_text(a->fence.path)),
			 "fencing_token", (json_int_t)a->hold.token);
}

/* ---- read ------------------------------------------------------------------------------------ */

static int contents_print(const char *path, FILE *f)
{
	uint8_t chunk[CHUNK_BYTES];
	size_t size;

	while ((size = fread(chunk, 1, sizeof(chunk), f)) > 0) {
		if (fwrite(chunk, 1, size, stdout) != size)
			return output_failed();
	}
	return ferror(f) ? failed(path, "read") : 0;
}

static int contents_print_json(const struct access *a, FILE *f)
{
	uint8_t *data = mem_alloc(JSON_CONTENTS_MAX_BYTES + 1);
	const size_t size = fread(data, 1, JSON_CONTENTS_MAX_BYTES + 1, f);
	int status = 1;

	if (ferror(f)) {
		status = failed(a->fence.path, "read");
	} else if (size > JSON_CONTENTS_MAX_BYTES) {
		say("%s has more than %zu MiB: read it without --json", a->fence.path,
		    JSON_CONTENTS_MAX_BYTES >> 20);
	} else {
		json_t *result = result_of(a);

		json_set_exact(result, "contents", (struct bytes){data, size});
		status = print_json(result);
	}
	free(data);
	return status;
}

static int file_read(struct access *a)
{
	int fd = -1, status = fence_pass(a);
	FILE *f;

	if (status == 0)
		status = fence_file_status(&a->fence, file_fence_open(&a->fence, &fd));
	if (status != 0)
		return status;
	f = fdopen(fd, "r");
	CHECK(f != NULL);
	status = a->cli->json ? contents_print_json(a, f) : contents_print(a->fence.path, f);
	fclose(f);
	return status;
}

/* ---- write ----------------------------------------------------------------------------------- */

static int input_take(struct fence_part *part)
{
	uint8_t chunk[CHUNK_BYTES];
	size_t size;

	while ((size = fread(chunk, 1, sizeof(chunk), stdin)) > 0) {
		const enum error e = fence_part_add(part, (struct bytes){chunk, size});

		if (e != ERROR_OK)
			return fence_file_status(part->fence, e);
	}
	return ferror(stdin) ? failed("standard input", "read") : 0;
}

/* The fence is passed before the command too, so that the command may read the file. */
static int output_take(struct access *a, struct fence_part *part)
{
	int status = fence_pass(a);

	if (status == 0)
		status = fence_file_status(&a->fence, file_fence_sync(&a->fence));
	file_fence_unlock(&a->fence);
	return status != 0 ? status : fence_command_run(a->cli, &a->cli->arguments[2], part);
}

/* Under several locks, only the fence can tell which token belongs into the name. */
static int part_label(struct access *a, struct fence_part *part)
{
	int status = a->fence.is_network && a->hold.token == 0 ? fence_pass(a) : 0;

	file_fence_unlock(&a->fence);
	if (status == 0)
		status = fence_file_status(&a->fence, fence_part_label(part, a->hold.token));
	remove_on_signal(part->path);
	return status;
}

static int contents_store(struct access *a, struct fence_part *part)
{
	const bool has_command = a->cli->argument_count > 2;
	int status = has_command ? output_take(a, part) : input_take(part);
	struct stat old;
	bool erases;

	if (status != 0)
		return status;
	/* A signal to the process group may have ended the producer, and not have arrived here yet.
	 * This call changes nothing, but waits until the kernel has signalled the whole group. */
	(void)setpgid(INT_MAX, 1);
	erases = lseek(part->fd, 0, SEEK_CUR) == 0;
	status = fence_file_status(&a->fence, fence_part_close(part));
	if (status == 0)
		status = part_label(a, part);
	if (status == 0)
		status = fence_pass(a);
	if (status != 0)
		return status;
	erases = erases && stat(a->fence.path, &old) == 0 && old.st_size > 0;
	status = fence_file_status(&a->fence, fence_part_commit(part));
	file_fence_unlock(&a->fence);
	if (status == 0 && erases)
		say("warning: %s had data and is now empty%s", a->fence.path,
		    has_command
			    ? ", because the command printed nothing"
			    : "; `chubby fence write FILE -- COMMAND` keeps the data if COMMAND "
			      "fails");
	return status;
}

/* The tool applies the umask to a new file even in a directory with a default ACL. */
static void umask_apply(const struct fence_part *part)
{
	const mode_t mask = umask(0);

	umask(mask);
	if (!part->has_old)
		(void)fchmod(part->fd, 0666 & ~mask);
}

static int file_write(struct access *a)
{
	struct fence_part part;
	int status = fence_file_status(&a->fence, fence_part_init(&part, &a->fence));

	remove_on_signal(part.path);
	if (status == 0) {
		umask_apply(&part);
		status = contents_store(a, &part);
	}
	file_fence_unlock(&a->fence);
	remove_on_signal(NULL);
	fence_part_release(&part);
	return status == 0 && a->cli->json ? print_json(result_of(a)) : status;
}

static int access_run(const struct cli *c, const char *token, const char *lock,
		      int (*verb)(struct access *a))
{
	struct access a = {.cli = c};
	int status = fence_locks_init(&a.locks, token, lock);

	if (status == 0) {
		status = fence_file_status(&a.fence, file_fence_init(&a.fence, c->arguments[1]));
		if (status == 0) {
			fence_mount_warn(&a.fence);
			status = verb(&a);
		}
		file_fence_release(&a.fence);
	}
	fence_locks_release(&a.locks);
	return status;
}

int fence_read(const struct cli *c, const char *token, const char *lock)
{
	return access_run(c, token, lock, file_read);
}

int fence_write(const struct cli *c, const char *token, const char *lock)
{
	return access_run(c, token, lock, file_write);
}
