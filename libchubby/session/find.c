/*
 * Finds the master (Chubby section 2.2). Any replica can name it; a replica that knows of none
 * holds the question. The session asks while it has no link, and beside a link that has fallen
 * silent.
 */
#include "session/search.h"

#include <stdio.h>
#include <string.h>

#define ASKED_AT_ONCE 2u
#define ASK_NEXT_NS (200 * NS_PER_MS)
/* A newcomer with TLS delays its second question, so that a nearby replica can answer the first.
 * This is the cost of a frozen replica. A longer round trip hides the delay, because the second
 * connection is still ready when the first answer arrives. */
#define HEDGE_NS (15 * NS_PER_MS)
/* Pauses before a question is asked again: short at first, since a cell comes back within
 * moments, then longer and longer. If thousands of clients went on asking at the same pace, a
 * slow cell could answer none of them. */
#define REFUSED_NS (100 * NS_PER_MS)
#define AGAIN_NS (200 * NS_PER_MS)
#define AGAIN_SOON 8u
#define AGAIN_DOUBLED_MAX 4u
/* A master that hands over tells its clients and the other replicas at the same time. This is
 * the time in which the others hear of it. */
#define DEPOSED_NEWS_NS (20 * NS_PER_MS)
#define DEPOSED_AGAIN_NS (8 * NS_PER_MS)
/* A postponed question checks this often whether the other connections have failed. */
#define DIAL_CHECK_NS (500 * NS_PER_MS)

/* The pause after `vain` attempts that led to nothing. */
static int64_t doubled_ns(int64_t pause_ns, uint32_t vain)
{
	uint32_t doubled = vain / AGAIN_SOON;

	return pause_ns << (doubled < AGAIN_DOUBLED_MAX ? doubled : AGAIN_DOUBLED_MAX);
}

static int64_t retry_ns(struct session *s, struct server *v, int64_t least_ns)
{
	int64_t pause_ns = time_later(doubled_ns(REFUSED_NS, v->vain++), least_ns);

	pause_ns = crowd_bound_ns(s, time_later(pause_ns, crowd_retry_ns(s)) / 2 * 3);
	return s->now_ns + rng_between(&s->rng, pause_ns / 3, pause_ns);
}

bool find_is_linked(const struct session *s, uint32_t server)
{
	return s->link_state != LINK_NONE &&
	       s->servers[server].replica == s->servers[s->link_server].replica;
}

/* Asks the server that was left out while it had the link. */
static void ask_left_out(struct session *s)
{
	int64_t begin_ns = s->return_at_ns > s->now_ns ? s->return_at_ns : s->now_ns;

	for (uint32_t i = 0; i < s->server_count; i++) {
		struct server *v = &s->servers[i];

		if (v->question == 0 && v->ask_at_ns == TIME_NEVER && !find_is_linked(s, i))
			v->ask_at_ns = v->avoid_until_ns > begin_ns ? v->avoid_until_ns : begin_ns;
	}
	find_tick(s);
}

/* Begins a search. The session asks two servers at once, and the others one by one a little
 * later, unless one has answered. In a crowd of sessions it asks one after the other. */
void find_begin(struct session *s)
{
	bool crowd = crowd_is_there(s);
	uint32_t order[SESSION_SERVERS_MAX] = {0}, asked = 0;
	int64_t begin_ns = s->return_at_ns > s->now_ns ? s->return_at_ns : s->now_ns;

	s->doubted_ns = s->now_ns;
	if (s->seeking) {
		ask_left_out(s);
		return;
	}
	s->seeking = true;
	cell_ask_anew(s);
	servers_shuffle(s, order);
	for (uint32_t i = 0; i < s->server_count; i++) {
		struct server *v = &s->servers[order[i]];

		v->ask_at_ns = TIME_NEVER;
		v->tried = false;
		/* The silent master is not asked about itself. */
		if (find_is_linked(s, order[i]))
			continue;
		v->ask_at_ns = begin_ns;
		if (crowd)
			v->ask_at_ns += crowd_ask_after_ns(s, asked);
		else if (asked >= ASKED_AT_ONCE)
			v->ask_at_ns += ASK_NEXT_NS * (asked - ASKED_AT_ONCE + 1);
		else if (asked > 0 && newcomer_saves_handshakes(s))
			v->ask_at_ns += HEDGE_NS;
		asked++;
	}
	find_tick(s);
}

