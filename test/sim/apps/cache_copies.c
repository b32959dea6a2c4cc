/*
 * Does for the cache what libchubby does around the session core: keeps copies, drops them, and
 * reads them. The numbers of the rules are those of test/model/cache.md.
 */
#include "apps/cacher.h"
#include "scenario/scenario.h"

#include <stdio.h>
#include <string.h>

#define PAGES_MAX 4 /* a longer listing is given up */

static bool is_path_of(struct bytes path, uint32_t target)
{
	const char *inner = sim_cached[target].path;
	char text[APP_PATH_BYTES];

	snprintf(text, sizeof(text), CACHER_CELL "%s", inner[1] == '\0' ? "" : inner);
	return bytes_equal(path, bytes_of_text(text));
}

void sim_copies_told(struct world *w, struct sim_app *a, const struct session_action *action)
{
	struct sim_cacher *k = a->cacher;

	if (k == NULL) {
		sim_fail(w, "cache: a%u has never asked for a copy, and is told of some", a->index);
		return;
	}
	sim_hash(w, a->index, action->kind, action->path.size);
	if (action->kind == SESSION_CACHE_LEASE) {
		k->until_ns = action->until_ns;
		sim_trace(w, "a%u: its cache lease runs for %lld ms", a->index,
			  k->until_ns == 0
				  ? 0
				  : (long long)((k->until_ns - sim_app_now(w, a)) / NS_PER_MS));
		/* Another thread may read between any two actions. */
		sim_check_copies(w, a);
		return;
	}
	sim_trace(w, "a%u drops its copies %.*s", a->index, (int)action->path.size,
		  action->path.size > 0 ? (const char *)action->path.data : "");
	k->drops++;
	w->apps->cache_drops++;
	for (uint32_t i = 0; i < CACHED_TARGETS; i++) {
		if (action->path.size == 0 || is_path_of(action->path, i))
			memset(k->copies[i], 0, sizeof(k->copies[i]));
	}
}

void sim_copies_report(struct world *w, struct sim_app *a)
{
	struct sim_cacher *k = a->cacher;

	if (k == NULL || !k->was_used)
		return;
	k->was_used = false;
	session_cache_used(a->session, sim_app_now(w, a), k->hits, k->misses);
}

/* ---- reads ---------------------------------------------------------------------------------- */

static bool lease_runs(const struct world *w, const struct sim_app *a)
{
	return sim_app_now(w, a) < a->cacher->until_ns;
}

static struct sim_copy copy_for(const struct sim_app *a, const struct cacher_thread *t)
{
	struct sim_copy copy = a->cacher->copies[t->read.target][t->read.aspect];

	/* A handle reads only a copy of its own node (rule 26). */
	copy.present = copy.present && (t->instance == 0 || t->instance == copy.instance);
	return copy;
}

void sim_copies_read(struct world *w, struct sim_app *a, struct cacher_thread *t,
		     const struct cacher_read *read)
{
	static const enum message_kind by_handle[ASPECTS] = {MESSAGE_GET_STAT,
							     MESSAGE_GET_CONTENTS_AND_STAT,
							     MESSAGE_READ_DIR};

	t->read = *read;
	t->instance = read->by_handle ? a->cacher->handles[read->target].instance : 0;
	sim_cacher_request(a, t, read->by_handle ? by_handle[read->aspect] : MESSAGE_READ)->cache =
		true;
	if (read->aspect == ASPECT_NAMES)
		t->request.read_dir.limit = read->page;
	/* The lease comes first, and then the copy (rule 2). */
	t->is_leased = lease_runs(w, a);
	if (read->slow_ns > 0)
		sim_cacher_later(w, a, (uint64_t)(t - a->cacher->threads), read->slow_ns);
	else
		sim_copies_read_on(w, a, t);
}

