/*
 * race: decides when a silent connection is raced against a new one to the same address, and which
 * of the two wins (docs/design.md, "Silent connections").
 *
 * Silence may mean a network outage, a slow replica, or a firewall that has forgotten the
 * connection. Only the last needs a new connection, and in the other cases the handshakes of a
 * fleet would outlast its leases. So the calls stay on the old connection, the incumbent. The
 * challenger carries no calls, and replaces the incumbent only if the server answers it first.
 *
 * This layer is pure. Its host, which is transport/racing.c or the simulator, supplies the time and
 * the facts about its connections, and opens and closes them.
 */
#ifndef CHUBBY_RACE_RACE_H
#define CHUBBY_RACE_RACE_H

#include "wire/reconnect.h"

/* Once the network works again, both ends of the incumbent retransmit within this time, if their
 * kernels cap the backoff. */
#define RACE_HEAD_START_NS (1250 * NS_PER_MS)

/* The state of a connection as an incumbent. It is zero at first, and the host may read it. */
struct race {
	bool was_stalled; /* TCP had not delivered its data when it was last raced */
	bool is_silent;   /* it is established, but has left a call unanswered */
};

/* What the host knows about a connection. A time of 0 means that this has not happened yet. */
struct race_facts {
	struct reconnect_pace pace; /* of its latest user */
	enum contact contact;
	bool has_link;           /* a session uses it; otherwise it carries only questions */
	bool has_unacknowledged; /* TCP has not delivered all of its data */
	int64_t created_ns;
	int64_t reached_ns;    /* when TCP connected, if the handshake has yet to begin */
	int64_t connected_ns;  /* when the handshake began; later, when the first bytes arrived */
	int64_t heard_ns;      /* when bytes last arrived */
	int64_t sent_ns;       /* when it first sent bytes after that */
	int64_t kept_until_ns; /* it is a standby connection until then */
};

/* The connections that the beginning of a race concerns. */
struct race_field {
	const struct race_facts *incumbent;
	const struct race_facts *challenger; /* NULL: it has none */
	/* A challenger of another connection without a link, which has not begun its handshake;
	 * NULL: there is none. */
	const struct race_facts *rival;
};

/* The host performs these in this order. */
struct race_actions {
	bool is_racing; /* the incumbent adopts the caller's pace */
	bool closes_challenger, closes_rival, opens_challenger;
};

/* Notes that a call on the connection has had no answer in time. */
void race_doubt(struct race *r);
/* Starts or continues the race of an established connection, for a user with this pace. */
struct race_actions race_begin(struct race *r, const struct race_field *field,
			       const struct reconnect_pace *pace, int64_t now_ns);
/* Ends the race if a silent connection of a large cell has delivered its data at last, and returns
 * whether it has. The host then closes the challenger. */
bool race_call_off(struct race *r, const struct race_facts *incumbent);
/* Notes that bytes have arrived on the connection. The host closes its challenger. */
void race_heard(struct race *r);

/* Returns when a challenger that TCP has connected may begin its handshake. */
int64_t race_handshake_at(const struct race *r, const struct race_facts *incumbent,
			  const struct race_facts *challenger);
/* Whether a handshake has used up its share of the lease. */
bool race_handshake_is_overdue(const struct race_facts *c, int64_t now_ns);
/* Whether a challenger that the server has answered replaces its incumbent, on which bytes last
 * moved at `progress_ns`. If not, the host closes the challenger. */
bool race_is_won(const struct race_facts *challenger, int64_t progress_ns);
/* Whether another connection is given up together with an incumbent that has lost. */
bool race_retires(const struct race_facts *lost, const struct race_facts *other);

#endif
