#include "master/master_internal.h"

#include <utlist.h>

#define IDLE_MAX_NS (10 * NS_PER_S)
/* No snapshot begins or is filled while those of all gateways exceed one of these limits. */
#define ALL_SNAPSHOTS_MAX 64
#define ALL_MAX_BYTES ((size_t)128 << 20)
/* This bounds the time for looking up all items. */
#define PATHS_MAX_BYTES ((size_t)4 << 20)
/* The smallest page has room for the largest ACL and the longest name. */
#define PAGE_MIN_BYTES (ZNODE_VIEW_BYTES + ZNODE_RIGHTS_MAX_BYTES + ZNODE_PATH_MAX_BYTES + 1)
#define PAGE_MAX_BYTES ((size_t)1000000)
#define PAGE_CHILDREN_MAX 32768 /* that are visited, including the skipped ones */
/* ZooKeeper's protocol needs a length of four bytes for a name, where a page has one NUL. */
#define NAME_EXTRA_BYTES 3

struct listed_directory {
	UT_hash_handle hh;
	uint64_t instance;
	struct buffer deleted; /* names that existed at the revision, each followed by a NUL */
};

struct snapshot_item {
	struct wire_look_item asked;
	struct znode_view view; /* has the bytes that are not sent yet */
	struct listed_directory *directory;
};

struct read_snapshot {
	struct read_snapshot *prev, *next;
	uint64_t session, root, id;
	uint32_t step; /* that is expected next */
	int64_t used_ns;
	uint64_t revision;           /* 0: items are still arriving */
	struct snapshot_item *items; /* owned */
	uint32_t count, capacity;
	struct listed_directory *directories; /* by instance */
	struct arena arena;                   /* has the directories and the bytes of the items */
	size_t path_bytes, result_bytes, deleted_bytes;

	/* These fields describe the item that is being sent. */
	uint32_t position;
	bool is_listing;
	uint32_t names_left;
	struct buffer cursor; /* the name of the last live child that was visited */
	struct buffer missed; /* deleted names that the cursor had not reached */
	size_t missed_sent_bytes;
};

struct page {
	uint8_t *next;
	size_t room_bytes;
	size_t children_left;
};

/* ---- lifetime ------------------------------------------------------------------------------- */

static void snapshot_free(struct read_snapshots *all, struct read_snapshot *s)
{
	for (struct listed_directory *d = s->directories; d != NULL; d = d->hh.next)
		buffer_release(&d->deleted);
	HASH_CLEAR(hh, s->directories);
	DL_DELETE(all->list, s);
	arena_release(&s->arena);
	buffer_release(&s->cursor);
	buffer_release(&s->missed);
	free(s->items);
	free(s);
}

void read_snapshots_expire(struct read_snapshots *all, int64_t now_ns)
{
	struct read_snapshot *s, *next;

	DL_FOREACH_SAFE(all->list, s, next) {
		if (now_ns >= s->used_ns + IDLE_MAX_NS)
			snapshot_free(all, s);
	}
}

static struct read_snapshot *snapshot_find(struct read_snapshots *all, const struct inbound *in)
{
	struct read_snapshot *s = all->list;

	while (s != NULL && (s->session != in->r->session.n || s->id != in->r->look.snapshot))
		s = s->next;
	return s;
}

/* The oldest snapshot may always continue, so that those that wait cannot block each other. */
static bool has_room(const struct read_snapshots *all, const struct read_snapshot *own)
{
	size_t bytes = 0, count = 0;

	for (const struct read_snapshot *s = all->list; s != NULL; s = s->next, count++)
		bytes += s->arena.used_bytes + s->capacity * sizeof(*s->items) + s->deleted_bytes;
	return own == all->list ||
	       (bytes < ALL_MAX_BYTES && (own != NULL || count < ALL_SNAPSHOTS_MAX));
}

/* A session that exceeds its limit has abandoned a snapshot, and loses the least recently used. */
static struct read_snapshot *snapshot_new(struct read_snapshots *all, const struct inbound *in)
{
	struct read_snapshot *s, *idlest = NULL;
	uint32_t count = 0;

