/*
 * Makes the operator's calls, which are unary and need no session.
 */
#include "admin/operator.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/address.h"
#include "base/check.h"
#include "base/clock.h"
#include "support/cell_route.h"
#include "support/error_report.h"
#include "support/server_list.h"
#include "support/tls_choice.h"
#include "admin/caller.h"

/* Longest wait for one server while there are others. It doubles each time that the server has
 * used it up: a distant one needs several round trips for a connection, and one for its log. */
#define TRY_NS (1 * NS_PER_S)
#define TRY_DOUBLED_MAX 3u
#define HOLD_NS (1 * NS_PER_S)
/* Pause after a round in which no master answered. */
#define ROUND_PAUSE_NS (100 * NS_PER_MS)
/* Pause before a server that hung up is dialled again. A server that is ending hangs up as well,
 * but only once. */
#define HANG_UP_PAUSE_NS (150 * NS_PER_MS)
#define REPLY_MAX_BYTES ((size_t)1 << 20)

struct chubby_operator {
	struct server_list servers;
	char *cell;            /* owned; empty for "local" */
	char *tls;             /* owned; see tls_choice() */
	pthread_mutex_t mutex; /* guards what follows */
	uint32_t count;
	struct {
		char *address;         /* owned */
		struct caller *caller; /* owned; NULL until it is used */
		bool has_required_id;  /* as it said; see cell_id_required() */
		bool is_distrusted;    /* see operator_certificate_failed() */
	} known[TRIALS_SERVERS_MAX];   /* the list's servers first, in its order */
	uint32_t master;               /* the last server that answered as master */
	uint32_t attempts;             /* of the last operator_call() */
	int64_t sent_ns;               /* of the last of these attempts */
};

enum error operator_open(const char *servers, const char *cell,
			 struct chubby_operator **ret_operator, struct chubby_error *ret_error)
{
	struct server_list list;
	enum error e = server_list_parse(servers, &list, ret_error);
	struct chubby_operator *o;
	char *tls;

	if (e != ERROR_OK)
		return e;
	tls = tls_choice(NULL);
	e = tls_choice_check(tls, &list, ret_error);
	if (e != ERROR_OK) {
		server_list_release(&list);
		free(tls);
		return e;
	}
	if (cell == NULL)
		cell = secure_getenv("CHUBBY_CELL");
	o = mem_zalloc(sizeof(*o));
	o->servers = list;
	o->tls = tls;
	o->cell = mem_strdup(cell == NULL || strcmp(cell, "local") == 0 ? "" : cell);
	pthread_mutex_init(&o->mutex, NULL);
	for (uint32_t i = 0; i < list.count; i++)
		o->known[o->count++].address = mem_strdup(list.addresses[i]);
	*ret_operator = o;
	return ERROR_OK;
}

void operator_close(struct chubby_operator *o)
{
	if (o == NULL)
		return;
	for (uint32_t i = 0; i < o->count; i++) {
		caller_free(o->known[i].caller);
		free(o->known[i].address);
	}
	pthread_mutex_destroy(&o->mutex);
	server_list_release(&o->servers);
	free(o->cell);
	free(o->tls);
	free(o);
}

uint32_t operator_server_count(const struct chubby_operator *o)
{
	return o->servers.count;
}

const char *operator_server_address(const struct chubby_operator *o, uint32_t server)
{
	CHECK(server < o->servers.count);
	return o->servers.addresses[server];
}

/* ---- one server ----------------------------------------------------------------------------- */

/* Returns the caller for a server. NULL: the process has no descriptors left. */
static struct caller *caller_of(struct chubby_operator *o, uint32_t i)
{
	struct caller *c;

	pthread_mutex_lock(&o->mutex);
	if (o->known[i].caller == NULL)
		o->known[i].caller = caller_new(o->known[i].address, o->tls);
	c = o->known[i].caller;
	pthread_mutex_unlock(&o->mutex);
	return c;
}

enum shortage operator_shortage(struct chubby_operator *o, uint32_t server)
{
	const struct caller *c;

	pthread_mutex_lock(&o->mutex);
	c = o->known[server].caller;
	pthread_mutex_unlock(&o->mutex);
	return c != NULL ? caller_shortage(c) : SHORTAGE_DESCRIPTORS;
}

bool operator_certificate_failed(const struct chubby_operator *o, uint32_t server)
{
	return o->known[server].is_distrusted;
}

static enum error lacking(enum shortage shortage, struct chubby_error *ret_error)
{
	error_report(ret_error, CHUBBY_UNAVAILABLE, "%s", shortage_message(shortage));
	return ERROR_UNAVAILABLE;
}

