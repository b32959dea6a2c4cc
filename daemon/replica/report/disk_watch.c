#include "replica/report/disk_watch.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/thread.h"
#include "base/time.h"
#include "store/store.h"

#define SYNC_EVERY_NS (2 * NS_PER_S)
/* Age from which an unfinished write counts as a measurement. */
#define UNFINISHED_COUNTS_NS (500 * NS_PER_MS)
/* A write hangs if it takes so many times as long as the last one, within these bounds. */
#define HUNG_FACTOR 5
#define HUNG_MIN_NS (5 * NS_PER_S)
#define HUNG_MAX_NS (15 * NS_PER_S)

struct idle_sync {
	atomic_int references;
	atomic_bool done; /* until then the thread owns the fields below */
	char *directory;  /* owned */
	int fd;           /* -1: not open */
	int64_t ended_ns;
};

static void unref(struct idle_sync *s)
{
	if (atomic_fetch_sub(&s->references, 1) > 1)
		return;
	if (s->fd >= 0)
		close(s->fd);
	free(s->directory);
	free(s);
}

static void *sync_main(void *sync)
{
	struct idle_sync *s = sync;

	store_sync_block(s->directory, &s->fd);
	s->ended_ns = clock_now_ns();
	atomic_store(&s->done, true);
	unref(s);
	return NULL;
}

static void sync_begin(struct disk_watch *w, const char *directory, int64_t now_ns)
{
	if (w->sync == NULL) {
		w->sync = mem_zalloc(sizeof(*w->sync));
		atomic_init(&w->sync->references, 1);
		w->sync->directory = mem_strdup(directory);
		w->sync->fd = -1;
	}
	atomic_store(&w->sync->done, false);
	atomic_fetch_add(&w->sync->references, 1);
	if (thread_begin(sync_main, w->sync, NULL))
		w->sync_began_ns = now_ns;
	else
		atomic_fetch_sub(&w->sync->references, 1);
}

void disk_watch_note(struct disk_watch *w, int64_t began_ns, int64_t ended_ns)
{
	/* Writes that overlap have met the same delay, and count as one. */
	if (began_ns >= w->ended_ns)
		w->took_ns[1] = w->took_ns[0];
	w->took_ns[0] = ended_ns - began_ns;
	if (w->ended_ns < ended_ns)
		w->ended_ns = ended_ns;
}

void disk_watch_turn(struct disk_watch *w, const char *directory, int64_t now_ns,
		     int64_t log_began_ns)
{
	int64_t unfinished_ns = log_began_ns != 0 ? now_ns - log_began_ns : 0;

	if (w->sync_began_ns != 0 && atomic_load(&w->sync->done)) {
		disk_watch_note(w, w->sync_began_ns, w->sync->ended_ns);
		w->sync_began_ns = 0;
	}
	if (w->sync == NULL ||
	    (w->sync_began_ns == 0 && log_began_ns == 0 && now_ns - w->ended_ns >= SYNC_EVERY_NS))
		sync_begin(w, directory, now_ns);
	/* If a log write has finished since the sync began, the disk works. */
	if (w->sync_began_ns > w->ended_ns && now_ns - w->sync_began_ns > unfinished_ns)
		unfinished_ns = now_ns - w->sync_began_ns;
	w->write_ns = time_earlier(w->took_ns[0], w->took_ns[1]);
	if (unfinished_ns >= UNFINISHED_COUNTS_NS && unfinished_ns > w->write_ns)
		w->write_ns = unfinished_ns;
	w->hung = w->write_ns >= HUNG_MAX_NS ||
		  (unfinished_ns >= HUNG_MIN_NS && unfinished_ns >= HUNG_FACTOR * w->took_ns[0]);
}

void disk_watch_release(struct disk_watch *w)
{
	if (w->sync != NULL)
		unref(w->sync);
	*w = (struct disk_watch){0};
}
