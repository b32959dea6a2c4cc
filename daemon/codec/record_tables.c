/* The tables of record.proto: commands. Rows are in row_tables.c. */
#include "codec/tables.h"

#include "chubby/internal/record.pb.h"
#include "wire/message.h"

#define FIELD_PACKAGE chubby_internal

static const struct field grant_rows[] = {
	U64(GrantId, revision, grant, revision),
	U32(GrantId, index, grant, index),
};
static const struct fields grant_fields = FIELDS(grant_rows);

static const struct field grant_guard_rows[] = {
	U64(GuardGrant, instance, grant_guard, instance),
	ENUM(GuardGrant, mode, grant_guard, mode, LOCK_EXCLUSIVE),
	MESSAGE(GuardGrant, grant, grant_guard, grant, &grant_fields),
	U64(GuardGrant, token, grant_guard, token),
};
static const struct fields grant_guard_fields = FIELDS(grant_guard_rows);

static const struct field digest_rows[] = {
	FIXED64(Digest, high, digest, high),
	FIXED64(Digest, low, digest, low),
};
static const struct fields digest_fields = FIELDS(digest_rows);

static const struct fields empty_fields = {0};

static const struct field epoch_rows[] = {
	U32(EpochBody, master, entry, epoch.master),
	MESSAGE(EpochBody, ballot, entry, epoch.ballot, &codec_ballot),
	I64(EpochBody, clock_unix_ms, entry, epoch.clock_unix_ms),
};
static const struct fields epoch_fields = FIELDS(epoch_rows);

static const struct field session_create_rows[] = {
	BYTES(SessionCreateBody, principal, entry, session_create.principal, CELL_TEXT_MAX_BYTES),
	BYTES(SessionCreateBody, host, entry, session_create.host, CELL_TEXT_MAX_BYTES),
	BYTES(SessionCreateBody, command, entry, session_create.command, CELL_TEXT_MAX_BYTES),
	U32(SessionCreateBody, pid, entry, session_create.pid),
	I64(SessionCreateBody, lease_ns, entry, session_create.lease_ns),
	BOOL(SessionCreateBody, caches, entry, session_create.caches),
	U64(SessionCreateBody, within, entry, session_create.within),
	FIXED64(SessionCreateBody, nonce, entry, session_create.nonce),
};
static const struct fields session_create_fields = FIELDS(session_create_rows);

static const struct field session_end_rows[] = {
	ENUM_REQUIRED(SessionEndBody, reason, entry, session_end.reason, SESSION_END_LAST),
};
static const struct fields session_end_fields = FIELDS(session_end_rows);

static const struct field acquisition_rows[] = {
	U64(AcquireBody, instance, acquisition, instance),
	U64(AcquireBody, handle, acquisition, handle),
	ENUM_REQUIRED(AcquireBody, mode, acquisition, mode, LOCK_EXCLUSIVE),
	BOOL(AcquireBody, try_only, acquisition, try_only),
	I64(AcquireBody, lock_delay_ns, acquisition, lock_delay_ns),
	I64(AcquireBody, wait_ns, acquisition, wait_ns),
	BYTES(AcquireBody, owner, acquisition, owner, CELL_TEXT_MAX_BYTES),
	BOOL(AcquireBody, refuse_deadlock, acquisition, refuse_deadlock),
	BOOL(AcquireBody, probe, acquisition, probe),
};
static const struct fields acquisition_fields = FIELDS(acquisition_rows);

static const struct field node_create_rows[] = {
	BYTES(NodeCreateBody, path, entry, node_create.path, CELL_PATH_MAX_BYTES),
	ENUM_REQUIRED(NodeCreateBody, kind, entry, node_create.kind, NODE_ZNODE),
	BYTES(NodeCreateBody, contents, entry, node_create.contents, CELL_CONTENTS_MAX_BYTES),
	BOOL(NodeCreateBody, ephemeral, entry, node_create.ephemeral),
	BOOL(NodeCreateBody, exclusive, entry, node_create.exclusive),
	NAMES(NodeCreateBody, acl, entry, node_create.acl, CELL_NAME_MAX_BYTES, 0),
	U64(NodeCreateBody, handle, entry, node_create.handle),
	MESSAGE_IF(NodeCreateBody, acquire, entry, node_create.acquire, &acquisition_fields,
		   node_create.acquires),
	BOOL(NodeCreateBody, must_exist, entry, node_create.must_exist),
};
static const struct fields node_create_fields = FIELDS_BULK(node_create_rows, entry,
							    node_create.contents);

