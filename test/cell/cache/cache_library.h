/*
 * cache_library: what the parts of the test program for the library's cache share.
 *
 * The program is linked with the library's parts, so that it can count the messages that are sent.
 * On a busy machine a cache lease may run out at any moment. So a test repeats a read until the
 * cache has answered it, and judges that answer.
 */
#ifndef CHUBBY_TEST_CACHE_LIBRARY_H
#define CHUBBY_TEST_CACHE_LIBRARY_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "want.h"

#define ROOT "/ls/local/"

#define STATISTIC(cell, which) chubby_cache_statistic(cell, CHUBBY_CACHE_##which)
/* Repeats the next statement until the cache has answered it. */
#define UNTIL_HIT(cell)                                                                            \
	for (const uint64_t before = STATISTIC(cell, HITS); STATISTIC(cell, HITS) == before;)

/* Counts what all connections have sent. Requests are all messages but KeepAlives. */
struct sent {
	atomic_uint requests, opens, closes, for_copies, for_leases;
};
extern struct sent sent;
/* While this is set, its cache hears of an invalidation between the pages of each listing. */
extern _Atomic(struct chubby *) disturbed;

/* Connects with settings: a name and a value in turn, and NULL. */
struct chubby *connected(const char *name, ...);
struct chubby_handle *opened(struct chubby *cell, const char *path, int flags);
/* These change the cell, and close their handles. */
void put(struct chubby *cell, const char *path, const char *text);
void make_directory(struct chubby *cell, const char *path);
void delete_node(struct chubby *cell, const char *path);
/* Read a file, and return whether it has this text. */
bool reads(struct chubby *cell, const char *path, const char *text);
bool got(struct chubby_handle *h, const char *text);
/* Read a file, and return the code alone. */
enum chubby_code read_code(struct chubby *cell, const char *path);
enum chubby_code get_code(struct chubby_handle *h);
/* Opens, reads and closes the file until that sends nothing. Then a spare handle is left. */
void reopen_until_silent(struct chubby *cell, const char *path, const char *text);

/* The modes of the program. */
void run_files(void); /* cache_library_kinds.c */
void run_names(void);
void run_refusals(void);
void run_named(void);
void run_rights(void);
void run_rarely(void);
void run_limit(void);
void run_handles(void); /* cache_library_life.c */
void run_rests(void);
void run_silent(void);
void run_threads(void);
void run_disconnect(void);
void run_cancelled(void);

#endif
