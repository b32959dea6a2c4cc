/*
 * Describes a semaphore as one lock, for `chubby who`. Clients of every release hold a shared lock
 * on the file "slots" while they wait and while they are inside, so those without a slot wait.
 */
#include "inspect.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/time.h"
#include "line.h"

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
		status = lock_complete(w->cli, w->operator, l, w->arena, &slot);
		u->delayed_path = slot.status.path;
		return status;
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
			/* The listing of the slots does not have this field. */
			u->holders[k].awaited_path = p.awaited_path;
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
static bool was_locked(const struct cli *c, struct chubby_operator *o, const char *path)
{
	const struct request r = {.kind = MESSAGE_LIST_LOCKS,
				  .list_locks = {.path = bytes_of_text(path), .one = true}};
	struct reply answer = {0};
	struct arena arena;
	bool is;

	lock_arena_init(&arena);
	is = operator_call(o, &r, false, timeout_ms(c) * NS_PER_MS, &arena, &answer, NULL) ==
		     ERROR_OK &&
	     answer.list_locks.count > 0;
	arena_release(&arena);
	return is;
}

static int users_fetch(struct lock_view *v, const char *directory)
{
	char *path = mem_format("%s/" SLOTS_NAME, directory);
	struct semaphore_users *u = v->users;
	struct slots_walk w = {v->cli, v->master, v->arena, u, 0, false};
	struct lock_walk walk = {.path = directory, .visit = slot_visit, .context = &w};
	struct whole_lock count = {0};
	int status = 0;

	if (was_locked(v->cli, v->master, path))
		status = lock_fetch(v->cli, v->master, bytes_of_text(path), v->arena, &count);
	free(path);
	if (status != 0 || !count.found || count.status.mode == WIRE_LOCK_EXCLUSIVE)
		return status;
	w.name_at = count.status.path.size - strlen(SLOTS_NAME);
	status = locks_walk(v->cli, v->master, &walk);
	if (status != 0 || !w.has_slots || (count.status.holder_count == 0 && u->delayed == 0))
		return status;
	u->found = true;
	v->lock.now_unix_ms = walk.now_unix_ms;
	u->lock.path = (struct bytes){count.status.path.data, w.name_at - 1};
	u->lock.mode = u->lock.holder_count > 0 ? WIRE_LOCK_EXCLUSIVE : WIRE_LOCK_FREE;
	u->lock.holders = u->holders;
	u->lock.instance = v->lock.status.instance;
	if (count.status.holder_count > 0)
		waiters_find(&count.status, v->arena, u);
	v->lock.status = u->lock;
	return 0;
}

int lock_view_fetch(struct lock_view *v, struct bytes path)
{
	char *text = bytes_to_text(path);
	int status = lock_fetch(v->cli, v->master, path, v->arena, &v->lock);

	v->users = arena_alloc(v->arena, sizeof(*v->users));
	CHECK(v->users != NULL);
	memset(v->users, 0, sizeof(*v->users));
	if (!v->lock.found)
		v->lock.status.path = path;
	if (status == 0)
		status = users_fetch(v, text);
	free(text);
	return status;
}

void print_semaphore(const struct lock_view *v, bool with_holders)
{
	const struct wire_lock_status *l = &v->lock.status;

	line_add_path(l->path);
	line_add("  semaphore, %" PRIu32 " taken, %" PRIu32 " waiting", l->holder_count,
		 l->waiter_count);
	if (v->users->delayed > 0)
		line_add(", %" PRIu32 " in lock-delay, the first of which ends in %.1f s",
			 v->users->delayed, (double)l->lock_delay_left_ns / NS_PER_S);
	line_end(2);
	for (uint32_t i = 0; with_holders && i < l->holder_count; i++) {
		char role[16];

		snprintf(role, sizeof(role), "slot %" PRIu32, v->users->slots[i]);
		print_party(role, &l->holders[i], v->lock.now_unix_ms);
	}
	for (uint32_t i = 0; i < l->waiter_count; i++)
		print_party("waiting", &l->waiters[i], v->lock.now_unix_ms);
}
