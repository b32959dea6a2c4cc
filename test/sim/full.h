/*
 * The whole stack in the simulator: daemon/master on every host (server.c), libchubby's session
 * core in every client (app.c, app_life.c, app_calls.c), envelopes in bytes between them (pipe.c).
 *
 * Vocabulary
 *   server   the part of a host that answers clients: its master, and the unanswered calls
 *   app      a process with a session: it opens nodes, takes locks in both modes, waits, gives up,
 *            counts, keeps ephemerals; it pauses, vanishes, and comes back as another
 *   life     of an app, from its start to its end; numbered
 *   pipe     a Session stream: ordered and lossless, until it breaks; it may stall
 *   belief   an app believes that it holds a lock from the answer that says so until it releases
 *            it, while its own clock is within its own lease
 *   floor    the newest revision that any app was told before a call began
 *
 * Invariants (app_check.c), beside those of sim.h: an app that believes that its session lives, or
 * that it holds a lock, is right, at any instant, whatever the clocks show within their bound; no
 * two grants have the same token, unless they share the lock; a storage that refuses old tokens
 * never sees conflicting holders; the revision of every answer is above the floor of its call, and
 * the answer tells what the canon tells at that revision; each call is answered once.
 */
#ifndef CHUBBY_TEST_SIM_FULL_H
#define CHUBBY_TEST_SIM_FULL_H

#include "base/table.h"

#include "session/hold.h"
#include "master/master.h"
#include "race/race.h"
#include "session/shared_search.h"
#include "sim.h"

#define APP_OPS_MAX 4
#define APP_LOCKS SIM_LOCKS
#define APP_COUNTERS SIM_COUNTERS
#define APP_EPHEMERALS 8
#define APP_NODES (APP_LOCKS + APP_COUNTERS + APP_EPHEMERALS)
#define APP_PATH_BYTES 48
#define APP_GRANTS_KNOWN 3

/* ---- pipe.c --------------------------------------------------------------------------------- */

struct sim_packet {
	uint64_t pipe;
	uint64_t question; /* of a unary FindMaster; 0: it belongs to the pipe */
	uint32_t app, life;
	bool answered; /* of an answer: the replica gave it */
	size_t size;
	uint8_t data[];
};

/* The app's end of a pipe: a link of its session. */
struct sim_pipe_end {
	uint32_t app, life;
	uint64_t link;
};

/* The race of a pipe: see world/racing.h. The times are on the app's clock. */
struct sim_race {
	struct race state;
	int64_t heard_ns, sent_ns;
	struct race_facts challenger; /* created_ns is 0 if there is none */
	int64_t step_ns;              /* the true time of the challenger's next step */
};

struct sim_pipe {
	uint64_t id;
	struct sim_pipe_end end;
	uint32_t host;
	uint32_t process; /* the process that it reached; 0: none yet */
	int64_t to_host_at_ns, to_app_at_ns;
	/* A device in between has dropped it: neither end is told, and nothing arrives. */
	bool forgotten;
	struct sim_race race;
	UT_hash_handle hh, hh_end;
};

struct sim_pipes {
	struct sim_pipe *table; /* owned; by id */
	struct sim_pipe *ends;  /* the same by the app's end */
	uint64_t last_id;
};

/* Opens the pipe of a link; this life of the app has opened none with that link before. */
void sim_pipe_open(struct world *w, uint32_t app, uint32_t life, uint64_t link, uint32_t host);
/* Returns the pipe of a link, or NULL. */
struct sim_pipe *sim_pipe_of(struct world *w, uint32_t app, uint32_t life, uint64_t link);
/* Delays an arrival until the app's network works again. */
int64_t sim_app_connected_at(const struct world *w, uint32_t app, int64_t at_ns);
/* Closes the app's end. `silently`: its host vanished, and the other end is never told. */
void sim_pipe_close(struct world *w, uint32_t app, uint32_t life, uint64_t link, bool silently);
/* Sends the bytes, or drops them if the pipe is broken. */
void sim_pipe_to_host(struct world *w, uint32_t app, uint32_t life, uint64_t link,
		      const struct buffer *bytes);
