/*
 * See simulated_cell.h. The fixture stands between the simulator's host and the engine: the linker
 * leads the calls of the functions __wrap_NAME() here (meson.build).
 */
#include "simulated_cell.h"

#include "world/wrong_state.h"

#define CALL_OF_TEST (UINT64_C(1) << 62) /* the simulator takes these for calls of its tools */
#define FOR_EVER_NS (INT64_C(1000000) * NS_PER_S)

/* The cell of the running test; NULL: it has none. */
static struct simulated_cell *watched;

/* NULL: an engine that the test has made itself. */
static struct replica *replica_of(const struct engine *e)
{
	for (uint32_t i = 0; watched != NULL && i < watched->count; i++) {
		if (watched->world->hosts[i].engine == e)
			return &watched->replicas[i];
	}
	return NULL;
}

/* ---- how a replica begins -------------------------------------------------------------------- */

struct engine *__real_engine_new(const struct engine_config *config);
struct engine *__wrap_engine_new(const struct engine_config *config);
void __real_engine_load(struct engine *e, struct cell *cell, struct slot applied);
void __wrap_engine_load(struct engine *e, struct cell *cell, struct slot applied);
void __real_engine_start(struct engine *e, struct engine_time at, struct paxos_recovered *recovered,
			 const char *trouble, uint64_t seed);
void __wrap_engine_start(struct engine *e, struct engine_time at, struct paxos_recovered *recovered,
			 const char *trouble, uint64_t seed);

struct engine *__wrap_engine_new(const struct engine_config *config)
{
	struct engine_config own = *config;

	own.first_format = own.first_format || (watched != NULL && watched->first_format);
	return __real_engine_new(&own);
}

void __wrap_engine_load(struct engine *e, struct cell *cell, struct slot applied)
{
	struct replica *r = replica_of(e);

	if (r == NULL || !r->stateless) {
		__real_engine_load(e, cell, applied);
		return;
	}
	/* The next life begins with the state that it got. */
	r->stateless = false;
	cell_free(cell);
	engine_load_without_state(e, applied, BYTES_NONE, "a row is bad");
}

void __wrap_engine_start(struct engine *e, struct engine_time at, struct paxos_recovered *recovered,
			 const char *trouble, uint64_t seed)
{
	struct replica *r = replica_of(e);

	if (r != NULL && r->lost) {
		recovered->memory = PAXOS_MEMORY_LOST;
		r->host->rolled_back = true;
	}
	__real_engine_start(e, at, recovered, trouble, seed);
}

/* ---- what a replica puts out ----------------------------------------------------------------- */

const struct engine_output *__real_engine_answers(struct engine *e, struct engine_time at);
const struct engine_output *__wrap_engine_answers(struct engine *e, struct engine_time at);
const struct engine_output *__real_engine_output(struct engine *e, struct engine_time at);
const struct engine_output *__wrap_engine_output(struct engine *e, struct engine_time at);
void __real_sim_net_send_peer_message(struct host *from, const struct engine_peer_message *l);
void __wrap_sim_net_send_peer_message(struct host *from, const struct engine_peer_message *l);
void __real_sim_snapshot_read(struct host *h, const struct engine_job *job);
void __wrap_sim_snapshot_read(struct host *h, const struct engine_job *job);

static void keep(struct replica *r, const struct engine_output *out)
{
	for (uint32_t i = 0; i < out->note_count; i++) {
		size_t used = strlen(r->notes);

		assert_true(used + strlen(out->notes[i].text) + 2 < sizeof(r->notes));
		snprintf(r->notes + used, sizeof(r->notes) - used, "%s\n", out->notes[i].text);
	}
	for (uint32_t i = 0; i < out->answer_count; i++) {
		const struct reply *reply = out->answers[i].reply;
		struct said said = {
			.call = out->answers[i].call.n & ~CALL_OF_TEST,
			.kind = reply->kind,
			.error = reply->error,
			.cachable = reply->cachable,
		};

		if (reply->kind == MESSAGE_CREATE_SESSION)
			said.session = reply->create_session.session;
		if (reply->kind == MESSAGE_KEEP_ALIVE)
			said.cache_ns = reply->keep_alive.cache_ns;
		assert_true(r->said_count < SAID_MAX);
		r->said[r->said_count++] = said;
	}
	for (uint32_t i = 0; i < out->job_count; i++)
		r->jobs[r->job_count++ % SAID_MAX] = out->jobs[i];
	r->writes += out->write_count;
	r->saves += out->save ? 1 : 0;
}

