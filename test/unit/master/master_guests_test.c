/* The methods of gateways: visits, leases, changes that come again, and the feed of events. */
#include <stdio.h>
#include <stdlib.h>

#include "access_world.h"
#include "znode/packed_ops.h"
#include "master/guests/outcomes.h"
#include "wire/codec.h"

#define PASSWORD "sixteen bytes..."
#define LEASE_NS (121 * NS_PER_S)
#define OP(k, p, ...)                                                                              \
	(struct znode_op)                                                                          \
	{                                                                                          \
		.kind = ZNODE_##k, .path = bytes_of_text(p), .version = ZNODE_ANY_VERSION,         \
		__VA_ARGS__                                                                        \
	}
#define EXPECT(wanted, reply) assert_int_equal((reply)->error, ERROR_##wanted)

struct client {
	struct wire_guest guest;
	uint64_t ordinal;
};

/* A cell with ACLs and the root /z, and a gateway that watches it. */
struct scene {
	struct world w;
	struct session_id gateway;
	uint64_t stream;
	uint8_t token[WIRE_HANDLE_MAX_BYTES];
	struct bytes root;
	/* What the gateway has got. */
	uint64_t told_until;
	uint32_t events[WIRE_EVENT_LOST + 1], event_count;
	bool more;
	uint32_t acknowledgements_owed;
	struct znode_view view; /* the last one of an answer; its texts are gone, but for: */
	char names[64];
	char audit[512];
	uint64_t ended_visit;
	uint32_t proposal_count;
	bool can_wait; /* of the last proposal */
};

static void take_events(struct scene *s, const struct reply *r)
{
	for (uint32_t i = 0; i < r->watch.event_count; i++) {
		assert_true(r->watch.events[i].kind <= WIRE_EVENT_LOST);
		assert_int_equal(r->watch.events[i].merged, 0);
		/* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): asserted above */
		s->events[r->watch.events[i].kind]++;
	}
	s->event_count += r->watch.event_count;
	s->told_until = r->revision > s->told_until ? r->revision : s->told_until;
	s->more = r->watch.more;
	s->acknowledgements_owed += r->watch.more;
}

static void take_message(struct scene *s, const struct reply *r)
{
	struct buffer b;

	buffer_init(&b, WIRE_MESSAGE_MAX_BYTES);
	assert_int_equal(wire_encode_server_envelope(1, r, &b), ERROR_OK);
	buffer_release(&b);
	if (r->error == ERROR_OK && r->kind == MESSAGE_WATCH)
		take_events(s, r);
	if (r->error == ERROR_OK && r->kind == MESSAGE_RENEW && r->renew.count > 0)
		s->ended_visit = r->renew.refused[0].visit;
	if (r->error != ERROR_OK || (r->kind != MESSAGE_CHANGE && r->kind != MESSAGE_LOOK) ||
	    r->znodes.count == 0)
		return;
	s->view = r->znodes.nodes[r->znodes.count - 1];
	memset(s->names, 0, sizeof(s->names));
	if (s->view.names.size > 0 && s->view.names.size <= sizeof(s->names))
		memcpy(s->names, s->view.names.data, s->view.names.size);
}

static void take_output(void *context, const struct master_output *out)
{
	struct scene *s = context;

	for (uint32_t i = 0; i < out->push_count; i++)
		take_message(s, &out->pushes[i].reply);
	for (uint32_t i = 0; i < out->reply_count; i++) {
		if (out->replies[i].reply.kind <= MESSAGE_MULTI)
			take_message(s, &out->replies[i].reply);
	}
	for (uint32_t i = 0; i < out->audit_record_count; i++) {
		const struct master_audit_record *d = &out->audit_records[i];

		snprintf(s->audit, sizeof(s->audit), "%s %.*s, %.*s: %s", d->action,
			 (int)d->path.size, d->path.size > 0 ? (const char *)d->path.data : "",
			 (int)d->detail.size,
			 d->detail.size > 0 ? (const char *)d->detail.data : "",
			 error_name(d->error));
	}
	s->proposal_count += out->proposal_count;
	for (uint32_t i = 0; i < out->proposal_count; i++)
		s->can_wait = master_can_wait(s->w.master, &out->proposals[i]);
}

static struct call_id send_request(struct scene *s, struct request r)
{
	if (s->w.answer_count > ANSWERS_MAX / 4 && !s->w.hold)
		s->w.answer_count = 0;
	r.principal = bytes_of_text(ADMINISTRATOR);
	r.session = r.session.n != 0 ? r.session : s->gateway;
	r.handle = r.handle.size > 0 || r.kind == MESSAGE_WATCH ? r.handle : s->root;
	return world_send(&s->w, s->stream, &r);
}

static struct reply *call(struct scene *s, struct request r)
{
	struct answer *a = world_answer(&s->w, send_request(s, r));

	assert_non_null(a);
	return &a->reply;
}

static struct reply *open_root(struct scene *s, const char *path, uint64_t number)
{
	return call(s, (struct request){.kind = MESSAGE_OPEN,
					.open = {.path = bytes_of_text(path),
						 .handle_number = {number},
						 .read = true,
						 .write = true,
						 .create = WIRE_CREATE_MAY,
						 .kind = WIRE_NODE_ZNODE}});
}

