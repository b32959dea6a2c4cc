#include "blank/host_backups.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/utf8.h"
#include "store/store.h"
#include "admin/replicas/cell_plan.h"

static int is_backup_name(const struct dirent *entry)
{
	return fnmatch("*.backup", entry->d_name, 0) == 0;
}

/* Only the name can tell which cell wrote a file whose seal is unreadable. */
static bool is_named_for(const char *cell, const char *name)
{
	return strncmp(name, cell, strlen(cell)) == 0 &&
	       fnmatch("-[0-9]*", name + strlen(cell), 0) == 0;
}

static struct wire_stored_backup summary_of(const struct backup_about *about)
{
	return (struct wire_stored_backup){.digest = about->digest,
					   .total_bytes = about->state_bytes + BACKUP_SEAL_BYTES,
					   .revision = about->revision.n,
					   .taken_unix_ms = about->taken_unix_ms};
}

/* Returns whether the file is a backup of the cell. */
static bool examine(struct stored_backups *s, const char *name, bool verifies)
{
	char *path = mem_format("%s/%s", s->directory, name), *trouble = NULL;
	struct backup_about about = {0};
	const bool is_sealed = backup_peek(path, &about);
	const bool is_ours = is_sealed ? strcmp(about.cell_name, s->cell) == 0
				       : is_named_for(s->cell, name);
	const struct wire_stored_backup found = summary_of(&about);

	/* An unsealed file is verified too, for the message that describes its damage. */
	if (verifies && is_ours && (!is_sealed || stored_backup_is_newer(&found, &s->latest)) &&
	    backup_verify(path, &about, &trouble) == ERROR_OK && is_sealed) {
		s->latest = found;
		snprintf(s->latest_path, sizeof(s->latest_path), "%s", path);
	}
	if (trouble != NULL && s->warning[0] == '\0')
		snprintf(s->warning, sizeof(s->warning), "%s", trouble);
	free(trouble);
	free(path);
	return is_ours;
}

/* The latest backup may be that of an empty cell, which was created by mistake after the loss. */
static void warn_of_other_cell(struct stored_backups *s, struct dirent **entries, int count)
{
	const size_t used = strlen(s->warning);
	struct backup_about latest, about;
	int64_t newest_unix_ms = INT64_MIN;

	if (s->latest.digest == 0 || !backup_peek(s->latest_path, &latest))
		return;
	for (int i = 0; i < count; i++) {
		char *path = mem_format("%s/%s", s->directory, entries[i]->d_name);

		if (backup_peek(path, &about) && strcmp(about.cell_name, s->cell) == 0 &&
		    (about.cell_id_high != latest.cell_id_high ||
		     about.cell_id_low != latest.cell_id_low) &&
		    about.taken_unix_ms > newest_unix_ms) {
			newest_unix_ms = about.taken_unix_ms;
			snprintf(s->warning + used, sizeof(s->warning) - used,
				 "%sthe cell was created or restored more than once. If the "
				 "restored data is not what you expect, restore %s instead",
				 used > 0 ? "; " : "", path);
		}
		free(path);
	}
}

bool stored_backups_scan(struct stored_backups *s, bool verifies)
{
	struct dirent **entries = NULL;
	bool has_backups;
	int count;

	s->warning[0] = '\0';
	if (verifies)
		s->latest = (struct wire_stored_backup){0};
	if (s->directory == NULL)
		return false;
	count = scandir(s->directory, &entries, is_backup_name, alphasort);
	has_backups = count < 0 && errno != ENOENT && errno != ENOTDIR;
	if (has_backups)
		snprintf(s->warning, sizeof(s->warning),
			 "cannot read %s, which may have backups: %s", s->directory,
			 strerror(errno));
	/* Names contain the time, so in reverse order usually only one file must be verified. */
	for (int i = count - 1; i >= 0; i--)
		has_backups |= examine(s, entries[i]->d_name, verifies);
	if (verifies)
		warn_of_other_cell(s, entries, count);
	for (int i = 0; i < count; i++)
		free(entries[i]);
	free(entries);
	s->warning[utf8_make_printable(s->warning, strlen(s->warning))] = '\0';
	return has_backups;
}

enum error stored_backups_read(struct stored_backups *s, uint64_t digest, uint64_t offset,
			       uint8_t room[WIRE_CONTENTS_MAX_BYTES], struct bytes *ret_piece,
			       char **ret_trouble)
{
	ssize_t size;
	int fd;

	/* The replica may have restarted since it offered the backup. */
	if (s->latest.digest != digest)
		stored_backups_scan(s, true);
	if (s->latest.digest != digest || offset >= s->latest.total_bytes) {
		*ret_trouble = mem_strdup("the backup directory has changed: repeat the command");
		return ERROR_NOT_FOUND;
	}
	fd = open(s->latest_path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	size = fd >= 0 ? pread(fd, room, WIRE_CONTENTS_MAX_BYTES, (off_t)offset) : -1;
	if (size > 0)
		*ret_piece = (struct bytes){room, (size_t)size};
	else
		*ret_trouble = mem_format("cannot read %s: %s", s->latest_path,
					  size < 0 ? strerror(errno) : "the file was truncated");
	if (fd >= 0)
		close(fd);
	return size > 0 ? ERROR_OK : ERROR_STORAGE_IO;
}
