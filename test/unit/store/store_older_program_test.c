/*
 * A replica gets the new program, goes back to the one before, and gets the new one again, which
 * docs/upgrades.md allows. The older program saves a state before the log says that its last slot
 * is chosen: that is no proof that log.db lost a write.
 */
#include "store_fixture.h"

#include <sqlite3.h>

#include "cell/cell.h"

static void forget_kept(const char *directory)
{
	char path[600];
	sqlite3 *db;

	snprintf(path, sizeof(path), "%s/state.db", directory);
	assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db, "DELETE FROM meta WHERE key = 'kept'", NULL, NULL, NULL),
			 SQLITE_OK);
	assert_int_equal(sqlite3_close(db), SQLITE_OK);
}

static void test_old_program_in_between(void **state)
{
	struct fixture f;
	struct cell *c = NULL;
	struct slot slot;
	char *trouble = NULL;

	(void)state;
	fixture_init(&f);
	fixture_genesis(&f);
	/* The new program ran here, and stopped in order. */
	fixture_open(&f);
	f.durable.chosen = (struct slot){4};
	fixture_submit(&f, 1, 5, 1, 0);
	fixture_wait(&f);
	fixture_close(&f);
	/* What the older program leaves: that log, and beside it a state of slot 5. The program of
	 * today writes the watermark as well, so the log is put back to what it was. */
	fixture_shell("cp '%s/log.db' '%s/as-before'", f.directory, f.root);
	assert_int_equal(fixture_try_open(&f, NULL), ERROR_OK);
	assert_int_equal(store_load(f.store, &c, &slot, &trouble), ERROR_OK);
	fixture_start(&f);
	struct entry e = {.kind = ENTRY_EPOCH};
	struct outcome outcome;
	e.epoch.master = (struct replica_id){2};
	e.epoch.ballot = ballot_of(1);
	cell_apply(c, &e, &outcome);
	assert_true(store_save_state(f.store, c, (struct slot){5}));
	WAIT_FOR(&f, f.state_persisted.n == 5);
	cell_free(c);
	fixture_close(&f);
	/* Nor does it write this row. */
	forget_kept(f.directory);
	fixture_shell("rm -f '%s/log.db-wal' '%s/log.db-shm'", f.directory, f.directory);
	fixture_shell("cp '%s/as-before' '%s/log.db'", f.root, f.directory);
	assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_WHOLE);
	fixture_release(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_old_program_in_between)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
