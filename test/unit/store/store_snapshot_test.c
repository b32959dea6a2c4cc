/* Snapshots on their way: what comes in is verified before it counts. */
#include "store_snapshot_fixture.h"

#include <sqlite3.h>
#include <sys/statvfs.h>

/* An image is of one moment: what its replica writes later does not touch it, and it leaves
 * nothing in the directory. */
static void image_is_of_one_moment(void **state)
{
	struct fixture sender, receiver;
	struct cell *c = make_sender(&sender, identity_of_sender());
	struct store_image *image = make_image(&sender);
	struct buffer data;

	assert_false(there(&sender, "snapshot.tmp"));
	live(c, 0);
	assert_true(store_save_state(sender.store, c, (struct slot){SNAPSHOT_SLOT + 20}));
	WAIT_FOR(&sender, sender.state_persisted.n == SNAPSHOT_SLOT + 20);
	make_receiver(&receiver, true);
	assert_int_equal(fixture_try_open(&receiver, NULL), ERROR_OK);
	assert_int_equal(finish(transfer(&receiver, image, store_image_about(image), UINT64_MAX)),
			 ERROR_OK);
	buffer_init(&data, PIECE_BYTES);
	assert_int_equal(store_image_read(image, store_image_about(image)->total_bytes + 1, 1,
					  &data),
			 ERROR_INVALID_ARGUMENT);
	buffer_release(&data);
	store_image_free(image);
	fixture_release(&receiver);
	fixture_release(&sender);
	cell_free(c);
}

/* Snapshot and log meet: while the image lives, the slots above it stay, whatever the limits. */
static void image_holds_the_log(void **state)
{
	struct store_options options = {.keep_slots = 10};
	struct fixture f;
	struct cell *c;
	struct store_image *image = NULL;
	struct store_slots slots;
	char *trouble = NULL;

	genesis(&f, identity_of_sender());
	assert_int_equal(fixture_try_open(&f, &options), ERROR_OK);
	c = load(&f, 0);
	fixture_start(&f);
	live(c, 20);
	fixture_submit(&f, 1, 100, 3, 0);
	assert_true(store_save_state(f.store, c, (struct slot){100}));
	WAIT_FOR(&f, f.trimmed.n >= 88);
	assert_int_equal(store_image_make(f.store, &image, &trouble), ERROR_OK);
	for (uint64_t slot = 200; slot <= 600; slot += 100) {
		fixture_submit(&f, slot - 99, slot, 3, 0);
		live(c, 0);
		WAIT_FOR(&f, f.persisted == f.number);
		assert_true(store_save_state(f.store, c, (struct slot){slot}));
		WAIT_FOR(&f, f.state_persisted.n == slot);
	}
	assert_true(f.trimmed.n <= store_image_about(image)->slot.n);
	assert_int_equal(store_read_log(f.store, slot_next(store_image_about(image)->slot),
					(struct slot){UINT64_MAX}, SIZE_MAX, &slots),
			 ERROR_OK);
	assert_int_equal(slots.count, 500);
	store_slots_release(&slots);
	store_image_free(image);
	WAIT_FOR(&f, f.trimmed.n >= 588);
	fixture_release(&f);
	cell_free(c);
}

/* A byte that changed on the way, wherever it is: refused, and the state that was stays. */
static void damaged_images_are_refused(void **state)
{
	struct fixture sender, receiver;
	struct cell *c = make_sender(&sender, identity_of_sender());
	struct store_image *image = make_image(&sender);
	const struct store_snapshot *about = store_image_about(image);

	make_receiver(&receiver, true);
	assert_int_equal(fixture_try_open(&receiver, NULL), ERROR_OK);
	for (uint64_t at = 0; at < about->total_bytes; at += about->total_bytes / 23)
		assert_int_equal(finish(transfer(&receiver, image, about, at)),
				 ERROR_STORAGE_CORRUPT);
	assert_false(there(&receiver, "snapshot.ready"));
	fixture_close(&receiver);
	expect_unchanged(&receiver);
	store_image_free(image);
	fixture_release(&receiver);
	fixture_release(&sender);
	cell_free(c);
}

