/* See master_fixture.h. */
#include "master_fixture.h"

static void keep_event(struct answer *a, const struct wire_event *events, uint32_t count)
{
	if (count == 0)
		return;
	a->event = events[count - 1];
	if (a->event.message.size > 0 && a->event.message.size < sizeof(a->message))
		memcpy(a->message, a->event.message.data, a->event.message.size);
}

static void keep_answer(struct world *w, struct call_id call, struct stream_id stream,
			const struct reply *r)
{
	struct answer *a = &w->answers[w->answer_count++];
	struct bytes address = r->master_address;

	assert_true(w->answer_count < ANSWERS_MAX);
	*a = (struct answer){.call = call, .stream = stream, .reply = *r};
	if (r->kind == MESSAGE_OPEN && r->error == ERROR_OK) {
		memcpy(a->handle, r->open.handle.data, r->open.handle.size);
		a->reply.open.handle.data = a->handle;
	}
	assert_true(r->cell_id.size <= sizeof(a->cell_id));
	if (r->cell_id.size > 0)
		memcpy(a->cell_id, r->cell_id.data, r->cell_id.size);
	a->reply.cell_id.data = a->cell_id;
	if (r->kind == MESSAGE_ACQUIRE && r->error == ERROR_OK && r->acquire.grant.present)
		memcpy(a->sequencer, r->acquire.grant.sequencer.data,
		       r->acquire.grant.sequencer.size);
	if (r->kind == MESSAGE_MULTI && r->error == ERROR_OK) {
		for (uint32_t i = 0; i < r->multi.grant_count && i < GRANTS_KEPT; i++)
			a->grants[i] = r->multi.grants[i];
	}
	if (r->kind == MESSAGE_LIST_LOCKS && r->error == ERROR_OK && r->list_locks.count > 0) {
		a->lock = r->list_locks.locks[0];
		a->reply.list_locks.locks = &a->lock;
	}
	if (r->kind == MESSAGE_LIST_SESSIONS && r->error == ERROR_OK) {
		for (uint32_t i = 0; i < r->list_sessions.count && i < SESSIONS_KEPT; i++)
			a->sessions[i] = r->list_sessions.sessions[i];
		a->reply.list_sessions.sessions = a->sessions;
	}
	if (r->kind == MESSAGE_WATCH)
		keep_event(a, r->watch.events, r->watch.event_count);
	if (r->kind == MESSAGE_KEEP_ALIVE)
		keep_event(a, r->keep_alive.events, r->keep_alive.event_count);
	if (r->kind == MESSAGE_KEEP_ALIVE && r->keep_alive.invalidation_count > 0) {
		a->invalidation = r->keep_alive.invalidations[r->keep_alive.invalidation_count - 1];
		if (a->invalidation.path.size > 0 && a->invalidation.path.size < sizeof(a->invalid))
			memcpy(a->invalid, a->invalidation.path.data, a->invalidation.path.size);
	}
	if (r->kind == MESSAGE_FIND_MASTER && r->error == ERROR_OK)
		address = r->find_master.address;
	assert_true(address.size < sizeof(a->master));
	if (address.size > 0)
		memcpy(a->master, address.data, address.size);
	if (r->message.size > 0 && r->message.size < sizeof(a->message))
		memcpy(a->message, r->message.data, r->message.size);
}

void world_collect(struct world *w)
{
	const struct master_output *out = master_output(w->master);

	if (w->on_output != NULL)
		w->on_output(w->context, out);
	for (uint32_t i = 0; i < out->reply_count; i++)
		keep_answer(w, out->replies[i].call, (struct stream_id){0}, &out->replies[i].reply);
	for (uint32_t i = 0; i < out->push_count; i++)
		keep_answer(w, (struct call_id){0}, out->pushes[i].stream, &out->pushes[i].reply);
	for (uint32_t i = 0; i < out->proposal_count; i++) {
		struct buffer *b = &w->log[(w->log_first + w->log_count) % LOG_MAX];

		assert_true(w->log_count < LOG_MAX);
		w->log_count++;
		buffer_init(b, VALUE_MAX_BYTES);
		assert_int_equal(codec_encode_entry(&out->proposals[i], b), ERROR_OK);
	}
	for (uint32_t i = 0; i < out->audit_record_count && w->on_deed != NULL; i++)
		w->on_deed(w->context, &out->audit_records[i]);
	master_output_done(w->master);
	if (!w->unchecked)
		assert_null(master_invariants(w->master));
}