void find_end(struct session *s)
{
	s->seeking = false;
	survey_drop(s);
	for (uint32_t i = 0; i < s->server_count; i++) {
		s->servers[i].question = 0; /* an answer that is under way will be ignored */
		s->servers[i].ask_at_ns = TIME_NEVER;
	}
}

/* A standby connection may have died silently. That must show while the lease still has time for a
 * new connection. Halving yields few distinct values, so that sessions can share a question. */
static int64_t question_hold_ns(const struct session *s, const struct server *v)
{
	int64_t hold_ns = SESSION_QUESTION_HOLD_NS;

	while (!v->tried && hold_ns > crowd_bound_ns(s, hold_ns) &&
	       server_contact(s, v) == CONTACT_ESTABLISHED)
		hold_ns /= 2;
	return hold_ns;
}

/* Postpones a question that would add to the handshakes or questions in progress without need. */
static bool question_postpone(struct session *s, struct server *v)
{
	int64_t at_ns = server_contact(s, v) == CONTACT_NONE
				? time_later(crowd_dial_at_ns(s), newcomer_dial_at_ns(s))
				: 0;
	int64_t check_ns = time_later(DIAL_CHECK_NS, crowd_poll_ns(s));

	if (crowd_has_asked_enough(s)) {
		at_ns = TIME_NEVER;
		check_ns = time_later(DIAL_CHECK_NS, crowd_least_pause_ns(s));
	}
	if (s->now_ns >= at_ns)
		return false;
	/* The postponed servers are dialled in a random order, with the lost master last. */
	v->ask_at_ns = time_earlier(at_ns, s->now_ns + check_ns) +
		       (v == &s->servers[s->link_server]
				? ASK_NEXT_NS
				: rng_between(&s->rng, 0, ASK_NEXT_NS / 2));
	return true;
}

void find_tick(struct session *s)
{
	survey_tick(s);
	if (!s->seeking)
		return;
	if (crowd_is_left(s))
		crowd_leave(s);
	if (shared_search_replaces_questions(s))
		return;
	for (uint32_t i = 0; i < s->server_count; i++) {
		struct server *v = &s->servers[i];
		struct session_action *a;

		if (v->question != 0 || s->now_ns < v->ask_at_ns || question_postpone(s, v))
			continue;
		crowd_note_use(s, v);
		v->question = ++s->last_id;
		v->asked_ns = s->now_ns;
		v->ask_at_ns = TIME_NEVER;
		a = action_add(s, SESSION_ASK);
		a->server = i;
		a->question = v->question;
		a->request.kind = MESSAGE_FIND_MASTER;
		a->request.cell = s->config.cell;
		a->request.cell_id = s->id.n != 0 || s->wanted.known ? cell_known(s) : BYTES_NONE;
		a->request.find_master.lost = s->epoch;
		/* When connecting is given up, the client must know which servers answered. */
		a->request.find_master.wait_ns = question_hold_ns(s, v);
		a->redials = server_needs_redial(s, v);
		if (s->state == SESSION_CONNECTING &&
		    s->connect_until_ns - s->now_ns < 2 * SESSION_QUESTION_HOLD_NS)
			a->request.find_master.wait_ns = s->connect_until_ns > s->now_ns
								 ? (s->connect_until_ns -
								    s->now_ns) /
									   2
								 : 0;
	}
}

bool find_is_stuck(const struct session *s)
{
	for (uint32_t i = 0; i < s->server_count; i++) {
		if (s->servers[i].question != 0 || s->servers[i].ask_at_ns != TIME_NEVER)
			return false;
	}
	return s->given_count > 0 && s->link_state == LINK_NONE && s->survey == NULL &&
	       (s->state == SESSION_CONNECTING || s->state == SESSION_SAFE ||
		s->state == SESSION_JEOPARDY);
}

int64_t find_next_tick(const struct session *s)
{
	int64_t at_ns = survey_next_tick(s);

	if (s->seeking && crowd_is_left(s))
		return s->now_ns;
	for (uint32_t i = 0; s->seeking && i < s->server_count; i++) {
		if (s->servers[i].question == 0)
			at_ns = time_earlier(at_ns, s->servers[i].ask_at_ns);
	}
	return at_ns;
}

