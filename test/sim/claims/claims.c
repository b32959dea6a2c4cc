/* Connects the jobs and their checks to the rest of the simulator, and repeats their requests. */
#include "claims/claims.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/locker.h"
#include "wire/codec.h"

#define COPY_PPM 150000 /* share of the probes that deliver a copy */

static const char *const principals[CLAIM_PRINCIPALS] = {"spiffe://sim/client/even",
							 "spiffe://sim/client/odd"};
static const char *const realms[CLAIM_JOBS / CLAIM_PRINCIPALS] = {"", "red", "blue"};

struct bytes claim_realm(uint32_t job)
{
	return bytes_of_text(realms[job / CLAIM_PRINCIPALS]);
}

static struct bytes principal_of(uint32_t job_or_app)
{
	return bytes_of_text(principals[job_or_app % CLAIM_PRINCIPALS]);
}

struct claim_name claim_name_of(const struct claim_change *change)
{
	struct claim_name name = {0};

	while (!bytes_equal(change->principal, principal_of(name.job)) ||
	       !bytes_equal(change->realm, claim_realm(name.job))) {
		name.job++;
		CHECK(name.job < CLAIM_JOBS);
	}
	snprintf(name.id, sizeof(name.id), "%.*s", (int)change->id.size,
		 (const char *)change->id.data);
	name.run = (uint32_t)strtoul(name.id, NULL, 10);
	snprintf(name.path, sizeof(name.path), LOCKER_CELL "%.*s", (int)change->path.size,
		 (const char *)change->path.data);
	return name;
}

static bool is_about_claim(const struct request *r)
{
	return r->kind == MESSAGE_CLAIM || r->kind == MESSAGE_EXTEND || r->kind == MESSAGE_UNCLAIM;
}

void sim_claims_request(uint32_t app, struct request *r)
{
	if (!is_about_claim(r))
		return;
	r->principal = principal_of(app);
	r->session.n = 0; /* The session belongs to the app's own principal. */
	if (r->claim.place != 0)
		r->claim.pid = CLAIM_CONTINUES_PID;
}

/* Without a pipe the packet is a unary call, and nobody gets the answer. */
static struct sim_packet *packet_of(uint32_t job, struct request r)
{
	struct sim_packet *packet;
	struct buffer bytes;

	r.claim.wait_ns = time_earlier(r.claim.wait_ns, WIRE_CLAIM_WAIT_MAX_NS);
	buffer_init(&bytes, WIRE_MESSAGE_MAX_BYTES);
	CHECK(wire_encode_client_envelope(1, &r, &bytes) == ERROR_OK);
	packet = mem_zalloc(sizeof(*packet) + bytes.size);
	packet->app = job % CLAIM_PRINCIPALS;
	packet->size = bytes.size;
	memcpy(packet->data, bytes.data, bytes.size);
	buffer_release(&bytes);
	return packet;
}

/* Takes the packet, which may be NULL. */
static void deliver(struct world *w, struct sim_packet *packet)
{
	const struct host *master = sim_serving(w);

	if (packet == NULL || master == NULL) {
		free(packet);
		return;
	}
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns,
					.kind = EVENT_PACKET_TO_HOST,
					.target = master->index,
					.payload = packet});
	w->claims->tally.copies++;
}

void claim_send_now(struct world *w, uint32_t job, struct request r)
{
	deliver(w, packet_of(job, r));
}

void claim_send_later(struct world *w, uint32_t job, struct request r)
{
	struct sim_packet **copy = &w->claims->copies[rng_below(&w->claims->rng, CLAIM_COPIES)];

	free(*copy);
	*copy = packet_of(job, r);
}

void sim_claims_sent(struct world *w, const struct sim_app *a, const struct request *r)
{
	if (w->claims == NULL || !is_about_claim(r))
		return;
	if (r->claim.wait_ns > 0 && r->claim.place == 0)
		sim_fail(w, "C6: a%u continues a wait without saying so", a->index);
	for (struct claim_job *j = w->claims->jobs; j < w->claims->jobs + CLAIM_JOBS; j++) {
		if (r->kind == MESSAGE_CLAIM && j->app == a &&
		    bytes_equal(r->claim.realm, claim_realm(j->name.job)))
			claim_asked(w, j, r->claim.place);
	}
	if (r->claim.stamp.present && rng_below(&w->claims->rng, 4) == 0)
		claim_send_later(w, a->index, *r);
}