/* Asks one server. UNAVAILABLE: the message of *ret_reply says why. */
static enum error exchange(struct chubby_operator *o, uint32_t i, const struct request *r,
			   int64_t timeout_ns, struct arena *arena, struct reply *ret_reply)
{
	struct request with_cell = *r;
	struct caller *c = caller_of(o, i);

	if (with_cell.cell.size == 0)
		with_cell.cell = bytes_of_text(o->cell);
	if (c != NULL)
		return caller_call(c, &with_cell, timeout_ns, arena, ret_reply);
	*ret_reply = (struct reply){.error = ERROR_RESOURCE_EXHAUSTED};
	return ERROR_UNAVAILABLE;
}

/* Replaces the answer by a refusal if it comes from another cell than the required one. */
static void id_check(struct chubby_operator *o, uint32_t i, struct arena *arena, struct reply *r)
{
	char text[TRIALS_TROUBLE_BYTES];

	if (!trial_is_other_cell(o->known[i].address, r, cell_id_required(), text)) {
		o->known[i].has_required_id = r->cell_id.size > 0;
		return;
	}
	*r = (struct reply){.kind = r->kind, .error = ERROR_WRONG_CELL};
	if (!arena_copy(arena, bytes_of_text(text), &r->message))
		r->message = BYTES_NONE;
}

/* Does the same as exchange(), but only with a server of the required cell. Most requests cannot
 * name the id, so the server is asked for it first. */
static enum error ask(struct chubby_operator *o, uint32_t i, const struct request *r,
		      int64_t timeout_ns, struct arena *arena, struct reply *ret_reply)
{
	const struct request find = {.kind = MESSAGE_FIND_MASTER};
	const bool tells_id = r->kind == MESSAGE_STATUS || r->kind == MESSAGE_FIND_MASTER;
	const int64_t until_ns = clock_now_ns() + timeout_ns;
	enum error e;

	if (cell_id_required() == NULL || (o->known[i].has_required_id && !tells_id))
		return exchange(o, i, r, timeout_ns, arena, ret_reply);
	e = exchange(o, i, tells_id ? r : &find, timeout_ns, arena, ret_reply);
	if (e != ERROR_OK)
		return e;
	id_check(o, i, arena, ret_reply);
	if (tells_id || ret_reply->error == ERROR_WRONG_CELL)
		return ERROR_OK;
	if (o->known[i].has_required_id) {
		const int64_t left_ns = until_ns - clock_now_ns();

		*ret_reply = (struct reply){0};
		return exchange(o, i, r, left_ns > NS_PER_MS ? left_ns : NS_PER_MS, arena,
				ret_reply);
	}
	if (ret_reply->error == ERROR_UNAVAILABLE) /* it belongs to no cell yet */
		ret_reply->error = ERROR_NOT_MASTER;
	return ERROR_OK;
}

static enum error refusal(const struct reply *r, struct chubby_error *ret_error)
{
	/* For changes of members and for transfers, the master's message is complete. */
	const bool is_whole = r->kind == MESSAGE_CHANGE_MEMBER || r->kind == MESSAGE_JOIN ||
			      r->kind == MESSAGE_TRANSFER_MASTER;

	if (r->error != ERROR_OK)
		error_report_refusal(ret_error, NULL, r->error, r->message, is_whole);
	return r->error;
}

enum error operator_call_server(struct chubby_operator *o, uint32_t server, const struct request *r,
				int64_t timeout_ns, struct arena *arena, struct reply *ret_reply,
				struct chubby_error *ret_error)
{
	const struct timespec pause = {.tv_nsec = HANG_UP_PAUSE_NS};
	struct reply reply = {0};
	enum error e;

	CHECK(server < o->servers.count);
	e = ask(o, server, r, timeout_ns, arena, &reply);
	if (e == ERROR_UNAVAILABLE && reply.error == ERROR_PERMISSION_DENIED) {
		nanosleep(&pause, NULL);
		e = ask(o, server, r, timeout_ns, arena, &reply);
	}
	o->known[server].is_distrusted = e != ERROR_OK && reply.error == ERROR_UNAUTHENTICATED;
	if (e != ERROR_OK && operator_shortage(o, server) != SHORTAGE_NONE)
		return lacking(operator_shortage(o, server), ret_error);
	if (e != ERROR_OK) {
		if (reply.error == ERROR_PERMISSION_DENIED) {
			error_report(ret_error, CHUBBY_UNAUTHENTICATED, "%s: %.*s",
				     o->servers.addresses[server], (int)reply.message.size,
				     (const char *)reply.message.data);
			return ERROR_UNAUTHENTICATED;
		}
		error_report(ret_error, CHUBBY_UNAVAILABLE, "%.*s", (int)reply.message.size,
			     (const char *)reply.message.data);
		return ERROR_UNAVAILABLE;
	}
	if (reply.error == ERROR_OK)
		*ret_reply = reply;
	return refusal(&reply, ret_error);
}

