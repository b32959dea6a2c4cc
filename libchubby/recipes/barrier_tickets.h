/*
 * Tickets let a named participant of a barrier learn that an opening counted it while it was down.
 *
 * T1  A participant creates the persistent ticket of its name before it arrives, or takes over the
 *     one that exists. The name of its waiter file refers to the ticket's instance.
 * T2  An opening records an admission for each ticket that it counts, in the same transaction.
 * T3  A participant whose ticket is admitted passes, and no later opening counts its files.
 * T4  A participant deletes its ticket before it passes, so that it waits again in the next round.
 * T5  An admission is kept while its ticket or a waiter file that refers to it exists.
 *
 * test/model/barrier.c checks these rules. A run that was never resumed must not let a participant
 * of a later run pass alone. A participant therefore replaces an admitted ticket that no waiter
 * file refers to, unless it has asked to resume. Every admission expires after ADMISSION_MS.
 */
#ifndef CHUBBY_RECIPES_BARRIER_TICKETS_H
#define CHUBBY_RECIPES_BARRIER_TICKETS_H

#include "recipes/recipe.h"

#define ADMISSION_MS (UINT64_C(10) * 60 * 1000)
/* The number of admissions that fit into one file. Beyond that, the oldest are forgotten. */
#define ADMISSIONS_MAX ((size_t)3 * CHUBBY_BARRIER_MAX_COUNT)

struct ticket {
	char *path;                    /* owned */
	uint64_t instance, generation; /* 0: the participant has no ticket */
	uint64_t taken_ms;             /* by the cell's clock, like all times here */
	bool is_new;
};

struct admission {
	uint64_t ticket;
	uint64_t after, until; /* the group, as in struct chubby_party */
	uint64_t opened_ms;
};

/* The contents of the file "admitted-N". */
struct admissions {
	char *path;            /* owned */
	struct admission *all; /* owned; the oldest is first */
	size_t count;
	bool exists;
};

char *ticket_path(const char *directory, uint32_t count, const char *name);
/* Creates the ticket or takes it over. In a full cell, this succeeds without a ticket. */
CHUBBY_MUST_USE enum chubby_code ticket_take(struct ticket *t, struct attempt *a, const char *name);
/* Deletes the ticket, unless a participant with the same name has done so. */
CHUBBY_MUST_USE enum chubby_code ticket_delete(struct ticket *t, struct attempt *a);
/* Tries to delete the ticket of a participant that withdrew, if no other file can refer to it. */
void ticket_withdraw(const struct ticket *t, struct attempt *a);
/* Returns the instance of the ticket that the name of a waiter file refers to, or 0. */
uint64_t ticket_of_waiter(const char *name);
/* Tells whether a waiter file in `dir` refers to the ticket with this instance. */
bool ticket_has_waiter(const struct chubby_dir *dir, uint64_t ticket);
/* Tries to delete old tickets in `dir` that have neither a waiter nor an admission. */
void tickets_sweep(const struct admissions *admissions, struct attempt *a, uint32_t count,
		   const struct chubby_dir *dir, uint64_t now_ms);

CHUBBY_MUST_USE enum chubby_code admissions_read(struct admissions *list, struct attempt *a);
/* Returns NULL if the ticket is not admitted. */
const struct admission *admissions_find(const struct admissions *list, uint64_t ticket);
/* Ignores the ticket 0, and one that is admitted already. */
void admissions_add(struct admissions *list, struct admission admission);
/* Forgets the admissions that no file in `dir` needs. */
void admissions_trim(struct admissions *list, const struct chubby_dir *dir, uint64_t now_ms);
/* Returns the text of the file, which the caller frees. */
char *admissions_format(const struct admissions *list);

#endif
