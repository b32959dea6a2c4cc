/*
 * What a request names: a cell, a path, a directory that it is relative to, a handle, a sequencer,
 * a number. Each may be another's, or forged, or of something that is gone.
 */
#include "master_fixture.h"

#include <stdio.h>

#include "master/access/handle.h"
#include "wire/sequencer.h"

/* Property: whoever comes to the wrong cell is told which one this is, in words that can be shown;
 * with the right name, or none, it is served. */
static void wrong_cells(void **state)
{
	static const uint8_t not_text[] = {0xff, 0xfe};
	uint8_t endless[65];
	struct request r = {.kind = MESSAGE_CREATE_SESSION, .cell = bytes_of_text("other")};
	struct request find = {.kind = MESSAGE_FIND_MASTER, .cell = bytes_of_text("other")};
	struct world w;
	struct answer *a;

	(void)state;
	memset(endless, 'a', sizeof(endless));
	world_new(&w);
	a = world_answer(&w, world_send(&w, 0, &find));
	assert_int_equal(a->reply.error, ERROR_WRONG_CELL);
	world_begin(&w);
	a = world_answer(&w, world_send(&w, 0, &r));
	assert_int_equal(a->reply.error, ERROR_WRONG_CELL);
	assert_non_null(strstr(a->message, "this is cell local, not other"));
	r.cell = (struct bytes){not_text, sizeof(not_text)};
	a = world_answer(&w, world_send(&w, 0, &r));
	assert_int_equal(a->reply.error, ERROR_WRONG_CELL);
	assert_int_equal(a->reply.message.size, 0);
	r.cell = (struct bytes){endless, sizeof(endless)};
	a = world_answer(&w, world_send(&w, 0, &r));
	assert_int_equal(a->reply.error, ERROR_WRONG_CELL);
	assert_int_equal(a->reply.message.size, 0);
	r.cell = bytes_of_text("local");
	assert_int_equal(world_call(&w, 0, &r)->error, ERROR_OK);
	world_free(&w);
}

/* Property: a leader without an address is named by its id alone, and a refusal of the log does
 * not send a client from the master to the master. */
static void leaders(void **state)
{
	struct request find = {.kind = MESSAGE_FIND_MASTER};
	struct request create = {.kind = MESSAGE_CREATE_SESSION};
	struct world w;
	struct reply *r;
	struct call_id call;

	(void)state;
	world_new(&w);
	master_set_leader(w.master, &w.at, (struct replica_id){9});
	r = world_call(&w, 0, &find);
	assert_int_equal(r->find_master.replica.n, 9);
	assert_int_equal(r->find_master.address.size, 0);
	assert_int_equal(r->find_master.server_count, 2);
	world_begin(&w);
	w.hold = true;
	call = world_send(&w, 0, &create);
	world_refuse_next(&w, ERROR_NOT_MASTER);
	assert_int_equal(world_answer(&w, call)->reply.error, ERROR_NOT_MASTER);
	assert_int_equal(world_answer(&w, call)->reply.master_address.size, 0);
	world_free(&w);
}

static struct reply *open_at(struct world *w, struct session_id s, struct bytes directory,
			     const char *path, uint64_t number, enum wire_node_kind kind)
{
	struct request r = {
		.kind = MESSAGE_OPEN,
		.session = s,
		.open =
			{
				.relative_to = directory,
				.path = bytes_of_text(path),
				.handle_number = {number},
				.kind = kind,
				.create = WIRE_CREATE_MAY,
				.read = true,
				.write = true,
			},
	};

	return world_call(w, 1, &r);
}

/* Property: a name is looked up in the directory of a handle, the root as well as another; not in
 * a file, nor with a handle that is none, nor with a name that is no name. */
static void relative_opens(void **state)
{
	struct world w;
	struct session_id s;
	struct bytes root, d, f;

	(void)state;
	world_new(&w);
	world_begin(&w);
	s = world_session(&w, 1);
	root = open_at(&w, s, BYTES_NONE, "/ls/local", 1, WIRE_NODE_DIRECTORY)->open.handle;
	d = open_at(&w, s, root, "d", 2, WIRE_NODE_DIRECTORY)->open.handle;
	f = open_at(&w, s, d, "f", 3, WIRE_NODE_FILE)->open.handle;
	assert_non_null(cell_node_at(w.cell, bytes_of_text("/d/f")));
	assert_int_equal(open_at(&w, s, d, "e/f", 4, WIRE_NODE_FILE)->error, ERROR_NOT_FOUND);
	assert_int_equal(open_at(&w, s, f, "x", 4, WIRE_NODE_FILE)->error, ERROR_NOT_DIRECTORY);
	assert_int_equal(open_at(&w, s, d, "", 4, WIRE_NODE_FILE)->error, ERROR_INVALID_PATH);
	assert_int_equal(open_at(&w, s, d, "a//b", 4, WIRE_NODE_FILE)->error, ERROR_INVALID_PATH);
	assert_int_equal(open_at(&w, s, bytes_of_text("none"), "x", 4, WIRE_NODE_FILE)->error,
			 ERROR_HANDLE_INVALID);
	world_free(&w);
}

