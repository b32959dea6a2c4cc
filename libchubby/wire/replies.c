/* The tables of all replies and pushes, and of the envelope that carries them. */
#include "wire/tables.h"

#include "chubby/v1/admin.pb.h"
#include "chubby/v1/chubby.pb.h"

#define FIELD_PACKAGE chubby_v1

#define REVISION(m) U64(m, revision, reply, revision)
#define CACHABLE(m) BOOL(m, cachable, reply, cachable)
#define CELL_ID(m) BYTES(m, cell_id, reply, cell_id, WIRE_CELL_ID_BYTES)
#define GRANT(m, at) MESSAGE_IF(m, grant, reply, at, &wire_grant, at.present)
#define STAMP(m) MESSAGE_IF(m, stamp, reply, stamp, &wire_stamp, stamp.present)

static const struct field find_master_rows[] = {
	TEXT(FindMasterReply, address, reply, find_master.address, WIRE_ADDRESS_MAX_BYTES),
	U32(FindMasterReply, replica_id, reply, find_master.replica),
	U64(FindMasterReply, epoch, reply, epoch),
	TEXTS(FindMasterReply, servers, reply, find_master.servers, find_master.server_count,
	      WIRE_SERVERS_MAX),
	BOOL(FindMasterReply, self, reply, find_master.self),
	CELL_ID(FindMasterReply),
};

static const struct field create_session_rows[] = {
	U64(CreateSessionReply, session_id, reply, create_session.session),
	U64(CreateSessionReply, epoch, reply, epoch),
	MS_DOWN(CreateSessionReply, lease_ms, reply, create_session.lease_ns),
	MS_DOWN(CreateSessionReply, return_within_ms, reply, create_session.return_within_ns),
	CELL_ID(CreateSessionReply),
};

static const struct field keep_alive_rows[] = {
	U64(KeepAliveReply, epoch, reply, epoch),
	MS_DOWN(KeepAliveReply, held_ms, reply, keep_alive.held_ns),
	MS_DOWN(KeepAliveReply, left_ms, reply, keep_alive.left_ns),
	BOOL(KeepAliveReply, failed_over, reply, keep_alive.failed_over),
	MESSAGES(KeepAliveReply, events, reply, keep_alive.events, keep_alive.event_count,
		 &wire_event, WIRE_EVENTS_MAX),
	MESSAGES(KeepAliveReply, invalidations, reply, keep_alive.invalidations,
		 keep_alive.invalidation_count, &wire_invalidation, WIRE_INVALIDATIONS_MAX),
	MS_DOWN(KeepAliveReply, return_within_ms, reply, keep_alive.return_within_ns),
	REVISION(KeepAliveReply),
	MS_DOWN(KeepAliveReply, cache_ms, reply, keep_alive.cache_ns),
	TEXTS(KeepAliveReply, servers, reply, keep_alive.servers, keep_alive.server_count,
	      WIRE_SERVERS_MAX),
	FIXED64(KeepAliveReply, servers_hash, reply, keep_alive.servers_hash),
};

static const struct field open_rows[] = {
	BYTES(OpenReply, handle, reply, open.handle, WIRE_HANDLE_MAX_BYTES),
	BOOL(OpenReply, created, reply, open.created),
	MESSAGE(OpenReply, stat, reply, open.stat, &wire_stat),
	CACHABLE(OpenReply),
	GRANT(OpenReply, open.grant),
	U64(OpenReply, ticket, reply, open.ticket),
};

static const struct field get_contents_and_stat_rows[] = {
	MESSAGE(GetContentsAndStatReply, stat, reply, get_contents_and_stat.stat, &wire_stat),
	BYTES(GetContentsAndStatReply, contents, reply, get_contents_and_stat.contents,
	      WIRE_CONTENTS_MAX_BYTES),
	CACHABLE(GetContentsAndStatReply),
	REVISION(GetContentsAndStatReply),
};

static const struct field read_rows[] = {
	MESSAGE(ReadReply, stat, reply, get_contents_and_stat.stat, &wire_stat),
	BYTES(ReadReply, contents, reply, get_contents_and_stat.contents, WIRE_CONTENTS_MAX_BYTES),
	REVISION(ReadReply),
	CACHABLE(ReadReply),
};

static const struct field watch_rows[] = {
	MESSAGES(WatchReply, events, reply, watch.events, watch.event_count, &wire_event,
		 WIRE_EVENTS_MAX),
	REVISION(WatchReply),
	BOOL(WatchReply, more, reply, watch.more),
};

