/* The tables of all requests, and of the envelope that carries them on the Session stream. */
#include "wire/tables.h"

#include "chubby/v1/admin.pb.h"
#include "chubby/v1/chubby.pb.h"

#define FIELD_PACKAGE chubby_v1

/* wire/path.h checks the names of cells; here only their size is bounded. */
#define CELL_TEXT_MAX 255

_Static_assert(WIRE_CREATE_MUST == (int)chubby_v1_OpenRequest_Create_CREATE_MUST,
	       "ways to create differ");

static const struct field header_rows[] = {
	U64(Header, session_id, request, session),
	U64(Header, epoch, request, epoch),
	U64(Header, number, request, number),
	U64(Header, lowest_unanswered, request, lowest_unanswered),
	TEXT(Header, cell, request, cell, CELL_TEXT_MAX),
	BYTES(Header, guard_sequencer, request, guard_sequencer, WIRE_SEQUENCER_MAX_BYTES),
	BOOL(Header, cache, request, cache),
	U64(Header, after, request, after),
};
static const struct fields header = FIELDS(header_rows);

#define HEADER(m) FLAT(m, header, &header)
#define HANDLE(m) BYTES(m, handle, request, handle, WIRE_HANDLE_MAX_BYTES)
#define CELL(m) TEXT(m, cell, request, cell, CELL_TEXT_MAX)
#define CELL_ID(m) BYTES(m, cell_id, request, cell_id, WIRE_CELL_ID_BYTES)

static const struct field find_master_rows[] = {
	MS_UP(FindMasterRequest, wait_ms, request, find_master.wait_ns),
	CELL(FindMasterRequest),
	U64(FindMasterRequest, lost_epoch, request, find_master.lost),
	CELL_ID(FindMasterRequest),
};

static const struct field create_session_rows[] = {
	CELL(CreateSessionRequest),
	MS_UP(CreateSessionRequest, lease_ms, request, create_session.lease_ns),
	BOOL(CreateSessionRequest, caches, request, create_session.caches),
	SHOWN(CreateSessionRequest, host, request, create_session.host, WIRE_TEXT_MAX_BYTES),
	U32(CreateSessionRequest, pid, request, create_session.pid),
	SHOWN(CreateSessionRequest, command, request, create_session.command, WIRE_TEXT_MAX_BYTES),
	CELL_ID(CreateSessionRequest),
	U64(CreateSessionRequest, within_session_id, request, create_session.within),
	FIXED64(CreateSessionRequest, nonce, request, create_session.nonce),
};

static const struct field keep_alive_rows[] = {
	HEADER(KeepAliveRequest),
	U64S(KeepAliveRequest, acked_invalidations, request, keep_alive.acked_invalidations,
	     keep_alive.acked_invalidation_count, 4 * WIRE_INVALIDATIONS_MAX),
	U64(KeepAliveRequest, acked_events, request, keep_alive.acked_events),
	BOOL(KeepAliveRequest, immediate, request, keep_alive.immediate),
	CELL_ID(KeepAliveRequest),
	MESSAGES(KeepAliveRequest, held, request, keep_alive.held, keep_alive.held_count,
		 &wire_held, WIRE_HELD_MAX),
	BOOL(KeepAliveRequest, reads_cache, request, keep_alive.reads_cache),
	U64(KeepAliveRequest, cache_hits, request, keep_alive.cache_hits),
	U64(KeepAliveRequest, cache_misses, request, keep_alive.cache_misses),
	BOOL(KeepAliveRequest, cache_ended, request, keep_alive.cache_ended),
	U64(KeepAliveRequest, bookmark_slot, request, keep_alive.bookmark.slot),
	FIXED64(KeepAliveRequest, bookmark_mark, request, keep_alive.bookmark.mark),
	FIXED64(KeepAliveRequest, servers_hash, request, keep_alive.servers_hash),
};

static const struct field end_session_rows[] = {
	HEADER(EndSessionRequest),
	MESSAGE(EndSessionRequest, report, request, report, &wire_hold_report),
};

