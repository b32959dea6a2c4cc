/* A gateway is an app whose session core is driven by daemon/zookeeper. */
#include "gateways/internal.h"

#include <string.h>

#define FAULT_PPM 25000 /* of each kind, in an act */
#define LATE_MAX_NS (8 * NS_PER_S)

static struct sim_app *gateway_at(const struct world *w, uint32_t i)
{
	return &w->apps->apps[w->apps->count + i];
}

/* ---- what the layer asks of its host -------------------------------------------------------- */

/* A Renew that is late through no fault of the layer starts a lease late. */
static void excuse(const struct sim_gateway *g, const struct request *r)
{
	const struct world *w = g->world;

	for (uint32_t i = 0; i < r->renew.count; i++) {
		struct zk_guest *guest = zk_guest_find(w, r->renew.guests[i].guest);
		const int64_t at_ns = w->now_ns > g->troubled_ns ? w->now_ns : g->troubled_ns;

		if (guest != NULL &&
		    guest->heard_ns < g->troubled_ns + sim_stretched(w, NS_PER_S) &&
		    guest->excused_ns < at_ns)
			guest->excused_ns = at_ns;
	}
}

static void trouble_until(struct sim_gateway *g, int64_t until_ns)
{
	if (g->troubled_ns < until_ns)
		g->troubled_ns = until_ns;
}

static void carry_out(void *context, const struct session_action *action)
{
	struct sim_app *a = context;
	struct sim_gateway *g = a->gateway;

	if (action->kind == SESSION_CONNECT)
		trouble_until(g, g->world->now_ns);
	if (action->kind == SESSION_SEND && action->request.kind == MESSAGE_RENEW)
		excuse(g, &action->request);
	sim_app_transport(g->world, a, action);
}

static void password(void *context, uint8_t ret_password[GUEST_PASSWORD_BYTES])
{
	const struct sim_app *a = context;

	for (size_t i = 0; i < GUEST_PASSWORD_BYTES; i++)
		ret_password[i] = (uint8_t)rng_next(zk_rng(a->gateway->world));
}

/* ---- life ----------------------------------------------------------------------------------- */

void sim_gateway_begin(struct world *w, struct sim_app *a)
{
	const struct zookeeper_config config = {
		.root = bytes_of_text("/ls/sim" SIM_ZK_ROOT),
		.batch_writers = 2, /* a simulated gateway has few clients */
		.pages_all_reads = w->gateways->tally.gateways % 4 == 1,
		.part_bytes = a->index % 2 == 0 ? 0 : 96, /* so that its multis are sent in parts */
		.queues_all_reads = w->gateways->tally.gateways % 4 == 2,
		.figures = &a->gateway->figures,
		.context = a,
		.carry_out = carry_out,
		.digest = zk_guarded_digest,
		.password = password,
	};

	sim_trace(w, "a%u starts as a gateway", a->index);
	w->gateways->tally.gateways++;
	a->gateway->reads_are_large = config.queues_all_reads || config.pages_all_reads;
	a->gateway->layer = zookeeper_new(&config, a->session);
}

void sim_gateway_end(struct world *w, struct sim_app *a, bool silently)
{
	struct zk_connection *k, *next;

	zookeeper_free(a->gateway->layer);
	a->gateway->layer = NULL;
	HASH_ITER(hh, w->gateways->connections, k, next) {
		if (k->gateway != a)
			continue;
		k->is_orphaned = true;
		zk_connection_gateway_closes(w, k, silently);
	}
}

static void hang_up(struct world *w, struct zk_connection *k)
{
	if (k->served != NULL)
		zookeeper_client_free(k->served);
	zk_connection_gateway_closes(w, k, false);
}

static void serve(struct world *w, struct sim_app *a, struct zk_connection *k)
{
	const enum zookeeper_end end = zookeeper_client_end(k->served);
	struct bytes unsent;

	while ((unsent = zookeeper_client_unsent(k->served, sim_app_now(w, a))).size > 0) {
		sim_hash(w, k->id, unsent.size, bytes_hash(unsent));
		zk_connection_to_client(w, k, unsent);
		zookeeper_client_sent(k->served, unsent.size);
	}
	if (end == ZOOKEEPER_END_NONE)
		return;
	sim_trace(w, "a%u closes connection %llu: %s", a->index, (unsigned long long)k->id,
		  zookeeper_end_name(end));
	if (end == ZOOKEEPER_END_AHEAD || end == ZOOKEEPER_END_MALFORMED ||
	    end == ZOOKEEPER_END_UNREAD || end == ZOOKEEPER_END_WATCHES ||
	    end == ZOOKEEPER_END_AUTH)
		sim_fail(w, "a%u blames a client without cause: %s", a->index,
			 zookeeper_end_name(end));
	if (end == ZOOKEEPER_END_FAILED)
		zk_check_failure(w, k);
	if (end == ZOOKEEPER_END_NOT_READY)
		zk_check_dropped(w, k);
	hang_up(w, k);
}

static void gap_note(struct world *w, const struct sim_app *a)
{
	sim_trace(w, "a%u has missed events", a->index);
	for (struct zk_connection *k = w->gateways->connections; k != NULL; k = k->hh.next) {
		if (k->gateway == a)
			k->gap_revision = sim_checker_head(w->checker);
	}
}

