/*
 * Asks a real master for each method as each kind of principal, and prints who gets it, as the
 * table of proto/chubby/v1/README.md. What a method needs (master/methods.h) is compared with that.
 */
#include <stdio.h>

#include "access_world.h"
#include "master/methods.h"
#include "wire/codec.h"

#define FILE_PATH "/ls/local/data/file"
#define ROOT_PATH "/ls/local/data/zookeeper"

static const struct {
	const char *name, *principal;
} askers[] = {
	{"anonymous", ""},
	{"stranger", "spiffe://local/client/stranger"},
	{"reader", "spiffe://local/client/reader"},
	{"writer", "spiffe://local/client/writer"},
	{"owner", "spiffe://local/client/owner"},
	{"operator", "spiffe://local/client/operator"},
	{"administrator", ADMINISTRATOR},
};
#define ASKERS (sizeof(askers) / sizeof(askers[0]))

static const struct question {
	enum message_kind kind;
	const char *words; /* after the method's name; NULL: nothing */
	uint32_t uses;     /* OPEN: asked for */
	bool create;       /* or whatever else the words say */
} questions[] = {
	{MESSAGE_FIND_MASTER, NULL, 0, false},
	{MESSAGE_CREATE_SESSION, NULL, 0, false},
	{MESSAGE_KEEP_ALIVE, "of an own session", 0, false},
	{MESSAGE_END_SESSION, "of an own session", 0, false},
	{MESSAGE_OPEN, "to read", HANDLE_READ, false},
	{MESSAGE_OPEN, "to write and lock", HANDLE_WRITE, false},
	{MESSAGE_OPEN, "to change the ACL", HANDLE_CHANGE_ACL, false},
	{MESSAGE_OPEN, "to make a node", HANDLE_WRITE, true},
	{MESSAGE_CLOSE, NULL, 0, false},
	{MESSAGE_GET_CONTENTS_AND_STAT, NULL, 0, false},
	{MESSAGE_GET_STAT, NULL, 0, false},
	{MESSAGE_READ_DIR, NULL, 0, false},
	{MESSAGE_SET_CONTENTS, NULL, 0, false},
	{MESSAGE_SET_ACL, NULL, 0, false},
	{MESSAGE_DELETE, NULL, 0, false},
	{MESSAGE_ACQUIRE, NULL, 0, false},
	{MESSAGE_WAIT, NULL, 0, false},
	{MESSAGE_CANCEL, NULL, 0, false},
	{MESSAGE_RELEASE, NULL, 0, false},
	{MESSAGE_CHECK_SEQUENCER, NULL, 0, false},
	{MESSAGE_READ, NULL, 0, false},
	{MESSAGE_WATCH, NULL, 0, false},
	{MESSAGE_CONTENDERS, NULL, 0, false},
	{MESSAGE_CONTENDERS, "with a path", 0, true},
	{MESSAGE_OFFER, NULL, 0, false},
	{MESSAGE_CLAIM, NULL, 0, false},
	{MESSAGE_CLAIM, "of a new node", 0, true},
	{MESSAGE_EXTEND, NULL, 0, false},
	{MESSAGE_UNCLAIM, NULL, 0, false},
	{MESSAGE_MULTI, "with a guard", 0, false},
	{MESSAGE_MULTI, "with a change", 0, true},
	{MESSAGE_VISIT, NULL, 0, false},
	{MESSAGE_RENEW, NULL, 0, false},
	{MESSAGE_CHANGE, NULL, 0, false},
	{MESSAGE_LOOK, NULL, 0, false},
	{MESSAGE_REPORT_DEATH, "of an own session", 0, false},
	{MESSAGE_REPORT_DEATH, "of another principal's session", 0, true},
	{MESSAGE_STATUS, NULL, 0, false},
	{MESSAGE_LIST_LOCKS, "of the cell", 0, false},
	{MESSAGE_LIST_LOCKS, "of a node", 0, true},
	{MESSAGE_LIST_SESSIONS, NULL, 0, false},
	{MESSAGE_END_SESSION_OF, NULL, 0, false},
	{MESSAGE_REVOKE_LOCK, NULL, 0, false},
	{MESSAGE_PRUNE, NULL, 0, false},
	{MESSAGE_TRANSFER_MASTER, NULL, 0, false},
	{MESSAGE_BACKUP, NULL, 0, false},
	{MESSAGE_CHANGE_MEMBER, NULL, 0, false},
	{MESSAGE_JOIN, "with a token", 0, false},
	{MESSAGE_JOIN, "without one", 0, true},
	{MESSAGE_CHECK_ACCESS, "about oneself", 0, false},
	{MESSAGE_CHECK_ACCESS, "about another", 0, true},
	{MESSAGE_HISTORY, "of a node", 0, false},
	{MESSAGE_HISTORY, "of a node that is gone", 0, true},
	{MESSAGE_SET_HISTORY_LIMITS, NULL, 0, false},
	{MESSAGE_USAGE, "of the cell", 0, false},
	{MESSAGE_USAGE, "of a file", 0, true},
	{MESSAGE_SET_CAPACITY, NULL, 0, false},
	{MESSAGE_SET_QUOTA, NULL, 0, false},
	{MESSAGE_INIT_CELL, NULL, 0, false},
};
#define QUESTIONS (sizeof(questions) / sizeof(questions[0]))

