/*
 * Each round reads the members from the master, matches them with the listed addresses, and makes
 * at most one change. Rounds share no decisions, so the command can be interrupted anywhere.
 *
 *   1. Add the listed replicas that are not members, in order. Each must answer first.
 *   2. Wait until all listed replicas vote.
 *   3. Remove the other members: failed ones first, and the master last, after a handover.
 *
 * These are the changes of `chubby member`, so the master checks that each one leaves a quorum.
 */
#include "resize.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "admin.h"
#include "base/check.h"
#include "base/clock.h"

#define REPLY_MAX_BYTES ((size_t)1 << 20)
#define CALL_NS (5 * NS_PER_S)
#define PAUSE_NS (500 * NS_PER_MS)
/* Time after which a learner whose disk the cell does not recognize is added again. */
#define STUCK_NS (30 * NS_PER_S)
#define REASON_BYTES 1024

/* A step returns one of these, or else the exit status of a failure. */
enum { STEP_NEXT = 0, STEP_CHANGED = -1, STEP_WAIT = -2 };

/* One listed address, as the current round sees it. */
struct listed {
	const char *name;
	const struct wire_replica_status *member; /* NULL: it is not known to be a member */
	struct reply self;                        /* its answer to InitCell, if it was asked */
	struct arena arena;                       /* holds `self` */
};

struct resize {
	const struct cli *cli;
	const struct resize_target *target;
	struct chubby_operator *o; /* owned */
	struct arena cell_arena;   /* holds `cell` */
	struct arena arena;        /* holds the latest reply that is not kept for the round */
	struct reply cell;         /* the master's status */
	struct listed listed[MEMBERS_MAX];
	json_t *added, *removed; /* owned arrays of replica ids */
	int64_t stuck_since_ns;  /* 0: no learner is stuck */
	bool has_master;
	uint32_t refusals;         /* counts the changes that the master has called invalid */
	char reason[REASON_BYTES]; /* the last reason for waiting */
};

/* Prints the reason for waiting, unless it is the same as in the previous round. */
__attribute__((format(printf, 2, 3))) static int waiting(struct resize *z, const char *format, ...)
{
	char reason[REASON_BYTES];
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(reason, sizeof(reason), format, arguments);
	va_end(arguments);
	if (strcmp(reason, z->reason) != 0)
		say("waiting for %s", reason);
	memcpy(z->reason, reason, sizeof(reason));
	return STEP_WAIT;
}

/* ---- requests ------------------------------------------------------------------------------- */

static int64_t call_timeout_ns(const struct resize *z)
{
	const int64_t left_ns = z->target->until_ns - clock_now_ns();

	return left_ns > NS_PER_S ? time_earlier(left_ns, CALL_NS) : NS_PER_S;
}

static int step_of_error(struct resize *z, enum error e, const char *whom,
			 const struct chubby_error *why)
{
	if (e == ERROR_OK)
		return STEP_NEXT;
	if (e == ERROR_UNAVAILABLE || e == ERROR_NOT_MASTER || e == ERROR_BUSY ||
	    e == ERROR_CANCELLED || e == ERROR_DEADLINE_EXCEEDED || e == ERROR_GUARD_FAILED ||
	    e == ERROR_NOT_FOUND)
		return waiting(z, "%s: %s", whom, why->message);
	say("%s: %s", whom, why->message);
	return error_exit_code(e);
}

static int ask_master(struct resize *z, const struct request *r, struct arena *arena,
		      struct reply *ret_reply)
{
	struct chubby_error why = {0};
	enum error e = operator_call(z->o, r, false, call_timeout_ns(z), arena, ret_reply, &why);

	return step_of_error(z, e, "the master", &why);
}

static enum error ask_replica(struct resize *z, const char *name, const struct request *r,
			      struct arena *arena, struct reply *ret_reply,
			      struct chubby_error *ret_why)
{
	struct chubby_operator *o = NULL;
	enum error e = operator_open(name, z->cli->settings.cell, &o, ret_why);

	if (e == ERROR_OK)
		e = operator_call_server(o, 0, r, call_timeout_ns(z), arena, ret_reply, ret_why);
	operator_close(o);
	return e;
}

