/*
 * Damage and going back in time: memory that lost what was acknowledged is never called whole.
 *
 * A crash is a copy of the files of a running store, taken while it is idle.
 */
#include "store_fixture.h"

#include <errno.h>
#include <limits.h>
#include <sys/syscall.h>

static const char *const files[] = {"log.db", "log.db-wal", "state.db", "state.db-wal", "promise"};
#define FILES 5
enum { LOG_DB, LOG_WAL, STATE_DB, STATE_WAL, PROMISE };

struct image {
	uint8_t *data[FILES]; /* NULL: not there */
	size_t size[FILES];
};

static struct image image_take(const struct fixture *f)
{
	struct image image = {0};

	for (int i = 0; i < FILES; i++) {
		char path[PATH_BYTES];

		fixture_path(f, files[i], path);
		if (access(path, F_OK) == 0)
			image.data[i] = file_read(path, &image.size[i]);
	}
	return image;
}

static void image_put(const struct fixture *f, const struct image *image)
{
	static const char *const derived[] = {"log.db-shm", "state.db-shm"};
	char path[PATH_BYTES];

	for (int i = 0; i < 2; i++) {
		fixture_path(f, derived[i], path);
		unlink(path);
	}
	for (int i = 0; i < FILES; i++) {
		fixture_path(f, files[i], path);
		if (image->data[i] != NULL)
			file_write(path, image->data[i], image->size[i]);
		else
			unlink(path);
	}
}

static void image_release(struct image *image)
{
	for (int i = 0; i < FILES; i++)
		free(image->data[i]);
}

/* `commits` slots, each synced by itself, with a promise file write at the first. */
static struct image image_of_commits(struct fixture *f, uint64_t commits)
{
	struct image image;

	fixture_genesis(f);
	fixture_open(f);
	for (uint64_t i = 1; i <= commits; i++) {
		fixture_submit(f, i, i, 1, 0);
		fixture_wait(f);
	}
	image = image_take(f);
	fixture_close(f);
	return image;
}

/* Every slot up to the newest must carry what was written, if the memory counts as whole. */
static void expect_honest(struct fixture *f, uint64_t newest)
{
	struct paxos_recovered r;
	char *trouble = NULL;
	enum error e = fixture_try_open(f, NULL);

	if (e != ERROR_OK) {
		assert_true(e == ERROR_STORAGE_CORRUPT || e == ERROR_STORAGE_VERSION ||
			    e == ERROR_STORAGE_IO);
		return;
	}
	assert_int_equal(store_recover(f->store, &r, &trouble), ERROR_OK);
	if (r.memory == PAXOS_MEMORY_WHOLE) {
		assert_int_equal(r.tail_count, newest);
		assert_int_equal(r.newest.n, newest);
		assert_true(ballot_equal(r.durable.promised, ballot_of(1)));
	}
	for (uint32_t i = 0; i < r.tail_count; i++) {
		struct value *expected = value_for(i + 1, 1, 0);

		assert_int_equal(r.tail[i].slot.n, i + 1);
		assert_true(value_equal(r.tail[i].value, expected));
		value_unref(expected);
		value_unref(r.tail[i].value);
	}
	free(r.tail);
	free(trouble);
	fixture_close(f);
}

static void crash_is_whole(void **state)
{
	struct fixture f;
	struct image image;

	fixture_init(&f);
	image = image_of_commits(&f, 12);
	image_put(&f, &image);
	expect_honest(&f, 12);
	assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_WHOLE);
	image_release(&image);
	fixture_release(&f);
}

/* wal_rollback: a flipped bit early in the write-ahead log loses the memory, and what SQLite would
 * have made of the files is not left behind: a second look finds the same. */
