/* See lines_world.h. */
#include "lines_world.h"

#include <stdio.h>
#include <stdlib.h>

#define WAITERS_MAX 1024

struct waiters {
	uint32_t count;
	struct waiter all[WAITERS_MAX];
};

static void note(struct waiter *waiter, const struct reply *r)
{
	assert_false(waiter->is_answered);
	waiter->is_answered = true;
	waiter->error = r->error;
	if (r->error != ERROR_OK)
		return;
	waiter->offer = r->offer;
	for (uint32_t i = 0; i < r->offer.litter_count; i++) {
		const size_t used = strlen(waiter->litter);

		snprintf(waiter->litter + used, sizeof(waiter->litter) - used, "%.*s ",
			 (int)r->offer.litter[i].size, (const char *)r->offer.litter[i].data);
	}
}

static void on_output(void *context, const struct master_output *out)
{
	struct waiters *k = context;

	for (uint32_t i = 0; i < out->reply_count; i++) {
		for (uint32_t j = 0; j < k->count; j++) {
			if (k->all[j].call.n == out->replies[i].call.n)
				note(&k->all[j], &out->replies[i].reply);
		}
	}
}

int lines_setup(void **state)
{
	struct world *w = scene_new();

	w->at.wall_unix_ms = INT64_C(1800000000000);
	w->context = mem_zalloc(sizeof(struct waiters));
	w->on_output = on_output;
	make_node(w, SEMAPHORE, NULL);
	make_node(w, SEMAPHORE "/slots", "1");
	make_node(w, QUEUE, NULL);
	make_node(w, QUEUE "/batch-00000000000000000001", NULL);
	pass_ms(w, LINE_GATHER_NS / MS);
	*state = w;
	return 0;
}

int lines_teardown(void **state)
{
	struct world *w = *state;

	free(w->context);
	scene_free(w);
	return 0;
}

void pass_ms(struct world *w, int64_t ms)
{
	int ticks = 0;

	w->at.wall_unix_ms += ms;
	w->at.now_ns += ms * MS;
	do {
		assert_true(++ticks < 100);
		w->answer_count = 0;
		world_pass(w, 0);
	} while (master_next_tick(w->master, &w->at) <= w->at.now_ns);
}

struct request offer_request_for(struct world *w, const char *path)
{
	return (struct request){.kind = MESSAGE_OFFER,
				.principal = bytes_of_text(USER),
				.session = session_of(w, USER),
				.offer = {.path = bytes_of_text(path),
					  .slots = strcmp(path, SEMAPHORE) == 0,
					  .wait_ns = 10 * NS_PER_S}};
}

struct waiter *join_with(struct world *w, struct request r)
{
	struct waiters *k = w->context;
	struct waiter *waiter = &k->all[k->count++];

	assert_true(k->count < WAITERS_MAX);
	*waiter = (struct waiter){.session = r.session, .call = {w->next_call}, .stream = k->count};
	(void)world_send(w, waiter->stream, &r);
	pass_ms(w, 0);
	pass_ms(w, 1);
	return waiter;
}

struct waiter *join(struct world *w, const char *path)
{
	return join_with(w, offer_request_for(w, path));
}

struct waiter *try_once(struct world *w, const char *path)
{
	struct request r = offer_request_for(w, path);

	r.offer.wait_ns = 0;
	return join_with(w, r);
}

int64_t offered(const struct waiter *waiter)
{
	assert_int_equal(waiter->error, ERROR_OK);
	return waiter->is_answered ? (int64_t)waiter->offer.number : HELD;
}

struct session_id hold(struct world *w, const char *path)
{
	struct client c = client_new(w, ADMINISTRATOR);

	if (cell_node_at(w->cell, bytes_of_text(path + strlen("/ls/local"))) == NULL &&
	    strcmp(path, "/ls/local") != 0)
		make_node(w, path, "");
	assert_true(take(w, &c, path, false)->acquire.grant.present);
	pass_ms(w, 1);
	return c.session;
}

void leave(struct world *w, struct session_id session)
{
	struct request r = {.kind = MESSAGE_END_SESSION, .session = session};

	r.principal = cell_session(w->cell, session)->principal;
	assert_int_equal(world_call(w, 0, &r)->error, ERROR_OK);
	pass_ms(w, 0);
}

void remove_node(struct world *w, const char *path)
{
	struct request r = {.kind = MESSAGE_DELETE, .session = session_of(w, ADMINISTRATOR)};

	r.handle = open_as(w, ADMINISTRATOR, r.session, path, 1, HANDLE_WRITE, WIRE_CREATE_NEVER)
			   ->open.handle;
	assert_int_equal(ask(w, ADMINISTRATOR, &r)->error, ERROR_OK);
	pass_ms(w, 0);
}