void sim_pipe_to_app(struct world *w, uint64_t pipe, const struct buffer *bytes);
/* Breaks the pipes of an app whose network fails; the hosts are told. */
void sim_pipes_app_cut_off(struct world *w, uint32_t app);
/* Delays what the app sends on its present connections: it arrives at `until_ns` at the
 * earliest. */
void sim_pipes_app_late(struct world *w, uint32_t app, int64_t until_ns);
/* Does the same for what the app gets. */
void sim_pipes_app_lags(struct world *w, uint32_t app, int64_t until_ns);
/* Makes the network forget the app's open pipes; those that it opens from now on work. */
void sim_pipes_app_forgotten(struct world *w, uint32_t app);
/* Breaks the pipes of a process that is gone; apps are told, unless its machine is gone, too. */
void sim_pipes_host_gone(struct host *h);
void sim_pipes_release(struct world *w);
void sim_ask(struct world *w, uint32_t app, uint32_t life, uint64_t question, uint32_t host,
	     const struct buffer *bytes);
void sim_answer(struct host *h, uint32_t app, uint32_t life, uint64_t question, bool answered,
		const struct buffer *bytes);
/* Returns false if the pipe ended at another process, or no process is there; the sender is then
 * told. */
bool sim_pipe_reaches(struct host *h, const struct sim_packet *packet);
/* Handles what arrives at a host, or finds the host down. */
void sim_pipe_event(struct world *w, struct sim_event *e);
struct sim_pipe *sim_pipe_find(struct world *w, uint64_t id);

/* ---- server.c ------------------------------------------------------------------------------- */

struct sim_server;

void sim_server_start(struct host *h);
void sim_server_release(struct host *h);
void sim_server_packet(struct host *h, const struct sim_packet *p);
void sim_server_pipe_closed(struct host *h, uint64_t pipe);
/* Sometimes proposes an entry of a former master again; returns whether it did. */
bool sim_server_late_entry(struct host *h);
/* Sends what the master answers, and keeps some of its proposals, to propose them again later. */
void sim_server_carry_out(struct host *h, const struct engine_output *out);
/* Checks that each question for the master is answered in time. */
void sim_server_check_questions(struct host *h);
/* Returns NULL, or the invariant that does not hold. */
const char *sim_server_invariants(const struct host *h);
void sim_server_counters(const struct host *h, struct master_counters *ret_counters);

/* ---- app.c ---------------------------------------------------------------------------------- */

enum app_verb {
	VERB_OPEN,
	VERB_CLOSE,
	VERB_ACQUIRE,
	VERB_RELEASE,
	VERB_CHECK,
	VERB_GET,
	VERB_SET,
	VERB_STAT,
	VERB_DELETE,
	VERB_MULTI,
	VERB_COUNT
};

#define APP_MULTI_MAX 6

/* An operation of a multi: what its request does not tell. */
struct app_part {
	uint32_t node;
	struct hold_mark asked; /* of an ACQUIRE, a RELEASE, a DELETE */
	uint8_t contents[8];
	char path[APP_PATH_BYTES];
};

struct app_op {
	bool used;
	enum app_verb verb;
	uint32_t node; /* of a multi: the first */
	uint64_t call; /* number of session_call() */
	uint64_t floor;
	int64_t asked_ns;
	struct hold_mark asked; /* the hold of its handle when the call was made */
	struct request request; /* points into the fields below and into the handle */
	struct wire_multi_op ops[APP_MULTI_MAX];
	struct app_part parts[APP_MULTI_MAX];
	uint8_t contents[8];
	char path[APP_PATH_BYTES];
	uint8_t sequencer[WIRE_SEQUENCER_MAX_BYTES];
	struct grant guard; /* that its guard_sequencer names; all zero: it has none */
};

enum app_handle_state { APP_CLOSED, APP_OPENING, APP_OPEN, APP_CLOSING };

