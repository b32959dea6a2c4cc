/* What the commands for one node share. */
#include "files.h"

#include <inttypes.h>

int with_handle_in(const struct cli *c, struct chubby *cell, const char *path, int flags,
		   const void *context, node_work *work)
{
	struct chubby_error e;
	struct chubby_handle *h;
	int status;

	do {
		if (chubby_open(cell, path, flags, NULL, 0, &h, NULL, &e) == CHUBBY_OK)
			status = work(c, h, context);
		else
			status = failure_at(&e, path, flags);
	} while (status == STATUS_REMOVED);
	return status;
}

int with_handle(const struct cli *c, const char *path, int flags, const void *context,
		node_work *work)
{
	struct chubby *cell;
	int status = cell_connect(c, &cell);

	if (status != 0)
		return status;
	status = with_handle_in(c, cell, path, flags, context, work);
	chubby_disconnect(cell);
	return status;
}

int node_refused(const struct chubby_error *e)
{
	return e->code == CHUBBY_HANDLE_STALE ? STATUS_REMOVED : failure(e);
}

const char *kind_name(const struct chubby_stat *s)
{
	return s->kind == CHUBBY_DIR ? "directory" : s->kind == CHUBBY_ZNODE ? "znode" : "file";
}

json_t *json_of_stat(const struct chubby_stat *s)
{
	char checksum[24];

	snprintf(checksum, sizeof(checksum), "%016" PRIx64, s->checksum);
	return json_pack("{s:s, s:b, s:I, s:I, s:I, s:I, s:s, s:I, s:I, s:s, s:I, s:I, s:I, s:I}",
			 "kind", kind_name(s), "ephemeral", s->ephemeral, "instance",
			 (json_int_t)s->instance, "contents_generation",
			 (json_int_t)s->contents_generation, "lock_generation",
			 (json_int_t)s->lock_generation, "acl_generation",
			 (json_int_t)s->acl_generation, "checksum", checksum, "size_bytes",
			 (json_int_t)s->size_bytes, "child_count", (json_int_t)s->child_count,
			 "lock_mode", mode_name((enum wire_lock_mode)s->lock_mode), "lock_holders",
			 (json_int_t)s->lock_holders, "lock_waiters", (json_int_t)s->lock_waiters,
			 "created_unix_ms", (json_int_t)s->created_unix_ms, "modified_unix_ms",
			 (json_int_t)s->modified_unix_ms);
}
