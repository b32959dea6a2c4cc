/* The tables of record.proto: rows of state.db. */
#include "codec/tables.h"

#include "chubby/internal/record.pb.h"

#define FIELD_PACKAGE chubby_internal

static const struct field grant_rows[] = {
	U64(GrantId, revision, grant, revision),
	U32(GrantId, index, grant, index),
};
static const struct fields grant_fields = FIELDS(grant_rows);

static const struct field quota_rows[] = {
	BYTES(QuotaRow, path, directory_quota, path, CELL_PATH_MAX_BYTES),
	U64(QuotaRow, limit_bytes, directory_quota, limit.bytes),
	U64(QuotaRow, limit_nodes, directory_quota, limit.nodes),
	U64(QuotaRow, initial_bytes, directory_quota, initial.bytes),
	U64(QuotaRow, initial_nodes, directory_quota, initial.nodes),
};
static const struct fields quota_fields = FIELDS(quota_rows);

static const struct field delay_mark_rows[] = {
	U64(DelayMarkRow, through, delay_mark, through),
	I64(DelayMarkRow, clock_ms, delay_mark, clock_ms),
};
static const struct fields delay_mark_fields = FIELDS(delay_mark_rows);

static const struct field meta_rows[] = {
	FIXED64(MetaRow, cell_id_high, meta_wire, meta.cell_id_high),
	FIXED64(MetaRow, cell_id_low, meta_wire, meta.cell_id_low),
	BYTES(MetaRow, name, meta_wire, meta.name, CELL_NAME_MAX_BYTES),
	U64(MetaRow, revision, meta_wire, meta.revision),
	U64(MetaRow, epoch, meta_wire, meta.epoch),
	U32(MetaRow, master, meta_wire, meta.master),
	MESSAGE(MetaRow, master_ballot, meta_wire, meta.master_ballot, &codec_ballot),
	BYTES(MetaRow, handle_key, meta_wire, handle_key, FIELD_SIZE(cell_meta, handle_key)),
	I64(MetaRow, longest_lease_ns, meta_wire, meta.longest_lease_ns),
	I64(MetaRow, wall_unix_ms, meta_wire, meta.wall_unix_ms),
	BYTES(MetaRow, members, meta_wire, meta.members, CELL_MEMBERS_MAX_BYTES),
	U32(MetaRow, format, meta_wire, meta.format),
	I64(MetaRow, cache_lease_ns, meta_wire, meta.cache.lease_ns),
	BYTES(MetaRow, cached_names, meta_wire, meta.cache.names, CELL_CACHED_NAMES_BYTES),
	U32(MetaRow, history_holds, meta_wire, meta.history.limits.holds),
	I64(MetaRow, history_age_ms, meta_wire, meta.history.limits.age_ms),
	U64(MetaRow, history_size_bytes, meta_wire, meta.history.limits.size_bytes),
	U64(MetaRow, history_last_number, meta_wire, meta.history.last_number),
	I64(MetaRow, history_began_unix_ms, meta_wire, meta.history.began_unix_ms),
	I64(MetaRow, history_forgotten_unix_ms, meta_wire, meta.history.forgotten_unix_ms),
	U64(MetaRow, epoch_began, meta_wire, meta.epoch_began),
	BYTES(MetaRow, lineage, meta_wire, meta.lineage, CELL_LINEAGE_MAX_BYTES),
	U64(MetaRow, first_revision, meta_wire, meta.first_revision),
	U64(MetaRow, derived_capacity_bytes, meta_wire, meta.space.derived_bytes),
	U64(MetaRow, override_capacity_bytes, meta_wire, meta.space.override_bytes),
	U64(MetaRow, excess_bytes, meta_wire, meta.space.excess_bytes),
	MESSAGES(MetaRow, quotas, meta_wire, meta.space.quotas, meta.space.quota_count,
		 &quota_fields, CELL_QUOTAS_MAX),
	I64(MetaRow, claim_clock_ms, meta_wire, meta.claim_clock_ms),
	MESSAGES(MetaRow, delay_marks, meta_wire, meta.delay_marks, meta.delay_mark_count,
		 &delay_mark_fields, CELL_DELAY_MARKS_MAX),
	U64(MetaRow, history_kept_bytes, meta_wire, meta.space.history_kept_bytes),
	I64(MetaRow, restore_wait_until_ms, meta_wire, meta.restore_wait.until_ms),
	U64(MetaRow, restore_wait_open_below, meta_wire, meta.restore_wait.open_below),
};

