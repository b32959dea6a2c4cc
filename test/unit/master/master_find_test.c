/* master: who asks for the master, or comes to one that does not serve yet. */
#include "master_fixture.h"

/* Property: who is master is held while there is none, and then answered by any replica. */
static void find_master_is_held(void **state)
{
	struct world w;
	struct request find = {.kind = MESSAGE_FIND_MASTER,
			       .find_master = {.wait_ns = 5 * NS_PER_S}};
	struct call_id first, second;

	(void)state;
	world_new(&w);
	first = world_send(&w, 0, &find);
	assert_null(world_answer(&w, first));
	master_set_leader(w.master, &w.at, (struct replica_id){2});
	world_take(&w);
	assert_int_equal(world_answer(&w, first)->reply.find_master.replica.n, 2);
	/* Its own word comes by the log, later. */
	assert_int_equal(world_answer(&w, first)->reply.epoch.n, cell_meta(w.cell)->epoch.n + 1);
	assert_false(world_answer(&w, first)->reply.find_master.self);
	master_set_leader(w.master, &w.at, (struct replica_id){0});
	second = world_send(&w, 0, &find);
	world_pass(&w, 6 * NS_PER_S);
	assert_int_equal(world_answer(&w, second)->reply.error, ERROR_UNAVAILABLE);
	world_free(&w);
}

/* Property: the master says that it is the one, and no other replica does: also a client that came
 * by an address of its own, unknown to the cell, can stay where it is. */
static void master_names_itself(void **state)
{
	struct request find = {.kind = MESSAGE_FIND_MASTER};
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	assert_true(world_call(&w, 0, &find)->find_master.self);
	master_end(w.master, &w.at);
	master_set_leader(w.master, &w.at, (struct replica_id){2});
	assert_false(world_call(&w, 0, &find)->find_master.self);
	world_free(&w);
}

/* Property: a master that clients reach elsewhere now is named there. */
static void a_server_moves(void **state)
{
	static const char there[] = "10.1.2.3:17401";
	struct request find = {.kind = MESSAGE_FIND_MASTER};
	struct request create = {.kind = MESSAGE_CREATE_SESSION};
	struct world w;
	struct answer *a;

	(void)state;
	world_new(&w);
	master_set_leader(w.master, &w.at, (struct replica_id){2});
	master_server_moved(w.master, (struct replica_id){9}, bytes_of_text(there)); /* none */
	assert_string_not_equal(world_answer(&w, world_send(&w, 0, &find))->master, there);
	master_server_moved(w.master, (struct replica_id){2}, bytes_of_text(there));
	assert_string_equal(world_answer(&w, world_send(&w, 0, &find))->master, there);
	a = world_answer(&w, world_send(&w, 0, &create));
	assert_int_equal(a->reply.error, ERROR_NOT_MASTER);
	assert_string_equal(a->master, there);
	world_free(&w);
}

static struct reply renew_knowing(struct world *w, struct session_id s, uint64_t hash)
{
	struct request r = {.kind = MESSAGE_KEEP_ALIVE,
			    .session = s,
			    .keep_alive = {.immediate = true, .servers_hash = hash}};
	const struct reply reply = *world_call(w, 1, &r);

	assert_int_equal(reply.error, ERROR_OK);
	return reply;
}

/* Property: a KeepAlive gets the members if it asks for them, until its list is current. */
static void members_are_sent_until_known(void **state)
{
	struct session_id s;
	struct world w;
	uint64_t hash;

	(void)state;
	world_new(&w);
	world_begin(&w);
	s = world_session(&w, 1);
	assert_int_equal(renew_knowing(&w, s, 0).keep_alive.server_count, 0);
	hash = renew_knowing(&w, s, WIRE_SERVERS_HASH_UNKNOWN).keep_alive.servers_hash;
	assert_true(hash > WIRE_SERVERS_HASH_UNKNOWN);
	assert_int_equal(renew_knowing(&w, s, hash).keep_alive.server_count, 0);
	master_server_moved(w.master, (struct replica_id){2}, bytes_of_text("renamed:7401"));
	/* The first answer may have been lost. */
	for (int i = 0; i < 2; i++)
		assert_true(renew_knowing(&w, s, hash).keep_alive.server_count > 0);
	hash = renew_knowing(&w, s, hash).keep_alive.servers_hash;
	assert_int_equal(renew_knowing(&w, s, hash).keep_alive.server_count, 0);
	world_free(&w);
}

/* A session whose master is one no more. */
static struct session_id orphan(struct world *w)
{
	struct session_id s;

	world_new(w);
	world_begin(w);
	s = world_session(w, 1);
	master_end(w->master, &w->at);
	return s;
}

