#include "gateway/cell_link.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/names.h"
#include "base/time.h"
#include "support/cell_route.h"
#include "support/config.h"
#include "support/tls_choice.h"
#include "transport/transport.h"

#define GRACE_NS (45 * NS_PER_S)

struct cell_link {
	char *cell, *command, *tls; /* owned; `tls` may be NULL */
	char host[256];
	int64_t connect_ns;
	struct cell_route route;
	struct server_list servers; /* with `route.service`: what DNS said last */
	struct transport *transport;
	struct transport_user *user; /* owned; each session has its own */
	struct session *session;     /* owned */
	int64_t search_at_ns;  /* when the session gets its servers; TIME_NEVER: it has them */
	struct lookup *lookup; /* owned; NULL: DNS is not being asked */
	struct arena message;  /* of the last input */
};

/* ---- finding the cell ----------------------------------------------------------------------- */

static enum error route_find(struct cell_link *l, const struct cell_link_settings *s,
			     struct chubby_error *ret_error)
{
	enum chubby_code code = config_check_cell(l->cell, ret_error);
	enum error e;

	if (code == CHUBBY_OK && s->servers == NULL)
		code = cell_route_find(l->cell, default_cell_of_environment(), &l->route,
				       ret_error);
	e = (enum error)code;
	if (e == ERROR_OK && l->route.service == NULL)
		e = server_list_parse(l->route.is_listed ? l->route.entry.servers : s->servers,
				      &l->servers, ret_error);
	if (e != ERROR_OK)
		return e;
	l->tls = tls_choice(s->tls != NULL ? s->tls : l->route.entry.tls);
	return tls_choice_check(l->tls, &l->servers, ret_error);
}

enum error cell_link_open(const struct cell_link_settings *settings, struct cell_link **ret_link,
			  char **ret_trouble)
{
	const char *cell = settings->cell != NULL ? settings->cell : getenv("CHUBBY_CELL");
	struct cell_link *l = mem_zalloc(sizeof(*l));
	struct chubby_error error;
	enum error e;

	l->cell = mem_strdup(cell != NULL && cell[0] != '\0' ? cell : "local");
	l->command = mem_strdup(settings->command);
	l->connect_ns = settings->connect_ns;
	l->search_at_ns = TIME_NEVER;
	arena_init(&l->message, TRANSPORT_ARENA_MAX_BYTES);
	if (gethostname(l->host, sizeof(l->host) - 1) != 0)
		l->host[0] = '\0';
	e = route_find(l, settings, &error);
	if (e == ERROR_OK)
		l->transport = transport_new();
	if (l->transport == NULL) {
		*ret_trouble = mem_strdup(e != ERROR_OK ? error.message
							: "this process can open no further file");
		cell_link_free(l);
		return e != ERROR_OK ? e : ERROR_RESOURCE_EXHAUSTED;
	}
	transport_settle();
	transport_enter(l->transport);
	*ret_link = l;
	return ERROR_OK;
}

static void lookup_done(void *transport)
{
	transport_stir(transport);
}

static void servers_give(struct cell_link *l)
{
	session_servers_found(l->session, clock_now_ns(), (const char *const *)l->servers.addresses,
			      l->servers.count);
}

/* Gives the session what DNS has answered. False: there is no answer yet. */
static bool lookup_take(struct cell_link *l)
{
	const struct service_found *found = lookup_service_look(l->lookup);
	struct chubby_error error;

	if (found == NULL)
		return false;
	server_list_release(&l->servers);
	if (cell_service_check(l->route.service, found, &error) == CHUBBY_OK &&
	    server_list_parse(found->servers, &l->servers, &error) == ERROR_OK)
		servers_give(l);
	else
		session_servers_missing(l->session, clock_now_ns(), (enum error)error.code,
					bytes_of_text(error.message));
	lookup_end(l->lookup);
	l->lookup = NULL;
	return true;
}

/* Gives a new session its servers when it is time. True: the core had an input. */
static bool search_step(struct cell_link *l)
{
	if (l->search_at_ns != TIME_NEVER && clock_now_ns() >= l->search_at_ns) {
		l->search_at_ns = TIME_NEVER;
		if (l->route.service == NULL) {
			servers_give(l);
			return true;
		}
		l->lookup = lookup_service_begin(l->route.service, lookup_done, l->transport);
	}
	return l->lookup != NULL && lookup_take(l);
}

/* ---- sessions ------------------------------------------------------------------------------- */

