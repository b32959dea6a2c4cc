#include "blank/blank.h"

#include <string.h>

#include "base/check.h"
#include "wire/codec.h"

#define RECORD_ARENA_MAX_BYTES ((size_t)64 << 10)

static bool may_stage(const struct blank *b, const struct cell_plan *p)
{
	if (b->is_reserved && b->plan.backup_digest != p->backup_digest)
		return false;
	return p->backup_digest != 0 && cell_plan_member(p, b->incarnation) != NULL;
}

enum blank_action blank_request(const struct blank *b, const struct request *r,
				struct blank *ret_next)
{
	struct blank next = *b;

	if (r->init_cell.step == WIRE_INIT_ASK || r->init_cell.step == WIRE_INIT_READ ||
	    !cell_plan_read(&r->init_cell.plan, &next.plan))
		return BLANK_STAY;
	if (r->init_cell.step == WIRE_INIT_MAKE)
		return b->is_reserved && cell_plan_has_id(&b->plan, next.plan.cell_id) ? BLANK_MAKE
										       : BLANK_STAY;
	if (r->init_cell.step == WIRE_INIT_STAGE)
		return may_stage(b, &next.plan) ? BLANK_STAGE : BLANK_STAY;
	if (next.plan.backup_digest != 0 && next.plan.backup_digest != b->staged_digest)
		return BLANK_STAY;
	if (b->is_reserved || next.plan.format > b->format ||
	    cell_plan_member(&next.plan, b->incarnation) == NULL)
		return BLANK_STAY;
	next.is_reserved = true;
	*ret_next = next;
	return BLANK_SAVE;
}

enum blank_action blank_sees_cell(const struct blank *b, const uint8_t cell_id[WIRE_CELL_ID_BYTES])
{
	if (!b->is_reserved)
		return BLANK_REJOIN;
	/* That the cell runs shows that all its disks were reserved. */
	return cell_plan_has_id(&b->plan, cell_id) ? BLANK_MAKE : BLANK_STAY;
}

struct reply blank_reply(const struct blank *b, struct wire_planned_member room[MEMBERS_MAX])
{
	struct reply r = {.kind = MESSAGE_INIT_CELL};

	r.init_cell.state = b->is_reserved ? WIRE_INIT_RESERVED : WIRE_INIT_BLANK;
	r.init_cell.incarnation = (struct bytes){b->incarnation, sizeof(b->incarnation)};
	r.init_cell.format = b->format;
	r.init_cell.staged_digest = b->staged_digest;
	if (b->is_reserved)
		r.init_cell.plan = cell_plan_view(&b->plan, room);
	return r;
}

/* The record is the answer that tells the state. */
void blank_encode(const struct blank *b, struct buffer *ret_record)
{
	struct wire_planned_member room[MEMBERS_MAX];
	const struct reply r = blank_reply(b, room);
	enum error e = wire_encode_reply(&r, ret_record);

	CHECK(e == ERROR_OK);
}

bool blank_decode(struct bytes record, struct blank *b)
{
	struct blank read = {.format = b->format};
	const char *trouble = NULL;
	struct reply r = {0};
	struct arena arena;
	bool good;

	arena_init(&arena, RECORD_ARENA_MAX_BYTES);
	good = wire_decode_reply(MESSAGE_INIT_CELL, record, &arena, &r, &trouble) == ERROR_OK &&
	       r.init_cell.incarnation.size == sizeof(read.incarnation);
	if (good)
		memcpy(read.incarnation, r.init_cell.incarnation.data, sizeof(read.incarnation));
	read.is_reserved = good && r.init_cell.state != WIRE_INIT_BLANK;
	if (read.is_reserved)
		good = cell_plan_read(&r.init_cell.plan, &read.plan) &&
		       read.plan.format <= read.format &&
		       cell_plan_member(&read.plan, read.incarnation) != NULL;
	if (good)
		*b = read;
	arena_release(&arena);
	return good;
}