/* ---- the master ----------------------------------------------------------------------------- */

/* Returns the index of an address, and adds it if it is new; `otherwise` if there is no room. */
static uint32_t learn(struct chubby_operator *o, struct bytes address, uint32_t otherwise)
{
	uint32_t found = otherwise;

	if (!trial_allows(address, false))
		return otherwise;
	pthread_mutex_lock(&o->mutex);
	for (uint32_t i = 0; i < o->count; i++) {
		if (bytes_equal(bytes_of_text(o->known[i].address), address)) {
			pthread_mutex_unlock(&o->mutex);
			return i;
		}
	}
	if (o->count < TRIALS_SERVERS_MAX) {
		found = o->count;
		o->known[o->count++].address = bytes_to_text(address);
	}
	pthread_mutex_unlock(&o->mutex);
	return found;
}

/* Whether the cell would know this client by another name at this server. A client with a
 * certificate is known by that, also without a session, unless it names sockets alone. For
 * sessions see is_one_name() in session/find.c. */
static bool leads_elsewhere(const struct chubby_operator *o, uint32_t i, const struct request *r)
{
	if (o->tls == NULL || r->kind == MESSAGE_FIND_MASTER ||
	    address_unix_path(bytes_of_text(o->known[i].address)) == NULL)
		return false;
	for (uint32_t k = 0; k < o->servers.count; k++) {
		if (address_unix_path(bytes_of_text(o->servers.addresses[k])) == NULL)
			return true;
	}
	return false;
}

/* The result of one attempt. */
enum attempt { ATTEMPT_DONE, ATTEMPT_SILENT, ATTEMPT_ELSEWHERE };

/* Asks a server that is not master for the master. It holds the question while there is none. */
static uint32_t follow(struct chubby_operator *o, uint32_t i, const struct reply *refused,
		       int64_t until_ns)
{
	struct request find = {.kind = MESSAGE_FIND_MASTER};
	int64_t left_ns = until_ns - clock_now_ns();
	struct reply answer = {0};
	struct arena arena;
	uint32_t next = i;

	if (refused->master_address.size > 0)
		return learn(o, refused->master_address, i);
	if (left_ns <= 0)
		return i;
	find.find_master.wait_ns = time_earlier(left_ns, HOLD_NS);
	arena_init(&arena, REPLY_MAX_BYTES);
	if (ask(o, i, &find, time_earlier(left_ns, HOLD_NS + TRY_NS), &arena, &answer) ==
		    ERROR_OK &&
	    answer.error == ERROR_OK)
		next = learn(o, answer.find_master.address, i);
	arena_release(&arena);
	return next;
}

static enum attempt attempt(struct chubby_operator *o, uint32_t i, const struct request *r,
			    int64_t try_ns, int64_t until_ns, struct arena *arena,
			    struct reply *ret_reply, uint32_t *ret_next)
{
	int64_t left_ns = until_ns - clock_now_ns();
	enum error e;

	if (leads_elsewhere(o, i, r)) {
		*ret_reply = (struct reply){
			.error = ERROR_UNAVAILABLE,
			.message = bytes_of_text("it names no master"),
		};
		*ret_next = follow(o, i, ret_reply, until_ns);
		return *ret_next == i ? ATTEMPT_SILENT : ATTEMPT_ELSEWHERE;
	}
	e = ask(o, i, r, time_earlier(left_ns, try_ns), arena, ret_reply);
	if (e == ERROR_UNAVAILABLE)
		return ATTEMPT_SILENT;
	if (e != ERROR_OK) {
		*ret_reply = (struct reply){.error = e}; /* it cannot be sent to any server */
		return ATTEMPT_DONE;
	}
	if (ret_reply->error != ERROR_NOT_MASTER)
		return ATTEMPT_DONE;
	*ret_next = follow(o, i, ret_reply, until_ns);
	return *ret_next == i ? ATTEMPT_SILENT : ATTEMPT_ELSEWHERE;
}

/* The state of a search that asks one server after the other. */
struct search {
	uint32_t turn; /* the server whose turn it is */
	struct trials trials;
	bool silent[TRIALS_SERVERS_MAX];
	bool late[TRIALS_SERVERS_MAX];       /* it was silent, but it can be reached */
	uint8_t doubled[TRIALS_SERVERS_MAX]; /* how often TRY_NS is doubled for this server */
};

static void search_note(struct search *s, struct chubby_operator *o, uint32_t at,
			const struct reply *r, bool answered)
{
	struct trials *t = &s->trials;

	trial_note(&t->of[at], clock_now_ns(), answered, r->error);
	if (answered)
		return;
	t->of[at].shortage = operator_shortage(o, at);
	s->silent[at] = true;
	s->late[at] = r->error == ERROR_DEADLINE_EXCEEDED;
	trial_describe(o->known[at].address, r, t->trouble);
	if (at != s->turn)
		trial_describe(o->known[at].address, r, t->master_trouble);
}