/* A server that cannot answer passes its turn to the next. */
static void ask_another(struct session *s)
{
	struct server *next = NULL;

	for (uint32_t i = 0; i < s->server_count; i++) {
		struct server *v = &s->servers[i];

		if (v->question == 0 && !v->tried && v->ask_at_ns != TIME_NEVER &&
		    (next == NULL || v->ask_at_ns < next->ask_at_ns))
			next = v;
	}
	if (next != NULL)
		next->ask_at_ns = s->now_ns;
}

static void master_named(struct session *s, struct server *teller, uint32_t master,
			 const struct reply *r)
{
	/* The master has answered at another address than the one that the link cannot reach. */
	const bool is_detour = s->link_state == LINK_ATTACHING && teller == &s->servers[master] &&
			       master != s->link_server &&
			       server_contact(s, &s->servers[s->link_server]) == CONTACT_NONE;

	if (find_is_linked(s, master) && !is_detour) {
		/* The replicas still name the silent master: it is probably slow, not gone. */
		int64_t pause_ns = crowd_bound_ns(s, doubled_ns(AGAIN_NS, s->named_again++) +
							     crowd_queue_ns(s, s->now_ns));

		pause_ns = time_later(pause_ns, newcomer_ask_again_ns(s));
		if (server_contact(s, &s->servers[master]) == CONTACT_HANDSHAKE)
			pause_ns = time_later(pause_ns, crowd_poll_ns(s));
		teller->ask_at_ns = s->now_ns + rng_between(&s->rng, pause_ns / 2, pause_ns);
		return;
	}
	if (s->now_ns < s->servers[master].avoid_until_ns) {
		/* This server said a moment ago that it is no master. The server that names it
		 * has not heard of that yet. */
		teller->ask_at_ns = s->servers[master].avoid_until_ns;
		if (s->now_ns - s->deposed_ns < DEPOSED_NEWS_NS)
			teller->ask_at_ns = s->now_ns + rng_between(&s->rng, DEPOSED_AGAIN_NS / 2,
								    DEPOSED_AGAIN_NS);
		return;
	}
	if (survey_passed(s, teller, master, r))
		link_open(s, master);
}

static void question_end(struct session *s, struct server *v, bool answered, enum error e)
{
	v->question = 0;
	v->tried = true;
	v->timed_out = !answered &&
		       (e == ERROR_DEADLINE_EXCEEDED || server_contact(s, v) == CONTACT_HANDSHAKE);
	v->referral = NULL;
	v->named_ns = s->now_ns;
	trial_note(&s->trials.of[v - s->servers], s->now_ns, answered, e);
}

/* The connection of a question that has timed out may have recovered, or may have been replaced. In
 * a large cell, it may also still wait for its handshake. A pending question then learns of the
 * master as soon as that is over, before further replicas have done theirs. A question that failed
 * at once used another connection, and would fail again. */
static bool is_worth_asking_at_once(const struct session *s, const struct server *v)
{
	const enum contact contact = server_contact(s, v);

	return contact == CONTACT_ESTABLISHED ||
	       (contact == CONTACT_HANDSHAKE && crowd_is_there(s) &&
		s->now_ns - v->asked_ns >= AGAIN_NS);
}