void sim_copies_read_on(struct world *w, struct sim_app *a, struct cacher_thread *t)
{
	struct sim_cacher *k = a->cacher;

	t->copy = copy_for(a, t);
	k->was_used = true;
	if (t->is_leased && t->copy.present) {
		k->hits++;
		w->apps->cache_hits++;
		t->busy = false;
		sim_hash(w, a->index, t->read.target, t->copy.value);
		sim_scenario_cached(w, a, t, NULL);
		sim_check_value(w, a, &t->read, t->copy.value, t->head);
		return;
	}
	/* Each read sends a question of its own (rule 9). */
	k->misses++;
	w->apps->cache_misses++;
	t->names = 1;
	t->drops = k->drops;
	t->may_keep = true;
	sim_cacher_send(w, a, t);
}

/* ---- answers -------------------------------------------------------------------------------- */

static void keep(struct world *w, struct sim_app *a, uint32_t target, enum cached_aspect aspect,
		 struct sim_copy copy)
{
	if (!copy.present)
		return;
	sim_trace(w, "a%u keeps aspect %d of %s", a->index, (int)aspect, sim_cached[target].path);
	a->cacher->copies[target][aspect] = copy;
	sim_check_copies(w, a);
}

static void take(struct world *w, struct sim_app *a, const struct cacher_thread *t,
		 enum cached_aspect aspect, struct sim_copy copy)
{
	const struct cacher_read read = {.target = t->read.target, .aspect = aspect};

	sim_check_value(w, a, &read, copy.value, t->floor);
	keep(w, a, read.target, aspect, copy);
}

static void page_answered(struct world *w, struct sim_app *a, struct cacher_thread *t,
			  const struct reply *r)
{
	const struct wire_dir_entry *e = r->read_dir.entries;

	for (uint32_t i = 0; i < r->read_dir.count; i++)
		t->names = sim_value_with_name(t->names, e[i].name, e[i].stat.instance);
	/* A listing counts from the question for its first page (rule 8). */
	t->may_keep = t->may_keep && r->cachable && t->drops == a->cacher->drops;
	t->pages++;
	if (!r->read_dir.more) {
		const struct sim_copy copy = {t->may_keep, t->names, t->instance};

		/* Several pages need not be of one moment. Their copy must be current whenever a
		 * lease allows reading it, which sim_check_copies() checks (rule 3). */
		if (t->pages == 1)
			take(w, a, t, ASPECT_NAMES, copy);
		else
			keep(w, a, t->read.target, ASPECT_NAMES, copy);
	} else if (t->pages < PAGES_MAX) {
		e += r->read_dir.count - 1;
		snprintf(t->paths[0], APP_PATH_BYTES, "%.*s", (int)e->name.size, e->name.data);
		t->request.read_dir.after = bytes_of_text(t->paths[0]);
		t->busy = true;
		sim_cacher_later(w, a, CACHER_ACT_PAGES, t->read.slow_ns);
	}
}

void sim_copies_pages_ask(struct world *w, struct sim_app *a)
{
	for (uint32_t i = 0; i < CACHER_THREADS; i++) {
		struct cacher_thread *t = &a->cacher->threads[i];

		if (t->busy && !t->is_sent && t->pages > 0)
			sim_cacher_send(w, a, t);
	}
}

void sim_copies_answered(struct world *w, struct sim_app *a, struct cacher_thread *t,
			 const struct reply *r)
{
	enum message_kind kind = t->request.kind;
	const struct wire_stat *stat = kind == MESSAGE_OPEN ? &r->open.stat
							    : &r->get_contents_and_stat.stat;
	struct sim_copy copy = {.present = r->cachable};

	if (r->error == ERROR_NOT_FOUND && t->instance == 0) {
		for (enum cached_aspect aspect = 0; aspect < ASPECTS; aspect++)
			take(w, a, t, aspect, copy);
	}
	if (r->error != ERROR_OK)
		return;
	if (kind == MESSAGE_READ_DIR) {
		page_answered(w, a, t, r);
		return;
	}
	copy.instance = stat->instance;
	copy.value = sim_value_of_stat(stat);
	take(w, a, t, ASPECT_METADATA, copy);
	if (kind == MESSAGE_OPEN || kind == MESSAGE_GET_STAT)
		return;
	copy.value = sim_value_of_contents(stat, r->get_contents_and_stat.contents);
	take(w, a, t, ASPECT_CONTENTS, copy);
}
