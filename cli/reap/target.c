#include "target.h"

#include <poll.h>
#include <string.h>

#include "base/clock.h"
#include "support/error_report.h"

#define REPLY_MAX_BYTES ((size_t)1 << 20)
#define RETRY_PAUSE_MS 50

void targets_list(const struct cli *c, void (*visit)(void *context, const struct cell_route *route),
		  void *context)
{
	struct cell_route route = {0};
	struct cell_table table;
	struct chubby_error e;

	visit(context, &route); /* the default servers */
	if (c->settings.servers_are_option)
		return;
	if (cell_table_read(&table, &e) != CHUBBY_OK) {
		say("%s", e.message);
		return;
	}
	/* The last round is for --cell, which may name a cell that only DNS knows. */
	for (uint32_t i = 0; i <= table.count; i++) {
		const struct default_cell usual = {c->settings.servers != NULL,
						   c->settings.servers_cell};
		const char *name = i < table.count ? table.entries[i].name
						   : cell_in_paths(&c->settings);

		if (i < table.count && table.entries[i].servers != NULL) {
			route = (struct cell_route){.is_listed = true, .entry = table.entries[i]};
			visit(context, &route);
		} else if (cell_route_find(name, usual, &route, &e) == CHUBBY_OK) {
			visit(context, &route);
			cell_route_release(&route);
		} else {
			say("%s", e.message);
		}
	}
	cell_table_release(&table);
}

static bool texts_equal(const char *a, const char *b)
{
	return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

bool targets_equal(const struct cell_route *a, const struct cell_route *b)
{
	return texts_equal(a->entry.servers, b->entry.servers) &&
	       texts_equal(a->entry.tls, b->entry.tls) && texts_equal(a->service, b->service) &&
	       a->entry.has_id == b->entry.has_id &&
	       memcmp(a->entry.id, b->entry.id, sizeof(a->entry.id)) == 0;
}

static enum error target_connect(struct target *t, int64_t until_ns, struct chubby_error *ret_error)
{
	/* operator_open() copies the process-wide TLS setting, which differs between cells. */
	static pthread_mutex_t tls_mutex = PTHREAD_MUTEX_INITIALIZER;
	const int64_t wait_ms = (until_ns - clock_now_ns()) / NS_PER_MS;
	const struct settings *s = &t->cli->settings;
	struct cell_route r = cell_route_copy(t->route);
	enum error e = ERROR_UNAVAILABLE;

	if (r.service == NULL ||
	    cell_servers_look_up(&r, wait_ms > 0 ? wait_ms : 1, ret_error) == CHUBBY_OK) {
		pthread_mutex_lock(&tls_mutex);
		chubby_use_tls(r.entry.tls != NULL && !s->tls_is_option ? r.entry.tls : s->tls);
		e = operator_open(r.is_listed ? r.entry.servers : s->servers, "local", &t->calls,
				  ret_error);
		pthread_mutex_unlock(&tls_mutex);
	}
	cell_route_release(&r);
	return e;
}

void target_disconnect(struct target *t)
{
	operator_close(t->calls);
	t->calls = NULL;
	t->identified_ns = 0;
}

/* Both of our requests are idempotent, so they are retried after every transient error. */
static enum error call(struct target *t, const struct request *r, int64_t until_ns,
		       struct arena *arena, struct reply *ret_reply, struct chubby_error *ret_error)
{
	enum error e;

	if (clock_now_ns() >= until_ns) {
		error_report(ret_error, CHUBBY_UNAVAILABLE, "the cell did not respond in time");
		return ERROR_UNAVAILABLE;
	}
	e = t->calls == NULL ? target_connect(t, until_ns, ret_error) : ERROR_OK;
	if (e != ERROR_OK)
		return e;
	do {
		e = operator_call(t->calls, r, false, until_ns - clock_now_ns(), arena, ret_reply,
				  ret_error);
		if (e != ERROR_UNAVAILABLE && e != ERROR_OUTCOME_UNKNOWN &&
		    e != ERROR_RESOURCE_EXHAUSTED)
			return e;
		(void)poll(NULL, 0,
			   (int)time_earlier(RETRY_PAUSE_MS,
					     clock_step_ns(until_ns, clock_now_ns()) / NS_PER_MS));
	} while (clock_now_ns() + RETRY_PAUSE_MS * NS_PER_MS < until_ns);
	target_disconnect(t); /* DNS may name other servers next time */
	return e;
}

static enum error identify(struct target *t, int64_t until_ns, struct chubby_error *ret_error)
{
	const struct request r = {.kind = MESSAGE_FIND_MASTER};
	const int64_t asked_ns = clock_now_ns();
	struct reply reply;
	struct arena arena;
	enum error e;

	arena_init(&arena, REPLY_MAX_BYTES);
	e = call(t, &r, until_ns, &arena, &reply, ret_error);
	if (e == ERROR_OK && reply.cell_id.size == sizeof(t->cell_id)) {
		memcpy(t->cell_id, reply.cell_id.data, sizeof(t->cell_id));
		t->identified_ns = asked_ns;
	}
	arena_release(&arena);
	return e;
}

static bool is_cell_of(const struct target *t, const struct dead_session *dead)
{
	return t->identified_ns != 0 && memcmp(t->cell_id, dead->cell_id, sizeof(t->cell_id)) == 0;
}

enum error target_match(struct target *t, const struct dead_session *dead, int64_t since_ns,
			int64_t until_ns, struct chubby_error *ret_error)
{
	if (!is_cell_of(t, dead) && t->identified_ns < since_ns) {
		const enum error e = identify(t, until_ns, ret_error);

		if (e != ERROR_OK)
			return e;
	}
	return is_cell_of(t, dead) ? ERROR_OK : ERROR_WRONG_CELL;
}

enum error target_report(struct target *t, const struct dead_session *dead, bool skip_lock_delay,
			 int64_t until_ns, bool *ret_ended, struct chubby_error *ret_error)
{
	const struct request r = {
		.kind = MESSAGE_REPORT_DEATH,
		.cell_id = {dead->cell_id, sizeof(dead->cell_id)},
		.report_death = {.session = {dead->session},
				 .skip_lock_delay = skip_lock_delay,
				 .nonce = dead->nonce},
	};
	struct reply reply;
	struct arena arena;
	enum error e;

	arena_init(&arena, REPLY_MAX_BYTES);
	e = call(t, &r, until_ns, &arena, &reply, ret_error);
	if (e == ERROR_OK)
		*ret_ended = reply.report_death.ended;
	else if (e == ERROR_UNIMPLEMENTED)
		snprintf(ret_error->message, sizeof(ret_error->message),
			 "the master is too old for `chubby reap`; upgrade the cell");
	arena_release(&arena);
	return e;
}