static const struct field keeper_rows[] = {
	U64(KeeperRow, session, keeper, session),
	U64(KeeperRow, handle, keeper, handle),
};
static const struct fields keeper_fields = FIELDS(keeper_rows);

static const struct field znode_rows[] = {
	U64(ZnodeRow, children_generation, znode, children_generation),
	BYTES(ZnodeRow, rights, znode, rights, ZNODE_RIGHTS_MAX_BYTES),
	U32(ZnodeRow, writes, znode, writes),
	U32(ZnodeRow, children_made, znode, children_made),
	U32(ZnodeRow, rights_writes, znode, rights_writes),
	BOOL(ZnodeRow, is_null, znode, is_null),
	BOOL(ZnodeRow, container, znode, container),
};
static const struct fields znode_fields = FIELDS(znode_rows);

static const struct field node_rows[] = {
	U64(NodeRow, instance, node_wire, node.instance),
	U64(NodeRow, parent, node_wire, node.parent),
	BYTES(NodeRow, path, node_wire, node.path, CELL_LONG_PATH_MAX_BYTES),
	ENUM_REQUIRED(NodeRow, kind, node_wire, node.kind, NODE_ZNODE),
	BOOL(NodeRow, ephemeral, node_wire, node.ephemeral),
	BYTES(NodeRow, contents, node_wire, node.contents, ZNODE_LARGE_CONTENTS_MAX_BYTES),
	U64(NodeRow, contents_generation, node_wire, node.contents_generation),
	U64(NodeRow, acl_generation, node_wire, node.acl_generation),
	NAMES(NodeRow, acl, node_wire, acl, CELL_NAME_MAX_BYTES, 0),
	I64(NodeRow, created_unix_ms, node_wire, node.created_unix_ms),
	I64(NodeRow, modified_unix_ms, node_wire, node.modified_unix_ms),
	MESSAGES(NodeRow, keepers, node_wire, node.keepers, node.keeper_count, &keeper_fields,
		 CODEC_ROW_LIST_MAX),
	BOOL(NodeRow, deleted, node_wire, node.deleted),
	MESSAGE_IF(NodeRow, znode, node_wire, znode, &znode_fields, is_znode),
};

static const struct field holder_rows[] = {
	U64(HolderRow, session, lock_holder, session),
	U64(HolderRow, handle, lock_holder, handle),
	MESSAGE(HolderRow, grant, lock_holder, grant, &grant_fields),
	I64(HolderRow, lock_delay_ns, lock_holder, lock_delay_ns),
	I64(HolderRow, since_unix_ms, lock_holder, since_unix_ms),
	BYTES(HolderRow, owner, lock_holder, owner, CELL_TEXT_MAX_BYTES),
};
static const struct fields holder_fields = FIELDS(holder_rows);

static const struct field waiter_rows[] = {
	U64(WaiterRow, session, lock_waiter, session),
	U64(WaiterRow, handle, lock_waiter, handle),
	U64(WaiterRow, ticket, lock_waiter, ticket),
	ENUM_REQUIRED(WaiterRow, mode, lock_waiter, mode, LOCK_EXCLUSIVE),
	I64(WaiterRow, lock_delay_ns, lock_waiter, lock_delay_ns),
	I64(WaiterRow, wait_ns, lock_waiter, wait_ns),
	I64(WaiterRow, since_unix_ms, lock_waiter, since_unix_ms),
	BYTES(WaiterRow, owner, lock_waiter, owner, CELL_TEXT_MAX_BYTES),
	BOOL(WaiterRow, probe, lock_waiter, probe),
	BOOL(WaiterRow, is_absent, lock_waiter, is_absent),
};
static const struct fields waiter_fields = FIELDS(waiter_rows);

static const struct field lock_rows[] = {
	U64(LockRow, instance, lock, instance),
	ENUM(LockRow, mode, lock, mode, LOCK_EXCLUSIVE),
	U64(LockRow, generation, lock, generation),
	U64(LockRow, period, lock, period),
	MESSAGES(LockRow, holders, lock, holders, holder_count, &holder_fields, CODEC_ROW_LIST_MAX),
	MESSAGES(LockRow, waiters, lock, waiters, waiter_count, &waiter_fields, CELL_WAITERS_MAX),
	I64(LockRow, delay_ns, lock, delay_ns),
	U64(LockRow, delay_began, lock, delay_began),
	ENUM(LockRow, delay_after, lock, delay_after, LOCK_EXCLUSIVE),
};

