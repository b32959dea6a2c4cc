/* The invariants. They look at requests and disks, and not into the command's state. */
#include "world.h"

#include <string.h>

#include "base/check.h"

static bool is_same_plan(const struct cell_plan *a, const struct cell_plan *b)
{
	return a->created_unix_ms == b->created_unix_ms && a->format == b->format &&
	       a->backup_digest == b->backup_digest && a->tokens_above == b->tokens_above &&
	       memcmp(a->handle_key, b->handle_key, sizeof(a->handle_key)) == 0 &&
	       a->member_count == b->member_count &&
	       memcmp(a->members, b->members, a->member_count * sizeof(a->members[0])) == 0;
}

struct known_plan *check_plan(struct world *w, const struct cell_plan *p)
{
	for (uint32_t i = 0; i < w->plan_count; i++) {
		if (memcmp(w->plans[i].plan.cell_id, p->cell_id, sizeof(p->cell_id)) != 0)
			continue;
		world_require(w, is_same_plan(&w->plans[i].plan, p), "two plans have one id");
		return &w->plans[i];
	}
	CHECK(w->plan_count < PLANS_MAX);
	w->plans[w->plan_count].plan = *p;
	return &w->plans[w->plan_count++];
}

static bool is_reserved_by_all(const struct known_plan *p)
{
	return p->reserved == (1u << p->plan.member_count) - 1;
}

static uint32_t machines_of(const struct list *l)
{
	uint32_t machines = 0;

	for (uint32_t i = 0; i < l->count; i++)
		machines |= 1u << machine_of(l->names[i]);
	return machines;
}

static bool has_mistake(const struct world *w)
{
	for (uint32_t i = 0; i < w->machine_count; i++) {
		if (w->machines[i].mistake != MISTAKE_NONE)
			return true;
	}
	return false;
}

static uint64_t newest_backup(const struct world *w, const struct list *l)
{
	uint64_t newest = 0;

	for (uint32_t i = 0; i < l->count; i++) {
		const uint64_t stored = w->machines[machine_of(l->names[i])].stored_backup;

		newest = stored > newest ? stored : newest;
	}
	return newest;
}

static void check_source(struct world *w, const struct admin *a, const struct cell_plan *p,
			 bool is_new)
{
	const uint64_t newest = newest_backup(w, &a->list);

	if (a->source.kind == WIRE_SOURCE_DEFAULT)
		world_require(w, !is_new || newest == 0, "an empty cell is planned beside backups");
	else if (a->source.kind == WIRE_SOURCE_LATEST)
		world_require(w, newest != 0 && p->backup_digest == newest,
			      "the plan does not restore the latest backup");
	else
		world_require(w, p->backup_digest == a->source.digest,
			      "a command works on a plan with other contents");
}

void check_request(struct world *w, const struct admin *a, const struct request *r)
{
	const uint32_t plans_before = w->plan_count;
	const struct known_plan *known;
	struct cell_plan plan;

	if (r->init_cell.step == WIRE_INIT_ASK ||
	    !world_require(w, cell_plan_read(&r->init_cell.plan, &plan), "a plan is malformed"))
		return;
	known = check_plan(w, &plan);
	world_require(w, !has_mistake(w), "a plan is sent to replicas that disagree");
	if (r->init_cell.step != WIRE_INIT_MAKE)
		check_source(w, a, &plan, w->plan_count > plans_before);
	if (r->init_cell.step != WIRE_INIT_MAKE)
		world_require(w, a->members == 0, "a command that has found a member reserves");
	else
		world_require(w, is_reserved_by_all(known), "MAKE is sent before all are reserved");
}

void check_saved(struct world *w, struct machine *m)
{
	struct known_plan *known = m->blank.is_reserved ? check_plan(w, &m->blank.plan) : NULL;
	const struct planned_member *own;

	world_require(w, m->promised == NULL || m->promised == known,
		      "an incarnation is reserved for two plans");
	m->promised = known;
	if (known == NULL)
		return;
	own = cell_plan_member(&known->plan, m->blank.incarnation);
	if (world_require(w, own != NULL, "a disk is reserved for a plan that does not name it"))
		known->reserved |= 1u << (own - known->plan.members);
}

void check_created(struct world *w, struct machine *m)
{
	struct known_plan *cell = m->store.cell;

	world_require(w, is_reserved_by_all(cell), "a store is created before all are reserved");
	world_require(w, m->promised == (m->is_readmitted ? NULL : cell), "two cells share a disk");
	world_require(w, m->is_readmitted || !(cell->ran >> (m->store.replica.n - 1) & 1),
		      "a member that has run gets an empty store");
	world_require(w,
		      m->is_readmitted || cell->plan.backup_digest == 0 ||
			      cell->plan.backup_digest == m->staged,
		      "a store is created without the plan's backup");
	cell->machines |= 1u << (m - w->machines);
}

void check_runs(struct machine *m)
{
	m->store.cell->ran |= 1u << (m->store.replica.n - 1);
}

static bool has_contents(const struct cell_plan *p, const struct cell_init_source *s)
{
	if (s->kind == WIRE_SOURCE_FILE)
		return p->backup_digest == s->digest && p->tokens_above == s->tokens_above;
	return s->kind != WIRE_SOURCE_LATEST || p->backup_digest != 0;
}

static bool were_one_cell(const struct world *w, const struct admin *a, uint32_t machines)
{
	for (uint32_t i = 0; i < w->plan_count; i++) {
		if ((w->plans[i].machines & machines) == machines &&
		    has_contents(&w->plans[i].plan, &a->source))
			return true;
	}
	return false;
}

void check_result(struct world *w, const struct admin *a)
{
	const uint32_t machines = machines_of(&a->list);
	const bool has_twice = (uint32_t)__builtin_popcount(machines) < a->list.count;
	const enum cell_init_result result = a->command.result;

	if (result == CELL_INIT_MADE || result == CELL_INIT_EXISTED) {
		world_require(w, were_one_cell(w, a, machines),
			      "a command succeeds without a cell of the requested contents");
		world_require(w, !has_twice, "a command accepts one replica under two names");
		return;
	}
	world_require(w, result != CELL_INIT_TWICE || has_twice, "two replicas are taken for one");
	world_require(w, result != CELL_INIT_DISAGREE || has_mistake(w),
		      "replicas that agree are said to disagree");
	world_require(w,
		      result == CELL_INIT_CHANGED ||
			      strstr(a->command.why, a->list.names[a->command.culprit]) != NULL,
		      "a refusal does not name its replica");
	world_require(w,
		      w->has_lost || (w->situation != EQUAL_LISTS && w->situation != OTHER_ORDER),
		      "a command refuses although nothing is wrong");
}