static void flipped_wal_loses_memory(void **state)
{
	struct fixture f;
	struct image image;

	fixture_init(&f);
	image = image_of_commits(&f, 12);
	for (size_t at = 0; at < image.size[LOG_WAL]; at += 977) {
		image.data[LOG_WAL][at] ^= 4;
		image_put(&f, &image);
		if (at < image.size[LOG_WAL] / 2) {
			assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_LOST);
			assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_LOST);
		} else {
			expect_honest(&f, 12);
		}
		image.data[LOG_WAL][at] ^= 4;
	}
	image_release(&image);
	fixture_release(&f);
}

/* A bit of the main file: found, or nothing that matters. */
static void flipped_main_file_is_found(void **state)
{
	struct fixture f;
	struct image image;

	fixture_init(&f);
	image = image_of_commits(&f, 12);
	image_release(&image);
	image = image_take(&f); /* closed: all is in the main file */
	assert_null(image.data[LOG_WAL]);
	for (size_t at = 0; at < image.size[LOG_DB]; at += at < 100 ? 1 : 61) {
		image.data[LOG_DB][at] ^= (uint8_t)(1u << at % 8);
		image_put(&f, &image);
		expect_honest(&f, 12);
		image.data[LOG_DB][at] ^= (uint8_t)(1u << at % 8);
	}
	image_release(&image);
	fixture_release(&f);
}

/* Counts and lists of free pages are read by nobody but a writer. The store fails then, and the
 * next start says what is damaged, instead of failing again and again. */
static void damage_that_a_writer_finds(void **state)
{
	const size_t free_pages_at = 36;
	struct image image;
	struct fixture f;

	fixture_init(&f);
	image = image_of_commits(&f, 12);
	image_release(&image);
	image = image_take(&f);
	image.data[LOG_DB][free_pages_at + 3] ^= 2;
	image_put(&f, &image);
	assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_WHOLE);
	fixture_open(&f);
	fixture_submit(&f, 13, 13, 1, 20000);
	fixture_wait(&f);
	assert_int_equal(f.failed, ERROR_STORAGE_CORRUPT);
	fixture_close(&f);
	for (int start = 0; start < 2; start++) {
		assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_LOST);
		fixture_open(&f);
		fixture_close(&f);
	}
	image_release(&image);
	fixture_release(&f);
}

/* Each of these leaves a sound SQLite database that tells something else. */
static void tampered_rows_lose_memory(void **state)
{
	static const char *const damages[] = {
		/* misdirected_write: right checksums, wrong place */
		"UPDATE log SET slot = slot + 100 WHERE slot = 3",
		"UPDATE log SET slot = -slot WHERE slot IN (3, 4);"
		" UPDATE log SET slot = 7 + slot WHERE slot < 0",
		"CREATE TEMP TABLE x AS SELECT * FROM log WHERE slot = 3;"
		" UPDATE log SET (value, value_checksum) = (SELECT value, value_checksum FROM log"
		" WHERE slot = 4) WHERE slot = 3",
		"UPDATE log SET (value, value_checksum, row_checksum) = (SELECT value,"
		" value_checksum, row_checksum FROM log WHERE slot = 4) WHERE slot = 3",
		"UPDATE log SET value = zeroblob(20) WHERE slot = 5",
		"UPDATE log SET round = 2 WHERE slot = 5",
		"UPDATE log SET row_checksum = row_checksum + 1 WHERE slot = 5",
		"DELETE FROM log WHERE slot = 12",
		"DELETE FROM log WHERE slot = 6",
		"DELETE FROM log",
		"UPDATE meta SET value = zeroblob(length(value)) WHERE key = 'durable'",
		"DELETE FROM meta WHERE key = 'tail'",
		"UPDATE meta SET (value, checksum) = (SELECT value, checksum FROM meta WHERE key ="
		" 'tail') WHERE key = 'durable'",
		"DELETE FROM meta WHERE key = 'identity'", /* state.db still knows */
		"DROP TABLE log",
		"PRAGMA application_id = 5",
	};
	struct fixture f;
	struct image image;

	fixture_init(&f);
	image = image_of_commits(&f, 12);
	for (size_t i = 0; i < sizeof(damages) / sizeof(damages[0]); i++) {
		image_put(&f, &image);
		fixture_shell("sqlite3 '%s/log.db' \"%s\"", f.directory, damages[i]);
		assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_LOST);
	}
	image_put(&f, &image);
	fixture_shell("printf '' > '%s/log.db'; rm '%s/log.db-wal'", f.directory, f.directory);
	assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_LOST);
	image_release(&image);
	fixture_release(&f);
}

