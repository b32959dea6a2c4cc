#include "inspect.h"

#include <inttypes.h>

#include "base/time.h"
#include "line.h"

static void wait_describe(const struct wire_lock_party *p, json_t *j)
{
	json_t *within = json_array();

	for (uint32_t i = 0; i < p->within_count; i++)
		json_array_append_new(within, json_integer((json_int_t)p->within[i]));
	json_object_set_new(j, "ticket", json_integer((json_int_t)p->ticket));
	json_object_set_new(j, "probe", json_boolean(p->probe));
	json_object_set_new(j, "within", within);
}

/* Past holds, and masters of earlier versions, do not report these. */
static void health_describe(const struct wire_lock_party *p, json_t *j)
{
	if (p->expires_in_ns > 0 || p->overdue_ns > 0) {
		json_object_set_new(j, "overdue_ms", json_integer(p->overdue_ns / NS_PER_MS));
		json_object_set_new(j, "expires_in_ms", json_integer(p->expires_in_ns / NS_PER_MS));
		json_object_set_new(j, "lock_delay_ms", json_integer(p->lock_delay_ns / NS_PER_MS));
	}
	if (p->awaited_path.size > 0)
		json_object_set_new(j, "awaited_path", json_of_bytes(p->awaited_path));
}

json_t *json_of_party(const struct wire_lock_party *p, int64_t now_unix_ms, bool holds)
{
	json_t *j = json_pack(
		"{s:I, s:I, s:s, s:o, s:o, s:I, s:o, s:I, s:I}", "session",
		(json_int_t)p->session.n, "handle", (json_int_t)p->handle.n, "mode",
		mode_name(p->mode), "principal", json_of_bytes(p->principal), "host",
		json_of_bytes(p->host), "pid", (json_int_t)p->pid, "command",
		json_of_bytes(p->command), "since_unix_ms", (json_int_t)p->since_unix_ms, "age_ms",
		(json_int_t)(now_unix_ms > p->since_unix_ms ? now_unix_ms - p->since_unix_ms : 0));

	json_object_set_new(j, "owner", json_of_bytes(p->owner));
	json_object_set_new(j, "claim", json_boolean(p->claim));
	json_object_set_new(j, "claim_left_ms", json_integer(p->claim_left_ns / NS_PER_MS));
	if (holds)
		json_object_set_new(j, "token", json_integer((json_int_t)p->fencing_token));
	else
		wait_describe(p, j);
	health_describe(p, j);
	return j;
}

void line_add_process(const struct wire_lock_party *p)
{
	line_add_text(p->principal);
	line_add(" at ");
	line_add_text(p->host);
	if (p->pid != 0) /* ZooKeeper's clients name none */
		line_add(", pid %" PRIu32, p->pid);
	line_add(" (");
	line_add_text(p->command);
	line_add(")");
}

void line_add_time_left(const struct wire_lock_party *p)
{
	char left[32];

	if (!p->claim)
		return;
	line_add(", claim");
	/* A waiter's deadline only concerns its place in the queue, and a past hold has none. */
	if (p->fencing_token == 0 || p->claim_left_ns == 0)
		return;
	age_format(p->claim_left_ns / NS_PER_MS, left, sizeof(left));
	line_add(" with %s left", left);
}

void line_add_mode(const struct wire_lock_party *p, bool waits, int64_t now_unix_ms)
{
	/* Scripts may parse the form that a pipe gets. */
	if (waits && line_is_for_terminal())
		line_add(", wants %s access, has waited ", mode_name(p->mode));
	else
		line_add(", %s for ", mode_name(p->mode));
	line_add_age(now_unix_ms - p->since_unix_ms);
}

void line_add_owner(const struct wire_lock_party *p)
{
	if (p->owner.size == 0)
		return;
	line_add(", owner ");
	line_add_text(p->owner);
}

void print_overdue(const struct wire_lock_party *p, size_t indent)
{
	if (p->overdue_ns == 0)
		return;
	line_add("%*srenewal overdue by ", (int)indent, "");
	line_add_age(p->overdue_ns / NS_PER_MS);
	line_add("; unless it renews, its session expires in ");
	line_add_age(p->expires_in_ns / NS_PER_MS);
	if (p->fencing_token != 0) {
		line_add(", and %s in ", p->mode == WIRE_LOCK_SHARED ? "it stops blocking the lock"
								     : "the lock passes on");
		line_add_age((p->expires_in_ns + p->lock_delay_ns) / NS_PER_MS);
	}
	line_end(indent);
}

void say_upgrade_shows(const char *what)
{
	line_say("the master runs 0.6.0 or earlier; upgrade the cell to see %s", what);
}

void print_party(const char *role, const struct wire_lock_party *p, int64_t now_unix_ms)
{
	const bool holds = p->fencing_token != 0;

	line_add("  %-8s ", role);
	line_add_process(p);
	line_add_mode(p, !holds, now_unix_ms);
	if (holds)
		line_add(", token %" PRIu64, p->fencing_token);
	line_add_time_left(p);
	line_add(", session %" PRIu64, p->session.n);
	line_add_owner(p);
	line_end(PARTY_INDENT);
	print_overdue(p, PARTY_INDENT);
}

json_t *json_of_lock(const struct wire_lock_status *l, int64_t now_unix_ms)
{
	json_t *holders = json_array(), *waiters = json_array();

	for (uint32_t i = 0; i < l->holder_count; i++)
		json_array_append_new(holders, json_of_party(&l->holders[i], now_unix_ms, true));
	for (uint32_t i = 0; i < l->shown_waiter_count; i++)
		json_array_append_new(waiters, json_of_party(&l->waiters[i], now_unix_ms, false));
	return json_pack("{s:o, s:s, s:I, s:I, s:o, s:o, s:I, s:I, s:I, s:I}", "path",
			 json_of_bytes(l->path), "mode", mode_name(l->mode), "instance",
			 (json_int_t)l->instance, "lock_generation", (json_int_t)l->lock_generation,
			 "holders", holders, "waiters", waiters, "waiter_count",
			 (json_int_t)l->waiter_count, "lock_delay_ms",
			 (json_int_t)(l->lock_delay_ns / NS_PER_MS), "lock_delay_left_ms",
			 (json_int_t)(l->lock_delay_left_ns / NS_PER_MS), "restore_wait_ms",
			 (json_int_t)(l->restore_wait_ns / NS_PER_MS));
}

void line_add_delays(const struct wire_lock_status *l)
{
	if (l->lock_delay_ns > 0)
		line_add(", in lock-delay of %.1f s, %.1f s left",
			 (double)l->lock_delay_ns / NS_PER_S,
			 (double)l->lock_delay_left_ns / NS_PER_S);
	if (l->restore_wait_ns > 0)
		line_add(", the restored cell grants no locks for another %.1f s",
			 (double)l->restore_wait_ns / NS_PER_S);
}

void print_lock(const struct wire_lock_status *l, int64_t now_unix_ms)
{
	line_add_path(l->path);
	line_add("  %s", l->mode == WIRE_LOCK_FREE && l->lock_delay_ns > 0 ? "unavailable"
									   : mode_name(l->mode));
	line_add_delays(l);
	line_end(2);
	for (uint32_t i = 0; i < l->holder_count; i++)
		print_party("holder", &l->holders[i], now_unix_ms);
	for (uint32_t i = 0; i < l->shown_waiter_count; i++)
		print_party("waiting", &l->waiters[i], now_unix_ms);
	if (l->waiter_count > l->shown_waiter_count)
		printf("  … and %" PRIu32 " more waiting: `chubby who` shows all\n",
		       l->waiter_count - l->shown_waiter_count);
}