static void watch_root(struct scene *s)
{
	EXPECT(OK, call(s, (struct request){.kind = MESSAGE_WATCH,
					    .handle = s->root,
					    .watch = {.below = true, .after = s->told_until}}));
}

static int setup(void **state)
{
	struct scene *s = *state = mem_zalloc(sizeof(*s));
	struct reply *r;

	access_world(&s->w);
	s->w.on_output = take_output;
	s->w.context = s;
	s->stream = 1;
	s->gateway = session_of(&s->w, ADMINISTRATOR);
	r = open_root(s, "/ls/local/z", 1);
	EXPECT(OK, r);
	memcpy(s->token, r->open.handle.data, r->open.handle.size);
	s->root = (struct bytes){s->token, r->open.handle.size};
	watch_root(s);
	return 0;
}

static int teardown(void **state)
{
	struct scene *s = *state;

	assert_null(master_invariants(s->w.master));
	assert_null(cell_invariants(s->w.cell));
	world_free(&s->w);
	free(s);
	return 0;
}

static struct request visit_of(uint64_t guest, const char *password)
{
	return (struct request){.kind = MESSAGE_VISIT,
				.visit = {guest, bytes_of_text(password), LEASE_NS,
					  bytes_of_text("10.0.0.1")}};
}

static struct client client_new(struct scene *s)
{
	const struct reply *r = call(s, visit_of(0, PASSWORD));

	EXPECT(OK, r);
	assert_int_equal(r->visit.lease_ns, LEASE_NS);
	return (struct client){.guest = {r->visit.guest, r->revision}};
}

static struct request change_of(struct client *c, const struct znode_op *ops, uint32_t count)
{
	return (struct request){.kind = MESSAGE_CHANGE,
				.change = {c->guest, ++c->ordinal, BYTES_NONE, count, ops}};
}

static void change_many(struct scene *s, struct client *c, struct znode_op op, uint32_t count)
{
	struct znode_op *ops = mem_alloc(count * sizeof(*ops));
	const struct reply *r;

	for (uint32_t i = 0; i < count; i++)
		ops[i] = op;
	r = call(s, change_of(c, ops, count));
	free(ops);
	EXPECT(OK, r);
	assert_int_equal(r->znodes.refusal, ERROR_OK);
}

static void change(struct scene *s, struct client *c, struct znode_op op)
{
	change_many(s, c, op, 1);
}

static bool renew(struct scene *s, const struct client *c)
{
	const struct reply *r = call(s, (struct request){.kind = MESSAGE_RENEW,
							 .renew = {1, &c->guest}});

	EXPECT(OK, r);
	return r->renew.count == 0;
}

static struct reply *look(struct scene *s, struct wire_look_item item, uint32_t room,
			  uint64_t guest)
{
	return call(s, (struct request){.kind = MESSAGE_LOOK,
					.look = {1, &item, room, .guest = guest}});
}

/* Lets time pass, in which the gateway keeps its own session alive. */
static void pass(struct scene *s, int64_t ns)
{
	for (; ns > 0; ns -= NS_PER_S) {
		EXPECT(OK, call(s, (struct request){.kind = MESSAGE_KEEP_ALIVE,
						    .keep_alive.immediate = true}));
		world_pass(&s->w, time_earlier(ns, NS_PER_S));
	}
}

static bool lives(const struct scene *s, const struct client *c)
{
	return cell_session(s->w.cell, (struct session_id){c->guest.guest}) != NULL;
}

/* ---- visits and leases ---------------------------------------------------------------------- */

static void a_guest_is_known_only_by_its_password_and_at_its_root(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s), former = c;
	struct request elsewhere = visit_of(c.guest.guest, PASSWORD);
	const struct reply *r = call(s, visit_of(c.guest.guest, "sixteen bytes..!"));

	assert_true(r->error == ERROR_OK && r->visit.guest == 0);
	assert_non_null(strstr(s->audit, "PERMISSION_DENIED"));
	assert_int_equal(call(s, visit_of(s->gateway.n, PASSWORD))->visit.guest, 0);
	EXPECT(INVALID_ARGUMENT, call(s, visit_of(0, "short")));
	EXPECT(WRONG_KIND, open_root(s, "/ls/local/acl", 2));
	elsewhere.handle = open_root(s, "/ls/local/y", 2)->open.handle;
	assert_int_equal(call(s, elsewhere)->visit.guest, 0);
	elsewhere = (struct request){.kind = MESSAGE_RENEW, .handle = elsewhere.handle};
	elsewhere.renew.count = 1;
	elsewhere.renew.guests = &c.guest;
	assert_int_equal(call(s, elsewhere)->renew.count, 1);
	change(s, &c, OP(CREATE, "/a"));
	elsewhere.handle = open_root(s, "/ls/local/z/a", 3)->open.handle;
	EXPECT(WRONG_KIND, call(s, elsewhere));
	EXPECT(SESSION_EXPIRED,
	       call(s, (struct request){.kind = MESSAGE_KEEP_ALIVE, .session = {c.guest.guest}}));

	c.guest.visit = call(s, visit_of(c.guest.guest, PASSWORD))->revision;
	assert_true(renew(s, &c) && !renew(s, &former));
	EXPECT(OUTCOME_UNKNOWN, call(s, change_of(&former, &OP(DELETE, "/a"), 1)));
	assert_int_equal(master_gateway_count(s->w.master), 1);
	world_fail_over(&s->w);
	assert_int_equal(master_gateway_count(s->w.master), 0);
}