static const struct field get_stat_rows[] = {
	MESSAGE(GetStatReply, stat, reply, get_contents_and_stat.stat, &wire_stat),
	CACHABLE(GetStatReply),
	REVISION(GetStatReply),
};

static const struct field read_dir_rows[] = {
	MESSAGES(ReadDirReply, entries, reply, read_dir.entries, read_dir.count, &wire_dir_entry,
		 WIRE_READ_DIR_LIMIT),
	BOOL(ReadDirReply, more, reply, read_dir.more),
	CACHABLE(ReadDirReply),
	REVISION(ReadDirReply),
};

static const struct field set_contents_rows[] = {
	U64(SetContentsReply, generation, reply, generation),
	REVISION(SetContentsReply),
};

static const struct field set_acl_rows[] = {
	U64(SetAclReply, generation, reply, generation),
	REVISION(SetAclReply),
};

static const struct field delete_rows[] = {
	REVISION(DeleteReply),
};

static const struct field acquire_rows[] = {
	GRANT(AcquireReply, acquire.grant),
	U64(AcquireReply, ticket, reply, acquire.ticket),
};

static const struct field wait_rows[] = {
	GRANT(WaitReply, wait.grant),
};

static const struct field cancel_rows[] = {
	GRANT(CancelReply, wait.grant),
};

static const struct field release_rows[] = {
	REVISION(ReleaseReply),
};

static const struct field check_sequencer_rows[] = {
	BOOL(CheckSequencerReply, valid, reply, check_sequencer.valid),
	U64(CheckSequencerReply, fencing_token, reply, check_sequencer.fencing_token),
	TEXT(CheckSequencerReply, path, reply, check_sequencer.path, WIRE_PATH_MAX_BYTES),
	ENUM_OR(CheckSequencerReply, mode, reply, check_sequencer.mode, WIRE_LOCK_EXCLUSIVE,
		WIRE_LOCK_UNKNOWN),
};

static const struct field contenders_rows[] = {
	MESSAGES(ContendersReply, contenders, reply, contenders.parties, contenders.count,
		 &wire_contender, WIRE_LIST_MAX),
	BYTES(ContendersReply, next, reply, contenders.next, WIRE_CONTENDERS_MARK_BYTES),
	REVISION(ContendersReply),
};

static const struct field offer_rows[] = {
	U64(OfferReply, number, reply, offer.number),
	U64(OfferReply, batch, reply, offer.batch),
	BOOL(OfferReply, has_tries, reply, offer.has_tries),
	U64(OfferReply, failed_try, reply, offer.failed_try),
	BOOL(OfferReply, has_older_waiters, reply, offer.has_older_waiters),
	TEXTS(OfferReply, litter, reply, offer.litter, offer.litter_count, WIRE_LITTER_MAX),
};

static const struct field claim_rows[] = {
	GRANT(ClaimReply, claim.grant),
	MS_DOWN(ClaimReply, held_ms, reply, claim.held_ns),
	MS_DOWN(ClaimReply, left_ms, reply, claim.left_ns),
	BOOL(ClaimReply, already_held, reply, claim.already_held),
	STAMP(ClaimReply),
	U64(ClaimReply, place, reply, claim.place),
	BOOL(ClaimReply, is_next, reply, claim.is_next),
};

static const struct field unclaim_rows[] = {
	BOOL(UnclaimReply, released, reply, unclaim.released),
	STAMP(UnclaimReply),
};

static const struct field report_death_rows[] = {
	BOOL(ReportDeathReply, ended, reply, report_death.ended),
};

static const struct field multi_rows[] = {
	REVISION(MultiReply),
	U32(MultiReply, failed_op, reply, failed_op),
	MESSAGES(MultiReply, grants, reply, multi.grants, multi.grant_count, &wire_grant,
		 WIRE_MULTI_MAX),
	U64(MultiReply, first_number, reply, multi.first_number),
};

static const struct field visit_rows[] = {
	U64(VisitReply, guest, reply, visit.guest),
	REVISION(VisitReply),
	MS_DOWN(VisitReply, lease_ms, reply, visit.lease_ns),
};

