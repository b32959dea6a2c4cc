#include "replica/report/audit.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "support/log.h"
#include "base/os/ordinary.h"

#define LINE_MAX_BYTES ((size_t)32 << 10)
/* Pause after a failed write. */
#define AGAIN_S 1
/* Longest wait at the end for a disk that hangs. */
#define CLOSE_S 2

struct audit {
	struct audit_config config; /* belongs to the thread */
	char *path;                 /* owned; that of `config` */
	pthread_t thread;
	pthread_mutex_t mutex;
	pthread_cond_t condition;

	/* Guarded by the mutex, which the thread does not hold while it writes. */
	bool stop;
	struct buffer waiting;
	struct audit_counters counters;
	uint64_t unsaid; /* dropped since the file last reported it */
	char *new_path;  /* owned; NULL: the file stays */
	uint32_t new_keep;

	/* These belong to the thread. */
	int fd; /* -1: it could not be opened */
	size_t size_bytes;
	bool complained;
};

/* ---- the file ------------------------------------------------------------------------------- */

static bool file_open(struct audit *a)
{
	struct stat s;

	a->fd = open(a->config.path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOCTTY, 0600);
	if (a->fd < 0)
		return false;
	a->size_bytes = fstat(a->fd, &s) == 0 ? (size_t)s.st_size : 0;
	return true;
}

static void file_close(struct audit *a)
{
	if (a->fd >= 0)
		close(a->fd);
	a->fd = -1;
}

/* Renames the files: FILE.2 to FILE.3, FILE.1 to FILE.2, FILE to FILE.1.
 * The one beyond `keep` is replaced. */
static void rotate(struct audit *a)
{
	file_close(a);
	for (uint32_t i = a->config.keep; i > 0; i--) {
		char *to = mem_format("%s.%u", a->config.path, i);
		char *from = i > 1 ? mem_format("%s.%u", a->config.path, i - 1)
				   : mem_strdup(a->config.path);

		if (rename(from, to) != 0 && errno != ENOENT)
			log_warning("the audit log %s cannot be renamed to %s: %s", from, to,
				    strerror(errno));
		free(from);
		free(to);
	}
	if (a->config.keep == 0 && unlink(a->config.path) != 0)
		log_warning("the audit log %s cannot be removed: %s", a->config.path,
			    strerror(errno));
}

/* Returns whether the open file is still in its place: another tool may have moved it away. */
static bool is_in_place(const struct audit *a)
{
	struct stat own, there;

	return fstat(a->fd, &own) == 0 && stat(a->config.path, &there) == 0 &&
	       own.st_ino == there.st_ino && own.st_dev == there.st_dev;
}

/* Removes the half line at the end of what was written: the next line could not be read behind it.
 * Does nothing if another program also writes to the file. */
static void take_back_half(struct audit *a, struct bytes written)
{
	int error = errno;
	size_t half = 0;
	struct stat s;

	while (half < written.size && written.data[written.size - 1 - half] != '\n')
		half++;
	if (half > 0 && fstat(a->fd, &s) == 0 && (size_t)s.st_size == a->size_bytes &&
	    ftruncate(a->fd, (off_t)(a->size_bytes - half)) == 0)
		a->size_bytes -= half;
	errno = error;
}

/* Writes lines; `lines` becomes what is left to write. If a line was not written completely, at
 * least its end is left. */
static bool file_write(struct audit *a, struct bytes *lines)
{
	const uint8_t *first = lines->data;

	if (a->fd >= 0 && !is_in_place(a))
		file_close(a);
	/* A device or a pipe never gets full. */
	if (a->fd >= 0 && a->size_bytes > 0 &&
	    a->size_bytes + lines->size > a->config.file_max_bytes &&
	    file_is_ordinary(a->config.path))
		rotate(a);
	if (a->fd < 0 && !file_open(a))
		return false;
	while (lines->size > 0) {
		ssize_t n = write(a->fd, lines->data, lines->size);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0) {
			take_back_half(a, (struct bytes){first, (size_t)(lines->data - first)});
			return false;
		}
		a->size_bytes += (size_t)n;
		lines->data += n;
		lines->size -= (size_t)n;
	}
	return true;
}

/* ---- the thread ----------------------------------------------------------------------------- */

static uint64_t count_lines(struct bytes lines)
{
	uint64_t count = 0;

	for (size_t i = 0; i < lines.size; i++)
		count += lines.data[i] == '\n' ? 1 : 0;
	return count;
}

static void complain(struct audit *a)
{
	if (!a->complained)
		log_error(
			"the audit log %s cannot be written: %s; what happens meanwhile is not in "
			"it",
			a->config.path, strerror(errno));
	a->complained = true;
}

/* Writes lines to the file. Those that cannot be written count as dropped, and the file says so
 * when it takes lines again. */
