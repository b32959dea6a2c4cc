#include "zookeeper/protocol/zookeeper_internal.h"

#define STEP_PATHS_MAX_BYTES ((size_t)1000000)
#define ITEM_OVERHEAD_BYTES 16
#define PAGE_MIN_BYTES ((size_t)256 << 10)
/* One turn copies at most this much to the clients that share a result. */
#define SHARED_MAX_BYTES ((size_t)256 << 20)

/* ---- readers and their events --------------------------------------------------------------- */

static void reader_move(struct zk_snapshot_reader *reader, struct zk_snapshot_reader **list)
{
	if (reader->list != NULL)
		DL_DELETE(*reader->list, reader);
	reader->list = list;
	if (list != NULL)
		DL_APPEND(*list, reader);
}

void zk_snapshot_join(struct zookeeper_client *c, struct zk_request *q)
{
	CHECK(c->reader == NULL);
	c->reader = mem_zalloc(sizeof(*c->reader));
	c->reader->client = c;
	c->reader->request = q;
	buffer_init(&c->reader->held, ZOOKEEPER_UNSENT_MAX_BYTES);
	reader_move(c->reader, &c->z->snapshots.waiting);
}

void zk_snapshot_hold_event(struct zookeeper_client *c, int32_t kind, struct bytes path,
			    int64_t zxid)
{
	struct zk_writer w = {&c->reader->held, false};

	zk_write_int(&w, kind);
	zk_write_long(&w, zxid);
	zk_write_text(&w, path);
	if (w.failed)
		zk_client_end(c, ZOOKEEPER_END_UNREAD,
			      bytes_of_text("32 MiB of events arrived during one of its reads"));
	zk_client_count(c);
}

static void events_release(struct zk_snapshot_reader *reader)
{
	struct zookeeper_client *c = reader->client;
	struct zk_reader held = {buffer_view(&reader->held), false};

	reader->zxid = 0;
	while (held.rest.size > 0 && c->end == ZOOKEEPER_END_NONE) {
		const enum zk_event kind = (enum zk_event)zk_read_int(&held);
		const int64_t zxid = zk_read_long(&held);

		zk_event_send(c, kind, zk_read_text(&held), zxid);
	}
	buffer_release(&reader->held);
	zk_client_count(c);
}

void zk_snapshot_leave(struct zookeeper_client *c)
{
	if (c->reader == NULL)
		return;
	reader_move(c->reader, NULL);
	events_release(c->reader);
	free(c->reader);
	c->reader = NULL;
}

/* ---- beginning and end ---------------------------------------------------------------------- */

static bool is_same_read(const struct zk_snapshot *s, const struct zookeeper_client *c)
{
	const struct zk_request *q = c->reader->request;

	for (uint32_t i = 0; q->count == s->count && i < s->count; i++) {
		const struct wire_look_item *a = &s->items[i], *b = &q->items[i];

		if (a->contents != b->contents || a->names != b->names ||
		    a->ephemerals != b->ephemerals || !bytes_equal(a->path, b->path) ||
		    (a->ephemerals && s->guest != c->guest.guest))
			return false;
	}
	return q->count == s->count;
}

/* The items are copied, because their client may leave while a call still refers to them. */
static void snapshot_begin(struct zk_snapshots *all, struct zk_snapshot *s)
{
	const struct zookeeper_client *first = all->waiting->client;
	const struct zk_request *q = all->waiting->request;
	struct zk_snapshot_reader *reader, *next;

	*s = (struct zk_snapshot){.id = ++all->last_id,
				  .guest = first->guest.guest,
				  .count = q->count};
	all->busy_count++;
	arena_init(&s->arena, SIZE_MAX); /* the frame bounds it */
	buffer_init(&s->data, WIRE_SNAPSHOT_MAX_BYTES);
	s->items = arena_alloc(&s->arena, s->count * sizeof(*s->items));
	s->views = arena_alloc(&s->arena, s->count * sizeof(*s->views));
	CHECK(s->items != NULL && s->views != NULL);
	for (uint32_t i = 0; i < s->count; i++) {
		s->items[i] = q->items[i];
		CHECK(arena_copy(&s->arena, q->items[i].path, &s->items[i].path));
	}
	DL_FOREACH_SAFE(all->waiting, reader, next) {
		if (is_same_read(s, reader->client))
			reader_move(reader, &s->readers);
	}
}