	DL_FOREACH(all->list, s) {
		if (s->session != in->r->session.n)
			continue;
		count++;
		if (idlest == NULL || s->used_ns < idlest->used_ns)
			idlest = s;
	}
	if (count >= WIRE_SNAPSHOTS_MAX)
		snapshot_free(all, idlest);
	s = mem_zalloc(sizeof(*s));
	s->session = in->r->session.n;
	s->root = in->node->instance;
	s->id = in->r->look.snapshot;
	arena_init(&s->arena, SIZE_MAX); /* path_bytes and result_bytes bound it */
	buffer_init(&s->cursor, WIRE_SNAPSHOT_MAX_BYTES);
	buffer_init(&s->missed, WIRE_SNAPSHOT_MAX_BYTES);
	DL_APPEND(all->list, s);
	return s;
}

/* ---- fixing the revision: these functions return false if a limit is exceeded --------------- */

static bool items_add(struct read_snapshot *s, const struct request *r)
{
	for (uint32_t i = 0; i < r->look.count; i++) {
		struct wire_look_item item = r->look.items[i];

		s->path_bytes += item.path.size;
		if (s->count == WIRE_SNAPSHOT_ITEMS_MAX || s->path_bytes > PATHS_MAX_BYTES ||
		    (item.ephemerals && s->count > 0))
			return false;
		CHECK(arena_copy(&s->arena, item.path, &item.path));
		GROW(s->items, s->count, s->capacity);
		s->items[s->count++] = (struct snapshot_item){.asked = item};
	}
	return true;
}

static struct listed_directory *directory_find(const struct read_snapshot *s, uint64_t instance)
{
	struct listed_directory *d;

	/* NOLINTNEXTLINE(clang-analyzer-core.UndefinedBinaryOperatorResult): all bytes are set */
	HASH_FIND(hh, s->directories, &instance, sizeof(instance), d);
	return d;
}

static struct listed_directory *directory_add(struct read_snapshot *s, uint64_t instance)
{
	struct listed_directory *d = directory_find(s, instance);

	if (d != NULL)
		return d;
	d = arena_alloc(&s->arena, sizeof(*d));
	CHECK(d != NULL);
	d->instance = instance;
	buffer_init(&d->deleted, WIRE_SNAPSHOT_MAX_BYTES);
	HASH_ADD(hh, s->directories, instance, sizeof(d->instance), d);
	return d;
}

static void nodes_find(const struct node *root, const struct snapshot_item *items, uint32_t left,
		       const struct node *ret_nodes[ZNODE_LOOKUPS_MAX])
{
	struct bytes paths[ZNODE_LOOKUPS_MAX];
	uint32_t count = 0;

	for (; count < left && count < ZNODE_LOOKUPS_MAX; count++)
		paths[count] = items[count].asked.path;
	znodes_at(root, paths, count, ret_nodes);
}

static bool snapshot_fill(struct master *m, const struct inbound *in, struct read_snapshot *s)
{
	const struct node *nodes[ZNODE_LOOKUPS_MAX];

	s->revision = cell_meta(m->cell)->revision.n;
	for (uint32_t i = 0; i < s->count; i++) {
		struct snapshot_item *item = &s->items[i];
		struct wire_look_item unlisted = item->asked;
		struct znode_view *v = &item->view;

		if (i % ZNODE_LOOKUPS_MAX == 0)
			nodes_find(in->node, item, s->count - i, nodes);
		unlisted.names = false;
		look_view_fill(m, in, &unlisted, nodes[i % ZNODE_LOOKUPS_MAX],
			       WIRE_SNAPSHOT_MAX_BYTES, &s->arena, v);
		s->result_bytes += ZNODE_VIEW_BYTES + v->rights.size + v->contents.size +
				   v->names.size;
		if (s->result_bytes > WIRE_SNAPSHOT_MAX_BYTES)
			return false;
		if (item->asked.names && !item->asked.ephemerals && v->child_count > 0)
			item->directory = directory_add(s, v->instance);
	}
	for (uint32_t i = 0; i < s->count; i++) {
		struct znode_view *v = &s->items[i].view;

		CHECK(arena_copy(&s->arena, v->rights, &v->rights) &&
		      arena_copy(&s->arena, v->contents, &v->contents));
	}
	return true;
}

