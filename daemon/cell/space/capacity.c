/*
 * The capacity, and the reserve above it.
 *
 * A cell may be far above a capacity that is new or was lowered, and must still serve locks. Its
 * reserve then begins at its usage, and follows that usage down to the capacity.
 */
#include "cell/space/space.h"

#define HISTORY_DIVISOR 8 /* the history gets at most this fraction of the capacity */

static uint64_t capacity_of(const struct space_meta *m)
{
	return m->override_bytes != 0 ? m->override_bytes : m->derived_bytes;
}

static uint64_t history_within(const struct cell *c, uint64_t least_bytes)
{
	const uint64_t limit = cell_history_limits(c).size_bytes;
	uint64_t share = capacity_of(&c->meta.space) / HISTORY_DIVISOR;

	if (share != 0 && share < least_bytes)
		share = least_bytes;
	return share != 0 && share < limit ? share : limit;
}

uint64_t space_for_history(const struct cell *c)
{
	return history_within(c, c->meta.space.history_kept_bytes);
}

/* A release adds to the history and cannot be refused, so its space is charged in advance. */
static uint64_t history_charge(const struct cell *c)
{
	const uint64_t actual = cell_history_totals(c).size_bytes;
	const uint64_t set_aside = history_within(c, 0);

	if (capacity_of(&c->meta.space) == 0 || cell_history_limits(c).holds == 0)
		return actual;
	return actual > set_aside ? actual : set_aside;
}

struct cell_space cell_space(const struct cell *c)
{
	const struct space_meta *m = &c->meta.space;
	struct cell_space s = {
		.capacity_bytes = capacity_of(m),
		.reserve_bytes = capacity_of(m) / CELL_RESERVE_DIVISOR,
		.reserve_from_bytes = capacity_of(m) + m->excess_bytes,
		.is_overridden = m->override_bytes != 0,
		.node_bytes = (uint64_t)(c->space->persistent_bytes + c->space->ephemeral_bytes),
		.session_bytes = (uint64_t)space_of_sessions(c),
		.history_bytes = history_charge(c),
	};

	s.usage_bytes = s.node_bytes + s.session_bytes + s.history_bytes;
	return s;
}

static uint64_t amount_above(uint64_t value, uint64_t limit)
{
	return value > limit ? value - limit : 0;
}

/* The used fraction of the reserve stays the same. Otherwise each change of the derived capacity
 * would hand out a new reserve. */
void reserve_rebase(struct cell *c, const struct cell_space *former)
{
	const struct cell_space now = cell_space(c);
	uint64_t used = 0;

	if (former->capacity_bytes != 0)
		used = amount_above(former->usage_bytes, former->reserve_from_bytes);
	if (used != 0 && now.capacity_bytes != former->capacity_bytes)
		used = used / (former->capacity_bytes >> 16) * (now.capacity_bytes >> 16);
	c->meta.space.excess_bytes = 0;
	if (now.capacity_bytes != 0)
		c->meta.space.excess_bytes = amount_above(now.usage_bytes,
							  now.capacity_bytes + used);
}

void reserve_follow(struct cell *c)
{
	struct cell_space now;

	if (c->meta.space.excess_bytes == 0)
		return;
	now = cell_space(c);
	if (now.usage_bytes < now.reserve_from_bytes)
		c->meta.space.excess_bytes = amount_above(now.usage_bytes, now.capacity_bytes);
}

/* The derived capacity can fall for a moment, for example while a replica restarts. The replicas
 * already store the history, so it only stops growing then. An operator's override does trim it. */
enum error apply_capacity(struct cell *c, const struct entry *e, struct result *r)
{
	struct space_meta *m = &c->meta.space;
	const uint64_t allowed = space_for_history(c), needed = cell_history_totals(c).needed_bytes;

	(void)r;
	if (c->meta.format < CELL_FORMAT_SPACE || !capacity_is_sound(e->capacity.bytes))
		return ERROR_MALFORMED;
	if (e->capacity.is_override)
		m->override_bytes = e->capacity.bytes;
	else
		m->derived_bytes = e->capacity.bytes;
	m->history_kept_bytes = 0;
	if (c->meta.format >= CELL_FORMAT_HISTORY_KEPT && m->override_bytes == 0 &&
	    needed > space_for_history(c))
		m->history_kept_bytes = needed < allowed ? needed : allowed;
	return ERROR_OK;
}