static void a_guest_ends_one_lease_after_its_renewal_and_writes_nothing_before(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);

	s->proposal_count = 0;
	pass(s, LEASE_NS - 1);
	assert_true(renew(s, &c));
	pass(s, LEASE_NS / 2);
	world_fail_over(&s->w);
	pass(s, LEASE_NS - 1);
	assert_int_equal(s->proposal_count, 0);
	s->w.hold = true;
	pass(s, 1);
	assert_true(lives(s, &c) && !renew(s, &c));
	world_apply_next(&s->w);
	assert_int_equal(call(s, visit_of(c.guest.guest, PASSWORD))->visit.guest, 0);
}

static void a_backdated_renewal_extends_a_lease_and_never_shortens_it(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);

	pass(s, LEASE_NS - 1);
	c.guest.backdate_ns = LEASE_NS / 2;
	assert_true(renew(s, &c));
	c.guest.backdate_ns = LEASE_NS - 1;
	assert_true(renew(s, &c));
	pass(s, LEASE_NS / 2 - 1);
	assert_true(lives(s, &c));
	pass(s, 1);
	assert_false(lives(s, &c));
}

static void a_gateway_is_told_when_its_guest_moves_or_ends(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s), former = c;

	assert_true(renew(s, &c));
	assert_int_equal(s->ended_visit, 0);
	c.guest.visit = call(s, visit_of(c.guest.guest, PASSWORD))->revision;
	assert_int_equal(s->ended_visit, former.guest.visit);
	assert_true(renew(s, &c));
	pass(s, LEASE_NS);
	assert_int_equal(s->ended_visit, c.guest.visit);
}

/* Guests do not queue for a new master, so a gateway need not spread its return for them. */
static void many_guests_fit_the_quota_and_change_no_other_lease(void **state)
{
	struct scene *s = *state;
	struct client c = {0};

	s->w.unchecked = true;
	for (uint32_t i = 0; i < MASTER_GUESTS_OF_ONE_MAX; i++)
		c = client_new(s);
	EXPECT(RESOURCE_EXHAUSTED, call(s, visit_of(0, PASSWORD)));
	assert_int_equal(
		call(s, (struct request){.kind = MESSAGE_CREATE_SESSION})->create_session.lease_ns,
		MASTER_LEASE_DEFAULT_NS);
	assert_int_equal(call(s, (struct request){.kind = MESSAGE_KEEP_ALIVE,
						  .keep_alive.immediate = true})
				 ->keep_alive.return_within_ns,
			 0);
	change(s, &c, OP(END_GUEST, ""));
	client_new(s);
}

static void an_operator_ends_a_guest_but_revokes_nothing(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);
	struct request r = {.kind = MESSAGE_REVOKE_LOCK};

	change(s, &c,
	       OP(CREATE, "/l-", .numbered = true, .ephemeral = true, .mode = LOCK_EXCLUSIVE));
	assert_non_null(strstr(s->audit, "Change /ls/local/z/l-0000000000, guest "));
	r.revoke_lock.path = bytes_of_text("/ls/local/z");
	EXPECT(WRONG_KIND, call(s, r));
	r = (struct request){.kind = MESSAGE_END_SESSION_OF,
			     .end_session_of.session = {c.guest.guest}};
	EXPECT(OK, call(s, r));
	assert_false(lives(s, &c));
	assert_int_equal(s->events[WIRE_EVENT_CHILD_REMOVED], 1);
}

/* ---- changes -------------------------------------------------------------------------------- */

static void a_change_that_comes_again_gets_its_first_answer(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);
	const struct znode_op ops[] = {OP(CREATE, "/n", .numbered = true), OP(DELETE, "/missing"),
				       OP(END_GUEST, "")};
	const struct request made = change_of(&c, ops, 1), refused = change_of(&c, ops, 2);
	const struct request close = change_of(&c, &ops[2], 1);
	struct call_id first, second;
	const struct reply *r;
	uint64_t revision;

	s->w.hold = true;
	/* A Change that is out of order costs no entry, and so not the guest's turn either. */
	EXPECT(UNAVAILABLE, call(s, refused));
	assert_int_equal(s->w.log_count, 0);
	first = send_request(s, made);
	second = send_request(s, made);
	revision = world_apply_next(&s->w).revision.n;
	world_apply_next(&s->w);
	assert_int_equal(world_answer(&s->w, first)->reply.revision, revision);
	assert_int_equal(world_answer(&s->w, second)->reply.revision, revision);

	/* This replica applies the next one while it is no master. */
	send_request(s, refused);
	world_fail_over(&s->w);
	s->w.hold = false;
	r = call(s, refused);
	assert_true(r->error == ERROR_OK && r->znodes.refusal == ERROR_NOT_FOUND);
	assert_int_equal(r->znodes.failed_op, 1);
	EXPECT(OK, call(s, close));
	EXPECT(OK, call(s, close));
	assert_int_equal(call(s, made)->revision, revision);
	assert_int_equal(s->view.instance, revision);
	assert_int_equal(cell_znode_count(s->w.cell), 2);
}