/* Copies the paths, since those of deleted nodes do not outlive the entry. */
static void paths_foresee(const struct cell *c, const struct entry *e, struct arena *arena,
			  struct changed_paths *ret_paths)
{
	cell_changed_paths(c, e, ret_paths);
	for (uint32_t i = 0; i < ret_paths->count; i++) {
		struct bytes *path = &ret_paths->paths[i].path;
		uint8_t *copy = arena_alloc(arena, path->size + 1);

		assert_non_null(copy);
		if (path->size > 0)
			memcpy(copy, path->data, path->size);
		path->data = copy;
	}
}

static void assert_foreseen(const struct changed_paths *paths, struct bytes path,
			    enum path_change change)
{
	for (uint32_t i = 0; i < paths->count; i++) {
		if (paths->paths[i].change == change && bytes_equal(paths->paths[i].path, path))
			return;
	}
	fail_msg("an entry changes %.*s, and does not invalidate its cached copies", (int)path.size,
		 (const char *)path.data);
}

/* Checks that the master could invalidate all that the entry has changed. No znode is cached. */
static void assert_effects_foreseen(const struct changed_paths *paths, const struct outcome *o)
{
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];

		if (f->root != 0)
			continue;
		if (f->kind == EFFECT_NODE_CHANGED) {
			assert_foreseen(paths, f->path, PATH_CHANGED);
		} else if (f->kind == EFFECT_NODE_DELETED) {
			assert_foreseen(paths, f->path, PATH_DELETED);
			assert_foreseen(paths, path_directory(f->path), PATH_CHANGED);
		} else if (f->kind == EFFECT_NODE_CREATED) {
			if (!path_may_be_numbered(f->path))
				assert_foreseen(paths, f->path, PATH_CREATED);
			assert_foreseen(paths, path_directory(f->path), PATH_GETS_CHILD);
		}
	}
}

struct result world_apply_next(struct world *w)
{
	struct changed_paths paths;
	struct buffer *b = &w->log[w->log_first];
	struct arena arena;
	struct outcome o;
	struct entry e;

	assert_true(w->log_count > 0);
	w->log_first = (w->log_first + 1) % LOG_MAX;
	w->log_count--;
	arena_init(&arena, (size_t)16 << 20);
	assert_int_equal(codec_decode_entry(buffer_view(b), &arena, &e), ERROR_OK);
	paths_foresee(w->cell, &e, &arena, &paths);
	cell_apply(w->cell, &e, &o);
	assert_effects_foreseen(&paths, &o);
	master_applied(w->master, &w->at, &e, &o);
	arena_release(&arena);
	buffer_release(b);
	world_collect(w);
	return o.result;
}

void world_refuse_next(struct world *w, enum error error)
{
	struct buffer *b = &w->log[w->log_first];
	struct arena arena;
	struct entry e;

	assert_true(w->log_count > 0);
	w->log_first = (w->log_first + 1) % LOG_MAX;
	w->log_count--;
	arena_init(&arena, (size_t)16 << 20);
	assert_int_equal(codec_decode_entry(buffer_view(b), &arena, &e), ERROR_OK);
	master_proposal_refused(w->master, &w->at, &e, error);
	arena_release(&arena);
	buffer_release(b);
	world_collect(w);
}

void world_lose_log(struct world *w)
{
	for (; w->log_count > 0; w->log_count--) {
		buffer_release(&w->log[w->log_first]);
		w->log_first = (w->log_first + 1) % LOG_MAX;
	}
}

void world_take(struct world *w)
{
	world_collect(w);
	while (!w->hold && w->log_count > 0)
		world_apply_next(w);
}

void world_begin(struct world *w)
{
	struct entry e = {.kind = ENTRY_EPOCH};
	struct outcome o;

	e.epoch.master.n = 1;
	e.epoch.ballot.round = ++w->epoch_round;
	e.epoch.ballot.replica.n = 1;
	while (w->log_count > 0)
		world_apply_next(w);
	cell_apply(w->cell, &e, &o);
	w->at.lease_until_ns = INT64_MAX;
	master_begin(w->master, &w->at);
	world_take(w);
}