const struct engine_output *__wrap_engine_answers(struct engine *e, struct engine_time at)
{
	const struct engine_output *out = __real_engine_answers(e, at);
	struct replica *r = replica_of(e);

	if (out != NULL && r != NULL)
		keep(r, out);
	return out;
}

const struct engine_output *__wrap_engine_output(struct engine *e, struct engine_time at)
{
	const struct engine_output *out = __real_engine_output(e, at);
	struct replica *r = replica_of(e);

	if (out != NULL && r != NULL)
		keep(r, out);
	return out;
}

void __wrap_sim_net_send_peer_message(struct host *from, const struct engine_peer_message *l)
{
	struct engine_peer_message own = *l;

	if (l->kind == PEER_GOSSIP && watched->replicas[from->index].older)
		own.gossip.digest_slot = own.gossip.digest_high = own.gossip.digest_low = 0;
	__real_sim_net_send_peer_message(from, &own);
}

void __wrap_sim_snapshot_read(struct host *h, const struct engine_job *job)
{
	if (!watched->snapshots_hang)
		__real_sim_snapshot_read(h, job);
}

/* ---- what a test does ------------------------------------------------------------------------ */

static void engines_look(struct simulated_cell *c)
{
	if (c->world->failed)
		fail_msg("%s", c->world->failure);
	for (uint32_t i = 0; i < c->count; i++)
		c->replicas[i].engine = c->world->hosts[i].engine;
}

void make(struct simulated_cell *c, uint32_t count)
{
	c->profile = (struct sim_profile){
		.name = "engine",
		.delay_max_ns = 2 * NS_PER_MS,
		.sync_max_ns = 2 * NS_PER_MS,
		.full = true,
	};
	c->options = (struct sim_options){
		.profile = &c->profile,
		.replicas = count,
		.until_ns = FOR_EVER_NS,
		.bounds = true,
		.distance_is_given = true,
		.distance_ns = c->distance_ns,
		.lease_ns = LEASE_NS,
		.old_cell = c->first_format,
	};
	c->world = mem_zalloc(sizeof(*c->world));
	c->count = count;
	for (uint32_t i = 0; i < count; i++)
		c->replicas[i].host = &c->world->hosts[i];
	watched = c;
	sim_world_begin(c->world, &c->options, 1);
	/* Otherwise entries of former masters would turn up again. */
	c->world->calm = true;
	engines_look(c);
}

void release(struct simulated_cell *c)
{
	engines_look(c);
	watched = NULL;
	sim_world_release(c->world);
	free(c->world);
	free(c);
}

void run(struct simulated_cell *c, int64_t for_ns)
{
	int64_t until_ns = c->world->now_ns + for_ns;

	for (uint32_t i = 0; i < c->count; i++) {
		if (c->world->hosts[i].state == HOST_UP)
			sim_host_drain(&c->world->hosts[i]);
	}
	while (!c->world->failed && sim_world_step(c->world, until_ns))
		;
	c->world->now_ns = until_ns;
	engines_look(c);
}

uint32_t master_of(const struct simulated_cell *c)
{
	for (uint32_t i = 0; i < c->count; i++) {
		if (sim_host_serves(&c->world->hosts[i]))
			return i;
	}
	fail_msg("there is no master");
	return 0;
}

struct engine_time now(const struct replica *r)
{
	return sim_host_time(r->host);
}

void cut(struct simulated_cell *c, uint32_t i)
{
	for (uint32_t k = 0; k < c->count; k++) {
		c->world->net.cut[i][k]++;
		c->world->net.cut[k][i]++;
	}
}

void heal(struct simulated_cell *c)
{
	sim_net_calm(c->world);
}

void ask(struct simulated_cell *c, uint32_t i, uint64_t call, const struct request *r)
{
	struct request own = *r;

	own.principal = bytes_of_text("spiffe://sim/administrator/test");
	engine_request(c->replicas[i].engine, now(&c->replicas[i]),
		       (struct call_id){CALL_OF_TEST | call}, (struct stream_id){0}, &own);
}

void answers(struct simulated_cell *c, uint32_t i)
{
	struct replica *r = &c->replicas[i];
	const struct engine_output *out;

	while ((out = engine_answers(r->engine, now(r))) != NULL)
		sim_host_carry_out(r->host, out);
}

void spoil(struct simulated_cell *c, uint32_t i)
{
	struct host *h = c->replicas[i].host;

	sim_wrong_state_cause(c->world, h);
	assert_true(h->wrong);
	/* So the host takes it that this is done already. */
	h->gives_up = true;
}
