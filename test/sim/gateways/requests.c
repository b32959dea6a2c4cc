/*
 * The program of a ZooKeeper client. It sends several reads and writes without waiting, and takes
 * locks by Curator's recipe.
 *
 *   /r0, /r1       are only written, so that no write is refused
 *   /d/0 to /d/3   are created, written and deleted; some are ephemeral
 *   /l0, /l1       are locks
 */
#include "gateways/internal.h"

#include <stdio.h>
#include <string.h>

#define REGISTERS 2
#define PASSING 4
#define LOCKS 2
#define BURST_MAX 8
#define PENDING_ENOUGH 16
/* Contents that do not fit into the room of an ordinary read. */
#define LARGE_BYTES 40000
#define LARGE_PPM 20000
#define NUMBER_DIGITS 10

enum { ANY_VERSION = -1, NEVER_VERSION = 1 << 30 };
enum { FLAG_EPHEMERAL = 1, FLAG_NUMBERED = 2 };

static struct zk_node *node_at(struct world *w, const char *path)
{
	return zk_past_node(&w->gateways->past, bytes_of_text(path));
}

static struct zk_node *node_of(struct world *w, const char *prefix, uint64_t index)
{
	char path[APP_PATH_BYTES];

	snprintf(path, sizeof(path), "%s%u", prefix, (unsigned)index);
	return node_at(w, path);
}

static struct zk_node *any_register(struct world *w)
{
	return node_of(w, "/r", rng_below(zk_rng(w), REGISTERS));
}

static struct zk_node *any_passing(struct world *w)
{
	return node_of(w, ZK_FOLLOWED "/", rng_below(zk_rng(w), PASSING));
}

/* ---- requests ------------------------------------------------------------------------------- */

static void contents_put(struct world *w, struct buffer *frame, uint32_t write)
{
	const size_t size = rng_chance(zk_rng(w), LARGE_PPM) ? LARGE_BYTES : sizeof(write);
	uint8_t *contents = mem_zalloc(size);

	memcpy(contents, &write, sizeof(write));
	jute_put_bytes(frame, (struct bytes){contents, size});
	free(contents);
}

static void operation_put(struct world *w, struct buffer *frame, enum zk_opcode opcode,
			  const char *path, uint32_t write, int32_t flags)
{
	jute_put_text(frame, path);
	if (opcode == ZK_CREATE || opcode == ZK_SET_DATA)
		contents_put(w, frame, write);
	if (opcode != ZK_CREATE) {
		jute_put_int(frame, opcode == ZK_CHECK ? NEVER_VERSION : ANY_VERSION);
		return;
	}
	jute_put_int(frame, 1);
	jute_put_int(frame, ZNODE_MAY_ALL);
	jute_put_text(frame, "world");
	jute_put_text(frame, "anyone");
	jute_put_int(frame, flags);
}

static void change_send(struct world *w, struct zk_client *c, struct zk_request r, int32_t flags)
{
	struct buffer frame;

	if (r.opcode != ZK_DELETE && r.write == 0)
		r.write = zk_write_new(w, c, 1, true);
	zk_client_frame(c, &r, &frame);
	operation_put(w, &frame, r.opcode, r.node->path, r.write, flags);
	zk_client_send(w, c, &r, &frame);
}

static void read_send(struct world *w, struct zk_client *c, struct zk_request r)
{
	struct buffer frame;

	zk_client_frame(c, &r, &frame);
	jute_put_text(&frame, r.node->path);
	jute_put_bool(&frame, r.watches);
	zk_client_send(w, c, &r, &frame);
}

static void part_put(struct buffer *frame, int32_t opcode)
{
	jute_put_int(frame, opcode);
	jute_put_bool(frame, opcode == -1);
	jute_put_int(frame, -1);
}

/* Writes all registers, and does one thing more that may be refused. */
static void multi_send(struct world *w, struct zk_client *c)
{
	static const enum zk_opcode lasts[] = {ZK_CREATE, ZK_SET_DATA, ZK_DELETE, ZK_CHECK};
	const enum zk_opcode last = lasts[rng_below(zk_rng(w), sizeof(lasts) / sizeof(lasts[0]))];
	struct zk_request r = {.opcode = ZK_MULTI, .node = any_passing(w)};
	struct buffer frame;

	r.write = zk_write_new(w, c, REGISTERS + (last == ZK_DELETE ? 0 : 1), true);
	zk_client_frame(c, &r, &frame);
	for (uint32_t i = 0; i < REGISTERS; i++) {
		part_put(&frame, ZK_SET_DATA);
		operation_put(w, &frame, ZK_SET_DATA, node_of(w, "/r", i)->path, r.write, 0);
	}
	part_put(&frame, last);
	operation_put(w, &frame, last, r.node->path, r.write, 0);
	part_put(&frame, -1);
	zk_client_send(w, c, &r, &frame);
}