static void only_a_znode_that_queues_behind_others_can_wait(void **state)
{
	static const char *const paths[] = {"/lock-", "/a/lock-"};
	struct scene *s = *state;
	struct client c = client_new(s);
	struct znode_op op = OP(CREATE, "", .numbered = true, .ephemeral = true,
				.mode = WIRE_LOCK_EXCLUSIVE);

	change(s, &c, OP(CREATE, "/a"));
	for (uint32_t i = 0; i < 6; i++) {
		op.path = bytes_of_text(paths[i / 3]);
		change(s, &c, op);
		assert_int_equal(s->can_wait, i % 3 == 2);
	}
	change(s, &c, OP(CREATE, "/a/job-", .numbered = true, .ephemeral = true));
	assert_false(s->can_wait);
	change(s, &c, OP(DELETE, "/a/lock-0000000000"));
	assert_false(s->can_wait);
	op.path = bytes_of_text("/missing/lock-");
	assert_int_equal(call(s, change_of(&c, &op, 1))->znodes.refusal, ERROR_NOT_FOUND);
	assert_false(s->can_wait);
}

static void a_full_log_makes_a_change_come_again(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);
	struct call_id sent;

	s->w.hold = true;
	sent = send_request(s, change_of(&c, &OP(CREATE, "/a"), 1));
	world_refuse_next(&s->w, ERROR_RESOURCE_EXHAUSTED);
	EXPECT(UNAVAILABLE, &world_answer(&s->w, sent)->reply);
}

static void a_guest_can_close_when_too_many_changes_are_under_way(void **state)
{
	struct scene *s = *state;
	struct client busy = client_new(s), c = client_new(s);
	struct call_id sent;

	s->w.hold = s->w.unchecked = true;
	for (uint32_t i = 0; i < MASTER_PENDING_OF_ONE_MAX; i++) {
		send_request(s, change_of(&busy, &OP(WRITE, "/"), 1));
		world_lose_log(&s->w);
	}
	assert_int_not_equal(call(s, change_of(&busy, &OP(WRITE, "/"), 1))->error, ERROR_OK);
	sent = send_request(s, change_of(&c, &OP(END_GUEST, ""), 1));
	world_apply_next(&s->w);
	EXPECT(OK, &world_answer(&s->w, sent)->reply);
}

static void the_ring_of_outcomes_forgets_the_oldest(void **state)
{
	static struct znode_view views[ZNODE_OPS_MAX], found[ZNODE_OPS_MAX];
	struct entry e = {.kind = ENTRY_CHANGE, .session = {2}};
	struct outcome o = {.result.session = {2}, .views = views};
	struct outcomes all;

	(void)state;
	outcomes_init(&all, OUTCOMES_MIN_BYTES);
	assert_null(outcomes_find(&all, &(struct change_name){.guest = 2}));
	for (uint64_t n = 1; n <= 3000; n++) {
		uint32_t known = 0;

		e.change.ordinal = n;
		e.change.count = n % 1000 == 1 ? ZNODE_OPS_MAX : 1 + n % 3;
		views[e.change.count - 1].instance = n;
		outcomes_add(&all, &e, &o);
		for (uint64_t i = n; n % 100 == 1 && i > 0; i--) {
			const struct change_outcome *old = outcomes_find(
				&all, &(struct change_name){.guest = 2, .ordinal = i});

			if (old == NULL)
				continue;
			assert_int_equal(i, n - known++);
			outcome_views(old, found);
			assert_int_equal(found[old->count - 1].instance, i);
		}
		assert_true(n % 100 != 1 || known > (n % 1000 == 901 ? 500 : 0));
	}
	assert_null(outcomes_find(&all, &(struct change_name){.guest = 2, .ordinal = 2000}));
	outcomes_release(&all);
}

/* Takes a step of a snapshot that lists the root twice. Each page visits one live child. */
static enum wire_page snapshot_step(struct scene *s, uint64_t id, uint32_t step)
{
	const struct wire_look_item root = {bytes_of_text("/"), .names = true},
				    items[] = {root, root};
	const struct reply *r = call(s, (struct request){.kind = MESSAGE_LOOK,
							 .look = {step == 0 ? 2 : 0, items, 1,
								  .snapshot = id, .step = step}});

	EXPECT(OK, r);
	return r->znodes.page;
}

