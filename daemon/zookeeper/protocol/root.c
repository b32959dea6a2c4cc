/*
 * The root of the znodes. The gateway opens it, watches all below it, and makes the nodes that
 * every ZooKeeper has. It serves clients only while it has a feed and no import runs.
 *
 *   OPEN ──► WATCH ──► LOOK ──► (serving)
 *                      ▲  │ nodes are missing
 *                      │  ▼
 *                  LEAVE  VISIT ──► MAKE ──► LEAVE
 */
#include "zookeeper/protocol/zookeeper_internal.h"

#include <stdio.h>
#include <string.h>

#define AGAIN_NS (200 * NS_PER_MS)
#define FIRST_NODE_COUNT 3
#define EVENT_BIT(kind) (UINT32_C(1) << WIRE_EVENT_##kind)

/* The first nodes, and then the mark of an import. */
static const char paths[FIRST_NODE_COUNT + 1][24] = {"/zookeeper", "/zookeeper/quota",
						     "/zookeeper/config", ZOOKEEPER_IMPORT_PATH};

bool zk_root_reserves(struct bytes path, enum znode_op_kind kind)
{
	if (kind != ZNODE_CREATE && kind != ZNODE_DELETE)
		return false;
	for (int i = 0; kind == ZNODE_DELETE && i < FIRST_NODE_COUNT; i++) {
		if (path.size == 1 || bytes_equal(path, bytes_of_text(paths[i])))
			return true;
	}
	return bytes_equal(path, bytes_of_text(ZOOKEEPER_IMPORT_PATH));
}

static bool is_over(const struct zookeeper *z)
{
	return z->state == ZOOKEEPER_ENDED || z->state == ZOOKEEPER_REFUSED;
}

void zk_root_stop(struct zookeeper *z, enum zookeeper_state state, enum error why,
		  const char *format, ...)
{
	va_list arguments;

	if (is_over(z))
		return;
	z->state = state;
	z->root.trouble = why;
	va_start(arguments, format);
	vsnprintf(z->root.trouble_text, sizeof(z->root.trouble_text), format, arguments);
	va_end(arguments);
	if (is_over(z))
		z->root.step_ns = TIME_NEVER;
	for (struct zk_link *l = z->lists[ZK_ALL]; l != NULL; l = l->next) {
		if (l->client->has_begun)
			zk_client_end(l->client, ZOOKEEPER_END_NOT_READY,
				      bytes_of_text(z->root.trouble_text));
	}
}

static void step_next(struct zookeeper *z, enum zk_step step, int64_t after_ns)
{
	z->root.step = step;
	z->root.step_ns = z->now_ns + after_ns;
}

/* ---- calls ---------------------------------------------------------------------------------- */

static void change_fill(const struct zk_root *root, struct request *r)
{
	r->kind = MESSAGE_CHANGE;
	r->change.guest = root->guest;
	r->change.ordinal = root->step == ZK_STEP_MAKE ? 1 : 2;
	r->change.identities = bytes_of_text("\x1f\x06" ZNODE_SUPER);
	r->change.count = root->step == ZK_STEP_MAKE ? root->missing_count : 1;
	r->change.ops = root->ops;
}

void zk_root_run(struct zookeeper *z)
{
	struct zk_root *root = &z->root;
	struct request r;

	if (z->now_ns < root->step_ns)
		return;
	root->step_ns = TIME_NEVER;
	root->is_asking = true;
	r = (struct request){0};
	switch (root->step) {
	case ZK_STEP_OPEN:
		if (zk_private_root_prepare(z, &r))
			break;
		r.kind = MESSAGE_OPEN;
		r.open.path = z->config.root;
		r.open.handle_number.n = ++root->handle_number;
		r.open.read = r.open.write = true;
		r.open.create = WIRE_CREATE_MAY;
		r.open.kind = WIRE_NODE_ZNODE;
		break;
	case ZK_STEP_WATCH:
		r.kind = MESSAGE_WATCH;
		r.watch.below = true;
		r.watch.event_mask = EVENT_BIT(CONTENTS_MODIFIED) | EVENT_BIT(CHILD_ADDED) |
				     EVENT_BIT(CHILD_REMOVED) | EVENT_BIT(CHILD_MODIFIED) |
				     EVENT_BIT(MASTER_FAILED_OVER) | EVENT_BIT(HANDLE_INVALID);
		break;
	case ZK_STEP_LOOK:
		for (int i = 0; i <= FIRST_NODE_COUNT; i++)
			root->items[i].path = bytes_of_text(paths[i]);
		r.kind = MESSAGE_LOOK;
		r.look.count = FIRST_NODE_COUNT + 1;
		r.look.items = root->items;
		r.look.room_bytes = r.look.count * (ZNODE_VIEW_BYTES + ZNODE_RIGHTS_MAX_BYTES);
		break;
	case ZK_STEP_VISIT:
		z->config.password(z->config.context, root->password);
		r.kind = MESSAGE_VISIT;
		r.visit.password = (struct bytes){root->password, sizeof(root->password)};
		r.visit.lease_ns = 10 * NS_PER_S;
		r.visit.command = bytes_of_text("a gateway that makes the first znodes");
		break;
	case ZK_STEP_LEAVE:
		root->ops[0] = (struct znode_op){.kind = ZNODE_END_GUEST};
		change_fill(root, &r);
		break;
	case ZK_STEP_MAKE:
		change_fill(root, &r);
		break;
	}
	(void)zk_call(z, &r, root);
}

