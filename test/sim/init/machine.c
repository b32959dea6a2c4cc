/*
 * The host of a blank replica, as blank/blank.h asks for it. Each durable step is atomic, and a
 * crash may come between any two. A machine is called host-N, and also alias-N.
 */
#include "world.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"

#define RECORD_MAX_BYTES ((size_t)64 << 10)

void machine_add(struct world *w, char ret_name[NAME_BYTES])
{
	CHECK(w->machine_count < MACHINES_MAX);
	buffer_init(&w->machines[w->machine_count].record, RECORD_MAX_BYTES);
	(void)snprintf(ret_name, NAME_BYTES, "host-%u:7401", w->machine_count++);
}

uint32_t machine_of(const char *name)
{
	return (uint32_t)strtoul(strchr(name, '-') + 1, NULL, 10);
}

static void start(struct world *w, struct machine *m)
{
	m->call.id = 0;
	m->blank = (struct blank){.format = CELL_PLAN_FORMAT_FIRST +
					    (m->mistake == MISTAKE_FORMAT)};
	if (m->store.cell != NULL) {
		m->stage = m->record.size > 0 ? STAGE_DELETE : STAGE_ANSWER;
	} else if (m->record.size > 0) {
		world_require(w, blank_decode(buffer_view(&m->record), &m->blank),
			      "a record is not decoded");
		m->stage = STAGE_WAIT;
	} else {
		m->next = m->blank;
		world_random(w, m->next.incarnation, sizeof(m->next.incarnation));
		m->promised = NULL;
		m->stage = STAGE_SAVE;
	}
}

static void answer(struct world *w, struct machine *m)
{
	struct wire_planned_member room[MEMBERS_MAX];
	struct reply r = {.kind = MESSAGE_INIT_CELL};
	char peer[NAME_BYTES];

	if (m->store.cell != NULL) {
		r.init_cell.state = WIRE_INIT_MEMBER;
		r.init_cell.replica = m->store.replica;
		r.cell_id = (struct bytes){m->store.cell->plan.cell_id, WIRE_CELL_ID_BYTES};
	} else {
		/* Its addresses follow the name by which it is called, so they do not reveal that
		 * two names are one replica. */
		(void)snprintf(peer, sizeof(peer), "%.*s:7501", (int)strcspn(m->called, ":"),
			       m->mistake == MISTAKE_PEER_ADDRESS ? "same" : m->called);
		m->blank.staged_digest = m->staged;
		r = blank_reply(&m->blank, room);
		r.init_cell.can_restore = true;
		r.init_cell.has_backups = m->stored_backup != 0;
		r.init_cell.latest.digest = r.init_cell.latest.revision = m->stored_backup;
		r.init_cell.address = bytes_of_text(m->called);
		r.init_cell.peer_address = bytes_of_text(peer);
		r.init_cell.now_unix_ms = world_unix_ms(w) + (m->mistake == MISTAKE_CLOCK
								      ? 2 * CELL_INIT_CLOCKS_MS
								      : 0);
		if (m->mistake == MISTAKE_CERTIFICATE)
			r.init_cell.misfit = bytes_of_text("its certificate has another number");
	}
	r.init_cell.cell = bytes_of_text(m->mistake == MISTAKE_NAME ? "other" : "test");
	net_send_reply(w, m->call, &r);
	m->call.id = 0;
}

static void make(struct world *w, struct machine *m)
{
	const struct planned_member *own = cell_plan_member(&m->blank.plan, m->blank.incarnation);

	if (!m->blank.is_reserved || own == NULL) {
		world_require(w, false, "a store is to be created without a reservation");
		return;
	}
	m->creating = (struct store){check_plan(w, &m->blank.plan), own->replica};
	m->is_readmitted = false;
	m->stage = STAGE_CREATE;
}

void machine_request(struct world *w, struct call call, const struct request *r)
{
	struct machine *m = &w->machines[call.machine];
	enum blank_action action = BLANK_STAY;

	m->blank.staged_digest = m->staged;
	if (m->stage != STAGE_RUN)
		action = blank_request(&m->blank, r, &m->next);
	if (action == BLANK_STAGE)
		m->staged = r->init_cell.plan.backup_digest;
	w->admins[call.admin].is_delivered |= call.id == w->admins[call.admin].call.id;
	m->call = call;
	(void)snprintf(m->called, sizeof(m->called), "%.*s", (int)r->init_cell.address.size,
		       (const char *)r->init_cell.address.data);
	if (action == BLANK_SAVE)
		m->stage = STAGE_SAVE;
	else if (action == BLANK_MAKE)
		make(w, m);
	else
		answer(w, m);
}