/* Property: an open that asks for what cannot be is refused before it costs anything. */
static void impossible_opens(void **state)
{
	static uint8_t large[CELL_CONTENTS_MAX_BYTES + 1];
	struct request r = {.kind = MESSAGE_OPEN}, set = {.kind = MESSAGE_SET_CONTENTS};
	struct world w;
	struct session_id s;

	(void)state;
	world_new(&w);
	world_begin(&w);
	r.session = set.session = s = world_session(&w, 1);
	set.handle = world_open(&w, s, "/ls/local/f", 1);
	assert_int_equal(open_at(&w, s, BYTES_NONE, "/ls/local/x", 0, WIRE_NODE_FILE)->error,
			 ERROR_INVALID_ARGUMENT);
	assert_int_equal(open_at(&w, s, BYTES_NONE, "/ls/local", 2, WIRE_NODE_FILE)->error,
			 ERROR_IS_DIRECTORY);
	r.open.path = bytes_of_text("/ls/local/x");
	r.open.handle_number.n = 2;
	r.open.create = WIRE_CREATE_MAY;
	r.open.contents = (struct bytes){large, sizeof(large)};
	assert_int_equal(world_call(&w, 1, &r)->error, ERROR_TOO_LARGE);
	set.set_contents.contents = r.open.contents;
	assert_int_equal(world_call(&w, 1, &set)->error, ERROR_TOO_LARGE);
	assert_int_equal(w.log_count, 0);
	set.set_contents.contents.size--;
	assert_int_equal(world_call(&w, 1, &set)->error, ERROR_OK);
	world_free(&w);
}

/* Property: a listing ends at its limit and at its size, and says that there is more. */
static void listings(void **state)
{
	struct request r = {.kind = MESSAGE_READ_DIR};
	struct entry e = {.kind = ENTRY_NODE_CREATE};
	struct outcome o;
	struct world w;
	struct reply *a;

	(void)state;
	world_new(&w);
	for (uint32_t i = 0; i < WIRE_READ_DIR_LIMIT + 1; i++) {
		char path[16];

		snprintf(path, sizeof(path), "/n%05u", (unsigned)i);
		e.node_create.path = bytes_of_text(path);
		e.node_create.kind = NODE_FILE;
		cell_apply(w.cell, &e, &o);
	}
	world_begin(&w);
	r.session = world_session(&w, 1);
	r.handle = open_at(&w, r.session, BYTES_NONE, "/ls/local", 1, WIRE_NODE_DIRECTORY)
			   ->open.handle;
	r.read_dir.limit = 5;
	assert_int_equal(world_call(&w, 1, &r)->read_dir.count, 5);
	r.read_dir.limit = UINT32_MAX;
	a = world_call(&w, 1, &r);
	assert_int_equal(a->read_dir.count, WIRE_READ_DIR_LIMIT);
	assert_true(a->read_dir.more);
	world_free(&w);
}

/* Property: a handle sealed for an epoch that is still to come is none. */
static void handle_of_the_future(void **state)
{
	struct request r = {.kind = MESSAGE_GET_STAT};
	struct handle_token t = {.number = {5}, .uses = HANDLE_READ};
	uint8_t token[HANDLE_TOKEN_BYTES];
	struct world w;

	(void)state;
	world_new(&w);
	world_begin(&w);
	t.session = r.session = world_session(&w, 1);
	t.epoch.n = cell_meta(w.cell)->epoch.n + 1;
	handle_seal(&t, cell_meta(w.cell)->handle_key, token);
	r.handle = (struct bytes){token, sizeof(token)};
	assert_int_equal(world_call(&w, 1, &r)->error, ERROR_HANDLE_INVALID);
	world_free(&w);
}

static struct request acquire_of(struct session_id s, struct bytes handle, uint64_t number)
{
	return (struct request){
		.kind = MESSAGE_ACQUIRE,
		.session = s,
		.handle = handle,
		.number = number,
		.lowest_unanswered = 1,
		.acquire = {.mode = WIRE_LOCK_EXCLUSIVE, .try_only = true},
	};
}

/* Property: a number that comes again gets its own answer, also after the lock was lost and had
 * again, after its node is gone, and with a handle that it never had; nothing is done twice. */
