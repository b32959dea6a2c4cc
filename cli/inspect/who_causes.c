/* Explains why a lock is unavailable: whose failure began its lock-delay, and what its holders
 * wait for. These answers are additions, so a failed request does not change the exit status. */
#include "inspect.h"

#include <inttypes.h>

#include "base/check.h"
#include "base/time.h"
#include "line.h"

#define HOLDS_SEARCHED 256
#define CHAIN_LINKS_MAX 16
#define CHAIN_HOLDERS_SHOWN 4

/* ---- the cause of a lock-delay -------------------------------------------------------------- */

static const struct cause {
	enum wire_hold_end end;
	const char *name, *text;
} causes[] = {
	{WIRE_HOLD_SESSION_EXPIRED, "session_expired", "its session expired"},
	{WIRE_HOLD_SESSION_ENDED, "session_ended", "an operator ended its session"},
	{WIRE_HOLD_REVOKED, "revoked", "its lock was revoked"},
	{WIRE_HOLD_RESTORED, "restored", "the cell was restored from a backup"},
	{WIRE_HOLD_DIED, "died", "its process was reported dead"},
};

static const struct cause *cause_of(const struct wire_hold *h)
{
	for (size_t i = 0; i < sizeof(causes) / sizeof(causes[0]); i++)
		if (causes[i].end == h->end && !h->who.claim)
			return &causes[i];
	return NULL;
}

static void cause_show(const struct wire_hold *h, const struct cause *cause, int64_t now_unix_ms,
		       json_t *lock)
{
	if (lock != NULL) {
		json_t *j = json_of_party(&h->who, h->ended_unix_ms, true);

		json_object_set_new(j, "end", json_string(cause->name));
		json_object_set_new(j, "ended_unix_ms", json_integer(h->ended_unix_ms));
		json_object_set_new(j, "reason", json_of_bytes(h->reason));
		json_object_set_new(lock, "lock_delay_cause", j);
		return;
	}
	line_add("  cause    ");
	line_add_process(&h->who);
	line_add(", session %" PRIu64 ": %s ", h->who.session.n, cause->text);
	line_add_age(now_unix_ms - h->ended_unix_ms);
	line_add(" ago%s", h->reason.size > 0 ? "; " : "");
	line_add_text(h->reason);
	line_end(PARTY_INDENT);
}

static void delay_explain(const struct lock_view *v, json_t *lock)
{
	const struct request r = {.kind = MESSAGE_HISTORY,
				  .history = {.path = v->users->found ? v->users->delayed_path
								      : v->lock.status.path,
					      .limit = HOLDS_SEARCHED}};
	const struct cause *cause = NULL;
	struct reply page = {0};
	struct arena arena;

	if (v->lock.status.lock_delay_ns == 0)
		return;
	lock_arena_init(&arena);
	if (operator_call(v->master, &r, false, timeout_ms(v->cli) * NS_PER_MS, &arena, &page,
			  NULL) != ERROR_OK ||
	    page.history.limits.holds == 0)
		page.history.count = 0;
	for (uint32_t i = 0; i < page.history.count && cause == NULL; i++) {
		cause = cause_of(&page.history.holds[i]);
		if (cause != NULL)
			cause_show(&page.history.holds[i], cause, page.history.now_unix_ms, lock);
	}
	if (cause == NULL && lock != NULL)
		json_object_set_new(lock, "lock_delay_cause", json_null());
	else if (cause == NULL)
		printf("  cause    unknown: not found in the history of this lock\n");
	arena_release(&arena);
}

/* ---- the chain of waits --------------------------------------------------------------------- */

/* A lock in a depth-first search. */
struct link {
	struct lock_view view;
	struct link *from;
	uint32_t next_holder;
	bool is_finished;
};

struct chain {
	struct link links[CHAIN_LINKS_MAX + 1];
	size_t count;
	json_t *json; /* NULL: print text */
};

static void print_blockers(const struct lock_view *v)
{
	const struct wire_lock_status *l = &v->lock.status;

	if (v->users->found)
		line_add(", a semaphore");
	if (l->holder_count == 0 && l->lock_delay_ns == 0)
		line_add(", which has no holder");
	line_add_delays(l);
	line_end(2);
	for (uint32_t i = 0; i < l->holder_count && i < CHAIN_HOLDERS_SHOWN; i++)
		print_party("held by", &l->holders[i], v->lock.now_unix_ms);
	if (l->holder_count > CHAIN_HOLDERS_SHOWN)
		printf("  … and %" PRIu32 " more\n", l->holder_count - CHAIN_HOLDERS_SHOWN);
	delay_explain(v, NULL);
}