static void make_root(struct world *w)
{
	struct request r = {.kind = MESSAGE_OPEN,
			    .session = session_of(w, ADMINISTRATOR),
			    .open = {.path = bytes_of_text(ROOT_PATH),
				     .handle_number = {1},
				     .create = WIRE_CREATE_MUST,
				     .kind = WIRE_NODE_ZNODE}};

	CHECK(ask(w, ADMINISTRATOR, &r)->error == ERROR_OK);
}

static void prepare(struct world *w)
{
	access_world(w);
	make_node(w, "/ls/local/acl/owners", "spiffe://local/client/owner");
	make_node(w, "/ls/local/acl/writers", "@owners\nspiffe://local/client/writer");
	make_node(w, "/ls/local/acl/readers", "@writers\nspiffe://local/client/reader");
	make_node(w, "/ls/local/acl/operate", "spiffe://local/client/operator");
	make_node(w, "/ls/local/data", NULL);
	set_acl(w, "/ls/local/data", "readers", "writers", "owners");
	make_node(w, FILE_PATH, "text");
	make_root(w);
}

/* A lock that another session holds; its sequencer. */
static struct bytes take_lock(struct world *w)
{
	struct request r = {.kind = MESSAGE_ACQUIRE,
			    .session = session_of(w, ADMINISTRATOR),
			    .acquire = {.mode = WIRE_LOCK_EXCLUSIVE, .lock_delay_ns = -1}};

	r.handle = open_as(w, ADMINISTRATOR, r.session, FILE_PATH, 1, HANDLE_WRITE,
			   WIRE_CREATE_NEVER)
			   ->open.handle;
	CHECK(ask(w, ADMINISTRATOR, &r)->error == ERROR_OK);
	return bytes_of_text(world_answer(w, (struct call_id){w->next_call - 1})->sequencer);
}

/* What the method needs its handle for is what it asks for when it opens. */
static bool open_for(struct world *w, const struct question *q, const char *who, struct request *r)
{
	uint32_t uses = method_of(q->kind)->uses;
	const char *path = q->kind == MESSAGE_READ_DIR ? "/ls/local/data" : FILE_PATH;
	struct reply *a;

	if (q->kind == MESSAGE_CONTENDERS && !q->create)
		uses = HANDLE_READ;
	if (q->kind >= MESSAGE_VISIT && q->kind <= MESSAGE_LOOK)
		path = ROOT_PATH;
	if (uses == 0 && q->kind != MESSAGE_CLOSE)
		return true;
	/* Everybody has something that he may close. */
	if (q->kind == MESSAGE_CLOSE)
		path = "/ls/local";
	a = open_as(w, who, r->session, path, 1, uses, WIRE_CREATE_NEVER);
	r->handle = a->open.handle;
	return a->error == ERROR_OK;
}

static void fill_for_claims(const struct question *q, struct request *r)
{
	if (q->kind == MESSAGE_CONTENDERS && q->create)
		r->contenders.path = bytes_of_text(FILE_PATH);
	if (q->kind >= MESSAGE_CLAIM && q->kind <= MESSAGE_UNCLAIM)
		r->claim = (struct wire_claim){
			.path = bytes_of_text(q->create ? "/ls/local/data/new" : FILE_PATH),
			.id = bytes_of_text("id"),
			.life_ns = NS_PER_S,
		};
}

