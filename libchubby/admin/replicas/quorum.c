#include "admin/replicas/quorum.h"

#include <stdio.h>
#include <string.h>

#include "base/time.h"

/* A disk is slow if a write takes longer than this, and also this many times as long as the fastest
 * quorum needs. One write may cost five syncs, so a smaller factor would be noise. */
#define SLOW_NS NS_PER_S
#define SLOW_FACTOR 8

static const char *const defect_texts[] = {
	[QUORUM_UNREACHABLE] = "is unreachable",
	[QUORUM_PASSIVE] = "does not participate",
	[QUORUM_DISK_HUNG] = "has a hung disk",
	[QUORUM_DISK_SLOW] = "has a slow disk",
	[QUORUM_NO_MASTER] = "does not hear from a master",
	[QUORUM_BEHIND] = "is catching up",
	[QUORUM_STOPPING] = "is stopping",
};

static bool contains(uint32_t set, uint32_t position)
{
	return (set >> position & 1) != 0;
}

static uint32_t size_of(uint32_t set)
{
	return (uint32_t)__builtin_popcount(set);
}

uint32_t quorum_set_of(const struct quorum_view *view, struct replica_id id)
{
	for (uint32_t i = 0; i < view->count; i++) {
		if (replica_equal(view->replicas[i].id, id))
			return 1u << i;
	}
	return 0;
}

uint32_t quorum_voters(const struct quorum_view *view)
{
	uint32_t voters = 0;

	for (uint32_t i = 0; i < view->count; i++)
		voters |= view->replicas[i].voting ? 1u << i : 0;
	return voters;
}

static bool is_slow(const struct quorum_view *view, int64_t disk_ns)
{
	uint32_t much_faster = 0;

	for (uint32_t i = 0; i < view->count; i++) {
		const struct quorum_replica *r = &view->replicas[i];

		much_faster += r->voting && !r->unreachable && !r->passive &&
			       r->disk_ns < disk_ns / SLOW_FACTOR;
	}
	return disk_ns > SLOW_NS && much_faster > size_of(quorum_voters(view)) / 2;
}

static enum quorum_defect defect_at(const struct quorum_view *view, uint32_t position)
{
	const struct quorum_replica *r = &view->replicas[position];

	if (r->unreachable)
		return QUORUM_UNREACHABLE;
	if (r->passive)
		return QUORUM_PASSIVE;
	if (r->disk_hung)
		return QUORUM_DISK_HUNG;
	if (is_slow(view, r->disk_ns))
		return QUORUM_DISK_SLOW;
	if (r->lacks_master)
		return QUORUM_NO_MASTER;
	if (r->behind)
		return QUORUM_BEHIND;
	return r->stopping ? QUORUM_STOPPING : QUORUM_HEALTHY;
}

enum quorum_defect quorum_defect_of(const struct quorum_view *view, struct replica_id id)
{
	const uint32_t set = quorum_set_of(view, id);

	return set != 0 ? defect_at(view, (uint32_t)__builtin_ctz(set)) : QUORUM_UNREACHABLE;
}

/* A link must work in both directions. */
static bool are_linked(const struct quorum_view *view, uint32_t a, uint32_t b)
{
	return a == b ||
	       (!contains(view->replicas[a].unheard, b) && !contains(view->replicas[b].unheard, a));
}

static bool has_quorum(const struct quorum_view *view, uint32_t healthy, uint32_t quorum)
{
	uint32_t electable = 0;

	for (uint32_t i = 0; i < view->count; i++) {
		uint32_t linked = 0;

		for (uint32_t k = 0; contains(healthy, i) && k < view->count; k++)
			linked += contains(healthy, k) && are_linked(view, i, k);
		if (linked >= quorum && replica_equal(view->replicas[i].id, view->master))
			return true;
		electable += linked >= quorum;
	}
	return electable >= quorum;
}

/* Tries every combination of failures, of which there are at most 2^MEMBERS_MAX. */
static uint32_t count_tolerated(const struct quorum_view *view, uint32_t healthy, uint32_t quorum)
{
	uint32_t tolerated = size_of(healthy) - quorum;

	for (uint32_t failed = healthy; failed != 0; failed = (failed - 1) & healthy) {
		if (size_of(failed) <= tolerated && !has_quorum(view, healthy & ~failed, quorum))
			tolerated = size_of(failed) - 1;
	}
	return tolerated;
}

static void reason_add(struct quorum_verdict *v, struct replica_id id, const char *text)
{
	const size_t used = strlen(v->reason);

	(void)snprintf(v->reason + used, sizeof(v->reason) - used, "%sreplica %u %s",
		       used > 0 ? ", " : "", id.n, text);
}

static void reason_add_link(struct quorum_verdict *v, const struct quorum_view *view,
			    uint32_t healthy)
{
	char text[64];

	for (uint32_t i = 0; i < view->count; i++) {
		for (uint32_t k = i + 1; contains(healthy, i) && k < view->count; k++) {
			if (!contains(healthy, k) || are_linked(view, i, k))
				continue;
			(void)snprintf(text, sizeof(text), "and replica %u do not reach each other",
				       view->replicas[k].id.n);
			reason_add(v, view->replicas[i].id, text);
			return;
		}
	}
}

struct quorum_verdict quorum_judge(const struct quorum_view *view, uint32_t voters,
				   uint32_t leaving)
{
	struct quorum_verdict v = {.quorum = size_of(voters) / 2 + 1};
	uint32_t healthy = 0;

	for (uint32_t i = 0; i < view->count; i++) {
		const enum quorum_defect defect = defect_at(view, i);

		if (!contains(voters & ~leaving, i))
			continue;
		if (defect == QUORUM_HEALTHY)
			healthy |= 1u << i;
		else
			reason_add(&v, view->replicas[i].id, defect_texts[defect]);
	}
	v.healthy = size_of(healthy);
	v.holds = has_quorum(view, healthy, v.quorum);
	if (v.holds)
		v.tolerates = count_tolerated(view, healthy, v.quorum);
	v.links_matter = v.healthy >= v.quorum && (!v.holds || v.tolerates < v.healthy - v.quorum);
	if (v.links_matter)
		reason_add_link(&v, view, healthy);
	return v;
}
