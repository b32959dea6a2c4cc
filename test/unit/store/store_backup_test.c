/* A backup is one state of a store that runs, and any changed byte of it is noticed; a new cell
 * begins with it on every replica. */
#include "store_snapshot_fixture.h"

#include "store/successor.h"

#define TAKEN_UNIX_MS 1800000012345

struct made {
	char path[PATH_BYTES + 16];
	uint8_t *bytes; /* owned */
	size_t size;
};

static void put(const char *path, const uint8_t *bytes, size_t size)
{
	int fd = open(path, O_CREAT | O_WRONLY | O_TRUNC | O_CLOEXEC, 0600);

	assert_true(fd >= 0);
	assert_int_equal(write(fd, bytes, size), size);
	close(fd);
}

/* A backup of the store as it is, in a file, piece by piece. */
static struct made make_backup(struct fixture *f)
{
	struct store_backup *b = NULL;
	char *trouble = NULL;
	struct buffer all;
	struct made m;

	snprintf(m.path, sizeof(m.path), "%s/file", f->root);
	buffer_init(&all, (size_t)4 << 20);
	assert_int_equal(store_backup_make(f->store, TAKEN_UNIX_MS, &b, &trouble), ERROR_OK);
	while (all.size < store_backup_bytes(b))
		assert_int_equal(store_backup_read(b, all.size, 7777, &all), ERROR_OK);
	assert_int_equal(store_backup_read(b, all.size + 1, 1, &all), ERROR_INVALID_ARGUMENT);
	store_backup_free(b);
	m.size = all.size;
	m.bytes = mem_dup(all.data, all.size);
	buffer_release(&all);
	put(m.path, m.bytes, m.size);
	return m;
}

static void backup_is_the_state(void **state)
{
	struct backup_about about;
	struct fixture f;
	struct cell *c = make_sender(&f, identity_of_sender()), *loaded = NULL;
	struct made m = make_backup(&f);
	char *trouble = NULL;

	assert_int_equal(backup_load(m.path, &about, &loaded, &trouble), ERROR_OK);
	assert_string_equal(about.cell_name, "local");
	assert_int_equal(about.replica.n, 1);
	assert_int_equal(about.slot.n, SNAPSHOT_SLOT);
	assert_int_equal(about.revision.n, cell_meta(c)->revision.n);
	assert_int_equal(about.taken_unix_ms, TAKEN_UNIX_MS);
	assert_int_equal(about.state_bytes + BACKUP_SEAL_BYTES, m.size);
	assert_int_equal(cell_digest(loaded).high, cell_digest(c).high);
	assert_int_equal(cell_digest(loaded).low, cell_digest(c).low);
	cell_free(loaded);
	cell_free(c);
	free(m.bytes);
	fixture_release(&f);
}

static void expect_refused(const struct made *m, enum error expected)
{
	struct backup_about about;
	char *trouble = NULL;

	assert_int_equal(backup_verify(m->path, &about, &trouble), expected);
	assert_non_null(trouble);
	free(trouble);
}

static void every_changed_byte_is_noticed(void **state)
{
	struct fixture f;
	struct cell *c = make_sender(&f, identity_of_sender());
	struct made m = make_backup(&f);
	size_t at = 0;
	int fd = open(m.path, O_RDWR | O_CLOEXEC);

	/* Each of the end, and of the rest one in each stretch. */
	while (at < m.size) {
		uint8_t changed = m.bytes[at] ^ (uint8_t)(1 << at % 8);

		assert_int_equal(pwrite(fd, &changed, 1, (off_t)at), 1);
		expect_refused(&m, ERROR_STORAGE_CORRUPT);
		assert_int_equal(pwrite(fd, &m.bytes[at], 1, (off_t)at), 1);
		at += at + BACKUP_SEAL_BYTES >= m.size ? 1 : 211;
		if (at < m.size && m.size - at < 211 && m.size - at > BACKUP_SEAL_BYTES)
			at = m.size - BACKUP_SEAL_BYTES;
	}
	close(fd);
	cell_free(c);
	free(m.bytes);
	fixture_release(&f);
}

static void other_lengths_are_refused(void **state)
{
	struct fixture f;
	struct cell *c = make_sender(&f, identity_of_sender());
	struct made m = make_backup(&f);
	const size_t lengths[] = {
		0, 1, 511, 512, 4096, m.size / 2, m.size - 512, m.size - 1,
	};
	struct backup_about about;
	char *trouble = NULL;
	uint8_t *longer = mem_zalloc(m.size + 4096);

	for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
		put(m.path, m.bytes, lengths[i]);
		expect_refused(&m, ERROR_STORAGE_CORRUPT);
	}
	memcpy(longer, m.bytes, m.size);
	put(m.path, longer, m.size + 1);
	expect_refused(&m, ERROR_STORAGE_CORRUPT);
	put(m.path, longer, m.size + 4096);
	expect_refused(&m, ERROR_STORAGE_CORRUPT);
	/* The end alone, at the end of something else. */
	memset(longer, 'x', m.size - BACKUP_SEAL_BYTES);
	put(m.path, longer, m.size);
	expect_refused(&m, ERROR_STORAGE_CORRUPT);
	put(m.path, m.bytes, m.size);
	assert_int_equal(backup_verify(m.path, &about, &trouble), ERROR_OK);
	unlink(m.path);
	expect_refused(&m, ERROR_NOT_FOUND);
	free(longer);
	cell_free(c);
	free(m.bytes);
	fixture_release(&f);
}