struct app_handle {
	enum app_handle_state state;
	struct handle_id number;
	uint8_t token[WIRE_HANDLE_MAX_BYTES];
	size_t token_size;
	uint64_t instance;
	bool busy; /* a call on it is under way */
	bool dead; /* its node was deleted */
	struct hold hold;
	bool unsure;     /* it may still hold the lock: a call ended with an unknown result */
	bool acquires;   /* an acquire is under way, or its result is unknown */
	bool gives_back; /* an acquire was given up: what it still gets is given back later */
	enum wire_lock_mode mode;
	uint64_t fencing_token;
	uint8_t sequencer[WIRE_SEQUENCER_MAX_BYTES];
	size_t sequencer_size;
	bool counter_read;
	uint64_t counter_value, counter_generation;
	uint64_t closed_behind; /* the last request that was sent before its Close; 0: none */
};

/* Numbers of the requests of one session. */
struct app_order {
	uint64_t session;
	uint64_t sent;                 /* the highest one */
	uint64_t passed;               /* up to this one, none may take effect any more */
	uint64_t epoch, origin_number; /* of the last entry with a number */
};

struct sim_visitor;

/* A connection of a fleet's holder to one host: see fleet/fleet.h. */
struct sim_connection {
	uint32_t process;
	int64_t ready_ns, until_ns;
};

struct sim_app {
	uint32_t index;
	uint32_t life;
	bool alive, paused, closing;
	struct sim_clock clock;
	const struct world *world;
	uint32_t handshakes, questions; /* since the fault of a fleet */
	struct shared_search search;    /* of the group that begins with this app */
	uint32_t group_questions;       /* since the fault of a fleet */
	int64_t asked_ns[MEMBERS_MAX];  /* when it last asked each replica for the master */
	int64_t cut_off_until_ns;       /* nothing from or to it arrives before */
	struct session *session;        /* owned; NULL between lives */
	char command[16];
	uint64_t last_handle;
	uint32_t open_calls;
	int64_t tick_at_ns;  /* true time of the tick that is in the queue */
	int64_t answered_ns; /* true time of the last answer to a call */
	struct app_handle handles[APP_NODES];
	struct app_op ops[APP_OPS_MAX];
	struct app_order order;
	struct sim_connection connections[MEMBERS_MAX];
	struct sim_visitor *visitor; /* owned; NULL: an ordinary app */
	struct sim_watcher *watcher; /* owned; NULL: this life watches nothing (watcher.h) */
	struct sim_cacher *cacher;   /* owned; NULL: this life keeps no copies (cacher.h) */
	struct sim_gateway *gateway; /* NULL: it is none (gateways.h) */
	struct session_id evicted;   /* a session of it that the operator was asked to end */
	struct sim_event *backlog;   /* owned; events that came while it was paused */
	uint32_t backlog_count, backlog_capacity;
};

/* A write under a lock, on its way to the storage. */
struct app_write {
	uint32_t lock;
	uint64_t token, session;
	enum wire_lock_mode mode;
};

struct sim_storage {
	uint64_t token; /* the largest seen */
	uint64_t session;
	enum wire_lock_mode mode;
	uint64_t accepted, refused;
};

/* An entry that a timer of a mastership proposed, and that arrives long after the mastership's
 * end. */
#define LATE_MAX 64
struct sim_late {
	uint64_t epoch;
	uint8_t *bytes; /* owned */
	size_t size;
};

/* A grant that apps may name in a guard: see apps/guarded_writes.h. */
struct known_grant {
	struct grant grant;
	uint64_t token; /* 0: there is none yet */
	struct session_id session;
	uint8_t sequencer[WIRE_SEQUENCER_MAX_BYTES];
	size_t sequencer_size;
};