/* A lost store stays as it is: it starts, says so, and reports nothing as durable. */
static void lost_store_reports_nothing(void **state)
{
	struct store_slots slots;
	struct fixture f;

	fixture_init(&f);
	fixture_genesis(&f);
	fixture_shell("rm '%s/promise'", f.directory);
	fixture_open(&f);
	assert_int_equal(store_identity(f.store)->self.n, 2);
	fixture_submit(&f, 1, 1, 1, 0);
	assert_int_equal(store_read_log(f.store, (struct slot){1}, (struct slot){1}, 100, &slots),
			 ERROR_STORAGE_CORRUPT);
	fixture_close(&f);
	assert_int_equal(f.reports, 0);
	assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_LOST);
	fixture_release(&f);
}

static void with_promise(struct fixture *f, const struct image *database,
			 const struct image *promise, enum paxos_memory expected)
{
	struct image mixed = *database;

	mixed.data[PROMISE] = promise != NULL ? promise->data[PROMISE] : NULL;
	mixed.size[PROMISE] = promise != NULL ? promise->size[PROMISE] : 0;
	image_put(f, &mixed);
	assert_int_equal(fixture_memory(f, NULL), expected);
}

/* One image with round 1 promised, a later one with round 2. */
static void two_promises(struct fixture *f, struct image *ret_first, struct image *ret_second)
{
	fixture_genesis(f);
	fixture_open(f);
	fixture_submit(f, 1, 1, 1, 0);
	fixture_wait(f);
	*ret_first = image_take(f);
	fixture_submit(f, 2, 1, 2, 0); /* a promise alone */
	fixture_wait(f);
	*ret_second = image_take(f);
	fixture_close(f);
}

/* Database ahead: a crash between the two syncs. File ahead: the database went back. */
static void promise_file_against_database(void **state)
{
	struct image first, second, rewritten;
	struct fixture f;

	fixture_init(&f);
	two_promises(&f, &first, &second);
	with_promise(&f, &first, &first, PAXOS_MEMORY_WHOLE);
	with_promise(&f, &second, &second, PAXOS_MEMORY_WHOLE);
	with_promise(&f, &first, &second, PAXOS_MEMORY_LOST);
	with_promise(&f, &second, NULL, PAXOS_MEMORY_LOST);
	with_promise(&f, &second, &first, PAXOS_MEMORY_WHOLE);
	/* The start brought the file up to date: now the older database is found out. */
	rewritten = image_take(&f);
	with_promise(&f, &first, &rewritten, PAXOS_MEMORY_LOST);
	image_release(&first);
	image_release(&second);
	image_release(&rewritten);
	fixture_release(&f);
}

static void store_restart_wait(struct fixture *f, int64_t wait_ns, struct image *ret_image)
{
	struct paxos_write w = {.number = ++f->number, .durable = f->durable};

	w.promise_changed = wait_ns > f->durable.longest_lease_ns;
	w.durable.longest_lease_ns = f->durable.longest_lease_ns = wait_ns;
	store_write(f->store, &w);
	fixture_wait(f);
	*ret_image = image_take(f);
}

/* A lower restart wait reaches the promise file first, so no crash makes it look like a
 * rollback. */
static void restart_wait_is_lowered(void **state)
{
	struct image raised, lowered;
	struct fixture f;

	fixture_init(&f);
	fixture_genesis(&f);
	fixture_open(&f);
	fixture_submit(&f, 1, 1, 1, 0);
	fixture_wait(&f);
	store_restart_wait(&f, 3000000000, &raised);
	store_restart_wait(&f, 400000000, &lowered);
	fixture_close(&f);
	with_promise(&f, &raised, &lowered, PAXOS_MEMORY_WHOLE);
	with_promise(&f, &lowered, &lowered, PAXOS_MEMORY_WHOLE);
	with_promise(&f, &lowered, &raised, PAXOS_MEMORY_LOST);
	image_release(&raised);
	image_release(&lowered);
	fixture_release(&f);
}

