#include "admin/cell_init.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/address.h"
#include "base/check.h"

/* The replicas are not asked at one instant, and another command may be at work. So a state that
 * looks wrong counts only in the last of these rounds. */
#define ROUNDS_MAX 5
/* The rest of a restored cell's id is its mark; see id_mark(). */
#define ID_RANDOM_BYTES 11

static void step_begin(struct cell_init *c, enum wire_init_step step)
{
	c->step = step;
	c->done = 0;
	for (c->queued = 0; c->queued < c->count; c->queued++)
		c->queue[c->queued] = c->queued;
}

void cell_init_begin(struct cell_init *c, uint32_t count, const char *const names[],
		     struct cell_init_source source, const uint8_t random[CELL_INIT_RANDOM_BYTES])
{
	CHECK(count % 2 == 1 && count <= MEMBERS_MAX);
	memset(c, 0, sizeof(*c));
	c->count = count;
	c->source = source;
	c->rounds = 1;
	for (uint32_t i = 0; i < count; i++)
		c->replicas[i].name = names[i];
	memcpy(c->random, random, sizeof(c->random));
	step_begin(c, WIRE_INIT_ASK);
}

/* Asks all again, or ends the command if that was the last round. Returns true. */
__attribute__((format(printf, 4, 5))) static bool refuse(struct cell_init *c,
							 enum cell_init_result result,
							 uint32_t culprit, const char *format, ...)
{
	va_list arguments;

	if (c->rounds++ < ROUNDS_MAX) {
		step_begin(c, WIRE_INIT_ASK);
		return true;
	}
	va_start(arguments, format);
	(void)vsnprintf(c->why, sizeof(c->why), format, arguments);
	va_end(arguments);
	c->result = result;
	c->culprit = culprit;
	return true;
}

static void refuse_changed(struct cell_init *c, uint32_t culprit)
{
	refuse(c, CELL_INIT_CHANGED, culprit,
	       "the replicas changed while the cell was made: repeat the command");
}

/* ---- what all have answered ----------------------------------------------------------------- */

static bool is_of_same_cell(const struct cell_init_replica *a, const struct cell_init_replica *b)
{
	return memcmp(a->cell_id, b->cell_id, sizeof(a->cell_id)) == 0;
}

static int disk_compare(const struct cell_init_replica *a, const struct cell_init_replica *b)
{
	return memcmp(a->as.incarnation, b->as.incarnation, sizeof(a->as.incarnation));
}

static bool is_same_replica(const struct cell_init_replica *a, const struct cell_init_replica *b)
{
	if (a->state == WIRE_INIT_MEMBER || b->state == WIRE_INIT_MEMBER)
		return a->state == b->state && is_of_same_cell(a, b) &&
		       replica_equal(a->as.replica, b->as.replica);
	return disk_compare(a, b) == 0;
}

static bool is_same_address(const char *one, const char *other)
{
	struct address a, b;

	return address_parse(bytes_of_text(one), &a) == NULL &&
	       address_parse(bytes_of_text(other), &b) == NULL && address_equal(&a, &b);
}

static bool is_loopback(const char *address)
{
	struct address a;

	return address_parse(bytes_of_text(address), &a) == NULL && address_is_loopback(&a);
}

/* Returns the position of the first replica in that state; `count`: there is none. */
static uint32_t first_in(const struct cell_init *c, enum wire_init_state state)
{
	uint32_t i = 0;

	while (i < c->count && c->replicas[i].state != state)
		i++;
	return i;
}

static bool refuses_names(struct cell_init *c)
{
	for (uint32_t i = 0; i < c->count; i++) {
		for (uint32_t k = 0; k < i; k++) {
			const struct cell_init_replica *a = &c->replicas[k], *b = &c->replicas[i];

			if (is_same_replica(a, b))
				return refuse(c, CELL_INIT_TWICE, i,
					      "%s and %s are one replica, or have copies of one "
					      "directory: name each replica once",
					      a->name, b->name);
			if (strcmp(a->cell, b->cell) != 0)
				return refuse(
					c, CELL_INIT_DISAGREE, i,
					"%s is for the cell %s, and %s for the cell %s: check "
					"the addresses, and the setting new-cell",
					a->name, a->cell, b->name, b->cell);
		}
	}
	return false;
}

