/*
 * Mirrors the directory of a service. After the first listing, it reads only the files that the
 * change feed names. It reads by path, because a handle would keep a dead member's entry alive.
 */
#include "discovery/service.h"

#include <string.h>

#include "base/check.h"

/* This keeps the first list from taking one round trip per member. */
#define READS_AT_ONCE 64

struct member {
	char *name, *value; /* owned */
	uint64_t generation;
	int64_t modified_unix_ms; /* tells apart the generations of two cells */
	bool is_listed;           /* reload() has found it */
};

struct chubby_members {
	struct service service;
	struct member *items; /* owned; sorted by name */
	size_t count;
	bool was_read, has_changed;
	bool has_warned; /* about unreadable entries, since all were last readable */
	bool was_denied; /* an entry was unreadable, and no event reports that an ACL has changed */
	uint64_t after;  /* all changes up to this revision are applied; 0: none in this session */
	struct chubby_call
		*feed; /* owned; outlasts a timeout, so that short waits do not pile up */
};

/* The names of the files that may have changed. */
struct names {
	char **items; /* owned */
	size_t count;
};

enum chubby_code chubby_members_new(const struct chubby_config *config, const char *path,
				    struct chubby_members **ret_members,
				    struct chubby_error *ret_error)
{
	const enum chubby_code code = service_check_path(path, ret_error);
	struct chubby_members *m;

	if (code != CHUBBY_OK)
		return code;
	m = mem_alloc(sizeof(*m));
	*m = (struct chubby_members){.service.config = config, .has_changed = true};
	recipe_init(&m->service.recipe, NULL, "service", path);
	*ret_members = m;
	return CHUBBY_OK;
}

void chubby_members_set_log(struct chubby_members *m, chubby_discovery_log *log, void *context)
{
	m->service.log = log;
	m->service.log_context = context;
}

/* ---- the list ------------------------------------------------------------------------------- */