static void promise_slots_torn(void **state)
{
	struct image first, second;
	struct fixture f;

	fixture_init(&f);
	two_promises(&f, &first, &second);
	for (size_t slot = 0; slot < 2; slot++) {
		for (size_t at = 0; at < 4096; at += at < 160 ? 1 : 517) {
			second.data[PROMISE][slot * 4096 + at] ^= 16;
			with_promise(&f, &second, &second, PAXOS_MEMORY_WHOLE);
			second.data[PROMISE][slot * 4096 + at] ^= 16;
		}
	}
	second.data[PROMISE][10] ^= 1;
	second.data[PROMISE][4096 + 4095] ^= 1;
	with_promise(&f, &second, &second, PAXOS_MEMORY_LOST);
	second.size[PROMISE] = 0;
	with_promise(&f, &second, &second, PAXOS_MEMORY_LOST);
	image_release(&first);
	image_release(&second);
	fixture_release(&f);
}

static void promise_of_another_incarnation(void **state)
{
	struct store_identity other = identity_make();
	struct image first, second;
	char *trouble = NULL;
	struct fixture f;

	fixture_init(&f);
	two_promises(&f, &first, &second);
	other.incarnation.low++;
	fixture_shell("rm -rf '%s'", f.directory);
	assert_int_equal(store_genesis(f.directory, &other, &trouble), ERROR_OK);
	image_release(&second);
	second = image_take(&f);
	with_promise(&f, &first, &second, PAXOS_MEMORY_LOST);
	image_release(&first);
	image_release(&second);
	fixture_release(&f);
}

/* A store of another replica or cell in the same place; its files are taken from there. */
static struct image image_of_another(struct fixture *f, const struct store_identity *identity)
{
	struct image image;
	char *trouble = NULL;

	fixture_shell("rm -rf '%s'", f->directory);
	assert_int_equal(store_genesis(f->directory, identity, &trouble), ERROR_OK);
	image = image_take(f);
	return image;
}

/* Opens the files of `ours` with one of `other` among them. */
static void with_foreign(struct fixture *f, const struct image *ours, const struct image *other,
			 int file, const char *expected)
{
	struct image mixed = *ours;
	char *trouble = NULL;

	mixed.data[file] = other->data[file];
	mixed.size[file] = other->size[file];
	image_put(f, &mixed);
	assert_int_equal(store_open(f->directory, NULL, &f->store, &trouble),
			 ERROR_INVALID_ARGUMENT);
	assert_non_null(strstr(trouble, expected));
	free(trouble);
	f->store = NULL;
}

/* Somebody put a file of another replica there: whose memory this is, only a person can tell. */
static void files_of_another_replica(void **state)
{
	struct store_identity neighbour = identity_make(), elsewhere = identity_make();
	struct image ours, others[2];
	struct fixture f;

	fixture_init(&f);
	ours = image_of_commits(&f, 3);
	image_release(&ours);
	ours = image_take(&f);
	neighbour.self.n = 3;
	elsewhere.cell_id_low++;
	others[0] = image_of_another(&f, &neighbour);
	others[1] = image_of_another(&f, &elsewhere);
	with_foreign(&f, &ours, &others[0], LOG_DB,
		     "log.db to replica 3, promise to replica 2 of the same cell");
	with_foreign(&f, &ours, &others[0], PROMISE, "promise to replica 3 of the same cell");
	with_foreign(&f, &ours, &others[1], PROMISE, "promise to replica 2 of another cell");
	/* A state of somebody else is as good as none: the log makes another. */
	free(ours.data[STATE_DB]);
	ours.data[STATE_DB] = mem_dup(others[1].data[STATE_DB], others[1].size[STATE_DB]);
	ours.size[STATE_DB] = others[1].size[STATE_DB];
	image_put(&f, &ours);
	assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_WHOLE);
	for (int i = 0; i < 2; i++)
		image_release(&others[i]);
	image_release(&ours);
	fixture_release(&f);
}

