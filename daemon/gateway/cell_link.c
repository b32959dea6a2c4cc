#include "gateway/cell_link.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "admin/operator.h"
#include "base/address.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/time.h"
#include "support/config.h"
#include "support/name_refresh.h"
#include "support/route_refresh.h"
#include "support/tls_choice.h"
#include "transport/transport.h"

#define GRACE_NS (45 * NS_PER_S)

struct cell_link {
	char *cell, *command, *tls; /* owned; `tls` may be NULL */
	char *master;               /* owned: the address of the latest stream, or NULL */
	char host[256];
	int64_t connect_ns;
	struct route_refresh refresh;
	struct name_refresh names;
	struct server_list servers; /* as configured at the start */
	struct transport *transport;
	struct transport_user *user; /* owned; each session has its own */
	struct session *session;     /* owned */
	int64_t search_at_ns;        /* when a session of an unlisted cell gets `servers` */
	struct arena message;        /* of the last input */
};

/* ---- finding the cell ----------------------------------------------------------------------- */

static enum error route_find(struct cell_link *l, const struct cell_link_settings *s,
			     struct chubby_error *ret_error)
{
	enum chubby_code code = config_check_cell(l->cell, ret_error);
	struct cell_route *route = &l->refresh.route;
	enum error e;

	if (code == CHUBBY_OK && s->servers == NULL)
		code = cell_route_find(l->cell, default_cell_of_environment(), route, ret_error);
	e = (enum error)code;
	if (e == ERROR_OK && route->service == NULL)
		e = server_list_parse(route->is_listed ? route->entry.servers : s->servers,
				      &l->servers, ret_error);
	if (e != ERROR_OK)
		return e;
	route->tls_is_overridden = s->tls != NULL;
	l->tls = tls_choice(s->tls != NULL ? s->tls : route->entry.tls);
	return tls_choice_check(l->tls, &l->servers, ret_error);
}

static void lookup_done(void *transport)
{
	transport_stir(transport);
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
	l->names = NAME_REFRESH_IDLE;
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
	l->refresh.wake = lookup_done;
	l->refresh.context = l->transport;
	transport_settle();
	transport_enter(l->transport);
	*ret_link = l;
	return ERROR_OK;
}

void cell_link_leave(struct cell_link *l)
{
	transport_leave(l->transport);
}

void cell_link_enter(struct cell_link *l)
{
	transport_enter(l->transport);
}

bool cell_link_is_certified(const struct cell_link *l)
{
	return cell_route_tls(&l->refresh.route, l->tls) != NULL;
}

bool cell_link_has_principal(const struct cell_link *l)
{
	for (uint32_t i = 0; i < l->servers.count; i++) {
		if (address_unix_path(bytes_of_text(l->servers.addresses[i])) != NULL)
			return true;
	}
	return cell_link_is_certified(l);
}

static void servers_give(struct cell_link *l, const struct server_list *servers)
{
	const struct cell_route *route = &l->refresh.route;
	const char *tls = cell_route_tls(route, l->tls);
	const struct session_config to = {.server_count = servers->count,
					  .servers = (const char *const *)servers->addresses,
					  .certified = tls != NULL,
					  .cell_id = route->entry.has_id ? route->entry.id : NULL};

	if (session_redirect(l->session, clock_now_ns(), &to))
		transport_user_secure(l->user, tls);
}

static int64_t search_due_ns(const struct cell_link *l)
{
	return session_is_searching(l->session)
		       ? time_earlier(l->search_at_ns, route_refresh_due_ns(&l->refresh))
		       : TIME_NEVER;
}

/* Gives the session its current servers when it is time. True: the core had an input. */
static bool search_step(struct cell_link *l)
{
	struct server_list servers;
	struct chubby_error error;
	enum route_news news;

	if (l->refresh.lookup == NULL && search_due_ns(l) == TIME_NEVER)
		return false;
	if (clock_now_ns() >= l->search_at_ns) {
		l->search_at_ns = TIME_NEVER;
		servers_give(l, &l->servers);
		return true;
	}
	news = route_refresh_step(&l->refresh, clock_now_ns(), session_is_searching(l->session),
				  &servers, &error);
	if (news == ROUTE_FOUND) {
		servers_give(l, &servers);
		server_list_release(&servers);
	} else if (news == ROUTE_MISSING) {
		session_servers_missing(l->session, clock_now_ns(), (enum error)error.code,
					bytes_of_text(error.message));
	}
	return news != ROUTE_NO_NEWS;
}

