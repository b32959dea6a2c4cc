#include "zookeeper/import/channel.h"

#include <string.h>
#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "base/clock.h"
#include "znode/packed_ops.h"
#include "zookeeper/import/progress.h"

#define RENEW_EVERY_NS (1 * NS_PER_S)
#define FAREWELL_NS (3 * NS_PER_S)
#define REPEATS_MAX 10

struct channel {
	struct cell_link *link;
	struct session *session; /* the link owns it */
	int64_t timeout_ns;
	uint64_t revision, opens, snapshots;
	uint8_t handle[WIRE_HANDLE_MAX_BYTES];
	size_t handle_size, acl_bytes;

	struct wire_guest guest; /* a visit of 0: the next change needs a new one */
	uint64_t ordinal;
	uint8_t password[GUEST_PASSWORD_BYTES];
	struct wire_guest renewed; /* of the Renew that is under way */
	int64_t renew_at_ns;       /* TIME_NEVER: one is under way */

	bool is_answered;
	struct reply reply;
	char *trouble;
};

static enum error fail(struct channel *c, enum error e, char *trouble)
{
	free(c->trouble);
	c->trouble = trouble;
	return e;
}

/* The message is copied now, since it may be the core's own. */
static void answer_take(struct channel *c, const struct reply *r)
{
	c->is_answered = true;
	c->reply = *r;
	if (r->error != ERROR_OK)
		(void)fail(c, r->error,
			   r->message.size > 0 ? bytes_to_text(r->message)
					       : mem_strdup(error_text(r->error)));
}

static void actions_take(struct channel *c)
{
	uint32_t count;
	const struct session_action *a = session_actions(c->session, &count);

	for (uint32_t i = 0; i < count; i++) {
		if (a[i].kind != SESSION_DONE)
			cell_link_carry_out(c->link, &a[i]);
		else if (a[i].context == c)
			answer_take(c, &a[i].reply);
		else /* If the Renew was refused, the next change will be refused too. */
			c->renew_at_ns = clock_now_ns() + RENEW_EVERY_NS;
	}
	session_actions_done(c->session);
}

static void call_begin(struct channel *c, struct request *r, void *context)
{
	int64_t now_ns = cell_link_now(c->link);

	if (r->kind != MESSAGE_OPEN)
		r->handle = (struct bytes){c->handle, c->handle_size};
	session_call(c->session, now_ns,
		     &(struct session_request){.request = r,
					       .deadline_ns = now_ns + c->timeout_ns,
					       .context = context});
	actions_take(c);
}

/* Gives the core one input, or waits until the deadline. False: nothing was there to do. */
static bool step(struct channel *c, int64_t deadline_ns)
{
	enum cell_link_news news;

	if (c->guest.guest != 0 && c->guest.visit != 0 && clock_now_ns() >= c->renew_at_ns) {
		c->renewed = c->guest;
		c->renew_at_ns = TIME_NEVER;
		call_begin(c, &(struct request){.kind = MESSAGE_RENEW, .renew = {1, &c->renewed}},
			   NULL);
		return true;
	}
	if (c->guest.visit != 0)
		deadline_ns = time_earlier(deadline_ns, c->renew_at_ns);
	news = cell_link_next(c->link, time_earlier(deadline_ns, session_next_tick(c->session)));
	actions_take(c);
	return news != CELL_LINK_IDLE;
}

static enum error call(struct channel *c, struct request *r)
{
	c->is_answered = false;
	call_begin(c, r, c);
	while (!c->is_answered)
		step(c, TIME_NEVER);
	if (c->reply.error == ERROR_OK && c->reply.kind != r->kind)
		return fail(c, ERROR_MALFORMED, mem_strdup("the cell has sent a wrong answer"));
	if (c->reply.error == ERROR_OK && c->reply.revision > c->revision)
		c->revision = c->reply.revision;
	return c->reply.error;
}

struct channel *channel_new(struct cell_link *link, int64_t timeout_ns)
{
	struct channel *c = mem_zalloc(sizeof(*c));

	c->link = link;
	c->timeout_ns = timeout_ns;
	c->session = cell_link_begin(link, 0);
	actions_take(c);
	return c;
}

const char *channel_trouble(const struct channel *c)
{
	return c->trouble;
}