/* ---- deleted children ----------------------------------------------------------------------- */

static void name_append(struct buffer *names, struct bytes name)
{
	CHECK(buffer_append(names, name) &&
	      buffer_append(names, (struct bytes){(const uint8_t *)"", 1}));
}

static void deletion_save(struct read_snapshot *s, const struct effect *f)
{
	struct listed_directory *d = directory_find(s, f->parent);
	struct bytes name = {f->path.data + f->path.size, 0};

	if (d == NULL)
		return;
	while (name.size < f->path.size && name.data[-1] != '/')
		name = (struct bytes){name.data - 1, name.size + 1};
	/* The result contains each deleted name, so the next step finds it too large as well. */
	if (s->deleted_bytes + name.size + 1 > WIRE_SNAPSHOT_MAX_BYTES) {
		s->result_bytes = WIRE_SNAPSHOT_MAX_BYTES + 1;
		return;
	}
	s->deleted_bytes += name.size + 1;
	name_append(&d->deleted, name);
	if (s->is_listing && s->items[s->position].directory == d &&
	    abbreviation_compare(name, buffer_view(&s->cursor), CELL_NAME_MAX_BYTES) > 0)
		name_append(&s->missed, name);
}

void read_snapshots_applied(struct read_snapshots *all, const struct outcome *o)
{
	for (struct read_snapshot *s = all->list; s != NULL; s = s->next) {
		for (uint32_t i = 0; s->directories != NULL && i < o->effect_count; i++) {
			const struct effect *f = &o->effects[i];

			if (f->kind == EFFECT_NODE_DELETED && f->instance <= s->revision)
				deletion_save(s, f);
		}
	}
}

/* ---- pages ---------------------------------------------------------------------------------- */

/* Moves as much of `rest` into the page as fits, and returns the copy. */
static struct bytes page_take(struct page *p, struct bytes *rest)
{
	const struct bytes copy = {p->next,
				   rest->size < p->room_bytes ? rest->size : p->room_bytes};

	if (copy.size == 0)
		return copy;
	memcpy(p->next, rest->data, copy.size);
	p->next += copy.size;
	p->room_bytes -= copy.size;
	*rest = (struct bytes){rest->data + copy.size, rest->size - copy.size};
	return copy;
}

static bool name_send(struct read_snapshot *s, struct page *p, struct bytes name)
{
	if (name.size >= p->room_bytes)
		return false;
	memcpy(p->next, name.data, name.size);
	p->next[name.size] = 0;
	p->next += name.size + 1;
	p->room_bytes -= name.size + 1;
	s->result_bytes += name.size + 1 + NAME_EXTRA_BYTES;
	s->names_left--;
	return true;
}

/* Continues the listing of the current item, and returns whether it is complete. */
static bool listing_send(struct read_snapshot *s, const struct cell *cell, struct page *p)
{
	const struct snapshot_item *item = &s->items[s->position];
	const struct node *parent = cell_node(cell, item->view.instance), *n, *last = NULL;

	if (!s->is_listing) {
		s->is_listing = true;
		s->names_left = item->view.child_count;
		s->cursor.size = s->missed.size = s->missed_sent_bytes = 0;
		CHECK(buffer_append(&s->missed, buffer_view(&item->directory->deleted)));
	}
	while (s->missed_sent_bytes < s->missed.size) {
		const struct bytes name = bytes_of_text((const char *)s->missed.data +
							s->missed_sent_bytes);

		if (!name_send(s, p, name))
			return false;
		s->missed_sent_bytes += name.size + 1;
	}
	n = cell_child_after(cell, item->view.instance, buffer_view(&s->cursor));
	for (; n != NULL && s->names_left > 0 && p->children_left > 0; p->children_left--) {
		if (n->instance <= s->revision && !name_send(s, p, node_name(n)))
			break;
		last = n;
		n = znode_child_after(parent, n);
	}
	if (last != NULL) {
		s->cursor.size = 0;
		CHECK(buffer_append(&s->cursor, node_name(last)));
	}
	s->is_listing = n != NULL && s->names_left > 0;
	return !s->is_listing;
}

static size_t clamped(size_t value, size_t least, size_t most)
{
	return value < least ? least : value > most ? most : value;
}

