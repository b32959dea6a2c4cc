/*
 * member_list: the members of the cell, and their addresses, as far as the log is applied.
 *
 * The log has changes of members (member_log.h). After the part that paxos reads, a change holds
 * what the other replicas need to know: for each member, in the same order,
 *
 *   u8 flags | u8 replica that it replaces, or 0 | address for clients, NUL |
 *   address for the other replicas, NUL
 *
 * The change of `chubby upgrade finish` ends with one more byte: the cell's new format.
 *
 * The cell keeps the changes that count beside its rows, so that the state of a slot includes the
 * members at that slot:
 *
 *   twice (now, next): u64 slot | u32 size | the value of the change
 *
 * Until the first change the members are those with which the cell was made.
 */
#ifndef CHUBBY_ENGINE_MEMBER_LIST_H
#define CHUBBY_ENGINE_MEMBER_LIST_H

#include "engine/engine.h"

struct member_list {
	struct paxos_history history;
	/* Changes that made history.now and .next; NULL: genesis, or none. */
	struct value *now, *next;
	/* The members of now, with newer addresses if they have some, then those that come next.
	 * Texts point into the two values, or into the configuration. */
	uint32_t count;
	struct engine_member members[MEMBERS_MAX];
	uint32_t first_count;
	struct engine_member first[MEMBERS_MAX]; /* the members of genesis */
};

void member_list_init(struct member_list *r, uint32_t count, const struct engine_member *members);
void member_list_release(struct member_list *r);
/* Reads what a cell kept. Returns false if it makes no sense; then nothing changed. */
MUST_USE bool member_list_load(struct member_list *r, struct bytes kept);
/* Writes what the cell must keep. */
void member_list_save(const struct member_list *r, struct buffer *ret_kept);
/* Tells that a slot is applied. Returns whether it changed something. */
bool member_list_applied(struct member_list *r, struct slot slot, const struct value *value);

/* Returns the member, or NULL. */
const struct engine_member *member_list_find(const struct member_list *r,
					     struct replica_id replica);
/* Encodes members as a change that follows the newest one. Returns false if an address makes no
 * sense, or is too long. */
MUST_USE bool member_list_encode(const struct engine_member *members, uint32_t count,
				 struct paxos_membership *ret_members, struct buffer *ret_about);

#endif