int64_t sim_gateway_run(struct world *w, struct sim_app *a)
{
	struct zookeeper *z = a->gateway->layer;
	struct zk_connection *k;
	const uint64_t feed_losses = a->gateway->figures.feed_losses;
	const char *why = "";

	zookeeper_run(z, sim_app_now(w, a));
	if (a->gateway->figures.feed_losses != feed_losses)
		gap_note(w, a);
	while ((k = zookeeper_next_ready(z)) != NULL)
		serve(w, a, k);
	if (zookeeper_state(z) == ZOOKEEPER_REFUSED) {
		const enum error e = zookeeper_trouble(z, &why);

		sim_fail(w, "a%u gives up as a gateway: %s: %s", a->index, error_name(e), why);
	}
	return zookeeper_next_tick(z);
}

void sim_gateway_received(struct world *w, struct sim_app *a, const struct sim_packet *p)
{
	struct zk_connection *k = zk_connection_find(w, p->pipe);

	if (k == NULL || k->gateway == NULL)
		return;
	if (p->size == 0) {
		hang_up(w, k);
		return;
	}
	if (k->served == NULL)
		k->served = zookeeper_client_new(a->gateway->layer, sim_app_now(w, a),
						 zk_guarded_address(k), (uint16_t)k->id, BYTES_NONE,
						 k);
	if (k->guest != NULL)
		k->guest->heard_ns = w->now_ns;
	zookeeper_client_received(k->served, sim_app_now(w, a), (struct bytes){p->data, p->size});
}

/* ---- faults --------------------------------------------------------------------------------- */

static void fault(struct world *w, struct sim_app *a)
{
	const int64_t until_ns = w->now_ns + rng_between(zk_rng(w), 0, LATE_MAX_NS);

	if (rng_chance(zk_rng(w), FAULT_PPM)) {
		sim_trace(w, "a%u dies", a->index);
		sim_app_vanish(w, a);
	} else if (rng_chance(zk_rng(w), FAULT_PPM)) {
		trouble_until(a->gateway, sim_app_pause(w, a));
	} else if (rng_chance(zk_rng(w), FAULT_PPM)) {
		sim_app_cut_off(w, a);
		trouble_until(a->gateway, a->cut_off_until_ns);
	} else if (rng_chance(zk_rng(w), FAULT_PPM)) {
		sim_trace(w, "a%u: its calls are late", a->index);
		sim_pipes_app_late(w, a->index, until_ns);
		trouble_until(a->gateway, until_ns);
	} else if (rng_chance(zk_rng(w), FAULT_PPM)) {
		sim_trace(w, "a%u: its answers are late", a->index);
		sim_pipes_app_lags(w, a->index, until_ns);
		trouble_until(a->gateway, until_ns);
	} else if (rng_chance(zk_rng(w), FAULT_PPM)) {
		/* Calls are sent again at once, while their first copies are still applied. */
		sim_pipes_app_cut_off(w, a->index);
	}
}

void sim_gateway_act(struct world *w, struct sim_app *a)
{
	if (zookeeper_state(a->gateway->layer) == ZOOKEEPER_ENDED) {
		sim_trace(w, "a%u has lost its own session", a->index);
		sim_app_vanish(w, a);
	} else if (sim_apps_may_fail(w) && !zk_is_bystander(w, a->index - w->apps->count)) {
		fault(w, a);
	}
}

/* ---- all of them ---------------------------------------------------------------------------- */

void sim_gateways_start(struct world *w)
{
	if (w->options->profile->gateways == 0)
		return;
	w->gateways = mem_zalloc(sizeof(*w->gateways));
	rng_init(zk_rng(w), rng_next(&w->client_rng));
	for (uint32_t i = 0; i < w->options->profile->gateways; i++) {
		gateway_at(w, i)->gateway = mem_zalloc(sizeof(struct sim_gateway));
		gateway_at(w, i)->gateway->world = w;
	}
	for (uint32_t i = 0; i < SIM_ZK_CLIENTS; i++) {
		w->gateways->clients[i].index = i;
		zk_client_start(w, &w->gateways->clients[i]);
	}
}

void sim_gateways_release(struct world *w)
{
	struct sim_gateways *all = w->gateways;
	struct zk_connection *k, *next;
	struct zk_guest *g, *next_guest;

	if (all == NULL)
		return;
	for (uint32_t i = 0; i < w->options->profile->gateways; i++) {
		zookeeper_free(gateway_at(w, i)->gateway->layer);
		free(gateway_at(w, i)->gateway);
	}
	for (uint32_t i = 0; i < SIM_ZK_CLIENTS; i++)
		buffer_release(&all->clients[i].input);
	HASH_ITER(hh, all->connections, k, next) {
		HASH_DEL(all->connections, k);
		free(k);
	}
	HASH_ITER(hh, all->guests, g, next_guest) {
		HASH_DEL(all->guests, g);
		free(g);
	}
	zk_past_release(&all->past);
	free(all->writes);
	free(all);
}

bool sim_gateways_own(const struct world *w, struct session_id id)
{
	const struct zk_guest *guest = w->gateways != NULL ? zk_guest_find(w, id.n) : NULL;

	for (uint32_t i = 0; i < w->options->profile->gateways; i++) {
		const struct sim_app *a = gateway_at(w, i);

		if (a->alive && session_identity(a->session).n == id.n)
			return true;
	}
	return guest != NULL && guest->client != NULL;
}

void sim_gateways_gather(const struct world *w, struct sim_gateway_tally *sum)
{
	const struct sim_gateway_tally *t;

	if (w->gateways == NULL)
		return;
	t = &w->gateways->tally;
	sum->gateways += t->gateways;
	sum->sessions += t->sessions;
	sum->expired += t->expired;
	sum->timed += t->timed;
	sum->connections += t->connections;
	sum->writes += t->writes;
	sum->reads += t->reads;
	sum->events += t->events;
	sum->locks += t->locks;
}