/* Asks a replica who it is, and whether its certificate fits the id `as`. With the id 0, a former
 * member also tries its join token. Without a source, a blank replica would object to backups. */
static int ask_identity(struct resize *z, struct listed *l, struct replica_id as)
{
	const struct request r = {.kind = MESSAGE_INIT_CELL,
				  .init_cell = {.replica = as,
						.address = bytes_of_text(l->name),
						.source = WIRE_SOURCE_EMPTY}};
	struct chubby_error why = {0};
	int step = step_of_error(z, ask_replica(z, l->name, &r, &l->arena, &l->self, &why), l->name,
				 &why);

	if (step != STEP_NEXT)
		return step;
	if (l->self.init_cell.state == WIRE_INIT_BLANK
		    ? bytes_equal(l->self.init_cell.cell, z->cell.status.cell)
		    : bytes_equal(l->self.cell_id, z->cell.cell_id))
		return STEP_NEXT;
	say("%s belongs to another cell, or is reserved for one: check the address and its "
	    "new-cell setting, or restart it with an empty data directory",
	    l->name);
	return 1;
}

/* Only a master answers the first request, and the second goes to the same server. */
static int read_members(struct resize *z)
{
	const struct request find = {.kind = MESSAGE_LIST_SESSIONS, .list_sessions.limit = 1};
	const struct request status = {.kind = MESSAGE_STATUS};
	int step = ask_master(z, &find, &z->cell_arena, &z->cell);

	if (step == STEP_NEXT)
		step = ask_master(z, &status, &z->cell_arena, &z->cell);
	if (step == STEP_NEXT && !replica_equal(z->cell.status.master, z->cell.status.replica))
		step = waiting(z, "the election of a master");
	z->has_master = step == STEP_NEXT;
	return step;
}

static int change(struct resize *z, const struct request *r, json_t *record, const char *verb,
		  struct bytes address)
{
	struct reply reply = {0};
	struct chubby_error why = {0};
	enum error e = operator_call(z->o, r, false, call_timeout_ns(z), &z->arena, &reply, &why);

	/* Another command may have made this change since the members were read. */
	if (e == ERROR_INVALID_ARGUMENT && z->refusals++ < MEMBERS_MAX)
		return STEP_WAIT;
	if (e != ERROR_OK)
		return step_of_error(z, e, "the master", &why);
	json_array_append_new(record, json_integer(reply.change_member.replica.n));
	if (!z->cli->json) {
		printf("%s replica %u at ", verb, reply.change_member.replica.n);
		print_bytes(address);
		putchar('\n');
		fflush(stdout);
	}
	return STEP_CHANGED;
}

static int remove_member(struct resize *z, const struct wire_replica_status *s)
{
	const struct request r = {.kind = MESSAGE_CHANGE_MEMBER,
				  .change_member = {.change = WIRE_MEMBER_REMOVE,
						    .replica = s->id,
						    .peer_address = s->peer_address}};

	return change(z, &r, z->removed, "removed", s->address);
}

/* ---- matching addresses with members -------------------------------------------------------- */

static const struct wire_replica_status *member_with_id(const struct resize *z, uint32_t id)
{
	for (uint32_t i = 0; i < z->cell.status.replica_count; i++) {
		if (z->cell.status.replicas[i].id.n == id)
			return &z->cell.status.replicas[i];
	}
	return NULL;
}

static const struct wire_replica_status *member_at(const struct resize *z, struct bytes address)
{
	for (uint32_t i = 0; i < z->cell.status.replica_count; i++) {
		if (bytes_equal(z->cell.status.replicas[i].address, address))
			return &z->cell.status.replicas[i];
	}
	return NULL;
}

static const struct listed *listed_as(const struct resize *z, const struct wire_replica_status *s)
{
	for (uint32_t i = 0; i < z->target->count; i++) {
		if (z->listed[i].member == s)
			return &z->listed[i];
	}
	return NULL;
}

static struct replica_id free_id(const struct resize *z)
{
	struct replica_id id = {1};

	while (member_with_id(z, id.n) != NULL)
		id.n++;
	return id;
}

static struct replica_id new_id(const struct resize *z, uint32_t position)
{
	return z->target->is_numbered ? (struct replica_id){position + 1} : free_id(z);
}

