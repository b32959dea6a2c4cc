/*
 * Checks all pages of databases over which a store has failed.
 *
 * A start reads every row, but not the free pages of a database. Damage there counts only when
 * somebody writes: then SQLite finds it and the store fails, the next start finds every row whole
 * again, and the first write fails again. So a store that failed over damage leaves an empty file
 * "suspect", and the next open also has SQLite check all pages, which takes about as long as
 * reading the rows. The file stays until a store is started that was found whole.
 */
#include "store/store_internal.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* Creates the file. A failure does not matter: the next failure of the store tries again. */
void page_check_request(const char *directory)
{
	char *path = store_path(directory, STORE_FILE_SUSPECT);
	int fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);

	if (fd >= 0)
		close(fd);
	free(path);
}

void page_check_clear(const char *directory)
{
	char *path = store_path(directory, STORE_FILE_SUSPECT);

	unlink(path);
	free(path);
}

/* Returns the first finding, which stands behind a heading. The others do not matter. */
static char *first_finding(const char *text, const char *file)
{
	const char *heading = strchr(text, '\n');
	const char *finding = heading != NULL ? heading + 1 : text;

	return mem_format("%s: its pages are damaged: %.*s", file, (int)strcspn(finding, "\n"),
			  finding);
}

enum error db_check_pages(sqlite3 *db, const char *file, char **ret_trouble)
{
	sqlite3_stmt *check = NULL;
	const char *found = NULL;
	enum error e = ERROR_OK;
	int rc = db_prepare(db, "PRAGMA quick_check(1)", &check);

	if (rc == SQLITE_OK)
		rc = sqlite3_step(check);
	if (rc == SQLITE_ROW)
		found = (const char *)sqlite3_column_text(check, 0);
	if (found == NULL) {
		e = db_error(rc == SQLITE_ROW ? SQLITE_NOMEM : rc, file, ret_trouble);
	} else if (strcmp(found, "ok") != 0) {
		*ret_trouble = first_finding(found, file);
		e = ERROR_STORAGE_CORRUPT;
	}
	sqlite3_finalize(check);
	return e;
}
