/* Keeps the changes of the canon, and checks against them what watchers are told. */
#include "apps/watcher.h"
#include "checks/convergence.h"

#include <stdio.h>
#include <string.h>

enum sim_change_kind { CREATED, WRITTEN, DELETED, LOCKED, CONTENDED };

struct sim_change {
	enum sim_change_kind kind;
	bool is_optional; /* an event may tell it, and need not */
	uint64_t revision, instance;
	uint64_t generation; /* of the node after the entry */
	char path[APP_PATH_BYTES];
};

/* A hold that its holder did not end. */
struct sim_loss {
	uint64_t session, handle, grant;
	uint64_t revision;
	uint64_t epoch; /* of the master that was asked to revoke it; 0: its node was deleted */
};

/* The locks whose changes the canon has. */
static const char *const lock_paths[] = {"/l0", WATCHER_LOCK};
#define LOCK_PATHS (sizeof(lock_paths) / sizeof(lock_paths[0]))

struct sim_changes {
	struct sim_change *changes; /* owned; in order */
	uint64_t count, capacity;
	struct sim_loss *losses; /* owned */
	uint64_t loss_count;
	uint64_t periods[LOCK_PATHS];
	uint64_t epoch;
};

struct sim_changes *sim_changes_new(void)
{
	return mem_zalloc(sizeof(struct sim_changes));
}

void sim_changes_free(struct sim_changes *k)
{
	free(k->changes);
	free(k->losses);
	free(k);
}

/* ---- the canon ------------------------------------------------------------------------------ */

static struct sim_change *change_add(struct world *w, const struct cell *c,
				     enum sim_change_kind kind, uint64_t instance,
				     struct bytes path)
{
	struct sim_changes *k = w->apps->changes;
	const struct node *n = cell_node(c, instance);
	struct sim_change *added;

	if (k->count == k->capacity) {
		k->capacity = k->capacity * 2 + 256;
		k->changes = mem_realloc_array(k->changes, k->capacity, sizeof(*k->changes));
	}
	added = &k->changes[k->count++];
	*added = (struct sim_change){.kind = kind,
				     .revision = cell_meta(c)->revision.n,
				     .instance = instance,
				     .generation = n != NULL ? n->contents_generation : 0};
	CHECK(path.size < sizeof(added->path));
	memcpy(added->path, path.data, path.size);
	return added;
}

static void loss_add(struct world *w, const struct cell *c, const struct entry *e,
		     const struct effect *f)
{
	struct sim_changes *k = w->apps->changes;

	k->losses = mem_realloc_array(k->losses, k->loss_count + 1, sizeof(*k->losses));
	k->losses[k->loss_count++] = (struct sim_loss){
		.session = f->session.n,
		.handle = f->handle.n,
		.grant = f->grant.revision.n,
		.revision = cell_meta(c)->revision.n,
		.epoch = e->kind == ENTRY_REVOKE ? e->origin_epoch.n : 0,
	};
}

/* Finds the changes of locks by comparing states, which is not how the master finds them. Conflicts
 * are told to holders only, and only true ones are asked for here. */
static void locks_compare(struct world *w, const struct cell *c, const struct entry *e,
			  const struct outcome *o)
{
	struct sim_changes *k = w->apps->changes;

	for (size_t i = 0; i < LOCK_PATHS; i++) {
		const struct node *n = cell_node_at(c, bytes_of_text(lock_paths[i]));

		if (n == NULL || n->lock == NULL)
			continue;
		if (node_lock(n).period.n > k->periods[i]) {
			k->periods[i] = node_lock(n).period.n;
			change_add(w, c, LOCKED, n->instance, n->path)->is_optional =
				n->lock->holder_count == 0;
		}
		if (o->result.error == ERROR_BUSY &&
		    ((e->kind == ENTRY_ACQUIRE && e->acquire.instance == n->instance) ||
		     (e->kind == ENTRY_CLAIM && o->result.instance == n->instance)))
			change_add(w, c, CONTENDED, n->instance, n->path)->is_optional = true;
	}
}

void sim_changes_applied(struct world *w, const struct cell *c, const struct entry *e,
			 const struct outcome *o)
{
	/* The apps of lines watch nothing, and their paths are too long for these records. */
	if (w->apps == NULL || w->lines != NULL || o->repeated)
		return;
	w->apps->changes->epoch = cell_meta(c)->epoch.n;
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];

		if (f->kind == EFFECT_NODE_CREATED)
			sim_numbers_created(w, cell_node(c, f->instance));
		if (f->kind == EFFECT_NODE_CREATED)
			change_add(w, c, CREATED, f->instance, f->path);
		else if (f->kind == EFFECT_NODE_CHANGED && e->kind != ENTRY_NODE_SET_ACL)
			change_add(w, c, WRITTEN, f->instance, f->path);
		else if (f->kind == EFFECT_NODE_DELETED)
			change_add(w, c, DELETED, f->instance, f->path);
		else if (f->kind == EFFECT_HOLD_ENDED &&
			 (e->kind == ENTRY_REVOKE || cell_node(c, f->instance) == NULL))
			loss_add(w, c, e, f);
	}
	locks_compare(w, c, e, o);
}