static bool refuses_pair(struct cell_init *c, uint32_t k, uint32_t i)
{
	const struct cell_init_replica *a = &c->replicas[k], *b = &c->replicas[i];

	if (replica_equal(a->as.replica, b->as.replica))
		return refuse(
			c, CELL_INIT_DISAGREE, i,
			"%s and %s would both be replica %u: give each a certificate with its "
			"own number",
			a->name, b->name, a->as.replica.n);
	if (a->format != b->format)
		return refuse(c, CELL_INIT_DISAGREE, i,
			      "%s and %s write different formats: install one version on all",
			      a->name, b->name);
	if (a->ahead_ms - b->ahead_ms > CELL_INIT_CLOCKS_MS ||
	    b->ahead_ms - a->ahead_ms > CELL_INIT_CLOCKS_MS)
		return refuse(
			c, CELL_INIT_DISAGREE, i,
			"the clocks of %s and %s differ by more than a minute: set them right",
			a->name, b->name);
	if (is_loopback(a->as.address) != is_loopback(b->as.address) ||
	    is_loopback(a->as.peer_address) != is_loopback(b->as.peer_address))
		return refuse(c, CELL_INIT_DISAGREE, i,
			      "one of %s and %s has a loopback address, at which no other machine "
			      "reaches it: name it as the others do, or set advertise and "
			      "advertise-peer",
			      a->name, b->name);
	if (is_same_address(a->as.peer_address, b->as.peer_address))
		return refuse(c, CELL_INIT_DISAGREE, i,
			      "%s and %s both say that the other replicas reach them at %s: give "
			      "each its own advertise-peer",
			      a->name, b->name, a->as.peer_address);
	return false;
}

static bool is_restore(const struct cell_init *c)
{
	return c->source.kind == WIRE_SOURCE_FILE || c->source.kind == WIRE_SOURCE_LATEST;
}

/* Ends the id of a restored cell with a hash of its source. A repeated command can then tell the
 * cell that it has restored from any other, whichever member answers. */
static void id_mark(const struct cell_init_source *s, uint8_t id[WIRE_CELL_ID_BYTES])
{
	uint8_t input[ID_RANDOM_BYTES + 16];
	uint64_t mark;

	memcpy(input, id, ID_RANDOM_BYTES);
	for (int i = 0; i < 8; i++) {
		input[ID_RANDOM_BYTES + i] = (uint8_t)(s->digest >> (8 * i));
		input[ID_RANDOM_BYTES + 8 + i] = (uint8_t)(s->tokens_above >> (8 * i));
	}
	mark = bytes_hash((struct bytes){input, sizeof(input)});
	for (int i = ID_RANDOM_BYTES; i < WIRE_CELL_ID_BYTES; i++, mark >>= 8)
		id[i] = (uint8_t)mark;
}

static bool is_from_source(const struct cell_init *c, const struct cell_init_replica *r)
{
	uint8_t id[WIRE_CELL_ID_BYTES];

	memcpy(id, r->cell_id, sizeof(id));
	id_mark(&c->source, id);
	return memcmp(id, r->cell_id, sizeof(id)) == 0;
}

/* Checks that all replicas can restore, and chooses the latest backup. False: it has refused. */
static bool restore_prepare(struct cell_init *c)
{
	c->latest = (struct wire_stored_backup){0};
	for (uint32_t i = 0; i < c->count; i++) {
		const struct cell_init_replica *r = &c->replicas[i];

		if (!r->can_restore)
			return !refuse(
				c, CELL_INIT_DISAGREE, i,
				"%s runs a version without --from-backup: upgrade it, or use "
				"`chubbyd restore`",
				r->name);
		if (stored_backup_is_newer(&r->latest, &c->latest)) {
			c->latest = r->latest;
			c->supplier = i;
		}
	}
	if (c->source.kind == WIRE_SOURCE_LATEST)
		c->source.digest = c->latest.digest;
	if (c->source.digest != 0)
		return true;
	return !refuse(
		c, CELL_INIT_NO_BACKUP, 0,
		"neither %s nor any other replica has an intact backup of the cell %s: check the "
		"setting backup-directory, or use --from-backup FILE",
		c->replicas[0].name, c->replicas[0].cell);
}

/* Lists the members in the order of their numbers, which are distinct. */
static void plan_list_members(struct cell_init *c)
{
	for (uint32_t i = 0; i < c->count; i++) {
		uint32_t rank = 0;

		for (uint32_t k = 0; k < c->count; k++)
			rank += c->replicas[k].as.replica.n < c->replicas[i].as.replica.n;
		c->plan.members[rank] = c->replicas[i].as;
	}
}