static void any_change_send(struct world *w, struct zk_client *c)
{
	static const enum zk_opcode opcodes[] = {ZK_CREATE, ZK_SET_DATA, ZK_DELETE};
	const uint64_t kind = rng_below(zk_rng(w), 7);
	struct zk_request r = {.opcode = kind < 3 ? opcodes[kind] : ZK_SET_DATA};

	if (kind == 3) {
		multi_send(w, c);
		return;
	}
	r.node = kind < 3 ? any_passing(w) : any_register(w);
	if (kind > 3)
		r.write = zk_write_new(w, c, 1, false);
	change_send(w, c, r, rng_chance(zk_rng(w), 300000) ? FLAG_EPHEMERAL : 0);
}

static void any_read_send(struct world *w, struct zk_client *c)
{
	static const enum zk_opcode opcodes[] = {ZK_EXISTS, ZK_GET_DATA, ZK_GET_DATA,
						 ZK_GET_CHILDREN};
	struct zk_request r = {
		.opcode = opcodes[rng_below(zk_rng(w), sizeof(opcodes) / sizeof(opcodes[0]))]};

	r.watches = !c->is_follower && rng_chance(zk_rng(w), 600000);
	if (rng_chance(zk_rng(w), 500000))
		r.node = any_passing(w);
	else
		r.node = r.opcode == ZK_GET_CHILDREN ? node_at(w, ZK_FOLLOWED) : any_register(w);
	read_send(w, c, r);
}

/* ---- the lock ------------------------------------------------------------------------------- */

static void lock_ask(struct world *w, struct zk_client *c, enum zk_opcode opcode, struct zk_node *n)
{
	const struct zk_request r = {.opcode = opcode,
				     .node = n,
				     .watches = opcode == ZK_GET_DATA,
				     .is_of_lock = true};

	c->lock.asks = true;
	if (opcode == ZK_CREATE || opcode == ZK_DELETE)
		change_send(w, c, r, FLAG_EPHEMERAL | FLAG_NUMBERED);
	else
		read_send(w, c, r);
}

/* Returns the path of its node without the number. By that it finds a node whose answer is lost. */
static struct zk_node *lock_prefix(struct world *w, const struct zk_lock *l)
{
	char path[APP_PATH_BYTES];

	snprintf(path, sizeof(path), "%.3s/_c_%u-lock-", l->parent->path, l->attempt);
	return node_at(w, path);
}

static struct zk_node *lock_child(struct world *w, const struct zk_lock *l, struct bytes name)
{
	char path[APP_PATH_BYTES];

	snprintf(path, sizeof(path), "%.3s/%.*s", l->parent->path, (int)name.size,
		 (const char *)name.data);
	return node_at(w, path);
}

static bool is_before(const struct zk_node *a, const struct zk_node *b)
{
	return strcmp(a->path + strlen(a->path) - NUMBER_DIGITS,
		      b->path + strlen(b->path) - NUMBER_DIGITS) < 0;
}

/* Finds its own node in a listing, and the one before it. */
static void lock_find(struct world *w, struct zk_lock *l, const struct jute_reader *listing)
{
	const char *prefix = lock_prefix(w, l)->path;
	struct jute_reader names = *listing;

	l->own = l->before = NULL;
	for (int32_t left = jute_int(&names); left > 0; left--) {
		struct zk_node *n = lock_child(w, l, jute_bytes(&names));

		if (strncmp(n->path, prefix, strlen(prefix)) == 0)
			l->own = n;
	}
	names = *listing;
	for (int32_t left = jute_int(&names); l->own != NULL && left > 0; left--) {
		struct zk_node *n = lock_child(w, l, jute_bytes(&names));

		if (is_before(n, l->own) && (l->before == NULL || is_before(l->before, n)))
			l->before = n;
	}
}

