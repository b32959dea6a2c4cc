#include "fenced_table.h"

#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

#include "sqlite_fence.h"

/* Earlier versions of this example kept their tokens in a table `fences`. This copies the tokens,
 * and sends programs that still use that table through the installed fence. */
static const char migration[] =
	"INSERT INTO chubby_fences SELECT lock, token FROM fences WHERE true"
	"  ON CONFLICT DO UPDATE SET token = max(token, excluded.token);"
	"CREATE TRIGGER IF NOT EXISTS fences_forward BEFORE INSERT ON fences"
	"  BEGIN INSERT INTO chubby_fence VALUES(NEW.lock, NEW.token); END;";

static const char schema[] =
	"CREATE TABLE IF NOT EXISTS result("
	"  name TEXT PRIMARY KEY, value TEXT NOT NULL, token INTEGER NOT NULL) STRICT;"
	/* All accepted writes, in order, so that a test can look for stale ones. */
	"CREATE TABLE IF NOT EXISTS history("
	"  number INTEGER PRIMARY KEY, name TEXT, value TEXT, token INTEGER) STRICT;"
	"CREATE TRIGGER IF NOT EXISTS remember_insert AFTER INSERT ON result "
	"BEGIN INSERT INTO history(name, value, token) VALUES(NEW.name, NEW.value, NEW.token); END;"
	"CREATE TRIGGER IF NOT EXISTS remember_update AFTER UPDATE ON result "
	"BEGIN INSERT INTO history(name, value, token) "
	"VALUES(NEW.name, NEW.value, NEW.token); END;";

static const char fence_sql[] = "INSERT INTO chubby_fence VALUES(?1, ?2)";
static const char write_sql[] =
	"INSERT INTO result(name, token, value) VALUES(?1, ?2, ?3) "
	"ON CONFLICT(name) DO UPDATE SET value = ?3, token = iif(?2 = 0, token, ?2)";

static bool execute(sqlite3 *db, const char *sql)
{
	return sqlite3_exec(db, sql, NULL, NULL, NULL) == SQLITE_OK;
}

/* Installs the fence if it is missing. After a failure, closing the database rolls back. */
static bool install_fence(sqlite3 *db)
{
	static const char query[] =
		"SELECT sum(name = 'chubby_fence'),"
		"  sum(name = 'fences') > sum(name = 'fences_forward') FROM sqlite_schema";
	bool is_installed = false, must_migrate = false;
	sqlite3_stmt *s;

	if (sqlite3_prepare_v2(db, query, -1, &s, NULL) != SQLITE_OK)
		return false;
	if (sqlite3_step(s) == SQLITE_ROW) {
		is_installed = sqlite3_column_int(s, 0) != 0;
		must_migrate = sqlite3_column_int(s, 1) != 0;
	}
	if (sqlite3_finalize(s) != SQLITE_OK)
		return false;
	if (is_installed && !must_migrate)
		return true;
	if (!execute(db, "BEGIN IMMEDIATE") || !execute(db, sqlite_fence))
		return false;
	/* Running the script again gives the copied tokens to the aliases of their locks. */
	if (must_migrate && (!execute(db, migration) || !execute(db, sqlite_fence)))
		return false;
	return execute(db, "COMMIT");
}

struct sqlite3 *fenced_open(const char *file)
{
	sqlite3 *db = NULL;

	if (sqlite3_open(file, &db) != SQLITE_OK || sqlite3_busy_timeout(db, 5000) != SQLITE_OK ||
	    !install_fence(db) || !execute(db, schema)) {
		fprintf(stderr, "%s: %s\n", file, sqlite3_errmsg(db));
		sqlite3_close(db);
		return NULL;
	}
	return db;
}

/* Carries out one statement with these values for ?1, ?2 and ?3. */
static enum fenced_result run(sqlite3 *db, const char *sql, const char *name, uint64_t token,
			      const char *value)
{
	sqlite3_stmt *s;
	int code;

	if (sqlite3_prepare_v2(db, sql, -1, &s, NULL) != SQLITE_OK)
		return FENCED_FAILED;
	sqlite3_bind_text(s, 1, name, -1, SQLITE_TRANSIENT);
	sqlite3_bind_int64(s, 2, (sqlite3_int64)token);
	if (value != NULL)
		sqlite3_bind_text(s, 3, value, -1, SQLITE_TRANSIENT);
	sqlite3_step(s);
	code = sqlite3_finalize(s);
	if (code == SQLITE_OK)
		return FENCED_WRITTEN;
	return code == SQLITE_CONSTRAINT ? FENCED_REFUSED : FENCED_FAILED;
}

enum fenced_result fenced_take(struct sqlite3 *db, const struct fence *f)
{
	return f->token != 0 ? run(db, fence_sql, f->lock, f->token, NULL) : FENCED_WRITTEN;
}

/* Compares and writes in one transaction, so that no larger token can come in between. */
enum fenced_result fenced_write(struct sqlite3 *db, const struct fence *f, const char *name,
				const char *value)
{
	enum fenced_result result;

	if (sqlite3_exec(db, "BEGIN IMMEDIATE", NULL, NULL, NULL) != SQLITE_OK)
		return FENCED_FAILED;
	result = fenced_take(db, f);
	if (result == FENCED_WRITTEN)
		result = run(db, write_sql, name, f->token, value);
	if (result == FENCED_WRITTEN && sqlite3_exec(db, "COMMIT", NULL, NULL, NULL) != SQLITE_OK)
		result = FENCED_FAILED;
	if (result != FENCED_WRITTEN)
		sqlite3_exec(db, "ROLLBACK", NULL, NULL, NULL);
	return result;
}

bool fenced_read(struct sqlite3 *db, const char *name, char *ret_value, int size_bytes,
		 uint64_t *ret_token)
{
	sqlite3_stmt *s;
	const char *text = "";
	uint64_t token = 0;

	if (sqlite3_prepare_v2(db, "SELECT value, token FROM result WHERE name = ?1", -1, &s,
			       NULL) != SQLITE_OK)
		return false;
	sqlite3_bind_text(s, 1, name, -1, SQLITE_TRANSIENT);
	if (sqlite3_step(s) == SQLITE_ROW) {
		text = (const char *)sqlite3_column_text(s, 0);
		token = (uint64_t)sqlite3_column_int64(s, 1);
	}
	snprintf(ret_value, (size_t)size_bytes, "%s", text);
	*ret_token = token;
	return sqlite3_finalize(s) == SQLITE_OK;
}
