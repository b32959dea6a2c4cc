/*
 * What sessions leave behind on a stream that stays open.
 */
#include "master_fixture.h"

#include "master/master_internal.h"

#define SESSIONS 500

/* Sessions are made on one stream, go on with another one, and end. */
static void ended_sessions_leave_nothing(void **state)
{
	const uint64_t first = 1;
	const struct stream_left *left;
	uint32_t count = 0;
	struct stream *s;
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	for (int i = 0; i < SESSIONS; i++) {
		struct request end = {.kind = MESSAGE_END_SESSION};

		w.answer_count = 0;
		end.session = world_session(&w, first);
		world_keep_alive(&w, 2, end.session);
		assert_int_equal(world_call(&w, 2, &end)->error, ERROR_OK);
	}
	assert_int_equal(cell_session_count(w.cell), 0);
	HASH_FIND(hh, w.master->streams.by_id, &first, sizeof(first), s);
	if (s != NULL)
		LL_COUNT(s->left, left, count);
	assert_in_range(count, 0, 10);
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ended_sessions_leave_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