static void names_step(struct cell_link *l)
{
	const char *servers[SESSION_SERVERS_MAX];
	const uint32_t count = session_needed_servers(l->session, servers);

	/* Gateways keep the short interval in a large cell too: they are few, stand for many
	 * holders, and have no standby connections that would reveal a new address. */
	name_refresh_step(&l->names, clock_now_ns(), 0, servers, count);
}

/* ---- sessions ------------------------------------------------------------------------------- */

static void session_forget(struct cell_link *l)
{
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
	};

	session_forget(l);
	clock_random_bytes(&config.seed, sizeof(config.seed));
	l->session = session_new(&config, now_ns);
	l->user = transport_user_new(l->transport, l, false);
	session_observe(l->session, transport_contact, l->user);
	l->search_at_ns = l->refresh.route.is_listed ? TIME_NEVER : now_ns + pause_ns;
	route_refresh_begin(&l->refresh, now_ns + pause_ns, l->connect_ns, false);
	return l->session;
}

void cell_link_free(struct cell_link *l)
{
	if (l == NULL)
		return;
	route_refresh_release(&l->refresh);
	session_forget(l);
	if (l->transport != NULL)
		transport_leave(l->transport);
	transport_free(l->transport);
	server_list_release(&l->servers);
	free(l->cell);
	free(l->command);
	free(l->tls);
	free(l->master);
	free(l);
}

/* ---- between the core and the transport ----------------------------------------------------- */

void cell_link_carry_out(struct cell_link *l, const struct session_action *a)
{
	struct reconnect_pace pace = session_pace(l->session);

	/* A gateway stands for many clients, so its handshakes do not yield to a fleet. */
	pace.keeps_handshake = pace.keeps_handshake && !pace.is_large_cell;
	pace.is_large_cell = false;
	transport_user_pace(l->user, pace);
	switch (a->kind) {
	case SESSION_RACE:
		transport_race(l->user, a->link);
		break;
	case SESSION_ASK:
		if (a->redials)
			transport_redial(l->user, session_server(l->session, a->server));
		/* The server may hold the answer for this time, and then it is under way. */
		CHECK(transport_ask(l->user, session_server(l->session, a->server), a->place,
				    a->question, &a->request,
				    a->request.find_master.wait_ns + NS_PER_S));
		break;
	case SESSION_CONNECT:
		free(l->master);
		l->master = mem_strdup(session_server(l->session, a->server));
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

enum error cell_link_ask(struct cell_link *l, const struct request *r, struct arena *arena,
			 struct reply *ret_reply, char **ret_trouble)
{
	const char *tls = cell_route_tls(&l->refresh.route, l->tls);
	struct chubby_operator *o;
	struct chubby_error error;
	enum error e;

	CHECK(l->master != NULL);
	chubby_use_tls(tls != NULL ? tls : "");
	e = operator_open(l->master, l->cell, &o, &error);
	if (e == ERROR_OK) {
		e = operator_call(o, r, false, l->connect_ns, arena, ret_reply, &error);
		operator_close(o);
	}
	if (e != ERROR_OK)
		*ret_trouble = mem_strdup(error.message);
	return e;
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
	else if (e->is_replaced)
		session_link_replaced(l->session, now_ns, e->link);
	else
		session_link_lost(l->session, now_ns, e->link, &e->reply);
	if (e->kind == TRANSPORT_ANSWER || e->reply.kind == MESSAGE_CREATE_SESSION ||
	    e->reply.kind == MESSAGE_KEEP_ALIVE)
		names_step(l);
}

enum cell_link_news cell_link_next(struct cell_link *l, int64_t deadline_ns)
{
	struct transport_event e;

	arena_release(&l->message);
	if (search_step(l))
		return CELL_LINK_INPUT;
	if (l->names.due_ns != TIME_NEVER && clock_now_ns() >= l->names.due_ns)
		names_step(l);
	deadline_ns = time_earlier(deadline_ns, l->names.due_ns);
	transport_next(l->transport, time_earlier(deadline_ns, search_due_ns(l)), &e);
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
