/*
 * racing: hosts the client's race (libchubby/race) for the pipes of links, as transport/racing.c
 * does for real connections. Questions have no connections here, so they are not raced.
 */
#ifndef CHUBBY_TEST_SIM_RACING_H
#define CHUBBY_TEST_SIM_RACING_H

#include "full.h"

/* Performs SESSION_RACE. */
void sim_race_begin(struct world *w, struct sim_app *a, uint64_t link);
/* Handles EVENT_RACE. */
void sim_race_step(struct world *w, struct sim_app *a, const struct sim_event *e);
/* Call these when the app sends and receives on the link. */
void sim_race_sent(struct world *w, struct sim_app *a, uint64_t link);
void sim_race_heard(struct world *w, struct sim_app *a, uint64_t link);

#endif
