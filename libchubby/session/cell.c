/*
 * Finds out which cell answers.
 *
 * The name of a cell does not tell. A cell may have been deleted and made again at its old
 * addresses. Or an operator made one cell on each machine, where one cell on all machines was
 * meant. But each cell has a random id, which its answers carry.
 *
 *   A session belongs to the cell that made it. The session passes over servers of other cells:
 *   they neither end it nor take it over. When every member of its cell that answers belongs to
 *   another cell, its cell is gone, and the session is over.
 *
 *   A session begins only in a cell to which all servers of the application belong. Otherwise two
 *   programs with one list of servers could hold one lock, each in another cell. Most answers
 *   settle that, since a cell names its own servers. If the application has other addresses for
 *   them, a survey asks the remaining servers, once, all at the same time.
 *
 *   If the application names the id, no survey is needed. The session passes over all servers that
 *   do not tell this id, and is refused when only such servers are left.
 *
 * Replicas of 0.2.1 and before do not tell the id. They prove nothing, and neither do servers that
 * are silent.
 */
#include "session/search.h"

#include <stdio.h>
#include <string.h>

/* Longest wait for the answers to the survey. A distant server needs three round trips for a new
 * connection and its answer. The question to a silent server ends by itself, after a second. */
#define SURVEY_NS (5 * NS_PER_S)
/* Pause before the next search, if one of two cells has no master yet: it may be the cell that
 * is meant. */
#define LOOK_AGAIN_NS (200 * NS_PER_MS)
/* The survey asks no more addresses than these. */
#define SURVEY_QUESTIONS_MAX 64u

struct survey {
	int64_t until_ns;
	uint32_t master; /* the master that the first answer named */
	uint32_t count, open;
	struct survey_question {
		uint64_t id; /* 0: it was answered */
		uint32_t server;
		uint32_t place; /* 0: any address of the server's name */
	} questions[SURVEY_QUESTIONS_MAX];
};

/* ---- ids ------------------------------------------------------------------------------------ */

static struct cell_id id_of(struct bytes told)
{
	struct cell_id id = {.known = told.size == sizeof(id.bytes)};

	if (id.known)
		memcpy(id.bytes, told.data, sizeof(id.bytes));
	return id;
}

/* Whether both are known, and not the same. */
static bool differ(const struct cell_id *a, const struct cell_id *b)
{
	return a->known && b->known && memcmp(a->bytes, b->bytes, sizeof(a->bytes)) != 0;
}

void cell_want(struct session *s, const uint8_t *id)
{
	s->cell_id = s->wanted = id_of((struct bytes){id, id != NULL ? WIRE_CELL_ID_BYTES : 0});
}

struct bytes cell_known(const struct session *s)
{
	return s->cell_id.known ? (struct bytes){s->cell_id.bytes, sizeof(s->cell_id.bytes)}
				: BYTES_NONE;
}

/* ---- a session and its cell ----------------------------------------------------------------- */

static bool is_among(const struct server *v, const struct bytes *addresses, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		if (bytes_equal(addresses[i], bytes_of_text(v->address)))
			return true;
	}
	return false;
}

static bool names(const struct reply *r, const struct server *v)
{
	return is_among(v, r->find_master.servers, r->find_master.server_count);
}

/* A server of the application that belonged to the cell under another address still does. */
static void members_replace(struct session *s, const struct bytes *addresses, uint32_t count)
{
	uint32_t index;

	for (uint32_t i = 0; i < count; i++)
		(void)server_learn(s, addresses[i], &index);
	for (uint32_t i = 0; i < s->server_count; i++) {
		struct server *v = &s->servers[i];
		const bool is_member = is_among(v, addresses, count);

		if (is_member != v->member)
			s->servers_hash = 0;
		v->member = is_member;
		v->own = v->member || (v->own && i < s->given_count);
	}
}

/* The teller may lag behind the master, so after a change the next KeepAlive asks again. */
static void members_told(struct session *s, struct server *teller, const struct reply *r)
{
	teller->named_ns = s->now_ns; /* A new member must not replace it in a full table. */
	members_replace(s, r->find_master.servers, r->find_master.server_count);
	teller->own = true;
}