void world_new_with(struct world *w, struct master_access access, uint32_t stretch_sessions)
{
	static const uint8_t name[] = "local";
	struct cell_genesis g = {.cell_id_high = 1,
				 .cell_id_low = 2,
				 .name = {name, 5},
				 .format = CELL_FORMAT};
	struct master_config c = {
		.self = {1},
		.access = access,
		.audit = true,
		.started_ns = 1000 * NS_PER_S,
		.stretch_sessions = stretch_sessions,
		.server_count = 2,
	};

	memset(w, 0, sizeof(*w));
	c.servers[0] = (struct master_server){{1}, bytes_of_text("127.0.0.1:7401")};
	c.servers[1] = (struct master_server){{2}, bytes_of_text("127.0.0.1:7402")};
	memset(g.handle_key, 7, sizeof(g.handle_key));
	w->cell = cell_new(&g);
	w->master = master_new(&c, w->cell);
	w->at.now_ns = 1000 * NS_PER_S;
	w->next_call = 1;
}

void world_new_stretching(struct world *w, uint32_t stretch_sessions)
{
	world_new_with(w, (struct master_access){.open = true}, stretch_sessions);
}

void world_new(struct world *w)
{
	world_new_stretching(w, 0);
}

void world_free(struct world *w)
{
	world_lose_log(w);
	master_free(w->master);
	cell_free(w->cell);
}

void world_pass(struct world *w, int64_t ns)
{
	w->at.now_ns += ns;
	master_tick(w->master, &w->at);
	world_take(w);
}

struct call_id world_send(struct world *w, uint64_t stream, struct request *r)
{
	struct call_id call = {w->next_call++};

	master_request(w->master, &w->at, call, (struct stream_id){stream}, r);
	world_take(w);
	return call;
}

struct answer *world_answer(struct world *w, struct call_id call)
{
	struct answer *found = NULL;

	for (uint32_t i = 0; i < w->answer_count; i++) {
		if (w->answers[i].call.n != call.n || call.n == 0)
			continue;
		assert_null(found);
		found = &w->answers[i];
	}
	return found;
}

struct answer *world_push(struct world *w, uint64_t stream, enum message_kind kind)
{
	for (uint32_t i = w->answer_count; i > 0; i--) {
		struct answer *a = &w->answers[i - 1];

		if (a->call.n == 0 && a->stream.n == stream && a->reply.kind == kind)
			return a;
	}
	return NULL;
}

struct reply *world_call(struct world *w, uint64_t stream, struct request *r)
{
	struct answer *a = world_answer(w, world_send(w, stream, r));

	assert_non_null(a);
	return &a->reply;
}

struct session_id world_session(struct world *w, uint64_t stream)
{
	struct request r = {.kind = MESSAGE_CREATE_SESSION};
	struct reply *a = world_call(w, stream, &r);

	assert_int_equal(a->error, ERROR_OK);
	return a->create_session.session;
}

struct bytes world_open(struct world *w, struct session_id s, const char *path, uint64_t number)
{
	struct request r = {
		.kind = MESSAGE_OPEN,
		.session = s,
		.open =
			{
				.path = bytes_of_text(path),
				.handle_number = {number},
				.read = true,
				.write = true,
				.create = WIRE_CREATE_MAY,
			},
	};
	struct reply *a = world_call(w, 0, &r);

	assert_int_equal(a->error, ERROR_OK);
	return a->open.handle;
}

struct call_id world_acquire(struct world *w, uint64_t stream, struct session_id s,
			     struct bytes handle, uint64_t number)
{
	struct request r = {
		.kind = MESSAGE_ACQUIRE,
		.session = s,
		.handle = handle,
		.number = number,
		.lowest_unanswered = number,
		.acquire = {.mode = WIRE_LOCK_EXCLUSIVE, .lock_delay_ns = -1},
	};

	return world_send(w, stream, &r);
}

void world_fail_over(struct world *w)
{
	master_end(w->master, &w->at);
	world_take(w);
	world_begin(w);
}

struct call_id world_keep_alive(struct world *w, uint64_t stream, struct session_id s)
{
	struct request r = {.kind = MESSAGE_KEEP_ALIVE, .session = s};

	return world_send(w, stream, &r);
}

void world_client_act(struct world *w, struct world_client *c)
{
	struct answer *a;

	while ((a = world_answer(w, c->held)) != NULL || c->held.n == 0) {
		assert_true(a == NULL || a->reply.error == ERROR_OK ||
			    a->reply.error == ERROR_NOT_MASTER);
		c->answers += a != NULL && a->reply.error == ERROR_OK ? 1 : 0;
		if (w->answer_count > ANSWERS_MAX / 2)
			w->answer_count = 0;
		c->held = world_keep_alive(w, c->stream, c->session);
	}
}

void world_pass_with(struct world *w, struct world_client *c, int64_t ns)
{
	for (int64_t step = 100 * NS_PER_MS; ns > 0; ns -= step) {
		world_pass(w, step);
		world_client_act(w, c);
	}
}
