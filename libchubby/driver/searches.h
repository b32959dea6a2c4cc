/*
 * searches: assigns the sessions of a process to shared searches (session/shared_search.h).
 * Sessions share one if they have the same servers and the same TLS files. The caller has the turn.
 */
#ifndef CHUBBY_DRIVER_SEARCHES_H
#define CHUBBY_DRIVER_SEARCHES_H

#include <stdint.h>

struct chubby;
struct search_entry;

/* Moves the session to the search for `key`. The table is NULL while it is empty. */
void searches_join(struct search_entry **table, struct chubby *cell, uint64_t key);
void searches_leave(struct search_entry **table, struct chubby *cell);

#endif
