#include "blank/host_disk.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/cell_init.h"
#include "base/check.h"
#include "base/clock.h"
#include "blank/host_restore.h"
#include "blank/volume.h"

void blank_disk_close(struct blank_disk *d)
{
	store_blank_close(d->file);
	d->file = NULL;
}

enum error blank_disk_save(struct blank_disk *d, const struct blank *next, char **ret_trouble)
{
	struct buffer record;
	enum error e;

	buffer_init(&record, STORE_BLANK_MAX_BYTES);
	blank_encode(next, &record);
	e = store_blank_write(d->file, buffer_view(&record), ret_trouble);
	buffer_release(&record);
	if (e == ERROR_OK)
		d->state = *next;
	else
		blank_disk_close(d);
	return e;
}

static enum error take_record(struct blank_disk *d, struct bytes record, char **ret_trouble)
{
	struct blank next = {.format = STORE_SCHEMA_VERSION};

	/* Another process may have made one before this one had the lock. */
	if (store_is_there(d->directory)) {
		*ret_trouble = mem_format("%s holds a replica by now", d->directory);
		return ERROR_UNAVAILABLE;
	}
	if (record.size == 0) {
		clock_random_bytes(next.incarnation, sizeof(next.incarnation));
		return blank_disk_save(d, &next, ret_trouble);
	}
	if (!blank_decode(record, &next)) {
		*ret_trouble = mem_format("a newer version wrote %s/" CELL_INIT_FILE
					  ": install that version",
					  d->directory);
		return ERROR_STORAGE_VERSION;
	}
	d->state = next;
	return ERROR_OK;
}

enum error blank_disk_open(struct blank_disk *d, char **ret_trouble)
{
	struct buffer record;
	char *place = NULL;
	enum error e;

	CHECK(d->file == NULL);
	if (volume_check(d->directory, VOLUME_FSTAB, &place) == VOLUME_MISSING) {
		*ret_trouble = mem_format("no volume is mounted at %s, as " VOLUME_FSTAB
					  " wants it",
					  place);
		free(place);
		return ERROR_UNAVAILABLE;
	}
	buffer_init(&record, STORE_BLANK_MAX_BYTES);
	e = store_blank_open(d->directory, &d->file, &record, ret_trouble);
	if (e == ERROR_OK)
		e = take_record(d, buffer_view(&record), ret_trouble);
	if (e == ERROR_OK)
		d->state.staged_digest = staging_digest(d->directory);
	else
		blank_disk_close(d);
	buffer_release(&record);
	return e;
}

/* Reads an id of 16 bytes as the protocol has it: two numbers, the high one first. */
static struct incarnation numbers_of(const uint8_t id[16])
{
	struct incarnation n = {0};

	for (int i = 0; i < 8; i++) {
		n.high = n.high << 8 | id[i];
		n.low = n.low << 8 | id[8 + i];
	}
	return n;
}

enum error blank_disk_make(struct blank_disk *d, const char *cell, const char *web_address,
			   char **ret_trouble)
{
	const struct cell_plan *p = &d->state.plan;
	struct store_identity id = {
		.cell_id_high = numbers_of(p->cell_id).high,
		.cell_id_low = numbers_of(p->cell_id).low,
		.created_unix_ms = p->created_unix_ms,
		.self = cell_plan_member(p, d->state.incarnation)->replica,
		.incarnation = numbers_of(d->state.incarnation),
		.member_count = p->member_count,
		.format = p->format,
	};
	enum error e;

	snprintf(id.cell_name, sizeof(id.cell_name), "%s", cell);
	memcpy(id.handle_key, p->handle_key, sizeof(id.handle_key));
	for (uint32_t i = 0; i < p->member_count; i++) {
		struct store_member *m = &id.members[i];

		m->replica = p->members[i].replica;
		m->incarnation = numbers_of(p->members[i].incarnation);
		memcpy(m->address, p->members[i].address, sizeof(m->address));
		memcpy(m->peer_address, p->members[i].peer_address, sizeof(m->peer_address));
		if (replica_equal(m->replica, id.self))
			snprintf(m->web_address, sizeof(m->web_address), "%s", web_address);
	}
	if (p->backup_digest == 0)
		return store_blank_genesis(&d->file, &id, ret_trouble);
	e = restore_staged(d, &id, ret_trouble);
	blank_disk_close(d);
	return e;
}