static const struct field node_delete_rows[] = {
	U64(NodeDeleteBody, instance, entry, node_delete.instance),
	U64(NodeDeleteBody, expected_generation, entry, node_delete.expected_generation),
	U64(NodeDeleteBody, unused_since, entry, node_delete.unused_since),
};
static const struct fields node_delete_fields = FIELDS(node_delete_rows);

static const struct field prune_rows[] = {
	U64S(PruneBody, instances, entry, prune.instances, prune.count, PRUNE_NODES_MAX),
	U64(PruneBody, unused_since, entry, prune.unused_since),
	U64(PruneBody, znode_root, entry, prune.znode_root),
};
static const struct fields prune_fields = FIELDS(prune_rows);

static const struct field node_write_rows[] = {
	U64(NodeWriteBody, instance, entry, node_write.instance),
	U64(NodeWriteBody, expected_generation, entry, node_write.expected_generation),
	BYTES(NodeWriteBody, contents, entry, node_write.contents, CELL_CONTENTS_MAX_BYTES),
};
static const struct fields node_write_fields = FIELDS_BULK(node_write_rows, entry,
							   node_write.contents);

static const struct field node_set_acl_rows[] = {
	U64(NodeSetAclBody, instance, entry, node_set_acl.instance),
	U64(NodeSetAclBody, expected_generation, entry, node_set_acl.expected_generation),
	NAMES(NodeSetAclBody, acl, entry, node_set_acl.acl, CELL_NAME_MAX_BYTES, 0),
};
static const struct fields node_set_acl_fields = FIELDS(node_set_acl_rows);

static const struct field keep_rows[] = {
	U64(HandleBody, instance, entry, keep.instance),
	U64(HandleBody, handle, entry, keep.handle),
	BOOL(HandleBody, reaps, entry, keep.reaps),
};
static const struct fields keep_fields = FIELDS(keep_rows);

static const struct field release_rows[] = {
	U64(HandleBody, instance, entry, release.instance),
	U64(HandleBody, handle, entry, release.handle),
};
static const struct fields release_fields = FIELDS(release_rows);

static const struct field acquire_rows[] = {
	U64(AcquireBody, instance, entry, acquire.instance),
	U64(AcquireBody, handle, entry, acquire.handle),
	ENUM_REQUIRED(AcquireBody, mode, entry, acquire.mode, LOCK_EXCLUSIVE),
	BOOL(AcquireBody, try_only, entry, acquire.try_only),
	I64(AcquireBody, lock_delay_ns, entry, acquire.lock_delay_ns),
	I64(AcquireBody, wait_ns, entry, acquire.wait_ns),
	BYTES(AcquireBody, owner, entry, acquire.owner, CELL_TEXT_MAX_BYTES),
	BOOL(AcquireBody, refuse_deadlock, entry, acquire.refuse_deadlock),
	BOOL(AcquireBody, probe, entry, acquire.probe),
};
static const struct fields acquire_fields = FIELDS(acquire_rows);

static const struct field cancel_rows[] = {
	U64(CancelBody, instance, entry, cancel.instance),
	U64(CancelBody, handle, entry, cancel.handle),
	U64(CancelBody, ticket, entry, cancel.ticket),
	BOOL(CancelBody, expired, entry, cancel.expired),
};
static const struct fields cancel_fields = FIELDS(cancel_rows);

static const struct field lock_delay_end_rows[] = {
	U64(LockDelayEndBody, instance, entry, lock_delay_end.instance),
	U64(LockDelayEndBody, began, entry, lock_delay_end.began),
};
static const struct fields lock_delay_end_fields = FIELDS(lock_delay_end_rows);