static void repeats_of_old_numbers(void **state)
{
	struct request r, release = {.kind = MESSAGE_RELEASE, .number = 2, .lowest_unanswered = 1};
	struct request delete = {.kind = MESSAGE_DELETE, .lowest_unanswered = 1};
	struct request open = {.kind = MESSAGE_OPEN, .number = 20, .lowest_unanswered = 1};
	struct world w;
	struct session_id s, t;
	struct bytes x, y;
	uint64_t token;
	struct reply *a;

	(void)state;
	world_new(&w);
	world_begin(&w);
	release.session = delete.session = open.session = s = world_session(&w, 1);
	t = world_session(&w, 2);
	release.handle = delete.handle = x = world_open(&w, s, "/ls/local/x", 1);
	y = world_open(&w, s, "/ls/local/y", 2);
	r = acquire_of(s, x, 1);
	token = world_call(&w, 1, &r)->acquire.grant.fencing_token;
	assert_int_equal(world_call(&w, 1, &release)->error, ERROR_OK);
	r.number = 3;
	assert_true(world_call(&w, 1, &r)->acquire.grant.fencing_token > token);
	r.number = 1;
	assert_int_equal(world_call(&w, 1, &r)->acquire.grant.fencing_token, token);
	release.number = 4;
	assert_int_equal(world_call(&w, 1, &release)->error, ERROR_OK);

	/* Busy was said of another lock than the handle's, which nobody ever took. */
	r = acquire_of(t, world_open(&w, t, "/ls/local/x", 1), 1);
	assert_int_equal(world_call(&w, 2, &r)->error, ERROR_OK);
	r = acquire_of(s, x, 5);
	assert_int_equal(world_call(&w, 1, &r)->error, ERROR_BUSY);
	r.handle = y;
	assert_int_equal(world_call(&w, 1, &r)->error, ERROR_BUSY);
	assert_null(cell_node_at(w.cell, bytes_of_text("/y"))->lock);
	r = (struct request){.kind = MESSAGE_END_SESSION, .session = t};
	assert_int_equal(world_call(&w, 2, &r)->error, ERROR_OK);

	/* The grant of a node that is gone. */
	delete.number = 6;
	assert_int_equal(world_call(&w, 1, &delete)->error, ERROR_OK);
	r = acquire_of(s, y, 1);
	assert_int_equal(world_call(&w, 1, &r)->acquire.grant.fencing_token, token);
	assert_null(cell_node_at(w.cell, bytes_of_text("/y"))->lock);

	/* The open of a node that is gone: the handle that it gave is stale. */
	open.open.path = bytes_of_text("/ls/local/z");
	open.open.handle_number.n = 9;
	open.open.write = true;
	open.open.create = WIRE_CREATE_MUST;
	delete.handle = world_call(&w, 1, &open)->open.handle;
	delete.number = 21;
	assert_int_equal(world_call(&w, 1, &delete)->error, ERROR_OK);
	a = world_call(&w, 1, &open);
	assert_int_equal(a->error, ERROR_OK);
	delete.handle = a->open.handle;
	delete.number = 22;
	assert_int_equal(world_call(&w, 1, &delete)->error, ERROR_HANDLE_STALE);
	world_free(&w);
}

/* Property: a multi that comes again with handles that are none, or another session's, names no
 * grant for them; and a path beside a handle must agree with it. */
static void handles_in_a_multi(void **state)
{
	struct wire_multi_op op = {.kind = MULTI_ACQUIRE, .mode = WIRE_LOCK_EXCLUSIVE};
	struct request r = {.kind = MESSAGE_MULTI, .number = 1, .lowest_unanswered = 1};
	struct request release = {.kind = MESSAGE_RELEASE, .number = 2, .lowest_unanswered = 1};
	struct request again;
	struct world w;
	struct bytes other;
	struct answer *a;

	(void)state;
	world_new(&w);
	world_begin(&w);
	release.session = r.session = world_session(&w, 1);
	other = world_open(&w, world_session(&w, 2), "/ls/local/x", 1);
	release.handle = op.handle = world_open(&w, r.session, "/ls/local/x", 1);
	op.path = bytes_of_text("/ls/local/x");
	r.multi.count = 1;
	r.multi.ops = &op;
	a = world_answer(&w, world_send(&w, 1, &r));
	assert_int_equal(a->reply.error, ERROR_OK);
	assert_true(a->grants[0].fencing_token > 0);
	for (int damage = 0; damage < 3; damage++) {
		op.handle = damage == 0 ? bytes_of_text("none") : damage == 1 ? other : op.handle;
		if (damage == 2) {
			/* Let go and taken anew: a younger grant is not this one's. */
			op.handle = release.handle;
			assert_int_equal(world_call(&w, 1, &release)->error, ERROR_OK);
			again = acquire_of(r.session, op.handle, 3);
			assert_int_equal(world_call(&w, 1, &again)->error, ERROR_OK);
		}
		a = world_answer(&w, world_send(&w, 1, &r));
		assert_int_equal(a->reply.error, ERROR_OK);
		assert_int_equal(a->reply.multi.grant_count, 1);
		assert_int_equal(a->grants[0].fencing_token, 0);
	}
	r.number = 4;
	r.multi.count = MULTI_OPS_MAX + 1;
	assert_int_equal(world_call(&w, 1, &r)->error, ERROR_INVALID_ARGUMENT);
	r.multi.count = 0;
	assert_int_equal(world_call(&w, 1, &r)->error, ERROR_INVALID_ARGUMENT);
	world_free(&w);
}