struct sim_apps {
	struct sim_late late[LATE_MAX];
	uint32_t late_count;
	struct sim_app *apps; /* owned; first the ordinary ones, the visitors, the gateways */
	uint32_t count;       /* without the gateways */
	struct sim_pipes pipes;
	uint64_t floor; /* newest revision that any app was told */
	struct sim_storage storage[APP_LOCKS];
	struct known_grant latest_grants[APP_LOCKS][APP_GRANTS_KNOWN]; /* the newest first */
	uint64_t answered, granted, expired, lives;
	/* Events that apps got, and the EVENT_LOST among them; messages that said `more`. */
	uint64_t events, events_lost, events_waited, locks_lost;
	/* Reads of cachers; invalidations that they got; requests that waited at a master. */
	uint64_t cache_hits, cache_misses, cache_drops, cache_waits;
	struct sim_lockers *lockers;   /* owned; locker.h; NULL: there are none */
	struct sim_versions *versions; /* owned; cacher.h */
	struct sim_changes *changes;   /* owned; watcher.h */
	struct sim_numbers *numbers;   /* owned */
	struct sim_history *history;   /* owned */
	/* Operations that were judged, beginnings that were searched. */
	uint64_t judged, searched;
};

void sim_apps_start(struct world *w);
void sim_apps_release(struct world *w);
void sim_apps_calm(struct world *w);
void sim_app_event(struct world *w, struct sim_event *e);
int64_t sim_app_now(const struct world *w, const struct sim_app *a);
/* Begins a call of the session, and returns its number. */
uint64_t sim_app_call(struct world *w, struct sim_app *a, const struct session_request *r);
/* Does what the session decided; called after each call into it. */
void sim_app_carry_out(struct world *w, struct sim_app *a);
/* Carries out an action of the kind ASK, CONNECT, DISCONNECT or SEND. */
void sim_app_transport(struct world *w, struct sim_app *a, const struct session_action *action);
void sim_app_backlog_drop(struct sim_app *a);
/* app_life.c */
void sim_app_begin(struct world *w, struct sim_app *a);
void sim_app_act(struct world *w, struct sim_app *a);
/* Ends the process. `silently`: its host is gone, too, and the other side is not told. */
void sim_app_end(struct world *w, struct sim_app *a, bool silently);
/* Ends the process silently; another life begins soon. */
void sim_app_vanish(struct world *w, struct sim_app *a);
/* Stops the process for a while, and returns when it goes on. */
int64_t sim_app_pause(struct world *w, struct sim_app *a);
/* Cuts the app off from the cell for a while. */
void sim_app_cut_off(struct world *w, struct sim_app *a);
/* Returns whether apps still have faults. These stop earlier than those of the replicas. */
bool sim_apps_may_fail(const struct world *w);
/* Returns true near the end: apps then close what they have, so that all waiting calls are
 * served. */
bool sim_winding_down(const struct world *w);
/* Returns whether the session lives, by the app's own clock and lease. */
bool sim_app_leased(const struct world *w, const struct sim_app *a);

/* ---- visitors.c ----------------------------------------------------------------------------- */

/* Returns how many visitors come. */
uint32_t sim_visitors_draw(struct world *w);
void sim_visitors_start(struct world *w);
/* Handles EVENT_EXODUS: many visitors vanish at once. */
void sim_visitors_leave(struct world *w);
void sim_visitor_begin(struct world *w, struct sim_app *a, struct session_config *config);
void sim_visitor_act(struct world *w, struct sim_app *a);
void sim_visitor_done(struct world *w, struct sim_app *a, const struct reply *r);
/* Returns whether the node is a visitor's, so that no other app wants it. */
bool sim_is_visitors_node(const struct cell *c, uint64_t instance);

/* ---- app_calls.c ---------------------------------------------------------------------------- */

/* Returns a call that was asked for, or NULL when the app has too many under way; acquires and
 * writes still lack their fields. */