/* The digits of `story` say which of four children is created or deleted after each page. */
static void a_snapshot_lists_each_child_of_its_revision_once(void **state)
{
	static const char *const paths[] = {"/a", "/b", "/c", "/d"};
	struct scene *s = *state;
	struct client c = client_new(s);
	uint32_t present = 0;

	for (uint32_t story = 0; story < 1024; story++) {
		const uint32_t expected = present;
		uint32_t listed = 0, step = 0;
		enum wire_page page;

		do {
			const uint32_t child = story >> (2 * (step % 5)) & 3;

			page = snapshot_step(s, story + 1, step++);
			assert_int_not_equal(page, WIRE_PAGE_LOST);
			for (const char *name = s->names; *name != 0; name += 2) {
				assert_false(listed & 1u << (*name - 'a'));
				listed |= 1u << (*name - 'a');
			}
			if (page != WIRE_PAGE_SPLIT) {
				assert_int_equal(listed, expected);
				listed = 0;
			}
			change(s, &c,
			       present & 1u << child ? OP(DELETE, paths[child])
						     : OP(CREATE, paths[child]));
			present ^= 1u << child;
		} while (page != WIRE_PAGE_LAST);
	}
}

static void a_snapshot_ends_when_it_is_idle_displaced_or_out_of_sequence(void **state)
{
	struct scene *s = *state;

	for (uint64_t id = 1; id <= WIRE_SNAPSHOTS_MAX + 1; id++)
		assert_int_equal(snapshot_step(s, id, 0), WIRE_PAGE_MORE);
	assert_int_equal(snapshot_step(s, 1, 1), WIRE_PAGE_LOST);
	assert_int_equal(snapshot_step(s, 2, 2), WIRE_PAGE_LOST);
	assert_int_equal(snapshot_step(s, 2, 1), WIRE_PAGE_LOST);
	pass(s, 9 * NS_PER_S);
	assert_int_equal(snapshot_step(s, 3, 1), WIRE_PAGE_LAST);
	pass(s, 5 * NS_PER_S);
	assert_int_equal(snapshot_step(s, 4, 1), WIRE_PAGE_LOST);
}

static void a_look_keeps_within_its_room(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);
	struct wire_look_item item = {.path = bytes_of_text("/a"), .contents = true, .names = true};
	const struct bytes large = {mem_zalloc(ZNODE_CONTENTS_MAX_BYTES), ZNODE_CONTENTS_MAX_BYTES};

	EXPECT(OK, look(s, item, ZNODE_VIEW_BYTES, 0));
	assert_int_equal(s->view.instance, 0);
	change(s, &c, OP(CREATE, "/a", .contents = bytes_of_text("abc")));
	change(s, &c, OP(CREATE, "/a/y", .ephemeral = true));
	change(s, &c, OP(CREATE, "/a/x"));
	EXPECT(TOO_LARGE, look(s, item, ZNODE_VIEW_BYTES + 6, 0));
	EXPECT(OK, look(s, item, ZNODE_VIEW_BYTES + 7, 0));
	assert_memory_equal(s->names, "x\0y\0", 5);
	item.ephemerals = true;
	EXPECT(OK, look(s, item, 1000, c.guest.guest));
	assert_memory_equal(s->names, "/a/y\0", 6);

	change(s, &c, OP(WRITE, "/a", .contents = large));
	EXPECT(OK, look(s, item, UINT32_MAX, s->gateway.n));
	assert_true(s->view.contents.size == large.size && s->view.names.size == 0);
	EXPECT(TOO_LARGE, call(s, (struct request){.kind = MESSAGE_READ,
						   .read.path = bytes_of_text("/ls/local/z/a")}));
	free((void *)(uintptr_t)large.data);
}

static void empty_containers_go_within_a_minute_in_batches(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);
	char path[32];

	for (int i = 0; i < 200; i++) {
		snprintf(path, sizeof(path), "/c%d", i);
		change(s, &c, OP(CREATE, path, .container = true));
		snprintf(path, sizeof(path), "/c%d/e", i);
		change(s, &c, OP(CREATE, path, .ephemeral = true));
	}
	change(s, &c, OP(END_GUEST, ""));
	assert_int_equal(s->w.log_count, 0);
	pass(s, MASTER_CONTAINERS_EVERY_NS - 1);
	assert_int_equal(cell_znode_count(s->w.cell), 201);
	pass(s, 1);
	assert_int_equal(cell_znode_count(s->w.cell), 201 - MASTER_BATCH);
	pass(s, NS_PER_S);
	assert_int_equal(cell_znode_count(s->w.cell), 1);
}

/* ---- the feed ------------------------------------------------------------------------------- */

static void events_come_before_the_answer_and_need_no_directory(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);
	const struct bytes rights = bytes_of_text("\x1f\x0cworld:anyone");
	const struct znode_op ops[] = {OP(CREATE, "/a"),   OP(CREATE, "/a/b"),
				       OP(WRITE, "/a/b"),  OP(WRITE, "/a/b"),
				       OP(DELETE, "/a/b"), OP(DELETE, "/a"),
				       OP(WRITE, "/"),     OP(CREATE, "/r", .rights = rights)};
	const uint64_t revision = call(s, change_of(&c, ops, 8))->revision;
	const struct wire_event *last = &world_push(&s->w, s->stream, MESSAGE_WATCH)->event;

	assert_int_equal(s->told_until, revision);
	assert_int_equal(s->event_count, 8);
	assert_int_equal(s->events[WIRE_EVENT_CHILD_MODIFIED], 2);
	assert_int_equal(s->events[WIRE_EVENT_CONTENTS_MODIFIED], 1);
	assert_int_equal(s->events[WIRE_EVENT_LOST], 0);
	assert_true(bytes_equal(last->name, bytes_of_text("r")) &&
		    bytes_equal(last->rights, rights));
}

