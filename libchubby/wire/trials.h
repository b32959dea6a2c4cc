/*
 * trials: the rule for trying the servers of a cell, for sessions (session/find.c) and for the
 * operator's calls (admin/operator.c): which addresses may be tried, what a failed attempt means,
 * when waiting does not help, and which cause a person is given. It is pure.
 *
 * The order of the attempts is the caller's. A session asks several servers at once for the master.
 * The operator sends the request itself, so it asks one server after the other.
 */
#ifndef CHUBBY_WIRE_TRIALS_H
#define CHUBBY_WIRE_TRIALS_H

#include "wire/message.h"

#define TRIALS_SERVERS_MAX 32
#define TRIALS_TROUBLE_BYTES 384

/* What this process or its machine lacked to ask a server. Nothing is known of that server. */
enum shortage {
	SHORTAGE_NONE,
	SHORTAGE_DESCRIPTORS,
	SHORTAGE_SYSTEM_FILES,
	SHORTAGE_MEMORY,
	SHORTAGE_PORTS,
	SHORTAGE_THREADS,
};

/* Returns the shortage that an errno stands for in every system call, if any. */
enum shortage shortage_of(int error);
/* Returns the cause and what to do; NULL for SHORTAGE_NONE. */
const char *shortage_message(enum shortage s);

/* The latest attempt at one server. */
struct trial {
	bool answered; /* by the replica itself */
	/* The server could not prove its identity, or wants a certificate that this client does
	 * not have. */
	bool distrusted;
	enum shortage shortage; /* the caller sets it before trial_note() */
	int64_t shut_ns;        /* the time since which it hangs up on plain text; 0: it does not */
};

struct trials {
	struct trial of[TRIALS_SERVERS_MAX]; /* the servers that the user gave come first */
	/* "host:port: why" of the last server, and of the last master, that was not reached. */
	char trouble[TRIALS_TROUBLE_BYTES], master_trouble[TRIALS_TROUBLE_BYTES];
};

/* Whether the address may be tried. A server must not be able to name a socket on this machine. */
bool trial_allows(struct bytes address, bool is_given);
/* Notes the end of an attempt; `answered` and `error` are as in a TRANSPORT_ANSWER. */
void trial_note(struct trial *t, int64_t now_ns, bool answered, enum error error);
/* Writes "host:port: why", unless the reply has no message. */
void trial_describe(const char *address, const struct reply *why, char text[TRIALS_TROUBLE_BYTES]);
/* Whether the answer of a server rules out that it belongs to the cell with this id; then `text`
 * gets a sentence about it. A server that serves without telling its id is ruled out too. */
bool trial_is_other_cell(const char *address, const struct reply *r,
			 const uint8_t id[WIRE_CELL_ID_BYTES], char text[TRIALS_TROUBLE_BYTES]);
/* Whether no server accepts or shows a valid certificate. Then waiting does not help. */
bool trials_trust_nobody(const struct trials *t, uint32_t count);
/* Returns why one of the servers could not be asked, if that is so. */
enum shortage trials_shortage(const struct trials *t, uint32_t count);
/* Says which of the given servers answer, since that decides what a person should do. `first` is
 * the address of the first one. `cause` is empty, or a cause that the caller knows. */
void trials_explain(const struct trials *t, uint32_t given_count, const char *first,
		    const char *cause, char *text, size_t size_bytes);

#endif