static enum wire_page page_fill(struct master *m, struct read_snapshot *s, size_t room_bytes,
				struct reply *out)
{
	const size_t most = clamped(room_bytes / ZNODE_VIEW_BYTES, 1,
				    clamped(s->count - s->position, 1, WIRE_SNAPSHOT_STEP_ITEMS));
	const size_t bytes = clamped(room_bytes, PAGE_MIN_BYTES, PAGE_MAX_BYTES);
	struct znode_view *views = output_alloc(m, most * sizeof(*views));
	struct page p = {output_alloc(m, bytes), bytes,
			 clamped(room_bytes / 2, 1, PAGE_CHILDREN_MAX)};

	out->znodes.nodes = views;
	for (; s->position < s->count; s->position++) {
		struct znode_view *rest = &s->items[s->position].view, *v;
		bool is_complete;

		if (out->znodes.count == most ||
		    p.room_bytes < ZNODE_VIEW_BYTES + rest->rights.size)
			return WIRE_PAGE_MORE;
		p.room_bytes -= ZNODE_VIEW_BYTES;
		v = &views[out->znodes.count++];
		*v = *rest;
		v->rights = page_take(&p, &rest->rights);
		v->contents = page_take(&p, &rest->contents);
		v->names = page_take(&p, &rest->names);
		is_complete = rest->contents.size == 0 && rest->names.size == 0 &&
			      (s->items[s->position].directory == NULL ||
			       listing_send(s, m->cell, &p));
		v->names.size = (size_t)(p.next - v->names.data);
		if (!is_complete)
			return WIRE_PAGE_SPLIT;
	}
	return WIRE_PAGE_LAST;
}

/* Returns false if the read exceeds a limit. */
static bool step_take(struct master *m, const struct inbound *in, struct read_snapshot *s,
		      struct reply *out)
{
	size_t room_bytes = in->r->look.room_bytes;

	s->step++;
	s->used_ns = in->at->now_ns;
	if (s->revision == 0) {
		out->znodes.page = WIRE_PAGE_STAGED;
		if (!items_add(s, in->r))
			return false;
		if (in->r->look.more_items)
			return true;
		if (!snapshot_fill(m, in, s))
			return false;
		out->revision = s->revision;
		/* Copying many items has used up this turn, so the first page is small. */
		if (s->count > WIRE_SNAPSHOT_STEP_ITEMS && room_bytes > PAGE_MIN_BYTES)
			room_bytes = PAGE_MIN_BYTES;
	}
	out->znodes.page = page_fill(m, s, room_bytes, out);
	out->znodes.snapshot_revision = s->revision;
	return s->result_bytes <= WIRE_SNAPSHOT_MAX_BYTES;
}

void read_snapshot_request(struct master *m, struct inbound *in)
{
	struct read_snapshots *all = &m->guests.snapshots;
	struct read_snapshot *s = snapshot_find(all, in);
	struct reply out = {.kind = MESSAGE_LOOK, .znodes.page = WIRE_PAGE_LOST};
	bool fits;

	if (s != NULL && (s->step != in->r->look.step || s->root != in->node->instance)) {
		snapshot_free(all, s);
		s = NULL;
	}
	if (s == NULL && in->r->look.step != 0) {
		reply_with(m, in->call, true, &out);
		return;
	}
	if (s == NULL || s->revision == 0) {
		/* Only the first page must follow the events up to its revision. */
		if (!gateway_is_informed(m, in->lease, in->call, MESSAGE_LOOK))
			return;
		if (!has_room(all, s)) {
			reply_error(m, in->call, MESSAGE_LOOK, ERROR_UNAVAILABLE,
				    "too many large reads are in progress: send the request again");
			return;
		}
	}
	s = s != NULL ? s : snapshot_new(all, in);
	fits = step_take(m, in, s, &out);
	if (fits)
		reply_with(m, in->call, true, &out);
	else
		reply_error(
			m, in->call, MESSAGE_LOOK, ERROR_TOO_LARGE,
			"a read is limited to 50,000 items, 4 MiB of paths and a result of 24 MiB");
	if (!fits || out.znodes.page == WIRE_PAGE_LAST)
		snapshot_free(all, s);
}