/* Makes a new plan for replicas that are all blank. False: it has refused. */
static bool plan_draw(struct cell_init *c)
{
	int64_t ahead_ms = c->replicas[0].ahead_ms;

	for (uint32_t i = 0; i < c->count; i++) {
		const struct cell_init_replica *r = &c->replicas[i];

		if (r->has_backups && c->source.kind == WIRE_SOURCE_DEFAULT)
			return !refuse(c, CELL_INIT_BESIDE_BACKUPS, i,
				       "%s has no data, but has backups of an earlier "
				       "cell %s. " CELL_INIT_BACKUPS_ADVICE,
				       r->name, r->cell);
		if (r->misfit[0] != '\0')
			return !refuse(
				c, CELL_INIT_DISAGREE, i, "%s cannot be replica %u: %s%s", r->name,
				r->as.replica.n, r->misfit,
				r->is_certified
					? ""
					: ". Name the replicas in the order of their numbers");
		for (uint32_t k = 0; k < i; k++) {
			if (refuses_pair(c, k, i))
				return false;
		}
		ahead_ms = r->ahead_ms < ahead_ms ? r->ahead_ms : ahead_ms;
	}
	/* A request with the first plan may still be on its way, and no two plans share an id. */
	if (c->has_drawn) {
		refuse_changed(c, 0);
		return false;
	}
	c->has_drawn = true;
	/* The time is that of the slowest replica: none starts in a cell that is made later. */
	c->plan = (struct cell_plan){.created_unix_ms = c->now_unix_ms + ahead_ms,
				     .backup_digest = c->source.digest,
				     .tokens_above = c->source.tokens_above,
				     .lock_wait_ms = c->source.lock_wait_ms,
				     .format = c->replicas[0].format,
				     .member_count = c->count};
	memcpy(c->plan.cell_id, c->random, sizeof(c->plan.cell_id));
	if (is_restore(c))
		id_mark(&c->source, c->plan.cell_id);
	memcpy(c->plan.handle_key, c->random + sizeof(c->plan.cell_id), sizeof(c->plan.handle_key));
	plan_list_members(c);
	return true;
}

static bool is_plan_of_all(const struct cell_init *c, const struct cell_plan *p)
{
	for (uint32_t i = 0; i < c->count; i++) {
		const struct cell_init_replica *r = &c->replicas[i];

		if (cell_plan_member(p, r->as.incarnation) == NULL ||
		    (r->state == WIRE_INIT_RESERVED && !cell_plan_has_id(p, r->cell_id)))
			return false;
	}
	return p->member_count == c->count;
}

/* A command that names no source finishes any plan for which it does not have to upload. */
static bool is_plan_wanted(const struct cell_init *c, const struct cell_plan *p)
{
	if (c->source.kind != WIRE_SOURCE_DEFAULT)
		return p->backup_digest == c->source.digest &&
		       p->tokens_above == c->source.tokens_above;
	for (uint32_t i = 0; p->backup_digest != 0 && i < c->count; i++) {
		if (c->replicas[i].staged_digest != p->backup_digest)
			return false;
	}
	return true;
}

static bool refuses_source(struct cell_init *c, uint32_t reserved)
{
	const struct cell_init_replica *r = &c->replicas[reserved];
	char what[128] = "an empty cell";

	if (is_plan_wanted(c, &r->plan))
		return false;
	if (r->plan.backup_digest != 0)
		(void)snprintf(what, sizeof(what),
			       "a restore of the backup with digest %016" PRIx64
			       " (--above %" PRIu64 ")",
			       r->plan.backup_digest, r->plan.tokens_above);
	return refuse(
		c, CELL_INIT_OTHER_SOURCE, reserved,
		"another `chubby cell init` has reserved %s for %s. Repeat that command to finish "
		"it. To abandon it, stop all replicas, delete the file " CELL_INIT_FILE
		" in their data directories, and start them",
		r->name, what);
}

/* Takes over the plan for which a replica is reserved. False: it has refused. */
static bool plan_adopt(struct cell_init *c, uint32_t reserved)
{
	const struct cell_init_replica *r = &c->replicas[reserved];
	char names[MEMBERS_MAX * (WIRE_ADDRESS_MAX_BYTES + 1)] = "";
	size_t size = 0;

	if (is_plan_of_all(c, &r->plan)) {
		c->plan = r->plan;
		return !refuses_source(c, reserved);
	}
	for (uint32_t i = 0; i < r->plan.member_count; i++)
		size += (size_t)snprintf(names + size, sizeof(names) - size, " %s",
					 r->plan.members[i].address);
	return !refuse(c, CELL_INIT_RESERVED, reserved,
		       "%s is reserved for a cell of other disks, by `chubby cell init%s`. If "
		       "that command cannot finish it, or that cell is not wanted, stop this "
		       "replica, delete the file " CELL_INIT_FILE " in its data directory, start "
		       "it, and repeat this command",
		       r->name, names);
}