static const struct field revoke_rows[] = {
	U64(RevokeBody, instance, entry, revoke.instance),
	MESSAGE(RevokeBody, grant, entry, revoke.grant, &grant_fields),
	BYTES(RevokeBody, reason, entry, revoke.reason, CELL_REASON_MAX_BYTES),
};
static const struct fields revoke_fields = FIELDS(revoke_rows);

static const struct field multi_op_rows[] = {
	ENUM_REQUIRED(MultiOpBody, kind, multi_op, kind, MULTI_RELEASE),
	BYTES(MultiOpBody, path, multi_op, path, CELL_PATH_MAX_BYTES),
	U64(MultiOpBody, instance, multi_op, instance),
	U64(MultiOpBody, number, multi_op, number),
	U64(MultiOpBody, handle, multi_op, handle),
	ENUM(MultiOpBody, mode, multi_op, mode, LOCK_EXCLUSIVE),
	ENUM(MultiOpBody, node_kind, multi_op, node_kind, NODE_DIRECTORY),
	BYTES(MultiOpBody, contents, multi_op, contents, CELL_CONTENTS_MAX_BYTES),
	BOOL(MultiOpBody, numbered, multi_op, numbered),
	BOOL(MultiOpBody, ephemeral, multi_op, ephemeral),
};
static const struct fields multi_op_fields = FIELDS_BULK(multi_op_rows, multi_op, contents);

static const struct field multi_rows[] = {
	MESSAGES(MultiBody, ops, entry, multi.ops, multi.count, &multi_op_fields, MULTI_OPS_MAX),
};
static const struct fields multi_fields = FIELDS(multi_rows);

static const struct field mark_rows[] = {
	U64(MarkBody, session, session_mark, session),
	I64(MarkBody, left_ns, session_mark, left_ns),
};
static const struct fields mark_fields = FIELDS(mark_rows);

static const struct field session_mark_rows[] = {
	MESSAGES(SessionMarkBody, marks, entry, session_mark.marks, session_mark.count,
		 &mark_fields, CODEC_MARKS_MAX),
};
static const struct fields session_mark_fields = FIELDS(session_mark_rows);

static const struct field lease_raise_rows[] = {
	I64(LeaseRaiseBody, lease_ns, entry, lease_raise.lease_ns),
};
static const struct fields lease_raise_fields = FIELDS(lease_raise_rows);

static const struct field digest_body_rows[] = {
	U64(DigestBody, revision, entry, digest.revision),
	MESSAGE(DigestBody, digest, entry, digest.digest, &digest_fields),
};
static const struct fields digest_body_fields = FIELDS(digest_body_rows);

static const struct field cache_terms_rows[] = {
	I64(CacheTermsBody, lease_ns, entry, cache_terms.lease_ns),
	BYTES(CacheTermsBody, names, entry, cache_terms.names, CELL_CACHED_NAMES_BYTES),
};
static const struct fields cache_terms_fields = FIELDS(cache_terms_rows);

static const struct field history_limits_rows[] = {
	BOOL(HistoryLimitsBody, has_holds, entry, history_limits.has_holds),
	U32(HistoryLimitsBody, holds, entry, history_limits.limits.holds),
	I64(HistoryLimitsBody, age_ms, entry, history_limits.limits.age_ms),
	U64(HistoryLimitsBody, size_bytes, entry, history_limits.limits.size_bytes),
};
static const struct fields history_limits_fields = FIELDS(history_limits_rows);

static const struct field capacity_rows[] = {
	U64(CapacityBody, size_bytes, entry, capacity.bytes),
	BOOL(CapacityBody, is_override, entry, capacity.is_override),
};
static const struct fields capacity_fields = FIELDS(capacity_rows);

static const struct field quota_rows[] = {
	BYTES(QuotaBody, path, entry, quota.path, CELL_PATH_MAX_BYTES),
	BOOL(QuotaBody, sets_bytes, entry, quota.has_bytes),
	BOOL(QuotaBody, sets_nodes, entry, quota.has_nodes),
	U64(QuotaBody, limit_bytes, entry, quota.limit.bytes),
	U64(QuotaBody, limit_nodes, entry, quota.limit.nodes),
};
static const struct fields quota_fields = FIELDS(quota_rows);

