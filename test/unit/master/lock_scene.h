/* A cell with the file PATH, and clients with names that take locks in it. */
#ifndef CHUBBY_TEST_LOCK_SCENE_H
#define CHUBBY_TEST_LOCK_SCENE_H

#include "access_world.h"

#define PATH "/ls/local/l"
#define USER "spiffe://local/client/user"

struct client {
	const char *principal;
	struct session_id session;
	uint64_t number;
};

struct world *scene_new(void);
/* Checks the invariants of the cell first. */
void scene_free(struct world *w);
struct client client_new(struct world *w, const char *principal);
/* Asks for the lock with a new handle. */
struct reply *take(struct world *w, struct client *c, const char *path, bool careful);
void hold_and_leave(struct world *w, const char *path);
/* Sends a request whose answer comes at once. The answer stays whole until world_collect(). */
const struct reply *peek(struct world *w, const char *principal, struct request *r);

#endif
