/* Look: reads znodes at one revision. Rights and contents are borrowed from the cell. */
#include "master/master_internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "znode/guest_dump.h"

/* Older gateways cannot decode larger contents, so those need a snapshot read. */
#define LOOK_CONTENTS_MAX_BYTES 1024000

/* The nodes whose names an item asks for: the children of a znode, or the nodes of a guest. */
struct name_list {
	const struct cell *cell;
	const struct node *root, *parent; /* no parent: those of `guest` */
	struct session_id guest;
};

static const struct node *listed_after(const struct name_list *list, const struct node *last)
{
	if (list->parent != NULL)
		return znode_child_after(list->parent, last);
	return cell_guest_node_after(list->cell, list->guest, last != NULL ? last->instance : 0);
}

static struct bytes listed_name(const struct name_list *list, const struct node *n)
{
	const size_t skipped = list->root->path.size;

	return list->parent != NULL
		       ? node_name(n)
		       : (struct bytes){n->path.data + skipped, n->path.size - skipped};
}

/* Returns the names in the arena's memory. If they need more than `room`, only the size is set,
 * to some number above it. */
static struct bytes names_of(struct arena *arena, const struct name_list *list, size_t room)
{
	const struct node *n = NULL;
	uint8_t *names;
	size_t size = 0;

	if (list->parent != NULL && list->parent->child_count > room / 2)
		return (struct bytes){NULL, room + 1};
	while (size <= room && (n = listed_after(list, n)) != NULL)
		size += listed_name(list, n).size + 1;
	if (size == 0 || size > room)
		return (struct bytes){NULL, size};
	names = arena_alloc(arena, size);
	CHECK(names != NULL);
	for (size = 0; (n = listed_after(list, n)) != NULL;) {
		const struct bytes name = listed_name(list, n);

		memcpy(names + size, name.data, name.size);
		size += name.size + 1;
	}
	return (struct bytes){names, size};
}

void look_view_fill(struct master *m, const struct inbound *in, const struct wire_look_item *item,
		    const struct node *n, size_t room, struct arena *arena, struct znode_view *view)
{
	struct name_list list = {.cell = m->cell, .root = in->node, .guest = {in->r->look.guest}};

	if (n != NULL) {
		*view = znode_view_of(n);
		view->rights = n->znode->rights;
		view->contents = item->contents ? n->contents : BYTES_NONE;
	}
	if (!item->ephemerals && item->names)
		list.parent = n;
	if (item->ephemerals ? cell_guest(m->cell, in->node->instance, list.guest) != NULL
			     : list.parent != NULL)
		view->names = names_of(arena, &list, room);
}

struct guest_dump {
	uint8_t *names; /* zeroed, with room for the mark of a cut */
	size_t size;
	uint32_t steps;
};

static bool dump_add(struct guest_dump *d, struct bytes name)
{
	if (d->size + name.size + 1 + sizeof(GUEST_DUMP_CUT) > GUEST_DUMP_MAX_BYTES)
		return false;
	memcpy(d->names + d->size, name.data, name.size);
	d->size += name.size + 1;
	return true;
}

static bool dump_add_guest(struct guest_dump *d, const struct name_list *list)
{
	char number[24];
	bool fits;

	snprintf(number, sizeof(number), "0x%" PRIx64, list->guest.n);
	fits = dump_add(d, bytes_of_text(number));
	for (const struct node *n = NULL; fits && (n = listed_after(list, n)) != NULL;)
		fits = ++d->steps <= GUEST_DUMP_STEPS && dump_add(d, listed_name(list, n));
	return fits;
}

static struct bytes guests_dump(struct master *m, const struct node *root)
{
	struct guest_dump d = {.names = output_alloc(m, GUEST_DUMP_MAX_BYTES)};
	struct name_list list = {.cell = m->cell, .root = root};
	const struct session *s;
	bool fits = true;

	while (fits && (s = cell_session_after(m->cell, list.guest)) != NULL) {
		list.guest = s->id;
		fits = ++d.steps <= GUEST_DUMP_STEPS;
		if (fits && s->guest != NULL && s->guest->root == root->instance)
			fits = dump_add_guest(&d, &list);
	}
	if (!fits) {
		memcpy(d.names + d.size, GUEST_DUMP_CUT, sizeof(GUEST_DUMP_CUT));
		d.size += sizeof(GUEST_DUMP_CUT);
	}
	return (struct bytes){d.names, d.size};
}

void look_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	const size_t room = r->look.room_bytes < ZNODE_ROOM_MAX_BYTES ? r->look.room_bytes
								      : ZNODE_ROOM_MAX_BYTES;
	struct reply out = {.kind = MESSAGE_LOOK, .revision = cell_meta(m->cell)->revision.n};
	struct znode_view *views;
	size_t used = 0;

	if (!gateway_root_resolve(m, in))
		return;
	if (r->look.snapshot != 0) {
		read_snapshot_request(m, in);
		return;
	}
	if (!gateway_is_informed(m, in->lease, in->call, r->kind))
		return;
	views = output_alloc(m, r->look.count * sizeof(*views));
	for (uint32_t i = 0; i < r->look.count && used <= room; i++) {
		look_view_fill(m, in, &r->look.items[i], znode_at(in->node, r->look.items[i].path),
			       room - used, &m->out.arena, &views[i]);
		if (r->look.guest == GUEST_DUMP_ALL && r->look.count == 1 &&
		    r->look.items[0].ephemerals)
			views[i].names = guests_dump(m, in->node);
		used += ZNODE_VIEW_BYTES + views[i].rights.size + views[i].contents.size +
			views[i].names.size;
		if (views[i].contents.size > LOOK_CONTENTS_MAX_BYTES)
			used = room + 1;
	}
	if (used > room) {
		reply_error(m, in->call, r->kind, ERROR_TOO_LARGE, "the answer needs more room");
		return;
	}
	out.znodes.count = r->look.count;
	out.znodes.nodes = views;
	reply_with(m, in->call, true, &out);
}