static const struct field open_acquire_rows[] = {
	ENUM(OpenAcquire, mode, wire_acquire, mode, WIRE_LOCK_EXCLUSIVE),
	BOOL(OpenAcquire, try_only, wire_acquire, try_only),
	MS_UP(OpenAcquire, wait_ms, wire_acquire, wait_ns),
	MS_OPTIONAL(OpenAcquire, lock_delay_ms, wire_acquire, lock_delay_ns, FIELD_ROUND_UP),
	TEXT(OpenAcquire, owner, wire_acquire, owner, WIRE_OWNER_MAX_BYTES),
	BOOL(OpenAcquire, refuse_deadlock, wire_acquire, refuse_deadlock),
	BOOL(OpenAcquire, probe, wire_acquire, probe),
};
static const struct fields open_acquire_fields = FIELDS(open_acquire_rows);

static const struct field open_rows[] = {
	HEADER(OpenRequest),
	TEXT(OpenRequest, path, request, open.path, WIRE_PATH_MAX_BYTES),
	U64(OpenRequest, handle_number, request, open.handle_number),
	BOOL(OpenRequest, read, request, open.read),
	BOOL(OpenRequest, write, request, open.write),
	BOOL(OpenRequest, change_acl, request, open.change_acl),
	ENUM(OpenRequest, create, request, open.create, WIRE_CREATE_MUST),
	ENUM(OpenRequest, kind, request, open.kind, WIRE_NODE_ZNODE),
	BOOL(OpenRequest, ephemeral, request, open.ephemeral),
	BYTES(OpenRequest, contents, request, open.contents, WIRE_CONTENTS_MAX_BYTES),
	NAMES(OpenRequest, acl, request, open.acl, WIRE_NAME_MAX_BYTES, FIELD_UTF8),
	MASK(OpenRequest, events, request, open.event_mask, WIRE_EVENT_KIND_END - 1),
	BYTES(OpenRequest, relative_to, request, open.relative_to, WIRE_HANDLE_MAX_BYTES),
	MESSAGE_IF(OpenRequest, acquire, request, open.acquire, &open_acquire_fields,
		   open.acquires),
};

static const struct field close_rows[] = {
	HEADER(CloseRequest),
	HANDLE(CloseRequest),
	MESSAGE(CloseRequest, report, request, report, &wire_hold_report),
};

static const struct field get_contents_and_stat_rows[] = {
	HEADER(GetContentsAndStatRequest),
	HANDLE(GetContentsAndStatRequest),
};

static const struct field get_stat_rows[] = {
	HEADER(GetStatRequest),
	HANDLE(GetStatRequest),
};

static const struct field read_dir_rows[] = {
	HEADER(ReadDirRequest),
	HANDLE(ReadDirRequest),
	TEXT(ReadDirRequest, after, request, read_dir.after, WIRE_NAME_MAX_BYTES),
	U32(ReadDirRequest, limit, request, read_dir.limit),
};

static const struct field set_contents_rows[] = {
	HEADER(SetContentsRequest),
	HANDLE(SetContentsRequest),
	BYTES(SetContentsRequest, contents, request, set_contents.contents,
	      WIRE_CONTENTS_MAX_BYTES),
	U64(SetContentsRequest, expected_generation, request, set_contents.expected_generation),
};

static const struct field set_acl_rows[] = {
	HEADER(SetAclRequest),
	HANDLE(SetAclRequest),
	NAMES(SetAclRequest, acl, request, set_acl.acl, WIRE_NAME_MAX_BYTES, FIELD_UTF8),
	U64(SetAclRequest, expected_generation, request, set_acl.expected_generation),
};

static const struct field delete_rows[] = {
	HEADER(DeleteRequest),
	HANDLE(DeleteRequest),
	U64(DeleteRequest, expected_generation, request, delete_node.expected_generation),
	BYTES(DeleteRequest, handle_if_unused, request, delete_node.handle_if_unused,
	      WIRE_HANDLE_MAX_BYTES),
};

static const struct field prune_rows[] = {
	CELL(PruneRequest),
	TEXT(PruneRequest, path, request, prune.path, WIRE_PATH_MAX_BYTES),
	U64(PruneRequest, after, request, prune.after),
	U64(PruneRequest, until, request, prune.until),
	BOOL(PruneRequest, dry_run, request, prune.dry_run),
	BOOL(PruneRequest, ignore_older_sessions, request, prune.ignore_older_sessions),
	BOOL(PruneRequest, znodes, request, prune.znodes),
};

