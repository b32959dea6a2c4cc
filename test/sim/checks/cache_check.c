/* Keeps the values that the canon has had, and checks against them what cachers have and read. */
#include "apps/cacher.h"

#include <string.h>

struct sim_version {
	uint64_t revision; /* from which on it is current */
	uint64_t values[ASPECTS];
};

struct sim_versions {
	struct {
		struct sim_version *versions; /* owned; in order */
		uint32_t count, capacity;
	} targets[CACHED_TARGETS];
};

static const char *const aspect_names[ASPECTS] = {"metadata", "contents", "names"};

struct sim_versions *sim_versions_new(void)
{
	return mem_zalloc(sizeof(struct sim_versions));
}

void sim_versions_free(struct sim_versions *k)
{
	for (uint32_t i = 0; i < CACHED_TARGETS; i++)
		free(k->targets[i].versions);
	free(k);
}

/* ---- values --------------------------------------------------------------------------------- */

static uint64_t mix(uint64_t value, uint64_t number)
{
	value = (value ^ number) * UINT64_C(0x9e3779b97f4a7c15);
	return value ^ value >> 29;
}

uint64_t sim_value_of_stat(const struct wire_stat *stat)
{
	uint64_t value = mix(mix(1, stat->instance), stat->contents_generation);

	/* Times are left out: wrong_state.c spoils them. */
	return mix(mix(value, stat->acl_generation), stat->child_count);
}

uint64_t sim_value_of_contents(const struct wire_stat *stat, struct bytes contents)
{
	return mix(sim_value_of_stat(stat), bytes_hash(contents));
}

uint64_t sim_value_with_name(uint64_t value, struct bytes name, uint64_t instance)
{
	return mix(mix(value, bytes_hash(name)), instance);
}

static uint64_t value_of_names(const struct cell *c, const struct node *n)
{
	struct bytes name = BYTES_NONE;
	const struct node *child;
	uint64_t value = 1;

	while ((child = cell_child_after(c, n->instance, name)) != NULL) {
		name = (struct bytes){child->path.data + n->path.size + 1,
				      child->path.size - n->path.size - 1};
		value = sim_value_with_name(value, name, child->instance);
	}
	return value;
}

static struct sim_version version_of(const struct cell *c, uint32_t target)
{
	const struct node *n = cell_node_at(c, bytes_of_text(sim_cached[target].path));
	struct sim_version v = {.revision = cell_meta(c)->revision.n};
	struct wire_stat stat;

	if (n == NULL)
		return v;
	stat = (struct wire_stat){.instance = n->instance,
				  .contents_generation = n->contents_generation,
				  .acl_generation = n->acl_generation,
				  .child_count = n->child_count};
	v.values[ASPECT_METADATA] = sim_value_of_stat(&stat);
	v.values[ASPECT_CONTENTS] = sim_value_of_contents(&stat, n->contents);
	/* The root may have thousands of names, and no cacher lists it. */
	v.values[ASPECT_NAMES] = n->kind == NODE_DIRECTORY && n->parent != 0 ? value_of_names(c, n)
									     : 1;
	return v;
}

static const struct sim_version *newest(const struct sim_versions *k, uint32_t target)
{
	static const struct sim_version absent;
	uint32_t count = k->targets[target].count;

	return count > 0 ? &k->targets[target].versions[count - 1] : &absent;
}

bool sim_cached_exists(const struct world *w, uint32_t target)
{
	return newest(w->apps->versions, target)->values[ASPECT_METADATA] != 0;
}

/* Finds changes by comparing states, which is not how the master finds them. */
static void versions_add(struct sim_versions *k, const struct cell *c)
{
	for (uint32_t i = 0; i < CACHED_TARGETS; i++) {
		const struct sim_version v = version_of(c, i);

		if (k->targets[i].count > 0 &&
		    memcmp(v.values, newest(k, i)->values, sizeof(v.values)) == 0)
			continue;
		if (k->targets[i].count == k->targets[i].capacity) {
			k->targets[i].capacity = k->targets[i].capacity * 2 + 16;
			k->targets[i].versions = mem_realloc_array(k->targets[i].versions,
								   k->targets[i].capacity,
								   sizeof(v));
		}
		k->targets[i].versions[k->targets[i].count++] = v;
	}
}

/* ---- checks --------------------------------------------------------------------------------- */

static bool may_read(const struct world *w, const struct sim_app *a)
{
	return a->alive && a->cacher != NULL && sim_app_now(w, a) < a->cacher->until_ns;
}

void sim_check_copies(struct world *w, const struct sim_app *a)
{
	if (!may_read(w, a))
		return;
	for (uint32_t i = 0; i < CACHED_TARGETS; i++) {
		const struct sim_version *v = newest(w->apps->versions, i);

		for (enum cached_aspect aspect = 0; aspect < ASPECTS; aspect++) {
			const struct sim_copy *copy = &a->cacher->copies[i][aspect];

			if (copy->present && copy->value != v->values[aspect])
				sim_fail(w,
					 "cache: a%u may read the %s of %s as before revision %llu",
					 a->index, aspect_names[aspect], sim_cached[i].path,
					 (unsigned long long)v->revision);
		}
	}
}

void sim_check_value(struct world *w, const struct sim_app *a, const struct cacher_read *read,
		     uint64_t value, uint64_t since)
{
	const struct sim_versions *k = w->apps->versions;
	const struct sim_version *versions = k->targets[read->target].versions;

	for (uint32_t i = k->targets[read->target].count; i-- > 0;) {
		if (versions[i].values[read->aspect] == value)
			return;
		if (versions[i].revision <= since)
			break;
	}
	sim_fail(w, "cache: a%u reads the %s of %s as they never were since revision %llu",
		 a->index, aspect_names[read->aspect], sim_cached[read->target].path,
		 (unsigned long long)since);
}

static bool changes_nodes(const struct outcome *o)
{
	for (uint32_t i = 0; i < o->effect_count; i++) {
		enum effect_kind kind = o->effects[i].kind;

		if (kind == EFFECT_NODE_CREATED || kind == EFFECT_NODE_CHANGED ||
		    kind == EFFECT_NODE_DELETED || kind == EFFECT_EPOCH)
			return true;
	}
	return false;
}

void sim_cache_applied(struct world *w, const struct cell *c, const struct entry *e,
		       const struct outcome *o)
{
	bool changes = changes_nodes(o);

	if (w->apps == NULL)
		return;
	if (changes)
		versions_add(w->apps->versions, c);
	for (uint32_t i = 0; i < w->options->clients; i++) {
		struct sim_app *a = &w->apps->apps[i];

		if (changes)
			sim_check_copies(w, a);
		if (!a->alive || session_identity(a->session).n != e->session.n)
			continue;
		sim_order_applied(w, a, e, o);
		if (e->kind == ENTRY_SESSION_END && o->result.error == ERROR_OK && may_read(w, a))
			sim_fail(w, "cache: the session of a%u ends while its cache lease runs", i);
	}
}