void channel_serve(struct channel *c, int64_t wait_ns)
{
	const int64_t until_ns = clock_now_ns() + wait_ns;

	while (step(c, until_ns) || clock_now_ns() < until_ns)
		continue;
}

enum error channel_open(struct channel *c, const char *root, bool may_make)
{
	struct request r = {.kind = MESSAGE_OPEN};
	enum error e;

	/* The core says why it has found no master only when its own time is over. */
	while (session_state(c->session) == SESSION_CONNECTING)
		step(c, TIME_NEVER);
	c->acl_bytes = 0;
	r.open.path = bytes_of_text(root);
	r.open.handle_number.n = ++c->opens;
	r.open.read = r.open.write = true;
	r.open.create = may_make ? WIRE_CREATE_MAY : WIRE_CREATE_NEVER;
	r.open.kind = may_make ? WIRE_NODE_ZNODE : WIRE_NODE_UNSPECIFIED;
	e = call(c, &r);
	if (e != ERROR_OK)
		return e;
	if (!c->reply.open.stat.znode)
		return fail(c, ERROR_WRONG_KIND, mem_strdup("it is a user's own node"));
	if (c->reply.open.handle.size == 0 || c->reply.open.handle.size > sizeof(c->handle))
		return fail(c, ERROR_MALFORMED, mem_strdup("the cell has sent a wrong handle"));
	c->handle_size = c->reply.open.handle.size;
	memcpy(c->handle, c->reply.open.handle.data, c->handle_size);
	for (size_t i = 0; i < 3; i++)
		c->acl_bytes += c->reply.open.stat.acl[i].size;
	return ERROR_OK;
}

size_t channel_acl_bytes(const struct channel *c)
{
	return c->acl_bytes;
}

uint64_t channel_revision(const struct channel *c)
{
	/* The number of a session is the revision at which it was made. */
	uint64_t made = session_identity(c->session).n;

	return made > c->revision ? made : c->revision;
}

enum error channel_look(struct channel *c, const struct wire_look_item *items, uint32_t count,
			const struct znode_view **ret_views)
{
	struct request r = {.kind = MESSAGE_LOOK,
			    .look = {count, items, .room_bytes = ZNODE_ROOM_MAX_BYTES}};
	enum error e = call(c, &r);

	if (e != ERROR_OK)
		return e;
	if (c->reply.znodes.count != count)
		return fail(c, ERROR_MALFORMED, mem_strdup("the cell has sent a wrong answer"));
	*ret_views = c->reply.znodes.nodes;
	return ERROR_OK;
}

enum error channel_list(struct channel *c, struct bytes path, struct buffer *names)
{
	const struct wire_look_item item = {.path = path, .names = true};
	struct request r = {.kind = MESSAGE_LOOK,
			    .look = {.items = &item, .room_bytes = ZNODE_ROOM_MAX_BYTES}};

	for (uint32_t losses = 0; losses <= REPEATS_MAX;) {
		enum error e;

		if (r.look.step == 0) {
			r.look.snapshot = ++c->snapshots;
			buffer_clear(names);
		}
		r.look.count = r.look.step == 0;
		e = call(c, &r);
		if (e != ERROR_OK)
			return e;
		if (c->reply.znodes.page == WIRE_PAGE_LOST) {
			r.look.step = 0;
			losses++;
			continue;
		}
		if (c->reply.znodes.count != 1 ||
		    !buffer_append(names, c->reply.znodes.nodes[0].names))
			return fail(c, ERROR_MALFORMED,
				    mem_strdup("the cell has sent a wrong answer"));
		if (c->reply.znodes.page != WIRE_PAGE_SPLIT)
			return ERROR_OK;
		r.look.step++;
	}
	return fail(c, ERROR_UNAVAILABLE, mem_strdup("failovers keep interrupting a listing"));
}

/* Takes the guest over, or makes one. SESSION_EXPIRED: it has ended, and is forgotten. */
static enum error visit(struct channel *c)
{
	struct request r = {.kind = MESSAGE_VISIT};
	char host[ADDRESS_HOST_MAX_BYTES] = "";
	enum error e;

