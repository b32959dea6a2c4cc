/* Divides the volume among the files of a store; see budget.h. */
#include "store_internal.h"

#include <sys/stat.h>
#include <sys/statvfs.h>

#define MIB ((uint64_t)1 << 20)
#define UNKNOWN_FREE_BYTES (MIB << 20)
#define LOG_MIN_BYTES (4 * MIB)
#define SAVE_MAX_BYTES (32 * MIB)
#define WAL_MIN_BYTES (MIB / 4)
#define WAL_MAX_BYTES (4096 * MIB)
#define RESERVE_MIN_BYTES (8 * MIB)
#define RESERVE_MAX_BYTES (64 * MIB)

static uint64_t smaller(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static uint64_t larger(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static uint64_t file_bytes(const char *directory, const char *file)
{
	char *path = store_path(directory, file);
	struct stat st;
	const bool exists = stat(path, &st) == 0;

	free(path);
	return exists ? (uint64_t)st.st_size : 0;
}

struct disk_usage disk_usage_measure(const char *directory)
{
	struct statvfs fs;
	const bool known = statvfs(directory, &fs) == 0 && fs.f_blocks > 0;

	return (struct disk_usage){
		.free_bytes = known ? (uint64_t)fs.f_bavail * fs.f_frsize : UNKNOWN_FREE_BYTES,
		.log_bytes = file_bytes(directory, STORE_FILE_LOG),
		.log_wal_bytes = file_bytes(directory, STORE_FILE_LOG "-wal"),
		.state_bytes = file_bytes(directory, STORE_FILE_STATE),
		.state_wal_bytes = file_bytes(directory, STORE_FILE_STATE "-wal"),
	};
}

static uint64_t volume_bytes(const struct disk_usage *u)
{
	return u->free_bytes + u->log_bytes + u->log_wal_bytes + u->state_bytes +
	       u->state_wal_bytes;
}

uint64_t disk_usage_reserve_bytes(const struct disk_usage *u)
{
	return larger(smaller(volume_bytes(u) / 8, RESERVE_MAX_BYTES), RESERVE_MIN_BYTES);
}

bool store_room_for(const char *directory, uint64_t size)
{
	const struct disk_usage u = disk_usage_measure(directory);
	const uint64_t reserve = disk_usage_reserve_bytes(&u);

	return u.free_bytes > reserve && u.free_bytes - reserve >= size;
}

/* There are two WALs, and a checkpoint may need the size of each once more. */
static int wal_frames(uint64_t share_bytes, uint64_t available_bytes)
{
	const uint64_t bytes = smaller(smaller(share_bytes, available_bytes / 4), WAL_MAX_BYTES);

	return (int)(larger(bytes, WAL_MIN_BYTES) / STORE_PAGE_BYTES);
}

struct budget budget_for(const struct disk_usage *u)
{
	const uint64_t available = u->free_bytes + u->log_bytes + u->log_wal_bytes;
	const uint64_t log = larger(smaller(volume_bytes(u) / 4, available / 2), LOG_MIN_BYTES);

	return (struct budget){
		.keep_bytes = log / 8 * 3,
		.most_bytes = log / 8 * 5,
		.save_bytes = smaller(log / 8, SAVE_MAX_BYTES),
		.log_wal_frames = wal_frames(log / 5, u->free_bytes + u->log_wal_bytes),
		.state_wal_frames = wal_frames(log / 3, u->free_bytes + u->state_wal_bytes),
	};
}

uint64_t store_log_room_bytes(struct store *s)
{
	uint64_t bytes;

	pthread_mutex_lock(&s->shared.mutex);
	bytes = s->shared.budget.keep_bytes;
	pthread_mutex_unlock(&s->shared.mutex);
	return bytes;
}

struct budget store_update_budget(struct store *s)
{
	const struct disk_usage u = disk_usage_measure(s->directory);
	const struct budget b = budget_for(&u);

	pthread_mutex_lock(&s->shared.mutex);
	s->shared.budget = b;
	if (s->shared.log_sleeps)
		pthread_cond_signal(&s->shared.log_wake); /* there may be something to trim */
	pthread_mutex_unlock(&s->shared.mutex);
	return b;
}