/* Readers without an answer start again, at a revision that follows their held events. */
static void snapshot_end(struct zk_snapshots *all, struct zk_snapshot *s)
{
	while (s->readers != NULL) {
		events_release(s->readers);
		reader_move(s->readers, &all->waiting);
	}
	arena_release(&s->arena);
	buffer_release(&s->data);
	s->id = 0;
	all->busy_count--;
}

void zk_snapshots_release(struct zk_snapshots *all)
{
	for (int i = 0; i < WIRE_SNAPSHOTS_MAX; i++) {
		if (all->slots[i].id != 0)
			snapshot_end(all, &all->slots[i]);
	}
}

static void snapshot_finish(struct zookeeper *z, struct zk_snapshot *s, const struct reply *r)
{
	const size_t each_bytes = r->error == ERROR_OK ? s->data.size : 0;
	struct zk_snapshot_reader *reader, *next;
	size_t copied_bytes = 0;

	DL_FOREACH_SAFE(s->readers, reader, next) {
		struct zookeeper_client *c = reader->client;

		if (copied_bytes > SHARED_MAX_BYTES ||
		    (copied_bytes > 0 &&
		     z->figures->buffered_bytes > z->config.buffered_max_bytes / 2))
			break;
		copied_bytes += each_bytes;
		if (c->end == ZOOKEEPER_END_NONE)
			zk_request_assembled(c, r);
		zk_snapshot_leave(c);
	}
	snapshot_end(&z->snapshots, s);
}

/* ---- calls ---------------------------------------------------------------------------------- */

uint32_t zk_items_fitting(const struct wire_look_item *items, uint32_t count)
{
	size_t bytes = 0;
	uint32_t i = 0;

	for (; i < count && i < WIRE_SNAPSHOT_STEP_ITEMS; i++) {
		bytes += items[i].path.size + ITEM_OVERHEAD_BYTES;
		if (bytes > STEP_PATHS_MAX_BYTES)
			break;
	}
	return i;
}

/* Renewals wait behind pages, so the page size follows the measured bandwidth to the cell. */
static uint32_t page_bytes(const struct zookeeper *z)
{
	const size_t share = z->turns.lanes[ZK_LANE_READS].window_bytes / WIRE_SNAPSHOTS_MAX;

	return (uint32_t)(share > PAGE_MIN_BYTES ? share : PAGE_MIN_BYTES);
}

static void step_send(struct zookeeper *z, struct zk_snapshot *s)
{
	struct request r = {.kind = MESSAGE_LOOK};

	r.look.snapshot = s->id;
	r.look.guest = s->guest;
	r.look.room_bytes = z->config.pages_all_reads ? 1 : page_bytes(z);
	/* A step out of sequence makes the master discard a snapshot that nobody waits for. */
	r.look.step = s->readers != NULL ? s->step++ : UINT32_MAX;
	r.look.items = s->items + s->sent_count;
	r.look.count = zk_items_fitting(r.look.items, s->count - s->sent_count);
	s->sent_count += r.look.count;
	r.look.more_items = s->sent_count < s->count;
	s->is_asking = true;
	(void)zk_call(z, &r, s);
}

void zk_snapshots_run(struct zookeeper *z)
{
	struct zk_snapshots *all = &z->snapshots;

	if ((all->busy_count == 0 && all->waiting == NULL) || z->state != ZOOKEEPER_SERVING)
		return;
	for (int i = 0; i < WIRE_SNAPSHOTS_MAX; i++) {
		struct zk_snapshot *s = &all->slots[i];

		if (s->id == 0 && all->waiting != NULL && zk_memory_admits_read(z))
			snapshot_begin(all, s);
		if (s->id != 0 && !s->is_asking)
			step_send(z, s);
	}
}

/* ---- pages ---------------------------------------------------------------------------------- */