static const struct field renew_rows[] = {
	MESSAGES(RenewReply, refused, reply, renew.refused, renew.count, &wire_guest,
		 GUESTS_RENEWED_MAX),
	U64(RenewReply, znode_count, reply, renew.znode_count),
	BOOL(RenewReply, takes_parts, reply, renew.takes_parts),
	U32(RenewReply, gateway_count, reply, renew.ensemble.gateway_count),
	U32(RenewReply, gateway_rank, reply, renew.ensemble.gateway_rank),
	U32(RenewReply, guest_count, reply, renew.ensemble.guest_count),
	U32(RenewReply, ephemeral_count, reply, renew.ensemble.ephemeral_count),
	U64(RenewReply, root_nodes, reply, renew.ensemble.root_nodes),
	U64(RenewReply, root_bytes, reply, renew.ensemble.root_bytes),
	BOOL(RenewReply, backdates, reply, renew.backdates),
};

static const struct field change_rows[] = {
	REVISION(ChangeReply),
	ERROR_NUMBER(ChangeReply, refusal, reply, znodes.refusal),
	U32(ChangeReply, failed_op, reply, znodes.failed_op),
	MESSAGES(ChangeReply, nodes, reply, znodes.nodes, znodes.count, &wire_znode,
		 ZNODE_LARGE_OPS_MAX),
};

static const struct field look_rows[] = {
	REVISION(LookReply),
	MESSAGES(LookReply, nodes, reply, znodes.nodes, znodes.count, &wire_znode, ZNODE_OPS_MAX),
	ENUM(LookReply, page, reply, znodes.page, WIRE_PAGE_LOST),
	U64(LookReply, snapshot_revision, reply, znodes.snapshot_revision),
};

/* ---- Admin ---- */

static const struct field znode_root_rows[] = {
	TEXT(ZnodeRoot, path, wire_znode_root, path, WIRE_PATH_MAX_BYTES),
	U32(ZnodeRoot, guest_count, wire_znode_root, guest_count),
	U32(ZnodeRoot, gateway_count, wire_znode_root, gateway_count),
	BOOL(ZnodeRoot, is_open, wire_znode_root, is_open),
};
const struct fields wire_znode_root = FIELDS(znode_root_rows);

static const struct field principal_rows[] = {
	SHOWN(PrincipalStatus, name, wire_principal, name, WIRE_TEXT_MAX_BYTES),
	SHOWN(PrincipalStatus, host, wire_principal, host, WIRE_ADDRESS_MAX_BYTES),
	I64(PrincipalStatus, seen_unix_s, wire_principal, seen_unix_s),
	I64(PrincipalStatus, certificate_until_unix_s, wire_principal, until_unix_s),
	U32(PrincipalStatus, sessions, wire_principal, sessions),
	U64(PrincipalStatus, requests, wire_principal, requests),
	U64(PrincipalStatus, recent_requests, wire_principal, recent_requests),
	U64(PrincipalStatus, refusals, wire_principal, refusals),
	BOOL(PrincipalStatus, is_expiring, wire_principal, is_expiring),
	BOOL(PrincipalStatus, is_refused, wire_principal, is_refused),
};
const struct fields wire_principal = FIELDS(principal_rows);

