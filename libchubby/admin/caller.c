#include "admin/caller.h"

#include <pthread.h>

#include "base/check.h"
#include "base/time.h"
#include "transport/transport.h"

struct caller {
	char *address; /* owned */
	struct transport *transport;
	struct transport_user *user;
	pthread_mutex_t mutex; /* held by the thread that makes a call */
	uint64_t last_question;
	bool was_accepted; /* the server's last answer was no refusal of the certificate */
	_Atomic enum shortage shortage;
};

struct caller *caller_new(const char *address, const char *tls)
{
	struct transport *t = transport_new();
	struct caller *c;

	if (t == NULL)
		return NULL;
	c = mem_zalloc(sizeof(*c));
	c->address = mem_strdup(address);
	c->transport = t;
	c->user = transport_user_new(t, c, false);
	transport_user_secure(c->user, tls);
	pthread_mutex_init(&c->mutex, NULL);
	return c;
}

void caller_free(struct caller *c)
{
	if (c == NULL)
		return;
	transport_user_end(c->user);
	transport_free(c->transport);
	pthread_mutex_destroy(&c->mutex);
	free(c->address);
	free(c);
}

static bool ask(struct caller *c, const struct request *r, int64_t timeout_ns,
		struct transport_event *ev)
{
	if (!transport_ask(c->user, c->address, 0, ++c->last_question, r, timeout_ns))
		return false;
	do
		transport_next(c->transport, TIME_NEVER, ev); /* the question has a deadline */
	while (ev->kind != TRANSPORT_ANSWER);
	return true;
}

enum error caller_call(struct caller *c, const struct request *r, int64_t timeout_ns,
		       struct arena *arena, struct reply *ret_reply)
{
	struct transport_event ev = {0};
	bool asked;

	pthread_mutex_lock(&c->mutex);
	transport_enter(c->transport);
	asked = ask(c, r, timeout_ns, &ev);
	/* The connection's certificate has expired or lost its CA, so the request had no effect.
	 * The transport now makes a new connection, for which it reads the files again. */
	if (ev.answered && ev.reply.error == ERROR_UNAUTHENTICATED && c->was_accepted) {
		arena_release(&ev.arena);
		asked = ask(c, r, timeout_ns, &ev);
	}
	if (ev.answered)
		c->was_accepted = ev.reply.error != ERROR_UNAUTHENTICATED;
	transport_leave(c->transport);
	c->shortage = ev.shortage;
	pthread_mutex_unlock(&c->mutex);
	if (!asked)
		return ERROR_TOO_LARGE;
	arena_release(arena);
	*arena = ev.arena;
	*ret_reply = ev.reply;
	return ev.answered ? ERROR_OK : ERROR_UNAVAILABLE;
}

enum shortage caller_shortage(const struct caller *c)
{
	return c->shortage;
}
