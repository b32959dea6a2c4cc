/* What the files of guest.c share. What fails ends the program, with words. */
#ifndef GUEST_H
#define GUEST_H

#include <chubby.h>
#include <stdint.h>
#include <stdio.h>

/* A session is renewed when a third of its lease is left. A stall must be shorter than that. */
#define LEASE_MS 9000

int complain(const char *what, const struct chubby_error *e);
struct chubby *connected(chubby_session_callback *on_session, void *context);
struct chubby_lock *locked(struct chubby *cell, const char *path);
struct chubby_handle *opened(struct chubby *cell, const char *path);
int64_t now_ms(void);
/* Returns when so many wait for the lock of the node. */
void until_waiting(struct chubby_handle *h, uint32_t count);

/* guest_ends.c */
int guest_ends(const char *how);
int guest_leaves(const char *how);
/* guest_locks.c */
int guest_cancels(const char *how);
int guest_twice(const char *how);
int guest_removes(const char *how);
/* guest_system.c */
int guest_starts(const char *how);
int guest_realtime(const char *how);
int guest_openssl(const char *how);
int guest_handler(const char *how);

#endif