struct app_op *sim_app_ask(struct sim_app *a, uint32_t node, enum app_verb verb);
/* Returns the app's next call, filled in; NULL: it does nothing. */
struct app_op *sim_app_choose(struct world *w, struct sim_app *a);
/* Returns the next step of adding one to a counter: a read, or the write. */
struct app_op *sim_app_count(struct sim_app *a, uint32_t node);
/* Returns whether the app believes that it holds the lock, by the answers alone. */
bool sim_app_holds(const struct sim_app *a, uint32_t node);
void sim_app_done(struct world *w, struct sim_app *a, struct app_op *op, const struct reply *r);
/* Returns a call on the node's handle that is still to be filled in; NULL: enough are under way. */
struct app_op *sim_app_op(struct sim_app *a, uint32_t node, enum app_verb verb,
			  enum message_kind kind);
void sim_app_granted(struct world *w, struct sim_app *a, struct app_handle *h,
		     struct hold_mark asked, const struct wire_grant *g);
/* Handles an error that says that the handle is dead, and checks that it is right. */
void sim_app_dead(struct world *w, struct sim_app *a, uint32_t node, enum error e);
bool sim_handle_is_dead(enum error e);
/* Returns whether no app ever does anything that deserves this error. */
bool sim_is_unexpected(enum error e);
/* app_multi.c: returns a multi; NULL: there is nothing to do at once. */
struct app_op *sim_app_multi(struct world *w, struct sim_app *a);
/* Returns a multi that acquires all of these locks, or none. */
struct app_op *sim_app_take(struct sim_app *a, const uint32_t *nodes, uint32_t count);
/* Returns a multi with a condition on the lock's path. It adds one to the counter, if the app has
 * read that. */
struct app_op *sim_app_count_if(struct sim_app *a, uint32_t counter, uint32_t lock,
				enum multi_kind guard, uint64_t number);
/* app_multi_done.c: applies what the answer means, and checks that it tells the truth. */
void sim_app_multi_done(struct world *w, struct sim_app *a, struct app_op *op,
			const struct reply *r);
void sim_check_multi(struct world *w, struct sim_app *a, const struct app_op *op,
		     const struct reply *r);
/* Returns the letter in the node's name: lock, counter, ephemeral. */
char sim_node_letter(uint32_t node);
uint32_t sim_node_index(uint32_t node);

/* ---- app_check.c ---------------------------------------------------------------------------- */

/* Checks what all apps believe; called after the canon has grown by one command at this cell. */
void sim_check_beliefs(struct world *w, const struct cell *c);
void sim_check_reply(struct world *w, struct sim_app *a, const struct app_op *op,
		     const struct reply *r);
/* Checks a revision that an answer tells: it is in the canon, and above what was known before. */
void sim_check_revision(struct world *w, const struct sim_app *a, uint64_t revision, uint64_t above,
			const char *what);
void sim_check_grant(struct world *w, struct sim_app *a, uint64_t floor, uint32_t node,
		     const struct wire_grant *g);
/* Checks a successful operation on this handle: its node was not known to be gone. */
void sim_check_alive(struct world *w, const struct sim_app *a, uint64_t floor, uint32_t node);
void sim_check_gone(struct world *w, const struct sim_app *a, uint32_t node);
/* Handles a write under a lock that reaches the storage, perhaps long after it was sent. */
void sim_check_storage(struct world *w, const struct app_write *write);

/* ---- app_order.c ---------------------------------------------------------------------------- */

void sim_order_sent(struct sim_app *a, const struct request *r);
/* Checks a command of the app's session; called after the canon has grown by it. */
void sim_order_applied(struct world *w, struct sim_app *a, const struct entry *e,
		       const struct outcome *o);

/* ---- app_history.c -------------------------------------------------------------------------- */

struct sim_history *sim_history_new(const struct world *w);
void sim_history_free(struct sim_history *k);
/* Records a call that was answered. */
void sim_history_replied(struct world *w, const struct sim_app *a, const struct app_op *op,
			 const struct reply *r);
/* Records a command; called after the canon has grown by it at this cell. */
void sim_history_applied(struct world *w, const struct cell *c, const struct entry *e,
			 const struct outcome *o);
void sim_history_judge(struct world *w);

#endif
