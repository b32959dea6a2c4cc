#include "admin/replicas/cell_plan.h"

#include <string.h>

#include "base/address.h"

static bool address_read(struct bytes from, char ret_text[WIRE_ADDRESS_MAX_BYTES])
{
	struct address a;

	if (from.size >= WIRE_ADDRESS_MAX_BYTES || address_parse(from, &a) != NULL ||
	    address_call_trouble(&a) != NULL)
		return false;
	memcpy(ret_text, from.data, from.size);
	ret_text[from.size] = '\0';
	return true;
}

bool planned_member_read(const struct wire_planned_member *from, struct planned_member *ret_member)
{
	struct planned_member m = {.replica = from->replica};

	if (m.replica.n < 1 || m.replica.n > REPLICA_ID_MAX ||
	    from->incarnation.size != sizeof(m.incarnation) ||
	    !address_read(from->address, m.address) ||
	    !address_read(from->peer_address, m.peer_address))
		return false;
	memcpy(m.incarnation, from->incarnation.data, sizeof(m.incarnation));
	*ret_member = m;
	return true;
}

bool cell_plan_read(const struct wire_plan *from, struct cell_plan *ret_plan)
{
	struct cell_plan p = {
		.created_unix_ms = from->created_unix_ms,
		.backup_digest = from->backup_digest,
		.tokens_above = from->tokens_above,
		.lock_wait_ms = from->has_lock_wait ? from->lock_wait_ms
						    : CELL_PLAN_LOCK_WAIT_DEFAULT_MS,
		.format = from->backup_digest != 0 ? from->restore_format : from->format,
	};

	if (from->cell_id.size != sizeof(p.cell_id) ||
	    from->handle_key.size != sizeof(p.handle_key) || from->member_count % 2 == 0 ||
	    from->member_count > MEMBERS_MAX || p.format < CELL_PLAN_FORMAT_FIRST ||
	    p.created_unix_ms <= 0 || p.lock_wait_ms < 0 ||
	    p.lock_wait_ms > CELL_PLAN_LOCK_WAIT_MAX_MS)
		return false;
	memcpy(p.cell_id, from->cell_id.data, sizeof(p.cell_id));
	memcpy(p.handle_key, from->handle_key.data, sizeof(p.handle_key));
	for (; p.member_count < from->member_count; p.member_count++) {
		struct planned_member *m = &p.members[p.member_count];

		if (!planned_member_read(&from->members[p.member_count], m) ||
		    cell_plan_member(&p, m->incarnation) != NULL)
			return false;
		for (uint32_t i = 0; i < p.member_count; i++) {
			if (replica_equal(p.members[i].replica, m->replica))
				return false;
		}
	}
	*ret_plan = p;
	return true;
}

struct wire_plan cell_plan_view(const struct cell_plan *p,
				struct wire_planned_member room[MEMBERS_MAX])
{
	for (uint32_t i = 0; i < p->member_count; i++) {
		const struct planned_member *m = &p->members[i];

		room[i] = (struct wire_planned_member){
			.replica = m->replica,
			.incarnation = {m->incarnation, sizeof(m->incarnation)},
			.address = bytes_of_text(m->address),
			.peer_address = bytes_of_text(m->peer_address),
		};
	}
	return (struct wire_plan){
		.cell_id = {p->cell_id, sizeof(p->cell_id)},
		.handle_key = {p->handle_key, sizeof(p->handle_key)},
		.created_unix_ms = p->created_unix_ms,
		.format = p->backup_digest != 0 ? 0 : p->format,
		.restore_format = p->backup_digest != 0 ? p->format : 0,
		.backup_digest = p->backup_digest,
		.tokens_above = p->tokens_above,
		.has_lock_wait = p->backup_digest != 0,
		.lock_wait_ms = p->backup_digest != 0 ? p->lock_wait_ms : 0,
		.member_count = p->member_count,
		.members = room,
	};
}

const struct planned_member *cell_plan_member(const struct cell_plan *p,
					      const uint8_t incarnation[WIRE_INCARNATION_BYTES])
{
	for (uint32_t i = 0; i < p->member_count; i++) {
		if (memcmp(p->members[i].incarnation, incarnation, WIRE_INCARNATION_BYTES) == 0)
			return &p->members[i];
	}
	return NULL;
}

bool cell_plan_has_id(const struct cell_plan *p, const uint8_t cell_id[WIRE_CELL_ID_BYTES])
{
	return memcmp(p->cell_id, cell_id, sizeof(p->cell_id)) == 0;
}

bool stored_backup_is_newer(const struct wire_stored_backup *a, const struct wire_stored_backup *b)
{
	if (a->revision != b->revision)
		return a->revision > b->revision;
	if (a->taken_unix_ms != b->taken_unix_ms)
		return a->taken_unix_ms > b->taken_unix_ms;
	return a->digest > b->digest;
}