static const struct field acquire_rows[] = {
	HEADER(AcquireRequest),
	HANDLE(AcquireRequest),
	ENUM(AcquireRequest, mode, request, acquire.mode, WIRE_LOCK_EXCLUSIVE),
	BOOL(AcquireRequest, try_only, request, acquire.try_only),
	MS_UP(AcquireRequest, wait_ms, request, acquire.wait_ns),
	MS_OPTIONAL(AcquireRequest, lock_delay_ms, request, acquire.lock_delay_ns, FIELD_ROUND_UP),
	TEXT(AcquireRequest, owner, request, acquire.owner, WIRE_OWNER_MAX_BYTES),
	BOOL(AcquireRequest, refuse_deadlock, request, acquire.refuse_deadlock),
	BOOL(AcquireRequest, probe, request, acquire.probe),
};

static const struct field contenders_rows[] = {
	HEADER(ContendersRequest),
	HANDLE(ContendersRequest),
	BYTES(ContendersRequest, after, request, contenders.after, WIRE_CONTENDERS_MARK_BYTES),
	TEXT(ContendersRequest, path, request, contenders.path, WIRE_PATH_MAX_BYTES),
};

static const struct field offer_rows[] = {
	HEADER(OfferRequest),
	TEXT(OfferRequest, path, request, offer.path, WIRE_PATH_MAX_BYTES),
	U32(OfferRequest, slots, request, offer.slots),
	TEXT(OfferRequest, owner, request, offer.owner, WIRE_OWNER_MAX_BYTES),
	MS_UP(OfferRequest, wait_ms, request, offer.wait_ns),
	MS64(OfferRequest, waited_ms, request, offer.waited_ns),
	MS_UP(OfferRequest, take_ms, request, offer.take_ns),
	U64(OfferRequest, waiter, request, offer.waiter),
	BOOL(OfferRequest, withdraw, request, offer.withdraws),
};

static const struct field wait_rows[] = {
	HEADER(WaitRequest),
	HANDLE(WaitRequest),
	U64(WaitRequest, ticket, request, wait.ticket),
	MS_UP(WaitRequest, wait_ms, request, wait.wait_ns),
};

static const struct field cancel_rows[] = {
	HEADER(CancelRequest),
	HANDLE(CancelRequest),
	U64(CancelRequest, ticket, request, cancel.ticket),
};

static const struct field release_rows[] = {
	HEADER(ReleaseRequest),
	HANDLE(ReleaseRequest),
	MESSAGE(ReleaseRequest, report, request, report, &wire_hold_report),
};

static const struct field check_sequencer_rows[] = {
	BYTES(CheckSequencerRequest, sequencer, request, check_sequencer.sequencer,
	      WIRE_SEQUENCER_MAX_BYTES),
	CELL(CheckSequencerRequest),
};

static const struct field read_rows[] = {
	HEADER(ReadRequest),
	TEXT(ReadRequest, path, request, read.path, WIRE_PATH_MAX_BYTES),
};

_Static_assert((int)WIRE_EVENT_DELETED == (int)chubby_v1_EventKind_EVENT_DELETED,
	       "kinds of events differ");

static const struct field watch_rows[] = {
	HEADER(WatchRequest),
	TEXT(WatchRequest, path, request, watch.path, WIRE_PATH_MAX_BYTES),
	HANDLE(WatchRequest),
	BOOL(WatchRequest, below, request, watch.below),
	MASK(WatchRequest, events, request, watch.event_mask, WIRE_EVENT_KIND_END - 1),
	U64(WatchRequest, after, request, watch.after),
	MS_UP(WatchRequest, wait_ms, request, watch.wait_ns),
	BOOL(WatchRequest, end, request, watch.end),
};

#define CLAIM_PATH(m) TEXT(m, path, request, claim.path, WIRE_PATH_MAX_BYTES)
#define CLAIM_ID(m) TEXT(m, id, request, claim.id, WIRE_CLAIM_ID_MAX_BYTES)
#define CLAIM_REALM(m) TEXT(m, realm, request, claim.realm, WIRE_CLAIM_REALM_MAX_BYTES)
#define CLAIM_STAMP(m) MESSAGE_IF(m, stamp, request, claim.stamp, &wire_stamp, claim.stamp.present)

