/*
 * The list that `chubby members` shows: the exact list, and the members that --keep-vanished keeps.
 *
 * Keeping begins when the exact list falls below half of its peak size in the last 15 seconds. It
 * covers the members that vanished in that window or vanish later, unless their name or value is
 * listed again. It ends when the exact list is back at the peak, or after `keep_ns`.
 *
 * The Go example resolver has the same rule. In addition, the tool briefly delays an update that
 * loses several members and over a quarter of the list. This code is pure.
 */
#ifndef CHUBBY_CLI_ROSTER_H
#define CHUBBY_CLI_ROSTER_H

#include <stdbool.h>
#include <stddef.h>

#include "base/time.h"

struct roster_list {
	struct roster_member {
		char *name, *value; /* owned */
		/* The other fields describe a vanished member. */
		int64_t vanished_ns;
		size_t count_before; /* the size of the last exact list that had it */
		bool is_replaced;
	} * items; /* owned */
	size_t count;
};

/* Set `keep_ns`, and zero the rest. */
struct roster {
	int64_t keep_ns;                 /* 0: the list is always exact */
	struct roster_list exact, shown; /* sorted by name */
	struct roster_list vanished;
	size_t peak;        /* 0 unless members are being kept */
	int64_t until_ns;   /* when the keeping ends */
	int64_t settled_ns; /* the caller shows no change before this time */
};

/* Appends copies of the strings. The result is valid until the next call. */
struct roster_member *roster_list_add(struct roster_list *l, const char *name, const char *value);
/*
 * Takes ownership of the contents of `exact`, which is sorted by name, or NULL if only time has
 * passed. Returns whether `shown` has changed.
 */
bool roster_update(struct roster *r, const struct roster_list *exact, int64_t now_ns);
void roster_release(struct roster *r);

#endif
