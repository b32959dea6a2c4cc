/*
 * Decides what a release, a close or the end of the session reports to the lock history.
 *
 * A hold counts as lost if its lease is not valid when the application gives it back, if the last
 * chubby_is_held() found no valid lease, or if the application says so. A holder that continues
 * after a jeopardy has lost nothing.
 */
#include "driver/call.h"

#include "base/clock.h"

void handle_note_lease(const struct chubby_handle *handle, bool is_valid)
{
	/* chubby_is_held() promises only that the visible state of its handle is unchanged. */
	struct chubby_handle *h = (struct chubby_handle *)(uintptr_t)handle;
	int expected = is_valid ? LAPSE_SEEN : LAPSE_NONE;

	if (atomic_load(&h->lapse) == expected)
		atomic_compare_exchange_strong(&h->lapse, &expected,
					       is_valid ? LAPSE_NONE : LAPSE_SEEN);
}

void chubby_mark_lost(struct chubby_handle *handle)
{
	if (handle != NULL)
		atomic_store(&handle->lapse, LAPSE_FINAL);
}

/* The cell already knows of a lock that it has taken away. */
static bool is_lost(const struct chubby_handle *h)
{
	return atomic_load(&h->held) && !atomic_load(&h->taken_away) &&
	       (atomic_load(&h->lapse) != LAPSE_NONE ||
		atomic_load(&h->cell->safe_until_ns) <= clock_now_ns());
}

struct hold_report handle_report(struct chubby_handle *h)
{
	if (h->cell->has_report)
		return h->cell->report;
	if (!is_lost(h))
		return (struct hold_report){0};
	/* A close may have to follow a release that is never sent. */
	chubby_mark_lost(h);
	return (struct hold_report){.lost = true};
}

void session_report_decide(struct chubby *cell)
{
	pthread_mutex_lock(&cell->users_mutex);
	for (const struct chubby_handle *h = cell->handles; h != NULL && !cell->has_report;
	     h = h->hh.next)
		cell->report.lost |= is_lost(h);
	cell->has_report = true;
	pthread_mutex_unlock(&cell->users_mutex);
}