static const struct field claim_rows[] = {
	HEADER(ClaimRequest),
	CLAIM_PATH(ClaimRequest),
	CLAIM_ID(ClaimRequest),
	MS_UP(ClaimRequest, life_ms, request, claim.life_ns),
	ENUM(ClaimRequest, mode, request, claim.mode, WIRE_LOCK_EXCLUSIVE),
	BOOL(ClaimRequest, try_only, request, claim.try_only),
	MS_UP(ClaimRequest, wait_ms, request, claim.wait_ns),
	TEXT(ClaimRequest, owner, request, claim.owner, WIRE_OWNER_MAX_BYTES),
	BOOL(ClaimRequest, ephemeral, request, claim.ephemeral),
	SHOWN(ClaimRequest, host, request, claim.host, WIRE_TEXT_MAX_BYTES),
	U32(ClaimRequest, pid, request, claim.pid),
	SHOWN(ClaimRequest, command, request, claim.command, WIRE_TEXT_MAX_BYTES),
	CLAIM_REALM(ClaimRequest),
	CLAIM_STAMP(ClaimRequest),
	U64(ClaimRequest, place, request, claim.place),
};

static const struct field extend_rows[] = {
	HEADER(ExtendRequest),
	CLAIM_PATH(ExtendRequest),
	CLAIM_ID(ExtendRequest),
	CLAIM_REALM(ExtendRequest),
	MS_UP(ExtendRequest, life_ms, request, claim.life_ns),
	U64(ExtendRequest, fencing_token, request, claim.fencing_token),
	CLAIM_STAMP(ExtendRequest),
	MESSAGE_IF(ExtendRequest, undoes, request, claim.undoes, &wire_stamp, claim.undoes.present),
};

static const struct field unclaim_rows[] = {
	HEADER(UnclaimRequest),      CLAIM_PATH(UnclaimRequest),  CLAIM_ID(UnclaimRequest),
	CLAIM_REALM(UnclaimRequest), CLAIM_STAMP(UnclaimRequest),
};

static const struct field report_death_rows[] = {
	CELL(ReportDeathRequest),
	CELL_ID(ReportDeathRequest),
	U64(ReportDeathRequest, session_id, request, report_death.session),
	BOOL(ReportDeathRequest, skip_lock_delay, request, report_death.skip_lock_delay),
	FIXED64(ReportDeathRequest, nonce, request, report_death.nonce),
};

static const struct field multi_rows[] = {
	HEADER(MultiRequest),
	MESSAGES(MultiRequest, ops, request, multi.ops, multi.count, &wire_multi_op,
		 WIRE_MULTI_MAX),
};

static const struct field visit_rows[] = {
	HEADER(VisitRequest),
	HANDLE(VisitRequest),
	U64(VisitRequest, guest, request, visit.guest),
	BYTES(VisitRequest, password, request, visit.password, GUEST_PASSWORD_BYTES),
	MS_UP(VisitRequest, lease_ms, request, visit.lease_ns),
	SHOWN(VisitRequest, host, request, visit.host, WIRE_TEXT_MAX_BYTES),
	SHOWN(VisitRequest, command, request, visit.command, WIRE_TEXT_MAX_BYTES),
	U64(VisitRequest, seen_revision, request, visit.seen_revision),
};

static const struct field renew_rows[] = {
	HEADER(RenewRequest),
	HANDLE(RenewRequest),
	MESSAGES(RenewRequest, guests, request, renew.guests, renew.count, &wire_guest,
		 GUESTS_RENEWED_MAX),
};

static const struct field change_rows[] = {
	HEADER(ChangeRequest),
	HANDLE(ChangeRequest),
	MESSAGE(ChangeRequest, guest, request, change.guest, &wire_guest),
	U64(ChangeRequest, ordinal, request, change.ordinal),
	BYTES(ChangeRequest, identities, request, change.identities, ZNODE_IDENTITIES_MAX_BYTES),
	MESSAGES(ChangeRequest, ops, request, change.ops, change.count, &wire_znode_op,
		 ZNODE_OPS_MAX),
	BYTES(ChangeRequest, part, request, change.part.data, ZNODE_PART_MAX_BYTES),
	U32(ChangeRequest, part_offset, request, change.part.offset_bytes),
	BOOL(ChangeRequest, is_last_part, request, change.part.is_last),
};

