/* Admin.TransferMaster in a cell of the simulator. Its scenarios have the faults and the caches. */
#include "simulated_cell.h"

#include "engine/engine_internal.h"

/* Three replicas. Indexes count from the first master on: see at(). */
struct fixture {
	struct simulated_cell cell;
	uint32_t first;
	uint64_t call;
};

#define NOBODY 100u

static struct fixture *begin(uint32_t count, int64_t distance_ns)
{
	struct fixture *f = mem_zalloc(sizeof(*f));

	f->cell.distance_ns = distance_ns;
	make(&f->cell, count);
	run(&f->cell, 4 * NS_PER_S);
	f->first = master_of(&f->cell);
	return f;
}

static void end(struct fixture *f)
{
	release(&f->cell); /* frees `f` too, whose first field it is */
}

static uint32_t at(const struct fixture *f, uint32_t index)
{
	return (f->first + index) % f->cell.count;
}

static struct replica *replica(struct fixture *f, uint32_t index)
{
	return &f->cell.replicas[at(f, index)];
}

static struct replica_id id(const struct fixture *f, uint32_t index)
{
	return (struct replica_id){index == NOBODY ? 0 : at(f, index) + 1};
}

static uint64_t send_request(struct fixture *f, uint32_t asked, const struct request *r)
{
	ask(&f->cell, at(f, asked), ++f->call, r);
	answers(&f->cell, at(f, asked));
	return f->call;
}

static uint64_t send_transfer(struct fixture *f, uint32_t asked, uint32_t to, uint32_t from)
{
	return send_request(f, asked,
			    &(struct request){.kind = MESSAGE_TRANSFER_MASTER,
					      .transfer_master = {id(f, to), id(f, from)}});
}

static uint32_t answer_count(struct fixture *f, uint64_t call, enum error *ret_error)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < f->cell.count; i++) {
		for (uint32_t k = 0; k < f->cell.replicas[i].said_count; k++) {
			if (f->cell.replicas[i].said[k].call != call)
				continue;
			*ret_error = f->cell.replicas[i].said[k].error;
			count++;
		}
	}
	return count;
}

/* Waits for the one answer to the call. */
static enum error result(struct fixture *f, uint64_t call)
{
	enum error error = ERROR_INTERNAL;

	for (int i = 0; i < 1000 && answer_count(f, call, &error) == 0; i++)
		run(&f->cell, 10 * NS_PER_MS);
	assert_int_equal(answer_count(f, call, &error), 1);
	return error;
}

static enum error transfer(struct fixture *f, uint32_t asked, uint32_t to, uint32_t from)
{
	return result(f, send_transfer(f, asked, to, from));
}

/* The first mastership has never ended. */
static void assert_unmoved(struct fixture *f)
{
	assert_int_equal(master_of(&f->cell), f->first);
	assert_null(strstr(replica(f, 0)->notes, "mastership ended"));
}

/* A request that names a replica moves the master once, wherever it is sent again. */
static void sent_again(void **state)
{
	struct fixture *f = begin(3, 0);
	uint64_t first = send_transfer(f, 0, 1, NOBODY), second = send_transfer(f, 0, 1, NOBODY);
	struct epoch epoch;

	assert_int_equal(result(f, first), ERROR_OK);
	assert_int_equal(result(f, second), ERROR_OK);
	assert_int_equal(master_of(&f->cell), at(f, 1));
	epoch = engine_epoch(replica(f, 1)->engine);
	assert_int_equal(transfer(f, 0, 1, NOBODY), ERROR_NOT_MASTER);
	assert_int_equal(transfer(f, 1, 1, NOBODY), ERROR_OK);
	assert_int_equal(transfer(f, 1, NOBODY, 0), ERROR_OK);
	run(&f->cell, NS_PER_S);
	assert_int_equal(engine_epoch(replica(f, 1)->engine).n, epoch.n);
	end(f);
}

/* While one transfer is under way, others are refused, also those that would leave the master. */
static void two_operators(void **state)
{
	struct fixture *f = begin(3, 0);
	uint64_t call = send_transfer(f, 0, 1, NOBODY);

	assert_int_equal(transfer(f, 0, 2, NOBODY), ERROR_BUSY);
	assert_int_equal(transfer(f, 0, 0, NOBODY), ERROR_BUSY);
	assert_int_equal(transfer(f, 0, NOBODY, 1), ERROR_BUSY);
	for (uint32_t i = 1; i < TRANSFER_CALLS_MAX; i++)
		call = send_transfer(f, 0, 1, NOBODY);
	assert_int_equal(transfer(f, 0, 1, NOBODY), ERROR_BUSY);
	assert_int_equal(result(f, call), ERROR_OK);
	assert_int_equal(master_of(&f->cell), at(f, 1));
	end(f);
}

static void the_caller_gives_up(void **state)
{
	struct fixture *f = begin(3, 0);
	uint64_t call = send_transfer(f, 0, 2, NOBODY);
	struct engine *e = replica(f, 0)->engine;
	enum error error;

	engine_call_gone(e, e->transfer.calls[0]);
	run(&f->cell, NS_PER_S);
	assert_int_equal(master_of(&f->cell), at(f, 2));
	assert_int_equal(answer_count(f, call, &error), 0);
	end(f);
}

