#include "freeze.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/time.h"

/* A process that waits for a disk or a processor stops late. It runs none of its own code while
 * SIGSTOP is pending, so it need not delay the others for long. */
#define WAIT_MAX_NS (100 * NS_PER_MS)
#define LATE_PASSES_MAX 4
#define PAUSE_MS 1

static int by_pid(const void *a, const void *b)
{
	const struct process *x = a, *y = b;

	return (x->pid > y->pid) - (x->pid < y->pid);
}

static int deepest_first(const void *a, const void *b)
{
	const struct process *x = a, *y = b;

	return (x->depth < y->depth) - (x->depth > y->depth);
}

/* Tells whether the process is selected, can be stopped, and has not stopped yet. */
static bool is_awaited(const struct process *p)
{
	return p != NULL && p->depth > 0 && strchr("TtZX", p->state) == NULL &&
	       kill(p->pid, 0) == 0;
}

/* Stops the selected processes that are not in `frozen`, and adds them to it. Returns true if
 * another pass is needed. */
static bool freeze_pass(struct processes *frozen, const struct processes *all, bool waits)
{
	struct process *list = mem_zalloc((frozen->count + all->count + 1) * sizeof(*list));
	size_t count = 0;
	bool again = false;

	for (; count < frozen->count; count++)
		list[count] = frozen->list[count];
	for (const struct process *p = all->list; p < all->list + all->count; p++) {
		/* A process that somebody else has stopped must stay stopped afterwards. */
		if (p->depth == 0 || p->state == 'T')
			continue;
		again |= waits && is_awaited(p);
		if (frozen->count > 0 && process_find(frozen, p->pid) != NULL)
			continue;
		if (waits && is_awaited(process_find(all, p->parent))) {
			again = true;
		} else if (kill(p->pid, SIGSTOP) == 0) {
			list[count++] = *p;
			again = true;
		}
	}
	qsort(list, count, sizeof(*list), by_pid);
	processes_release(frozen);
	*frozen = (struct processes){list, count};
	return again;
}

void freeze_begin(const struct selection *which, struct processes *ret_all,
		  struct processes *ret_frozen)
{
	const int64_t until_ns = clock_now_ns() + WAIT_MAX_NS;
	int late_passes = 0;

	*ret_frozen = (struct processes){0};
	for (;;) {
		late_passes += clock_now_ns() >= until_ns;
		descendants_select(which, ret_all);
		if (!freeze_pass(ret_frozen, ret_all, late_passes == 0) ||
		    late_passes == LATE_PASSES_MAX)
			return;
		processes_release(ret_all);
		(void)poll(NULL, 0, PAUSE_MS);
	}
}

void freeze_end(struct processes *frozen)
{
	if (frozen->count > 0)
		qsort(frozen->list, frozen->count, sizeof(*frozen->list), deepest_first);
	for (size_t i = 0; i < frozen->count; i++)
		(void)kill(frozen->list[i].pid, SIGCONT);
	processes_release(frozen);
}
