/* TCP between a client and a gateway. Bytes arrive in order and in any pieces, or no more. */
#include "gateways/internal.h"

#include <string.h>

#define DELAY_MIN_NS (20 * NS_PER_US)
#define DELAY_MAX_NS (20 * NS_PER_MS)
#define LATE_MAX_NS (12 * NS_PER_S)
#define SPLIT_PPM 100000
#define LATE_CONNECT_PPM 50000

struct zk_connection *zk_connection_find(const struct world *w, uint64_t id)
{
	struct zk_connection *k;

	HASH_FIND(hh, w->gateways->connections, &id, sizeof(id), k);
	return k;
}

static void push(struct world *w, struct zk_connection *k, struct bytes b, bool to_gateway)
{
	int64_t *last_ns = to_gateway ? &k->to_gateway_ns : &k->to_client_ns;
	const int64_t at_ns = w->now_ns + rng_between(zk_rng(w), DELAY_MIN_NS, DELAY_MAX_NS);
	struct sim_packet *p = mem_zalloc(sizeof(*p) + b.size);

	p->pipe = k->id;
	p->life = to_gateway ? k->gateway->life : 0;
	p->size = b.size;
	if (b.size > 0)
		memcpy(p->data, b.data, b.size);
	if (*last_ns < at_ns)
		*last_ns = at_ns;
	sim_push(w, &(struct sim_event){.at_ns = *last_ns,
					.kind = to_gateway ? EVENT_BYTES_TO_GATEWAY
							   : EVENT_BYTES_TO_ZK_CLIENT,
					.target = to_gateway ? k->gateway->index : k->client->index,
					.payload = p});
}

static void push_in_pieces(struct world *w, struct zk_connection *k, struct bytes b,
			   bool to_gateway)
{
	while (b.size > 1 && rng_chance(zk_rng(w), SPLIT_PPM)) {
		const size_t size = 1 + (size_t)rng_below(zk_rng(w), b.size - 1);

		push(w, k, (struct bytes){b.data, size}, to_gateway);
		b = (struct bytes){b.data + size, b.size - size};
	}
	push(w, k, b, to_gateway);
}

void zk_connection_to_gateway(struct world *w, struct zk_connection *k, struct bytes b)
{
	if (k->gateway != NULL && !k->loses_requests)
		push_in_pieces(w, k, b, true);
}

void zk_connection_to_client(struct world *w, struct zk_connection *k, struct bytes b)
{
	if (k->client != NULL && !k->loses_answers)
		push_in_pieces(w, k, b, false);
}

static void free_if_closed(struct world *w, struct zk_connection *k)
{
	if (k->client != NULL || k->gateway != NULL)
		return;
	HASH_DEL(w->gateways->connections, k);
	free(k);
}

void zk_connection_client_closes(struct world *w, struct zk_connection *k, bool silently)
{
	if (!silently)
		zk_connection_to_gateway(w, k, BYTES_NONE);
	k->client = NULL;
	free_if_closed(w, k);
}

void zk_connection_gateway_closes(struct world *w, struct zk_connection *k, bool silently)
{
	if (!silently && !k->loses_close)
		zk_connection_to_client(w, k, BYTES_NONE);
	k->gateway = NULL;
	k->served = NULL;
	free_if_closed(w, k);
}

void zk_connection_delay(struct world *w, struct zk_connection *k, int64_t most_ns)
{
	const int64_t until_ns = w->now_ns + rng_between(zk_rng(w), 0, most_ns);

	if (k->to_gateway_ns < until_ns)
		k->to_gateway_ns = until_ns;
}

struct zk_connection *zk_connection_open(struct world *w, struct zk_client *c, struct sim_app *to)
{
	struct zk_connection *k = mem_zalloc(sizeof(*k));

	k->id = ++w->gateways->tally.connections;
	k->opened_ns = w->now_ns;
	k->client = c;
	k->gateway = to;
	k->peer = to->gateway;
	k->guest = c->guest;
	k->visits_before = c->guest != NULL ? c->guest->visits : 0;
	HASH_ADD(hh, w->gateways->connections, id, sizeof(k->id), k);
	/* A late Visit takes the guest away from the client's next connection. */
	if (sim_apps_may_fail(w) && !zk_is_bystander(w, c->index) &&
	    rng_chance(zk_rng(w), LATE_CONNECT_PPM))
		zk_connection_delay(w, k, LATE_MAX_NS);
	if (!to->alive)
		zk_connection_gateway_closes(w, k, false);
	return k;
}

void zk_connection_fault(struct world *w, struct zk_connection *k)
{
	const uint64_t kind = rng_below(zk_rng(w), 4);

	sim_trace(w, "connection %llu has the fault %d", (unsigned long long)k->id, (int)kind);
	/* In the first kind events go on to arrive, and nothing tells the client that its pings
	 * do not. */
	k->loses_requests = k->loses_requests || kind == 0 || kind == 1;
	k->loses_answers = k->loses_answers || kind == 1 || kind == 2;
	k->loses_close = true;
	if (kind == 3)
		zk_connection_delay(w, k, LATE_MAX_NS);
}
