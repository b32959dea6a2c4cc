/*
 * A replica that no client reaches, though the other replicas do. What is sent arrives when the
 * connection works again, as with TCP. If that replica leads, another one must take over: the
 * clients lose nothing but some seconds.
 */
#include "world/unreached.h"

#include "full.h"
#include "wire/codec.h"

#define LASTS_MIN_NS (1 * NS_PER_S)
#define LASTS_MAX_NS (25 * NS_PER_S)
/* A master stays for ten seconds at least. Then clients notice that it is silent, another replica
 * tells it so, and it asks its clients for a second; a moment later if it has asked them just
 * before. */
#define STAYS_NS (10 * NS_PER_S)
#define NOTICED_NS (8 * NS_PER_S)
/* New clients back off between their questions, and these must fail for some seconds. */
#define NEW_NOTICED_NS (12 * NS_PER_S)
#define MISCONFIGURED_EVERY_NS (300 * NS_PER_MS)

int64_t sim_reached_at(const struct world *w, uint32_t host, int64_t at_ns)
{
	int64_t until_ns = w->hosts[host].unreached_until_ns;

	return at_ns < until_ns ? until_ns : at_ns;
}

void sim_unreached(struct world *w, struct host *h)
{
	for (uint32_t i = 0; i < w->host_count; i++) {
		if (w->now_ns < w->hosts[i].unreached_until_ns)
			return; /* one at a time: clients reach the others */
	}
	if (h == NULL)
		return;
	h->unreached_until_ns = w->now_ns + rng_between(&w->fault_rng, LASTS_MIN_NS, LASTS_MAX_NS);
	sim_trace(w, "r%u: no client reaches it", h->id.n);
}

/* Returns whether clients search for a master that they have lost. */
static bool clients_search(const struct world *w)
{
	for (uint32_t i = 0; i < w->host_count; i++) {
		const struct host *h = &w->hosts[i];

		if (h->state == HOST_UP && engine_master(h->engine) != NULL &&
		    master_clients_search_it(engine_master(h->engine), sim_host_now(h)))
			return true;
	}
	return false;
}

/* Returns whether an application tries to begin a session. */
static bool client_connects(const struct world *w)
{
	for (uint32_t i = 0; w->apps != NULL && i < w->apps->count; i++) {
		const struct sim_app *a = &w->apps->apps[i];

		if (a->alive && !a->paused && w->now_ns >= a->cut_off_until_ns &&
		    session_state(a->session) == SESSION_CONNECTING)
			return true;
	}
	return false;
}

/* Checks that new clients displace the master, once it has stayed as long as its backoff asks. */
static void new_clients_check(struct world *w, struct host *h)
{
	if (h->serves_since_ns == 0 || w->now_ns >= h->unreached_until_ns || !client_connects(w) ||
	    sim_host_now(h) < master_stays_until(engine_master(h->engine), sim_host_now(h)))
		h->wanted_ns = w->now_ns;
	if (w->now_ns - h->wanted_ns > sim_stretched(w, NEW_NOTICED_NS))
		sim_fail_bound(w, "r%u leads on, though new clients cannot reach it", h->id.n);
}

/* Asks a follower for the master, as a client that no application stands for: nobody takes the
 * answer. */
static void misconfigured_client_asks(struct world *w, struct host *h)
{
	const struct request r = {.kind = MESSAGE_FIND_MASTER};
	struct buffer bytes;

	if (w->now_ns >= h->asked_until_ns || w->now_ns < h->asked_ns + MISCONFIGURED_EVERY_NS ||
	    sim_host_serves(h))
		return;
	h->asked_ns = w->now_ns;
	buffer_init(&bytes, WIRE_MESSAGE_MAX_BYTES);
	if (wire_encode_request(&r, &bytes) == ERROR_OK)
		sim_ask(w, 0, UINT32_MAX, 1, h->index, &bytes);
	else
		sim_fail(w, "a question cannot be encoded");
	buffer_release(&bytes);
}

void sim_misconfigured_client(struct world *w, int64_t span_ns)
{
	for (uint32_t i = 0; i < w->host_count; i++)
		w->hosts[i].asked_until_ns = w->now_ns + span_ns;
}

void sim_unreached_check(struct world *w)
{
	for (uint32_t i = 0; i < w->host_count; i++) {
		struct host *h = &w->hosts[i];

		if (!sim_host_serves(h))
			h->serves_since_ns = 0;
		else if (h->serves_since_ns == 0)
			h->serves_since_ns = w->now_ns;
		if (h->serves_since_ns == 0 || w->now_ns - h->serves_since_ns < STAYS_NS ||
		    w->now_ns >= h->unreached_until_ns || !clients_search(w))
			h->searched_ns = w->now_ns;
		if (w->now_ns - h->searched_ns > sim_stretched(w, NOTICED_NS))
			sim_fail_bound(w, "r%u leads on, though no client reaches it", h->id.n);
		new_clients_check(w, h);
		misconfigured_client_asks(w, h);
	}
}