	if (c->guest.guest == 0) {
		clock_random_bytes(c->password, sizeof(c->password));
		(void)gethostname(host, sizeof(host) - 1);
		r.visit.lease_ns = CHANNEL_LEASE_NS;
		r.visit.host = bytes_of_text(host);
		r.visit.command = bytes_of_text(IMPORT_PROGRAM);
	}
	r.visit.guest = c->guest.guest;
	r.visit.password = (struct bytes){c->password, sizeof(c->password)};
	c->guest.visit = 0;
	e = call(c, &r);
	if (e != ERROR_OK)
		return e;
	c->guest.guest = c->reply.visit.guest;
	if (c->guest.guest == 0)
		return fail(c, ERROR_SESSION_EXPIRED,
			    mem_strdup("the cell has not heard of the import for too long"));
	c->guest.visit = c->reply.revision;
	c->ordinal = 0;
	return ERROR_OK;
}

enum error channel_visit(struct channel *c)
{
	enum error e = visit(c);

	return e == ERROR_SESSION_EXPIRED && c->guest.guest == 0 ? visit(c) : e;
}

uint64_t channel_guest(const struct channel *c)
{
	return c->guest.guest;
}

enum error channel_takes_large_nodes(struct channel *c, bool *ret_takes)
{
	const enum error e = call(c, &(struct request){.kind = MESSAGE_RENEW});

	if (e == ERROR_OK)
		*ret_takes = c->reply.renew.takes_parts;
	return e;
}

static enum error parts_send(struct channel *c, struct request *r, const struct znode_op *ops,
			     uint32_t count)
{
	const size_t size = packed_ops_bytes(ops, count);
	uint8_t *packed = mem_alloc(size);
	size_t offset = 0;
	enum error e;

	packed_ops_write(ops, count, packed);
	do {
		r->change.ordinal = ++c->ordinal;
		r->change.part = packed_ops_part((struct bytes){packed, size}, offset,
						 ZNODE_PART_MAX_BYTES);
		offset += r->change.part.data.size;
		e = call(c, r);
	} while (e == ERROR_OK && c->reply.znodes.refusal == ERROR_OK && offset < size);
	free(packed);
	return e;
}

static enum error change_once(struct channel *c, const struct znode_op *ops, uint32_t count)
{
	static const char super[] = "\0\6" ZNODE_SUPER;
	struct request r = {.kind = MESSAGE_CHANGE};
	enum error e;

	r.change.guest = c->guest;
	r.change.identities = (struct bytes){(const uint8_t *)super, sizeof(super) - 1};
	if (ops[count - 1].contents.size > ZNODE_CONTENTS_MAX_BYTES) {
		e = parts_send(c, &r, ops, count);
	} else {
		r.change.ordinal = ++c->ordinal;
		r.change.count = count;
		r.change.ops = ops;
		e = call(c, &r);
	}
	if (e != ERROR_OK)
		c->guest.visit = 0;
	return e;
}

enum error channel_change(struct channel *c, const struct znode_op *ops, uint32_t count,
			  struct outcome *ret_outcome)
{
	uint32_t repeats = 0;
	enum error e;

	CHECK(c->guest.guest != 0 && c->guest.visit != 0);
	for (;;) {
		e = change_once(c, ops, count);
		if (e != ERROR_OUTCOME_UNKNOWN || repeats++ == REPEATS_MAX)
			break;
		e = visit(c);
		if (e != ERROR_OK)
			break;
	}
	if (e != ERROR_OK)
		return e;
	if (c->reply.znodes.refusal != ERROR_OK && c->reply.znodes.failed_op >= count)
		return fail(c, ERROR_MALFORMED, mem_strdup("the cell has sent a wrong answer"));
	*ret_outcome = (struct outcome){c->reply.znodes.refusal, c->reply.znodes.failed_op,
					repeats > 0};
	return ERROR_OK;
}

void channel_free(struct channel *c)
{
	if (c == NULL)
		return;
	c->timeout_ns = FAREWELL_NS;
	if (c->guest.visit != 0)
		(void)change_once(c,
				  &(struct znode_op){.kind = ZNODE_END_GUEST,
						     .version = ZNODE_ANY_VERSION},
				  1);
	c->guest.visit = 0;
	session_close(c->session, cell_link_now(c->link), clock_now_ns() + FAREWELL_NS);
	actions_take(c);
	while (session_state(c->session) != SESSION_CLOSED)
		step(c, TIME_NEVER);
	free(c->trouble);
	free(c);
}
