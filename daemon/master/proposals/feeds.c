#include "master/proposals/feeds.h"

#include <utlist.h>

/* The window also has room for the changes that were in the log when the backlog began. */
#define BACKLOGS_PER_WINDOW 8
#define ACKNOWLEDGEMENTS_PER_BACKLOG 8

bool feed_has_room(const struct feeds *all, const struct feed *f, size_t gathered_bytes)
{
	return f->asked_bytes + f->unasked_bytes + gathered_bytes <
	       BACKLOGS_PER_WINDOW * all->backlog_bytes;
}

bool feed_pushed(const struct feeds *all, struct feed *f, int64_t now_ns, size_t size_bytes,
		 bool is_behind)
{
	f->unasked_bytes += size_bytes;
	/* A feed that is behind continues at its next acknowledgement, so one must be due. */
	if (f->unasked_bytes < all->backlog_bytes / ACKNOWLEDGEMENTS_PER_BACKLOG &&
	    !(is_behind && f->asked_count == 0))
		return false;
	if (f->asked_count++ == 0)
		f->progress_ns = now_ns;
	f->asked_bytes += f->unasked_bytes;
	f->unasked_bytes = 0;
	return true;
}

void feed_acknowledged(struct feed *f, int64_t now_ns)
{
	f->progress_ns = now_ns;
	/* Each acknowledgement counts for an equal share, so that no queue of sizes is needed. */
	if (f->asked_count > 0)
		f->asked_bytes -= f->asked_bytes / f->asked_count--;
}

bool feed_review(struct feeds *all, struct feed *f, bool is_behind)
{
	const bool had_backlog = f->prev != NULL;

	if (!is_behind && f->asked_bytes < all->backlog_bytes) {
		feed_leave(all, f);
		return had_backlog;
	}
	if (!had_backlog)
		DL_APPEND(all->backlogged, f);
	return false;
}

void feed_leave(struct feeds *all, struct feed *f)
{
	if (f->prev == NULL)
		return;
	DL_DELETE(all->backlogged, f);
	f->prev = NULL;
}

int64_t feeds_hold_until(const struct feeds *all, uint64_t root)
{
	int64_t until_ns = INT64_MIN;

	for (const struct feed *f = all->backlogged; f != NULL; f = f->next) {
		if (f->root == root)
			until_ns = time_later(until_ns, f->progress_ns + FEEDS_STALLED_NS);
	}
	return time_earlier(until_ns, all->ready_ns);
}

void feeds_charge(struct feeds *all, int64_t now_ns, size_t event_bytes)
{
	all->ready_ns = now_ns + (int64_t)event_bytes * NS_PER_S / FEEDS_LEAST_BYTES_PER_S;
}