static bool page_add(struct zk_snapshot *s, const struct reply *r)
{
	if (r->znodes.count == 0 || r->znodes.count > s->count - s->received_count)
		return false;
	for (uint32_t i = 0; i < r->znodes.count; i++) {
		struct znode_view part = r->znodes.nodes[i], *v = &s->views[s->received_count++];

		if (!buffer_append(&s->data, part.rights) ||
		    !buffer_append(&s->data, part.contents) || !buffer_append(&s->data, part.names))
			return false;
		part.rights = (struct bytes){NULL, v->rights.size + part.rights.size};
		part.contents = (struct bytes){NULL, v->contents.size + part.contents.size};
		part.names = (struct bytes){NULL, v->names.size + part.names.size};
		*v = part;
	}
	s->received_count -= r->znodes.page == WIRE_PAGE_SPLIT;
	return true;
}

/* Points the views to their bytes, and returns whether those agree with the nodes' metadata. */
static bool views_complete(struct zk_snapshot *s)
{
	const uint8_t *next = s->data.size > 0 ? s->data.data : (const uint8_t *)"";

	for (uint32_t i = 0; i < s->received_count; i++) {
		struct znode_view *v = &s->views[i];
		struct bytes names, name;
		uint32_t name_count = 0;

		v->rights.data = next;
		v->contents.data = v->rights.data + v->rights.size;
		v->names.data = v->contents.data + v->contents.size;
		next = v->names.data + v->names.size;
		for (names = v->names; zk_name_next(&names, &name);)
			name_count++;
		if ((s->items[i].names && name_count != v->child_count) ||
		    (s->items[i].contents && v->contents.size != v->size_bytes))
			return false;
	}
	return s->received_count == s->count;
}

static void page_take(struct zookeeper *z, struct zk_snapshot *s, const struct reply *r)
{
	const bool is_last = r->znodes.page == WIRE_PAGE_LAST;
	struct reply whole = {.kind = MESSAGE_LOOK,
			      .znodes = {.count = s->count, .nodes = s->views}};

	if (!page_add(s, r) || (is_last && !views_complete(s))) {
		whole.error = ERROR_MALFORMED;
		whole.message = bytes_of_text("the pages of the cell's answer are inconsistent");
	} else if (s->revision == 0) {
		s->revision = r->znodes.snapshot_revision;
		for (struct zk_snapshot_reader *each = s->readers; each != NULL;
		     each = each->next) {
			each->zxid = z->zxid;
			zk_read_watch(each->client, each->request, &r->znodes.nodes[0]);
		}
	}
	if (is_last || whole.error != ERROR_OK)
		snapshot_finish(z, s, &whole);
}

/* A read must not get its revision while its client may still be owed events of a gap (G9). */
static void early_readers_dismiss(struct zk_snapshot *s)
{
	struct zk_snapshot_reader *reader, *next;

	DL_FOREACH_SAFE(s->readers, reader, next) {
		struct zookeeper_client *c = reader->client;

		if (reader->request == c->requests)
			continue;
		zk_snapshot_leave(c);
		zk_list_add(c, ZK_AWAKE);
	}
}

bool zk_snapshot_answered(struct zookeeper *z, const void *context, const struct reply *r)
{
	struct zk_snapshot *s = NULL;

	for (int i = 0; i < WIRE_SNAPSHOTS_MAX; i++)
		s = context == &z->snapshots.slots[i] ? &z->snapshots.slots[i] : s;
	if (s == NULL)
		return false;
	s->is_asking = false;
	if (s->revision == 0)
		early_readers_dismiss(s);
	/* An older master treats the step as an ordinary Look, which may lack some of the items. */
	if (r->error == ERROR_OK && r->znodes.page == WIRE_PAGE_NONE && s->step == 1 &&
	    s->sent_count < s->count)
		snapshot_finish(z, s, &(struct reply){.error = ERROR_TOO_LARGE});
	else if (r->error != ERROR_OK || (r->znodes.page == WIRE_PAGE_NONE && s->step == 1))
		snapshot_finish(z, s, r);
	else if (r->znodes.page == WIRE_PAGE_NONE || r->znodes.page == WIRE_PAGE_LOST ||
		 (s->revision != 0 && s->revision != r->znodes.snapshot_revision))
		snapshot_end(&z->snapshots, s);
	else if (r->znodes.page != WIRE_PAGE_STAGED)
		page_take(z, s, r);
	return true;
}
