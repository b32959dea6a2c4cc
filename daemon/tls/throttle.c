#include "tls/throttle.h"

#include "support/limit_report.h"
#include "tls/acceptor.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

/* ---- one client ----------------------------------------------------------------------------- */

int64_t throttle_delays_until(const struct throttle *t, int64_t now_ns)
{
	return t->used_until_ns > now_ns + THROTTLE_BURST_NS ? t->used_until_ns - THROTTLE_BURST_NS
							     : 0;
}

void throttle_count(struct throttle *t, int64_t now_ns, uint32_t frames, size_t bytes)
{
	if (t->used_until_ns < now_ns)
		t->used_until_ns = now_ns;
	t->used_until_ns += frames * (NS_PER_S / client_limits[LIMIT_FRAMES_PER_S]) +
			    (int64_t)bytes * NS_PER_S / client_limits[LIMIT_BYTES_PER_S];
}

bool throttle_allows_resets(struct throttle *t, int64_t now_ns, uint32_t resets)
{
	const int64_t each_ns = NS_PER_S / client_limits[LIMIT_RESETS_PER_S];
	int64_t allowed_ns;

	if (t->resets_until_ns < now_ns)
		t->resets_until_ns = now_ns;
	t->resets_until_ns += resets * each_ns;
	allowed_ns = t->resets_until_ns - client_limits[LIMIT_RESETS_AT_ONCE] * each_ns;
	if (allowed_ns <= now_ns)
		return true;
	/* Whatever the client did, it may go on soon. */
	if (allowed_ns > now_ns + THROTTLE_RESETS_DELAY_NS) {
		t->resets_until_ns -= allowed_ns - now_ns - THROTTLE_RESETS_DELAY_NS;
		allowed_ns = now_ns + THROTTLE_RESETS_DELAY_NS;
	}
	if (t->used_until_ns < allowed_ns)
		t->used_until_ns = allowed_ns;
	return false;
}

/* ---- all clients ---------------------------------------------------------------------------- */

static struct throttle *throttle_named(struct tls_acceptor *a, const char *name)
{
	struct throttle *t;

	HASH_FIND_STR(a->throttles, name, t);
	if (t != NULL)
		return t;
	t = mem_zalloc(sizeof(*t));
	snprintf(t->name, sizeof(t->name), "%s", name);
	HASH_ADD_STR(a->throttles, name, t);
	return t;
}

struct throttle *throttle_of_address(struct tls_acceptor *a, const char *address)
{
	char host[PLACE_TEXT_BYTES];

	snprintf(host, sizeof(host), "%.*s", (int)(strrchr(address, ':') - address), address);
	return throttle_named(a, host);
}

struct throttle *throttle_of_client(struct tls_acceptor *a, const struct client_identity *i)
{
	char name[sizeof("strangers at ") + PLACE_TEXT_BYTES];

	if (i->refusal == NULL)
		return throttle_named(a, (const char *)i->principal.data);
	snprintf(name, sizeof(name), "strangers at %s", (const char *)i->host.data);
	return throttle_named(a, name);
}

/* All delayed connections of a client wait in one queue, and the first goes on first. If each tried
 * again when the client may go on, thousands would, and all but a few in vain. */
static void tick_when_due(struct tls_acceptor *a, const struct throttle *t)
{
	a->throttles_due_ns = time_earlier(a->throttles_due_ns,
					   t->used_until_ns - THROTTLE_BURST_NS);
}

static void report_delay(struct throttle *t, bool is_handshake)
{
	const enum limit_kind kind = is_handshake ? HIT_HANDSHAKE_RATE : HIT_CALL_RATE;
	const int64_t frames = is_handshake ? THROTTLE_HANDSHAKE_FRAMES : 1;

	if (++t->delays == THROTTLE_LOGGED_DELAYS)
		limit_report(kind, client_limits[LIMIT_FRAMES_PER_S] / frames, t->name);
	else
		limit_count(kind);
}

void throttle_delay(struct tls_acceptor *a, struct tls_connection *c)
{
	struct throttle *t = c->throttle;

	if (t->delayed == NULL)
		DL_APPEND2(a->delayed, t, delayed_prev, delayed_next);
	/* Handshakes that have begun come first, as in tls_connection_enqueue(). */
	if (c->state == CONNECTION_HANDSHAKE && c->answered)
		DL_PREPEND2(t->delayed, c, delayed_prev, delayed_next);
	else
		DL_APPEND2(t->delayed, c, delayed_prev, delayed_next);
	c->delayed = true;
	report_delay(t, c->state == CONNECTION_HANDSHAKE);
	tick_when_due(a, t);
}

void throttle_resume(struct tls_acceptor *a, struct tls_connection *c)
{
	struct throttle *t = c->throttle;

	if (!c->delayed)
		return;
	c->delayed = false;
	DL_DELETE2(t->delayed, c, delayed_prev, delayed_next);
	if (t->delayed == NULL)
		DL_DELETE2(a->delayed, t, delayed_prev, delayed_next);
}

static void throttle_tick(struct tls_acceptor *a, struct throttle *t, int64_t now_ns)
{
	while (t->delayed != NULL && throttle_delays_until(t, now_ns) == 0) {
		struct tls_connection *c = t->delayed;

		/* Handshakes come one by one, after open connections. */
		if (c->state == CONNECTION_HANDSHAKE) {
			tls_connection_enqueue(a, c, QUEUE_OTHERS);
			break;
		}
		tls_connection_unqueue(a, c);
		tls_connection_turn(a, c, now_ns);
	}
	if (t->delayed != NULL)
		tick_when_due(a, t);
}

void throttles_tick(struct tls_acceptor *a, int64_t now_ns)
{
	struct throttle *t, *next;

	if (now_ns < a->throttles_due_ns)
		return;
	a->throttles_due_ns = TIME_NEVER;
	DL_FOREACH_SAFE2(a->delayed, t, next, delayed_next)
	{
		throttle_tick(a, t, now_ns);
	}
}

void throttles_sweep(struct tls_acceptor *a, int64_t now_ns)
{
	struct throttle *t, *next;

	HASH_ITER(hh, a->throttles, t, next) {
		t->delays = 0;
		if (t->connections > 0 || t->used_until_ns > now_ns || t->resets_until_ns > now_ns)
			continue;
		HASH_DEL(a->throttles, t);
		free(t);
	}
}

void throttles_free(struct tls_acceptor *a)
{
	struct throttle *t, *next;

	HASH_ITER(hh, a->throttles, t, next) {
		HASH_DEL(a->throttles, t);
		free(t);
	}
}