/*
 * Property: a session that comes to an elected master before it serves is served as soon as it
 * does; where another one serves after all, or nobody, it is told so.
 */
static void early_session_is_kept(void **state)
{
	const struct replica_id self = {1}, other = {2};
	struct call_id early, told, late, gone;
	struct session_id s;
	struct world w;

	(void)state;
	s = orphan(&w);
	assert_int_equal(world_answer(&w, world_keep_alive(&w, 2, s))->reply.error,
			 ERROR_NOT_MASTER);
	master_set_leader(w.master, &w.at, self);
	told = world_keep_alive(&w, 2, s);
	assert_null(world_answer(&w, told));
	master_set_leader(w.master, &w.at, other);
	world_take(&w);
	assert_int_equal(world_answer(&w, told)->reply.error, ERROR_NOT_MASTER);

	master_set_leader(w.master, &w.at, self);
	late = world_keep_alive(&w, 2, s);
	world_pass(&w, MASTER_EARLY_HOLD_NS + NS_PER_MS);
	assert_int_equal(world_answer(&w, late)->reply.error, ERROR_NOT_MASTER);

	early = world_keep_alive(&w, 2, s);
	gone = world_keep_alive(&w, 3, s);
	master_stream_closed(w.master, (struct stream_id){3});
	w.at.now_ns += 100 * NS_PER_MS;
	world_begin(&w);
	assert_null(world_answer(&w, gone));
	assert_int_equal(world_answer(&w, early)->reply.error, ERROR_OK);
	assert_true(world_answer(&w, early)->reply.keep_alive.failed_over);
	assert_int_equal(world_answer(&w, early)->reply.keep_alive.held_ns, 100 * NS_PER_MS);
	assert_null(master_invariants(w.master));
	world_free(&w);
}

/* Property: of two connections that a session came by, the newer one counts. */
static void newer_stream_wins(void **state)
{
	struct call_id older, newer;
	struct session_id s;
	struct world w;

	(void)state;
	s = orphan(&w);
	master_set_leader(w.master, &w.at, (struct replica_id){1});
	older = world_keep_alive(&w, 2, s);
	newer = world_keep_alive(&w, 3, s);
	world_begin(&w);
	assert_non_null(world_answer(&w, older));
	assert_int_equal(world_answer(&w, newer)->reply.error, ERROR_OK);
	assert_null(world_answer(&w, world_keep_alive(&w, 3, s)));
	assert_int_equal(world_answer(&w, world_keep_alive(&w, 2, s))->reply.error,
			 ERROR_CANCELLED);
	assert_null(master_invariants(w.master));
	world_free(&w);
}

/* Property: answers tell of which cell they are, also those without a master; and who knows another
 * cell, even one of the same name, is refused in whatever he begins with. */
static void cells_are_told_apart(void **state)
{
	static const enum message_kind kinds[] = {MESSAGE_FIND_MASTER, MESSAGE_CREATE_SESSION,
						  MESSAGE_KEEP_ALIVE};
	struct request find = {.kind = MESSAGE_FIND_MASTER};
	uint8_t own[WIRE_CELL_ID_BYTES], other[WIRE_CELL_ID_BYTES];
	struct bytes told;
	struct world w;

	(void)state;
	world_new(&w);
	master_cell_id(cell_meta(w.cell), own);
	memcpy(other, own, sizeof(other));
	other[15] ^= 1;
	told = world_call(&w, 0, &find)->cell_id;
	assert_int_equal(world_call(&w, 0, &find)->error, ERROR_UNAVAILABLE);
	assert_true(bytes_equal(told, (struct bytes){own, sizeof(own)}));
	world_begin(&w);
	assert_true(
		bytes_equal(world_call(&w, 0, &find)->cell_id, (struct bytes){own, sizeof(own)}));
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		struct request r = {.kind = kinds[i], .cell_id = {other, sizeof(other)}};
		const struct reply *refused = world_call(&w, 0, &r);

		assert_int_equal(refused->error, ERROR_WRONG_CELL);
		assert_true(bytes_equal(refused->cell_id, (struct bytes){own, sizeof(own)}));
		r.cell_id.data = own;
		assert_int_not_equal(world_call(&w, 0, &r)->error, ERROR_WRONG_CELL);
	}
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(find_master_is_held),
		cmocka_unit_test(master_names_itself),
		cmocka_unit_test(a_server_moves),
		cmocka_unit_test(early_session_is_kept),
		cmocka_unit_test(newer_stream_wins),
		cmocka_unit_test(cells_are_told_apart),
		cmocka_unit_test(members_are_sent_until_known),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
