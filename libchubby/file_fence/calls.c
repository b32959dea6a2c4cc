/* chubby_file_read() and chubby_file_write(). */
#include "file_fence/file_fence.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "chubby_hold.h"
#include "support/cancellation.h"
#include "support/error_report.h"

/* A message that is too long keeps this much of its end, which has the cause. */
#define MESSAGE_END_BYTES 250

static enum error call_begin(struct file_fence *f, const char *path, struct fence_hold hold)
{
	enum error e;

	cancellation_disable();
	e = file_fence_init(f, path != NULL ? path : "");
	if (e != ERROR_OK)
		return e;
	if (hold.token == 0 || hold.token > INT64_MAX)
		return file_fence_fail(f, ERROR_INVALID_ARGUMENT,
				       "%s: %" PRIu64
				       " is not a fencing token: pass the token of a "
				       "lock that was granted",
				       path, hold.token);
	if (hold.name == NULL || !fence_name_is_valid(hold.name))
		return file_fence_fail(f, ERROR_INVALID_ARGUMENT,
				       "%s: the fence name must be the full path of a lock, as "
				       "chubby_hold_fence_name() returns it",
				       path);
	return ERROR_OK;
}

static const char *character_start(const char *at, const char *text)
{
	while (at > text && (*at & 0xc0) == 0x80)
		at--;
	return at;
}

static enum chubby_code call_end(struct file_fence *f, enum error e, struct chubby_error *ret_error)
{
	const enum chubby_code code = (enum chubby_code)e;
	const char *text = f->trouble;

	if (e != ERROR_OK && strlen(text) < sizeof(ret_error->message)) {
		error_report(ret_error, code, "%s", text);
	} else if (e != ERROR_OK) {
		error_report(ret_error, code, "%.*s...%s",
			     (int)(character_start(text + MESSAGE_END_BYTES, text) - text), text,
			     character_start(text + strlen(text) - MESSAGE_END_BYTES, text));
	}
	file_fence_release(f);
	cancellation_restore();
	return code;
}

static enum error fence_pass(struct file_fence *f, struct fence_hold hold, int64_t wait_ms)
{
	const enum error e = file_fence_lock(f, wait_ms);

	return e == ERROR_OK ? file_fence_raise(f, hold) : e;
}

static enum error size_check(struct file_fence *f, uint64_t size_bytes)
{
	if (size_bytes <= CHUBBY_FENCED_FILE_MAX_BYTES)
		return ERROR_OK;
	return file_fence_fail(f, ERROR_TOO_LARGE,
			       "%s: the contents exceed 1 GiB: stream them with `chubby fence`",
			       f->path);
}

/* Writers replace the file, so its size does not change while it is open. */
static enum error contents_read(struct file_fence *f, int fd, struct chubby_contents *ret_contents)
{
	struct stat status;
	size_t filled = 0;
	enum error e;
	char *data;

	if (fstat(fd, &status) != 0)
		return file_fence_fail_errno(f, f->path, "read");
	e = size_check(f, (uint64_t)status.st_size);
	if (e != ERROR_OK)
		return e;
	data = malloc((size_t)status.st_size + 1);
	if (data == NULL)
		return file_fence_fail_errno(f, f->path, "read");
	for (ssize_t size = 1; size != 0 && filled < (size_t)status.st_size;) {
		size = read(fd, data + filled, (size_t)status.st_size - filled);
		if (size < 0 && errno != EINTR) {
			e = file_fence_fail_errno(f, f->path, "read");
			free(data);
			return e;
		}
		filled += size > 0 ? (size_t)size : 0;
	}
	data[filled] = '\0';
	*ret_contents = (struct chubby_contents){data, filled};
	return ERROR_OK;
}

enum chubby_code chubby_file_read(const char *path, const char *fence_name, uint64_t token,
				  int64_t wait_ms, struct chubby_contents *ret_contents,
				  struct chubby_error *ret_error)
{
	const struct fence_hold hold = {fence_name, token};
	struct file_fence f;
	enum error e;
	int fd = -1;

	if (ret_contents == NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "ret_contents is NULL");
	*ret_contents = (struct chubby_contents){0};
	e = call_begin(&f, path, hold);
	if (e == ERROR_OK)
		e = fence_pass(&f, hold, wait_ms);
	if (e == ERROR_OK)
		e = file_fence_open(&f, &fd);
	if (e == ERROR_OK) {
		e = contents_read(&f, fd, ret_contents);
		close(fd);
	}
	return call_end(&f, e, ret_error);
}

static enum error contents_write(struct file_fence *f, struct fence_hold hold, struct bytes data,
				 int64_t wait_ms)
{
	struct fence_part part;
	enum error e = fence_part_init(&part, f);

	if (e == ERROR_OK)
		e = fence_part_add(&part, data);
	if (e == ERROR_OK)
		e = fence_part_close(&part);
	if (e == ERROR_OK)
		e = fence_part_label(&part, hold.token);
	if (e == ERROR_OK)
		e = fence_pass(f, hold, wait_ms);
	if (e == ERROR_OK)
		e = fence_part_commit(&part);
	file_fence_unlock(f);
	fence_part_release(&part);
	return e;
}

enum chubby_code chubby_file_write(const char *path, const char *fence_name, uint64_t token,
				   const void *data, size_t size_bytes, int64_t wait_ms,
				   struct chubby_error *ret_error)
{
	const struct fence_hold hold = {fence_name, token};
	struct file_fence f;
	enum error e;

	if (data == NULL && size_bytes > 0)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "data is NULL");
	e = call_begin(&f, path, hold);
	if (e == ERROR_OK)
		e = size_check(&f, size_bytes);
	if (e == ERROR_OK)
		e = contents_write(&f, hold, (struct bytes){data, size_bytes}, wait_ms);
	return call_end(&f, e, ret_error);
}
