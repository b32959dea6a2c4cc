/*
 * Gives each session of a connection its session file, by which `chubby reap` detects a crash. A
 * new session renews its lease immediately, but sends calls only when the wait for its file is over.
 */
#include "driver/driver.h"

#include <inttypes.h>
#include <stdio.h>

static void file_done(void *cell)
{
	library_thread_notify(cell);
}

void liveness_init(struct chubby *cell)
{
	session_files_init(&cell->files, file_done, cell);
}

void liveness_follow(struct chubby *cell)
{
	const enum session_state state = session_state(cell->session);
	const bool is_over = state == SESSION_EXPIRED || state == SESSION_CLOSED;
	const uint64_t number = is_over ? 0 : session_identity(cell->session).n;
	char prefix[SESSION_PREFIX_BYTES], name[SESSION_PREFIX_BYTES + 24];

	if (number == cell->file_session)
		return;
	cell->file_session = number;
	cell->awaits_file = number != 0;
	if (number == 0 || !session_name_prefix(cell->session, prefix)) {
		session_files_replace(&cell->files, NULL);
		return;
	}
	snprintf(name, sizeof(name), "%.*s-%" PRIu64, 2 * WIRE_CELL_ID_BYTES, prefix, number);
	session_files_replace(&cell->files, name);
}

void liveness_step(struct chubby *cell, int64_t now_ns)
{
	if (now_ns < session_files_due_ns(&cell->files))
		return;
	cell->awaits_file = false;
	session_resume(cell->session, now_ns);
}
