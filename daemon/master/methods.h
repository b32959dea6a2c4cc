/* methods: one table of what each method needs (proto/chubby/v1/README.md shows the result). */
#ifndef CHUBBY_MASTER_METHODS_H
#define CHUBBY_MASTER_METHODS_H

#include "master/master.h"

struct method {
	const char *name;         /* NULL: there is no such method */
	enum request_layer layer; /* layer that answers it */
	enum role role;           /* role that its caller needs, whatever node it is about */
	bool in_session;          /* names a session, which must belong to the caller */
	bool may_be_in_session;   /* may name one */
	/* Uses for which its handle must have been opened: enum handle_use, or-ed. */
	uint32_t uses;
	/* Releases something: allowed even if the handle's right was taken away since. */
	bool gives_back;
	const char *also; /* further checks, for that table */
};

/* Returns what a kind of request needs; NULL for one that no client sends. */
const struct method *method_of(enum message_kind kind);
/* Returns methods without a kind of their own, with their service: from 0, up to NULL. */
const struct method *method_other(uint32_t index);

#endif
