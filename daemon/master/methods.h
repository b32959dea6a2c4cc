/*
 * methods: what the master knows of each method, as one row of the table in methods.c.
 *
 * The method's name, its path and the fields of its messages are in libchubby/wire/.
 * proto/chubby/v1/README.md shows who may call it.
 */
#ifndef CHUBBY_MASTER_METHODS_H
#define CHUBBY_MASTER_METHODS_H

#include "master/master.h"

#define AUDIT_DETAIL_BYTES 1024

struct inbound;
struct open_call;

struct method {
	/* Handles a request that has passed the checks below. NULL: UNIMPLEMENTED. */
	void (*serve)(struct master *m, struct inbound *in);
	enum request_layer layer; /* layer that answers it */

	enum role role;         /* role that its caller needs, whatever node it is about */
	bool in_session;        /* names a session, which must belong to the caller */
	bool may_be_in_session; /* may name one */
	/* Uses for which its handle must have been opened: enum handle_use, or-ed. */
	uint32_t uses;
	/* Releases something: allowed even if the handle's right was taken away since. */
	bool gives_back;
	/* Its handler delivers the events that must come before its answer: see guests/. */
	bool is_of_gateways;
	const char *also; /* further checks, for the README */

	enum entry_kind entry; /* of a numbered request, under which the cell stores its result */
	/* Fills in what `reply` needs of a repeated request. False: it has answered the call. */
	bool (*repeat)(struct master *m, struct inbound *in, struct open_call *c);
	/* Answers a call whose entry was applied, now or long ago. NULL: with the plain result. */
	void (*reply)(struct master *m, const struct moment *at, const struct open_call *c,
		      const struct result *r);

	bool is_audited; /* also if it succeeds; a refusal for want of a right always is */
	/* Writes further words for the audit record. NULL: the method's name says everything. */
	void (*detail)(const struct request *r, char text[AUDIT_DETAIL_BYTES]);
};

/* Returns an empty row for a kind that no client sends. */
const struct method *method_of(enum message_kind kind);

#endif
