#include "blank/host_restore.h"

#include <stdlib.h>
#include <string.h>

#include "admin/cell_init.h"
#include "base/check.h"

static enum error load(const char *directory, const char *file, uint64_t digest,
		       struct cell **ret_cell, char **ret_trouble)
{
	char *path = mem_format("%s/%s", directory, file);
	struct backup_about about;
	struct cell *c = NULL;
	enum error e = backup_load(path, &about, &c, ret_trouble);

	if (e == ERROR_OK && about.digest != digest) {
		*ret_trouble = mem_format("%s is not the backup that the command announced", path);
		e = ERROR_STORAGE_CORRUPT;
		cell_free(c);
	}
	if (e == ERROR_OK)
		*ret_cell = c;
	free(path);
	return e;
}

static enum error check_backup(const char *directory, const char *file, const char *cell,
			       const struct request *r, char **ret_warning, char **ret_trouble)
{
	const struct wire_plan *p = &r->init_cell.plan;
	const struct cell_meta *meta;
	struct cell *c = NULL;
	char *why = NULL;
	const enum error e = load(directory, file, p->backup_digest, &c, &why);

	if (e != ERROR_OK) {
		*ret_trouble = mem_format("the uploaded backup cannot be restored: %s. Check the "
					  "original with `chubbyd verify`, or use another backup",
					  why);
		free(why);
		return e;
	}
	meta = cell_meta(c);
	if (!r->init_cell.rename && !bytes_equal(meta->name, bytes_of_text(cell)))
		why = mem_format(
			"the backup is from the cell %.*s, but this replica has the "
			"setting new-cell = %s: to restore it under that name, add --rename",
			(int)meta->name.size, (const char *)meta->name.data, cell);
	else
		why = successor_check(c, p->created_unix_ms, p->tokens_above);
	if (why == NULL)
		*ret_warning = successor_wait_warning(c, p->has_lock_wait
								 ? p->lock_wait_ms
								 : CELL_PLAN_LOCK_WAIT_DEFAULT_MS);
	cell_free(c);
	if (why == NULL)
		return ERROR_OK;
	*ret_trouble = why;
	return ERROR_INVALID_ARGUMENT;
}

static bool is_same_upload(const struct upload *u, const struct request *r)
{
	return u->digest == r->init_cell.plan.backup_digest &&
	       u->total_bytes == r->init_cell.total_bytes;
}

bool upload_continues(const struct upload *u, const struct request *r)
{
	return r->init_cell.step == WIRE_INIT_STAGE && is_same_upload(u, r) &&
	       u->received_bytes > 0 && r->init_cell.offset == u->received_bytes &&
	       r->init_cell.data.size < u->total_bytes - u->received_bytes;
}

static void upload_end(struct upload *u, const char *directory)
{
	staging_discard_upload(directory);
	*u = (struct upload){0};
}

enum error upload_append(struct upload *u, const char *directory, struct bytes piece,
			 char **ret_trouble)
{
	const enum error e = staging_write(directory, u->received_bytes, piece, ret_trouble);

	if (e == ERROR_OK)
		u->received_bytes += piece.size;
	else
		upload_end(u, directory);
	return e;
}

enum error upload_stage(struct upload *u, struct blank_disk *d, const char *cell,
			const struct request *r, char **ret_warning, char **ret_trouble)
{
	const uint64_t digest = r->init_cell.plan.backup_digest, total = r->init_cell.total_bytes;
	enum error e;

	if (d->state.staged_digest == digest)
		return check_backup(d->directory, STAGING_BACKUP, cell, r, ret_warning,
				    ret_trouble);
	if (total > CELL_PLAN_BACKUP_MAX_BYTES || r->init_cell.offset >= total ||
	    r->init_cell.data.size > total - r->init_cell.offset) {
		*ret_trouble = mem_format("the backup exceeds its announced size, or the limit of "
					  "%u GiB",
					  (unsigned)(CELL_PLAN_BACKUP_MAX_BYTES >> 30));
		return ERROR_INVALID_ARGUMENT;
	}
	if (!is_same_upload(u, r))
		*u = (struct upload){.digest = digest, .total_bytes = total};
	if (r->init_cell.offset != u->received_bytes)
		return ERROR_OK;
	e = upload_append(u, d->directory, r->init_cell.data, ret_trouble);
	if (e != ERROR_OK || u->received_bytes < total)
		return e;
	e = check_backup(d->directory, STAGING_UPLOAD, cell, r, ret_warning, ret_trouble);
	if (e == ERROR_OK)
		e = staging_commit(d->directory, ret_trouble);
	if (e == ERROR_OK)
		d->state.staged_digest = digest;
	upload_end(u, d->directory);
	return e;
}

enum error restore_staged(const struct blank_disk *d, const struct store_identity *identity,
			  char **ret_trouble)
{
	const struct cell_plan *p = &d->state.plan;
	struct cell *c = NULL;
	char *why = NULL;
	enum error e = load(d->directory, STAGING_BACKUP, p->backup_digest, &c, &why);

	if (e != ERROR_OK) {
		*ret_trouble = mem_format("%s. Copy the backup to that path. If the restored cell "
					  "has a quorum, you can instead delete %s/" CELL_INIT_FILE
					  " and let this replica rejoin",
					  why, d->directory);
		free(why);
		return e;
	}
	*ret_trouble = successor_begin(c, identity, p->tokens_above, p->lock_wait_ms);
	e = *ret_trouble != NULL ? ERROR_INVALID_ARGUMENT
				 : staging_genesis(d->directory, identity, c, ret_trouble);
	cell_free(c);
	return e;
}