static const struct field status_rows[] = {
	TEXT(StatusReply, cell, reply, status.cell, WIRE_NAME_MAX_BYTES),
	U32(StatusReply, replica_id, reply, status.replica),
	U32(StatusReply, master_id, reply, status.master),
	TEXT(StatusReply, master_address, reply, status.master_address, WIRE_ADDRESS_MAX_BYTES),
	U64(StatusReply, epoch, reply, epoch),
	U32(StatusReply, tolerates, reply, status.tolerates),
	MESSAGES(StatusReply, replicas, reply, status.replicas, status.replica_count,
		 &wire_replica_status, WIRE_SERVERS_MAX),
	U64(StatusReply, node_count, reply, status.node_count),
	U64(StatusReply, session_count, reply, status.session_count),
	MS64(StatusReply, uptime_ms, reply, status.uptime_ns),
	U64(StatusReply, resident_bytes, reply, status.resident_bytes),
	I64(StatusReply, now_unix_ms, reply, status.now_unix_ms),
	U32(StatusReply, write_us, reply, status.write_us),
	U64(StatusReply, disk_free_bytes, reply, status.disk_free_bytes),
	U64(StatusReply, disk_bytes, reply, status.disk_bytes),
	U32(StatusReply, open_files, reply, status.open_files),
	U32(StatusReply, open_files_max, reply, status.open_files_max),
	I64(StatusReply, certificate_until_unix_s, reply, status.certificate_until_unix_s),
	U32(StatusReply, damage_set_aside, reply, status.damage_set_aside),
	U32(StatusReply, backup_failures, reply, status.backup_failures),
	U32(StatusReply, turn_us, reply, status.turn_us),
	MS_DOWN(StatusReply, lease_ms, reply, status.lease_ns),
	CELL_ID(StatusReply),
	TEXT(StatusReply, listens_at, reply, status.listens_at, WIRE_ADDRESS_MAX_BYTES),
	MS_DOWN(StatusReply, lease_needed_ms, reply, status.lease_needed_ns),
	BOOL(StatusReply, status_page_open, reply, status.status_page_open),
	U64(StatusReply, znode_count, reply, status.znode_count),
	U64(StatusReply, guest_count, reply, status.guest_count),
	U32(StatusReply, gateway_count, reply, status.gateway_count),
	BOOL(StatusReply, no_backup_schedule, reply, status.no_backup_schedule),
	ENUM_OR(StatusReply, stall_cause, reply, status.stall.cause, WIRE_STALL_DISTANCE,
		WIRE_STALL_NEWER),
	U32(StatusReply, stall_replica_id, reply, status.stall.suspect),
	MS64(StatusReply, stall_ms, reply, status.stall.lasted_ns),
	SHOWN(StatusReply, stall_message, reply, status.stall.message, WIRE_TEXT_MAX_BYTES),
	U64(StatusReply, usage_bytes, reply, status.usage_bytes),
	U64(StatusReply, capacity_bytes, reply, status.capacity_bytes),
	BOOL(StatusReply, capacity_overridden, reply, status.capacity_overridden),
	MESSAGES(StatusReply, znode_roots, reply, status.roots, status.root_count, &wire_znode_root,
		 WIRE_ZNODE_ROOTS_MAX),
	U64(StatusReply, claim_count, reply, status.claim_count),
	MS_DOWN(StatusReply, current_lease_ms, reply, status.current_lease_ns),
	MS_UP(StatusReply, restore_wait_ms, reply, status.restore_wait_ns),
	SHOWN(StatusReply, expiring_client_principal, reply, status.expiring_client.principal,
	      WIRE_TEXT_MAX_BYTES),
	SHOWN(StatusReply, expiring_client_host, reply, status.expiring_client.host,
	      WIRE_ADDRESS_MAX_BYTES),
	I64(StatusReply, expiring_client_until_unix_s, reply, status.expiring_client.until_unix_s),
	BOOL(StatusReply, expiring_client_is_due, reply, status.expiring_client.is_due),
	MESSAGES(StatusReply, principals, reply, status.principals, status.principal_count,
		 &wire_principal, WIRE_PRINCIPALS_MAX),
	U32(StatusReply, principals_refused, reply, status.principals_refused),
	U32(StatusReply, principals_expiring, reply, status.principals_expiring),
	BOOL(StatusReply, certificates_judged, reply, status.certificates.are_judged),
	BOOL(StatusReply, certificates_old, reply, status.certificates.are_old),
	BOOL(StatusReply, certificates_due, reply, status.certificates.are_due),
	SHOWN(StatusReply, client_certificate_fault, reply, status.certificates.client_fault,
	      WIRE_TEXT_MAX_BYTES),
	SHOWN(StatusReply, peer_certificate_fault, reply, status.certificates.peer_fault,
	      WIRE_TEXT_MAX_BYTES),
	SHOWN(StatusReply, shared_root, reply, status.certificates.shared_root,
	      WIRE_TEXT_MAX_BYTES),
	BYTES(StatusReply, peer_issuers, reply, status.certificates.peer_issuers,
	      WIRE_AUTHORITY_IDS_MAX_BYTES),
	BYTES(StatusReply, peer_authorities, reply, status.certificates.peer_authorities,
	      WIRE_AUTHORITY_IDS_MAX_BYTES),
};

static const struct field list_locks_rows[] = {
	MESSAGES(ListLocksReply, locks, reply, list_locks.locks, list_locks.count,
		 &wire_lock_status, WIRE_LIST_MAX),
	U64(ListLocksReply, next, reply, list_locks.next),
	REVISION(ListLocksReply),
	I64(ListLocksReply, now_unix_ms, reply, list_locks.now_unix_ms),
	TEXT(ListLocksReply, next_path, reply, list_locks.next_path, WIRE_PATH_MAX_BYTES),
	U32(ListLocksReply, inspection_version, reply, list_locks.inspection_version),
	I64(ListLocksReply, master_since_unix_ms, reply, list_locks.master_since_unix_ms),
	MESSAGES(ListLocksReply, summaries, reply, list_locks.summaries, list_locks.summary_count,
		 &wire_lock_summary, WIRE_LIST_MAX),
	BYTES(ListLocksReply, next_cursor, reply, list_locks.next_cursor, WIRE_CURSOR_MAX_BYTES),
	I64(ListLocksReply, complete_after_unix_ms, reply, list_locks.complete_after_unix_ms),
};

