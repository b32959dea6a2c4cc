#include "claims_world.h"

#include <stdlib.h>

int set_up(void **state)
{
	struct world *w = *state = mem_zalloc(sizeof(*w));

	access_world(w);
	world_pass(w, 2 * MASTER_LEASE_DEFAULT_NS); /* The fixture's own sessions expire. */
	return 0;
}

int tear_down(void **state)
{
	struct world *w = *state;

	assert_null(cell_invariants(w->cell));
	world_free(w);
	free(w);
	return 0;
}

struct request request_of(enum message_kind kind, const char *id)
{
	return (struct request){.kind = kind,
				.principal = bytes_of_text(USER),
				.claim = {.path = bytes_of_text(PATH),
					  .id = bytes_of_text(id),
					  .life_ns = LIFE_NS,
					  .wait_ns = LIFE_NS}};
}

struct call_id start(struct world *w, enum message_kind kind, const char *id)
{
	struct request r = request_of(kind, id);

	return world_send(w, 1, &r);
}

const struct reply *expect(struct world *w, struct call_id call, enum error error)
{
	const struct answer *a = world_answer(w, call);

	assert_non_null(a);
	assert_int_equal(a->reply.error, error);
	return &a->reply;
}

const struct reply *done(struct world *w, enum message_kind kind, const char *id)
{
	return expect(w, start(w, kind, id), ERROR_OK);
}

/* Ticks only when the master asks for it, as a replica does. */
void run_for(struct world *w, int64_t ns)
{
	const int64_t end_ns = w->at.now_ns + ns;
	int64_t next_ns;

	while ((next_ns = master_next_tick(w->master, &w->at)) <= end_ns)
		world_pass(w, time_later(next_ns - w->at.now_ns, 0));
	w->at.now_ns = end_ns;
}