/* Property: a sequencer names this cell, its lock's path and the present generation, or is not
 * valid; what ends a session or a handle does not look at it. */
static void forged_sequencers(void **state)
{
	struct request check = {.kind = MESSAGE_CHECK_SEQUENCER}, close = {.kind = MESSAGE_CLOSE};
	struct request r = {.kind = MESSAGE_KEEP_ALIVE};
	struct sequencer q;
	struct world w;
	struct buffer text;
	char path[] = "/ls/local/x", elsewhere[] = "/ls/other/x", beside[] = "/ls/local/y";

	(void)state;
	world_new(&w);
	world_begin(&w);
	close.session = r.session = world_session(&w, 1);
	close.handle = world_open(&w, r.session, path, 1);
	struct answer *a = world_answer(&w, world_acquire(&w, 1, r.session, close.handle, 1));
	assert_int_equal(sequencer_parse(bytes_of_text(a->sequencer), &q), ERROR_OK);
	for (int damage = 0; damage < 4; damage++) {
		struct sequencer forged = q;

		forged.path = bytes_of_text(damage == 1 ? elsewhere : damage == 3 ? beside : path);
		forged.lock_generation += damage == 2 ? 1 : 0;
		buffer_init(&text, WIRE_SEQUENCER_MAX_BYTES);
		assert_int_equal(sequencer_format(&forged, &text), ERROR_OK);
		check.check_sequencer.sequencer = buffer_view(&text);
		assert_int_equal(world_call(&w, 0, &check)->check_sequencer.valid, damage == 0);
		buffer_release(&text);
	}
	/* Held still, and thus not refused. */
	r.guard_sequencer = close.guard_sequencer = bytes_of_text("none");
	assert_null(world_answer(&w, world_send(&w, 1, &r)));
	assert_int_equal(world_call(&w, 1, &close)->error, ERROR_OK);
	r.kind = MESSAGE_END_SESSION;
	assert_int_equal(world_call(&w, 1, &r)->error, ERROR_OK);
	world_free(&w);
}

/* Property: a lock-delay beyond the longest is refused, and a cancel in the log whose node goes
 * before it tells so. */
static void acquire_and_cancel(void **state)
{
	struct request r, cancel = {.kind = MESSAGE_CANCEL, .number = 2, .lowest_unanswered = 1};
	struct request delete = {.kind = MESSAGE_DELETE, .number = 1, .lowest_unanswered = 1};
	struct world w;
	struct session_id s, t;
	struct call_id call;

	(void)state;
	world_new(&w);
	world_begin(&w);
	cancel.session = s = world_session(&w, 1);
	delete.session = t = world_session(&w, 2);
	cancel.handle = world_open(&w, s, "/ls/local/x", 1);
	delete.handle = world_open(&w, t, "/ls/local/x", 1);
	r = acquire_of(s, cancel.handle, 1);
	r.acquire.lock_delay_ns = CELL_LOCK_DELAY_MAX_NS + 1;
	assert_int_equal(world_call(&w, 1, &r)->error, ERROR_INVALID_ARGUMENT);
	w.hold = true;
	world_send(&w, 2, &delete);
	call = world_send(&w, 1, &cancel);
	w.hold = false;
	world_take(&w);
	assert_int_equal(world_answer(&w, call)->reply.error, ERROR_HANDLE_STALE);
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(wrong_cells),
		cmocka_unit_test(leaders),
		cmocka_unit_test(relative_opens),
		cmocka_unit_test(impossible_opens),
		cmocka_unit_test(listings),
		cmocka_unit_test(handle_of_the_future),
		cmocka_unit_test(repeats_of_old_numbers),
		cmocka_unit_test(handles_in_a_multi),
		cmocka_unit_test(forged_sequencers),
		cmocka_unit_test(acquire_and_cancel),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