static const struct field history_rows[] = {
	MESSAGES(HistoryReply, entries, reply, history.holds, history.count, &wire_hold,
		 WIRE_LIST_MAX),
	U64(HistoryReply, next, reply, history.next),
	I64(HistoryReply, complete_after_unix_ms, reply, history.complete_after_unix_ms),
	U32(HistoryReply, more_running, reply, history.more_running),
	MESSAGE(HistoryReply, limits, reply, history.limits, &wire_history_limits),
	U64(HistoryReply, total_holds, reply, history.total_holds),
	U64(HistoryReply, total_bytes, reply, history.total_bytes),
	REVISION(HistoryReply),
	I64(HistoryReply, now_unix_ms, reply, history.now_unix_ms),
	U32(HistoryReply, inspection_version, reply, history.inspection_version),
	I64(HistoryReply, master_since_unix_ms, reply, history.master_since_unix_ms),
	BYTES(HistoryReply, next_cursor, reply, history.next_cursor, WIRE_CURSOR_MAX_BYTES),
	BOOL(HistoryReply, records_reports, reply, history.records_reports),
};

static const struct field set_history_limits_rows[] = {
	REVISION(SetHistoryLimitsReply),
	BOOL(SetHistoryLimitsReply, more, reply, set_history_limits.more),
};

static const struct field node_usage_rows[] = {
	TEXT(NodeUsage, path, wire_usage, path, WIRE_PATH_MAX_BYTES),
	U64(NodeUsage, own_bytes, wire_usage, own_bytes),
	U64(NodeUsage, below_bytes, wire_usage, bytes),
	U64(NodeUsage, below_nodes, wire_usage, nodes),
	U64(NodeUsage, quota_bytes, wire_usage, quota_bytes),
	U64(NodeUsage, quota_nodes, wire_usage, quota_nodes),
};
static const struct fields node_usage_fields = FIELDS(node_usage_rows);

static const struct field usage_rows[] = {
	REVISION(UsageReply),
	MESSAGE(UsageReply, node, reply, usage.node, &node_usage_fields),
	MESSAGES(UsageReply, entries, reply, usage.entries, usage.count, &node_usage_fields,
		 WIRE_LIST_MAX),
	TEXT(UsageReply, next, reply, usage.next, WIRE_PATH_MAX_BYTES),
	U32(UsageReply, hidden, reply, usage.hidden),
	U64(UsageReply, capacity_bytes, reply, usage.capacity_bytes),
	U64(UsageReply, derived_bytes, reply, usage.derived_bytes),
	U64(UsageReply, reserve_bytes, reply, usage.reserve_bytes),
	BOOL(UsageReply, is_overridden, reply, usage.is_overridden),
	U64(UsageReply, node_bytes, reply, usage.node_bytes),
	U64(UsageReply, session_bytes, reply, usage.session_bytes),
	U64(UsageReply, history_bytes, reply, usage.history_bytes),
};

static const struct field set_capacity_rows[] = {
	REVISION(SetCapacityReply),
};

static const struct field set_quota_rows[] = {
	REVISION(SetQuotaReply),
};

static const struct field list_sessions_rows[] = {
	MESSAGES(ListSessionsReply, sessions, reply, list_sessions.sessions, list_sessions.count,
		 &wire_session_status, WIRE_LIST_MAX),
	U64(ListSessionsReply, next, reply, list_sessions.next),
	I64(ListSessionsReply, now_unix_ms, reply, list_sessions.now_unix_ms),
	U32(ListSessionsReply, inspection_version, reply, list_sessions.inspection_version),
	I64(ListSessionsReply, master_since_unix_ms, reply, list_sessions.master_since_unix_ms),
};

static const struct field unused_node_rows[] = {
	TEXT(UnusedNode, path, wire_unused_node, path, WIRE_PATH_MAX_BYTES),
};
const struct fields wire_unused_node = FIELDS(unused_node_rows);