static void a_close_is_answered_after_the_events_of_all_its_nodes(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);
	const struct znode_op close = OP(END_GUEST, "");
	struct request again;
	struct call_id sent;

	for (int i = 0; i < GUEST_EPHEMERALS_MAX / 1000; i++)
		change_many(s, &c, OP(CREATE, "/e", .numbered = true, .ephemeral = true), 1000);
	s->w.hold = true;
	again = change_of(&c, &close, 1);
	sent = send_request(s, again);
	world_apply_next(&s->w);
	EXPECT(UNAVAILABLE, call(s, again));
	while (world_answer(&s->w, sent) == NULL)
		world_apply_next(&s->w);
	assert_false(lives(s, &c));
	EXPECT(OK, &world_answer(&s->w, sent)->reply);
	assert_int_equal(s->events[WIRE_EVENT_CHILD_REMOVED], GUEST_EPHEMERALS_MAX);
	EXPECT(OK, call(s, again));
	assert_int_equal(s->events[WIRE_EVENT_LOST], 0);
}

/* Makes a node with a long path and long rights, and returns an operation that writes it. */
static struct znode_op long_write(struct scene *s, struct client *c)
{
	static char path[4 * 240 + 1];
	static uint8_t rights[4 * 250 + 14];
	const struct bytes anyone = bytes_of_text("\x1f\x0cworld:anyone");

	memset(path, 0, sizeof(path));
	for (size_t i = 0; i < 4; i++)
		rights[i * 250 + 1] = 248;
	memcpy(rights + 1000, anyone.data, anyone.size);
	for (size_t i = 0; i < 4; i++) {
		memset(path + i * 240, 'p', 240);
		path[i * 240] = '/';
		change(s, c, OP(CREATE, path, .rights = {rights, sizeof(rights)}));
	}
	return OP(WRITE, path);
}

static void acknowledge(struct scene *s)
{
	for (; s->acknowledgements_owed > 0; s->acknowledgements_owed--)
		EXPECT(OK, call(s, (struct request){.kind = MESSAGE_WATCH}));
}

/* Sends a Change with 600 KB of events, which is enough for a backlog. */
static struct call_id bulk_send(struct scene *s, struct client *c, struct znode_op write)
{
	struct znode_op ops[300];

	for (uint32_t i = 0; i < 300; i++)
		ops[i] = write;
	return send_request(s, change_of(c, ops, 300));
}

static void a_backlog_delays_only_bulk_writers_who_take_turns(void **state)
{
	struct scene *s = *state;
	struct client bulk = client_new(s), other = client_new(s);
	const struct znode_op write = long_write(s, &bulk);
	struct call_id calls[4], others_call;

	assert_true(renew(s, &bulk));
	for (int i = 0; i < 4; i++)
		calls[i] = bulk_send(s, &bulk, write);
	change(s, &other, OP(WRITE, "/"));
	others_call = bulk_send(s, &other, write);
	world_pass(&s->w, NS_PER_MS);
	assert_null(world_answer(&s->w, calls[1]));
	for (int i = 0; i < 3; i++) {
		acknowledge(s);
		world_pass(&s->w, NS_PER_MS);
	}
	assert_non_null(world_answer(&s->w, others_call));
	assert_null(world_answer(&s->w, calls[3]));
}

static void a_stalled_gateway_delays_no_writer_for_long(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);
	const struct znode_op write = long_write(s, &c);

	assert_true(renew(s, &c));
	s->proposal_count = s->event_count = 0;
	for (int i = 0; i < 20; i++)
		(void)bulk_send(s, &c, write);
	for (int i = 0; i < 90; i++)
		world_pass(&s->w, 10 * NS_PER_MS);
	assert_in_range(s->proposal_count, 3, 5);
	for (int i = 0; i < 40; i++)
		world_pass(&s->w, 10 * NS_PER_MS);
	assert_int_equal(s->proposal_count, 20);
	/* The window bounds the events that were sent, and the others follow without a gap. */
	assert_in_range(s->event_count, 2000, 2200);
	acknowledge(s);
	assert_int_equal(s->event_count, 20 * 300);
}

