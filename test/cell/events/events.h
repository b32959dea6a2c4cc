/*
 * events: what the parts of the test program for events share.
 *
 * No answer overtakes the events of the changes before it. So after settle() the events of all
 * earlier changes are in the library, and a test can count them without waiting.
 */
#ifndef CHUBBY_TEST_EVENTS_H
#define CHUBBY_TEST_EVENTS_H

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "waiter.h"
#include "want.h"

#define ROOT "/ls/local/"
/* Longest wait for something that must happen. */
#define PATIENCE_MS 60000

/* Takes the next event, which must be of this kind and name, and returns its revision. */
#define WANT_EVENT(h, kind, name) want_event(__FILE__, __LINE__, h, CHUBBY_EVENT_##kind, name)
#define WANT_NO_EVENT(h) WANT_CODE(event_skip(h, 0), CHUBBY_DEADLINE_EXCEEDED)

uint64_t want_event(const char *file, int line, struct chubby_handle *h,
		    enum chubby_event_kind kind, const char *name);
/* Takes the next event and frees it. */
enum chubby_code event_skip(struct chubby_handle *h, int64_t wait_ms);

struct chubby *connected(void);
/* Open a node for reading and writing, and make it if there is none. */
struct chubby_handle *file_at(struct chubby *cell, const char *path);
struct chubby_handle *directory_at(struct chubby *cell, const char *path);
/* Options for a lock that is free at once after it was revoked. */
extern const struct chubby_acquire_options no_delay;
/* Writes the file, and returns the revision of that. */
uint64_t written(struct chubby_handle *h);
void settle(struct chubby *cell);
uint64_t present_revision(struct chubby *cell);
void await(sem_t *s);

/* A callback that notes its events. While `blocks` is set, it waits for `go_on` after each. */
#define HEARD_MAX 16384
struct heard {
	atomic_bool blocks;
	sem_t entered, go_on; /* `entered` is posted for each event */
	atomic_int count, returned;
	struct chubby_event events[HEARD_MAX]; /* without their texts */
	char message[256];                     /* the latest one */
};
struct heard *heard_new(bool blocks);
void heard_note(void *context, struct chubby_handle *h, const struct chubby_event *event);
void heard_unblock(struct heard *heard);
/* Waits until the connection's callbacks have been told all changes so far. */
void callbacks_settle(struct chubby *cell);

/* The modes of the program. */
void run_kinds(void); /* events_kinds.c */
void run_lost(void);
void run_slow(void); /* events_slow.c */
void run_threads(void);
void run_ends(void); /* events_ends.c */
void run_feed(void); /* events_cell.c */
void run_failover(void);
void run_restart(void);
void run_restore(void);
void run_outage(void);
void run_names(void);
void run_rights(void);

#endif