/* The protocol of readmission itself is simulated by ../members. */
bool machine_readmit(struct world *w, uint32_t i, struct known_plan *cell)
{
	struct machine *m = &w->machines[i];
	uint32_t stores = 0;

	for (uint32_t k = 0; k < w->machine_count; k++)
		stores += w->machines[k].store.cell == cell;
	if (m->stage != STAGE_WAIT || stores <= cell->plan.member_count / 2 ||
	    blank_sees_cell(&m->blank, cell->plan.cell_id) != BLANK_REJOIN)
		return false;
	for (uint32_t k = 0; k < cell->plan.member_count; k++) {
		if (machine_of(cell->plan.members[k].address) != i)
			continue;
		m->creating = (struct store){cell, cell->plan.members[k].replica};
		m->is_readmitted = true;
		m->stage = STAGE_CREATE;
		w->counts->readmissions++;
		return true;
	}
	return false;
}

static void look_for_cell(struct world *w, uint32_t i)
{
	const struct machine *other = &w->machines[rng_below(&w->rng, w->machine_count)];
	struct machine *m = &w->machines[i];

	if (other->stage != STAGE_RUN || machine_readmit(w, i, other->store.cell) ||
	    blank_sees_cell(&m->blank, other->store.cell->plan.cell_id) != BLANK_MAKE)
		return;
	w->counts->made_by_join++;
	make(w, m);
}

static void advance(struct world *w, uint32_t i)
{
	struct machine *m = &w->machines[i];

	if (m->stage == STAGE_DOWN) {
		start(w, m);
	} else if (m->stage == STAGE_SAVE) {
		world_trace(w, "host-%u saves its %s", i,
			    m->next.is_reserved ? "reservation" : "incarnation");
		buffer_clear(&m->record);
		blank_encode(&m->next, &m->record);
		m->blank = m->next;
		check_saved(w, m);
		m->stage = STAGE_ANSWER;
	} else if (m->stage == STAGE_CREATE) {
		world_trace(w, "host-%u creates a store of cell %td%s", i,
			    m->creating.cell - w->plans, m->is_readmitted ? " by readmission" : "");
		m->store = m->creating;
		check_created(w, m);
		m->stage = STAGE_DELETE;
	} else if (m->stage == STAGE_DELETE) {
		buffer_clear(&m->record);
		m->stage = STAGE_ANSWER;
	} else if (m->stage == STAGE_ANSWER) {
		m->stage = m->store.cell != NULL ? STAGE_RUN : STAGE_WAIT;
		if (m->stage == STAGE_RUN)
			check_runs(m);
		if (m->call.id != 0)
			answer(w, m);
	} else if (m->stage == STAGE_WAIT && w->has_join && world_one_in(w, 8)) {
		look_for_cell(w, i);
	}
}

void machine_delete_record(struct world *w, uint32_t i)
{
	world_trace(w, "host-%u loses its record", i);
	buffer_clear(&w->machines[i].record);
	w->machines[i].stage = STAGE_DOWN;
	w->has_lost = true;
}

static void lose(struct world *w, uint32_t i)
{
	struct machine *m = &w->machines[i];

	if (m->store.cell != NULL && world_one_in(w, 2)) {
		w->counts->lost_stores++;
	} else {
		w->counts->lost_disks++;
		m->staged = 0;
		machine_delete_record(w, i);
	}
	world_trace(w, "host-%u loses any store", i);
	m->store.cell = NULL;
	w->has_lost = true;
	w->losses_left--;
}

void machine_tick(struct world *w, uint32_t i)
{
	struct machine *m = &w->machines[i];
	const bool rests = m->stage == STAGE_WAIT || m->stage == STAGE_RUN;

	if (w->has_faults && m->stage != STAGE_DOWN &&
	    world_one_in(w, rests ? (w->losses_left > 0 ? 80 : 200) : 20)) {
		world_trace(w, "host-%u crashes", i);
		w->counts->crashes[m->stage]++;
		m->stage = STAGE_DOWN;
		if (w->losses_left > 0 && world_one_in(w, 3))
			lose(w, i);
	} else if (world_one_in(w, 2)) {
		advance(w, i);
	}
}