/* What a start makes of files that are there, but cut short; the state is gone or whole. */
static void expect_after_cut(struct fixture *f, const struct image *image, int file, size_t size,
			     enum paxos_memory expected, bool anew)
{
	struct image cut = *image;
	char *trouble = NULL;
	struct cell *c = NULL;
	struct slot applied;

	cut.size[file] = size;
	image_put(f, &cut);
	assert_int_equal(fixture_memory(f, NULL), expected);
	if (expected == PAXOS_MEMORY_LOST)
		return;
	image_put(f, &cut);
	assert_int_equal(fixture_try_open(f, NULL), ERROR_OK);
	assert_int_equal(store_load(f->store, &c, &applied, &trouble), ERROR_OK);
	assert_int_equal(store_damage(f->store) != NULL, anew);
	cell_free(c);
	fixture_close(f);
}

static void files_that_are_cut_short(void **state)
{
	struct image image;
	struct fixture f;

	fixture_init(&f);
	image = image_of_commits(&f, 12);
	image_release(&image);
	image = image_take(&f);
	for (int part = 0; part < 4; part++) {
		expect_after_cut(&f, &image, LOG_DB, image.size[LOG_DB] * part / 4,
				 PAXOS_MEMORY_LOST, false);
		expect_after_cut(&f, &image, STATE_DB, image.size[STATE_DB] * part / 4,
				 PAXOS_MEMORY_WHOLE, true);
	}
	/* One of its two slots is enough. */
	expect_after_cut(&f, &image, PROMISE, 4096, PAXOS_MEMORY_WHOLE, false);
	expect_after_cut(&f, &image, PROMISE, 4095, PAXOS_MEMORY_LOST, false);
	image_release(&image);
	fixture_release(&f);
}

/* Beside a log that is lost nothing can be made anew: whoever wants the state alone hears that
 * there is none, and the files stay as they are. */
static void lost_with_a_damaged_state(void **state)
{
	char path[PATH_BYTES], *trouble = NULL;
	struct cell *c = NULL;
	struct slot applied;
	struct image image;
	struct fixture f;

	fixture_init(&f);
	image = image_of_commits(&f, 12);
	for (int gone = 0; gone < 2; gone++) {
		image_put(&f, &image);
		fixture_path(&f, "promise", path);
		assert_int_equal(unlink(path), 0);
		fixture_path(&f, "state.db", path);
		if (gone == 1)
			assert_int_equal(unlink(path), 0);
		else
			file_write(path, image.data[STATE_DB], image.size[STATE_DB] / 2);
		assert_int_equal(fixture_try_open(&f, NULL), ERROR_OK);
		assert_int_equal(store_load(f.store, &c, &applied, &trouble),
				 ERROR_STORAGE_CORRUPT);
		assert_non_null(strstr(trouble, "state.db"));
		assert_int_equal(access(path, F_OK) == 0, gone == 0);
		free(trouble);
		trouble = NULL;
		fixture_close(&f);
	}
	image_release(&image);
	fixture_release(&f);
}