/* The directory is no semaphore, so the call is not held. Rights are checked before that. */
static void fill_for_offer(const struct question *q, struct request *r)
{
	if (q->kind != MESSAGE_OFFER)
		return;
	r->offer.path = bytes_of_text("/ls/local/data");
	r->offer.slots = 1;
}

static void fill_for_death(struct world *w, const struct question *q, struct request *r)
{
	static uint8_t id[WIRE_CELL_ID_BYTES];

	if (q->kind != MESSAGE_REPORT_DEATH)
		return;
	master_cell_id(cell_meta(w->cell), id);
	r->cell_id = (struct bytes){id, sizeof(id)};
	r->report_death.session = q->create ? session_of(w, "uid:4711") : r->session;
}

static void fill(struct world *w, const struct question *q, const char *who, struct request *r,
		 struct wire_multi_op *op)
{
	static const uint8_t token[WIRE_INCARNATION_BYTES] = {1};

	switch (q->kind) {
	case MESSAGE_OPEN:
		r->open.path = bytes_of_text(q->create ? "/ls/local/data/new" : FILE_PATH);
		r->open.handle_number.n = 2;
		r->open.read = (q->uses & HANDLE_READ) != 0;
		r->open.write = (q->uses & HANDLE_WRITE) != 0;
		r->open.change_acl = (q->uses & HANDLE_CHANGE_ACL) != 0;
		r->open.create = q->create ? WIRE_CREATE_MUST : WIRE_CREATE_NEVER;
		break;
	case MESSAGE_KEEP_ALIVE:
		r->keep_alive.immediate = true;
		break;
	case MESSAGE_ACQUIRE:
		r->acquire.mode = WIRE_LOCK_EXCLUSIVE;
		break;
	case MESSAGE_CHECK_SEQUENCER:
		r->check_sequencer.sequencer = take_lock(w);
		break;
	case MESSAGE_READ:
		r->read.path = bytes_of_text(FILE_PATH);
		break;
	case MESSAGE_WATCH:
		r->watch.path = bytes_of_text(FILE_PATH);
		r->watch.after = 1; /* something has changed since, so that the call is not held */
		break;
	case MESSAGE_MULTI:
		*op = (struct wire_multi_op){.kind = q->create ? MULTI_WRITE : MULTI_GUARD_EXISTS,
					     .path = bytes_of_text(FILE_PATH)};
		r->multi.count = 1;
		r->multi.ops = op;
		break;
	case MESSAGE_LIST_LOCKS:
		if (q->create)
			r->list_locks.path = bytes_of_text(FILE_PATH);
		break;
	case MESSAGE_HISTORY:
		r->history.path = bytes_of_text(q->create ? "/ls/local/data/gone" : FILE_PATH);
		break;
	case MESSAGE_USAGE:
		r->usage.path = bytes_of_text(q->create ? FILE_PATH : "");
		break;
	case MESSAGE_SET_QUOTA:
		r->set_quota.path = bytes_of_text("/ls/local/data");
		break;
	case MESSAGE_END_SESSION_OF:
		r->end_session_of.session = session_of(w, ADMINISTRATOR);
		break;
	case MESSAGE_PRUNE:
		r->prune.path = bytes_of_text("/ls/local/data");
		break;
	case MESSAGE_REVOKE_LOCK:
		r->revoke_lock.path = bytes_of_text(FILE_PATH);
		break;
	case MESSAGE_JOIN:
		if (!q->create)
			r->join.token = (struct bytes){token, sizeof(token)};
		break;
	case MESSAGE_CHECK_ACCESS:
		r->check_access.path = bytes_of_text(FILE_PATH);
		r->check_access.principal = bytes_of_text(q->create ? "uid:1" : who);
		break;
	default:
		break;
	}
}

/* These are answered by others, who ask the master first. */
static bool is_elsewhere(enum message_kind kind)
{
	return kind == MESSAGE_STATUS || kind == MESSAGE_BACKUP || kind == MESSAGE_CHANGE_MEMBER ||
	       kind == MESSAGE_JOIN || kind == MESSAGE_TRANSFER_MASTER || kind == MESSAGE_INIT_CELL;
}

