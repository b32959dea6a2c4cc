/* The tables of chubby.v1, shared by the files of wire/. Private to them and to the tests. */
#ifndef CHUBBY_WIRE_TABLES_H
#define CHUBBY_WIRE_TABLES_H

#include "wire/fields.h"
#include "wire/message.h"

/* By kind; no rows where a message is empty or the kind has none. */
extern const struct fields wire_requests[MESSAGE_KIND_END];
extern const struct fields wire_replies[MESSAGE_KIND_END];

/* A struct reply whose `error` is not OK, as chubby.v1.Error. */
extern const struct fields wire_error;

/* The contents of an envelope. The message comes first, since its tables start at offset 0. */
struct client_envelope {
	struct request request;
	uint64_t call_id;
};
struct server_envelope {
	struct reply reply;
	uint64_t call_id;
	/* For writing: the refusal of the call, which a push never has. Reading sets
	 * reply.error. */
	enum error refusal;
};
extern const struct fields wire_client_envelope;
extern const struct fields wire_server_envelope;
extern const struct fields wire_lane;

extern const struct fields wire_stat;
extern const struct fields wire_grant, wire_stamp;
extern const struct fields wire_event;
extern const struct fields wire_held;
extern const struct fields wire_invalidation;
extern const struct fields wire_dir_entry;
extern const struct fields wire_multi_op;
extern const struct fields wire_guest;
extern const struct fields wire_znode_counters;
extern const struct fields wire_znode;
extern const struct fields wire_znode_op;
extern const struct fields wire_look_item;
extern const struct fields wire_replica_status;
extern const struct fields wire_lock_party, wire_lock_summary;
extern const struct fields wire_hold_report;
extern const struct fields wire_hold;
extern const struct fields wire_history_limits, wire_unused_node, wire_znode_root, wire_principal;
extern const struct fields wire_contender;
extern const struct fields wire_lock_status;
extern const struct fields wire_session_status;
extern const struct fields wire_verdict;
extern const struct fields wire_planned_member;
extern const struct fields wire_plan, wire_stored_backup;

/* Returns the reply with a message that fits: it is cut between two characters, and an empty one
 * is replaced by the text of the error. */
struct reply wire_error_reply(const struct reply *r);
/* Replaces an error of a newer version, after reading, by the nearest known one. */
void wire_error_settle(struct reply *r);

#endif
