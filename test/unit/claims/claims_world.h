/* A master with claims, and requests about one lock, for the tests in this directory. */
#ifndef CHUBBY_TEST_CLAIMS_WORLD_H
#define CHUBBY_TEST_CLAIMS_WORLD_H

#include "access_world.h"
#include "master/claims/claims.h"

#define PATH "/ls/local/lock"
#define USER "spiffe://local/client/user"
#define OTHER "spiffe://local/client/other"
#define LIFE_NS (30 * NS_PER_S)
#define STEP_NS (10 * NS_PER_MS)

int set_up(void **state);
int tear_down(void **state);
struct request request_of(enum message_kind kind, const char *id);
struct call_id start(struct world *w, enum message_kind kind, const char *id);
const struct reply *expect(struct world *w, struct call_id call, enum error error);
const struct reply *done(struct world *w, enum message_kind kind, const char *id);
void run_for(struct world *w, int64_t ns);

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

#endif