void session_answer(struct session *s, int64_t now_ns, uint64_t question, bool answered,
		    const struct reply *r)
{
	struct server *v = NULL;
	uint32_t master = 0, index;
	bool other;

	session_tick(s, now_ns);
	if (survey_answer(s, question, r))
		return;
	for (uint32_t i = 0; i < s->server_count; i++) {
		if (s->servers[i].question == question && question != 0)
			v = &s->servers[i];
	}
	if (v == NULL)
		return;
	question_end(s, v, answered, r->error);
	other = answered && cell_is_other(s, v, r);
	if ((other || !answered) && cell_ends(s))
		return;
	if (answered && !other && s->state == SESSION_CONNECTING &&
	    (r->error == ERROR_WRONG_CELL || r->error == ERROR_UNAUTHENTICATED)) {
		session_refuse(s, r);
		return;
	}
	if (other || r->error != ERROR_OK || r->kind != MESSAGE_FIND_MASTER) {
		if (!answered || r->error == ERROR_UNAUTHENTICATED)
			trial_describe(v->address, r, s->trials.trouble);
		s->unauthenticated = answered && r->error == ERROR_UNAUTHENTICATED;
		/* One failed handshake may be the fault of that server alone. */
		if (r->error == ERROR_UNAUTHENTICATED &&
		    (answered || trials_trust_nobody(&s->trials, s->server_count)))
			trial_describe(v->address, r, s->refusal);
		if (s->state == SESSION_CONNECTING &&
		    trials_trust_nobody(&s->trials, s->server_count)) {
			session_refuse(s, &(struct reply){.error = ERROR_UNAUTHENTICATED,
							  .message = bytes_of_text(
								  s->trials.trouble)});
			return;
		}
		v->ask_at_ns = retry_ns(s, v, answered ? 0 : crowd_least_pause_ns(s));
		if (v->timed_out && is_worth_asking_at_once(s, v))
			v->ask_at_ns = now_ns;
		else if (!answered || other || !crowd_is_there(s))
			ask_another(s);
		find_tick(s);
		return;
	}
	v->vain = 0;
	for (uint32_t i = 0; i < r->find_master.server_count; i++)
		(void)server_learn(s, r->find_master.servers[i], &index);
	if (r->epoch.n < s->epoch.n || !server_learn(s, r->find_master.address, &master)) {
		v->ask_at_ns = retry_ns(s, v, 0); /* it is behind, and will know soon */
		return;
	}
	/* If ports are forwarded, the address that the cell has for its master may not be
	 * reachable from here. */
	if (r->find_master.self) {
		v->replica = master;
		if (server_keeps_name(s, v))
			master = (uint32_t)(v - s->servers);
	} else {
		v->referral = &s->servers[master];
		if (v->replica == master) /* A balancer leads to another replica now. */
			v->replica = (uint32_t)(v - s->servers);
	}
	master_named(s, v, master, r);
}

void find_hint(struct session *s, struct bytes address)
{
	uint32_t master;

	s->deposed_ns = s->now_ns;
	if (s->link_state == LINK_NONE && s->seeking && server_learn(s, address, &master) &&
	    s->now_ns >= s->servers[master].avoid_until_ns)
		link_open(s, master);
}

void session_lacks(struct session *s, uint64_t id, enum shortage shortage)
{
	for (uint32_t i = 0; i < s->server_count; i++) {
		if (s->servers[i].question == id || (s->link == id && s->link_server == i))
			s->trials.of[i].shortage = shortage;
	}
}

enum shortage session_shortage(const struct session *s)
{
	return trials_shortage(&s->trials, s->server_count);
}

const char *session_refusal(const struct session *s)
{
	return s->connected && s->link_state != LINK_LIVE && s->refusal[0] != '\0' ? s->refusal
										   : NULL;
}

static bool is_any_distrusted(const struct session *s)
{
	for (uint32_t i = 0; i < s->server_count; i++) {
		if (s->trials.of[i].distrusted || s->trials.of[i].shut_ns != 0)
			return true;
	}
	return false;
}

void session_trouble(const struct session *s, char *text, size_t size_bytes)
{
	char mixed[TRIALS_TROUBLE_BYTES], slow[TRIALS_TROUBLE_BYTES];
	const bool is_mixed = !s->wanted.known && cell_trouble(s, mixed, sizeof(mixed));
	const char *cause = is_mixed ? mixed : s->cells_trouble;

	/* A rejected certificate is a more likely cause than another server's silence. */
	if (cause[0] == '\0' && !is_any_distrusted(s) && newcomer_explain(s, slow, sizeof(slow)))
		cause = slow;
	if (s->given_count == 0)
		snprintf(text, size_bytes,
			 "DNS gave no answer for cell %.*s in time: try again, or add its servers "
			 "to the table of cells",
			 (int)s->config.cell.size, (const char *)s->config.cell.data);
	else if (s->no_room[0] != '\0')
		snprintf(text, size_bytes, "no master accepts a new session: %s", s->no_room);
	else if (s->probe.confirmed && s->id.n == 0)
		snprintf(text, size_bytes,
			 "the master at %.100s did not complete the request in time: run `chubby "
			 "status` to see whether the cell is committing",
			 s->servers[s->link_server].address);
	else if (session_shortage(s) != SHORTAGE_NONE)
		snprintf(text, size_bytes, "%s", shortage_message(session_shortage(s)));
	else
		trials_explain(&s->trials, s->given_count, s->servers[0].address, cause, text,
			       size_bytes);
}
