/* The search of the session core for the master, and for its cell. */
#ifndef CHUBBY_SESSION_SEARCH_H
#define CHUBBY_SESSION_SEARCH_H

#include "session/session_internal.h"

/* ---- find.c ---- */
void find_begin(struct session *s);
void find_end(struct session *s);
void find_tick(struct session *s);
int64_t find_next_tick(const struct session *s);
/* Whether the link leads to this server, also under another address: "localhost:7401" and
 * "127.0.0.1:7401" may be one replica. */
bool find_is_linked(const struct session *s, uint32_t server);
/* Whether the session has no link, and will ask no server for the master. */
bool find_is_stuck(const struct session *s);
/* Takes the answer "not master", with the address of the master if the replica knows it. The
 * link has failed for that reason. */
void find_hint(struct session *s, struct bytes address);

/* ---- servers.c ---- */
/* Finds the index of an address, and adds it if it is new; false if there is no room. An address
 * that was learnt, and that no server names any more, makes room. */
bool server_learn(struct session *s, struct bytes address, uint32_t *ret_server);
enum contact server_contact(const struct session *s, const struct server *v);
/* Whether the server names a master that accepts no connection from this client. */
bool server_is_dead_end(const struct session *s, const struct server *v);
bool server_may_be_balancer(const struct session *s, const struct server *v);
bool server_needs_redial(const struct session *s, const struct server *v);
bool server_keeps_name(const struct session *s, const struct server *v);
uint32_t servers_member_count(const struct session *s);
void servers_shuffle(struct session *s, uint32_t order[SESSION_SERVERS_MAX]);

/* ---- crowd.c ---- */
/* See reconnect_least_pause_ns(). It is 0 in a small cell. */
int64_t crowd_least_pause_ns(const struct session *s);
/* Limits a pause to a fraction of the remaining lease, but not below the least pause. */
int64_t crowd_bound_ns(const struct session *s, int64_t pause_ns);
/* Returns the earliest time at which a question may open another connection. */
int64_t crowd_dial_at_ns(const struct session *s);
/* Whether the questions in progress are enough for a session without a caller. */
bool crowd_has_asked_enough(const struct session *s);
/* Call this before each question or link to the server. */
void crowd_note_use(struct session *s, const struct server *v);
/* Whether the master told that thousands of clients must spread their return. */
bool crowd_is_there(const struct session *s);
/* Whether no caller waits for an answer of the cell. Callers that wait for a lock keep their
 * place in its queue. */
bool crowd_is_calm(const struct session *s);
/* The additional time that an answer may take, since other clients are served first. */
int64_t crowd_queue_ns(const struct session *s, int64_t since_ns);
/* The time between the first question and the one after `asked` questions. */
int64_t crowd_ask_after_ns(const struct session *s, uint32_t asked);
/* Chooses when the next attempt begins. `was_live`: the link that is gone had carried answers. */
void crowd_put_off(struct session *s, bool was_live);
/* Returns the least pause before a server that did not help is asked again. */
int64_t crowd_retry_ns(const struct session *s);
/* Returns the least pause between two checks by a session that waits for a handshake. */
int64_t crowd_poll_ns(const struct session *s);
/* Whether a call has come since, so that the attempt must begin now. */
bool crowd_is_left(const struct session *s);
void crowd_leave(struct session *s);

/* ---- shared_search.c ---- */
/* Call this before asking any server. True: the session has linked to the master that another
 * session has heard, or has postponed its questions because another session is searching. */
bool shared_search_replaces_questions(struct session *s);
/* Notes that the master has renewed the lease, or has said that the session has expired. */
void shared_search_heard(struct session *s);
/* Notes that the cell is gone. The waiting members then search alone, to find that out at once. */
void shared_search_abandon(struct session *s);
/* Rounds a time down to one at which other members wake up too. */
int64_t shared_search_align(const struct session *s, int64_t at_ns);

/* ---- newcomer.c ---- */
/* Whether the client uses TLS, and has no session yet. */
bool newcomer_saves_handshakes(const struct session *s);
/* See struct reconnect_pace. */
bool newcomer_keeps_handshake(const struct session *s);
/* Returns the earliest time at which a question may open another connection. */
int64_t newcomer_dial_at_ns(const struct session *s);
/* Returns the least pause before a server that still names the slow master is asked again. */
int64_t newcomer_ask_again_ns(const struct session *s);
/* Writes the cause for a person if session_awaits_server(), and returns whether it has. */
bool newcomer_explain(const struct session *s, char *text, size_t size_bytes);

/* ---- standby.c ---- */
/* Whether the session may hold or await a lock, or keep an ephemeral node. */
bool session_is_holder(const struct session *s);
void standby_tick(struct session *s);
int64_t standby_next_tick(const struct session *s);

/* ---- cell.c ---- */
/* Notes the id that the application names; NULL: none. */
void cell_want(struct session *s, const uint8_t *id);
/* The id of the cell, for requests; empty: not known. */
struct bytes cell_known(const struct session *s);
/* Notes the cell of a server that has answered. True: it is another cell than the session's. */
bool cell_is_other(struct session *s, struct server *v, const struct reply *r);
/* Call this after that, or when a server did not answer. Ends the session if its cell cannot
 * have a majority any more, or if all servers lack the wanted id. False: it goes on. */
bool cell_ends(struct session *s);
/* The master has made the session. */
void cell_joined(struct session *s, const struct reply *r);
/* Takes the members from the answer to a KeepAlive, if it names them. */
void cell_kept_alive(struct session *s, const struct reply *r);
/* Notes that the session belongs to no cell. */
void cell_forget(struct session *s);
/* A new search begins: servers may have moved since the last one. */
void cell_ask_anew(struct session *s);
/* Whether two servers of the application belong to different cells; then `text` gets a sentence
 * about them. */
bool cell_trouble(const struct session *s, char *text, size_t size_bytes);
/* Handles that a server has named the master. True: a link to it may be opened. False: a survey
 * has begun, which opens the link later, or the session was refused. */
bool survey_passed(struct session *s, struct server *teller, uint32_t master,
		   const struct reply *r);
/* Takes an answer of the survey. False: the question was not one of the survey. */
bool survey_answer(struct session *s, uint64_t question, const struct reply *r);
void survey_tick(struct session *s);
int64_t survey_next_tick(const struct session *s);
void survey_drop(struct session *s);

/* ---- probe.c -------------------------------------------------------------------------------- */

int64_t probe_next_tick(const struct session *s);
void probe_tick(struct session *s);
void probe_answered(struct session *s, const struct reply *r);

#endif
