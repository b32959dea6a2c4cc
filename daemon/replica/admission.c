/* Asks the master to admit this disk, again and again: a new replica may come while there is no
 * master, or while another change of the members is under way. */
#include "replica/admission.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/clock.h"
#include "support/log.h"
#include "engine/engine.h"
#include "admin/operator.h"
#include "replica/disk_wait.h"

#define REPLY_MAX_BYTES ((size_t)1 << 20)
/* Timeout of one question; the master answers when the change is complete. */
#define ASK_NS (5 * NS_PER_S)
#define AGAIN_NS (500 * NS_PER_MS)
/* Time without a master after which this is no mere election. */
#define NO_MASTER_NS (30 * NS_PER_S)

static const char no_master[] =
	"no replica has been master for 30 seconds. If a majority of the replicas lost their "
	"disks, the cell cannot go on: see `chubbyd restore --help` for a new cell from a backup, "
	"or from what one replica still has";

/* ---- the master's answer -------------------------------------------------------------------- */

static void keep_text(char to[STORE_TEXT_MAX_BYTES], const char *text)
{
	(void)snprintf(to, STORE_TEXT_MAX_BYTES, "%s", text);
}

static void keep_member(void *identity, const struct engine_member *from)
{
	struct store_identity *id = identity;
	struct store_member *m = &id->members[id->member_count++];

	m->replica = from->replica;
	m->incarnation = from->incarnation;
	keep_text(m->address, from->address);
	keep_text(m->peer_address, from->peer_address);
}

static struct store_member *self_of(struct store_identity *id)
{
	for (uint32_t i = 0; i < id->member_count; i++) {
		if (replica_equal(id->members[i].replica, id->self) &&
		    incarnation_equal(id->members[i].incarnation, id->incarnation))
			return &id->members[i];
	}
	return NULL;
}

/* Reads the master's reply. False: no version of this program sends such a reply. */
static bool take_reply(const struct reply *r, const struct admission_options *want,
		       struct incarnation life, struct admission *ret_admission)
{
	struct store_identity *id = &ret_admission->identity;
	struct store_member *self;

	*id = (struct store_identity){
		.cell_id_high = r->join.cell_id_high,
		.cell_id_low = r->join.cell_id_low,
		.created_unix_ms = r->join.created_unix_ms,
		.self = r->join.replica,
		.incarnation = life,
		.format = STORE_SCHEMA_MEMBERS, /* the log or the state tells a later one */
	};
	if (r->join.handle_key.size != sizeof(id->handle_key) || r->join.cell.size == 0 ||
	    r->join.cell.size >= sizeof(id->cell_name) ||
	    !engine_read_members(r->join.members, keep_member, id))
		return false;
	memcpy(id->handle_key, r->join.handle_key.data, sizeof(id->handle_key));
	memcpy(id->cell_name, r->join.cell.data, r->join.cell.size);
	self = self_of(id);
	if (self == NULL)
		return false;
	if (want->web_address != NULL)
		keep_text(self->web_address, want->web_address);
	return buffer_append(&ret_admission->members, r->join.members);
}

static struct request request_of(const struct admission_options *want, const uint8_t life[16])
{
	struct request r = {.kind = MESSAGE_JOIN};

	if (want->cell != NULL)
		r.cell = bytes_of_text(want->cell);
	r.join.token = want->token;
	r.join.incarnation = (struct bytes){life, 16};
	if (want->address != NULL)
		r.join.address = bytes_of_text(want->address);
	if (want->peer_address != NULL)
		r.join.peer_address = bytes_of_text(want->peer_address);
	return r;
}

/* Returns whether the error is temporary: the master changes, another change is under way, or the
 * cell could not spare a vote just now. */
static bool is_temporary(enum error e)
{
	return e == ERROR_BUSY || e == ERROR_UNAVAILABLE || e == ERROR_NOT_MASTER ||
	       e == ERROR_CANCELLED || e == ERROR_DEADLINE_EXCEEDED || e == ERROR_GUARD_FAILED;
}

