/*
 * The end of a backup, as lines of text:
 *
 *   chubby backup 1
 *   cell local
 *   cell-id 1122334455667788 99aabbccddeeff00
 *   replica 2
 *   slot 900
 *   revision 1804
 *   taken-unix-ms 1800000000000
 *   state-bytes 1048576
 *   state-checksum 0123456789abcdef
 *   (blanks)
 *   seal fedcba9876543210
 *
 * `seal` is the checksum of the lines before it, and through them of all bytes of the file: it is
 * the file's digest. A seal is accepted only if it is, byte for byte, what we would write: so no
 * byte of it can change unnoticed.
 */
#include "store/backup/backup.h"

#include "wire/path.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define FIRST_LINE "chubby backup "
#define FORMAT 1
#define LAST_LINE_BYTES 22u /* "seal ", 16 digits and the end of the line */
#define SEALED_BYTES (BACKUP_SEAL_BYTES - LAST_LINE_BYTES)

static uint64_t last_line(const char *sealed, char ret_line[LAST_LINE_BYTES + 1])
{
	uint64_t seal = bytes_hash((struct bytes){(const uint8_t *)sealed, SEALED_BYTES});
	int size = snprintf(ret_line, LAST_LINE_BYTES + 1, "seal %016" PRIx64 "\n", seal);

	CHECK(size == LAST_LINE_BYTES);
	return seal;
}

uint64_t seal_encode(const struct backup_about *about, uint8_t ret_seal[BACKUP_SEAL_BYTES])
{
	char text[BACKUP_SEAL_BYTES + 1];
	uint64_t digest;
	int size = snprintf(text, sizeof(text),
			    FIRST_LINE "%d\ncell %.63s\ncell-id %016" PRIx64 " %016" PRIx64
				       "\nreplica %" PRIu32 "\nslot %" PRIu64 "\nrevision %" PRIu64
				       "\ntaken-unix-ms %" PRId64 "\nstate-bytes %" PRIu64
				       "\nstate-checksum %016" PRIx64 "\n",
			    FORMAT, about->cell_name, about->cell_id_high, about->cell_id_low,
			    about->replica.n, about->slot.n, about->revision.n,
			    about->taken_unix_ms, about->state_bytes, about->state_checksum);

	CHECK(size > 0 && (size_t)size < SEALED_BYTES);
	memset(text + size, ' ', SEALED_BYTES - (size_t)size);
	text[SEALED_BYTES - 1] = '\n';
	digest = last_line(text, text + SEALED_BYTES);
	memcpy(ret_seal, text, BACKUP_SEAL_BYTES);
	return digest;
}

/* Returns the number behind `key`, which it looks for from *at on. Text that is no number is
 * noticed when the seal is encoded again and compared. */
static uint64_t take(const char **at, const char *key, int base)
{
	const char *found = strstr(*at, key);
	char *end;
	uint64_t n;

	if (found == NULL)
		return 0;
	n = strtoull(found + strlen(key), &end, base);
	*at = end;
	return n;
}

static void take_name(const char **at, char *ret_name)
{
	const char *found = strstr(*at, "\ncell ");
	size_t size;

	if (found == NULL)
		return;
	found += strlen("\ncell ");
	size = strcspn(found, "\n");
	if (size > PATH_CELL_MAX_BYTES)
		size = PATH_CELL_MAX_BYTES;
	memcpy(ret_name, found, size);
	*at = found + size;
}

enum error seal_decode(const uint8_t seal[BACKUP_SEAL_BYTES], struct backup_about *ret_about)
{
	struct backup_about about = {0};
	uint8_t again[BACKUP_SEAL_BYTES];
	char text[BACKUP_SEAL_BYTES + 1], last[LAST_LINE_BYTES + 1];
	const char *at = text;

	memcpy(text, seal, BACKUP_SEAL_BYTES);
	text[BACKUP_SEAL_BYTES] = '\0';
	/* Check first the line that later formats have too, in the same place. */
	(void)last_line(text, last);
	if (strncmp(text, FIRST_LINE, strlen(FIRST_LINE)) != 0 ||
	    memcmp(text + SEALED_BYTES, last, LAST_LINE_BYTES) != 0)
		return ERROR_STORAGE_CORRUPT;
	if (take(&at, FIRST_LINE, 10) > FORMAT)
		return ERROR_STORAGE_VERSION;
	take_name(&at, about.cell_name);
	about.cell_id_high = take(&at, "\ncell-id ", 16);
	about.cell_id_low = take(&at, " ", 16);
	about.replica.n = (uint32_t)take(&at, "\nreplica ", 10);
	about.slot.n = take(&at, "\nslot ", 10);
	about.revision.n = take(&at, "\nrevision ", 10);
	about.taken_unix_ms = (int64_t)take(&at, "\ntaken-unix-ms ", 10);
	about.state_bytes = take(&at, "\nstate-bytes ", 10);
	about.state_checksum = take(&at, "\nstate-checksum ", 16);
	about.digest = seal_encode(&about, again);
	if (memcmp(seal, again, BACKUP_SEAL_BYTES) != 0 ||
	    !path_cell_name_valid(bytes_of_text(about.cell_name)))
		return ERROR_STORAGE_CORRUPT;
	*ret_about = about;
	return ERROR_OK;
}