void cell_kept_alive(struct session *s, const struct reply *r)
{
	if (r->keep_alive.server_count == 0)
		return;
	members_replace(s, r->keep_alive.servers, r->keep_alive.server_count);
	s->servers_hash = r->keep_alive.servers_hash;
}

/* Whether another cell answers for that replica, under its own address or another one. */
static bool is_taken(const struct session *s, uint32_t server)
{
	for (uint32_t i = 0; i < s->server_count; i++) {
		if (s->servers[i].foreign &&
		    (i == server || s->servers[i].replica == s->servers[server].replica))
			return true;
	}
	return false;
}

/* Tells if the application reaches the cell by an address that the cell does not advertise, like
 * a mapped port, and none of the application's addresses leads to another cell now. The advertised
 * addresses may then have belonged to another cell all along, and prove nothing. */
static bool is_behind_mapping(const struct session *s)
{
	bool has_mapping = false;

	for (uint32_t i = 0; i < s->given_count; i++) {
		const struct server *v = &s->servers[i];

		if (v->own && v->foreign)
			return false;
		has_mapping |= v->own && !v->member;
	}
	return has_mapping;
}

/* Whether the session's cell is gone: some of its members now belong to another cell, and all
 * others are silent. Another cell answers at once, while replicas of this one keep the question
 * until they have a master. So every member must have answered, or failed to, in this search. */
static bool cell_is_gone(const struct session *s)
{
	uint32_t taken = 0;

	for (uint32_t i = 0; i < s->server_count; i++) {
		const struct server *v = &s->servers[i];

		if (!v->member)
			continue;
		if (is_taken(s, i))
			taken++;
		else if (!v->tried || s->trials.of[i].answered)
			return false;
	}
	return taken > 0 && !is_behind_mapping(s);
}

/* Before there is a session, only the application's addresses say which cell is meant. Behind a
 * mapped port, the addresses that this cell advertises may lead to another one. */
static bool is_misadvertised(struct session *s, const struct server *v, const struct reply *r)
{
	if (v >= s->servers + s->given_count)
		return differ(&v->cell_id, &s->mapped);
	if (r->error == ERROR_OK && r->kind == MESSAGE_FIND_MASTER)
		s->mapped = names(r, v) ? id_of(BYTES_NONE) : v->cell_id;
	return false;
}

bool cell_is_other(struct session *s, struct server *v, const struct reply *r)
{
	v->cell_id = id_of(r->cell_id);
	v->foreign = s->id.n != 0 && s->cell_id.known &&
		     (r->error == ERROR_WRONG_CELL || differ(&v->cell_id, &s->cell_id));
	if (s->id.n == 0 && s->wanted.known)
		v->foreign = trial_is_other_cell(v->address, r, s->wanted.bytes, s->cells_trouble);
	else if (s->id.n == 0)
		v->foreign = is_misadvertised(s, v, r);
	if (s->id.n != 0 && !v->foreign && r->error == ERROR_OK && r->kind == MESSAGE_FIND_MASTER)
		members_told(s, v, r);
	return v->foreign;
}

/* Whether no server of the application belongs to the wanted cell. */
static bool are_all_foreign(const struct session *s)
{
	for (uint32_t i = 0; i < s->given_count; i++) {
		if (!s->servers[i].foreign)
			return false;
	}
	return true;
}

bool cell_ends(struct session *s)
{
	if (s->id.n == 0 && s->wanted.known) {
		if (!are_all_foreign(s))
			return false;
		session_refuse(s, &(struct reply){.error = ERROR_WRONG_CELL,
						  .message = bytes_of_text(s->cells_trouble)});
		return true;
	}
	if (!cell_is_gone(s))
		return false;
	shared_search_abandon(s);
	if (s->closing) {
		s->end_answered = true; /* no server has to be told that the session ends */
		session_close_finish(s);
	} else if (s->state == SESSION_CONNECTING) {
		session_forget(s); /* never safe: the client asks for another one */
		return false;
	} else {
		session_expire(s, ERROR_SESSION_EXPIRED,
			       bytes_of_text("the cell is gone: its servers are of another cell of "
					     "the same name by now"));
	}
	return true;
}

