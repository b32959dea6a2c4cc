/*
 * master: master_invariants() says which invariant does not hold. Each is broken once, by hand, in
 * a master that is whole before and after; a check that cannot fail would show here.
 */
#include "master_fixture.h"

#include "cell/cell_internal.h"
#include "master/master_internal.h"

static void says(struct world *w, const char *expected)
{
	const char *said = master_invariants(w->master);

	if (said == NULL)
		fail_msg("nobody noticed: %s", expected);
	assert_string_equal(said, expected);
}

/* With the value in that place, the sentence is said; without it, none is. */
#define BREAKS(place, value, sentence)                                                             \
	do {                                                                                       \
		__typeof__(place) whole = (place);                                                 \
		(place) = (value);                                                                 \
		says(&w, sentence);                                                                \
		(place) = whole;                                                                   \
		assert_null(master_invariants(w.master));                                          \
	} while (0)

static void leases(void **state)
{
	static const char *const quiet =
		"M5: a session without a KeepAlive that is not in the list of those";
	struct world w;
	struct session_id s;
	struct lease *l;

	(void)state;
	world_new(&w);
	world_begin(&w);
	s = world_session(&w, 1);
	world_keep_alive(&w, 1, s);
	l = lease_find(w.master, s);
	assert_non_null(l->keepalive);
	BREAKS(l->session, 1u << 30, "M4: a lease without a session");
	BREAKS(l->expiry_proposed, true,
	       "M2: a session whose expiry is proposed has a deadline again");
	BREAKS(l->expiry.position, 0, "M2: a session without a deadline");
	BREAKS(session_find(w.cell, s)->session.mark_left_ns, 1,
	       "M5: a mark in the log that the lease does not know of");
	BREAKS(l->silent, true, quiet);
	BREAKS(l->answer.position, 0, "M1: a KeepAlive that nothing will answer");
	BREAKS(w.master->calls.count, 9, "M1: an open call that nothing will answer");
	BREAKS(w.cell->session_count, 2, "M4: a session without a lease");
	world_free(&w);
}

/* Once a mastership is over nothing of it is left. */
static void nothing_is_left(void **state)
{
	static const char *const left = "M3: something is left of a mastership";
	struct request create = {.kind = MESSAGE_CREATE_SESSION};
	struct lease lease;
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	w.hold = true;
	world_send(&w, 0, &create);
	BREAKS(w.master->serving, false, left);
	world_apply_next(&w);
	BREAKS(w.master->serving, false, left);
	master_end(w.master, &w.at);
	world_take(&w);
	BREAKS(w.master->timers.count, 1, left);
	BREAKS(w.master->retry_count, 1, left);
	BREAKS(w.master->sessions.silent, &lease, left);
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(leases),
		cmocka_unit_test(nothing_is_left),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