static void reserve_begin(struct cell_init *c)
{
	step_begin(c, WIRE_INIT_RESERVE);
	for (uint32_t i = 1; i < c->count; i++) {
		for (uint32_t k = i; k > 0 && disk_compare(&c->replicas[c->queue[k - 1]],
							   &c->replicas[c->queue[k]]) > 0;
		     k--) {
			const uint32_t later = c->queue[k - 1];

			c->queue[k - 1] = c->queue[k];
			c->queue[k] = later;
		}
	}
}

static void plan_begin(struct cell_init *c)
{
	if (is_restore(c))
		step_begin(c, WIRE_INIT_STAGE);
	else
		reserve_begin(c);
}

/* The advice for a replica that does not belong to the existing cell, by its state. */
static const char *const outsiders[] = {
	[WIRE_INIT_BLANK] = "is not. For a new cell name only blank replicas. `chubby member add` "
			    "admits a replica to that cell, and `chubby member replace` a new disk "
			    "of a member. If most of its disks are lost, see `chubbyd restore`, "
			    "or take a `chubby backup` and restore it with --from-backup. "
			    "Only if it never served, empty the data directories of its members, "
			    "and begin anew",
	[WIRE_INIT_RESERVED] = "is reserved for another one. To make it blank, stop it, delete the "
			       "file " CELL_INIT_FILE " in its data directory, and start it",
	[WIRE_INIT_MEMBER] = "belongs to another one of that name: check the addresses",
};

/* Goes on beside a cell that exists. It shows that all disks of its plan were reserved. */
static void finish_cell(struct cell_init *c, const struct cell_init_replica *member)
{
	c->step = WIRE_INIT_MAKE;
	c->done = c->queued = 0;
	for (uint32_t i = 0; i < c->count; i++) {
		const struct cell_init_replica *r = &c->replicas[i];

		if (r->state == WIRE_INIT_RESERVED && is_of_same_cell(r, member)) {
			c->plan = r->plan;
			c->queue[c->queued++] = i;
		}
	}
	if (c->queued > 0)
		return;
	for (uint32_t i = 0; i < c->count; i++) {
		const struct cell_init_replica *r = &c->replicas[i];

		if (r->state == WIRE_INIT_MEMBER && is_of_same_cell(r, member))
			continue;
		refuse(c, CELL_INIT_BESIDE_CELL, i,
		       "%s is a member of a cell %s already, and %s %s", member->name, member->cell,
		       r->name, outsiders[r->state]);
		return;
	}
	c->result = c->has_made ? CELL_INIT_MADE : CELL_INIT_EXISTED;
}

/* A restore must not succeed beside a cell that has other contents. */
static bool refuses_restore(struct cell_init *c, uint32_t member)
{
	const struct cell_init_replica *m = &c->replicas[member];

	/* Members offer no backups, so LATEST accepts the choice of an unfinished restore. */
	for (uint32_t i = 0; c->source.digest == 0 && i < c->count; i++) {
		if (is_of_same_cell(&c->replicas[i], m))
			c->source.digest = c->replicas[i].plan.backup_digest;
	}
	if (is_from_source(c, m))
		return false;
	return refuse(
		c, CELL_INIT_OTHER_SOURCE, member,
		"%s is already a member of a cell %s, so this command restored nothing. Check "
		"that cell with `chubby status`. To replace it, save its data with `chubby "
		"backup`, stop all replicas, and start them with empty data directories",
		m->name, m->cell);
}

static void decide(struct cell_init *c)
{
	const uint32_t member = first_in(c, WIRE_INIT_MEMBER);
	const uint32_t reserved = first_in(c, WIRE_INIT_RESERVED);

	if (refuses_names(c))
		return;
	if (is_restore(c) && (member < c->count ? refuses_restore(c, member) : !restore_prepare(c)))
		return;
	if (member < c->count)
		finish_cell(c, &c->replicas[member]);
	else if (reserved < c->count ? plan_adopt(c, reserved) : plan_draw(c))
		plan_begin(c);
}

/* ---- requests and answers ------------------------------------------------------------------- */

