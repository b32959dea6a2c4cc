/* See lock_scene.h. */
#include "lock_scene.h"

#include <stdlib.h>

struct world *scene_new(void)
{
	struct world *w = mem_zalloc(sizeof(*w));

	access_world(w);
	make_node(w, PATH, "");
	return w;
}

void scene_free(struct world *w)
{
	assert_null(cell_invariants(w->cell));
	world_free(w);
	free(w);
}

struct client client_new(struct world *w, const char *principal)
{
	return (struct client){principal, session_of(w, principal), 0};
}

struct reply *take(struct world *w, struct client *c, const char *path, bool careful)
{
	struct request r = {.kind = MESSAGE_ACQUIRE,
			    .session = c->session,
			    .acquire = {.mode = WIRE_LOCK_EXCLUSIVE, .refuse_deadlock = careful}};

	r.handle = open_as(w, c->principal, c->session, path, ++c->number, HANDLE_WRITE,
			   WIRE_CREATE_NEVER)
			   ->open.handle;
	return ask(w, c->principal, &r);
}

void hold_and_leave(struct world *w, const char *path)
{
	struct client c = client_new(w, ADMINISTRATOR);

	assert_true(take(w, &c, path, false)->acquire.grant.present);
	ask(w, c.principal, &(struct request){.kind = MESSAGE_END_SESSION, .session = c.session});
}

const struct reply *peek(struct world *w, const char *principal, struct request *r)
{
	r->principal = bytes_of_text(principal);
	world_collect(w);
	w->answer_count = 0;
	master_request(w->master, &w->at, (struct call_id){w->next_call++}, (struct stream_id){0},
		       r);
	assert_int_equal(master_output(w->master)->reply_count, 1);
	return &master_output(w->master)->replies[0].reply;
}