static int refuse_order(const struct listed *l, struct replica_id is, uint32_t position)
{
	say("%s is replica %u, not %u: with --numbered, list the replicas in the order of their "
	    "IDs",
	    l->name, is.n, position + 1);
	return EXIT_USAGE;
}

static int match_by_asking(struct resize *z, uint32_t position)
{
	struct listed *l = &z->listed[position];
	const struct reply *self = &l->self;
	int step = ask_identity(z, l, new_id(z, position));

	if (step != STEP_NEXT)
		return step;
	if (self->init_cell.state == WIRE_INIT_BLANK) {
		l->member = member_at(z, self->init_cell.address);
		return STEP_NEXT;
	}
	if (z->target->is_numbered && self->init_cell.replica.n != position + 1)
		return refuse_order(l, self->init_cell.replica, position);
	l->member = member_with_id(z, self->init_cell.replica.n);
	if (l->member == NULL || self->init_cell.incarnation.size == 0 ||
	    bytes_equal(self->init_cell.peer_address, l->member->peer_address))
		return STEP_NEXT;
	say("%s has the data of replica %u, but that member is at another address: check `chubby "
	    "member`, and restart a former member with an empty data directory",
	    l->name, l->member->id.n);
	return 1;
}

/* Matches every address before anything changes, so a mistake in the list changes nothing. */
static int match_all(struct resize *z)
{
	for (uint32_t i = 0; i < z->target->count; i++) {
		struct listed *l = &z->listed[i];
		int step;

		l->name = z->target->names[i];
		l->member = member_at(z, bytes_of_text(l->name));
		if (l->member == NULL && z->target->is_numbered)
			l->member = member_with_id(z, i + 1);
		step = l->member == NULL ? match_by_asking(z, i) : STEP_NEXT;
		if (step != STEP_NEXT)
			return step;
		if (l->member != NULL && z->target->is_numbered && l->member->id.n != i + 1)
			return refuse_order(l, l->member->id, i);
		for (const struct listed *k = z->listed; k < l; k++) {
			if (k->member != l->member ||
			    (l->member == NULL && !bytes_equal(k->self.init_cell.peer_address,
							       l->self.init_cell.peer_address)))
				continue;
			say("%s and %s are the same replica: list each replica once", k->name,
			    l->name);
			return EXIT_USAGE;
		}
	}
	return STEP_NEXT;
}

/* ---- growing -------------------------------------------------------------------------------- */

/* A blank replica joins by its peer address, as after a lost disk, so its token stays unused. A
 * former member joins with the token that it has offered. */
static int add_member(struct resize *z, uint32_t position)
{
	const struct listed *l = &z->listed[position];
	const struct reply *self = &l->self;
	const bool is_blank = self->init_cell.state == WIRE_INIT_BLANK;
	const struct replica_id id = is_blank ? new_id(z, position) : self->init_cell.replica;
	uint8_t random[WIRE_INCARNATION_BYTES];
	struct request r = {.kind = MESSAGE_CHANGE_MEMBER,
			    .change_member = {.change = WIRE_MEMBER_ADD,
					      .token = self->init_cell.incarnation,
					      .address = self->init_cell.address,
					      .peer_address = self->init_cell.peer_address}};

	if (self->init_cell.misfit.size > 0) {
		say("%s cannot be replica %u: %.*s. Issue its certificates with `chubby pki issue "
		    "replica %u HOST`",
		    l->name, id.n, (int)self->init_cell.misfit.size,
		    (const char *)self->init_cell.misfit.data, id.n);
		return 1;
	}
	if (r.change_member.token.size == 0)
		return waiting(z,
			       "%s, a former member, to request admission: if it runs an older "
			       "version, upgrade it or empty its data directory",
			       l->name);
	if (is_blank) {
		clock_random_bytes(random, sizeof(random));
		r.change_member.token = (struct bytes){random, sizeof(random)};
	}
	/* A repeated request that names an id would replace the disk that has just joined. */
	if (!replica_equal(id, free_id(z)))
		r.change_member.replica = id;
	return change(z, &r, z->added, "added", r.change_member.address);
}

