/* The statements that begin a fenced transaction. deploy/fencing has what they call. */
#include "holds/holds.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

/* The servers read a quoted string according to the connection's encoding and SQL mode. Hexadecimal
 * digits mean the same in all of them. */
#define POSTGRESQL(name, token)                                                                    \
	"BEGIN; CALL chubby.take_fence(pg_catalog.convert_from(pg_catalog.decode('" name           \
	"', 'hex'), 'UTF8'), " token ")"
#define MARIADB(name, token) "CALL chubby.take_fence(_utf8mb4 X'" name "', " token ", 12000)"
/* SQLite's statements are always UTF-8, and have one rule for quoting. It would decode hexadecimal
 * digits in the encoding of the database, which may be UTF-16. */
#define SQLITE(name, token)                                                                        \
	"BEGIN IMMEDIATE; INSERT INTO chubby_fence VALUES ('" name "', " token ")"

static char *name_encode(const char *name, enum chubby_database database)
{
	char *encoded = mem_zalloc(2 * strlen(name) + 1), *at = encoded;

	for (; *name != '\0'; name++) {
		if (database != CHUBBY_SQLITE) {
			at += snprintf(at, 3, "%02x", (unsigned char)*name);
			continue;
		}
		if (*name == '\'')
			*at++ = '\'';
		*at++ = *name;
	}
	return encoded;
}

static char *sql_new(const struct chubby_hold *h, enum chubby_database database)
{
	char *name = name_encode(h->fence_name, database);
	char *sql = mem_format(database == CHUBBY_POSTGRESQL ? POSTGRESQL("%s", "%" PRIu64)
			       : database == CHUBBY_MARIADB  ? MARIADB("%s", "%" PRIu64)
							     : SQLITE("%s", "%" PRIu64),
			       name, chubby_hold_token(h));

	free(name);
	return sql;
}

const char *chubby_hold_fence_sql(struct chubby_hold *h, enum chubby_database database)
{
	/* The fence itself must refuse these, because its error also stops the later statements. */
	static const char *const ungranted[HOLD_DATABASES] = {POSTGRESQL("", "0"), MARIADB("", "0"),
							      SQLITE("", "0")};
	const size_t index = (size_t)database - CHUBBY_POSTGRESQL;
	char *sql, *earlier = NULL;

	if (index >= HOLD_DATABASES)
		return "chubby_hold_fence_sql_has_no_such_database";
	if (chubby_hold_token(h) == 0)
		return ungranted[index];
	sql = atomic_load(&h->fence_sql[index]);
	if (sql != NULL)
		return sql;
	sql = sql_new(h, database);
	if (atomic_compare_exchange_strong(&h->fence_sql[index], &earlier, sql))
		return sql;
	free(sql);
	return earlier;
}