static void session_forget(struct cell_link *l)
{
	lookup_end(l->lookup);
	l->lookup = NULL;
	session_free(l->session);
	transport_user_end(l->user);
	arena_release(&l->message);
}

struct session *cell_link_begin(struct cell_link *l, int64_t pause_ns)
{
	const int64_t now_ns = clock_now_ns();
	struct session_config config = {
		/* "local" means the cell of these servers, whatever its name is. */
		.cell = strcmp(l->cell, "local") == 0 ? BYTES_NONE : bytes_of_text(l->cell),
		.host = bytes_of_text(l->host),
		.command = bytes_of_text(l->command),
		.pid = (uint32_t)getpid(),
		.grace_ns = GRACE_NS,
		.connect_ns = pause_ns + l->connect_ns,
		.drift_ppm = DRIFT_PPM_DEFAULT,
		.certified = l->tls != NULL,
		.cell_id = l->route.entry.has_id ? l->route.entry.id : NULL,
	};

	session_forget(l);
	clock_random_bytes(&config.seed, sizeof(config.seed));
	l->session = session_new(&config, now_ns);
	l->user = transport_user_new(l->transport, l, false);
	transport_user_secure(l->user, l->tls);
	l->search_at_ns = now_ns + pause_ns;
	return l->session;
}

void cell_link_free(struct cell_link *l)
{
	if (l == NULL)
		return;
	session_forget(l);
	if (l->transport != NULL)
		transport_leave(l->transport);
	transport_free(l->transport);
	server_list_release(&l->servers);
	cell_route_release(&l->route);
	free(l->cell);
	free(l->command);
	free(l->tls);
	free(l);
}

/* ---- between the core and the transport ----------------------------------------------------- */

void cell_link_carry_out(struct cell_link *l, const struct session_action *a)
{
	switch (a->kind) {
	case SESSION_ASK:
		/* The server may hold the answer for this time, and then it is under way. */
		CHECK(transport_ask(l->user, session_server(l->session, a->server), a->place,
				    a->question, &a->request,
				    a->request.find_master.wait_ns + NS_PER_S));
		break;
	case SESSION_CONNECT:
		transport_connect(l->user, session_server(l->session, a->server), a->link);
		break;
	case SESSION_DISCONNECT:
		transport_disconnect(l->user, a->link, a->silent);
		break;
	case SESSION_SEND:
		/* The caller has checked the size of its call. */
		CHECK(transport_send(l->user, a->link, a->call_id, &a->request));
		break;
	default:
		break;
	}
}

void cell_link_watch(struct cell_link *l, int fd)
{
	transport_watch(l->transport, fd);
}

int64_t cell_link_now(struct cell_link *l)
{
	const int64_t now_ns = clock_now_ns();
	uint64_t link;

	if (session_doubts_link(l->session, now_ns, &link))
		session_link_moved(l->session, link, transport_moved(l->user, link));
	return now_ns;
}

static void event_give(struct cell_link *l, const struct transport_event *e)
{
	const int64_t now_ns = cell_link_now(l);

	if (e->shortage != SHORTAGE_NONE)
		session_lacks(l->session, e->kind == TRANSPORT_ANSWER ? e->question : e->link,
			      e->shortage);
	if (e->kind == TRANSPORT_ANSWER && e->places > 1)
		session_places(l->session, e->question, e->places);
	if (e->kind == TRANSPORT_ANSWER)
		session_answer(l->session, now_ns, e->question, e->answered, &e->reply);
	else if (e->kind == TRANSPORT_MESSAGE)
		session_message(l->session, now_ns, e->link, e->call_id, &e->reply);
	else
		session_link_lost(l->session, now_ns, e->link, &e->reply);
}

enum cell_link_news cell_link_next(struct cell_link *l, int64_t deadline_ns)
{
	struct transport_event e;

	arena_release(&l->message);
	if (search_step(l))
		return CELL_LINK_INPUT;
	transport_next(l->transport, time_earlier(deadline_ns, l->search_at_ns), &e);
	l->message = e.arena;
	if (e.kind == TRANSPORT_READABLE)
		return CELL_LINK_READABLE;
	if (e.kind != TRANSPORT_TIMEOUT && e.kind != TRANSPORT_POSTED) {
		event_give(l, &e);
		return CELL_LINK_INPUT;
	}
	if (session_next_tick(l->session) > clock_now_ns())
		return CELL_LINK_IDLE;
	session_tick(l->session, cell_link_now(l));
	return CELL_LINK_INPUT;
}