/* The identity of replica `n` of another cell. */
static struct store_identity new_identity(uint32_t n)
{
	struct store_identity identity = identity_make();

	identity.cell_id_high = 5;
	identity.cell_id_low = 6;
	identity.self = identity.members[n].replica;
	identity.incarnation = identity.members[n].incarnation;
	return identity;
}

/* Its log begins behind the state: who joins with an empty one must fetch the state. */
static void check_replica(struct fixture *f, const struct cell *expected)
{
	struct paxos_recovered recovered;
	struct digest digest = cell_digest(expected);
	struct cell *c;

	assert_int_equal(fixture_memory(f, &recovered), PAXOS_MEMORY_WHOLE);
	assert_int_equal(recovered.durable.chosen.n, 1);
	assert_int_equal(recovered.durable.trimmed.n, 1);
	assert_int_equal(recovered.newest.n, 1);
	assert_int_equal(fixture_try_open(f, NULL), ERROR_OK);
	c = load(f, 1);
	assert_int_equal(cell_digest(c).high, digest.high);
	assert_int_equal(cell_digest(c).low, digest.low);
	cell_free(c);
	/* It works on from there. */
	f->number = f->persisted = 0;
	f->durable = (struct paxos_durable){.chosen = {1}, .trimmed = {1}};
	fixture_start(f);
	fixture_submit(f, 2, 20, 3, 0);
	fixture_wait(f);
	fixture_close(f);
	assert_int_equal(fixture_memory(f, &recovered), PAXOS_MEMORY_WHOLE);
	assert_int_equal(recovered.newest.n, 20);
}

static void new_cell_begins_with_the_state(void **state)
{
	struct store_identity identity = new_identity(0);
	struct cell_genesis genesis = {
		.cell_id_high = identity.cell_id_high,
		.cell_id_low = identity.cell_id_low,
		.name = bytes_of_text("local"),
	};
	struct fixture f, one;
	struct cell *c = make_sender(&f, identity_of_sender());
	char *trouble = NULL;

	cell_become_successor(c, &genesis, (struct revision){UINT64_C(1) << 50}, (struct epoch){9});
	for (uint32_t i = 0; i < 3; i++) {
		identity = new_identity(i);
		fixture_init(&one);
		assert_int_equal(store_genesis_from(one.directory, &identity, c, NULL, &trouble),
				 ERROR_OK);
		check_replica(&one, c);
		assert_int_equal(store_genesis_from(one.directory, &identity, c, NULL, &trouble),
				 ERROR_EXISTS);
		free(trouble);
		trouble = NULL;
		store_genesis_undo(one.directory);
		assert_int_not_equal(access(one.directory, F_OK), 0);
		fixture_release(&one);
	}
	cell_free(c);
	fixture_release(&f);
}

/* Changes one byte of a file's contents, wherever the state has them. */
static void damage_state(const struct fixture *f)
{
	static const char *const files[] = {"state.db", "state.db-wal"};
	int found = 0;

	for (int i = 0; i < 2; i++) {
		char path[PATH_BYTES], sought[64];
		uint8_t *data, *at;
		size_t size;

		memset(sought, 'a' + 7, sizeof(sought));
		fixture_path(f, files[i], path);
		data = file_read(path, &size);
		at = memmem(data, size, sought, sizeof(sought));
		if (at != NULL) {
			at[5] ^= 1;
			file_write(path, data, size);
			found++;
		}
		free(data);
	}
	assert_true(found > 0);
}

/* A backup by the clock takes the place of an older one: of a state with a damaged row, which no
 * restore would take, there is none. */
static void damaged_state_makes_no_backup(void **state)
{
	struct fixture f;
	struct cell *c = make_sender(&f, identity_of_sender());
	struct store_backup *b = NULL;
	char *trouble = NULL;

	damage_state(&f);
	assert_int_equal(store_backup_make(f.store, TAKEN_UNIX_MS, &b, &trouble),
			 ERROR_STORAGE_CORRUPT);
	assert_non_null(strstr(trouble, "wrong checksum"));
	free(trouble);
	assert_false(there(&f, "backup.tmp"));
	cell_free(c);
	fixture_release(&f);
}

static void stretched_leases_need_a_longer_wait(void **state)
{
	const struct entry raise = {.kind = ENTRY_LEASE_RAISE,
				    .lease_raise.lease_ns = CELL_SESSION_LEASE_MAX_NS};
	struct cell *c = cell_new(&(struct cell_genesis){.name = bytes_of_text("local")});
	struct outcome outcome;
	char *warning;

	assert_null(successor_wait_warning(c, 27000));
	cell_apply(c, &raise, &outcome);
	warning = successor_wait_warning(c, 27000);
	assert_non_null(warning);
	assert_non_null(strstr(warning, "stretched"));
	assert_non_null(strstr(warning, "--lock-wait 75s"));
	assert_null(successor_wait_warning(c, 75000));
	free(warning);
	cell_free(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(backup_is_the_state),
		cmocka_unit_test(every_changed_byte_is_noticed),
		cmocka_unit_test(other_lengths_are_refused),
		cmocka_unit_test(new_cell_begins_with_the_state),
		cmocka_unit_test(damaged_state_makes_no_backup),
		cmocka_unit_test(stretched_leases_need_a_longer_wait),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
