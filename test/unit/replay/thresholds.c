/* Additional cases for the recorder, which reach thresholds of a cell's space with few entries. */
#include "cell_fixture.h"

#define FILES 30 /* A directory with this many files is not yet crowded. */

static void capacity_set(struct fixture *f, uint64_t bytes)
{
	const struct entry e = {.kind = ENTRY_CAPACITY, .capacity.bytes = bytes};

	cell_raise_format(f->cell, CELL_FORMAT);
	assert_int_equal(apply(f, &e).error, ERROR_OK);
}

static void capacity_falls_below_the_history(void **state)
{
	struct fixture *f = *state;
	char path[CELL_NAME_MAX_BYTES];

	capacity_set(f, 64 * CELL_CAPACITY_MIN_BYTES);
	for (int i = 0; i < 500; i++) {
		struct entry e = {.kind = ENTRY_ACQUIRE, .session = make_session(f)};

		snprintf(path, sizeof(path), "/%0240d", i);
		e.acquire = (struct acquisition){.instance = make_file(f, path),
						 .handle = {1},
						 .mode = LOCK_EXCLUSIVE};
		assert_int_equal(apply(f, &e).error, ERROR_OK);
		end_session(f, e.session, SESSION_END_CLOSED);
	}
	capacity_set(f, CELL_CAPACITY_MIN_BYTES);
}

static void new_names_use_up_the_reserve(void **state)
{
	struct fixture *f = *state;
	struct session_id s = {0};
	char path[CELL_PATH_MAX_BYTES];
	enum error error = ERROR_OK;

	capacity_set(f, CELL_CAPACITY_MIN_BYTES);
	for (int i = 0; i < 100; i++) {
		snprintf(path, sizeof(path), "/%0240d", i);
		make_directory(f, path);
	}
	for (int i = 0; error == ERROR_OK; i++) {
		/* Each session may use only a small part of the reserve. */
		if (i % 8 == 0)
			s = make_session(f);
		snprintf(path, sizeof(path), "/%0240d/%0240d", i / FILES, i % FILES);
		error = create(f, s, path, (struct node_options){0}).error;
	}
	assert_int_equal(error, ERROR_STORAGE_FULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(capacity_falls_below_the_history, fixture_setup,
						fixture_teardown),
		cmocka_unit_test_setup_teardown(new_names_use_up_the_reserve, fixture_setup,
						fixture_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