static const struct field result_rows[] = {
	U64(ResultRow, number, stored_result, number),
	ENUM_REQUIRED(ResultRow, kind, stored_result, kind, ENTRY_KIND_END - 1),
	ENUM(ResultRow, error, stored_result, result.error, ERROR_DEADLOCK),
	U64(ResultRow, revision, stored_result, result.revision),
	U64(ResultRow, instance, stored_result, result.instance),
	U64(ResultRow, generation, stored_result, result.generation),
	U64(ResultRow, session, stored_result, result.session),
	MESSAGE(ResultRow, grant, stored_result, result.grant, &grant_fields),
	U64(ResultRow, token, stored_result, result.token),
	U64(ResultRow, lock_generation, stored_result, result.lock_generation),
	U64(ResultRow, ticket, stored_result, result.ticket),
	BOOL(ResultRow, created, stored_result, result.created),
	ENUM(ResultRow, node_kind, stored_result, result.kind, NODE_ZNODE),
};
static const struct fields result_fields = FIELDS(result_rows);

static const struct field guest_rows[] = {
	U64(GuestRow, root, guest_wire, guest.root),
	U64(GuestRow, visit, guest_wire, guest.visit),
	U64(GuestRow, ordinal, guest_wire, guest.ordinal),
	BYTES(GuestRow, password, guest_wire, password, GUEST_PASSWORD_BYTES),
	BYTES(GuestRow, staged, guest_wire, guest.staged, ZNODE_PACKED_MAX_BYTES),
};
static const struct fields guest_fields = FIELDS(guest_rows);

static const struct field claim_rows[] = {
	U64(ClaimRow, instance, cell_claim, instance),
	BYTES(ClaimRow, realm, cell_claim, realm, CLAIM_REALM_MAX_BYTES),
	BYTES(ClaimRow, id, cell_claim, id, CLAIM_ID_MAX_BYTES),
	I64(ClaimRow, deadline_ms, cell_claim, deadline_ms),
	BOOL(ClaimRow, collected, cell_claim, collected),
};
static const struct fields claim_fields = FIELDS(claim_rows);

static const struct field session_rows[] = {
	U64(SessionRow, id, session_wire, session.id),
	BYTES(SessionRow, principal, session_wire, session.principal, CELL_TEXT_MAX_BYTES),
	BYTES(SessionRow, host, session_wire, session.host, CELL_TEXT_MAX_BYTES),
	BYTES(SessionRow, command, session_wire, session.command, CELL_TEXT_MAX_BYTES),
	U32(SessionRow, pid, session_wire, session.pid),
	I64(SessionRow, lease_ns, session_wire, session.lease_ns),
	BOOL(SessionRow, caches, session_wire, session.caches),
	BOOL(SessionRow, ended, session_wire, session.ended),
	I64(SessionRow, created_unix_ms, session_wire, session.created_unix_ms),
	BOOL(SessionRow, marked, session_wire, marked),
	I64(SessionRow, mark_left_ns, session_wire, session.mark_left_ns),
	U64(SessionRow, mark_epoch, session_wire, session.mark_epoch),
	U64(SessionRow, lowest_unanswered, session_wire, session.lowest_unanswered),
	MESSAGES(SessionRow, results, session_wire, session.results, session.result_count,
		 &result_fields, CELL_RESULTS_MAX),
	U64(SessionRow, within, session_wire, session.within),
	ENUM(SessionRow, end_reason, session_wire, session.end_reason, SESSION_END_LAST),
	MESSAGE_IF(SessionRow, guest, session_wire, guest, &guest_fields, is_guest),
	U32(SessionRow, borrowed_bytes, session_wire, session.borrowed_bytes),
	MESSAGE_IF(SessionRow, claim, session_wire, claim, &claim_fields, is_claim),
	FIXED64(SessionRow, nonce, session_wire, session.nonce),
	U64(SessionRow, end_report, session_wire, session.end_report),
};

static const struct field page_rows[] = {
	U64(PageRow, first, history_page, first),
	BYTES(PageRow, path, history_page, path, CELL_PATH_MAX_BYTES),
	I64(PageRow, complete_after_unix_ms, history_page, complete_after_unix_ms),
	BYTES(PageRow, holds, history_page, holds, HISTORY_PAGE_MAX_BYTES),
	U64(PageRow, acl_hash, history_page, acl_hash),
	U32(PageRow, crowd, history_page, crowd),
	U32(PageRow, series, history_page, series),
};

const struct fields codec_rows[ROW_PAGE + 1] = {
	[ROW_META] = FIELDS(meta_rows), [ROW_NODE] = FIELDS(node_rows),
	[ROW_LOCK] = FIELDS(lock_rows), [ROW_SESSION] = FIELDS(session_rows),
	[ROW_PAGE] = FIELDS(page_rows),
};
