/*
 * Brings back a replica that lost its Paxos state: it asks to be admitted with a new start,
 * and shows the incarnation of the disk that it has. So a disk that was replaced meanwhile is
 * refused.
 *
 * Until the master has agreed, all files stay as they are. Then they are set aside, a new store
 * takes their place, and the process restarts. Asking may take as long as there is no master. So a
 * thread does it, and nothing waits for that thread:
 * the last of the two to let go frees what both use.
 *
 * A replica that was removed returns in the same way, but only when an administrator invites it
 * with `chubby cell resize`. The replica offers a join token, the administrator adds a member with
 * that token, and the replica joins as that member. Its old incarnation never votes again.
 */
#include "replica/replica_internal.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "replica/admission.h"

struct readmission {
	atomic_bool done;     /* one of the two has let go */
	atomic_bool admitted; /* set before the thread lets go */
	bool is_invited;      /* it asks as a former member, not because of damage */
	char *from, *cell, *web_address;
	uint8_t token[WIRE_INCARNATION_BYTES];
	struct admission admission;
	char *why;  /* kept with the files that are set aside */
	char *data; /* the directory */
};

static void unref(struct readmission *a)
{
	if (!atomic_exchange(&a->done, true))
		return;
	admission_release(&a->admission);
	free(a->from);
	free(a->cell);
	free(a->web_address);
	free(a->why);
	free(a->data);
	free(a);
}

/* Waits until the disk takes writes.
 * The master admits this disk once, and a full one could not use that. */
static void await_room(const struct readmission *a)
{
	const struct timespec pause = {.tv_sec = 1};
	char *trouble = NULL;
	bool logged = false;

	while (!atomic_load(&a->done) && store_probe(a->data, &trouble) != ERROR_OK) {
		if (!logged)
			log_error("the disk takes no writes: this replica asks for admission when "
				  "it does (%s)",
				  trouble);
		logged = true;
		free(trouble);
		trouble = NULL;
		nanosleep(&pause, NULL);
	}
}

static void *ask_main(void *readmission)
{
	struct readmission *a = readmission;
	const struct admission_options want = {
		.from = a->from,
		.cell = a->cell,
		.token = {a->token, sizeof(a->token)},
		.web_address = a->web_address,
		.timeout_ns = ADMISSION_FOR_EVER_NS,
	};
	char *trouble = NULL;

	await_room(a);
	if (admission_ask(&want, &a->admission, &trouble) == ERROR_OK)
		atomic_store(&a->admitted, true);
	else if (a->is_invited)
		log_debug("this replica is not admitted again: %s", trouble);
	else
		log_error("this replica is not admitted again: %s", trouble);
	free(trouble);
	unref(a);
	return NULL;
}

static void put_incarnation(uint8_t to[WIRE_INCARNATION_BYTES], struct incarnation i)
{
	for (int k = 0; k < 8; k++) {
		to[k] = (uint8_t)(i.high >> (56 - 8 * k));
		to[8 + k] = (uint8_t)(i.low >> (56 - 8 * k));
	}
}

/* The token is derived from the incarnation, so that it survives a restart. The two must differ, or
 * adding the member would make the old disk valid again. */
void readmission_token(const struct replica *r, uint8_t ret_token[WIRE_INCARNATION_BYTES])
{
	const struct incarnation own = r->identity->incarnation;

	put_incarnation(ret_token, (struct incarnation){.high = ~own.high, .low = ~own.low});
}

static struct readmission *begin(const struct replica *r, bool is_invited)
{
	struct readmission *a = mem_zalloc(sizeof(*a));

	a->from = replica_other_addresses(r);
	a->cell = mem_strdup(r->identity->cell_name);
	a->web_address = mem_strdup(replica_own_member(r)->web_address);
	a->why = mem_strdup(is_invited ? "it was removed from the cell"
				       : engine_trouble(r->engine));
	a->data = mem_strdup(r->config->data);
	a->is_invited = is_invited;
	if (is_invited)
		readmission_token(r, a->token);
	else
		put_incarnation(a->token, r->identity->incarnation);
	if (a->from[0] == '\0' || !thread_begin(ask_main, a, NULL))
		atomic_store(&a->done, true);
	else if (!is_invited)
		log_info("asking the master to admit this replica again, as a new member");
	return a;
}

static bool was_refused(const struct readmission *a)
{
	return a != NULL && atomic_load(&a->done) && !atomic_load(&a->admitted);
}

void readmission_invite(struct replica *r)
{
	if (was_refused(r->readmission))
		readmission_end(r);
	if (r->readmission == NULL && !r->storage_failed)
		r->readmission = begin(r, true);
}

bool readmission_turn(struct replica *r)
{
	bool is_invited;

	if (was_refused(r->readmission) && r->readmission->is_invited)
		readmission_end(r);
	is_invited = r->readmission != NULL && r->readmission->is_invited;
	if (r->storage_failed || (!is_invited && engine_state(r->engine) != WIRE_REPLICA_LOST))
		return false;
	if (r->readmission == NULL)
		r->readmission = begin(r, false);
	return atomic_load(&r->readmission->done) && atomic_load(&r->readmission->admitted);
}

/* Sets the old files aside and creates a new store. After a crash between the two steps the
 * directory holds a lost memory whose incarnation is used up:
 * the log then says which command helps. */
bool readmission_create_store(struct replica *r)
{
	struct admission *a = &r->readmission->admission;
	char *where = NULL, *trouble = NULL;
	bool good = store_set_aside(r->config->data, r->readmission->why, &where, &trouble) ==
			    ERROR_OK &&
		    admission_create_store(a, r->config->data, ADMISSION_FOR_EVER_NS, &trouble) ==
			    ERROR_OK;

	if (good && r->readmission->is_invited) {
		store_discard_aside(where);
		log_info("admitted as a new member; the data of the removed member is deleted");
	} else if (good) {
		log_info("admitted again; the files of before are in %s", where);
	} else {
		log_error("admitted again, but starting as a new member failed: %s", trouble);
	}
	free(where);
	free(trouble);
	return good;
}

void readmission_end(struct replica *r)
{
	if (r->readmission != NULL)
		unref(r->readmission);
	r->readmission = NULL;
}