/* Returns the index of the first change above that revision. */
static uint64_t first_above(const struct sim_changes *k, uint64_t revision)
{
	uint64_t i = k->count;

	while (i > 0 && k->changes[i - 1].revision > revision)
		i--;
	return i;
}

/* Returns the last change of the node at the path before that index; NULL: none. */
static const struct sim_change *last_at(const struct sim_changes *k, const char *path,
					uint64_t index)
{
	while (index-- > 0) {
		if (k->changes[index].kind <= DELETED && strcmp(k->changes[index].path, path) == 0)
			return &k->changes[index];
	}
	return NULL;
}

bool sim_changes_exists(const struct world *w, const char *path)
{
	const struct sim_change *c = last_at(w->apps->changes, path, w->apps->changes->count);

	return c != NULL && c->kind != DELETED;
}

uint64_t sim_changes_back(const struct world *w, uint64_t count)
{
	const struct sim_changes *k = w->apps->changes;

	return count < k->count ? k->changes[k->count - 1 - count].revision : 0;
}

static const struct sim_loss *loss_of(const struct world *w, const struct sim_app *a,
				      const struct watcher_slot *s)
{
	const struct sim_changes *k = w->apps->changes;

	for (uint64_t i = 0; s->grant != 0 && i < k->loss_count; i++) {
		const struct sim_loss *l = &k->losses[i];

		if (l->grant == s->grant && l->handle == s->number &&
		    l->session == session_identity(a->session).n)
			return l;
	}
	return NULL;
}

/* ---- views ---------------------------------------------------------------------------------- */

void sim_view_begin(const struct world *w, struct sim_view *v, uint64_t after)
{
	v->next = after == 0 ? 0 : first_above(w->apps->changes, after);
}

/* Returns the kind of event that the change is for the view, with its name; 0: none. */
static uint32_t event_of(const struct sim_view *v, const struct sim_change *c,
			 const char **ret_name)
{
	static const uint32_t own[] = {WIRE_EVENT_CREATED, WIRE_EVENT_CONTENTS_MODIFIED,
				       WIRE_EVENT_DELETED, WIRE_EVENT_LOCK_ACQUIRED,
				       WIRE_EVENT_CONFLICTING_LOCK_REQUEST};
	static const uint32_t child[] = {WIRE_EVENT_CHILD_ADDED, WIRE_EVENT_CHILD_MODIFIED,
					 WIRE_EVENT_CHILD_REMOVED, 0, 0};
	size_t size = v->path[1] == '\0' ? 0 : strlen(v->path);
	uint32_t kind = 0;

	*ret_name = "";
	if (strncmp(c->path, v->path, size) != 0)
		return 0;
	if (c->path[size] == '\0' && (v->instance == 0 || v->instance == c->instance)) {
		kind = c->kind == DELETED && v->instance != 0 ? WIRE_EVENT_HANDLE_INVALID
							      : own[c->kind];
	} else if (c->path[size] == '/' && (v->below || strchr(c->path + size + 1, '/') == NULL)) {
		kind = child[c->kind];
		*ret_name = c->path + size + 1;
	}
	return (v->events & EVENT_BIT(kind)) != 0 ? kind : 0;
}

/* Returns whether one of these later events of the message stands for the change too. */
static bool is_merged(const struct watcher_slot *s, const struct sim_change *c,
		      const struct wire_event *later, uint32_t count)
{
	const char *name;
	uint32_t kind = event_of(&s->view, c, &name);

	for (const struct wire_event *e = later; e < later + count; e++) {
		if (e->handle_number != s->number || e->merged == 0)
			continue;
		if (e->kind == WIRE_EVENT_LOST ||
		    (!s->view.below && (c->kind == WRITTEN || c->kind == LOCKED) &&
		     e->kind == kind && bytes_equal(e->name, bytes_of_text(name))))
			return true;
	}
	return false;
}

static bool is_owed(const struct sim_view *v, const struct sim_change *c)
{
	const char *name;

	return !v->is_over && !c->is_optional && c->revision > v->covered &&
	       event_of(v, c, &name) != 0;
}

static void missed(struct world *w, const struct sim_app *a, const struct sim_view *v,
		   const struct sim_change *c, const char *when)
{
	sim_fail(w, "events: a%u watches %s, and was not told of %s at revision %llu when %s",
		 a->index, v->path, c->path, (unsigned long long)c->revision, when);
}