static const struct field look_rows[] = {
	HEADER(LookRequest),
	HANDLE(LookRequest),
	MESSAGES(LookRequest, items, request, look.items, look.count, &wire_look_item,
		 ZNODE_OPS_MAX),
	U32(LookRequest, room_bytes, request, look.room_bytes),
	U64(LookRequest, guest, request, look.guest),
	U64(LookRequest, snapshot, request, look.snapshot),
	U32(LookRequest, step, request, look.step),
	BOOL(LookRequest, more_items, request, look.more_items),
};

/* ---- Admin ---- */

static const struct field status_rows[] = {
	CELL(StatusRequest),
};

static const struct field list_locks_rows[] = {
	CELL(ListLocksRequest),
	TEXT(ListLocksRequest, path, request, list_locks.path, WIRE_PATH_MAX_BYTES),
	BOOL(ListLocksRequest, all, request, list_locks.all),
	U64(ListLocksRequest, after, request, list_locks.after),
	U32(ListLocksRequest, limit, request, list_locks.limit),
	BOOL(ListLocksRequest, one, request, list_locks.one),
	BYTES(ListLocksRequest, after_parties, request, list_locks.after_parties,
	      WIRE_CONTENDERS_MARK_BYTES),
	BOOL(ListLocksRequest, by_path, request, list_locks.by_path),
	TEXT(ListLocksRequest, after_path, request, list_locks.after_path, WIRE_PATH_MAX_BYTES),
	BOOL(ListLocksRequest, awaited, request, list_locks.awaited),
	U64(ListLocksRequest, session_id, request, list_locks.session),
	BOOL(ListLocksRequest, summary, request, list_locks.summary),
	I64(ListLocksRequest, since_unix_ms, request, list_locks.since_unix_ms),
	BYTES(ListLocksRequest, cursor, request, list_locks.cursor, WIRE_CURSOR_MAX_BYTES),
};

static const struct field history_rows[] = {
	CELL(HistoryRequest),
	TEXT(HistoryRequest, path, request, history.path, WIRE_PATH_MAX_BYTES),
	U64(HistoryRequest, before_revision, request, history.before_revision),
	U32(HistoryRequest, limit, request, history.limit),
	U64(HistoryRequest, before, request, history.before),
	I64(HistoryRequest, since_unix_ms, request, history.since_unix_ms),
	I64(HistoryRequest, until_unix_ms, request, history.until_unix_ms),
	BOOL(HistoryRequest, recursive, request, history.recursive),
	BOOL(HistoryRequest, slots, request, history.slots),
	BOOL(HistoryRequest, abnormal, request, history.abnormal),
	BYTES(HistoryRequest, cursor, request, history.cursor, WIRE_CURSOR_MAX_BYTES),
	BOOL(HistoryRequest, failed, request, history.failed),
};

static const struct field set_history_limits_rows[] = {
	CELL(SetHistoryLimitsRequest),
	U32_IF(SetHistoryLimitsRequest, holds, request, set_history_limits.limits.holds,
	       set_history_limits.has_holds),
	I64(SetHistoryLimitsRequest, age_ms, request, set_history_limits.limits.age_ms),
	U64(SetHistoryLimitsRequest, size_bytes, request, set_history_limits.limits.size_bytes),
};

static const struct field usage_rows[] = {
	CELL(UsageRequest),
	TEXT(UsageRequest, path, request, usage.path, WIRE_PATH_MAX_BYTES),
	BOOL(UsageRequest, children, request, usage.children),
	BOOL(UsageRequest, files, request, usage.files),
	TEXT(UsageRequest, after, request, usage.after, WIRE_PATH_MAX_BYTES),
};

static const struct field set_capacity_rows[] = {
	CELL(SetCapacityRequest),
	U64(SetCapacityRequest, capacity_bytes, request, set_capacity.bytes),
};

