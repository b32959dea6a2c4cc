/*
 * A backup of any content. One that is accepted is a sound cell, and its end tells of just that
 * cell; what is whole is accepted.
 *
 *   choice byte: 1 the rest is the whole state (else patches), 2 checksums of rows are mended,
 *   4 the end is the input's too, 8 the file has no end
 */
#include "store_help.h"

#include "store/backup/backup.h"

static struct buffer template_file; /* owned */
static struct state_mark mark;

static void prepare(void)
{
	if (fuzz_root[0] != '\0')
		return;
	fuzz_root_make();
	template_file = state_template(1, TEMPLATE_SLOT, &mark);
}

/* The end that fits the state. */
static void put_seal(struct buffer *file)
{
	struct backup_about about = {
		.cell_name = "local",
		.cell_id_high = 1,
		.cell_id_low = 2,
		.replica = {1},
		.slot = mark.slot,
		.revision = mark.revision,
		.taken_unix_ms = 1700000000000,
		.state_bytes = file->size,
	};
	char *path = store_path(fuzz_root, "state");
	uint8_t *seal;
	bool readable;
	int fd;

	file_put(fuzz_root, "state", buffer_view(file));
	fd = open(path, O_RDONLY | O_CLOEXEC);
	readable = image_checksum(fd, file->size, &about.state_checksum);
	CHECK(fd >= 0 && readable);
	close(fd);
	free(path);
	seal = buffer_extend(file, BACKUP_SEAL_BYTES);
	CHECK(seal != NULL);
	seal_encode(&about, seal);
}

static void check_seal(const struct buffer *file)
{
	uint8_t again[BACKUP_SEAL_BYTES];
	struct backup_about about;

	if (file->size < sizeof(again) ||
	    seal_decode(file->data + file->size - sizeof(again), &about) != ERROR_OK)
		return;
	seal_encode(&about, again);
	CHECK(memcmp(file->data + file->size - sizeof(again), again, sizeof(again)) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct feed f = {data, size};
	uint8_t choice = feed_byte(&f);
	struct store_identity identity = identity_of(1);
	bool untouched = choice == 0 && f.left == 0;
	struct bytes end = choice & 4 ? feed_bytes(&f, BACKUP_SEAL_BYTES) : BYTES_NONE;
	struct backup_about about;
	struct buffer file;
	struct cell *c = NULL;
	char *trouble = NULL, *path;
	enum error e;

	prepare();
	file = patched(&template_file, &f, choice & 1);
	file.max_size += BACKUP_SEAL_BYTES;
	if (choice & 2)
		mend(&file, &identity);
	if (choice & 4)
		CHECK(buffer_append(&file, end));
	else if ((choice & 8) == 0)
		put_seal(&file);
	check_seal(&file);
	file_put(fuzz_root, "backup", buffer_view(&file));
	path = store_path(fuzz_root, "backup");
	e = backup_load(path, &about, &c, &trouble);
	CHECK((e == ERROR_OK) == (trouble == NULL));
	CHECK(e == ERROR_OK || !untouched);
	if (e == ERROR_OK) {
		CHECK(about.revision.n == cell_meta(c)->revision.n);
		check_cell(c);
	}
	cell_free(c);
	free(trouble);
	free(path);
	buffer_release(&file);
	return 0;
}