static bool is_served(const struct question *q, const char *who)
{
	static struct world w;
	struct request r = {.kind = q->kind, .principal = bytes_of_text(who)};
	char why[WIRE_TEXT_MAX_BYTES];
	struct wire_multi_op op;
	struct reply refusal;
	enum error e;
	bool allowed;

	prepare(&w);
	/* Without a name there is no own session, only somebody else's. */
	r.session = session_of(&w, who[0] != '\0' ? who : ADMINISTRATOR);
	fill(&w, q, who, &r, &op);
	fill_for_claims(q, &r);
	fill_for_offer(q, &r);
	fill_for_death(&w, q, &r);
	if (is_elsewhere(q->kind)) {
		allowed = !master_refuses(w.master, &r, &refusal, why);
	} else if (!open_for(&w, q, who, &r)) {
		allowed = false;
	} else {
		e = ask(&w, who, &r)->error;
		allowed = e != ERROR_PERMISSION_DENIED && e != ERROR_UNAUTHENTICATED &&
			  e != ERROR_SESSION_EXPIRED;
	}
	world_free(&w);
	return allowed;
}

/* "Chubby.Open" */
static void print_name(enum message_kind kind)
{
	const char *path = wire_method_path(kind) + strlen("/chubby.v1.");

	printf("| `%.*s.%s`", (int)strcspn(path, "/"), path, strchr(path, '/') + 1);
}

static void print_needs(const struct method *m)
{
	static const char *const uses[] = {"read", "write", "read and write", "change the ACL"};
	const char *separator = "";

	printf(" | ");
	if (m->role != ROLE_NONE) {
		printf("the role `%s`", m->role == ROLE_LOOK      ? "look"
					: m->role == ROLE_OPERATE ? "operate"
								  : "administer");
		separator = "; ";
	}
	if (m->uses != 0) {
		printf("%sa handle to %s", separator, uses[m->uses - 1]);
		separator = "; ";
	}
	if (m->also != NULL)
		printf("%s%s", separator, m->also);
	else if (separator[0] == '\0')
		printf("%s", m->in_session ? "an own session" : "a name");
	printf(" |\n");
}

static bool is_asked(enum message_kind kind)
{
	for (size_t i = 0; i < QUESTIONS; i++) {
		if (questions[i].kind == kind)
			return true;
	}
	return false;
}

int main(void)
{
	static const char *const streams[] = {"Chubby.Session", "Chubby.Sessions"};

	printf("| method |");
	for (size_t a = 0; a < ASKERS; a++)
		printf(" %s |", askers[a].name);
	printf(" needs |\n| --- |");
	for (size_t a = 0; a <= ASKERS; a++)
		printf(" --- |");
	printf("\n");
	for (size_t i = 0; i < QUESTIONS; i++) {
		const struct question *q = &questions[i];
		const struct method *m = method_of(q->kind);

		/* A method whose row is missing would admit every caller. */
		CHECK(m->serve != NULL || m->layer != REQUEST_OF_MASTER || m->role != ROLE_NONE);
		print_name(q->kind);
		printf("%s%s |", q->words != NULL ? " " : "", q->words != NULL ? q->words : "");
		for (size_t a = 0; a < ASKERS; a++)
			printf(" %s%s", is_served(q, askers[a].principal) ? "yes" : "–",
			       a + 1 < ASKERS ? " |" : "");
		print_needs(m);
	}
	for (size_t i = 0; i < sizeof(streams) / sizeof(streams[0]); i++) {
		printf("| `%s` |", streams[i]);
		for (size_t a = 0; a < ASKERS; a++)
			printf(" %s", a + 1 < ASKERS ? "|" : "");
		print_needs(&(struct method){.also = "each message in it is a request of its own"});
	}
	for (int kind = 0; kind < MESSAGE_KIND_END; kind++) {
		if (wire_method_path((enum message_kind)kind) != NULL &&
		    !is_asked((enum message_kind)kind)) {
			fprintf(stderr, "nobody asks for %s\n",
				message_kind_name((enum message_kind)kind));
			return 1;
		}
	}
	return 0;
}
