#include "gateways/past.h"

#include <string.h>

#include "gateways/gateways.h"

/* Makes room for one more element. The capacity is the next power of two. */
static void *with_room(void *array, uint32_t count, size_t size)
{
	if ((count & (count - 1)) != 0)
		return array;
	return mem_realloc_array(array, count == 0 ? 1 : 2 * (size_t)count, size);
}

void zk_past_release(struct zk_past *p)
{
	struct zk_node *n, *next;

	HASH_ITER(hh, p->nodes, n, next) {
		HASH_DEL(p->nodes, n);
		free(n->states);
		free(n);
	}
	free(p->changes);
}

struct zk_node *zk_past_node(struct zk_past *p, struct bytes path)
{
	struct zk_node *n;

	CHECK(path.size > 0 && path.size < sizeof(n->path));
	HASH_FIND(hh, p->nodes, path.data, path.size, n);
	if (n != NULL)
		return n;
	n = mem_zalloc(sizeof(*n));
	memcpy(n->path, path.data, path.size);
	n->states = mem_zalloc(sizeof(*n->states));
	n->count = 1;
	HASH_ADD(hh, p->nodes, path, path.size, n);
	return n;
}

static struct zk_state *state_add(struct zk_node *n, enum zk_change change, const struct cell *c)
{
	struct zk_state *s;

	n->states = with_room(n->states, n->count, sizeof(*n->states));
	s = &n->states[n->count++];
	*s = s[-1];
	s->change = change;
	s->revision = cell_meta(c)->revision.n;
	return s;
}

static void parent_note(struct zk_past *p, const struct zk_node *n, const struct cell *c)
{
	const struct zk_state *s = &n->states[n->count - 1];
	const char *slash = strrchr(n->path, '/');
	const struct bytes path = {(const uint8_t *)n->path, (size_t)(slash - n->path)};
	const uint64_t hash = bytes_hash(bytes_of_text(slash + 1));

	if (path.size > 0)
		state_add(zk_past_node(p, path), ZK_CHILDREN, c)->children += s->exists ? hash
											: -hash;
}

static enum zk_change change_of(const struct effect *f)
{
	if (f->kind == EFFECT_NODE_CREATED)
		return ZK_CREATED;
	return f->kind == EFFECT_NODE_DELETED ? ZK_DELETED : ZK_WRITTEN;
}

const struct zk_state *zk_past_note(struct zk_past *p, const struct cell *c, const struct effect *f)
{
	const size_t root = strlen(SIM_ZK_ROOT);
	const struct node *now;
	struct zk_state *s;
	struct zk_node *n;

	if ((f->kind != EFFECT_NODE_CREATED && f->kind != EFFECT_NODE_CHANGED &&
	     f->kind != EFFECT_NODE_DELETED) ||
	    f->path.size <= root || memcmp(f->path.data, SIM_ZK_ROOT "/", root + 1) != 0)
		return NULL;
	n = zk_past_node(p, (struct bytes){f->path.data + root, f->path.size - root});
	s = state_add(n, change_of(f), c);
	/* No client changes a node twice by one multi, so the cell still has this state. */
	now = cell_node(c, f->instance);
	s->exists = now != NULL;
	s->mzxid = now != NULL ? now->contents_generation : 0;
	s->write = 0;
	if (now != NULL && now->contents.size >= sizeof(s->write))
		memcpy(&s->write, now->contents.data, sizeof(s->write));
	if (s->change != ZK_WRITTEN)
		parent_note(p, n, c);
	p->changes = with_room(p->changes, p->count, sizeof(*p->changes));
	p->changes[p->count++] = (struct zk_past_change){n, n->count - 1};
	return s;
}

static bool looks_like(const struct zk_state *s, const struct zk_sight *sight)
{
	return s->exists == sight->exists && (sight->mzxid == 0 || s->mzxid == sight->mzxid) &&
	       (sight->write == 0 || s->write == sight->write) &&
	       (!sight->lists || s->children == sight->children);
}

bool zk_past_match(const struct zk_node *n, const struct zk_sight *sight, uint64_t low,
		   uint64_t high, struct zk_match *ret_match)
{
	uint64_t until = UINT64_MAX;
	bool found = false;

	for (uint32_t i = n->count; i-- > 0 && until > low; until = n->states[i].revision) {
		const struct zk_state *s = &n->states[i];

		/* Nobody may see a state in the middle of an entry. */
		if (s->revision > high || s->revision == until || !looks_like(s, sight))
			continue;
		*ret_match = (struct zk_match){i, found ? ret_match->last : i};
		found = true;
	}
	return found;
}

const struct zk_state *zk_past_firing(const struct zk_node *n, uint32_t after, bool of_children)
{
	for (uint32_t i = after + 1; i < n->count; i++) {
		const enum zk_change change = n->states[i].change;

		if (change == ZK_DELETED || (change == ZK_CHILDREN) == of_children)
			return &n->states[i];
	}
	return NULL;
}