static int add_missing(struct resize *z)
{
	for (uint32_t i = 0; i < z->target->count; i++) {
		if (z->listed[i].member == NULL)
			return add_member(z, i);
	}
	return STEP_NEXT;
}

/* Returns whether a learner has long been running on a disk that the cell does not recognize. That
 * happens if it crashes after it has used its token, and before it has stored the result. */
static bool is_stuck(struct resize *z, const struct listed *l)
{
	const struct request r = {.kind = MESSAGE_STATUS};
	const struct wire_replica_status *own;
	struct asked a = {0};

	if (ask_replica(z, l->name, &r, &z->arena, &a.reply, &a.error) != ERROR_OK)
		return false;
	own = status_own_word(&a);
	if (own != NULL && own->trouble_kind != WIRE_TROUBLE_REMOVED &&
	    own->trouble_kind != WIRE_TROUBLE_REPLACED)
		z->stuck_since_ns = 0;
	else if (z->stuck_since_ns == 0)
		z->stuck_since_ns = clock_now_ns();
	return z->stuck_since_ns != 0 && clock_now_ns() - z->stuck_since_ns > STUCK_NS;
}

static int await_vote(struct resize *z, struct listed *l)
{
	const struct request promote = {.kind = MESSAGE_CHANGE_MEMBER,
					.change_member = {.change = WIRE_MEMBER_PROMOTE,
							  .replica = l->member->id}};
	struct reply reply = {0};
	int step = ask_identity(z, l, (struct replica_id){0});

	if (step != STEP_NEXT)
		return step;
	if (l->self.init_cell.state == WIRE_INIT_BLANK)
		return waiting(z,
			       "%s to join, which takes about 10 seconds; it needs the settings "
			       "join and advertise-peer",
			       l->name);
	if (is_stuck(z, l))
		return remove_member(z, l->member);
	if (!status_takes_part(l->member))
		return waiting(z, "replica %u at %s to catch up", l->member->id.n, l->name);
	/* The master does not promote a replica that was added with --learner by itself. */
	step = ask_master(z, &promote, &z->arena, &reply);
	return step == STEP_NEXT ? STEP_CHANGED : step;
}

static int await_votes(struct resize *z)
{
	for (uint32_t i = 0; i < z->target->count; i++) {
		if (!status_counts(z->listed[i].member))
			return await_vote(z, &z->listed[i]);
	}
	return STEP_NEXT;
}

/* ---- shrinking ------------------------------------------------------------------------------ */

static bool is_healthy(const struct resize *z, const struct wire_replica_status *s)
{
	const struct quorum_view view = status_view_of(&z->cell);

	return s->voting && quorum_defect_of(&view, s->id) == QUORUM_HEALTHY;
}

/* Members with a higher rank are removed earlier. */
static uint32_t removal_rank(const struct resize *z, const struct wire_replica_status *s)
{
	if (replica_equal(s->id, z->cell.status.master))
		return 0;
	return is_healthy(z, s) ? s->id.n : REPLICA_ID_MAX + s->id.n;
}

/* The master takes a while to notice a failure, so a replica must also answer for itself. */
static int check_answers(struct resize *z, const struct listed *l)
{
	const struct request r = {.kind = MESSAGE_STATUS};
	struct chubby_error why = {0};
	struct reply reply = {0};

	return step_of_error(z, ask_replica(z, l->name, &r, &z->arena, &reply, &why), l->name,
			     &why);
}

/* Checks the replicas that will remain. If `needs_all`, each of them must be healthy. */
static int check_remaining(struct resize *z, bool needs_all)
{
	for (uint32_t i = 0; i < z->target->count; i++) {
		struct listed *l = &z->listed[i];
		int step;

		if (!is_healthy(z, l->member) && needs_all)
			return waiting(z,
				       "replica %u at %s, which is down or lagging: the smaller "
				       "cell needs it",
				       l->member->id.n, l->name);
		step = is_healthy(z, l->member) ? check_answers(z, l) : STEP_NEXT;
		if (step != STEP_NEXT)
			return step;
		/* With --numbered, only the position has identified such an address so far. */
		if (!is_healthy(z, l->member) || member_at(z, bytes_of_text(l->name)) != NULL)
			continue;
		step = ask_identity(z, l, l->member->id);
		if (step != STEP_NEXT)
			return step;
		if (!replica_equal(l->self.init_cell.replica, l->member->id))
			return refuse_order(l, l->self.init_cell.replica, i);
	}
	return STEP_NEXT;
}