/* The server that named the master may run a version that does not tell the id. */
void cell_joined(struct session *s, const struct reply *r)
{
	if (!s->cell_id.known)
		s->cell_id = id_of(r->cell_id);
	s->servers[s->link_server].own = true;
}

void cell_forget(struct session *s)
{
	s->cell_id = s->wanted;
	s->servers_hash = 0;
	for (uint32_t i = 0; i < s->server_count; i++)
		s->servers[i].own = s->servers[i].member = s->servers[i].foreign = false;
}

void cell_ask_anew(struct session *s)
{
	for (uint32_t i = 0; i < s->server_count; i++) {
		s->servers[i].cell_id.known = false;
		s->servers[i].foreign = false;
	}
}

bool cell_trouble(const struct session *s, char *text, size_t size_bytes)
{
	for (uint32_t i = 0; i < s->given_count; i++) {
		for (uint32_t k = i + 1; k < s->given_count; k++) {
			if (!differ(&s->servers[i].cell_id, &s->servers[k].cell_id))
				continue;
			snprintf(text, size_bytes,
				 "%.100s and %.100s are servers of different cells of one name: "
				 "run `chubbyd init` once, and give each machine one of the "
				 "directories that it makes",
				 s->servers[i].address, s->servers[k].address);
			return true;
		}
	}
	return false;
}

/* ---- the survey before a session begins ----------------------------------------------------- */

void survey_drop(struct session *s)
{
	free(s->survey);
	s->survey = NULL;
}

static void refuse(struct session *s, const char *text)
{
	struct reply r = {.error = ERROR_UNAVAILABLE, .message = bytes_of_text(text)};

	survey_drop(s);
	session_refuse(s, &r);
}

/* Notes that one name, or two servers, lead to two cells. `final`: both cells have a master, and
 * connecting fails. Otherwise the search begins again, and this is the reason that is given when
 * the time for connecting is over. */
static void two_cells(struct session *s, uint32_t server, bool final)
{
	if (!cell_trouble(s, s->cells_trouble, sizeof(s->cells_trouble)))
		snprintf(s->cells_trouble, sizeof(s->cells_trouble),
			 "the addresses of %.100s belong to servers of different cells of one "
			 "name: run `chubbyd init` once, and give each machine one of the "
			 "directories that it makes",
			 s->servers[server].address);
	if (final) {
		refuse(s, s->cells_trouble);
		return;
	}
	find_end(s);
	s->return_at_ns = s->now_ns + LOOK_AGAIN_NS;
	find_begin(s);
}

static void survey_ask(struct session *s, uint32_t server, uint32_t place)
{
	struct survey *y = s->survey;
	struct session_action *a;

	if (y->count == SURVEY_QUESTIONS_MAX)
		return;
	y->questions[y->count++] = (struct survey_question){++s->last_id, server, place};
	y->open++;
	a = action_add(s, SESSION_ASK);
	a->server = server;
	a->place = place;
	a->question = s->last_id;
	a->request.kind = MESSAGE_FIND_MASTER;
	a->request.cell = s->config.cell;
}

/* Asks at every address of the server's name, since each may be another machine. */
static void survey_places(struct session *s, uint32_t server)
{
	for (uint32_t place = 1;
	     s->servers[server].places > 1 && place <= s->servers[server].places; place++)
		survey_ask(s, server, place);
}

static void survey_end(struct session *s)
{
	uint32_t master = s->survey->master;

	s->agreed = s->cell_id;
	link_open(s, master); /* this drops the survey */
}

static void survey_begin(struct session *s, uint32_t master)
{
	find_end(s);
	s->survey = mem_zalloc(sizeof(*s->survey));
	s->survey->until_ns = s->now_ns + SURVEY_NS;
	s->survey->master = master;
	for (uint32_t i = 0; i < s->given_count; i++) {
		const struct server *v = &s->servers[i];

		if (v->cell_id.known && !differ(&v->cell_id, &s->cell_id))
			survey_places(s, i);
		else if (!v->own)
			survey_ask(s, i, 0);
	}
	if (s->survey->open == 0)
		survey_end(s);
}