static void bad_requests(void **state)
{
	struct fixture *f = begin(3, 0);
	struct request r = {.kind = MESSAGE_TRANSFER_MASTER, .transfer_master.to = {9}};

	assert_int_equal(result(f, send_request(f, 0, &r)), ERROR_NOT_FOUND);
	r = (struct request){.kind = MESSAGE_TRANSFER_MASTER, .transfer_master.from = {9}};
	assert_int_equal(result(f, send_request(f, 0, &r)), ERROR_NOT_FOUND);
	r = (struct request){.kind = MESSAGE_TRANSFER_MASTER, .cell = bytes_of_text("other")};
	assert_int_equal(result(f, send_request(f, 0, &r)), ERROR_WRONG_CELL);
	assert_int_equal(transfer(f, 0, 1, 0), ERROR_INVALID_ARGUMENT);
	assert_unmoved(f);
	end(f);
}

static void a_cell_of_one(void **state)
{
	struct fixture *f = begin(1, 0);

	assert_int_equal(transfer(f, 0, NOBODY, NOBODY), ERROR_GUARD_FAILED);
	assert_int_equal(transfer(f, 0, 0, NOBODY), ERROR_OK);
	assert_unmoved(f);
	end(f);
}

/* A replica that stops, or is silent, is refused; without a name the remaining one is taken. */
static void unfit_targets(void **state)
{
	struct fixture *f = begin(3, 0);

	cut(&f->cell, at(f, 2));
	assert_int_equal(transfer(f, 0, 2, NOBODY), ERROR_BUSY);
	run(&f->cell, 2 * NS_PER_S);
	assert_int_equal(transfer(f, 0, 2, NOBODY), ERROR_GUARD_FAILED);
	engine_handover_prepare(replica(f, 1)->engine, now(replica(f, 1)));
	assert_int_equal(transfer(f, 0, 1, NOBODY), ERROR_BUSY);
	assert_non_null(strstr(replica(f, 0)->notes, "declines to lead"));
	assert_int_equal(transfer(f, 0, NOBODY, NOBODY), ERROR_BUSY);
	assert_unmoved(f);
	heal(&f->cell);
	run(&f->cell, 2 * NS_PER_S);
	assert_int_equal(transfer(f, 0, NOBODY, NOBODY), ERROR_OK);
	assert_int_equal(master_of(&f->cell), at(f, 2));
	end(f);
}

static void a_lost_target(void **state)
{
	struct fixture *f = mem_zalloc(sizeof(*f));

	f->cell.replicas[2].lost = true;
	make(&f->cell, 3);
	run(&f->cell, 4 * NS_PER_S);
	f->first = master_of(&f->cell);
	assert_int_equal(transfer(f, 0, 2 - f->first, NOBODY), ERROR_GUARD_FAILED);
	assert_unmoved(f);
	end(f);
}

/* A change of members that begins during a transfer ends it, before the handover. */
static void members_change_meanwhile(void **state)
{
	struct fixture *f = begin(3, 0);
	struct request removal = {.kind = MESSAGE_CHANGE_MEMBER,
				  .change_member = {WIRE_MEMBER_REMOVE, .replica = id(f, 1)}};
	uint64_t call = send_transfer(f, 0, 1, NOBODY), change = send_request(f, 0, &removal);

	assert_int_equal(result(f, call), ERROR_BUSY);
	assert_int_equal(result(f, change), ERROR_OK);
	assert_int_equal(transfer(f, 0, 1, NOBODY), ERROR_NOT_FOUND);
	assert_int_equal(master_of(&f->cell), f->first);
	end(f);
}

/* A master that loses its majority sends the caller to the next one. If it has handed over by
 * then, it does not know what became of that. */
static void the_master_is_cut_off(void **state)
{
	struct fixture *f = begin(3, 0);
	uint64_t call;

	cut(&f->cell, f->first);
	assert_int_equal(transfer(f, 0, 1, NOBODY), ERROR_NOT_MASTER);
	heal(&f->cell);
	run(&f->cell, 4 * NS_PER_S);
	f->first = master_of(&f->cell);
	call = send_transfer(f, 0, 1, NOBODY);
	for (int i = 0; i < 10000 && engine_epoch(replica(f, 0)->engine).n != 0; i++)
		run(&f->cell, 50 * NS_PER_US);
	cut(&f->cell, f->first);
	assert_int_equal(result(f, call), ERROR_OUTCOME_UNKNOWN);
	end(f);
}

/* A replica whose round trips are too long for the lease would not stay the master. */
static void too_far_for_the_lease(void **state)
{
	struct fixture *f = begin(3, 100 * NS_PER_MS);

	assert_non_null(strstr(engine_notice(replica(f, 1)->engine), "too long for lease-ms"));
	assert_int_equal(transfer(f, 0, 1, NOBODY), ERROR_BUSY);
	assert_non_null(strstr(replica(f, 0)->notes, "declines to lead"));
	end(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(sent_again),
		cmocka_unit_test(two_operators),
		cmocka_unit_test(the_caller_gives_up),
		cmocka_unit_test(bad_requests),
		cmocka_unit_test(a_cell_of_one),
		cmocka_unit_test(unfit_targets),
		cmocka_unit_test(a_lost_target),
		cmocka_unit_test(members_change_meanwhile),
		cmocka_unit_test(the_master_is_cut_off),
		cmocka_unit_test(too_far_for_the_lease),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
