#include "inspect.h"

#include <inttypes.h>

#include "base/time.h"

static void wait_describe(const struct wire_lock_party *p, json_t *j)
{
	json_t *within = json_array();

	for (uint32_t i = 0; i < p->within_count; i++)
		json_array_append_new(within, json_integer((json_int_t)p->within[i]));
	json_object_set_new(j, "ticket", json_integer((json_int_t)p->ticket));
	json_object_set_new(j, "probe", json_boolean(p->probe));
	json_object_set_new(j, "within", within);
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
	return j;
}

void print_process(const struct wire_lock_party *p)
{
	print_bytes(p->principal);
	printf(" at ");
	print_bytes(p->host);
	if (p->pid != 0) /* ZooKeeper's clients name none */
		printf(", pid %" PRIu32, p->pid);
	printf(" (");
	print_bytes(p->command);
	printf(")");
}

void print_time_left(const struct wire_lock_party *p)
{
	char left[32];

	if (!p->claim)
		return;
	printf(", claim");
	/* A waiter's deadline only concerns its place in the queue, and a past hold has none. */
	if (p->fencing_token == 0 || p->claim_left_ns == 0)
		return;
	age_format(p->claim_left_ns / NS_PER_MS, left, sizeof(left));
	printf(" with %s left", left);
}

void print_party(const char *role, const struct wire_lock_party *p, int64_t now_unix_ms)
{
	char age[32];

	age_format(now_unix_ms - p->since_unix_ms, age, sizeof(age));
	printf("  %-8s ", role);
	print_process(p);
	printf(", %s for %s", mode_name(p->mode), age);
	if (p->fencing_token != 0)
		printf(", token %" PRIu64, p->fencing_token);
	print_time_left(p);
	printf(", session %" PRIu64, p->session.n);
	if (p->owner.size > 0) {
		printf(", owner ");
		print_bytes(p->owner);
	}
	printf("\n");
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

void print_lock(const struct wire_lock_status *l, int64_t now_unix_ms)
{
	print_bytes(l->path);
	printf("  %s", mode_name(l->mode));
	if (l->lock_delay_ns > 0)
		printf(", in lock-delay of %.1f s, %.1f s left",
		       (double)l->lock_delay_ns / NS_PER_S,
		       (double)l->lock_delay_left_ns / NS_PER_S);
	if (l->restore_wait_ns > 0)
		printf(", the restored cell grants no locks for another %.1f s",
		       (double)l->restore_wait_ns / NS_PER_S);
	printf("\n");
	for (uint32_t i = 0; i < l->holder_count; i++)
		print_party("holder", &l->holders[i], now_unix_ms);
	for (uint32_t i = 0; i < l->shown_waiter_count; i++)
		print_party("waiting", &l->waiters[i], now_unix_ms);
	if (l->waiter_count > l->shown_waiter_count)
		printf("  … and %" PRIu32 " more waiting: `chubby who` shows all\n",
		       l->waiter_count - l->shown_waiter_count);
}
