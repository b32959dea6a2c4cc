/*
 * cell_link: a session with a cell, for a command of chubbyd that drives the session core itself,
 * on one thread. It finds the cell as libchubby does, and owns the core and its transport.
 *
 *   s = cell_link_begin(l, 0);
 *   for (;;) {
 *           take session_actions(s), and give those for the transport to cell_link_carry_out()
 *           cell_link_next(l, session_next_tick(s));
 *   }
 */
#ifndef CHUBBY_GATEWAY_CELL_LINK_H
#define CHUBBY_GATEWAY_CELL_LINK_H

#include "session/session.h"

/* The lines of --help for the first three settings. */
#define CELL_LINK_HELP                                                                             \
	"  --servers LIST         replica addresses: HOST[:PORT],... ($CHUBBY_SERVERS)\n"          \
	"  --cell NAME            cell name; see chubby-cells(5) ($CHUBBY_CELL)\n"                 \
	"  --tls DIR              client certificate for the cell ($CHUBBY_TLS)\n"

/* All texts are copied. */
struct cell_link_settings {
	const char *servers, *cell, *tls; /* NULL: the environment and the table of cells decide */
	const char *command;              /* what `chubby sessions` shows */
	int64_t connect_ns;               /* a session that finds no master by then is CLOSED */
};

struct cell_link;

/* Reads the table of cells and the certificates, and asks nobody. *ret_trouble: a sentence that the
 * caller frees. */
MUST_USE enum error cell_link_open(const struct cell_link_settings *settings,
				   struct cell_link **ret_link, char **ret_trouble);
/* Frees the link with its session, which it does not close. NULL is allowed. */
void cell_link_free(struct cell_link *l);

/* A link belongs to the thread that opened it. To pass it on, that thread leaves the link, and
 * another one enters it. */
void cell_link_leave(struct cell_link *l);
void cell_link_enter(struct cell_link *l);

/* Whether the link shows a certificate, and whether the cell may know its principal, which a UNIX
 * socket also reveals. */
bool cell_link_is_certified(const struct cell_link *l);
bool cell_link_has_principal(const struct cell_link *l);

/* Frees the session, if there is one, and returns a new one, which the link owns. It looks for the
 * master after `pause_ns`. */
struct session *cell_link_begin(struct cell_link *l, int64_t pause_ns);
/* Carries out ASK, CONNECT, DISCONNECT and SEND, and ignores other actions. What is sent leaves in
 * one write, when cell_link_next() has nothing more to report. */
void cell_link_carry_out(struct cell_link *l, const struct session_action *a);

/* Makes an administrative call, which the session's stream does not carry, and waits for it. The
 * session must have connected. The reply points into `arena`; the caller frees *ret_trouble. */
MUST_USE enum error cell_link_ask(struct cell_link *l, const struct request *r, struct arena *arena,
				  struct reply *ret_reply, char **ret_trouble);

/* Makes cell_link_next() report when the descriptor can be read. There may be one. Closing it ends
 * the reports. */
void cell_link_watch(struct cell_link *l, int fd);

enum cell_link_news {
	CELL_LINK_INPUT,    /* the core had an input, and further ones may wait */
	CELL_LINK_READABLE, /* the descriptor of cell_link_watch() */
	CELL_LINK_IDLE,     /* the deadline has passed or is near, and nothing waits */
};

/* Waits for the next input of the core, which may be its tick, and gives it to the core. Take the
 * core's actions before the next call: they may point into a message that is freed then. A deadline
 * of 0 sends what there is to send, and reports only what was received already. */
enum cell_link_news cell_link_next(struct cell_link *l, int64_t deadline_ns);
/* Returns the time for a call of the core. It first tells the core whether bytes have moved, if the
 * core would take its link for silent at that time. */
int64_t cell_link_now(struct cell_link *l);

#endif