static int remove_surplus(struct resize *z)
{
	const struct wire_replica_status *next = NULL;
	struct request handover = {.kind = MESSAGE_TRANSFER_MASTER};
	struct reply reply = {0};
	uint32_t voters = 0;
	int step;

	for (uint32_t i = 0; i < z->cell.status.replica_count; i++) {
		const struct wire_replica_status *s = &z->cell.status.replicas[i];

		voters += status_counts(s) ? 1 : 0;
		if (listed_as(z, s) == NULL &&
		    (next == NULL || removal_rank(z, s) > removal_rank(z, next)))
			next = s;
	}
	if (next == NULL)
		return STEP_NEXT;
	/* Fault tolerance drops only when a healthy voter leaves an odd number of voters. */
	step = check_remaining(z, is_healthy(z, next) && voters % 2 == 1);
	if (step != STEP_NEXT)
		return step;
	if (!replica_equal(next->id, z->cell.status.master))
		return remove_member(z, next);
	handover.transfer_master.from = next->id;
	step = ask_master(z, &handover, &z->arena, &reply);
	return step == STEP_NEXT ? STEP_CHANGED : step;
}

/* ---- the command ---------------------------------------------------------------------------- */

static int run_round(struct resize *z)
{
	int (*const steps[])(struct resize *) = {read_members, match_all, add_missing, await_votes,
						 remove_surplus};
	int step = STEP_NEXT;

	memset(z->listed, 0, sizeof(z->listed));
	arena_init(&z->arena, REPLY_MAX_BYTES);
	arena_init(&z->cell_arena, REPLY_MAX_BYTES);
	for (uint32_t i = 0; i < z->target->count; i++)
		arena_init(&z->listed[i].arena, REPLY_MAX_BYTES);
	for (size_t i = 0; step == STEP_NEXT && i < sizeof(steps) / sizeof(steps[0]); i++)
		step = steps[i](z);
	for (uint32_t i = 0; i < z->target->count; i++)
		arena_release(&z->listed[i].arena);
	arena_release(&z->cell_arena);
	arena_release(&z->arena);
	return step;
}

static int run_rounds(struct resize *z)
{
	const struct timespec pause = {.tv_nsec = PAUSE_NS};

	for (;;) {
		int step = run_round(z);

		if (step >= 0)
			return step;
		if (clock_now_ns() >= z->target->until_ns) {
			say("the resize did not finish in time: repeat the command to continue");
			return error_exit_code(z->has_master ? ERROR_BUSY : ERROR_UNAVAILABLE);
		}
		if (step == STEP_WAIT)
			nanosleep(&pause, NULL);
		else
			z->stuck_since_ns = 0;
	}
}

static int connect_listed(struct resize *z)
{
	char *servers = mem_strdup(z->target->names[0]);
	struct chubby_error why = {0};
	enum error e;

	for (uint32_t i = 1; i < z->target->count; i++) {
		char *longer = mem_format("%s,%s", servers, z->target->names[i]);

		free(servers);
		servers = longer;
	}
	e = operator_open(servers, z->cli->settings.cell, &z->o, &why);
	free(servers);
	return e == ERROR_OK ? 0 : failure(&why);
}

int resize_run(const struct cli *c, const struct resize_target *target)
{
	struct resize z = {.cli = c,
			   .target = target,
			   .added = json_array(),
			   .removed = json_array()};
	int status = connect_listed(&z);

	if (status == 0)
		status = run_rounds(&z);
	if (status == 0 && c->json)
		status = print_json(json_pack("{s:i, s:O, s:O}", "replicas", (int)target->count,
					      "added", z.added, "removed", z.removed));
	else if (status == 0)
		printf("the cell has %u replica%s\n", target->count, target->count == 1 ? "" : "s");
	json_decref(z.added);
	json_decref(z.removed);
	operator_close(z.o);
	return status;
}