static bool is_event_of(const struct watcher_slot *s, const struct wire_event *e,
			const struct sim_change *c)
{
	const char *name;

	return e->handle_number == s->number && c->revision == e->revision &&
	       event_of(&s->view, c, &name) == e->kind && bytes_equal(e->name, bytes_of_text(name));
}

/* Returns whether the first event is merged, and names a later change of the entry that the view
 * has come to. */
static bool names_a_later(const struct sim_changes *k, const struct watcher_slot *s,
			  const struct wire_event *e, uint32_t count)
{
	uint32_t changes = 0, events = 0;

	for (uint64_t i = s->view.next; i < k->count && k->changes[i].revision == e->revision; i++)
		changes += is_event_of(s, e, &k->changes[i]);
	for (uint32_t i = 1; i < count; i++)
		events += is_event_of(s, &e[i], &k->changes[s->view.next - 1]);
	return e->merged > 0 && changes > events;
}

/* Moves the view behind the change of the first event. */
static void event_match(struct world *w, const struct sim_app *a, struct watcher_slot *s,
			const struct wire_event *e, uint32_t count)
{
	const struct sim_changes *k = w->apps->changes;
	struct sim_view *v = &s->view;

	while (v->next < k->count && k->changes[v->next].revision <= e->revision) {
		const struct sim_change *c = &k->changes[v->next++];

		if (is_event_of(s, e, c) && !names_a_later(k, s, e, count))
			return;
		if (is_owed(v, c) && !is_merged(s, c, e, count))
			missed(w, a, v, c, "a later event came");
	}
	sim_fail(w,
		 "events: a%u watches %s, and is told of a change at revision %llu twice, or of "
		 "one that was not (kind %u)",
		 a->index, v->path, (unsigned long long)e->revision, e->kind);
}

/* An event of this kind may name a later revision than that of the deletion. */
static void check_gone(struct world *w, const struct sim_app *a, struct sim_view *v)
{
	const struct sim_changes *k = w->apps->changes;
	uint64_t i = k->count;

	while (i > 0 &&
	       (k->changes[i - 1].kind != DELETED || k->changes[i - 1].instance != v->instance))
		i--;
	if (i == 0 || v->is_over)
		sim_fail(w, "events: a%u is told that %s is gone, %s", a->index, v->path,
			 i == 0 ? "which stands" : "twice");
	v->is_over = true;
}

/* Checks that the view has all changes before the deletion of its node. */
static void check_told_before_end(struct world *w, const struct sim_app *a,
				  const struct sim_view *v)
{
	const struct sim_changes *k = w->apps->changes;

	for (uint64_t i = v->next; i < k->count; i++) {
		const struct sim_change *c = &k->changes[i];

		if (c->kind == DELETED && c->instance == v->instance)
			return;
		if (is_owed(v, c))
			missed(w, a, v, c, "it was told of the deletion");
	}
}

static void check_lock_lost(struct world *w, const struct sim_app *a, struct watcher_slot *s,
			    const struct wire_event *e)
{
	const struct sim_loss *l = loss_of(w, a, s);

	if (s->grant == 0 || e->grant != s->grant)
		return; /* it has given the lock up meanwhile, or was told before */
	if (l == NULL)
		sim_fail(w, "events: a%u is told that it lost a lock that it holds", a->index);
	else if (l->epoch == w->apps->changes->epoch &&
		 memmem(e->message.data, e->message.size, WATCHER_REASON, strlen(WATCHER_REASON)) ==
			 NULL)
		sim_fail(w, "events: the master that revoked a lock does not tell a%u why",
			 a->index);
	s->grant = 0;
	w->apps->locks_lost++;
}

void sim_check_events(struct world *w, const struct sim_app *a, struct watcher_slot *s,
		      const struct wire_event *events, uint32_t count)
{
	struct sim_view *v = &s->view;

	for (uint32_t i = 0; i < count && !w->failed; i++) {
		const struct wire_event *e = &events[i];

		if (e->handle_number != s->number)
			continue;
		if (e->kind == WIRE_EVENT_LOCK_LOST) {
			check_lock_lost(w, a, s, e);
			continue;
		}
		/* This raises the floor of later reads. */
		sim_check_revision(w, a, e->revision, 0, "an event");
		if (e->revision < v->last || v->is_over)
			sim_fail(w,
				 "events: a%u watches %s, and gets an event of revision %llu late",
				 a->index, v->path, (unsigned long long)e->revision);
		v->last = e->revision;
		if (e->kind == WIRE_EVENT_LOST)
			v->covered = e->revision;
		else if (e->kind != WIRE_EVENT_HANDLE_INVALID || e->revision > v->covered)
			event_match(w, a, s, e, count - i);
		if (e->kind == WIRE_EVENT_HANDLE_INVALID)
			check_gone(w, a, v);
	}
}