/* Whether the cell names all servers of the application as its own. Of two cells at most one does
 * that and has a master: each address has one replica. */
static bool claims_all(const struct session *s, const struct reply *r)
{
	for (uint32_t i = 0; i < s->given_count; i++) {
		if (!names(r, &s->servers[i]))
			return false;
	}
	return true;
}

bool survey_passed(struct session *s, struct server *teller, uint32_t master, const struct reply *r)
{
	if (s->id.n != 0)
		return true;
	cell_forget(s);
	s->cell_id = id_of(r->cell_id);
	members_told(s, teller, r);
	if (!s->cell_id.known || s->wanted.known || claims_all(s, r))
		return true;
	if (s->agreed.known && !differ(&s->agreed, &s->cell_id)) {
		for (uint32_t i = 0; i < s->given_count; i++)
			s->servers[i].own = true;
		return true;
	}
	survey_begin(s, master);
	return false;
}

static struct survey_question *question_find(const struct session *s, uint64_t id)
{
	for (uint32_t i = 0; s->survey != NULL && i < s->survey->count; i++) {
		if (s->survey->questions[i].id == id)
			return &s->survey->questions[i];
	}
	return NULL;
}

/* If the master has answered at an alias, the link uses that connection instead of a new one. */
static void survey_note_alias(struct session *s, uint32_t server, const struct reply *r)
{
	struct server *v = &s->servers[server];
	const struct server *master = &s->servers[s->survey->master];

	if (r->error != ERROR_OK || r->kind != MESSAGE_FIND_MASTER || !r->find_master.self ||
	    !newcomer_saves_handshakes(s) || !server_keeps_name(s, v) ||
	    !bytes_equal(r->find_master.address, bytes_of_text(master->address)))
		return;
	v->replica = s->survey->master;
	s->survey->master = server;
}

bool survey_answer(struct session *s, uint64_t question, const struct reply *r)
{
	struct survey_question *q = question != 0 ? question_find(s, question) : NULL;
	uint32_t master;
	struct server *v;

	if (q == NULL)
		return false;
	q->id = 0;
	s->survey->open--;
	v = &s->servers[q->server];
	v->cell_id = id_of(r->cell_id);
	if (r->error == ERROR_WRONG_CELL) {
		session_refuse(s, r); /* the cell has another name */
		return true;
	}
	if (differ(&v->cell_id, &s->cell_id)) {
		if (r->error == ERROR_OK && claims_all(s, r) &&
		    server_learn(s, r->find_master.address, &master) &&
		    survey_passed(s, v, master, r))
			link_open(s, master);
		else
			two_cells(s, q->server, r->error == ERROR_OK);
		return true;
	}
	if (v->cell_id.known) {
		v->own = true;
		if (q->place == 0) {
			survey_places(s, q->server);
			survey_note_alias(s, q->server, r);
		}
	}
	if (s->survey->open == 0)
		survey_end(s);
	return true;
}

void survey_tick(struct session *s)
{
	if (s->survey != NULL && s->now_ns >= s->survey->until_ns)
		survey_end(s);
}

int64_t survey_next_tick(const struct session *s)
{
	return s->survey != NULL ? s->survey->until_ns : TIME_NEVER;
}

void session_places(struct session *s, uint64_t question, uint32_t count)
{
	const struct survey_question *q = question_find(s, question);

	for (uint32_t i = 0; i < s->server_count; i++) {
		if ((q != NULL && q->server == i) || s->servers[i].question == question)
			s->servers[i].places = count;
	}
}

/* ---- what the sessions of a process share --------------------------------------------------- */

const uint8_t *session_agreed(const struct session *s)
{
	return s->agreed.known ? s->agreed.bytes : NULL;
}

void session_agree(struct session *s, const uint8_t cell_id[WIRE_CELL_ID_BYTES])
{
	s->agreed = id_of((struct bytes){cell_id, WIRE_CELL_ID_BYTES});
}