/* The last commit torn: doubtful. The doubt outlives starts and crashes until somebody vets. */
static void doubt_is_remembered(void **state)
{
	struct paxos_recovered r;
	struct image image, again;
	struct fixture f;

	fixture_init(&f);
	image = image_of_commits(&f, 12);
	image.size[LOG_WAL] -= 100;
	image_put(&f, &image);
	assert_int_equal(fixture_memory(&f, &r), PAXOS_MEMORY_DOUBTFUL);
	assert_int_equal(r.newest.n, 11);
	assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_DOUBTFUL);
	fixture_open(&f);
	again = image_take(&f); /* a crash right after the start */
	fixture_close(&f);
	image_put(&f, &again);
	assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_DOUBTFUL);
	fixture_open(&f);
	f.durable.promised = ballot_of(1);
	fixture_submit(&f, 12, 12, 1, 0); /* learnt, without a promise */
	fixture_wait(&f);
	fixture_close(&f);
	assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_DOUBTFUL);
	fixture_open(&f);
	store_vetted(f.store);
	f.number = 0;
	f.persisted = 0;
	fixture_submit(&f, 13, 13, 1, 0);
	fixture_wait(&f);
	fixture_close(&f);
	assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_WHOLE);
	image_release(&image);
	image_release(&again);
	fixture_release(&f);
}

/* Peers prove that the disk went back. Whatever the start had found, and whichever writes share the
 * commit, every later start is UNSURE until the replica is vetted. */
static void proven_loss_is_remembered(void **state)
{
	for (int is_torn = 0; is_torn <= 1; is_torn++) {
		struct paxos_write proof = {.unsure = true};
		struct paxos_recovered r;
		struct image image;
		struct fixture f;

		fixture_init(&f);
		image = image_of_commits(&f, 3);
		image.size[LOG_WAL] -= is_torn ? 100 : 0;
		image_put(&f, &image);
		image_release(&image);
		assert_int_equal(fixture_memory(&f, &r),
				 is_torn ? PAXOS_MEMORY_DOUBTFUL : PAXOS_MEMORY_WHOLE);
		fixture_open(&f);
		f.persisted = 0;
		f.number = proof.number = 1;
		proof.durable = f.durable;
		store_write(f.store, &proof);
		fixture_submit(&f, r.newest.n + 1, r.newest.n + 1, 1, 0);
		fixture_wait(&f);
		fixture_submit(&f, r.newest.n + 2, r.newest.n + 2, 1, 0);
		fixture_wait(&f);
		image = image_take(&f);
		fixture_close(&f);
		assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_UNSURE);
		/* A torn write after the proof does not lower the mark. */
		image.size[LOG_WAL] -= 100;
		image_put(&f, &image);
		image_release(&image);
		for (int start = 0; start < 2; start++)
			assert_int_equal(fixture_memory(&f, &r), PAXOS_MEMORY_UNSURE);
		fixture_open(&f);
		store_vetted(f.store);
		f.number = f.persisted = 0;
		fixture_submit(&f, r.newest.n + 1, r.newest.n + 1, 1, 0);
		fixture_wait(&f);
		fixture_close(&f);
		assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_WHOLE);
		fixture_release(&f);
	}
}

/* ---- what the disk cannot read -------------------------------------------------------------- */

static struct {
	ino_t inode; /* 0: it reads all */
	off_t offset;
	int times; /* so often it fails */
} bad_sector;

/* In place of the C library's, for the store and for SQLite. Under its usual name, which the
 * headers have defined inline, clang would not export it. */
__attribute__((visibility("default"))) ssize_t failing_pread(int fd, void *data, size_t size,
							     off_t offset) __asm__("pread64");

ssize_t failing_pread(int fd, void *data, size_t size, off_t offset)
{
	struct stat st;

	if (bad_sector.inode != 0 && bad_sector.times > 0 && offset <= bad_sector.offset &&
	    bad_sector.offset < offset + (off_t)size && fstat(fd, &st) == 0 &&
	    st.st_ino == bad_sector.inode) {
		bad_sector.times--;
		errno = EIO;
		return -1;
	}
	return syscall(SYS_pread64, fd, data, size, offset);
}

static void spoil_sector(const struct fixture *f, int file, off_t offset, int times)
{
	char path[PATH_BYTES];
	struct stat st;

	fixture_path(f, files[file], path);
	assert_int_equal(stat(path, &st), 0);
	bad_sector.inode = st.st_ino;
	bad_sector.offset = offset;
	bad_sector.times = times;
}

/* A sector that the disk cannot read any more is damage like any other: the replica comes up, and
 * says what it lost. Where it stands does not matter. */