/* Its 15 MB of events exceed the window several times, so the answer has to wait for them. */
static void the_largest_multi_loses_no_event(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);
	struct znode_op write = long_write(s, &c);
	struct znode_op *ops = mem_alloc(ZNODE_LARGE_OPS_MAX * sizeof(*ops));
	uint8_t *data = mem_alloc(ZNODE_PACKED_MAX_BYTES);
	struct bytes packed = {data, 0};
	struct request r = {0};
	struct answer *a = NULL;

	write.path.size = (size_t)2 * 240;
	for (uint32_t i = 0; i < ZNODE_LARGE_OPS_MAX; i++)
		ops[i] = write;
	packed.size = packed_ops_bytes(ops, ZNODE_LARGE_OPS_MAX);
	packed_ops_write(ops, ZNODE_LARGE_OPS_MAX, data);
	assert_true(renew(s, &c));
	s->event_count = 0;
	for (size_t offset = 0; offset < packed.size; offset += r.change.part.data.size) {
		struct call_id id;

		r = change_of(&c, NULL, 0);
		r.change.part = packed_ops_part(packed, offset, ZNODE_PART_MAX_BYTES);
		id = send_request(s, r);
		world_pass(&s->w, 100 * NS_PER_MS);
		a = world_answer(&s->w, id);
		assert_non_null(a);
		assert_int_equal(a->reply.error,
				 r.change.part.is_last ? ERROR_UNAVAILABLE : ERROR_OK);
	}
	assert_true(renew(s, &c));
	acknowledge(s);
	assert_int_equal(s->events[WIRE_EVENT_LOST], 0);
	assert_int_equal(s->event_count, ZNODE_LARGE_OPS_MAX);
	assert_int_equal(call(s, r)->znodes.count, ZNODE_LARGE_OPS_MAX);
	assert_int_equal(s->event_count, ZNODE_LARGE_OPS_MAX);
	free(data);
	free(ops);
}

static void restart(struct scene *s)
{
	const struct master_config config = {.self = {1},
					     .access.open = true,
					     .server_count = 1,
					     .servers = {{{1}, bytes_of_text("127.0.0.1:7401")}}};

	master_free(s->w.master);
	s->w.master = master_new(&config, s->w.cell);
	world_begin(&s->w);
}

static void a_restarted_master_reports_a_gap_only_if_znodes_changed(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);
	uint64_t before;

	change(s, &c, OP(CREATE, "/a"));
	(void)client_new(s);
	restart(s);
	watch_root(s);
	assert_int_equal(s->events[WIRE_EVENT_LOST], 0);
	before = s->told_until;
	change(s, &c, OP(DELETE, "/a"));
	restart(s);
	s->told_until = before;
	watch_root(s);
	assert_int_equal(s->events[WIRE_EVENT_LOST], 1);
}

/* Other gateways go on writing while this one has no stream. */
static void a_gateway_that_is_far_behind_loses_no_event(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);
	const struct znode_op write = long_write(s, &c);
	const struct wire_look_item item = {.path = bytes_of_text("/")};
	uint32_t refusals = 0;

	world_fail_over(&s->w);
	for (int i = 0; i < 6; i++)
		change_many(s, &c, write, ZNODE_OPS_MAX);
	for (int i = 0; i < 70; i++)
		change_many(s, &c, OP(WRITE, "/"), ZNODE_OPS_MAX);
	s->stream++;
	s->event_count = 0;
	watch_root(s);
	assert_true(s->more && renew(s, &c));
	assert_in_range(s->event_count, 1, ZNODE_OPS_MAX - 1);
	while (look(s, item, 1000, 0)->error == ERROR_UNAVAILABLE) {
		assert_true(++refusals < 100);
		acknowledge(s);
	}
	assert_true(refusals > 0);
	assert_int_equal(s->events[WIRE_EVENT_LOST], 0);
	assert_int_equal(s->event_count, 76 * ZNODE_OPS_MAX);
	assert_int_equal(s->told_until, cell_meta(s->w.cell)->revision.n);
}

static void a_watch_of_a_path_loses_only_an_entry_beyond_one_answer(void **state)
{
	struct scene *s = *state;
	struct client c = client_new(s);
	const struct znode_op write = long_write(s, &c);
	struct request r = {.kind = MESSAGE_WATCH,
			    .watch = {.path = bytes_of_text("/ls/local/z"),
				      .after = s->told_until}};
	const struct reply *got;

	change(s, &c, OP(WRITE, "/"));
	change_many(s, &c, OP(WRITE, "/"), ZNODE_OPS_MAX);
	got = call(s, r);
	assert_true(got->watch.event_count == 1 && got->watch.more);
	r.watch.after = got->revision;
	got = call(s, r);
	assert_int_equal(got->watch.event_count, ZNODE_OPS_MAX);
	r.watch.after = got->revision;
	r.watch.below = true;
	change_many(s, &c, write, ZNODE_OPS_MAX);
	assert_int_equal(s->events[WIRE_EVENT_LOST], 0);
	assert_int_equal(call(s, r)->watch.event_count, 1);
	assert_int_equal(s->events[WIRE_EVENT_LOST], 1);
}

/* ---- other clients -------------------------------------------------------------------------- */

static void znodes_have_the_acl_of_their_root(void **state)
{
	static const char bob[] = "spiffe://local/client/bob";
	struct scene *s = *state;
	struct client c = client_new(s);
	struct request read = {.kind = MESSAGE_READ, .read.path = bytes_of_text("/ls/local/z/a")};
	struct request watch = {.kind = MESSAGE_WATCH,
				.watch = {.path = bytes_of_text("/ls/local"),
					  .below = true,
					  .after = s->told_until}};

	change(s, &c, OP(CREATE, "/a"));
	change(s, &c, OP(CREATE, "/a/b"));
	EXPECT(OK, ask(&s->w, bob, &read));
	assert_int_equal(ask(&s->w, bob, &watch)->watch.event_count, 2);
	set_acl(&s->w, "/ls/local/z", "administer", "", "");
	make_node(&s->w, "/ls/local/d", NULL);
	EXPECT(PERMISSION_DENIED, ask(&s->w, bob, &read));
	assert_int_equal(ask(&s->w, bob, &watch)->watch.event_count, 1);
}