/* ---- answers -------------------------------------------------------------------------------- */

static void import_seen(struct zookeeper *z)
{
	zk_root_stop(z, ZOOKEEPER_STARTING, ERROR_BUSY,
		     "an import runs, or was interrupted: let `chubbyd import-zookeeper` finish");
}

static void looked(struct zookeeper *z, const struct znode_view *nodes)
{
	struct zk_root *root = &z->root;

	if (nodes[FIRST_NODE_COUNT].instance != 0) {
		import_seen(z);
		return;
	}
	root->missing_count = 0;
	for (int i = 0; i < FIRST_NODE_COUNT; i++) {
		/* The last one, /zookeeper/config, may only be read. */
		const char *rights = i + 1 == FIRST_NODE_COUNT ? "\x01\x0c" ZNODE_ANYONE : "";

		if (nodes[i].instance == 0)
			root->ops[root->missing_count++] = (struct znode_op){
				.kind = ZNODE_CREATE,
				.path = bytes_of_text(paths[i]),
				.rights = bytes_of_text(rights),
			};
	}
	if (root->missing_count > 0) {
		step_next(z, ZK_STEP_VISIT, 0);
		return;
	}
	z->state = ZOOKEEPER_SERVING;
	z->renewal.is_owed = true;
	root->trouble = ERROR_OK;
	root->trouble_text[0] = '\0';
}

static void step_failed(struct zookeeper *z, const struct reply *r)
{
	const struct bytes said = r->message.size > 0 ? r->message
						      : bytes_of_text(error_text(r->error));
	/* A master of an older version does not know this kind of node. */
	const bool is_old = z->root.step == ZK_STEP_OPEN && r->error == ERROR_INVALID_ARGUMENT;
	enum zookeeper_state state = ZOOKEEPER_REFUSED;

	if (r->error == ERROR_RESOURCE_EXHAUSTED || r->error == ERROR_UNAVAILABLE ||
	    r->error == ERROR_OUTCOME_UNKNOWN) {
		state = ZOOKEEPER_STARTING;
		step_next(z, z->root.step < ZK_STEP_LOOK ? z->root.step : ZK_STEP_LOOK, AGAIN_NS);
	} else if (r->error == ERROR_HANDLE_STALE || r->error == ERROR_SESSION_EXPIRED) {
		state = ZOOKEEPER_ENDED;
	}
	zk_root_stop(z, state, r->error, "%.*s: %.*s%s", (int)z->config.root.size,
		     (const char *)z->config.root.data, (int)said.size, (const char *)said.data,
		     is_old ? "; upgrade all replicas, and run `chubby upgrade finish`" : "");
}

void zk_root_answered(struct zookeeper *z, const struct reply *r)
{
	struct zk_root *root = &z->root;

	root->is_asking = false;
	if (is_over(z))
		return;
	if (root->step == ZK_STEP_OPEN && zk_private_root_answered(z, r)) {
		if (!is_over(z))
			step_next(z, ZK_STEP_OPEN, 0);
		return;
	}
	if (r->error != ERROR_OK) {
		step_failed(z, r);
		return;
	}
	switch (root->step) {
	case ZK_STEP_OPEN:
		root->handle_bytes = r->open.handle.size;
		if (root->handle_bytes > 0)
			memcpy(root->handle, r->open.handle.data, root->handle_bytes);
		step_next(z, ZK_STEP_WATCH, 0);
		break;
	case ZK_STEP_LOOK:
		if (r->znodes.count == FIRST_NODE_COUNT + 1)
			looked(z, r->znodes.nodes);
		else
			step_next(z, ZK_STEP_LOOK, AGAIN_NS);
		break;
	case ZK_STEP_VISIT:
		root->guest = (struct wire_guest){.guest = r->visit.guest, .visit = r->revision};
		step_next(z, ZK_STEP_MAKE, 0);
		break;
	case ZK_STEP_MAKE: /* a refusal means that another gateway was faster */
		root->was_refused = r->znodes.refusal != ERROR_OK;
		step_next(z, ZK_STEP_LEAVE, 0);
		break;
	case ZK_STEP_LEAVE:
	case ZK_STEP_WATCH:
		step_next(z, ZK_STEP_LOOK, root->was_refused ? AGAIN_NS : 0);
		break;
	}
}

