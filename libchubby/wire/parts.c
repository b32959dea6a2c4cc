/* The messages that stand inside requests and replies. */
#include "wire/tables.h"

#include "chubby/v1/admin.pb.h"
#include "chubby/v1/chubby.pb.h"

#define FIELD_PACKAGE chubby_v1

_Static_assert(WIRE_NODE_ZNODE == (int)chubby_v1_NodeKind_NODE_ZNODE, "node kinds differ");
_Static_assert(ZNODE_SET_COUNTERS == (int)chubby_v1_ZnodeOp_Kind_ZNODE_SET_COUNTERS,
	       "operations differ");
_Static_assert(WIRE_LOCK_SHARED == (int)chubby_v1_LockMode_LOCK_SHARED &&
		       WIRE_LOCK_EXCLUSIVE == (int)chubby_v1_LockMode_LOCK_EXCLUSIVE,
	       "lock modes differ");
_Static_assert(WIRE_REPLICA_FAILED == (int)chubby_v1_ReplicaState_REPLICA_FAILED,
	       "replica states differ");
#define SAME_CODE(name, number, grpc, exit_code, text)                                             \
	_Static_assert((int)ERROR_##name == (int)chubby_v1_Code_##name, "error numbers differ");
ERROR_TABLE(SAME_CODE)
#undef SAME_CODE

/* A mode in answers, which a newer server may send. Requests only have modes that both sides
 * know. */
#define LOCK_MODE(m, f, s, at) ENUM_OR(m, f, s, at, WIRE_LOCK_EXCLUSIVE, WIRE_LOCK_UNKNOWN)

static const struct field stamp_rows[] = {
	U64(Stamp, epoch, wire_stamp, epoch),
	U64(Stamp, count, wire_stamp, count),
};
const struct fields wire_stamp = FIELDS(stamp_rows);

static const struct field error_rows[] = {
	ERROR_NUMBER(Error, code, reply, error),
	SHOWN(Error, message, reply, message, 4 * WIRE_TEXT_MAX_BYTES),
	TEXT(Error, master_address, reply, master_address, WIRE_ADDRESS_MAX_BYTES),
	U64(Error, epoch, reply, epoch),
	MS_UP(Error, retry_after_ms, reply, retry_after_ns),
	U64(Error, generation, reply, generation),
	U32_IF(Error, failed_op, reply, failed_op, has_failed_op),
	U32(Error, grpc_status, reply, grpc_status),
	BYTES(Error, cell_id, reply, cell_id, WIRE_CELL_ID_BYTES),
	BOOL(Error, cachable, reply, cachable),
	MESSAGE_IF(Error, stamp, reply, stamp, &wire_stamp, stamp.present),
};
const struct fields wire_error = FIELDS(error_rows);

static const struct field stat_rows[] = {
	ENUM(Stat, kind, wire_stat, kind, WIRE_NODE_ZNODE),
	BOOL(Stat, ephemeral, wire_stat, ephemeral),
	U64(Stat, instance, wire_stat, instance),
	U64(Stat, contents_generation, wire_stat, contents_generation),
	U64(Stat, lock_generation, wire_stat, lock_generation),
	U64(Stat, acl_generation, wire_stat, acl_generation),
	FIXED64(Stat, checksum, wire_stat, checksum),
	U32(Stat, size_bytes, wire_stat, size_bytes),
	U32(Stat, child_count, wire_stat, child_count),
	LOCK_MODE(Stat, lock_mode, wire_stat, lock_mode),
	U32(Stat, holder_count, wire_stat, holder_count),
	U32(Stat, waiter_count, wire_stat, waiter_count),
	I64(Stat, created_unix_ms, wire_stat, created_unix_ms),
	I64(Stat, modified_unix_ms, wire_stat, modified_unix_ms),
	NAMES(Stat, acl, wire_stat, acl, WIRE_NAME_MAX_BYTES, FIELD_UTF8),
	BOOL(Stat, znode, wire_stat, znode),
};
const struct fields wire_stat = FIELDS(stat_rows);

static const struct field grant_rows[] = {
	BYTES(Grant, sequencer, wire_grant, sequencer, WIRE_SEQUENCER_MAX_BYTES),
	U64(Grant, fencing_token, wire_grant, fencing_token),
	LOCK_MODE(Grant, mode, wire_grant, mode),
	U64(Grant, lock_generation, wire_grant, lock_generation),
	U64(Grant, revision, wire_grant, revision),
	U32(Grant, index, wire_grant, index),
};
const struct fields wire_grant = FIELDS(grant_rows);

static const struct field event_rows[] = {
	U64(Event, number, wire_event, number),
	ENUM(Event, kind, wire_event, kind, WIRE_EVENT_KIND_END - 1),
	U64(Event, handle_number, wire_event, handle_number),
	TEXT(Event, name, wire_event, name, WIRE_PATH_MAX_BYTES),
	U64(Event, revision, wire_event, revision),
	U32(Event, merged, wire_event, merged),
	SHOWN(Event, message, wire_event, message, WIRE_TEXT_MAX_BYTES),
	U64(Event, grant, wire_event, grant),
	BYTES(Event, rights, wire_event, rights, ZNODE_RIGHTS_MAX_BYTES),
	TEXT(Event, long_name, wire_event, long_name, WIRE_LONG_NAME_MAX_BYTES),
};
const struct fields wire_event = FIELDS(event_rows);

static const struct field held_rows[] = {
	U64(HeldLock, instance, wire_held, instance),
	U64(HeldLock, handle_number, wire_held, handle_number),
	U64(HeldLock, revision, wire_held, revision),
};
const struct fields wire_held = FIELDS(held_rows);

static const struct field invalidation_rows[] = {
	U64(Invalidation, number, wire_invalidation, number),
	TEXT(Invalidation, path, wire_invalidation, path, WIRE_PATH_MAX_BYTES),
	BOOL(Invalidation, children, wire_invalidation, children),
	BOOL(Invalidation, everything, wire_invalidation, everything),
};
const struct fields wire_invalidation = FIELDS(invalidation_rows);

static const struct field dir_entry_rows[] = {
	TEXT(DirEntry, name, wire_dir_entry, name, WIRE_NAME_MAX_BYTES),
	MESSAGE(DirEntry, stat, wire_dir_entry, stat, &wire_stat),
};
const struct fields wire_dir_entry = FIELDS(dir_entry_rows);

static const struct field multi_op_rows[] = {
	ENUM(MultiOp, kind, wire_multi_op, kind, WIRE_MULTI_CREATE_EPHEMERAL_NUMBERED),
	TEXT(MultiOp, path, wire_multi_op, path, WIRE_PATH_MAX_BYTES),
	U64(MultiOp, number, wire_multi_op, number),
	BYTES(MultiOp, contents, wire_multi_op, contents, WIRE_CONTENTS_MAX_BYTES),
	ENUM(MultiOp, node_kind, wire_multi_op, node_kind, WIRE_NODE_DIRECTORY),
	ENUM(MultiOp, mode, wire_multi_op, mode, WIRE_LOCK_EXCLUSIVE),
	BYTES(MultiOp, handle, wire_multi_op, handle, WIRE_HANDLE_MAX_BYTES),
};
const struct fields wire_multi_op = FIELDS_BULK(multi_op_rows, wire_multi_op, contents);

/* ---- znodes ---- */

static const struct field guest_rows[] = {
	U64(Guest, guest, wire_guest, guest),
	U64(Guest, visit, wire_guest, visit),
	MS_DOWN(Guest, backdate_ms, wire_guest, backdate_ns),
};
const struct fields wire_guest = FIELDS(guest_rows);

static const struct field znode_counters_rows[] = {
	I64(ZnodeCounters, created_unix_ms, znode_counters, created_unix_ms),
	I64(ZnodeCounters, modified_unix_ms, znode_counters, modified_unix_ms),
	U32(ZnodeCounters, writes, znode_counters, writes),
	U32(ZnodeCounters, children_made, znode_counters, children_made),
	U32(ZnodeCounters, rights_writes, znode_counters, rights_writes),
};
const struct fields wire_znode_counters = FIELDS(znode_counters_rows);

static const struct field znode_rows[] = {
	U64(Znode, instance, znode_view, instance),
	U64(Znode, contents_generation, znode_view, contents_generation),
	U64(Znode, children_generation, znode_view, children_generation),
	U64(Znode, owner, znode_view, owner),
	MESSAGE(Znode, counters, znode_view, counters, &wire_znode_counters),
	U32(Znode, size_bytes, znode_view, size_bytes),
	U32(Znode, child_count, znode_view, child_count),
	BOOL(Znode, is_null, znode_view, is_null),
	BOOL(Znode, container, znode_view, container),
	U32(Znode, number, znode_view, number),
	BYTES(Znode, rights, znode_view, rights, ZNODE_RIGHTS_MAX_BYTES),
	BYTES(Znode, contents, znode_view, contents, ZNODE_CONTENTS_MAX_BYTES),
	BYTES(Znode, names, znode_view, names, ZNODE_ROOM_MAX_BYTES),
};
const struct fields wire_znode = FIELDS_BULK(znode_rows, znode_view, contents);

static const struct field znode_op_rows[] = {
	ENUM_REQUIRED(ZnodeOp, kind, znode_op, kind, ZNODE_SET_COUNTERS),
	TEXT_SHORT(ZnodeOp, path, znode_op, path, WIRE_PATH_MAX_BYTES),
	U32(ZnodeOp, version, znode_op, version),
	BYTES(ZnodeOp, contents, znode_op, contents, ZNODE_CONTENTS_MAX_BYTES),
	BOOL(ZnodeOp, is_null, znode_op, is_null),
	BYTES(ZnodeOp, rights, znode_op, rights, ZNODE_RIGHTS_MAX_BYTES),
	BOOL(ZnodeOp, numbered, znode_op, numbered),
	BOOL(ZnodeOp, ephemeral, znode_op, ephemeral),
	BOOL(ZnodeOp, container, znode_op, container),
	ENUM(ZnodeOp, mode, znode_op, mode, WIRE_LOCK_EXCLUSIVE),
	MESSAGE(ZnodeOp, counters, znode_op, counters, &wire_znode_counters),
	TEXT_LONG(ZnodeOp, long_path, znode_op, path, WIRE_PATH_MAX_BYTES, ZNODE_PATH_MAX_BYTES),
};
const struct fields wire_znode_op = FIELDS_BULK(znode_op_rows, znode_op, contents);

static const struct field look_item_rows[] = {
	TEXT_SHORT(LookItem, path, wire_look_item, path, WIRE_PATH_MAX_BYTES),
	BOOL(LookItem, contents, wire_look_item, contents),
	BOOL(LookItem, names, wire_look_item, names),
	BOOL(LookItem, ephemerals, wire_look_item, ephemerals),
	TEXT_LONG(LookItem, long_path, wire_look_item, path, WIRE_PATH_MAX_BYTES,
		  ZNODE_PATH_MAX_BYTES),
};
const struct fields wire_look_item = FIELDS(look_item_rows);

/* ---- Admin ---- */

static const struct field replica_status_rows[] = {
	U32(ReplicaStatus, id, wire_replica_status, id),
	TEXT(ReplicaStatus, address, wire_replica_status, address, WIRE_ADDRESS_MAX_BYTES),
	TEXT(ReplicaStatus, peer_address, wire_replica_status, peer_address,
	     WIRE_ADDRESS_MAX_BYTES),
	ENUM(ReplicaStatus, state, wire_replica_status, state, WIRE_REPLICA_FAILED),
	BOOL(ReplicaStatus, voting, wire_replica_status, voting),
	U64(ReplicaStatus, revision, wire_replica_status, revision),
	U64(ReplicaStatus, chosen_slot, wire_replica_status, chosen_slot),
	MS_OPTIONAL(ReplicaStatus, heard_ms_ago, wire_replica_status, heard_ns_ago, 0),
	SHOWN(ReplicaStatus, trouble, wire_replica_status, trouble, WIRE_TEXT_MAX_BYTES),
	BYTES(ReplicaStatus, digest, wire_replica_status, digest, 16),
	SHOWN(ReplicaStatus, version, wire_replica_status, version, WIRE_NAME_MAX_BYTES),
	SHOWN(ReplicaStatus, link_trouble, wire_replica_status, link_trouble, WIRE_TEXT_MAX_BYTES),
	TEXT(ReplicaStatus, reached_at, wire_replica_status, reached_at, WIRE_ADDRESS_MAX_BYTES),
	U64(ReplicaStatus, round_trip_us, wire_replica_status, round_trip_us),
	ENUM_OR(ReplicaStatus, trouble_kind, wire_replica_status, trouble_kind,
		WIRE_TROUBLE_STATE_DIFFERS, WIRE_TROUBLE_NEWER),
	MS64(ReplicaStatus, disk_write_ms, wire_replica_status, disk_write_ns),
	BOOL(ReplicaStatus, disk_hung, wire_replica_status, disk_hung),
	MS64(ReplicaStatus, behind_ms, wire_replica_status, behind_ns),
	BOOL(ReplicaStatus, partitioned, wire_replica_status, partitioned),
	U64(ReplicaStatus, memory_limit_bytes, wire_replica_status, resources.memory_limit_bytes),
	U64(ReplicaStatus, disk_limit_bytes, wire_replica_status, resources.disk_limit_bytes),
	U64(ReplicaStatus, memory_capacity_bytes, wire_replica_status,
	    resources.memory_capacity_bytes),
	U64(ReplicaStatus, disk_capacity_bytes, wire_replica_status, resources.disk_capacity_bytes),
	BOOL(ReplicaStatus, stopping, wire_replica_status, stopping),
	BOOL(ReplicaStatus, settling, wire_replica_status, settling),
};
const struct fields wire_replica_status = FIELDS(replica_status_rows);

static const struct field lock_party_rows[] = {
	U64(LockParty, session_id, wire_lock_party, session),
	U64(LockParty, handle_number, wire_lock_party, handle),
	LOCK_MODE(LockParty, mode, wire_lock_party, mode),
	SHOWN(LockParty, principal, wire_lock_party, principal, WIRE_TEXT_MAX_BYTES),
	SHOWN(LockParty, host, wire_lock_party, host, WIRE_TEXT_MAX_BYTES),
	U32(LockParty, pid, wire_lock_party, pid),
	SHOWN(LockParty, command, wire_lock_party, command, WIRE_TEXT_MAX_BYTES),
	I64(LockParty, since_unix_ms, wire_lock_party, since_unix_ms),
	U64(LockParty, fencing_token, wire_lock_party, fencing_token),
	U64(LockParty, ticket, wire_lock_party, ticket),
	SHOWN(LockParty, owner, wire_lock_party, owner, WIRE_TEXT_MAX_BYTES),
	BOOL(LockParty, probe, wire_lock_party, probe),
	U64S(LockParty, within_session_ids, wire_lock_party, within, within_count, WIRE_WITHIN_MAX),
	BOOL(LockParty, claim, wire_lock_party, claim),
	MS_DOWN(LockParty, claim_left_ms, wire_lock_party, claim_left_ns),
	MS_UP(LockParty, overdue_ms, wire_lock_party, overdue_ns),
	MS_UP(LockParty, expires_in_ms, wire_lock_party, expires_in_ns),
	MS_UP(LockParty, lock_delay_ms, wire_lock_party, lock_delay_ns),
	TEXT(LockParty, awaited_path, wire_lock_party, awaited_path, WIRE_PATH_MAX_BYTES),
};
const struct fields wire_lock_party = FIELDS(lock_party_rows);

static const struct field hold_report_rows[] = {
	BOOL(HoldReport, lost, hold_report, lost),
	U32_IF(HoldReport, exit_status, hold_report, exit_status, has_exit_status),
	U32(HoldReport, signal, hold_report, signal),
};
const struct fields wire_hold_report = FIELDS(hold_report_rows);

static const struct field hold_rows[] = {
	U64(HistoryEntry, revision, wire_hold, ended_revision),
	I64(HistoryEntry, unix_ms, wire_hold, ended_unix_ms),
	MESSAGE(HistoryEntry, who, wire_hold, who, &wire_lock_party),
	SHOWN(HistoryEntry, reason, wire_hold, reason, WIRE_TEXT_MAX_BYTES),
	ENUM_OR(HistoryEntry, end, wire_hold, end, WIRE_HOLD_DIED, WIRE_HOLD_UNKNOWN),
	U32(HistoryEntry, waiter_count, wire_hold, waiter_count),
	I64(HistoryEntry, longest_wait_ms, wire_hold, longest_wait_ms),
	TEXT(HistoryEntry, path, wire_hold, path, WIRE_PATH_MAX_BYTES),
	MESSAGE(HistoryEntry, report, wire_hold, report, &wire_hold_report),
};
const struct fields wire_hold = FIELDS(hold_rows);

static const struct field history_limits_rows[] = {
	U32(HistoryLimits, holds, wire_history_limits, holds),
	I64(HistoryLimits, age_ms, wire_history_limits, age_ms),
	U64(HistoryLimits, size_bytes, wire_history_limits, size_bytes),
};
const struct fields wire_history_limits = FIELDS(history_limits_rows);

static const struct field contender_rows[] = {
	U64(Contender, session_id, wire_lock_party, session),
	LOCK_MODE(Contender, mode, wire_lock_party, mode),
	SHOWN(Contender, owner, wire_lock_party, owner, WIRE_TEXT_MAX_BYTES),
	SHOWN(Contender, principal, wire_lock_party, principal, WIRE_TEXT_MAX_BYTES),
	SHOWN(Contender, host, wire_lock_party, host, WIRE_TEXT_MAX_BYTES),
	U32(Contender, pid, wire_lock_party, pid),
	SHOWN(Contender, command, wire_lock_party, command, WIRE_TEXT_MAX_BYTES),
	I64(Contender, since_unix_ms, wire_lock_party, since_unix_ms),
	U64(Contender, fencing_token, wire_lock_party, fencing_token),
	BOOL(Contender, claim, wire_lock_party, claim),
	MS_DOWN(Contender, claim_left_ms, wire_lock_party, claim_left_ns),
};
const struct fields wire_contender = FIELDS(contender_rows);

static const struct field lock_status_rows[] = {
	TEXT(LockStatus, path, wire_lock_status, path, WIRE_PATH_MAX_BYTES),
	LOCK_MODE(LockStatus, mode, wire_lock_status, mode),
	U64(LockStatus, instance, wire_lock_status, instance),
	U64(LockStatus, lock_generation, wire_lock_status, lock_generation),
	MESSAGES(LockStatus, holders, wire_lock_status, holders, holder_count, &wire_lock_party,
		 WIRE_LIST_MAX),
	MESSAGES(LockStatus, waiters, wire_lock_status, waiters, shown_waiter_count,
		 &wire_lock_party, WIRE_LIST_MAX),
	U32(LockStatus, waiter_count, wire_lock_status, waiter_count),
	MS_UP(LockStatus, lock_delay_ms, wire_lock_status, lock_delay_ns),
	MS_UP(LockStatus, lock_delay_left_ms, wire_lock_status, lock_delay_left_ns),
	BYTES(LockStatus, next_parties, wire_lock_status, next_parties, WIRE_CONTENDERS_MARK_BYTES),
	ENUM_OR(LockStatus, kind, wire_lock_status, kind, WIRE_KIND_SHARDS, WIRE_KIND_UNKNOWN),
	MS_UP(LockStatus, restore_wait_ms, wire_lock_status, restore_wait_ns),
};
const struct fields wire_lock_status = FIELDS(lock_status_rows);

static const struct field lock_summary_rows[] = {
	TEXT(LockSummary, path, wire_lock_summary, path, WIRE_PATH_MAX_BYTES),
	ENUM_OR(LockSummary, kind, wire_lock_summary, kind, WIRE_KIND_SHARDS, WIRE_KIND_UNKNOWN),
	U32(LockSummary, locks, wire_lock_summary, locks),
	U32(LockSummary, holders, wire_lock_summary, holders),
	U32(LockSummary, waiters, wire_lock_summary, waiters),
	I64(LockSummary, longest_wait_ms, wire_lock_summary, longest_wait_ms),
	U64(LockSummary, holds, wire_lock_summary, holds),
	I64(LockSummary, held_ms, wire_lock_summary, held_ms),
	I64(LockSummary, longest_hold_ms, wire_lock_summary, longest_hold_ms),
	U32(LockSummary, standbys, wire_lock_summary, standbys),
	I64(LockSummary, longest_blocked_ms, wire_lock_summary, longest_blocked_ms),
	BOOL(LockSummary, election, wire_lock_summary, election),
	TEXT(LockSummary, key, wire_lock_summary, key, WIRE_PATH_MAX_BYTES),
	BOOL(LockSummary, directory, wire_lock_summary, directory),
};
const struct fields wire_lock_summary = FIELDS(lock_summary_rows);

static const struct field session_status_rows[] = {
	U64(SessionStatus, session_id, wire_session_status, session),
	SHOWN(SessionStatus, principal, wire_session_status, principal, WIRE_TEXT_MAX_BYTES),
	SHOWN(SessionStatus, host, wire_session_status, host, WIRE_TEXT_MAX_BYTES),
	U32(SessionStatus, pid, wire_session_status, pid),
	SHOWN(SessionStatus, command, wire_session_status, command, WIRE_TEXT_MAX_BYTES),
	MS_DOWN(SessionStatus, lease_ms, wire_session_status, lease_ns),
	MS_DOWN(SessionStatus, left_ms, wire_session_status, left_ns),
	I64(SessionStatus, created_unix_ms, wire_session_status, created_unix_ms),
	U32(SessionStatus, lock_count, wire_session_status, lock_count),
	U32(SessionStatus, handle_count, wire_session_status, handle_count),
	U32(SessionStatus, cached_count, wire_session_status, cached_count),
	MS_UP(SessionStatus, cache_left_ms, wire_session_status, cache_left_ns),
	U64(SessionStatus, cache_hits, wire_session_status, cache_hits),
	U64(SessionStatus, cache_misses, wire_session_status, cache_misses),
	BOOL(SessionStatus, guest, wire_session_status, guest),
	BOOL(SessionStatus, claim, wire_session_status, claim),
	U32(SessionStatus, held_count, wire_session_status, held_count),
	U32(SessionStatus, awaited_count, wire_session_status, awaited_count),
	MS_UP(SessionStatus, overdue_ms, wire_session_status, overdue_ns),
};
const struct fields wire_session_status = FIELDS(session_status_rows);

static const struct field verdict_rows[] = {
	BOOL(AccessVerdict, allowed, wire_verdict, allowed),
	SHOWN(AccessVerdict, why, wire_verdict, why, WIRE_TEXT_MAX_BYTES),
};
const struct fields wire_verdict = FIELDS(verdict_rows);

static const struct field planned_member_rows[] = {
	U32(PlannedMember, replica_id, wire_planned_member, replica),
	BYTES(PlannedMember, incarnation, wire_planned_member, incarnation, WIRE_INCARNATION_BYTES),
	TEXT(PlannedMember, address, wire_planned_member, address, WIRE_ADDRESS_MAX_BYTES),
	TEXT(PlannedMember, peer_address, wire_planned_member, peer_address,
	     WIRE_ADDRESS_MAX_BYTES),
};
const struct fields wire_planned_member = FIELDS(planned_member_rows);

static const struct field plan_rows[] = {
	BYTES(CellPlan, cell_id, wire_plan, cell_id, WIRE_CELL_ID_BYTES),
	BYTES(CellPlan, handle_key, wire_plan, handle_key, WIRE_HANDLE_KEY_BYTES),
	I64(CellPlan, created_unix_ms, wire_plan, created_unix_ms),
	U32(CellPlan, format, wire_plan, format),
	MESSAGES(CellPlan, members, wire_plan, members, member_count, &wire_planned_member,
		 MEMBERS_MAX),
	U32(CellPlan, restore_format, wire_plan, restore_format),
	FIXED64(CellPlan, backup_digest, wire_plan, backup_digest),
	U64(CellPlan, tokens_above, wire_plan, tokens_above),
	BOOL(CellPlan, has_lock_wait, wire_plan, has_lock_wait),
	I64(CellPlan, lock_wait_ms, wire_plan, lock_wait_ms),
};
const struct fields wire_plan = FIELDS(plan_rows);

static const struct field stored_backup_rows[] = {
	FIXED64(StoredBackup, digest, wire_stored_backup, digest),
	U64(StoredBackup, total_bytes, wire_stored_backup, total_bytes),
	U64(StoredBackup, revision, wire_stored_backup, revision),
	I64(StoredBackup, taken_unix_ms, wire_stored_backup, taken_unix_ms),
};
const struct fields wire_stored_backup = FIELDS(stored_backup_rows);