/* Sends the operations as they are if `parts` is 0, or else packed. Returns the last error. */
static enum error change_in_parts(struct scene *s, const struct znode_op *ops, uint32_t count,
				  size_t parts)
{
	struct client c = client_new(s);
	uint8_t data[256];
	const struct bytes packed = {data, packed_ops_bytes(ops, count)};
	enum error error = ERROR_OK;

	if (parts == 0)
		return call(s, change_of(&c, ops, count))->error;
	assert_true(packed.size <= sizeof(data));
	packed_ops_write(ops, count, data);
	for (size_t sent = 0; sent < packed.size && error == ERROR_OK;) {
		struct request r = change_of(&c, NULL, 0);

		r.change.part = packed_ops_part(packed, sent, (packed.size + parts - 1) / parts);
		sent += r.change.part.data.size;
		error = call(s, r)->error;
	}
	return error;
}

static void a_restored_cell_delays_an_ephemeral_node_anywhere_in_a_change(void **state)
{
	enum { OPS = 4, NOWHERE = OPS };
	struct scene *s = *state;

	cell_restore_wait_begin(s->w.cell, 60000);
	for (size_t parts = 0; parts <= 3; parts++) {
		for (uint32_t place = 0; place <= NOWHERE; place++) {
			const uint64_t before = cell_node_count(s->w.cell);
			struct znode_op ops[OPS] = {OP(CREATE, "/a", .numbered = true),
						    OP(CHECK, "/"),
						    OP(CREATE, "/b", .numbered = true),
						    OP(WRITE, "/")};

			if (place != NOWHERE)
				ops[place] = OP(CREATE, "/e", .numbered = true, .ephemeral = true);
			assert_int_equal(change_in_parts(s, ops, OPS, parts),
					 place == NOWHERE ? ERROR_OK : ERROR_UNAVAILABLE);
			assert_int_equal(cell_node_count(s->w.cell) - before,
					 place == NOWHERE ? 2 : 0);
		}
	}
}

/* The master cannot examine parts that are still on their way through the log. */
static void a_restored_cell_delays_a_last_part_until_it_has_the_others(void **state)
{
	const struct znode_op op = OP(CREATE, "/e", .ephemeral = true);
	struct scene *s = *state;
	struct client c = client_new(s);
	uint8_t data[64];
	const struct bytes packed = {data, packed_ops_bytes(&op, 1)};
	struct request first = change_of(&c, NULL, 0), last = change_of(&c, NULL, 0);

	cell_restore_wait_begin(s->w.cell, 60000);
	packed_ops_write(&op, 1, data);
	first.change.part = packed_ops_part(packed, 0, packed.size - 1);
	last.change.part = packed_ops_part(packed, packed.size - 1, 1);
	s->w.hold = true;
	(void)send_request(s, first);
	EXPECT(UNAVAILABLE, call(s, last));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(a_guest_is_known_only_by_its_password_and_at_its_root),
		TEST(a_guest_ends_one_lease_after_its_renewal_and_writes_nothing_before),
		TEST(a_backdated_renewal_extends_a_lease_and_never_shortens_it),
		TEST(a_gateway_is_told_when_its_guest_moves_or_ends),
		TEST(many_guests_fit_the_quota_and_change_no_other_lease),
		TEST(an_operator_ends_a_guest_but_revokes_nothing),
		TEST(a_change_that_comes_again_gets_its_first_answer),
		TEST(only_a_znode_that_queues_behind_others_can_wait),
		TEST(a_full_log_makes_a_change_come_again),
		TEST(a_guest_can_close_when_too_many_changes_are_under_way),
		cmocka_unit_test(the_ring_of_outcomes_forgets_the_oldest),
		TEST(a_look_keeps_within_its_room),
		TEST(a_snapshot_lists_each_child_of_its_revision_once),
		TEST(a_snapshot_ends_when_it_is_idle_displaced_or_out_of_sequence),
		TEST(empty_containers_go_within_a_minute_in_batches),
		TEST(events_come_before_the_answer_and_need_no_directory),
		TEST(a_close_is_answered_after_the_events_of_all_its_nodes),
		TEST(a_backlog_delays_only_bulk_writers_who_take_turns),
		TEST(a_stalled_gateway_delays_no_writer_for_long),
		TEST(the_largest_multi_loses_no_event),
		TEST(a_restarted_master_reports_a_gap_only_if_znodes_changed),
		TEST(a_gateway_that_is_far_behind_loses_no_event),
		TEST(a_watch_of_a_path_loses_only_an_entry_beyond_one_answer),
		TEST(znodes_have_the_acl_of_their_root),
		TEST(a_restored_cell_delays_an_ephemeral_node_anywhere_in_a_change),
		TEST(a_restored_cell_delays_a_last_part_until_it_has_the_others),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