static void lock_listed(struct world *w, struct zk_client *c, const struct zk_answer *a)
{
	struct zk_lock *l = &c->lock;

	lock_find(w, l, &a->body);
	if (l->own == NULL && l->step == LOCK_STEP_CREATES) {
		lock_ask(w, c, ZK_CREATE, lock_prefix(w, l));
	} else if (l->own == NULL) {
		sim_fail(w, "z%u has lost its place in the queue of %s", c->index, l->parent->path);
	} else if (l->before != NULL) {
		l->step = LOCK_STEP_WAITS;
		lock_ask(w, c, ZK_GET_DATA, l->before);
	} else {
		sim_trace(w, "z%u holds %s", c->index, l->parent->path);
		l->step = LOCK_STEP_HOLDS;
		w->gateways->tally.locks++;
		zk_check_belief(w, c, 0);
	}
}

static void lock_act(struct world *w, struct zk_client *c)
{
	struct zk_lock *l = &c->lock;

	if (l->asks)
		return;
	if (l->step == LOCK_STEP_NONE && rng_chance(zk_rng(w), 200000)) {
		*l = (struct zk_lock){.step = LOCK_STEP_CREATES,
				      .parent = node_of(w, "/l", rng_below(zk_rng(w), LOCKS)),
				      .attempt = ++w->gateways->lock_attempts};
		lock_ask(w, c, ZK_CREATE, lock_prefix(w, l));
	} else if ((l->step == LOCK_STEP_HOLDS && rng_chance(zk_rng(w), 500000)) ||
		   (l->step == LOCK_STEP_WAITS && rng_chance(zk_rng(w), 30000))) {
		l->step = LOCK_STEP_RELEASES;
		lock_ask(w, c, ZK_DELETE, l->own);
	}
}

/* ---- what the library calls ----------------------------------------------------------------- */

static void create_send(struct world *w, struct zk_client *c, struct zk_node *n)
{
	change_send(w, c, (struct zk_request){.opcode = ZK_CREATE, .node = n}, 0);
}

void zk_program_connected(struct world *w, struct zk_client *c)
{
	const struct zk_lock *l = &c->lock;

	if (!c->has_made_nodes && !sim_winding_down(w)) {
		for (uint32_t i = 0; i < REGISTERS; i++)
			create_send(w, c, node_of(w, "/r", i));
		for (uint32_t i = 0; i < LOCKS; i++)
			create_send(w, c, node_of(w, "/l", i));
		create_send(w, c, node_at(w, ZK_FOLLOWED));
	}
	if (l->step == LOCK_STEP_CREATES || l->step == LOCK_STEP_WAITS)
		lock_ask(w, c, ZK_GET_CHILDREN, l->parent);
	else if (l->step == LOCK_STEP_RELEASES)
		lock_ask(w, c, ZK_DELETE, l->own);
}

void zk_program_act(struct world *w, struct zk_client *c)
{
	bool writes = rng_chance(zk_rng(w), 400000);
	int64_t left = rng_chance(zk_rng(w), 300000) ? rng_between(zk_rng(w), 2, BURST_MAX) : 1;

	if (!c->has_made_nodes)
		return;
	if (!c->is_follower)
		lock_act(w, c);
	if (c->pending_count < PENDING_ENOUGH && rng_chance(zk_rng(w), 250000))
		zk_guarded_act(w, c);
	for (; left > 0 && c->pending_count < PENDING_ENOUGH; left--) {
		if (writes)
			any_change_send(w, c);
		else
			any_read_send(w, c);
		writes = writes != rng_chance(zk_rng(w), 300000);
	}
}

void zk_program_answered(struct world *w, struct zk_client *c, const struct zk_request *r,
			 const struct zk_answer *a)
{
	if (r->opcode == ZK_CREATE && strcmp(r->node->path, ZK_FOLLOWED) == 0)
		c->has_made_nodes = true;
	if (!r->is_of_lock || c->guest->closes)
		return;
	c->lock.asks = false;
	if (r->opcode == ZK_CREATE)
		c->lock.step = LOCK_STEP_WAITS;
	if (r->opcode == ZK_DELETE)
		c->lock.step = LOCK_STEP_NONE;
	else if (r->opcode == ZK_GET_CHILDREN)
		lock_listed(w, c, a);
	else if (r->opcode == ZK_CREATE || a->error == ZK_NO_NODE)
		lock_ask(w, c, ZK_GET_CHILDREN, c->lock.parent);
}

void zk_program_notified(struct world *w, struct zk_client *c, const struct zk_node *n)
{
	const struct zk_lock *l = &c->lock;

	if (l->step == LOCK_STEP_WAITS && l->before == n && !l->asks && !c->guest->closes)
		lock_ask(w, c, ZK_GET_CHILDREN, l->parent);
}
