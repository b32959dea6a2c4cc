#include "host.h"

#include "meter.h"
#include "wire/codec.h"

#include <string.h>

#define ARENA_MAX_BYTES ((size_t)8 << 20)
#define TURN_NS (100 * NS_PER_US)
#define TURNS_MAX 10000000
/* What is due within this time belongs to the work of now. */
#define SOON_NS (20 * NS_PER_MS)

static struct bytes long_name(uint8_t text[CELL_TEXT_MAX_BYTES], char last)
{
	static const char start[] = "spiffe://local/client/";

	memset(text, 'n', CELL_TEXT_MAX_BYTES);
	memcpy(text, start, sizeof(start) - 1);
	text[CELL_TEXT_MAX_BYTES - 1] = (uint8_t)last;
	return (struct bytes){text, CELL_TEXT_MAX_BYTES};
}

struct bytes client_name(void)
{
	static uint8_t text[CELL_TEXT_MAX_BYTES];

	return long_name(text, 'c');
}

struct bytes operator_name(void)
{
	static uint8_t text[CELL_TEXT_MAX_BYTES];

	return long_name(text, 'o');
}

/* ---- measuring ------------------------------------------------------------------------------- */

static uint64_t part_begin(const struct host *h)
{
	return h->is_measured ? meter_read() : 0;
}

static void part_end(struct host *h, uint64_t began, uint64_t *longest)
{
	const uint64_t work = part_begin(h) - began;

	h->figures.total += work;
	if (work > *longest)
		*longest = work;
}

void host_measure(struct host *h)
{
	struct row saved;

	while (cell_dirty_next(h->cell, &saved))
		;
	h->tally = (struct tally){0};
	h->memory_before = meter_memory();
	h->is_measured = true;
	meter_begin();
}

void host_weigh(struct host *h)
{
	const int64_t kept = h->is_measured ? meter_memory() - h->memory_before : 0;

	if (kept > h->figures.kept_bytes)
		h->figures.kept_bytes = kept;
}

/* ---- outputs --------------------------------------------------------------------------------- */

static void encode(struct host *h, uint64_t call, const struct reply *r)
{
	enum error e = ERROR_OK;

	if (r->error == ERROR_OK && r->kind == MESSAGE_WATCH)
		h->tally.events += r->watch.event_count;
	if (r->error == ERROR_OK && r->kind == MESSAGE_KEEP_ALIVE)
		h->tally.events += r->keep_alive.event_count;
	if (!h->is_measured)
		return;
	buffer_clear(&h->reply_bytes);
	if (call == 0 || r->kind <= MESSAGE_MULTI)
		e = wire_encode_server_envelope(call, r, &h->reply_bytes);
	else if (r->error == ERROR_OK)
		e = wire_encode_reply(r, &h->reply_bytes);
	CHECK(e == ERROR_OK);
}

static void answer(struct host *h, uint64_t call, const struct reply *r)
{
	CHECK((unsigned)r->error < HOST_ERRORS);
	h->tally.answers[r->error]++;
	h->reply = *r;
	if (r->kind == MESSAGE_HISTORY || r->kind == MESSAGE_LIST_LOCKS) {
		struct bytes *next = r->kind == MESSAGE_HISTORY ? &h->reply.history.next_cursor
								: &h->reply.list_locks.next_cursor;

		if (next->size > 0)
			next->data = memcpy(h->cursor, next->data, next->size);
	}
	encode(h, call, r);
}

static void carry_out(struct host *h, const struct engine_output *out)
{
	for (uint32_t i = 0; i < out->answer_count; i++)
		answer(h, out->answers[i].call.n, out->answers[i].reply);
	for (uint32_t i = 0; i < out->push_count; i++)
		encode(h, 0, &out->pushes[i].reply);
	h->tally.pushes += out->push_count;
	if (out->write_count > 0)
		h->write = out->writes[out->write_count - 1].number;
	if (out->applied.entry != NULL)
		h->tally.entries[out->applied.entry->kind]++;
	h->is_elected = h->is_elected || out->elected;
	h->has_to_save = h->has_to_save || out->save;
}

static void take_answers(struct host *h)
{
	const struct engine_output *out;

	while ((out = engine_answers(h->engine, h->at)) != NULL)
		carry_out(h, out);
}

/* ---- turns ----------------------------------------------------------------------------------- */

/* The store takes rows for a few milliseconds in each turn, so they are no part of a row here. */
static void save(struct host *h)
{
	struct row saved;

	while (cell_dirty_next(h->cell, &saved))
		;
	engine_saved(h->engine, h->at, true, 0);
	h->has_to_save = false;
}

/* Applies one slot at most. Returns false if the replica had nothing to do. */
static bool turn(struct host *h)
{
	const uint64_t durable = h->write;
	const struct engine_output *out;
	uint64_t began = part_begin(h);
	bool has_worked = false;

	h->write = 0;
	if (durable != 0)
		engine_persisted(h->engine, h->at, durable);
	take_answers(h);
	engine_tick(h->engine, h->at);
	take_answers(h);
	part_end(h, began, &h->figures.tick);

	began = part_begin(h);
	for (bool has_applied = false; (out = engine_output(h->engine, h->at)) != NULL;) {
		has_worked = true;
		has_applied = has_applied || out->applied.slot.n != 0;
		carry_out(h, out);
		if (has_applied && engine_pause(h->engine, h->at))
			break;
	}
	part_end(h, began, &h->figures.slot);
	if (h->has_to_save)
		save(h);
	return has_worked || h->write != 0;
}