/* While the store is open, and so from this process: it lets no other in. */
static void damage_state(const struct fixture *f, const char *sql)
{
	char path[2 * PATH_BYTES];
	sqlite3 *db = NULL;

	snprintf(path, sizeof(path), "%s/state.db", f->directory);
	assert_int_equal(sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, "unix-excl"), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
	sqlite3_close(db);
}

/* A sender's damaged state, copied faithfully: rows and digest tell. */
static void damaged_states_are_refused(void **state)
{
	static const char *const damages[] = {
		"UPDATE rows SET data = zeroblob(length(data)) WHERE kind = 2",
		"DELETE FROM rows WHERE kind = 4",
		("DELETE FROM rows WHERE kind = 2 AND key = (SELECT max(key) FROM rows WHERE "
		 "kind = 2)"),
		"UPDATE rows SET key = key + 1 WHERE kind = 4",
		"DROP TABLE rows",
		"PRAGMA user_version = 0",
		"CREATE TRIGGER t AFTER UPDATE ON meta BEGIN DELETE FROM rows; END",
		"CREATE VIEW v AS SELECT * FROM rows",
	};
	struct fixture receiver;

	make_receiver(&receiver, true);
	assert_int_equal(fixture_try_open(&receiver, NULL), ERROR_OK);
	for (size_t i = 0; i < sizeof(damages) / sizeof(damages[0]); i++) {
		struct fixture sender;
		struct cell *c = make_sender(&sender, identity_of_sender());
		struct store_image *image;

		fixture_close(&sender);
		assert_int_equal(fixture_try_open(&sender, NULL), ERROR_OK);
		damage_state(&sender, damages[i]);
		image = make_image(&sender);
		assert_int_equal(finish(transfer(&receiver, image, store_image_about(image),
						 UINT64_MAX)),
				 ERROR_STORAGE_CORRUPT);
		store_image_free(image);
		fixture_release(&sender);
		cell_free(c);
	}
	fixture_close(&receiver);
	expect_unchanged(&receiver);
	fixture_release(&receiver);
}

/* Another cell's state is none of ours, and neither is one of another slot than announced. */
static void foreign_snapshots_are_refused(void **state)
{
	struct store_identity foreign = identity_of_sender();
	struct fixture sender, receiver;
	struct store_receiver *r;
	struct store_snapshot about;
	struct store_image *image;
	char *trouble = NULL;
	struct cell *c;

	make_receiver(&receiver, true);
	assert_int_equal(fixture_try_open(&receiver, NULL), ERROR_OK);
	foreign.cell_id_low++;
	c = make_sender(&sender, foreign);
	image = make_image(&sender);
	r = transfer(&receiver, image, store_image_about(image), UINT64_MAX);
	assert_int_equal(store_receiver_finish(r, &trouble), ERROR_STORAGE_CORRUPT);
	assert_non_null(strstr(trouble, "another cell"));
	free(trouble);
	store_receiver_free(r);
	store_image_free(image);
	fixture_release(&sender);
	cell_free(c);

	c = make_sender(&sender, identity_of_sender());
	image = make_image(&sender);
	about = *store_image_about(image);
	about.slot.n++;
	assert_int_equal(finish(transfer(&receiver, image, &about, UINT64_MAX)),
			 ERROR_STORAGE_CORRUPT);
	store_image_free(image);
	fixture_release(&sender);
	cell_free(c);
	assert_false(there(&receiver, "snapshot.ready"));
	fixture_release(&receiver);
}