static void unreadable_sectors_are_damage(void **state)
{
	static const struct {
		int file;
		off_t offset;
		enum paxos_memory memory;
	} rows[] = {
		{LOG_DB, 0, PAXOS_MEMORY_LOST},       {LOG_DB, 9000, PAXOS_MEMORY_LOST},
		{LOG_WAL, 100, PAXOS_MEMORY_LOST},    {STATE_DB, 0, PAXOS_MEMORY_WHOLE},
		{STATE_DB, 9000, PAXOS_MEMORY_WHOLE}, {STATE_WAL, 100, PAXOS_MEMORY_WHOLE},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		bool in_wal = rows[i].file == LOG_WAL || rows[i].file == STATE_WAL;
		struct paxos_recovered r;
		struct cell *c = NULL;
		char *trouble = NULL;
		struct image image;
		struct slot applied;
		struct fixture f;

		fixture_init(&f);
		fixture_genesis(&f);
		assert_int_equal(fixture_try_open(&f, NULL), ERROR_OK);
		assert_int_equal(store_load(f.store, &c, &applied, &trouble), ERROR_OK);
		fixture_start(&f);
		fixture_submit(&f, 1, 12, 1, 4000);
		assert_true(store_save_state(f.store, c, (struct slot){5}));
		WAIT_FOR(&f, f.state_persisted.n == 5);
		image = image_take(&f);
		fixture_close(&f);
		if (in_wal)
			image_put(&f, &image);
		spoil_sector(&f, rows[i].file, rows[i].offset, INT_MAX);
		assert_int_equal(fixture_try_open(&f, NULL), ERROR_OK);
		assert_int_equal(store_recover(f.store, &r, &trouble), ERROR_OK);
		assert_int_equal(r.memory, rows[i].memory);
		free(trouble);
		trouble = NULL;
		for (uint32_t k = 0; k < r.tail_count; k++)
			value_unref(r.tail[k].value);
		free(r.tail);
		cell_free(c);
		c = NULL;
		if (r.memory == PAXOS_MEMORY_WHOLE) {
			assert_int_equal(store_load(f.store, &c, &applied, &trouble), ERROR_OK);
			assert_int_equal(applied.n, 0); /* made anew; the log has the rest */
			assert_non_null(store_damage(f.store));
			cell_free(c);
		}
		bad_sector.inode = 0;
		image_release(&image);
		fixture_release(&f);
	}
}

/* Of a write-ahead log, which nothing but its own reader tells from damage. */
static void read_that_fails_once_is_no_damage(void **state)
{
	struct fixture f;
	struct image image;

	fixture_init(&f);
	image = image_of_commits(&f, 12);
	image_put(&f, &image);
	spoil_sector(&f, LOG_WAL, 9000, 1);
	assert_int_equal(fixture_memory(&f, NULL), PAXOS_MEMORY_WHOLE);
	assert_int_equal(bad_sector.times, 0);
	bad_sector.inode = 0;
	image_release(&image);
	fixture_release(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(crash_is_whole),
		cmocka_unit_test(flipped_wal_loses_memory),
		cmocka_unit_test(flipped_main_file_is_found),
		cmocka_unit_test(damage_that_a_writer_finds),
		cmocka_unit_test(files_that_are_cut_short),
		cmocka_unit_test(tampered_rows_lose_memory),
		cmocka_unit_test(lost_store_reports_nothing),
		cmocka_unit_test(promise_file_against_database),
		cmocka_unit_test(restart_wait_is_lowered),
		cmocka_unit_test(promise_slots_torn),
		cmocka_unit_test(promise_of_another_incarnation),
		cmocka_unit_test(files_of_another_replica),
		cmocka_unit_test(lost_with_a_damaged_state),
		cmocka_unit_test(doubt_is_remembered),
		cmocka_unit_test(proven_loss_is_remembered),
		cmocka_unit_test(unreadable_sectors_are_damage),
		cmocka_unit_test(read_that_fails_once_is_no_damage),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
