/*
 * Writes what SQLite appends to a write-ahead log in one call.
 *
 * For each page, a commit writes a header of 24 bytes and then the page. These writes gather here
 * until SQLite does anything else with the file. With synchronous=FULL, which all our connections
 * have, SQLite syncs before it tells the others of a commit: nobody misses what is not written yet.
 * All other calls go to SQLite's own VFS.
 */
#include "store/store_internal.h"

#include <string.h>

#define GATHER_BYTES ((size_t)64 << 10)

/* SQLite's VFS for many connections of one process, and no other process: no commit has to ask the
 * kernel for locks, which would be six calls. */
#define OF_SQLITE "unix-excl"

struct wal_file {
	sqlite3_file file; /* the part that SQLite knows */
	uint8_t *gathered; /* owned; NULL before the first write */
	size_t size;
	sqlite3_int64 offset; /* in the file, of what is gathered */
	int failed;           /* the result of a write that failed; SQLITE_OK before */
	sqlite3_file below[]; /* the file of OF_SQLITE */
};

static struct wal_file *wal_of(sqlite3_file *file)
{
	return (struct wal_file *)(void *)file;
}

/* Writes out what was gathered, then returns SQLite's file. */
static sqlite3_file *flush(sqlite3_file *file, int *ret_rc)
{
	struct wal_file *w = wal_of(file);

	/* SQLite relies on these bytes, but another call of its may get the error: so after a
	 * failed write nothing more is written. */
	if (w->size > 0 && w->failed == SQLITE_OK)
		w->failed = w->below->pMethods->xWrite(w->below, w->gathered, (int)w->size,
						       w->offset);
	w->size = 0;
	*ret_rc = w->failed;
	return w->below;
}

static int wal_close(sqlite3_file *file)
{
	int written;
	sqlite3_file *f = flush(file, &written);
	int rc = f->pMethods->xClose(f);

	free(wal_of(file)->gathered);
	return written != SQLITE_OK ? written : rc;
}

static int wal_read(sqlite3_file *file, void *data, int size, sqlite3_int64 offset)
{
	int rc;
	sqlite3_file *f = flush(file, &rc);

	return rc != SQLITE_OK ? rc : f->pMethods->xRead(f, data, size, offset);
}

static int wal_write(sqlite3_file *file, const void *data, int size, sqlite3_int64 offset)
{
	struct wal_file *w = wal_of(file);
	size_t more = (size_t)size;
	int rc = w->failed;

	if (offset != w->offset + (sqlite3_int64)w->size || more > GATHER_BYTES - w->size)
		(void)flush(file, &rc);
	if (rc != SQLITE_OK)
		return rc;
	if (more > GATHER_BYTES)
		return w->below->pMethods->xWrite(w->below, data, size, offset);
	if (w->gathered == NULL)
		w->gathered = mem_alloc(GATHER_BYTES);
	if (w->size == 0)
		w->offset = offset;
	memcpy(w->gathered + w->size, data, more);
	w->size += more;
	return SQLITE_OK;
}

static int wal_truncate(sqlite3_file *file, sqlite3_int64 size)
{
	int rc;
	sqlite3_file *f = flush(file, &rc);

	return rc != SQLITE_OK ? rc : f->pMethods->xTruncate(f, size);
}

static int wal_sync(sqlite3_file *file, int flags)
{
	int rc;
	sqlite3_file *f = flush(file, &rc);

	return rc != SQLITE_OK ? rc : f->pMethods->xSync(f, flags);
}

static int wal_size(sqlite3_file *file, sqlite3_int64 *ret_size)
{
	int rc;
	sqlite3_file *f = flush(file, &rc);

	return rc != SQLITE_OK ? rc : f->pMethods->xFileSize(f, ret_size);
}

static int wal_control(sqlite3_file *file, int operation, void *argument)
{
	int rc;
	sqlite3_file *f = flush(file, &rc);

	return rc != SQLITE_OK ? rc : f->pMethods->xFileControl(f, operation, argument);
}

/* SQLite locks the database, never its write-ahead log. */
static int wal_lock(sqlite3_file *file, int level)
{
	(void)file;
	(void)level;
	return SQLITE_OK;
}

static int wal_is_reserved(sqlite3_file *file, int *ret_reserved)
{
	(void)file;
	*ret_reserved = 0;
	return SQLITE_OK;
}

static int wal_sector_size(sqlite3_file *file)
{
	struct wal_file *w = wal_of(file);

	return w->below->pMethods->xSectorSize(w->below);
}

static int wal_characteristics(sqlite3_file *file)
{
	struct wal_file *w = wal_of(file);

	return w->below->pMethods->xDeviceCharacteristics(w->below);
}

static const sqlite3_io_methods wal_methods = {
	.iVersion = 1,
	.xClose = wal_close,
	.xRead = wal_read,
	.xWrite = wal_write,
	.xTruncate = wal_truncate,
	.xSync = wal_sync,
	.xFileSize = wal_size,
	.xLock = wal_lock,
	.xUnlock = wal_lock,
	.xCheckReservedLock = wal_is_reserved,
	.xFileControl = wal_control,
	.xSectorSize = wal_sector_size,
	.xDeviceCharacteristics = wal_characteristics,
};

static sqlite3_vfs ours, *of_sqlite;

static int open_file(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags,
		     int *ret_flags)
{
	struct wal_file *w = wal_of(file);
	int rc;

	(void)vfs;
	if ((flags & SQLITE_OPEN_WAL) == 0)
		return of_sqlite->xOpen(of_sqlite, name, file, flags, ret_flags);
	*w = (struct wal_file){0};
	rc = of_sqlite->xOpen(of_sqlite, name, w->below, flags, ret_flags);
	/* SQLite does not close a file that has no methods. */
	if (rc == SQLITE_OK)
		w->file.pMethods = &wal_methods;
	else if (w->below->pMethods != NULL)
		w->below->pMethods->xClose(w->below);
	return rc;
}

static void make(void)
{
	/* Memory statistics take a global mutex for each allocation, and nothing reads them. This
	 * call has no effect if the process has used SQLite before. */
	(void)sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
	of_sqlite = sqlite3_vfs_find(OF_SQLITE);
	CHECK(of_sqlite != NULL);
	ours = *of_sqlite;
	ours.pNext = NULL;
	ours.zName = "chubby";
	ours.szOsFile = (int)sizeof(struct wal_file) + of_sqlite->szOsFile;
	ours.xOpen = open_file;
	CHECK(sqlite3_vfs_register(&ours, 0) == SQLITE_OK);
}

const char *db_vfs(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	CHECK(pthread_once(&once, make) == 0);
	return ours.zName;
}
