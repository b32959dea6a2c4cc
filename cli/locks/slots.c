/* chubby lock --slots: runs a command in a slot of a semaphore. */
#include "child/holder.h"
#include "child/outer_locks.h"

struct entering {
	struct chubby_semaphore *semaphore; /* owned */
	struct chubby_acquire_options options;
};

static enum chubby_code slot_await(void *entering, struct chubby_error *ret_error)
{
	struct entering *e = entering;

	return chubby_semaphore_acquire(e->semaphore, &e->options, ret_error);
}

static void slot_cancel(void *entering)
{
	chubby_semaphore_cancel(((struct entering *)entering)->semaphore);
}

static int slot_obtain(struct holding *h, void *entering)
{
	const struct blocking wait = {slot_await, slot_cancel, entering};
	struct entering *e = entering;
	struct chubby_error error;
	int status = outer_locks_check(h);

	if (status == 0)
		status = outer_slots_check(h);
	if (status != 0)
		return status;
	if (chubby_semaphore_new(h->cell, h->path, (uint32_t)h->cli->slots, &e->semaphore,
				 &error) != CHUBBY_OK ||
	    chubby_semaphore_set_owner(e->semaphore, h->cli->owner, &error) != CHUBBY_OK)
		return failure(&error);
	status = holder_wait_for(h, &wait);
	h->handle = chubby_semaphore_handle(e->semaphore);
	run_set_number("CHUBBY_SLOT", chubby_semaphore_slot(e->semaphore));
	return status;
}

static void slot_release(void *entering)
{
	chubby_semaphore_free(((struct entering *)entering)->semaphore);
}

int lock_slot(const struct cli *c)
{
	static const struct holder slot = {.obtain = slot_obtain, .release = slot_release};
	struct entering e = {.options = holder_options(c)};

	if (c->shared || c->ephemeral || c->once_per_ms != 0) {
		say("--slots cannot be combined with --shared, --ephemeral or --once-per");
		return EXIT_USAGE;
	}
	if (c->no_deadlock) {
		say("--slots cannot be combined with --no-deadlock: the cell finds no cycles "
		    "through a wait for any slot. Limit the wait with --timeout");
		return EXIT_USAGE;
	}
	return holder_run(c, c->arguments[0], &c->arguments[1], &slot, &e);
}
