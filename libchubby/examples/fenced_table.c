#include "fenced_table.h"

#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

/* Earlier versions of this example kept their tokens in a table `fences`. This copies the tokens,
 * and sends programs that still use that table through the installed fence. */
static const char migration[] =
	"BEGIN IMMEDIATE;"
	"INSERT INTO chubby_fences SELECT lock, token FROM fences UNION ALL"
	"  SELECT alias, token FROM fences JOIN chubby_aliases USING (lock) UNION ALL"
	"  SELECT a.lock, token FROM fences f JOIN chubby_aliases a ON alias = f.lock WHERE true"
	"  ON CONFLICT DO UPDATE SET token = max(token, excluded.token);"
	"CREATE TRIGGER IF NOT EXISTS fences_forward BEFORE INSERT ON fences"
	"  BEGIN INSERT INTO chubby_fence VALUES(NEW.lock, NEW.token); END;"
	"COMMIT";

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

static const char write_sql[] =
	"INSERT INTO result(name, token, value) VALUES(?1, ?2, ?3) "
	"ON CONFLICT(name) DO UPDATE SET value = ?3, token = iif(?2 = 0, token, ?2)";

static bool execute(sqlite3 *db, const char *sql)
{
	return sqlite3_exec(db, sql, NULL, NULL, NULL) == SQLITE_OK;
}

static bool exists(sqlite3 *db, const char *name)
{
	sqlite3_stmt *s;
	bool is_there;

	if (sqlite3_prepare_v2(db, "SELECT 1 FROM sqlite_schema WHERE name = ?1", -1, &s, NULL) !=
	    SQLITE_OK)
		return false;
	sqlite3_bind_text(s, 1, name, -1, SQLITE_STATIC);
	is_there = sqlite3_step(s) == SQLITE_ROW;
	sqlite3_finalize(s);
	return is_there;
}

struct sqlite3 *fenced_open(const char *file)
{
	sqlite3 *db = NULL;
	const bool is_open = sqlite3_open(file, &db) == SQLITE_OK &&
			     sqlite3_busy_timeout(db, 5000) == SQLITE_OK && execute(db, schema);

	if (is_open && !exists(db, "chubby_fence") && sqlite3_errcode(db) == SQLITE_OK)
		fprintf(stderr, "%s has no fence: run `chubby fence install sqlite:%s`\n", file,
			file);
	else if (!is_open || sqlite3_errcode(db) != SQLITE_OK ||
		 (exists(db, "fences") && !exists(db, "fences_forward") && !execute(db, migration)))
		fprintf(stderr, "%s: %s\n", file, sqlite3_errmsg(db));
	else
		return db;
	sqlite3_close(db);
	return NULL;
}

static bool row_write(sqlite3 *db, const char *name, uint64_t token, const char *value)
{
	sqlite3_stmt *s;

	if (sqlite3_prepare_v2(db, write_sql, -1, &s, NULL) != SQLITE_OK)
		return false;
	sqlite3_bind_text(s, 1, name, -1, SQLITE_TRANSIENT);
	sqlite3_bind_int64(s, 2, (sqlite3_int64)token);
	sqlite3_bind_text(s, 3, value, -1, SQLITE_TRANSIENT);
	sqlite3_step(s);
	return sqlite3_finalize(s) == SQLITE_OK;
}

enum fenced_result fenced_take(struct sqlite3 *db, const struct fence *f)
{
	return fenced_write(db, f, NULL, NULL);
}

/* Compares and writes in one transaction, so that no larger token can come in between. */
enum fenced_result fenced_write(struct sqlite3 *db, const struct fence *f, const char *name,
				const char *value)
{
	const int code = sqlite3_exec(db, f->begin, NULL, NULL, NULL);

	if (code == SQLITE_OK && (name == NULL || row_write(db, name, f->token, value)) &&
	    execute(db, "COMMIT"))
		return FENCED_WRITTEN;
	if (!sqlite3_get_autocommit(db))
		execute(db, "ROLLBACK");
	return code == SQLITE_CONSTRAINT ? FENCED_REFUSED : FENCED_FAILED;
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