static const struct field claim_rows[] = {
	I64(ClaimBody, clock_ms, entry, claim.clock_ms),
	BYTES(ClaimBody, path, entry, claim.path, CELL_PATH_MAX_BYTES),
	BYTES(ClaimBody, principal, entry, claim.principal, CELL_TEXT_MAX_BYTES),
	BYTES(ClaimBody, realm, entry, claim.realm, CLAIM_REALM_MAX_BYTES),
	BYTES(ClaimBody, id, entry, claim.id, CLAIM_ID_MAX_BYTES),
	I64(ClaimBody, life_ms, entry, claim.life_ms),
	U64(ClaimBody, token, entry, claim.token),
	U32(ClaimBody, expire_count, entry, claim.expire_count),
	BOOL(ClaimBody, reaps, entry, claim.reaps),
	BOOL(ClaimBody, try_only, entry, claim.try_only),
	BOOL(ClaimBody, creates, entry, claim.creates),
	BOOL(ClaimBody, ephemeral, entry, claim.ephemeral),
	U64(ClaimBody, instance, entry, claim.instance),
	ENUM(ClaimBody, mode, entry, claim.mode, LOCK_EXCLUSIVE),
	U32(ClaimBody, principal_max, entry, claim.principal_max),
	U32(ClaimBody, pid, entry, claim.pid),
	BYTES(ClaimBody, host, entry, claim.host, CELL_TEXT_MAX_BYTES),
	BYTES(ClaimBody, command, entry, claim.command, CELL_TEXT_MAX_BYTES),
	BYTES(ClaimBody, owner, entry, claim.owner, CELL_TEXT_MAX_BYTES),
	U64(ClaimBody, delays_through, entry, claim.delays_through),
	U64S(ClaimBody, absent, entry, claim.absent, claim.absent_count, CLAIM_ABSENT_MAX),
};
static const struct fields claim_fields = FIELDS(claim_rows);

static const struct field visit_rows[] = {
	U64(VisitBody, root, entry, visit.root),
	BYTES(VisitBody, password, entry, visit.password, GUEST_PASSWORD_BYTES),
	I64(VisitBody, lease_ns, entry, visit.lease_ns),
	BYTES(VisitBody, principal, entry, visit.principal, CELL_TEXT_MAX_BYTES),
	BYTES(VisitBody, host, entry, visit.host, CELL_TEXT_MAX_BYTES),
	BYTES(VisitBody, command, entry, visit.command, CELL_TEXT_MAX_BYTES),
};
static const struct fields visit_fields = FIELDS(visit_rows);

/* A path that is too long goes into the log, since its refusal uses an ordinal up. */
static const struct field znode_op_rows[] = {
	ENUM_REQUIRED(ZnodeOpBody, kind, znode_op, kind, ZNODE_SET_COUNTERS),
	BYTES(ZnodeOpBody, path, znode_op, path, ZNODE_PATH_MAX_BYTES),
	U32(ZnodeOpBody, version, znode_op, version),
	BYTES(ZnodeOpBody, contents, znode_op, contents, ZNODE_CONTENTS_MAX_BYTES),
	BOOL(ZnodeOpBody, is_null, znode_op, is_null),
	BYTES(ZnodeOpBody, rights, znode_op, rights, ZNODE_RIGHTS_MAX_BYTES),
	BOOL(ZnodeOpBody, numbered, znode_op, numbered),
	BOOL(ZnodeOpBody, ephemeral, znode_op, ephemeral),
	BOOL(ZnodeOpBody, container, znode_op, container),
	ENUM(ZnodeOpBody, mode, znode_op, mode, LOCK_EXCLUSIVE),
	I64(ZnodeOpBody, created_unix_ms, znode_op, counters.created_unix_ms),
	I64(ZnodeOpBody, modified_unix_ms, znode_op, counters.modified_unix_ms),
	U32(ZnodeOpBody, writes, znode_op, counters.writes),
	U32(ZnodeOpBody, children_made, znode_op, counters.children_made),
	U32(ZnodeOpBody, rights_writes, znode_op, counters.rights_writes),
};
static const struct fields znode_op_fields = FIELDS_BULK(znode_op_rows, znode_op, contents);

