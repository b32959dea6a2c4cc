#include "blockers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/formats/recipe_nodes.h"

#define ANSWER_NS NS_PER_S
#define REPLY_MAX_BYTES ((size_t)16 << 20)
#define SUMMARY_PAGES_MAX 8

/* The holders of a lock, or of all slots of a semaphore. */
struct blockers {
	const struct wire_lock_party *oldest;
	uint32_t count;
	int64_t delay_left_ns, restore_wait_ns;
};

static bool is_slot_of(const char *semaphore, struct bytes path)
{
	const uint8_t *slash = memrchr(path.data, '/', path.size);
	const size_t at = slash != NULL ? (size_t)(slash + 1 - path.data) : 0;

	return at > 0 && same_node((struct bytes){path.data, at - 1}, bytes_of_text(semaphore)) &&
	       slot_of_name((struct bytes){path.data + at, path.size - at}) != 0;
}

static struct blockers blockers_in(const struct reply *r, const char *path, enum blockers_of of)
{
	struct blockers b = {0};

	for (uint32_t i = 0; i < r->list_locks.count; i++) {
		const struct wire_lock_status *l = &r->list_locks.locks[i];

		if (of == BLOCKERS_OF_SLOTS && !is_slot_of(path, l->path))
			continue;
		if (l->holder_count > 0 &&
		    (b.oldest == NULL || l->holders[0].since_unix_ms < b.oldest->since_unix_ms))
			b.oldest = &l->holders[0];
		b.count += l->holder_count;
		b.delay_left_ns = time_later(b.delay_left_ns, l->lock_delay_left_ns);
		b.restore_wait_ns = l->restore_wait_ns;
	}
	return b;
}

static void holder_describe(FILE *f, const struct wire_lock_party *p, int64_t now_unix_ms)
{
	char since[40], age[32];

	time_format(p->since_unix_ms, since, sizeof(since));
	age_format(time_later(now_unix_ms - p->since_unix_ms, 0), age, sizeof(age));
	fputs("held by ", f);
	fprint_bytes(f, p->principal);
	fputs(" at ", f);
	fprint_bytes(f, p->host);
	fprintf(f, ", pid %" PRIu32 " (", p->pid);
	fprint_bytes(f, p->command);
	fputs(p->owner.size > 0 ? "), owner " : ")", f);
	fprint_bytes(f, p->owner);
	fprintf(f, ", since %s (%s)", since, age);
	age_format(p->overdue_ns / NS_PER_MS, age, sizeof(age));
	if (p->overdue_ns > 0)
		fprintf(f, ", whose renewal is %s overdue", age);
}

/* Returns false if nothing blocks the lock any more. */
static bool blockers_describe(FILE *f, const struct reply *r, const char *path, enum blockers_of of)
{
	const struct blockers b = blockers_in(r, path, of);
	const int64_t left_ns = time_later(b.delay_left_ns, b.restore_wait_ns);
	char left[32];

	age_format(left_ns / NS_PER_MS, left, sizeof(left));
	if (b.oldest != NULL)
		holder_describe(f, b.oldest, r->list_locks.now_unix_ms);
	else if (b.restore_wait_ns > 0)
		fprintf(f, "the cell was restored, and grants no locks for another %s", left);
	else
		fprintf(f, "its holder has lost it, and the lock-delay lasts another %s", left);
	if (b.count > 1)
		fprintf(f, ", and by %" PRIu32 " more", b.count - 1);
	return b.oldest != NULL || left_ns > 0;
}

/* `waiters` includes this process, whose position is not known. */
static void bound_describe(FILE *f, uint32_t waiters)
{
	if (waiters > 0)
		fprintf(f, "; %s%" PRIu32 " ahead in the queue", waiters > 1 ? "up to " : "",
			waiters - 1);
}

static void position_describe(FILE *f, const struct wire_lock_status *l)
{
	char host[256] = "";

	(void)gethostname(host, sizeof(host) - 1);
	for (uint32_t i = 0; i < l->shown_waiter_count; i++) {
		if (l->waiters[i].pid == (uint32_t)getpid() &&
		    bytes_equal(l->waiters[i].host, bytes_of_text(host))) {
			fprintf(f, "; %" PRIu32 " ahead in the queue", i);
			return;
		}
	}
	if (l->waiter_count > l->shown_waiter_count)
		bound_describe(f, l->waiter_count);
}

/* Returns 0 if the master does not tell. */
static uint32_t slot_waiters_count(struct chubby_operator *o, const char *path, int64_t now_unix_ms,
				   struct arena *arena)
{
	struct request ask = {.kind = MESSAGE_LIST_LOCKS,
			      .list_locks = {.path = bytes_of_text(path),
					     .summary = true,
					     .since_unix_ms = now_unix_ms}};
	uint8_t cursor[WIRE_CURSOR_MAX_BYTES];
	uint32_t count = 0;
	struct reply r;

	for (int page = 0; page < SUMMARY_PAGES_MAX; page++) {
		if (operator_call(o, &ask, false, ANSWER_NS, arena, &r, NULL) != ERROR_OK)
			break;
		for (uint32_t i = 0; i < r.list_locks.summary_count; i++)
			count += r.list_locks.summaries[i].waiters;
		if (r.list_locks.next_cursor.size == 0)
			return count;
		memcpy(cursor, r.list_locks.next_cursor.data, r.list_locks.next_cursor.size);
		ask.list_locks.cursor = (struct bytes){cursor, r.list_locks.next_cursor.size};
	}
	return 0;
}

void say_wrapped(const char *text)
{
	const size_t line_bytes = terminal_columns(STDERR_FILENO) - sizeof("chubby: ");

	while (isatty(STDERR_FILENO) && strlen(text) > line_bytes) {
		const char *blank = memrchr(text, ' ', line_bytes + 1);

		blank = blank != NULL ? blank : strchr(text, ' ');
		if (blank == NULL)
			break;
		say("%.*s", (int)(blank - text), text);
		text = blank + 1;
	}
	say("%s", text);
}

void blockers_report(struct chubby_operator *o, const char *path, enum blockers_of of,
		     bool is_waiting)
{
	const struct request locks = {.kind = MESSAGE_LIST_LOCKS,
				      .list_locks = {.path = bytes_of_text(path),
						     .one = of == BLOCKERS_OF_LOCK}};
	struct reply r = {0};
	struct arena arena;
	size_t size_bytes;
	bool is_known;
	char *text;
	FILE *f;

	f = open_memstream(&text, &size_bytes);
	CHECK(f != NULL);
	arena_init(&arena, REPLY_MAX_BYTES);
	if (is_waiting)
		fprintf(f, "waiting for %s: ", path);
	is_known = operator_call(o, &locks, false, ANSWER_NS, &arena, &r, NULL) == ERROR_OK &&
		   blockers_describe(f, &r, path, of);
	if (is_known && is_waiting && of == BLOCKERS_OF_LOCK)
		position_describe(f, &r.list_locks.locks[0]);
	else if (is_known && is_waiting)
		bound_describe(f, slot_waiters_count(o, path, r.list_locks.now_unix_ms, &arena));
	if (fclose(f) == 0 && is_known)
		say_wrapped(text);
	free(text);
	arena_release(&arena);
}