void sim_check_own_event(struct world *w, const struct sim_app *a, struct watcher_slot *s,
			 const struct wire_event *e)
{
	if (e->kind == WIRE_EVENT_HANDLE_INVALID) {
		check_told_before_end(w, a, &s->view);
		check_gone(w, a, &s->view);
	} else if (e->kind == WIRE_EVENT_LOST) { /* the application may read at once */
		s->view.covered = sim_checker_head(w->checker);
	} else if (e->revision < s->view.last) {
		sim_fail(w, "events: a%u watches %s, and its session goes back to revision %llu",
			 a->index, s->view.path, (unsigned long long)e->revision);
	} else {
		s->view.last = e->revision;
	}
}

void sim_check_view(struct world *w, const struct sim_app *a, struct sim_view *v, uint64_t revision,
		    const char *when)
{
	const struct sim_changes *k = w->apps->changes;

	for (; v->next < k->count && k->changes[v->next].revision <= revision; v->next++) {
		if (is_owed(v, &k->changes[v->next]))
			missed(w, a, v, &k->changes[v->next], when);
	}
}

/* ---- answers, and the end ------------------------------------------------------------------- */

/* Checks that the handles of the app know all up to that revision. */
static void check_handles(struct world *w, struct sim_app *a, uint64_t revision, const char *when)
{
	const struct sim_loss *l = loss_of(w, a, &a->watcher->slots[SLOT_OF_LOCK]);

	for (uint32_t i = 0; i < SLOT_HANDLES; i++) {
		if (a->watcher->slots[i].state == SLOT_WATCHING)
			sim_check_view(w, a, &a->watcher->slots[i].view, revision, when);
	}
	if (l != NULL && l->revision <= revision)
		sim_fail(w, "events: a%u lost its lock at revision %llu, and was not told when %s",
			 a->index, (unsigned long long)l->revision, when);
}

void sim_check_told_before(struct world *w, struct sim_app *a, const struct reply *r)
{
	uint64_t revision = r->revision;

	if (a->watcher == NULL || r->error != ERROR_OK)
		return;
	if (r->kind == MESSAGE_ACQUIRE && r->acquire.grant.revision > revision)
		revision = r->acquire.grant.revision;
	check_handles(w, a, revision, "an answer showed it");
}

void sim_check_path_read(struct world *w, const struct sim_app *a, const struct watcher_slot *s,
			 const struct reply *r)
{
	const struct sim_changes *k = w->apps->changes;
	const struct wire_stat *stat = &r->get_contents_and_stat.stat;
	const struct sim_change *c;

	if (r->error == ERROR_NOT_FOUND) {
		/* The file must have been away at some moment since the call began. */
		uint64_t first = first_above(k, s->floor);

		for (uint64_t i = k->count;; i = (uint64_t)(c - k->changes)) {
			c = last_at(k, s->view.path, i);
			if (c == NULL || c->kind == DELETED)
				return;
			if (c < k->changes + first)
				break;
		}
		sim_fail(w, "a%u does not find %s, which stands", a->index, s->view.path);
	}
	if (r->error != ERROR_OK)
		return;
	sim_check_revision(w, a, r->revision, s->floor - 1, "a read by path");
	c = last_at(k, s->view.path, first_above(k, r->revision));
	if (c == NULL || c->kind == DELETED || c->instance != stat->instance ||
	    c->generation != stat->contents_generation)
		sim_fail(w, "a%u reads %s as it was not at revision %llu", a->index, s->view.path,
			 (unsigned long long)r->revision);
}

static void view_pending(struct world *w, const struct sim_app *a, const struct sim_view *v)
{
	const struct sim_changes *k = w->apps->changes;
	uint64_t i = v->next;

	while (i < k->count && !is_owed(v, &k->changes[i]))
		i++;
	if (i < k->count)
		sim_pending(w, "a%u watches %s, and is not told of %s at revision %llu", a->index,
			    v->path, k->changes[i].path,
			    (unsigned long long)k->changes[i].revision);
}

void sim_watcher_pending(struct world *w, const struct sim_app *a)
{
	for (uint32_t i = 0; i <= SLOT_OF_PATH; i++) {
		if (a->watcher->slots[i].state == SLOT_WATCHING)
			view_pending(w, a, &a->watcher->slots[i].view);
	}
	if (loss_of(w, a, &a->watcher->slots[SLOT_OF_LOCK]) != NULL)
		sim_pending(w, "a%u is not told that it has lost its lock", a->index);
}