/* Returns whether there is such a member. The index is its place in either case. */
static bool find(const struct chubby_members *m, const char *name, size_t *ret_index)
{
	size_t low = 0, high = m->count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (strcmp(m->items[middle].name, name) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	*ret_index = low;
	return low < m->count && strcmp(m->items[low].name, name) == 0;
}

/* `value` is NULL if the node is missing, or is no member. */
static void member_set(struct chubby_members *m, const char *name, const char *value,
		       const struct chubby_stat *s)
{
	size_t i;

	if (find(m, name, &i)) {
		m->has_changed |= value == NULL || strcmp(m->items[i].value, value) != 0;
		free(m->items[i].name);
		free(m->items[i].value);
		if (value == NULL)
			memmove(m->items + i, m->items + i + 1,
				(--m->count - i) * sizeof(*m->items));
	} else if (value != NULL) {
		m->has_changed = true;
		m->items = mem_realloc_array(m->items, m->count + 1, sizeof(*m->items));
		memmove(m->items + i + 1, m->items + i, (m->count++ - i) * sizeof(*m->items));
	}
	if (value != NULL)
		m->items[i] = (struct member){mem_strdup(name), mem_strdup(value),
					      s->contents_generation, s->modified_unix_ms, true};
}

/* ---- reading -------------------------------------------------------------------------------- */

static void names_add(struct names *n, const char *name)
{
	n->items = mem_realloc_array(n->items, n->count + 1, sizeof(*n->items));
	n->items[n->count++] = mem_strdup(name);
}

static enum chubby_code read_finish(struct chubby_members *m, struct attempt *a, const char *name,
				    struct chubby_call *call)
{
	struct chubby_contents file = {0};
	struct chubby_stat s = {0};
	enum chubby_code code = attempt_step(a, call);

	if (code == CHUBBY_OK)
		code = chubby_read_finish(call, &file, &s, &a->error);
	if (code != CHUBBY_OK && code != CHUBBY_NOT_FOUND && code != CHUBBY_IS_DIRECTORY &&
	    code != CHUBBY_PERMISSION_DENIED)
		return code;
	if (code == CHUBBY_PERMISSION_DENIED && !m->has_warned) {
		char *message = mem_format("omitting members without read permission: %s",
					   a->error.message);

		service_log(&m->service, message);
		free(message);
		m->has_warned = true;
	}
	m->was_denied |= code == CHUBBY_PERMISSION_DENIED;
	member_set(m, name,
		   s.ephemeral && s.kind == CHUBBY_FILE && file.size_bytes > 0 ? file.data : NULL,
		   &s);
	chubby_contents_free(&file);
	return CHUBBY_OK;
}

static enum chubby_code refresh(struct chubby_members *m, struct attempt *a, const struct names *n)
{
	struct chubby_call *calls[READS_AT_ONCE];
	enum chubby_code code = CHUBBY_OK;
	size_t started = 0, done = 0;

	while (code == CHUBBY_OK && done < n->count) {
		if (started < n->count && started - done < READS_AT_ONCE) {
			char *path = mem_format("%s/%s", a->recipe->path, n->items[started]);

			code = chubby_read_start(a->recipe->cell, path, NULL, NULL,
						 &calls[started % READS_AT_ONCE], &a->error);
			started += code == CHUBBY_OK;
			free(path);
		} else {
			code = read_finish(m, a, n->items[done], calls[done % READS_AT_ONCE]);
			done++;
		}
	}
	while (done < started)
		chubby_call_discard(calls[done++ % READS_AT_ONCE]);
	return code;
}

/* Adds the names in which a listing differs from the list. */
static enum chubby_code reload(struct chubby_members *m, struct attempt *a, struct names *n)
{
	struct chubby_dir dir = {0};
	const enum chubby_code code = step_list_path(a, a->recipe->path, &dir);
	size_t at;

	if (code != CHUBBY_OK && code != CHUBBY_NOT_FOUND)
		return code;
	for (size_t i = 0; i < m->count; i++)
		m->items[i].is_listed = false;
	for (size_t i = 0; i < dir.count; i++) {
		const struct chubby_dir_entry *e = &dir.entries[i];

		if (find(m, e->name, &at))
			m->items[at].is_listed = m->items[at].generation ==
							 e->stat.contents_generation &&
						 m->items[at].modified_unix_ms ==
							 e->stat.modified_unix_ms;
		else if (e->stat.ephemeral && e->stat.kind == CHUBBY_FILE)
			names_add(n, e->name);
	}
	for (size_t i = 0; i < m->count; i++) {
		if (!m->items[i].is_listed)
			names_add(n, m->items[i].name);
	}
	chubby_dir_free(&dir);
	return CHUBBY_OK;
}

static enum chubby_code feed_await(struct chubby_members *m, struct attempt *a,
				   struct chubby_changes *ret_changes)
{
	struct recipe *r = a->recipe;
	enum chubby_code code = CHUBBY_OK;

	if (m->feed == NULL)
		code = chubby_changes_start(r->cell, r->path, 0, m->after, recipe_on_done, r,
					    &m->feed, &a->error);
	if (code != CHUBBY_OK)
		return code;
	if (recipe_sleep(r, &m->feed, 1, a->until_ns) == CHUBBY_CANCELLED)
		return attempt_fail(a, CHUBBY_CANCELLED, "it was cancelled");
	if (!chubby_call_is_done(m->feed))
		return attempt_fail(a, CHUBBY_DEADLINE_EXCEEDED, "the wait timed out");
	code = chubby_changes_finish(m->feed, ret_changes, &a->error);
	m->feed = NULL;
	return code;
}

static enum chubby_code advance(struct chubby_members *m, struct attempt *a)
{
	struct chubby_changes changes = {0};
	const bool was_denied = m->was_denied;
	bool must_reload = m->after == 0;
	struct names n = {0};
	enum chubby_code code = must_reload ? step_revision(a, a->recipe->path, &changes.revision)
					    : feed_await(m, a, &changes);

	/* An event without a name is about the directory itself. */
	for (size_t i = 0; i < changes.count; i++) {
		if (changes.events[i]->kind == CHUBBY_EVENT_LOST ||
		    changes.events[i]->name[0] == '\0')
			must_reload = true;
		else
			names_add(&n, changes.events[i]->name);
	}
	must_reload |= was_denied;
	m->was_denied = false;
	if (code == CHUBBY_OK && must_reload)
		code = reload(m, a, &n);
	if (code == CHUBBY_OK)
		code = refresh(m, a, &n);
	if (code == CHUBBY_OK)
		m->after = changes.revision;
	else
		m->was_denied |= was_denied;
	m->has_warned &= m->was_denied;
	chubby_changes_free(&changes);
	while (n.count > 0)
		free(n.items[--n.count]);
	free(n.items);
	return code;
}

static void session_drop(struct chubby_members *m)
{
	chubby_call_discard(m->feed);
	m->feed = NULL;
	m->after = 0;
	service_disconnect(&m->service);
}

enum chubby_code chubby_members_next(struct chubby_members *m, int64_t wait_ms,
				     struct chubby_error *ret_error)
{
	enum chubby_code code;
	struct attempt a;

	attempt_begin(&a, &m->service.recipe, wait_ms);
	do {
		code = service_connect(&m->service, &a);
		if (code == CHUBBY_OK)
			code = advance(m, &a);
		if (service_is_expired(&m->service))
			session_drop(m);
		if (code == CHUBBY_OK)
			m->service.is_failing = false;
		else if (!m->was_read || code == CHUBBY_CANCELLED ||
			 code == CHUBBY_DEADLINE_EXCEEDED)
			break;
		else
			service_note_failure(&m->service, &a);
	} while (code != CHUBBY_OK || !m->has_changed);
	if (code == CHUBBY_OK) {
		m->was_read = true;
		m->has_changed = false;
	}
	return attempt_end(&a, code, ret_error);
}

size_t chubby_members_count(const struct chubby_members *m)
{
	return m->count;
}

const char *chubby_members_name(const struct chubby_members *m, size_t index)
{
	return index < m->count ? m->items[index].name : NULL;
}

const char *chubby_members_value(const struct chubby_members *m, size_t index)
{
	return index < m->count ? m->items[index].value : NULL;
}

void chubby_members_cancel(struct chubby_members *m)
{
	recipe_cancel(&m->service.recipe);
}

void chubby_members_free(struct chubby_members *m)
{
	if (m == NULL)
		return;
	session_drop(m);
	for (size_t i = 0; i < m->count; i++) {
		free(m->items[i].name);
		free(m->items[i].value);
	}
	free(m->items);
	recipe_release(&m->service.recipe);
	free(m);
}
