/*
 * `chubbyd restore --from-replica` applies each accepted slot above the saved state once and in
 * order, up to the first gap, whether or not the replica knows it as chosen.
 */
#include "commands/restore.h"

#include "codec/codec.h"
#include "store_fixture.h"

#define COMMANDS_PER_SLOT 2
/* One read of the log returns only a few slots with such commands. */
#define LARGE_BYTES ((size_t)200 << 10)

struct disk {
	uint64_t saved, chosen, newest;
	uint64_t missing; /* 0: no slot */
	size_t contents_bytes;
};

/* Each command creates a file, so the instances show the order in which they were applied. */
static struct entry command_of(uint64_t slot, int index, char ret_path[PATH_BYTES])
{
	snprintf(ret_path, PATH_BYTES, "/%llu-%d", (unsigned long long)slot, index);
	return (struct entry){.kind = ENTRY_NODE_CREATE,
			      .node_create = {bytes_of_text(ret_path), NODE_FILE}};
}

/* Writes a slot to the log, and applies it to `c` unless that is NULL. */
static void accept_slot(struct fixture *f, const struct disk *d, uint64_t slot, struct cell *c)
{
	static const uint8_t contents[LARGE_BYTES];
	struct paxos_accepted row = {.slot = {slot}, .ballot = ballot_of(1)};
	struct paxos_write w = {.number = ++f->number, .accepted_count = 1, .accepted = &row};
	struct value_builder builder;

	value_builder_init(&builder);
	for (int i = 0; i < COMMANDS_PER_SLOT; i++) {
		char path[PATH_BYTES];
		struct entry e = command_of(slot, i, path);
		struct buffer encoded;

		e.node_create.contents = (struct bytes){contents, d->contents_bytes};
		buffer_init(&encoded, VALUE_MAX_BYTES);
		assert_int_equal(codec_encode_entry(&e, &encoded), ERROR_OK);
		assert_true(value_builder_add(&builder, buffer_view(&encoded)));
		buffer_release(&encoded);
		if (c != NULL)
			cell_apply(c, &e, &(struct outcome){0});
	}
	row.value = value_builder_finish(&builder);
	value_builder_release(&builder);
	w.promise_changed = w.number == 1;
	w.durable.promised = row.ballot;
	w.durable.chosen.n = slot < d->chosen ? slot : d->chosen;
	store_write(f->store, &w);
	value_unref(row.value);
}

static void disk_write(struct fixture *f, const struct disk *d)
{
	char *trouble = NULL;
	struct slot applied;
	struct cell *c;

	fixture_genesis(f);
	assert_int_equal(fixture_try_open(f, NULL), ERROR_OK);
	assert_int_equal(store_load(f->store, &c, &applied, &trouble), ERROR_OK);
	fixture_start(f);
	for (uint64_t slot = 1; slot <= d->newest; slot++) {
		if (slot != d->missing)
			accept_slot(f, d, slot, slot <= d->saved ? c : NULL);
	}
	fixture_wait(f);
	if (d->saved > 0) {
		assert_true(store_save_state(f->store, c, (struct slot){d->saved}));
		WAIT_FOR(f, f->state_persisted.n == d->saved);
	}
	fixture_close(f);
	cell_free(c);
}

static void expect_slots(struct disk d, uint64_t last)
{
	uint64_t instance = 0;
	struct fixture f;
	struct cell *c;

	fixture_init(&f);
	disk_write(&f, &d);
	assert_null(rescue_load(f.directory, false, &c));
	assert_int_equal(cell_node_count(c), 1 + last * COMMANDS_PER_SLOT);
	for (uint64_t slot = 1; slot <= last; slot++) {
		for (int i = 0; i < COMMANDS_PER_SLOT; i++) {
			char path[PATH_BYTES];
			const struct entry e = command_of(slot, i, path);
			const struct node *n = cell_node_at(c, e.node_create.path);

			assert_non_null(n);
			assert_true(instance == 0 || n->instance == instance + 1);
			instance = n->instance;
		}
	}
	assert_int_equal(cell_meta(c)->revision.n, instance);
	cell_free(c);
	fixture_release(&f);
}

static void all_accepted_slots_are_applied(void **state)
{
	const uint64_t newest = 2;

	for (uint64_t chosen = 0; chosen <= newest; chosen++) {
		for (uint64_t saved = 0; saved <= chosen; saved++)
			expect_slots((struct disk){.saved = saved,
						   .chosen = chosen,
						   .newest = newest},
				     newest);
	}
}

static void a_log_that_needs_several_reads_is_applied(void **state)
{
	expect_slots((struct disk){.chosen = 1, .newest = 7, .contents_bytes = LARGE_BYTES}, 7);
}

static void slots_above_a_gap_are_left_out(void **state)
{
	expect_slots((struct disk){.saved = 1, .chosen = 1, .newest = 4, .missing = 3}, 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_accepted_slots_are_applied),
		cmocka_unit_test(a_log_that_needs_several_reads_is_applied),
		cmocka_unit_test(slots_above_a_gap_are_left_out),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