static void wait_show(const struct chain *chain, const struct wire_lock_party *p,
		      const struct link *to, bool is_new)
{
	const bool is_cycle = !is_new && !to->is_finished;
	const struct whole_lock *l = &to->view.lock;

	if (chain->json != NULL) {
		json_t *lock = is_new ? json_of_lock(&l->status, l->now_unix_ms) : json_null();

		if (is_new)
			delay_explain(&to->view, lock);
		json_array_append_new(chain->json, json_pack("{s:I, s:o, s:b, s:o}", "session",
							     (json_int_t)p->session.n, "path",
							     json_of_bytes(p->awaited_path),
							     "cycle", is_cycle, "lock", lock));
		return;
	}
	line_add("session %" PRIu64 " waits for ", p->session.n);
	line_add_path(p->awaited_path);
	if (is_new) {
		print_blockers(&to->view);
		return;
	}
	/* Another thread, or another holder of a semaphore, may still end a cycle. */
	line_add("%s", is_cycle ? ", which closes a cycle; `chubby deadlocks` shows "
				  "whether it is a deadlock"
				: ", shown above");
	line_end(2);
}

static struct link *link_find(struct chain *chain, struct bytes path)
{
	for (size_t i = 0; i < chain->count; i++)
		if (same_node(chain->links[i].view.lock.status.path, path))
			return &chain->links[i];
	return NULL;
}

/* Returns the path at which the search had to stop, or nothing if the chain is complete. */
static struct bytes chain_follow(struct chain *chain)
{
	size_t shown = 0;

	for (struct link *at = chain->links; at != NULL;) {
		const struct wire_lock_status *l = &at->view.lock.status;
		const struct wire_lock_party *p;
		struct link *to;

		if (at->next_holder == l->holder_count) {
			at->is_finished = true;
			at = at->from;
			continue;
		}
		p = &l->holders[at->next_holder++];
		if (p->awaited_path.size == 0)
			continue;
		if (shown++ == CHAIN_LINKS_MAX)
			return p->awaited_path;
		to = link_find(chain, p->awaited_path);
		if (to != NULL) {
			wait_show(chain, p, to, false);
			continue;
		}
		to = &chain->links[chain->count++];
		*to = (struct link){.view = at->view, .from = at};
		if (lock_view_fetch(&to->view, p->awaited_path) != 0)
			return p->awaited_path;
		wait_show(chain, p, to, true);
		at = to;
	}
	return BYTES_NONE;
}

/* A new master restarts every lease, so a dead holder looks healthy at first. */
static void failover_mention(const struct whole_lock *l)
{
	const int64_t age_ms = l->now_unix_ms - l->master_since_unix_ms;

	for (uint32_t i = 0; i < l->status.holder_count; i++) {
		const struct wire_lock_party *p = &l->status.holders[i];

		if (p->claim || p->overdue_ns > 0 || age_ms >= p->expires_in_ns / NS_PER_MS ||
		    p->since_unix_ms >= l->master_since_unix_ms)
			continue;
		line_say("the master changed %.1f s ago, so an overdue renewal may not show yet",
			 (double)age_ms / 1000);
		return;
	}
}

void lock_view_explain(const struct lock_view *v, json_t *j)
{
	struct chain chain = {.links = {{.view = *v}}, .count = 1};
	const bool needs_upgrade = !v->lock.has_details && v->lock.status.holder_count > 0;
	struct bytes rest;

	delay_explain(v, j);
	chain.json = j != NULL ? json_array() : NULL;
	rest = chain_follow(&chain);
	if (j != NULL) {
		json_object_set_new(j, "chain", chain.json);
		json_object_set_new(j, "chain_complete",
				    json_boolean(rest.size == 0 && !needs_upgrade));
	} else if (rest.size > 0) {
		line_say("the chain of waits continues: run `chubby who %.*s`", (int)rest.size,
			 (const char *)rest.data);
	}
	if (needs_upgrade)
		say_upgrade_shows("overdue renewals and what holders wait for");
	else if (j == NULL)
		failover_mention(&v->lock);
}