static const struct field set_quota_rows[] = {
	CELL(SetQuotaRequest),
	TEXT(SetQuotaRequest, path, request, set_quota.path, WIRE_PATH_MAX_BYTES),
	U64_IF(SetQuotaRequest, quota_bytes, request, set_quota.bytes, set_quota.has_bytes),
	U64_IF(SetQuotaRequest, quota_nodes, request, set_quota.nodes, set_quota.has_nodes),
};

static const struct field list_sessions_rows[] = {
	CELL(ListSessionsRequest),
	U64(ListSessionsRequest, after, request, list_sessions.after),
	U32(ListSessionsRequest, limit, request, list_sessions.limit),
	U64(ListSessionsRequest, session_id, request, list_sessions.session),
};

static const struct field end_session_of_rows[] = {
	CELL(EndSessionOfRequest),
	U64(EndSessionOfRequest, session_id, request, end_session_of.session),
};

static const struct field revoke_lock_rows[] = {
	CELL(RevokeLockRequest),
	TEXT(RevokeLockRequest, path, request, revoke_lock.path, WIRE_PATH_MAX_BYTES),
	U64(RevokeLockRequest, session_id, request, revoke_lock.session),
	SHOWN(RevokeLockRequest, reason, request, revoke_lock.reason, WIRE_NAME_MAX_BYTES),
	U64(RevokeLockRequest, granted_until, request, revoke_lock.granted_until),
};

static const struct field transfer_master_rows[] = {
	CELL(TransferMasterRequest),
	U32(TransferMasterRequest, to_replica_id, request, transfer_master.to),
	U32(TransferMasterRequest, from_replica_id, request, transfer_master.from),
};

static const struct field backup_rows[] = {
	CELL(BackupRequest),
	U64(BackupRequest, id, request, backup.id),
	U64(BackupRequest, offset, request, backup.offset),
	U64(BackupRequest, revision, request, backup.revision),
};

static const struct field change_member_rows[] = {
	CELL(ChangeMemberRequest),
	ENUM(ChangeMemberRequest, change, request, change_member.change,
	     WIRE_MEMBER_FINISH_UPGRADE),
	U32(ChangeMemberRequest, replica_id, request, change_member.replica),
	BYTES(ChangeMemberRequest, incarnation, request, change_member.token,
	      WIRE_INCARNATION_BYTES),
	TEXT(ChangeMemberRequest, address, request, change_member.address, WIRE_ADDRESS_MAX_BYTES),
	TEXT(ChangeMemberRequest, peer_address, request, change_member.peer_address,
	     WIRE_ADDRESS_MAX_BYTES),
	BOOL(ChangeMemberRequest, stays_learner, request, change_member.stays_learner),
	U32(ChangeMemberRequest, replaces, request, change_member.replaces),
};

static const struct field join_rows[] = {
	CELL(JoinRequest),
	BYTES(JoinRequest, token, request, join.token, WIRE_INCARNATION_BYTES),
	BYTES(JoinRequest, incarnation, request, join.incarnation, WIRE_INCARNATION_BYTES),
	TEXT(JoinRequest, address, request, join.address, WIRE_ADDRESS_MAX_BYTES),
	TEXT(JoinRequest, peer_address, request, join.peer_address, WIRE_ADDRESS_MAX_BYTES),
};

static const struct field check_access_rows[] = {
	CELL(CheckAccessRequest),
	TEXT(CheckAccessRequest, path, request, check_access.path, WIRE_PATH_MAX_BYTES),
	TEXT(CheckAccessRequest, principal, request, check_access.principal, WIRE_TEXT_MAX_BYTES),
};

static const struct field init_cell_rows[] = {
	CELL(InitCellRequest),
	ENUM(InitCellRequest, step, request, init_cell.step, WIRE_INIT_READ),
	U32(InitCellRequest, replica_id, request, init_cell.replica),
	TEXT(InitCellRequest, address, request, init_cell.address, WIRE_ADDRESS_MAX_BYTES),
	MESSAGE(InitCellRequest, plan, request, init_cell.plan, &wire_plan),
	ENUM(InitCellRequest, source, request, init_cell.source, WIRE_SOURCE_LATEST),
	U64(InitCellRequest, offset, request, init_cell.offset),
	U64(InitCellRequest, total_bytes, request, init_cell.total_bytes),
	BYTES(InitCellRequest, data, request, init_cell.data, WIRE_CONTENTS_MAX_BYTES),
	BOOL(InitCellRequest, rename, request, init_cell.rename),
	BOOL(InitCellRequest, prefers_certified_id, request, init_cell.prefers_certified_id),
};

