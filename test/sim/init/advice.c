/*
 * After the faults, each administrator repeats the command, and does what it says, until it
 * succeeds. Requests of earlier commands may still arrive meanwhile.
 */
#include "world.h"

#include <stdio.h>
#include <string.h>

/* A refusal is about one replica, so a list may need several for each. */
#define ATTEMPTS_MAX (3 * LIST_MAX)

/* Runs the command that a message quotes, as a person would copy it. */
static bool run_quoted(struct world *w, uint32_t who)
{
	static const char start[] = "`chubby cell init";
	struct admin *a = &w->admins[who];
	const char *at = strstr(a->command.why, start);
	const struct list own = a->list;
	bool has_succeeded;

	if (at == NULL)
		return world_require(w, false, "the advice quotes no command");
	at += strlen(start);
	for (a->list.count = 0; *at == ' ' && a->list.count < LIST_MAX; a->list.count++) {
		const size_t size = strcspn(++at, " `");

		(void)snprintf(a->list.names[a->list.count], NAME_BYTES, "%.*s", (int)size, at);
		at += size;
	}
	has_succeeded = admin_run(w, who);
	a->list = own;
	return has_succeeded;
}

static void delete_record(struct world *w, const struct admin *a, uint32_t culprit)
{
	world_require(w, strstr(a->command.why, "file " CELL_INIT_FILE) != NULL,
		      "the advice does not name the file");
	machine_delete_record(w, culprit);
}

/* Finishes the other cell, unless that fails or it is not wanted. */
static void follow_reserved(struct world *w, uint32_t who, uint32_t culprit)
{
	const struct admin told = w->admins[who];

	if (world_one_in(w, 2) || !run_quoted(w, who))
		delete_record(w, &told, culprit);
}

/* Makes a reserved replica blank, or replaces the disk of a member, or else names other machines in
 * the place of all members. */
static void follow_beside_cell(struct world *w, struct admin *a, uint32_t culprit)
{
	if (a->command.replicas[a->command.culprit].state == WIRE_INIT_RESERVED) {
		delete_record(w, a, culprit);
		return;
	}
	for (uint32_t i = 0; i < a->list.count; i++) {
		struct known_plan *cell = w->machines[machine_of(a->list.names[i])].store.cell;

		if (cell != NULL && machine_readmit(w, culprit, cell))
			return;
	}
	for (uint32_t i = 0; i < a->list.count; i++) {
		if (a->members >> i & 1)
			machine_add(w, a->list.names[i]);
	}
}

static void correct_settings(struct world *w)
{
	for (uint32_t i = 0; i < w->machine_count; i++) {
		if (w->machines[i].mistake != MISTAKE_NONE)
			w->machines[i].stage = STAGE_DOWN;
		w->machines[i].mistake = MISTAKE_NONE;
	}
}

/* Repeats the command that has reserved the replica, or else accepts the cell that exists. */
static void follow_other_source(struct admin *a)
{
	const struct cell_plan *p = &a->command.replicas[a->command.culprit].plan;

	a->source = (struct cell_init_source){p->backup_digest != 0 ? WIRE_SOURCE_FILE
								    : WIRE_SOURCE_EMPTY,
					      p->backup_digest, p->tokens_above, p->lock_wait_ms};
}

static void follow(struct world *w, uint32_t who)
{
	struct admin *a = &w->admins[who];
	char *culprit = a->list.names[a->command.culprit];

	if (a->command.result == CELL_INIT_TWICE)
		machine_add(w, culprit);
	else if (a->command.result == CELL_INIT_DISAGREE)
		correct_settings(w);
	else if (a->command.result == CELL_INIT_RESERVED)
		follow_reserved(w, who, machine_of(culprit));
	else if (a->command.result == CELL_INIT_BESIDE_CELL)
		follow_beside_cell(w, a, machine_of(culprit));
	else if (a->command.result == CELL_INIT_BESIDE_BACKUPS)
		a->source.kind = world_one_in(w, 2) ? WIRE_SOURCE_LATEST : WIRE_SOURCE_EMPTY;
	else if (a->command.result == CELL_INIT_NO_BACKUP)
		a->source = (struct cell_init_source){.kind = WIRE_SOURCE_FILE, .digest = 1};
	else if (a->command.result == CELL_INIT_OTHER_SOURCE)
		follow_other_source(a);
}

/* Checks the disks themselves. An answer could be older than the last loss. */
static bool has_cell(const struct world *w, const struct list *l)
{
	const struct known_plan *cell = w->machines[machine_of(l->names[0])].store.cell;

	for (uint32_t i = 1; i < l->count; i++) {
		if (w->machines[machine_of(l->names[i])].store.cell != cell)
			return false;
	}
	return cell != NULL;
}

void advice_follow_all(struct world *w)
{
	bool has_succeeded[ADMINS];

	for (uint32_t who = 0; who < ADMINS; who++) {
		if (w->admins[who].is_running)
			admin_run(w, who);
	}
	for (uint32_t who = 0; who < ADMINS; who++)
		has_succeeded[who] = admin_run(w, who);
	if (w->situation == OVERLAP && !w->has_lost)
		world_require(w, has_succeeded[0] || has_succeeded[1],
			      "two commands block each other");
	if (w->situation == BESIDE_CELL && !w->has_lost)
		world_require(w, w->plan_count == 1, "a plan is sent beside a cell");
	for (uint32_t who = 0; who < ADMINS; who++) {
		/* The first administrator may have changed what the second one was told. */
		bool is_done = has_succeeded[who] || (who > 0 && admin_run(w, who));

		for (uint32_t n = 0; !is_done && w->failure == NULL; n++) {
			world_require(w, n < ATTEMPTS_MAX, "the advice does not lead to a cell");
			follow(w, who);
			is_done = admin_run(w, who);
		}
		world_require(w, has_cell(w, &w->admins[who].list),
			      "the last command has succeeded without a cell");
	}
}