static void copy_deliver(struct world *w)
{
	struct sim_packet **copy = &w->claims->copies[rng_below(&w->claims->rng, CLAIM_COPIES)];

	deliver(w, *copy);
	*copy = NULL;
}

void sim_claims_probe(struct world *w)
{
	if (w->claims == NULL)
		return;
	claims_check_progress(w);
	if (w->scenario != NULL && !w->calm)
		return; /* The script makes the calls. */
	if (!w->calm && rng_chance(&w->claims->rng, COPY_PPM))
		copy_deliver(w);
	for (uint32_t i = 0; i < CLAIM_JOBS; i++)
		claim_job_act(w, &w->claims->jobs[i]);
}

bool sim_claim_as_acquire(const struct world *w, const struct entry *e, const struct outcome *o,
			  struct claim_acquire *ret_acquire)
{
	struct claim_acquire as;

	if (e->kind != ENTRY_CLAIM || w->claims == NULL)
		return false;
	if (w->claims->created.n == 0 &&
	    (o->result.error != ERROR_BUSY || o->result.session.n != 0))
		return false;
	as = (struct claim_acquire){{.kind = ENTRY_ACQUIRE, .session = w->claims->created}, *o};
	as.entry.acquire.instance = o->result.instance;
	as.entry.acquire.handle = CLAIM_HANDLE;
	as.entry.acquire.mode = e->claim.mode;
	/* Behind an unfinished batch of shared grants, one entry may queue a claim and serve it. */
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];

		if (f->kind == EFFECT_GRANTED && f->session.n == as.entry.session.n) {
			as.outcome.result.grant = (struct grant){0};
			as.outcome.result.ticket = f->ticket;
		}
	}
	*ret_acquire = as;
	return true;
}

uint64_t sim_claims_fingerprint(const struct cell *c)
{
	uint64_t sum = 0;

	for (const struct session *s = cell_claim_after(c, (struct session_id){0}); s != NULL;
	     s = cell_claim_after(c, s->id)) {
		const int64_t left_ms = s->claim->deadline_ms - cell_meta(c)->claim_clock_ms;

		if (s->claim->collected)
			sum += bytes_hash(s->claim->id) *
				       cell_node(c, s->claim->instance)->lock->period.n +
			       (uint64_t)left_ms;
	}
	return sum;
}

void sim_claims_begin(struct world *w)
{
	if (!w->options->profile->claims)
		return;
	w->claims = mem_zalloc(sizeof(*w->claims));
	rng_init(&w->claims->rng, rng_next(&w->client_rng));
	for (uint32_t i = 0; i < CLAIM_JOBS; i++)
		w->claims->jobs[i].name.job = i;
}

static void records_free(struct claim_record *r)
{
	while (r != NULL) {
		struct claim_record *next = r->next;

		free(r);
		r = next;
	}
}

void sim_claims_release(struct world *w)
{
	if (w->claims == NULL)
		return;
	for (uint32_t i = 0; i < CLAIM_COPIES; i++)
		free(w->claims->copies[i]);
	records_free(w->claims->live);
	records_free(w->claims->ended);
	free(w->claims);
}

void sim_claims_gather(const struct world *w, struct sim_claim_tally *t)
{
	if (w->claims == NULL)
		return;
	t->promises += w->claims->tally.promises;
	t->expired += w->claims->tally.expired;
	t->uncollected += w->claims->tally.uncollected;
	t->failovers += w->claims->tally.failovers;
	t->copies += w->claims->tally.copies;
	t->absences += w->claims->tally.absences;
	t->simulated_ns += w->now_ns;
}

void sim_claims_print(const struct sim_claim_tally *t)
{
	if (t->simulated_ns > 0)
		printf("%" PRId64 " seconds with claims: %" PRIu64
		       " grants and extensions, %" PRIu64 " expired, %" PRIu64
		       " never collected, %" PRIu64 " failovers, %" PRIu64
		       " late requests, %" PRIu64 " absences\n",
		       t->simulated_ns / NS_PER_S, t->promises, t->expired, t->uncollected,
		       t->failovers, t->copies, t->absences);
}