static const struct field prune_rows[] = {
	U64(PruneReply, next, reply, prune.batch.next),
	U64(PruneReply, until, reply, prune.batch.until),
	U32(PruneReply, removed, reply, prune.batch.counts[PRUNE_REMOVED]),
	U32(PruneReply, in_use, reply, prune.batch.counts[PRUNE_IN_USE]),
	U32(PruneReply, open, reply, prune.batch.counts[PRUNE_OPEN]),
	U32(PruneReply, maybe_open, reply, prune.batch.counts[PRUNE_MAYBE_OPEN]),
	U32(PruneReply, data, reply, prune.batch.counts[PRUNE_DATA]),
	U32(PruneReply, recipe, reply, prune.batch.counts[PRUNE_RECIPE]),
	U32(PruneReply, own_acl, reply, prune.batch.counts[PRUNE_OWN_ACL]),
	U64(PruneReply, older_session_id, reply, prune.batch.older_session),
	MESSAGES(PruneReply, nodes, reply, prune.nodes, prune.count, &wire_unused_node,
		 WIRE_LIST_MAX),
};

static const struct field revoke_lock_rows[] = {
	U32(RevokeLockReply, revoked, reply, revoke_lock.revoked),
	MS_UP(RevokeLockReply, lease_left_ms, reply, revoke_lock.lease_left_ns),
};

static const struct field end_session_of_rows[] = {
	MS_UP(EndSessionOfReply, lease_left_ms, reply, end_session_of.lease_left_ns),
};

static const struct field backup_rows[] = {
	BYTES(BackupChunk, data, reply, backup.data, WIRE_BACKUP_PIECE_BYTES),
	REVISION(BackupChunk),
	U64(BackupChunk, id, reply, backup.id),
	U64(BackupChunk, total_bytes, reply, backup.total_bytes),
	FIXED64(BackupChunk, data_checksum, reply, backup.data_checksum),
};

static const struct field transfer_master_rows[] = {
	U32(TransferMasterReply, master_replica_id, reply, transfer_master.master),
};

static const struct field change_member_rows[] = {
	REVISION(ChangeMemberReply),
	U32(ChangeMemberReply, replica_id, reply, change_member.replica),
};

static const struct field join_rows[] = {
	TEXT(JoinReply, cell, reply, join.cell, WIRE_NAME_MAX_BYTES),
	FIXED64(JoinReply, cell_id_high, reply, join.cell_id_high),
	FIXED64(JoinReply, cell_id_low, reply, join.cell_id_low),
	BYTES(JoinReply, handle_key, reply, join.handle_key, 32),
	I64(JoinReply, created_unix_ms, reply, join.created_unix_ms),
	U32(JoinReply, replica_id, reply, join.replica),
	TEXT(JoinReply, address, reply, join.address, WIRE_ADDRESS_MAX_BYTES),
	TEXT(JoinReply, peer_address, reply, join.peer_address, WIRE_ADDRESS_MAX_BYTES),
	BYTES(JoinReply, members, reply, join.members, WIRE_MEMBERS_MAX_BYTES),
};

static const struct field check_access_rows[] = {
	SHOWN(CheckAccessReply, principal, reply, check_access.principal, WIRE_TEXT_MAX_BYTES),
	ENUM_OR(CheckAccessReply, role, reply, check_access.role, chubby_v1_Role_ROLE_ADMINISTER,
		WIRE_ROLE_UNKNOWN),
	SHOWN(CheckAccessReply, role_why, reply, check_access.role_why, WIRE_TEXT_MAX_BYTES),
	NAMES(CheckAccessReply, acl, reply, check_access.acl, WIRE_NAME_MAX_BYTES, FIELD_UTF8),
	MESSAGE(CheckAccessReply, read, reply, check_access.verdicts[0], &wire_verdict),
	MESSAGE(CheckAccessReply, write, reply, check_access.verdicts[1], &wire_verdict),
	MESSAGE(CheckAccessReply, change_acl, reply, check_access.verdicts[2], &wire_verdict),
	REVISION(CheckAccessReply),
};

