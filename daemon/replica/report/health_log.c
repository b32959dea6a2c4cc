/* Logs a hung disk and a cell that is not committing: once at the start, and once at the end. */
#include "replica/replica_internal.h"

static void log_disk(struct health_log *logged, const struct disk_watch *w)
{
	if (w->hung && !logged->disk_hung)
		log_warning("the disk of this replica hangs: a write has waited for %lld s",
			    (long long)(w->write_ns / NS_PER_S));
	else if (!w->hung && logged->disk_hung)
		log_info("the disk of this replica no longer hangs");
	logged->disk_hung = w->hung;
}

/* A missing quorum is left to master_changes.c, since the cell may work without this replica. */
static void log_progress(struct health_log *logged, const struct diagnosis *d, bool has_master)
{
	if (!logged->not_committing && d->cause != WIRE_STALL_NONE &&
	    d->cause != WIRE_STALL_NO_QUORUM) {
		log_warning("the cell is not committing: %s", d->message);
		logged->not_committing = true;
	} else if (logged->not_committing && d->cause == WIRE_STALL_NONE && has_master) {
		log_info("the cell is committing again");
		logged->not_committing = false;
	}
}

void replica_log_health(struct replica *r)
{
	const struct request question = {.kind = MESSAGE_STATUS};
	struct engine_status status;

	log_disk(&r->slow.health_log, &r->slow.disk_watch);
	if (!engine_takes_part(r->engine))
		return;
	engine_status(r->engine, replica_time(), &question, &status);
	log_progress(&r->slow.health_log, &status.diagnosis, status.reply.status.master.n != 0);
}
