/* The schema version of each database says what it may hold, and a state that is made anew has the
 * format with which the cell began. */
#include "store_snapshot_fixture.h"

#include <sqlite3.h>

static int schema_version(const struct fixture *f, const char *file)
{
	char path[PATH_BYTES];
	sqlite3_stmt *query;
	sqlite3 *db;
	int version;

	fixture_path(f, file, path);
	assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
	assert_int_equal(sqlite3_prepare_v2(db, "PRAGMA user_version", -1, &query, NULL),
			 SQLITE_OK);
	assert_int_equal(sqlite3_step(query), SQLITE_ROW);
	version = sqlite3_column_int(query, 0);
	sqlite3_finalize(query);
	assert_int_equal(sqlite3_close(db), SQLITE_OK);
	return version;
}

/* Returns the format of the state that takes the place of a lost one, in a cell that began with
 * `first`, and whose log has accepted the change to the newest format. Nothing was chosen. */
static uint32_t format_made_anew(uint32_t first)
{
	struct store_identity identity = identity_make();
	char *trouble = NULL;
	struct fixture f;
	uint32_t format;
	struct cell *c;

	identity.format = first;
	fixture_init(&f);
	assert_int_equal(store_genesis_by_clock(f.directory, &identity, &trouble), ERROR_OK);
	fixture_shell("sqlite3 '%s/log.db' 'PRAGMA user_version=%d'", f.directory, CELL_FORMAT);
	fixture_shell("rm '%s/state.db'", f.directory);
	assert_int_equal(fixture_try_open(&f, NULL), ERROR_OK);
	c = load(&f, 1);
	format = cell_meta(c)->format;
	cell_free(c);
	fixture_close(&f);
	fixture_release(&f);
	return format;
}

static void a_state_made_anew_has_the_first_format(void **state)
{
	(void)state;
	assert_int_equal(format_made_anew(STORE_SCHEMA_MEMBERS), 0);
	assert_int_equal(format_made_anew(CELL_FORMAT), CELL_FORMAT);
}

/* A replica that gets a snapshot never has the change that raised the format in its log. */
static void the_log_follows_the_format_of_the_state(void **state)
{
	struct fixture f;
	struct cell *c;

	(void)state;
	genesis(&f, identity_make());
	assert_int_equal(fixture_try_open(&f, NULL), ERROR_OK);
	c = load(&f, 0);
	fixture_start(&f);
	cell_raise_format(c, CELL_FORMAT);
	fixture_submit(&f, 1, 5, 1, 0);
	assert_true(store_save_state(f.store, c, (struct slot){5}));
	WAIT_FOR(&f, f.state_persisted.n == 5);
	fixture_submit(&f, 6, 6, 1, 0);
	fixture_wait(&f);
	fixture_close(&f);
	assert_int_equal(schema_version(&f, "state.db"), CELL_FORMAT);
	assert_int_equal(schema_version(&f, "log.db"), CELL_FORMAT);
	cell_free(c);
	fixture_release(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_state_made_anew_has_the_first_format),
		cmocka_unit_test(the_log_follows_the_format_of_the_state),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