struct retries {
	int64_t until_ns;
	int64_t master_ns; /* when a master answered last, or asking began; 0: the hint was given */
	char logged[512];
};

/* Logs each reason once, and waits before the next question. */
static void wait_for_master(struct retries *p, enum error e, const char *why)
{
	const struct timespec pause = {.tv_nsec = AGAIN_NS};
	bool answered = e == ERROR_BUSY || e == ERROR_CANCELLED || e == ERROR_GUARD_FAILED;

	if (answered && strncmp(p->logged, why, sizeof(p->logged) - 1) != 0) {
		(void)snprintf(p->logged, sizeof(p->logged), "%s", why);
		log_info("waiting to be admitted: %s", why);
	}
	if (answered)
		p->master_ns = clock_now_ns();
	if (p->master_ns != 0 && clock_now_ns() - p->master_ns > NO_MASTER_NS) {
		log_warning("waiting to be admitted: %s", no_master);
		p->master_ns = 0;
	}
	nanosleep(&pause, NULL);
}

static enum error ask(struct chubby_operator *o, const struct request *r,
		      const struct admission_options *want, struct arena *arena,
		      struct reply *ret_reply, char **ret_trouble)
{
	struct retries retries = {clock_now_ns() + want->timeout_ns, clock_now_ns(), ""};

	for (;;) {
		struct chubby_error why = {0};
		enum error e;

		arena_release(arena);
		e = operator_call(o, r, false, ASK_NS, arena, ret_reply, &why);
		if (e == ERROR_OK)
			return e;
		if (!is_temporary(e) || clock_now_ns() >= retries.until_ns) {
			*ret_trouble = mem_strdup(why.message);
			return e;
		}
		wait_for_master(&retries, e, why.message);
		if (want->data != NULL && store_is_there(want->data)) {
			*ret_trouble = mem_format("%s holds a store by now", want->data);
			return ERROR_EXISTS;
		}
	}
}

static struct incarnation incarnation_of(const uint8_t life[16])
{
	struct incarnation i = {0};

	for (int k = 0; k < 8; k++) {
		i.high = i.high << 8 | life[k];
		i.low = i.low << 8 | life[8 + k];
	}
	return i;
}

enum error admission_ask(const struct admission_options *want, struct admission *ret_admission,
			 char **ret_trouble)
{
	struct chubby_operator *o = NULL;
	struct chubby_error why = {0};
	struct reply reply = {0};
	struct arena arena;
	uint8_t life[16];
	struct request r;
	enum error e;

	buffer_init(&ret_admission->members, REPLY_MAX_BYTES);
	e = operator_open(want->from, want->cell, &o, &why);
	if (e != ERROR_OK) {
		*ret_trouble = mem_strdup(why.message);
		return e;
	}
	arena_init(&arena, REPLY_MAX_BYTES);
	clock_random_bytes(life, sizeof(life));
	r = request_of(want, life);
	e = ask(o, &r, want, &arena, &reply, ret_trouble);
	if (e == ERROR_OK && !take_reply(&reply, want, incarnation_of(life), ret_admission)) {
		*ret_trouble = mem_strdup(
			"the master's answer about the cell cannot be understood");
		e = ERROR_MALFORMED;
	}
	arena_release(&arena);
	operator_close(o);
	return e;
}

enum error admission_create_store(const struct admission *a, const char *data, int64_t timeout_ns,
				  char **ret_trouble)
{
	int64_t until_ns = clock_now_ns() + timeout_ns;

	for (bool logged = false;; logged = true) {
		enum error e = store_join(data, &a->identity, buffer_view(&a->members),
					  ret_trouble);

		if ((e != ERROR_STORAGE_FULL && e != ERROR_STORAGE_IO) ||
		    clock_now_ns() >= until_ns)
			return e;
		if (!logged)
			log_error("%s. This disk was admitted, which happens once: make room, and "
				  "let this process go on",
				  *ret_trouble);
		if (disk_wait())
			return ERROR_CANCELLED;
		free(*ret_trouble);
		*ret_trouble = NULL;
	}
}

void admission_release(struct admission *a)
{
	buffer_release(&a->members);
}