/* Returns whether the end of the search cut an attempt short that was not the first at this server.
 * Such an attempt says less about the server than the earlier ones. */
static bool was_cut_short(const struct search *s, uint32_t at, const struct reply *r,
			  int64_t until_ns)
{
	return (s->trials.of[at].answered || s->silent[at]) && r->error != ERROR_NOT_MASTER &&
	       clock_now_ns() >= until_ns;
}

/* Chooses the next server. If ports are forwarded, the address that the cell has for its master
 * may not be reachable from here, while one of the given addresses is. So each gets its turn,
 * and a server that was not reached is not asked before that. */
static uint32_t search_next(struct search *s, const struct chubby_operator *o, uint32_t named)
{
	if (named != s->turn && (!s->silent[named] || s->late[named]))
		return named;
	s->turn = (s->turn + 1) % o->count;
	return s->turn;
}

static enum error nobody(const struct search *s, const struct chubby_operator *o,
			 struct chubby_error *ret_error)
{
	const enum shortage shortage = trials_shortage(&s->trials, o->count);
	char text[sizeof(ret_error->message)];

	if (shortage != SHORTAGE_NONE)
		return lacking(shortage, ret_error);
	trials_explain(&s->trials, o->servers.count, o->known[0].address, "", text, sizeof(text));
	error_report(ret_error, CHUBBY_UNAVAILABLE, "%s", text);
	return ERROR_UNAVAILABLE;
}

enum error operator_call(struct chubby_operator *o, const struct request *r, bool any_replica,
			 int64_t timeout_ns, struct arena *arena, struct reply *ret_reply,
			 struct chubby_error *ret_error)
{
	int64_t until_ns = clock_now_ns() + timeout_ns;
	uint32_t at = any_replica ? 0 : o->master, vain = 0;
	struct search search = {.turn = at};

	o->attempts = 0;
	while (clock_now_ns() < until_ns) {
		struct timespec pause = {.tv_nsec = ROUND_PAUSE_NS};
		struct reply reply = {0};
		int64_t began_ns = clock_now_ns(), try_ns = TRY_NS << search.doubled[at];
		uint32_t next = at;

		o->attempts++;
		o->sent_ns = began_ns;
		switch (attempt(o, at, r, try_ns, until_ns, arena, &reply, &next)) {
		case ATTEMPT_DONE:
			o->master = at;
			if (reply.error == ERROR_OK)
				*ret_reply = reply;
			ret_reply->stamp = reply.stamp;
			return refusal(&reply, ret_error);
		case ATTEMPT_ELSEWHERE:
			search_note(&search, o, at, &reply, true);
			at = search_next(&search, o, next);
			break;
		case ATTEMPT_SILENT:
			if (reply.error != ERROR_NOT_MASTER &&
			    clock_now_ns() - began_ns >= try_ns &&
			    search.doubled[at] < TRY_DOUBLED_MAX)
				search.doubled[at]++;
			if (!was_cut_short(&search, at, &reply, until_ns))
				search_note(&search, o, at, &reply,
					    reply.error == ERROR_NOT_MASTER);
			if (reply.error == ERROR_NOT_MASTER) /* this server knows of no master */
				search.trials.master_trouble[0] = '\0';
			if (trials_trust_nobody(&search.trials, o->count)) {
				error_report(ret_error, CHUBBY_UNAUTHENTICATED, "%s",
					     search.trials.trouble);
				return ERROR_UNAUTHENTICATED;
			}
			at = search_next(&search, o, search.turn);
			break;
		}
		/* This also limits the rate when servers name each other in a cycle: one may
		 * name a master that has just started again. */
		if (++vain % (o->count + 1) == 0)
			nanosleep(&pause, NULL);
	}
	return nobody(&search, o, ret_error);
}

enum error operator_find_master(struct chubby_operator *o, int64_t timeout_ns,
				struct chubby_error *ret_error)
{
	const struct request find = {.kind = MESSAGE_FIND_MASTER};
	struct reply answer = {0};
	struct arena arena;
	enum error e;

	arena_init(&arena, REPLY_MAX_BYTES);
	e = operator_call(o, &find, true, timeout_ns, &arena, &answer, ret_error);
	if (e == ERROR_OK && !answer.find_master.self)
		o->master = learn(o, answer.find_master.address, o->master);
	arena_release(&arena);
	return e;
}

int64_t operator_call_sent_ns(const struct chubby_operator *o)
{
	return o->sent_ns;
}

bool operator_call_was_repeated(const struct chubby_operator *o)
{
	return o->attempts > 1;
}