/* Runs turns while there is work before that time. Returns when the next work is due. */
static int64_t run_until(struct host *h, int64_t until_ns)
{
	for (int i = 0; i < TURNS_MAX; i++) {
		const int64_t next_ns = turn(h) ? h->at.now_ns : engine_next_tick(h->engine, h->at);

		if (next_ns > h->at.now_ns && next_ns > until_ns)
			return next_ns;
		h->at.now_ns = next_ns > h->at.now_ns ? next_ns : h->at.now_ns + TURN_NS;
	}
	CHECK_UNREACHABLE("the replica does not come to rest");
}

void host_pass(struct host *h, int64_t ns)
{
	const int64_t until_ns = h->at.now_ns + ns;

	host_weigh(h);
	(void)run_until(h, until_ns);
	if (h->at.now_ns < until_ns)
		h->at.now_ns = until_ns;
	host_weigh(h);
}

void host_settle(struct host *h)
{
	host_weigh(h);
	while (run_until(h, h->at.now_ns + SOON_NS) <= h->at.now_ns + SOON_NS)
		;
	host_weigh(h);
}

/* ---- life ------------------------------------------------------------------------------------ */

void host_init(struct host *h, uint32_t divisor)
{
	const struct engine_config config = {
		.self = {1},
		.cell = {.cell_id_high = 1,
			 .name = bytes_of_text("local"),
			 .wall_unix_ms = INT64_C(1800000000000),
			 .format = CELL_FORMAT},
		.audit = true,
		.version = "limits",
		.lease_ns = 400 * NS_PER_MS,
		.heartbeat_ns = 100 * NS_PER_MS,
		.member_count = 1,
		.members = {{{1}, {1, 1}, "127.0.0.1:7401", "127.0.0.1:7501"}},
	};

	*h = (struct host){.divisor = divisor, .at = {NS_PER_S, config.cell.wall_unix_ms}};
	h->engine = engine_new(&config);
	h->cell = engine_cell(h->engine);
	buffer_init(&h->request_bytes, WIRE_MESSAGE_MAX_BYTES);
	buffer_init(&h->reply_bytes, WIRE_MESSAGE_MAX_BYTES + 64);
}

void host_start(struct host *h)
{
	struct paxos_recovered blank = {.memory = PAXOS_MEMORY_WHOLE};

	if (engine_master(h->engine) == NULL)
		engine_start(h->engine, h->at, &blank, NULL, 1);
}

void host_elect(struct host *h)
{
	host_start(h);
	for (int i = 0; !h->is_elected; i++) {
		CHECK(i < TURNS_MAX);
		h->at.now_ns += NS_PER_MS;
		(void)turn(h);
	}
}

void host_serve(struct host *h)
{
	host_elect(h);
	host_settle(h);
	CHECK(engine_serves(h->engine, h->at.now_ns));
}

/* ---- events ---------------------------------------------------------------------------------- */

struct result host_put(struct host *h, struct entry e)
{
	const struct moment at = {.now_ns = h->at.now_ns, .lease_until_ns = INT64_MAX};
	struct outcome o;

	cell_apply(h->cell, &e, &o);
	CHECK(o.result.error == ERROR_OK);
	if (engine_master(h->engine) != NULL) {
		master_applied(engine_master(h->engine), &at, &e, &o);
		take_answers(h);
	}
	return o.result;
}

/* The daemon reads a backup on another thread, and its replica only sends the piece. */
static void answer_as_host(struct host *h, const struct request *r)
{
	static const uint8_t piece[WIRE_BACKUP_PIECE_BYTES];
	static struct engine_status status;
	char why[WIRE_TEXT_MAX_BYTES];
	struct reply reply = {.kind = r->kind};

	if (r->kind == MESSAGE_BACKUP)
		reply.backup.data = (struct bytes){piece, sizeof(piece)};
	if (!engine_refuses(h->engine, r, &reply, why) && r->kind == MESSAGE_STATUS) {
		engine_status(h->engine, h->at, r, &status);
		reply = status.reply;
	}
	answer(h, h->calls, &reply);
}

void host_send(struct host *h, uint64_t stream, struct request r)
{
	const struct bytes principal = r.principal.size > 0 ? r.principal : client_name();
	const char *trouble;
	struct arena arena;
	uint64_t began;

	arena_init(&arena, ARENA_MAX_BYTES);
	buffer_clear(&h->request_bytes);
	CHECK(!h->is_measured || wire_encode_request(&r, &h->request_bytes) == ERROR_OK);
	h->tally.requests[r.kind]++;
	h->calls++;

	began = part_begin(h);
	CHECK(!h->is_measured || wire_decode_request(r.kind, buffer_view(&h->request_bytes), &arena,
						     &r, &trouble) == ERROR_OK);
	r.principal = principal;
	r.from = bytes_of_text("192.0.2.1:4711");
	if (master_request_layer(r.kind) == REQUEST_OF_HOST)
		answer_as_host(h, &r);
	else
		engine_request(h->engine, h->at, (struct call_id){h->calls},
			       (struct stream_id){stream}, &r);
	take_answers(h);
	arena_release(&arena);
	part_end(h, began, &h->figures.event);
}

void host_close_stream(struct host *h, uint64_t stream)
{
	const uint64_t began = part_begin(h);

	engine_stream_closed(h->engine, (struct stream_id){stream});
	take_answers(h);
	part_end(h, began, &h->figures.event);
}

void host_resign(struct host *h)
{
	const uint64_t began = part_begin(h);

	engine_resign(h->engine, h->at);
	take_answers(h);
	part_end(h, began, &h->figures.event);
}