const struct fields wire_requests[MESSAGE_KIND_END] = {
	[MESSAGE_FIND_MASTER] = FIELDS(find_master_rows),
	[MESSAGE_CREATE_SESSION] = FIELDS(create_session_rows),
	[MESSAGE_KEEP_ALIVE] = FIELDS(keep_alive_rows),
	[MESSAGE_END_SESSION] = FIELDS(end_session_rows),
	[MESSAGE_OPEN] = FIELDS_BULK(open_rows, request, open.contents),
	[MESSAGE_CLOSE] = FIELDS(close_rows),
	[MESSAGE_GET_CONTENTS_AND_STAT] = FIELDS(get_contents_and_stat_rows),
	[MESSAGE_GET_STAT] = FIELDS(get_stat_rows),
	[MESSAGE_READ_DIR] = FIELDS(read_dir_rows),
	[MESSAGE_SET_CONTENTS] = FIELDS_BULK(set_contents_rows, request, set_contents.contents),
	[MESSAGE_SET_ACL] = FIELDS(set_acl_rows),
	[MESSAGE_DELETE] = FIELDS(delete_rows),
	[MESSAGE_ACQUIRE] = FIELDS(acquire_rows),
	[MESSAGE_WAIT] = FIELDS(wait_rows),
	[MESSAGE_CANCEL] = FIELDS(cancel_rows),
	[MESSAGE_RELEASE] = FIELDS(release_rows),
	[MESSAGE_CHECK_SEQUENCER] = FIELDS(check_sequencer_rows),
	[MESSAGE_READ] = FIELDS(read_rows),
	[MESSAGE_WATCH] = FIELDS(watch_rows),
	[MESSAGE_CONTENDERS] = FIELDS(contenders_rows),
	[MESSAGE_OFFER] = FIELDS(offer_rows),
	[MESSAGE_VISIT] = FIELDS(visit_rows),
	[MESSAGE_RENEW] = FIELDS(renew_rows),
	[MESSAGE_CHANGE] = FIELDS(change_rows),
	[MESSAGE_LOOK] = FIELDS(look_rows),
	[MESSAGE_CLAIM] = FIELDS(claim_rows),
	[MESSAGE_EXTEND] = FIELDS(extend_rows),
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
	[MESSAGE_BACKUP] = FIELDS(backup_rows),
	[MESSAGE_CHANGE_MEMBER] = FIELDS(change_member_rows),
	[MESSAGE_JOIN] = FIELDS(join_rows),
	[MESSAGE_CHECK_ACCESS] = FIELDS(check_access_rows),
	[MESSAGE_HISTORY] = FIELDS(history_rows),
	[MESSAGE_SET_HISTORY_LIMITS] = FIELDS(set_history_limits_rows),
	[MESSAGE_INIT_CELL] = FIELDS(init_cell_rows),
	[MESSAGE_USAGE] = FIELDS(usage_rows),
	[MESSAGE_SET_CAPACITY] = FIELDS(set_capacity_rows),
	[MESSAGE_SET_QUOTA] = FIELDS(set_quota_rows),
};

#define BODY(f, number)                                                                            \
	CASE(ClientEnvelope, f, client_envelope, request.kind, number, &wire_requests[number])

static const struct field client_envelope_rows[] = {
	U64(ClientEnvelope, call_id, client_envelope, call_id),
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
	BODY(read, MESSAGE_READ),
	BODY(watch, MESSAGE_WATCH),
	BODY(contenders, MESSAGE_CONTENDERS),
	BODY(visit, MESSAGE_VISIT),
	BODY(renew, MESSAGE_RENEW),
	BODY(change, MESSAGE_CHANGE),
	BODY(look, MESSAGE_LOOK),
	BODY(claim, MESSAGE_CLAIM),
	BODY(extend, MESSAGE_EXTEND),
	BODY(unclaim, MESSAGE_UNCLAIM),
	BODY(offer, MESSAGE_OFFER),
};
const struct fields wire_client_envelope = FIELDS(client_envelope_rows);