static const struct field change_rows[] = {
	U64(ChangeBody, root, entry, change.root),
	U64(ChangeBody, visit, entry, change.visit),
	U64(ChangeBody, ordinal, entry, change.ordinal),
	BYTES(ChangeBody, identities, entry, change.identities, ZNODE_IDENTITIES_MAX_BYTES),
	MESSAGES(ChangeBody, ops, entry, change.ops, change.count, &znode_op_fields, ZNODE_OPS_MAX),
	BOOL(ChangeBody, long_paths, entry, change.long_paths),
	BYTES(ChangeBody, part, entry, change.part.data, ZNODE_PART_MAX_BYTES),
	U32(ChangeBody, part_offset, entry, change.part.offset_bytes),
	BOOL(ChangeBody, is_last_part, entry, change.part.is_last),
};
static const struct fields change_fields = FIELDS(change_rows);

#define BODY(f, number, table) CASE(Entry, f, entry, kind, number, &table##_fields)

static const struct field entry_rows[] = {
	U64(Entry, origin_epoch, entry, origin_epoch),
	U64(Entry, origin_number, entry, origin_number),
	I64(Entry, wall_unix_ms, entry, wall_unix_ms),
	U64(Entry, session, entry, session),
	U64(Entry, number, entry, number),
	U64(Entry, lowest_unanswered, entry, lowest_unanswered),
	U64(Entry, guard_epoch, entry, guard_epoch),
	MESSAGE(Entry, guard_grant, entry, guard_grant, &grant_guard_fields),
	U64(Entry, after, entry, after),
	BODY(epoch, ENTRY_EPOCH, epoch),
	BODY(session_create, ENTRY_SESSION_CREATE, session_create),
	BODY(session_end, ENTRY_SESSION_END, session_end),
	BODY(node_create, ENTRY_NODE_CREATE, node_create),
	BODY(node_delete, ENTRY_NODE_DELETE, node_delete),
	BODY(node_write, ENTRY_NODE_WRITE, node_write),
	BODY(node_set_acl, ENTRY_NODE_SET_ACL, node_set_acl),
	BODY(keep, ENTRY_KEEP, keep),
	BODY(close, ENTRY_CLOSE, keep),
	BODY(reap, ENTRY_NODE_REAP, keep),
	BODY(acquire, ENTRY_ACQUIRE, acquire),
	BODY(release, ENTRY_RELEASE, release),
	BODY(cancel, ENTRY_CANCEL, cancel),
	BODY(lock_delay_end, ENTRY_LOCK_DELAY_END, lock_delay_end),
	BODY(revoke, ENTRY_REVOKE, revoke),
	BODY(multi, ENTRY_MULTI, multi),
	BODY(session_mark, ENTRY_SESSION_MARK, session_mark),
	BODY(session_unmark, ENTRY_SESSION_UNMARK, empty),
	BODY(session_caches, ENTRY_SESSION_CACHES, empty),
	BODY(lease_raise, ENTRY_LEASE_RAISE, lease_raise),
	BODY(digest, ENTRY_DIGEST, digest_body),
	BODY(cache_terms, ENTRY_CACHE_TERMS, cache_terms),
	BODY(history_limits, ENTRY_HISTORY_LIMITS, history_limits),
	BODY(continuation, ENTRY_CONTINUE, empty),
	BODY(session_cache_end, ENTRY_SESSION_CACHE_END, empty),
	BODY(visit, ENTRY_VISIT, visit),
	BODY(change, ENTRY_CHANGE, change),
	BODY(capacity, ENTRY_CAPACITY, capacity),
	BODY(quota, ENTRY_QUOTA, quota),
	BODY(prune, ENTRY_PRUNE, prune),
	BODY(claim, ENTRY_CLAIM, claim),
	BODY(extend_claim, ENTRY_EXTEND, claim),
	BODY(unclaim, ENTRY_UNCLAIM, claim),
	BODY(claim_clock, ENTRY_CLAIM_CLOCK, claim),
	U32(Entry, batch, entry, batch),
	BOOL(Entry, ends_guests_atomically, entry, ends_guests_atomically),
	U64(Entry, report, entry, report),
};
const struct fields codec_entry = FIELDS(entry_rows);
