/*
 * Watchers: apps that, beside their other calls, watch nodes by handles and by paths, read by path,
 * change files below /vw, and hold a lock that an operator revokes.
 *
 * Vocabulary
 *   change   what an entry did to a node, as the canon has it
 *   view     what one watch was told: it is compared with the changes
 *   slot     a handle of a watcher, or a place for a call without one; one call at a time
 *   covered  a change that needs no event, since an EVENT_LOST came after it
 *
 * Invariants (watcher_check.c): an event names a change of the canon, after those of earlier
 * events, and never the same one twice; no read that begins later is older than the event; each
 * change of a watch is told, or covered, or a later event stands for it; this happens before any
 * answer that shows the change, and before the run ends. The same holds for the news that a lock
 * is lost.
 *
 * Invariants (watcher_numbers.c): a numbered create takes effect once, and its answer names the
 * number of the node that it made; numbers grow; an ephemeral node of a multi stands while its app
 * believes in its session.
 */
#ifndef CHUBBY_TEST_SIM_WATCHER_H
#define CHUBBY_TEST_SIM_WATCHER_H

#include "full.h"

#define WATCHER_LOCK "/vw/k"
#define WATCHER_NUMBERED "/vw/n" /* how the paths of numbered nodes begin */
#define WATCHER_REASON "for maintenance"
/* The number of the unary call by which the operator revokes the lock. */
#define QUESTION_OF_OPERATOR UINT64_MAX

#define EVENT_BIT(kind) (UINT32_C(1) << (kind))

struct sim_view {
	const char *path;  /* inside the cell; a constant */
	uint64_t instance; /* 0: a watch of the path */
	uint32_t events;   /* EVENT_BIT()s */
	bool below;
	bool is_over;     /* its node was deleted */
	uint64_t next;    /* index of the first change that was not looked at */
	uint64_t covered; /* revision of the latest EVENT_LOST */
	uint64_t last;    /* revision of the latest event */
};

enum {
	SLOT_OF_LOCK,
	SLOT_HANDLES = 4,
	SLOT_OF_PATH = SLOT_HANDLES,
	SLOT_OF_CHANGES,
	SLOT_OF_READS,
	SLOTS
};

/* The contents of a numbered node, which no other create has. */
struct numbered_mark {
	uint32_t app, life, serial;
};

struct watcher_slot {
	enum slot_state {
		SLOT_FREE,
		SLOT_OPEN,     /* it has a handle, and is to watch */
		SLOT_ASKING,   /* its Watch is under way */
		SLOT_WATCHING, /* a path: also between two calls */
		SLOT_SPENT,    /* it has a handle, and is to close it */
	} state;
	bool busy;
	struct sim_view view;
	uint64_t after; /* for the next Watch */
	uint64_t floor;
	uint64_t number; /* of the handle */
	uint64_t grant;  /* revision of the grant that it believes to hold; 0: none */
	uint8_t token[WIRE_HANDLE_MAX_BYTES];
	size_t token_size;
	struct request request; /* points into the fields below */
	struct wire_multi_op ops[APP_MULTI_MAX];
	char paths[APP_MULTI_MAX][APP_PATH_BYTES];
	struct numbered_mark marks[APP_MULTI_MAX];
};

struct sim_watcher {
	struct watcher_slot slots[SLOTS];
	const char *to_read;   /* a file of which an event has told; NULL: none */
	struct wire_held held; /* for the KeepAlive that is being sent */
	uint32_t serial;       /* of the latest numbered create */
	uint64_t kept;    /* number of the latest ephemeral node that it was told of; 0: none */
	uint64_t kept_at; /* revision of that answer */
};

/* ---- watcher.c ------------------------------------------------------------------------------ */

/* Draws the limits of the masters of this run. */
void sim_watch_limits_draw(struct world *w);
/* Begins a life of the app; some lives watch. */
void sim_watcher_begin(struct world *w, struct sim_app *a);
/* Handles EVENT_WATCHER_ACT. */
void sim_watcher_event(struct world *w, struct sim_app *a, const struct sim_event *e);
/* Takes the result of a call; false: the call is not the watcher's. */
bool sim_watcher_done(struct world *w, struct sim_app *a, void *context, const struct reply *r);
void sim_watcher_told(struct world *w, struct sim_app *a, const struct session_action *action);
/* Adds the lock that the app believes to hold to a KeepAlive, as the library does. */
void sim_watcher_name_held(struct sim_app *a, struct request *r);

/* What a watcher does; scenarios ask for the same. A path is one that sim_watcher_path() knows.
 * False: the slot that it needs is in use. */
const char *sim_watcher_path(const char *text);
bool sim_watcher_open(struct world *w, struct sim_app *a, const struct sim_view *wanted);
bool sim_watcher_follow(struct world *w, struct sim_app *a, const struct sim_view *wanted);
bool sim_watcher_lock(struct world *w, struct sim_app *a);
/* Changes several nodes below /vw by one entry, which is refused if another app was faster. */
void sim_watcher_change(struct world *w, struct sim_app *a);
void sim_watcher_revoke(struct world *w);
void sim_operator_revoke(struct world *w, const char *path);
/* Returns the usual events, and those of locks where the canon knows them. */
uint32_t sim_watcher_events(const char *path, bool locks);

/* ---- watcher_check.c ------------------------------------------------------------------------ */

struct sim_changes *sim_changes_new(void);
void sim_changes_free(struct sim_changes *k);
/* Notes the changes of a command; called after the canon has grown by it at this cell. */
void sim_changes_applied(struct world *w, const struct cell *c, const struct entry *e,
			 const struct outcome *o);
/* Returns whether the newest state has a node at the path. */
bool sim_changes_exists(const struct world *w, const char *path);
/* Returns the revision of an entry that is so many changes old; 0: there is none. */
uint64_t sim_changes_back(const struct world *w, uint64_t count);
/* Lets the view begin with the changes above that revision. */
void sim_view_begin(const struct world *w, struct sim_view *v, uint64_t after);
/* Checks the events of one message that are for this slot. */
void sim_check_events(struct world *w, const struct sim_app *a, struct watcher_slot *s,
		      const struct wire_event *events, uint32_t count);
/* Checks an event that the session core made itself. */
void sim_check_own_event(struct world *w, const struct sim_app *a, struct watcher_slot *s,
			 const struct wire_event *e);
/* Checks that the view has all changes up to that revision. */
void sim_check_view(struct world *w, const struct sim_app *a, struct sim_view *v, uint64_t revision,
		    const char *when);
/* Checks that an answer overtakes no event. */
void sim_check_told_before(struct world *w, struct sim_app *a, const struct reply *r);
void sim_check_path_read(struct world *w, const struct sim_app *a, const struct watcher_slot *s,
			 const struct reply *r);
/* Calls sim_pending() for what the watcher has not been told yet. */
void sim_watcher_pending(struct world *w, const struct sim_app *a);

/* ---- watcher_numbers.c ---------------------------------------------------------------------- */

struct sim_numbers *sim_numbers_new(void);
void sim_numbers_free(struct sim_numbers *k);
/* Notes a new node of the canon, if it is a numbered one. NULL: the same entry deleted it. */
void sim_numbers_created(struct world *w, const struct node *n);
/* Checks the answer to a multi of a watcher. */
void sim_check_numbers(struct world *w, struct sim_app *a, const struct watcher_slot *s,
		       const struct reply *r);
/* Checks that the ephemeral node of an app that believes in its session stands. */
void sim_check_kept(struct world *w, const struct sim_app *a, const struct cell *c);

#endif