static const struct field init_cell_rows[] = {
	ENUM(InitCellReply, state, reply, init_cell.state, WIRE_INIT_MEMBER),
	TEXT(InitCellReply, cell, reply, init_cell.cell, WIRE_NAME_MAX_BYTES),
	BYTES(InitCellReply, cell_id, reply, cell_id, WIRE_CELL_ID_BYTES),
	U32(InitCellReply, replica_id, reply, init_cell.replica),
	BYTES(InitCellReply, incarnation, reply, init_cell.incarnation, WIRE_INCARNATION_BYTES),
	MESSAGE(InitCellReply, plan, reply, init_cell.plan, &wire_plan),
	TEXT(InitCellReply, address, reply, init_cell.address, WIRE_ADDRESS_MAX_BYTES),
	TEXT(InitCellReply, peer_address, reply, init_cell.peer_address, WIRE_ADDRESS_MAX_BYTES),
	I64(InitCellReply, now_unix_ms, reply, init_cell.now_unix_ms),
	U32(InitCellReply, format, reply, init_cell.format),
	SHOWN(InitCellReply, misfit, reply, init_cell.misfit, WIRE_TEXT_MAX_BYTES),
	BOOL(InitCellReply, can_restore, reply, init_cell.can_restore),
	BOOL(InitCellReply, will_join, reply, init_cell.will_join),
	BOOL(InitCellReply, has_backups, reply, init_cell.has_backups),
	MESSAGE(InitCellReply, latest, reply, init_cell.latest, &wire_stored_backup),
	SHOWN(InitCellReply, backup_warning, reply, init_cell.backup_warning, WIRE_TEXT_MAX_BYTES),
	FIXED64(InitCellReply, staged_digest, reply, init_cell.staged_digest),
	U64(InitCellReply, received_bytes, reply, init_cell.received_bytes),
	BYTES(InitCellReply, data, reply, init_cell.data, WIRE_CONTENTS_MAX_BYTES),
	U32(InitCellReply, certified_id, reply, init_cell.certified),
};

/* ---- pushes ---- */

static const struct field wait_ended_rows[] = {
	U64(WaitEnded, ticket, reply, wait_ended.ticket),
	U64(WaitEnded, handle_number, reply, wait_ended.handle_number),
	GRANT(WaitEnded, wait_ended.grant),
	FLAT_IF_ERROR(WaitEnded, error, reply, &wire_error, error),
};

static const struct field session_ended_rows[] = {
	FLAT_IF_ERROR(SessionEnded, error, reply, &wire_error, error),
};

const struct fields wire_replies[MESSAGE_KIND_END] = {
	[MESSAGE_FIND_MASTER] = FIELDS(find_master_rows),
	[MESSAGE_CREATE_SESSION] = FIELDS(create_session_rows),
	[MESSAGE_KEEP_ALIVE] = FIELDS(keep_alive_rows),
	[MESSAGE_OPEN] = FIELDS(open_rows),
	[MESSAGE_GET_CONTENTS_AND_STAT] = FIELDS_BULK(get_contents_and_stat_rows, reply,
						      get_contents_and_stat.contents),
	[MESSAGE_GET_STAT] = FIELDS(get_stat_rows),
	[MESSAGE_READ_DIR] = FIELDS(read_dir_rows),
	[MESSAGE_SET_CONTENTS] = FIELDS(set_contents_rows),
	[MESSAGE_SET_ACL] = FIELDS(set_acl_rows),
	[MESSAGE_DELETE] = FIELDS(delete_rows),
	[MESSAGE_ACQUIRE] = FIELDS(acquire_rows),
	[MESSAGE_WAIT] = FIELDS(wait_rows),
	[MESSAGE_CANCEL] = FIELDS(cancel_rows),
	[MESSAGE_RELEASE] = FIELDS(release_rows),
	[MESSAGE_CHECK_SEQUENCER] = FIELDS(check_sequencer_rows),
	[MESSAGE_READ] = FIELDS_BULK(read_rows, reply, get_contents_and_stat.contents),
	[MESSAGE_WATCH] = FIELDS(watch_rows),
	[MESSAGE_CONTENDERS] = FIELDS(contenders_rows),
	[MESSAGE_OFFER] = FIELDS(offer_rows),
	[MESSAGE_VISIT] = FIELDS(visit_rows),
	[MESSAGE_RENEW] = FIELDS(renew_rows),
	[MESSAGE_CHANGE] = FIELDS(change_rows),
	[MESSAGE_LOOK] = FIELDS(look_rows),
	[MESSAGE_CLAIM] = FIELDS(claim_rows),
	[MESSAGE_EXTEND] = FIELDS(claim_rows),
	[MESSAGE_UNCLAIM] = FIELDS(unclaim_rows),
	[MESSAGE_MULTI] = FIELDS(multi_rows),
	[MESSAGE_STATUS] = FIELDS(status_rows),
	[MESSAGE_LIST_LOCKS] = FIELDS(list_locks_rows),
	[MESSAGE_LIST_SESSIONS] = FIELDS(list_sessions_rows),
	[MESSAGE_END_SESSION_OF] = FIELDS(end_session_of_rows),
	[MESSAGE_REVOKE_LOCK] = FIELDS(revoke_lock_rows),
	[MESSAGE_PRUNE] = FIELDS(prune_rows),
	[MESSAGE_REPORT_DEATH] = FIELDS(report_death_rows),
	[MESSAGE_TRANSFER_MASTER] = FIELDS(transfer_master_rows),
	[MESSAGE_BACKUP] = FIELDS_BULK(backup_rows, reply, backup.data),
	[MESSAGE_CHANGE_MEMBER] = FIELDS(change_member_rows),
	[MESSAGE_JOIN] = FIELDS(join_rows),
	[MESSAGE_CHECK_ACCESS] = FIELDS(check_access_rows),
	[MESSAGE_HISTORY] = FIELDS(history_rows),
	[MESSAGE_SET_HISTORY_LIMITS] = FIELDS(set_history_limits_rows),
	[MESSAGE_INIT_CELL] = FIELDS(init_cell_rows),
	[MESSAGE_USAGE] = FIELDS(usage_rows),
	[MESSAGE_SET_CAPACITY] = FIELDS(set_capacity_rows),
	[MESSAGE_SET_QUOTA] = FIELDS(set_quota_rows),
	[MESSAGE_WAIT_ENDED] = FIELDS(wait_ended_rows),
	[MESSAGE_SESSION_ENDED] = FIELDS(session_ended_rows),
};