bool cell_init_next(struct cell_init *c, uint32_t *ret_position, struct request *ret_request)
{
	struct request r = {.kind = MESSAGE_INIT_CELL};

	if (c->result != CELL_INIT_RUNNING)
		return false;
	*ret_position = c->queue[c->done];
	r.init_cell.step = c->step;
	r.init_cell.source = c->source.kind;
	r.init_cell.replica.n = *ret_position + 1;
	r.init_cell.prefers_certified_id = is_restore(c);
	r.init_cell.address = bytes_of_text(c->replicas[*ret_position].name);
	if (c->step != WIRE_INIT_ASK)
		r.init_cell.plan = cell_plan_view(&c->plan, c->room);
	*ret_request = r;
	return true;
}

static void text_copy(char *to, size_t room, struct bytes from)
{
	(void)snprintf(to, room, "%.*s", (int)from.size,
		       from.size > 0 ? (const char *)from.data : "");
}

/* Copies an answer. False: no version of the daemon answers that. */
static bool answer_read(struct cell_init *c, uint32_t position, const struct reply *r)
{
	struct cell_init_replica *to = &c->replicas[position];
	const uint32_t certified = r->init_cell.certified.n;
	const struct wire_planned_member as = {{certified != 0 ? certified : position + 1},
					       r->init_cell.incarnation,
					       r->init_cell.address,
					       r->init_cell.peer_address};

	*to = (struct cell_init_replica){.name = to->name, .state = r->init_cell.state};
	text_copy(to->cell, sizeof(to->cell), r->init_cell.cell);
	if (to->state == WIRE_INIT_MEMBER) {
		if (r->cell_id.size != sizeof(to->cell_id))
			return false;
		memcpy(to->cell_id, r->cell_id.data, sizeof(to->cell_id));
		to->as.replica = r->init_cell.replica;
		return true;
	}
	if (!planned_member_read(&as, &to->as) || r->init_cell.now_unix_ms <= 0)
		return false;
	to->ahead_ms = r->init_cell.now_unix_ms - c->now_unix_ms;
	to->format = r->init_cell.format;
	to->is_certified = certified != 0;
	to->can_restore = r->init_cell.can_restore;
	to->will_join = r->init_cell.will_join;
	to->has_backups = r->init_cell.has_backups;
	to->staged_digest = r->init_cell.staged_digest;
	to->latest = r->init_cell.latest;
	text_copy(to->misfit, sizeof(to->misfit), r->init_cell.misfit);
	if (to->state != WIRE_INIT_RESERVED)
		return to->state == WIRE_INIT_BLANK;
	if (!cell_plan_read(&r->init_cell.plan, &to->plan))
		return false;
	memcpy(to->cell_id, to->plan.cell_id, sizeof(to->cell_id));
	return true;
}

/* Returns whether a replica has done what the step asks. */
static bool has_obeyed(const struct cell_init *c, const struct cell_init_replica *r,
		       const struct planned_member *before)
{
	if (c->step == WIRE_INIT_ASK)
		return true;
	if (c->step == WIRE_INIT_STAGE)
		return r->staged_digest == c->plan.backup_digest;
	if (!cell_plan_has_id(&c->plan, r->cell_id))
		return false;
	if (c->step == WIRE_INIT_MAKE)
		return r->state == WIRE_INIT_MEMBER;
	/* The name may lead to another replica by now, which must not count twice. */
	return r->state == WIRE_INIT_RESERVED &&
	       memcmp(r->as.incarnation, before->incarnation, sizeof(before->incarnation)) == 0;
}

void cell_init_answer(struct cell_init *c, const struct reply *r, int64_t now_unix_ms)
{
	const uint32_t position = c->queue[c->done];
	const struct planned_member before = c->replicas[position].as;

	CHECK(c->result == CELL_INIT_RUNNING && r->error == ERROR_OK);
	c->now_unix_ms = now_unix_ms;
	if (!answer_read(c, position, r)) {
		refuse(c, CELL_INIT_DISAGREE, position,
		       "the answer of %s cannot be understood: use one version for the tool and "
		       "all replicas",
		       c->replicas[position].name);
		return;
	}
	if (!has_obeyed(c, &c->replicas[position], &before)) {
		refuse_changed(c, position);
		return;
	}
	c->has_made |= c->step == WIRE_INIT_MAKE;
	if (++c->done < c->queued)
		return;
	if (c->step == WIRE_INIT_STAGE)
		reserve_begin(c);
	else if (c->step == WIRE_INIT_RESERVE)
		step_begin(c, WIRE_INIT_MAKE);
	else
		decide(c);
}
