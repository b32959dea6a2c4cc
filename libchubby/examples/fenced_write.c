/*
 * Writes a result into a fenced table, for shell scripts under `chubby lock`:
 *
 *   chubby fence install sqlite:results.db
 *   chubby lock /ls/local/nightly -- fenced_write results.db nightly "it is done"
 *
 * The lock and its token come from CHUBBY_FENCE_NAME and CHUBBY_FENCING_TOKEN. Ends with 0 if it
 * has written, and with 3 if the table refused: the lock was lost meanwhile, and a later holder has
 * written. A script must write once before it reads anything there.
 */
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>

#include "fenced_table.h"

int main(int argc, char **argv)
{
	const char *text = getenv("CHUBBY_FENCING_TOKEN");
	const char *name = getenv("CHUBBY_FENCE_NAME");
	struct fence fence = {NULL, text != NULL ? strtoull(text, NULL, 10) : 0};
	enum fenced_result result;
	struct sqlite3 *db;
	char *begin;

	if (argc != 4 || name == NULL || fence.token == 0) {
		fprintf(stderr, "usage: chubby lock PATH -- fenced_write FILE NAME VALUE\n");
		return 64;
	}
	db = fenced_open(argv[1]);
	if (db == NULL)
		return 1;
	/* This program has no hold for chubby_hold_fence_sql(). %Q quotes the name. */
	fence.begin = begin =
		sqlite3_mprintf("BEGIN IMMEDIATE; INSERT INTO chubby_fence VALUES (%Q, %llu)", name,
				(unsigned long long)fence.token);
	result = begin != NULL ? fenced_write(db, &fence, argv[2], argv[3]) : FENCED_FAILED;
	sqlite3_free(begin);
	if (result == FENCED_REFUSED)
		fprintf(stderr,
			"fenced_write: refused: token %llu is older than the last writer's\n",
			(unsigned long long)fence.token);
	if (result == FENCED_FAILED)
		fprintf(stderr, "fenced_write: %s\n", sqlite3_errmsg(db));
	sqlite3_close(db);
	return (int)result;
}
