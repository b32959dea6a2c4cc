/*
 * Describes a semaphore as one lock, for `chubby who`. Clients of every release hold a shared lock
 * on the file "slots" while they wait and while they are inside, so those without a slot wait.
 */
#include "inspect.h"

#include <string.h>

#include "base/check.h"

struct slots_walk {
	const struct cli *cli;
	struct chubby_operator *operator;
	struct arena *arena;
	struct semaphore_users *users;
	size_t name_at; /* where the name of a child begins in its path */
	bool has_slots;
};

static int slot_visit(const struct lock_walk *walk, const struct wire_lock_status *l)
{
	struct slots_walk *w = walk->context;
	struct semaphore_users *u = w->users;
	struct whole_lock slot;
	uint32_t number;
	int status;

	if (l->path.size <= w->name_at)
		return 0;
	number = slot_of_name((struct bytes){l->path.data + w->name_at, l->path.size - w->name_at});
	w->has_slots |= number != 0;
	if (number != 0 && l->holder_count == 0 && l->lock_delay_ns > 0 &&
	    (u->delayed++ == 0 || l->lock_delay_left_ns < u->lock.lock_delay_left_ns)) {
		u->lock.lock_delay_ns = l->lock_delay_ns;
		u->lock.lock_delay_left_ns = l->lock_delay_left_ns;
	}
	if (number == 0 || l->holder_count == 0 || u->lock.holder_count == SLOTS_MAX)
		return 0;
	status = lock_complete(w->cli, w->operator, l, w->arena, &slot);
	if (status == 0 && slot.status.holder_count > 0) {
		u->slots[u->lock.holder_count] = number;
		u->holders[u->lock.holder_count++] = slot.status.holders[0];
	}
	return status;
}

/* A session that is inside and also waits has got its slots first. */
static void waiters_find(const struct wire_lock_status *count_lock, struct arena *arena,
			 struct semaphore_users *u)
{
	struct wire_lock_party *waiters = arena_alloc(arena,
						      count_lock->holder_count * sizeof(*waiters));
	bool is_matched[SLOTS_MAX] = {false};

	CHECK(waiters != NULL);
	for (uint32_t i = 0; i < count_lock->holder_count; i++) {
		struct wire_lock_party p = count_lock->holders[i];
		uint32_t k = 0;

		while (k < u->lock.holder_count &&
		       (is_matched[k] || u->holders[k].session.n != p.session.n))
			k++;
		if (k < u->lock.holder_count) {
			is_matched[k] = true;
			continue;
		}
		p.mode = WIRE_LOCK_EXCLUSIVE;
		p.fencing_token = 0;
		waiters[u->lock.waiter_count++] = p;
	}
	u->lock.waiters = waiters;
	u->lock.shown_waiter_count = u->lock.waiter_count;
}

/* Most paths are ordinary locks, for which no failure of this question may matter. */
static bool is_shared(const struct cli *c, struct chubby_operator *o, const char *path)
{
	const struct request r = {.kind = MESSAGE_LIST_LOCKS,
				  .list_locks = {.path = bytes_of_text(path), .one = true}};
	struct reply answer = {0};
	struct arena arena;
	bool is;

	lock_arena_init(&arena);
	is = operator_call(o, &r, false, timeout_ms(c) * NS_PER_MS, &arena, &answer, NULL) ==
		     ERROR_OK &&
	     answer.list_locks.count > 0 && answer.list_locks.locks[0].mode == WIRE_LOCK_SHARED;
	arena_release(&arena);
	return is;
}

int semaphore_users_fetch(const struct cli *c, struct chubby_operator *o, struct arena *arena,
			  struct semaphore_users *u)
{
	char *path = mem_format("%s/" SLOTS_NAME, c->arguments[0]);
	struct slots_walk w = {c, o, arena, u, 0, false};
	struct lock_walk walk = {.path = c->arguments[0], .visit = slot_visit, .context = &w};
	struct whole_lock count = {0};
	int status = is_shared(c, o, path) ? lock_fetch(c, o, bytes_of_text(path), arena, &count)
					   : 0;

	free(path);
	if (status != 0 || !count.found || count.status.mode != WIRE_LOCK_SHARED)
		return status;
	w.name_at = count.status.path.size - strlen(SLOTS_NAME);
	status = locks_walk(c, o, &walk);
	if (status != 0 || !w.has_slots)
		return status;
	u->found = true;
	u->now_unix_ms = walk.now_unix_ms;
	u->lock.path = (struct bytes){count.status.path.data, w.name_at - 1};
	u->lock.mode = u->lock.holder_count > 0 ? WIRE_LOCK_EXCLUSIVE : WIRE_LOCK_FREE;
	u->lock.holders = u->holders;
	waiters_find(&count.status, arena, u);
	return 0;
}
