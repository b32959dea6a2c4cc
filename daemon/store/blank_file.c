/* The file in which a replica without a store keeps its record: the record, and its checksum. */
#include "store_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "admin/cell_init.h"
#include "base/check.h"

#define CHECKSUM_BYTES 8

struct store_blank {
	char *directory; /* owned */
	int lock_fd;
};

static void checksum_of(struct bytes record, uint8_t ret_checksum[CHECKSUM_BYTES])
{
	const uint64_t sum = bytes_hash(record);

	for (int i = 0; i < CHECKSUM_BYTES; i++)
		ret_checksum[i] = (uint8_t)(sum >> (8 * i));
}

static enum error failed(const char *verb, const char *path, char **ret_trouble)
{
	*ret_trouble = mem_format("cannot %s %s: %s", verb, path, strerror(errno));
	return ERROR_STORAGE_IO;
}

bool store_blank_is_there(const char *directory)
{
	return store_exists(directory, CELL_INIT_FILE);
}

static enum error read_record(const char *path, struct buffer *ret_record, char **ret_trouble)
{
	uint8_t data[STORE_BLANK_MAX_BYTES + CHECKSUM_BYTES], checksum[CHECKSUM_BYTES];
	FILE *f = fopen(path, "re");
	struct bytes record = {data, 0};
	enum error e = ERROR_OK;

	if (f == NULL)
		return errno == ENOENT ? ERROR_OK : failed("read", path, ret_trouble);
	record.size = fread(data, 1, sizeof(data), f);
	if (ferror(f))
		e = failed("read", path, ret_trouble);
	fclose(f);
	if (e != ERROR_OK)
		return e;
	if (record.size > CHECKSUM_BYTES) {
		record.size -= CHECKSUM_BYTES;
		checksum_of(record, checksum);
		if (memcmp(checksum, data + record.size, CHECKSUM_BYTES) == 0 &&
		    buffer_append(ret_record, record))
			return ERROR_OK;
	}
	*ret_trouble = mem_format("%s is damaged: delete it, and this replica is blank again",
				  path);
	return ERROR_STORAGE_CORRUPT;
}

enum error store_blank_open(const char *directory, struct store_blank **ret_blank,
			    struct buffer *ret_record, char **ret_trouble)
{
	struct store_blank *b = mem_zalloc(sizeof(*b));
	char *path = store_path(directory, CELL_INIT_FILE);
	enum error e = store_prepare(directory, ret_trouble);

	*b = (struct store_blank){mem_strdup(directory), -1};
	if (e == ERROR_OK)
		e = store_lock(directory, &b->lock_fd, ret_trouble);
	/* An earlier process may have ended between the rename and its sync. */
	if (e == ERROR_OK)
		e = store_sync(directory, NULL, ret_trouble);
	if (e == ERROR_OK)
		e = read_record(path, ret_record, ret_trouble);
	free(path);
	if (e == ERROR_OK)
		*ret_blank = b;
	else
		store_blank_close(b);
	return e;
}

static bool write_whole(const char *path, struct bytes record)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	FILE *f = fd >= 0 ? fdopen(fd, "w") : NULL;
	uint8_t checksum[CHECKSUM_BYTES];
	bool good;

	if (f == NULL) {
		if (fd >= 0)
			close(fd);
		return false;
	}
	checksum_of(record, checksum);
	good = fwrite(record.data, record.size, 1, f) == 1 &&
	       fwrite(checksum, sizeof(checksum), 1, f) == 1 && fflush(f) == 0 && fsync(fd) == 0;
	return fclose(f) == 0 && good;
}

enum error store_blank_write(struct store_blank *b, struct bytes record, char **ret_trouble)
{
	char *path = store_path(b->directory, CELL_INIT_FILE);
	char *part = store_path(b->directory, CELL_INIT_FILE STORE_NEW);
	enum error e = write_whole(part, record) && rename(part, path) == 0
			       ? store_sync(b->directory, NULL, ret_trouble)
			       : failed("write", path, ret_trouble);

	free(path);
	free(part);
	return e;
}

void store_blank_close(struct store_blank *b)
{
	if (b == NULL)
		return;
	if (b->lock_fd >= 0)
		close(b->lock_fd);
	free(b->directory);
	free(b);
}

enum error store_blank_genesis(struct store_blank **b, const struct store_identity *identity,
			       char **ret_trouble)
{
	enum error e = genesis_locked((*b)->directory, identity, (struct slot){1}, BYTES_NONE,
				      ret_trouble);

	store_blank_close(*b);
	*b = NULL;
	return e;
}

enum error store_blank_remove(const char *directory, char **ret_trouble)
{
	char *path = store_path(directory, CELL_INIT_FILE);
	enum error e = ERROR_OK;

	if (store_blank_is_there(directory)) {
		/* The store is durable before the record goes. */
		e = store_sync(directory, NULL, ret_trouble);
		if (e == ERROR_OK)
			e = unlink(path) == 0 ? store_sync(directory, NULL, ret_trouble)
					      : failed("delete", path, ret_trouble);
	}
	free(path);
	return e;
}
