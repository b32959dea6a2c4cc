/* The log stays within its share of the volume, and keeps only what other replicas need. */
#include "store_fixture.h"

#include "store/budget.h"

#include <sys/statvfs.h>

#define MIB ((uint64_t)1 << 20)
#define VALUE_BYTES (256u << 10)

static uint64_t volume_bytes;

static uint64_t database_bytes(const char *directory, const char *file)
{
	uint64_t bytes = 0;

	for (int wal = 0; wal < 2; wal++) {
		char *path = mem_format("%s/%s%s", directory, file, wal ? "-wal" : "");
		struct stat st;

		bytes += stat(path, &st) == 0 ? (uint64_t)st.st_size : 0;
		free(path);
	}
	return bytes;
}

int __wrap_statvfs64(const char *path, struct statvfs *ret_disk);
int __wrap_statvfs64(const char *path, struct statvfs *ret_disk)
{
	const uint64_t used = database_bytes(path, "log.db") + database_bytes(path, "state.db");

	*ret_disk = (struct statvfs){.f_frsize = 1,
				     .f_blocks = volume_bytes,
				     .f_bavail = used < volume_bytes ? volume_bytes - used : 0};
	return 0;
}

static struct cell *begin(struct fixture *f, uint64_t size_bytes)
{
	struct cell *c = NULL;
	char *trouble = NULL;
	struct slot applied;

	volume_bytes = size_bytes;
	fixture_init(f);
	fixture_genesis(f);
	assert_int_equal(fixture_try_open(f, NULL), ERROR_OK);
	assert_int_equal(store_load(f->store, &c, &applied, &trouble), ERROR_OK);
	fixture_start(f);
	return c;
}

/* Writes slots that change no row, and saves only when the store asks. */
static void write_slots(struct fixture *f, struct cell *c, uint64_t from, uint64_t through)
{
	for (struct slot slot = {from}; slot.n <= through; slot.n++) {
		fixture_submit(f, slot.n, slot.n, 1, VALUE_BYTES);
		fixture_wait(f);
		if (store_wants_save(f->store, slot))
			assert_true(store_save_state(f->store, c, slot));
		assert_in_range(database_bytes(f->directory, "log.db"), 0, volume_bytes / 4);
	}
}

static void a_snapshot_holds_the_log_only_within_the_budget(void **state)
{
	struct store_image *image = NULL;
	char *trouble = NULL;
	struct fixture f;
	struct cell *c = begin(&f, 64 * MIB);

	assert_int_equal(store_image_make(f.store, &image, &trouble), ERROR_OK);
	write_slots(&f, c, 1, 32);
	assert_true(store_log_room_bytes(f.store) < 32 * (uint64_t)VALUE_BYTES);
	WAIT_FOR(&f, f.trimmed.n == 0);
	write_slots(&f, c, 33, 120);
	WAIT_FOR(&f, f.trimmed.n >= 80);
	store_image_free(image);
	fixture_close(&f);
	assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_WHOLE);
	fixture_release(&f);
	cell_free(c);
}

/* The fixture's writes report no slot as chosen, so only the save raises the watermark. */
static void a_write_keeps_the_watermark_of_a_save(void **state)
{
	struct paxos_recovered recovered;
	struct fixture f;
	struct cell *c = begin(&f, 10240 * MIB);

	write_slots(&f, c, 1, 2);
	assert_true(store_save_state(f.store, c, (struct slot){2}));
	WAIT_FOR(&f, f.state_persisted.n == 2);
	write_slots(&f, c, 3, 3);
	fixture_close(&f);
	assert_int_equal(fixture_memory(&f, &recovered), PAXOS_MEMORY_WHOLE);
	assert_int_equal(recovered.durable.chosen.n, 2);
	fixture_release(&f);
	cell_free(c);
}

static void a_large_volume_keeps_what_a_member_lacks(void **state)
{
	const uint64_t last = STORE_KEEP_REPLICATED_BYTES / VALUE_BYTES + 20;
	struct fixture f;
	struct cell *c = begin(&f, 10240 * MIB);

	store_set_replicated(f.store, (struct slot){5});
	write_slots(&f, c, 1, last);
	WAIT_FOR(&f, f.trimmed.n == 5);
	store_set_replicated(f.store, (struct slot){last});
	WAIT_FOR(&f, f.trimmed.n == 21);
	fixture_release(&f);
	cell_free(c);
}

static void a_large_state_leaves_less_for_the_log(void **state)
{
	const struct disk_usage u = {.free_bytes = 4 * MIB,
				     .log_bytes = 16 * MIB,
				     .state_bytes = 980 * MIB};
	const struct budget b = budget_for(&u);

	assert_in_range(b.most_bytes, b.keep_bytes + b.save_bytes, 10 * MIB);
	assert_in_range(b.log_wal_frames + b.state_wal_frames, 2, u.free_bytes / 2 / 4096);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_snapshot_holds_the_log_only_within_the_budget),
		cmocka_unit_test(a_write_keeps_the_watermark_of_a_save),
		cmocka_unit_test(a_large_volume_keeps_what_a_member_lacks),
		cmocka_unit_test(a_large_state_leaves_less_for_the_log),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