#define BODY(f, number)                                                                            \
	CASE(ServerEnvelope, f, server_envelope, reply.kind, number, &wire_replies[number])

/* A refusal has the kind MESSAGE_NONE, so that no body goes with it; a push that carries an error
 * has it inside its own message. */
static const struct field server_envelope_rows[] = {
	U64(ServerEnvelope, call_id, server_envelope, call_id),
	FLAT_IF_ERROR(ServerEnvelope, error, server_envelope, &wire_error, refusal),
	BODY(find_master, MESSAGE_FIND_MASTER),
	BODY(create_session, MESSAGE_CREATE_SESSION),
	BODY(keep_alive, MESSAGE_KEEP_ALIVE),
	BODY(end_session, MESSAGE_END_SESSION),
	BODY(open, MESSAGE_OPEN),
	BODY(close, MESSAGE_CLOSE),
	BODY(get_contents_and_stat, MESSAGE_GET_CONTENTS_AND_STAT),
	BODY(get_stat, MESSAGE_GET_STAT),
	BODY(read_dir, MESSAGE_READ_DIR),
	BODY(set_contents, MESSAGE_SET_CONTENTS),
	BODY(set_acl, MESSAGE_SET_ACL),
	BODY(delete, MESSAGE_DELETE),
	BODY(acquire, MESSAGE_ACQUIRE),
	BODY(wait, MESSAGE_WAIT),
	BODY(cancel, MESSAGE_CANCEL),
	BODY(release, MESSAGE_RELEASE),
	BODY(check_sequencer, MESSAGE_CHECK_SEQUENCER),
	BODY(multi, MESSAGE_MULTI),
	BODY(wait_ended, MESSAGE_WAIT_ENDED),
	BODY(session_ended, MESSAGE_SESSION_ENDED),
	BODY(read, MESSAGE_READ),
	BODY(watch, MESSAGE_WATCH),
	BODY(contenders, MESSAGE_CONTENDERS),
	BODY(visit, MESSAGE_VISIT),
	BODY(renew, MESSAGE_RENEW),
	BODY(change, MESSAGE_CHANGE),
	BODY(look, MESSAGE_LOOK),
	U64(ServerEnvelope, bookmark_slot, server_envelope, reply.bookmark.slot),
	FIXED64(ServerEnvelope, bookmark_mark, server_envelope, reply.bookmark.mark),
	BODY(claim, MESSAGE_CLAIM),
	BODY(extend, MESSAGE_EXTEND),
	BODY(unclaim, MESSAGE_UNCLAIM),
	BODY(offer, MESSAGE_OFFER),
};
const struct fields wire_server_envelope = FIELDS(server_envelope_rows);