/* ---- the feed ------------------------------------------------------------------------------- */

/* A step that is under way ends with a Look that sees what has happened. */
static void look_again(struct zookeeper *z)
{
	if (!is_over(z) && !z->root.is_asking && z->root.step_ns == TIME_NEVER)
		step_next(z, ZK_STEP_LOOK, 0);
}

static void node_changed(struct zookeeper *z, enum zk_event kind, const struct wire_event *e)
{
	const struct bytes name = wire_event_name(e);
	uint8_t text[1 + WIRE_LONG_NAME_MAX_BYTES];
	const struct bytes path = {text, 1 + name.size};

	text[0] = '/';
	if (name.size > 0)
		memcpy(text + 1, name.data, name.size);
	if (!bytes_equal(path, bytes_of_text(ZOOKEEPER_IMPORT_PATH)))
		zk_watches_fire(z, kind, path, e);
	else if (kind == ZK_CREATED)
		import_seen(z);
	else if (kind == ZK_DELETED)
		look_again(z);
}

static void feed_lost(struct zookeeper *z)
{
	const uint64_t since = z->zxid > z->root.told_revision ? z->zxid : z->root.told_revision;

	for (struct zk_link *l = z->lists[ZK_ALL]; l != NULL; l = l->next)
		zk_resync_begin(l->client, since);
	/* An import may have begun or ended in the gap. */
	look_again(z);
}

void zk_root_told(struct zookeeper *z, const struct wire_event *e, enum error reason)
{
	switch (e->kind) {
	case WIRE_EVENT_CHILD_ADDED:
		node_changed(z, ZK_CREATED, e);
		break;
	case WIRE_EVENT_CHILD_REMOVED:
		node_changed(z, ZK_DELETED, e);
		break;
	case WIRE_EVENT_CHILD_MODIFIED:
	case WIRE_EVENT_CONTENTS_MODIFIED:
		node_changed(z, ZK_WRITTEN, e);
		break;
	case WIRE_EVENT_MASTER_FAILED_OVER:
		z->renewal.is_owed = true;
		break;
	case WIRE_EVENT_HANDLE_INVALID:
		zk_root_stop(z, ZOOKEEPER_ENDED, ERROR_HANDLE_STALE, "the root was deleted");
		break;
	case WIRE_EVENT_LOST:
		z->figures->feed_losses++;
		if (reason == ERROR_OK)
			feed_lost(z);
		else
			zk_root_stop(z, ZOOKEEPER_ENDED, reason,
				     "the gateway has missed events of the cell");
		break;
	default:
		break;
	}
}

/* A feed resumes at a revision. If a link fails inside a large entry, the next link therefore
 * repeats the first events of that entry. */
static bool is_repeated(struct zk_root *root, const struct wire_event *e)
{
	if (e->kind != WIRE_EVENT_CHILD_ADDED && e->kind != WIRE_EVENT_CHILD_REMOVED &&
	    e->kind != WIRE_EVENT_CHILD_MODIFIED && e->kind != WIRE_EVENT_CONTENTS_MODIFIED)
		return false;
	if (e->revision != root->entry_revision) {
		root->entry_revision = e->revision;
		root->handled_count = root->link_count = 0;
	}
	if (++root->link_count <= root->handled_count)
		return true;
	root->handled_count++;
	return false;
}

void zk_root_fed(struct zookeeper *z, const struct reply *r)
{
	for (uint32_t i = 0; i < r->watch.event_count; i++) {
		if (!is_repeated(&z->root, &r->watch.events[i]))
			zk_root_told(z, &r->watch.events[i], ERROR_OK);
	}
	/* Older masters may name a revision inside an entry that they have delivered in part. */
	if (r->revision >= z->root.entry_revision)
		z->root.told_revision = r->revision;
}