static void write_out(struct audit *a, struct bytes lines, uint64_t unsaid)
{
	char missing[96];
	struct bytes news;
	bool said;

	snprintf(missing, sizeof(missing), "{\"replica\":%u,\"dropped\":%llu}\n",
		 a->config.replica.n, (unsigned long long)unsaid);
	news = bytes_of_text(missing);
	said = unsaid == 0 || file_write(a, &news);
	if (said && file_write(a, &lines)) {
		if (a->complained)
			log_info("the audit log %s is written again", a->config.path);
		a->complained = false;
		return;
	}
	complain(a);
	file_close(a);
	pthread_mutex_lock(&a->mutex);
	a->counters.lines -= count_lines(lines);
	a->counters.dropped += count_lines(lines);
	a->unsaid += (said ? 0 : unsaid) + count_lines(lines);
	pthread_mutex_unlock(&a->mutex);
}

/* Takes over new settings. Call it without the mutex:
 * closing may write to another machine's disk, and hang. */
static void take_settings(struct audit *a, char *path, uint32_t keep)
{
	if (path == NULL)
		return;
	file_close(a);
	free(a->path);
	a->config.path = a->path = path;
	a->config.keep = keep;
}

static void rest(struct audit *a)
{
	struct timespec until;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += AGAIN_S;
	while (!a->stop && pthread_cond_timedwait(&a->condition, &a->mutex, &until) != ETIMEDOUT)
		;
}

static void *audit_main(void *argument)
{
	struct audit *a = argument;
	struct buffer taken;

	buffer_init(&taken, a->config.queue_max_bytes);
	if (!file_open(a))
		complain(a);
	pthread_mutex_lock(&a->mutex);
	while (!a->stop || a->waiting.size > 0) {
		struct buffer full = a->waiting;
		uint64_t unsaid = a->unsaid;
		char *new_path = a->new_path;
		uint32_t new_keep = a->new_keep;

		if (full.size == 0) {
			pthread_cond_wait(&a->condition, &a->mutex);
			continue;
		}
		a->waiting = taken;
		a->unsaid = 0;
		a->new_path = NULL;
		pthread_mutex_unlock(&a->mutex);
		take_settings(a, new_path, new_keep);
		write_out(a, buffer_view(&full), unsaid);
		buffer_clear(&full);
		taken = full;
		pthread_mutex_lock(&a->mutex);
		if (a->complained)
			rest(a);
	}
	pthread_mutex_unlock(&a->mutex);
	buffer_release(&taken);
	return NULL;
}

/* ---- from outside --------------------------------------------------------------------------- */

struct audit *audit_open(const struct audit_config *config)
{
	struct audit *a = mem_zalloc(sizeof(*a));

	a->config = *config;
	a->config.path = a->path = mem_strdup(config->path);
	if (a->config.file_max_bytes == 0)
		a->config.file_max_bytes = AUDIT_FILE_MAX_BYTES;
	if (a->config.queue_max_bytes == 0)
		a->config.queue_max_bytes = AUDIT_QUEUE_MAX_BYTES;
	a->fd = -1;
	buffer_init(&a->waiting, a->config.queue_max_bytes);
	CHECK(pthread_mutex_init(&a->mutex, NULL) == 0);
	clock_condition_init(&a->condition);
	CHECK(pthread_create(&a->thread, NULL, audit_main, a) == 0);
	return a;
}

void audit_close(struct audit *a)
{
	struct timespec until;

	if (a == NULL)
		return;
	pthread_mutex_lock(&a->mutex);
	a->stop = true;
	pthread_cond_signal(&a->condition);
	pthread_mutex_unlock(&a->mutex);
	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += CLOSE_S;
	if (pthread_timedjoin_np(a->thread, NULL, &until) != 0) {
		log_warning("the audit log %s does not take its last lines", a->config.path);
		return; /* its thread hangs, and uses all of this */
	}
	file_close(a);
	buffer_release(&a->waiting);
	pthread_cond_destroy(&a->condition);
	pthread_mutex_destroy(&a->mutex);
	free(a->path);
	free(a->new_path);
	free(a);
}

void audit_reconfigure(struct audit *a, const char *path, uint32_t keep)
{
	pthread_mutex_lock(&a->mutex);
	free(a->new_path);
	a->new_path = mem_strdup(path);
	a->new_keep = keep;
	pthread_mutex_unlock(&a->mutex);
}

void audit_add(struct audit *a, const struct master_audit_record *deed, int64_t wall_unix_ms)
{
	struct buffer line;
	bool fits;

	buffer_init(&line, LINE_MAX_BYTES);
	fits = audit_line(deed, a->config.replica, wall_unix_ms, &line);
	pthread_mutex_lock(&a->mutex);
	fits = fits && buffer_append(&a->waiting, buffer_view(&line));
	if (fits)
		a->counters.lines++;
	else
		a->counters.dropped++, a->unsaid++;
	pthread_cond_signal(&a->condition);
	pthread_mutex_unlock(&a->mutex);
	buffer_release(&line);
}

struct audit_counters audit_counters(struct audit *a)
{
	struct audit_counters counters;

	pthread_mutex_lock(&a->mutex);
	counters = a->counters;
	pthread_mutex_unlock(&a->mutex);
	return counters;
}