/* Pieces in another order, twice, beyond the end, or not all of them. */
static void pieces_come_in_order(void **state)
{
	struct fixture sender, receiver;
	struct cell *c = make_sender(&sender, identity_of_sender());
	struct store_image *image = make_image(&sender);
	const struct store_snapshot *about = store_image_about(image);
	struct store_snapshot small = *about;
	struct store_receiver *r = NULL;
	struct buffer data;
	char *trouble = NULL;

	make_receiver(&receiver, true);
	assert_int_equal(fixture_try_open(&receiver, NULL), ERROR_OK);
	buffer_init(&data, PIECE_BYTES);
	assert_int_equal(store_receiver_begin(receiver.store, about, &r, &trouble), ERROR_OK);
	piece(image, PIECE_BYTES, &data);
	assert_int_equal(store_receiver_write(r, PIECE_BYTES, buffer_view(&data), &trouble),
			 ERROR_INVALID_ARGUMENT);
	free(trouble);
	piece(image, 0, &data);
	assert_int_equal(store_receiver_write(r, 0, buffer_view(&data), &trouble), ERROR_OK);
	assert_int_equal(store_receiver_write(r, 0, buffer_view(&data), &trouble),
			 ERROR_INVALID_ARGUMENT);
	free(trouble);
	assert_int_equal(finish(r), ERROR_STORAGE_CORRUPT);

	small.total_bytes = PIECE_BYTES - 1;
	assert_int_equal(store_receiver_begin(receiver.store, &small, &r, &trouble), ERROR_OK);
	assert_int_equal(store_receiver_write(r, 0, buffer_view(&data), &trouble),
			 ERROR_INVALID_ARGUMENT);
	free(trouble);
	store_receiver_free(r);
	small.total_bytes = UINT64_MAX;
	trouble = NULL;
	assert_int_equal(store_receiver_begin(receiver.store, &small, &r, &trouble),
			 ERROR_STORAGE_FULL);
	free(trouble);
	assert_false(there(&receiver, "snapshot.part"));
	buffer_release(&data);
	store_image_free(image);
	fixture_release(&receiver);
	fixture_release(&sender);
	cell_free(c);
}

/* ---- a disk that is nearly full ------------------------------------------------------------- */

/* While this file is there the disk has no room; NULL: it has. The threads of the store measure the
 * disk as well, and see the real one. */
static _Thread_local const char *hog;
int __real_statvfs64(const char *path, struct statvfs *ret_disk);
int __wrap_statvfs64(const char *path, struct statvfs *ret_disk);

int __wrap_statvfs64(const char *path, struct statvfs *ret_disk)
{
	int result = __real_statvfs64(path, ret_disk);

	if (hog != NULL && access(hog, F_OK) == 0)
		ret_disk->f_bavail = 0;
	return result;
}

/* What the log needs is not filled with a copy for another replica. */
static void image_leaves_room_for_the_log(void **state)
{
	struct fixture sender;
	struct cell *c = make_sender(&sender, identity_of_sender());
	struct store_image *image = NULL;
	char *trouble = NULL;

	hog = sender.directory;
	assert_int_equal(store_image_make(sender.store, &image, &trouble), ERROR_STORAGE_FULL);
	assert_non_null(strstr(trouble, "does not fit"));
	free(trouble);
	assert_false(there(&sender, "snapshot.tmp"));
	hog = NULL;
	store_image_free(make_image(&sender));
	cell_free(c);
	fixture_release(&sender);
}

/* A process that was killed leaves half a backup, as large as the state: it keeps nobody from the
 * next one, and does not outlive the next start. */
static void half_a_backup_goes(void **state)
{
	struct fixture f;
	struct cell *c = make_sender(&f, identity_of_sender());
	struct store_backup *backup = NULL;
	char *trouble = NULL, path[PATH_BYTES];

	fixture_path(&f, "backup.tmp", path);
	file_write(path, (const uint8_t *)"half", 4);
	hog = path;
	assert_int_equal(store_backup_make(f.store, 0, &backup, &trouble), ERROR_OK);
	hog = NULL;
	store_backup_free(backup);
	fixture_close(&f);
	file_write(path, (const uint8_t *)"half", 4);
	fixture_open(&f);
	assert_false(there(&f, "backup.tmp"));
	cell_free(c);
	fixture_release(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(image_is_of_one_moment),
		cmocka_unit_test(image_holds_the_log),
		cmocka_unit_test(damaged_images_are_refused),
		cmocka_unit_test(damaged_states_are_refused),
		cmocka_unit_test(image_leaves_room_for_the_log),
		cmocka_unit_test(half_a_backup_goes),
		cmocka_unit_test(foreign_snapshots_are_refused),
		cmocka_unit_test(pieces_come_in_order),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
