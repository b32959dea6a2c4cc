#include "overlap.h"

#include "base/clock.h"
#include "base/time.h"
#include "base/units.h"
#include "child/child.h"
#include "line.h"

/* The limits of every cell. They apply where a master has not reported the actual value. */
#define LEASE_MAX_MS 60000
#define GUEST_LEASE_MAX_MS 121000
#define LOCK_DELAY_MAX_MS 60000

static void add_hold(struct overlap *o, int64_t least_delay_ms, int64_t most_delay_ms)
{
	if (o->hold_count++ == 0 || least_delay_ms < o->shortest_delay_ms)
		o->shortest_delay_ms = least_delay_ms;
	o->longest_delay_ms = time_later(o->longest_delay_ms, most_delay_ms);
}

static void add_time_left(struct overlap *o, bool is_claim, int64_t left_ns)
{
	int64_t *left_ms = is_claim ? &o->claim_left_ms : &o->lease_left_ms;

	o->has_claims |= is_claim;
	o->has_sessions |= !is_claim;
	*left_ms = time_later(*left_ms, left_ns / NS_PER_MS + 1);
}

void overlap_add_unknown_hold(struct overlap *o)
{
	add_hold(o, 0, LOCK_DELAY_MAX_MS);
}

void overlap_add_holder(struct overlap *o, const struct wire_lock_party *p)
{
	if (p->claim) {
		add_time_left(o, true, p->claim_left_ns);
		add_hold(o, 0, 0);
	} else if (p->expires_in_ns > 0) {
		add_time_left(o, false, p->expires_in_ns);
		add_hold(o, p->lock_delay_ns / NS_PER_MS, p->lock_delay_ns / NS_PER_MS);
	} else { /* The master runs 0.6.0 or earlier. */
		add_time_left(o, false, LEASE_MAX_MS * NS_PER_MS);
		overlap_add_unknown_hold(o);
	}
}

void overlap_add_session(struct overlap *o, const struct wire_session_status *s)
{
	o->has_guests |= s->guest;
	add_time_left(o, s->claim, s->left_ns);
}

void overlap_answered(struct overlap *o, int64_t lease_left_ns)
{
	o->lacks_answer |= lease_left_ns == 0;
	o->answered_ms = time_later(o->answered_ms, lease_left_ns / NS_PER_MS);
}

/* Returns how long a holder may need to stop after its lease has ended. `chubby lock` waits before
 * it sends SIGKILL, and the Python client reports the loss up to one lock-delay later. */
static int64_t stopping_ms(const struct overlap *o)
{
	return o->has_sessions ? time_later(KILL_AFTER_DEFAULT_MS, o->longest_delay_ms) : 0;
}

/* The listed leases prove nothing here, since they may have been renewed and stretched since. */
static int64_t final_lease_ms(const struct overlap *o)
{
	const int64_t longest_ms = o->has_guests ? GUEST_LEASE_MAX_MS : LEASE_MAX_MS;

	if (!o->lacks_answer)
		return o->answered_ms;
	return time_later(time_later(o->answered_ms, o->claim_left_ms),
			  o->has_sessions ? longest_ms : 0);
}

/* Writes "2026-11-21T04:05:06Z (27s from now)". Both times are rounded up. */
static void end_format(int64_t run_ms, char *text, size_t size_bytes)
{
	const int64_t unit_ms = run_ms > 86400000 ? 3600000 : run_ms > 3600000 ? 60000 : 1000;
	char until[UTC_TEXT_BYTES], length[32];

	time_format(clock_wall_unix_ms() + run_ms + 999, until, sizeof(until));
	age_format(run_ms + unit_ms - 1, length, sizeof(length));
	snprintf(text, size_bytes, "%s (%s from now)", until, length);
}

static void say_protection(const struct overlap *o)
{
	if (o->shortest_delay_ms > 0)
		line_say("the lock-delay protects your data for the first %g s; after that, only a "
			 "fence does",
			 (double)o->shortest_delay_ms / 1000);
	else
		line_say("the next holder may start at once, so only a fence protects your data");
	line_say("unless your storage has a fence, stop the holder's process");
}

void overlap_say_before(const struct overlap *o)
{
	char end[96];

	end_format(time_later(o->lease_left_ms + stopping_ms(o), o->claim_left_ms), end,
		   sizeof(end));
	if (o->has_sessions)
		line_say("warning: a holder that cannot be notified may keep running until %s, or "
			 "later if it renews its lease first",
			 end);
	else
		line_say("warning: the holder of a claim is not notified, and may keep running "
			 "until %s, or later if it extends the claim first",
			 end);
	say_protection(o);
}

void overlap_say_after(const struct overlap *o, bool has_warned)
{
	char end[96];

	end_format(final_lease_ms(o) + stopping_ms(o), end, sizeof(end));
	if (has_warned) {
		line_say("the former holder should have stopped by %s", end);
		return;
	}
	if (o->has_sessions)
		line_say("warning: a holder that was not notified may keep running until %s. "
			 "This covers its lease, and %g s to stop; a paused or slow holder can "
			 "take longer",
			 end, (double)stopping_ms(o) / 1000);
	else
		line_say("warning: the holder of the claim may keep running until %s", end);
	say_protection(o);
}

void overlap_describe(const struct overlap *o, json_t *j)
{
	const int64_t lease_ms = final_lease_ms(o), run_ms = lease_ms + stopping_ms(o);

	json_object_set_new(j, "lease_left_ms", json_integer(lease_ms));
	json_object_set_new(j, "may_run_ms", json_integer(run_ms));
	json_object_set_new(j, "may_run_until_unix_ms",
			    json_integer(clock_wall_unix_ms() + run_ms));
	json_object_set_new(j, "protected_ms", json_integer(o->shortest_delay_ms));
}
