#include "master/master_internal.h"
#include "master/requests/acquisition.h"
#include "master/requests/deaths.h"
#include "master/requests/offer.h"
#include "master/requests/prune.h"

#include <inttypes.h>
#include <stdio.h>

#include "master/access/handle.h"
#include "wire/path.h"

#define SHOWN(b) (int)(b).size, (b).size > 0 ? (const char *)(b).data : ""

static void create_session_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	struct bytes command = command_for_display(r->create_session.command);

	snprintf(text, AUDIT_DETAIL_BYTES, "%.*s, process %" PRIu32 " at %.*s", SHOWN(command),
		 r->create_session.pid, SHOWN(r->create_session.host));
}

static void open_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	const char *lock = r->open.acquire.mode == WIRE_LOCK_SHARED ? "shared, " : "exclusive, ";

	snprintf(text, AUDIT_DETAIL_BYTES, "%sto%s%s%s", r->open.acquires ? lock : "",
		 r->open.read ? " read" : "", r->open.write ? " write" : "",
		 r->open.change_acl ? " change-acl" : "");
}

static void set_acl_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	snprintf(text, AUDIT_DETAIL_BYTES, "read=%.*s write=%.*s change=%.*s",
		 SHOWN(r->set_acl.acl[0]), SHOWN(r->set_acl.acl[1]), SHOWN(r->set_acl.acl[2]));
}

static void acquire_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	snprintf(text, AUDIT_DETAIL_BYTES,
		 lock_mode_of(&r->acquire) == LOCK_SHARED ? "shared" : "exclusive");
}

static void visit_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	if (r->visit.guest == 0)
		snprintf(text, AUDIT_DETAIL_BYTES, "new guest");
	else
		snprintf(text, AUDIT_DETAIL_BYTES, "guest %" PRIu64, r->visit.guest);
}

static void end_session_of_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	snprintf(text, AUDIT_DETAIL_BYTES, "session %" PRIu64, r->end_session_of.session.n);
}

static void report_death_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	snprintf(text, AUDIT_DETAIL_BYTES, "session %" PRIu64 "%s", r->report_death.session.n,
		 r->report_death.skip_lock_delay ? ", skipping the lock-delay" : "");
}

static void revoke_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	if (r->revoke_lock.session.n == 0)
		snprintf(text, AUDIT_DETAIL_BYTES, "of every holder");
	else
		snprintf(text, AUDIT_DETAIL_BYTES, "of session %" PRIu64, r->revoke_lock.session.n);
}

static void prune_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	snprintf(text, AUDIT_DETAIL_BYTES, "%s%s", r->prune.dry_run ? "dry run" : "one batch",
		 r->prune.znodes                  ? " of znodes"
		 : r->prune.ignore_older_sessions ? ", ignoring older sessions"
						  : "");
}

static void transfer_master_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	if (r->transfer_master.to.n == 0)
		snprintf(text, AUDIT_DETAIL_BYTES, "to another replica");
	else
		snprintf(text, AUDIT_DETAIL_BYTES, "to replica %" PRIu32, r->transfer_master.to.n);
}

static void change_member_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	snprintf(text, AUDIT_DETAIL_BYTES, "replica %" PRIu32, r->change_member.replica.n);
}

/* clang-format off */
static const struct method methods[MESSAGE_KIND_END] = {
	[MESSAGE_FIND_MASTER] = {find_master_request},
	[MESSAGE_CREATE_SESSION] = {create_session_request, .reply = create_session_applied,
		.is_audited = true, .detail = create_session_detail},
	[MESSAGE_KEEP_ALIVE] = {keepalive_request, .in_session = true},
	[MESSAGE_END_SESSION] = {end_session_request, .in_session = true, .is_audited = true},
	[MESSAGE_REPORT_DEATH] = {report_death_request, .also = "the session's own principal",
		.reply = report_death_applied, .is_audited = true, .detail = report_death_detail},
	[MESSAGE_OPEN] = {open_request, .in_session = true,
		.also = "the requested rights on the node; to create it, write on its parent",
		.entry = ENTRY_NODE_CREATE, .repeat = open_repeated, .reply = open_applied,
		.is_audited = true, .detail = open_detail},
	[MESSAGE_CLOSE] = {close_request, .in_session = true, .gives_back = true,
		.reply = close_applied},
	[MESSAGE_GET_CONTENTS_AND_STAT] = {get_request, .in_session = true, .uses = HANDLE_READ},
	[MESSAGE_GET_STAT] = {get_request, .in_session = true, .uses = HANDLE_READ},
	[MESSAGE_READ_DIR] = {read_dir_request, .in_session = true, .uses = HANDLE_READ},
	[MESSAGE_SET_CONTENTS] = {set_contents_request, .in_session = true, .uses = HANDLE_WRITE,
		.entry = ENTRY_NODE_WRITE, .is_audited = true},
	[MESSAGE_SET_ACL] = {set_acl_request, .in_session = true, .uses = HANDLE_CHANGE_ACL,
		.entry = ENTRY_NODE_SET_ACL, .is_audited = true, .detail = set_acl_detail},
	[MESSAGE_DELETE] = {delete_request, .in_session = true, .uses = HANDLE_WRITE,
		.entry = ENTRY_NODE_DELETE, .reply = delete_applied, .is_audited = true},
	[MESSAGE_ACQUIRE] = {acquire_request, .in_session = true, .uses = HANDLE_WRITE,
		.entry = ENTRY_ACQUIRE, .repeat = lock_repeated, .reply = acquire_applied,
		.is_audited = true, .detail = acquire_detail},
	[MESSAGE_WAIT] = {wait_request, .in_session = true, .uses = HANDLE_WRITE},
	[MESSAGE_CANCEL] = {cancel_request, .in_session = true, .uses = HANDLE_WRITE,
		.gives_back = true,
		.entry = ENTRY_CANCEL, .repeat = lock_repeated, .reply = cancel_applied},
	[MESSAGE_RELEASE] = {release_request, .in_session = true, .uses = HANDLE_WRITE,
		.gives_back = true, .entry = ENTRY_RELEASE, .is_audited = true},
	[MESSAGE_CHECK_SEQUENCER] = {check_sequencer_request, .also = "read on the lock's node"},
	[MESSAGE_READ] = {read_request, .may_be_in_session = true, .also = "read on the node"},
	[MESSAGE_WATCH] = {watch_request, .may_be_in_session = true,
		.also = "read on the node; for a recursive watch, also on each directory"},
	[MESSAGE_CONTENDERS] = {contenders_request, .in_session = true,
		.also = "a handle for reading or for writing; with a path, either right"},
	[MESSAGE_OFFER] = {offer_request, .in_session = true,
		.also = "read and write on the directory"},
	/* Visit and Change make the records of their successes themselves. */
	[MESSAGE_VISIT] = {visit_request, .in_session = true, .uses = HANDLE_READ | HANDLE_WRITE,
		.is_of_gateways = true, .also = "to resume a ZooKeeper session, its password",
		.reply = visit_applied, .detail = visit_detail},
	[MESSAGE_RENEW] = {renew_request, .in_session = true, .uses = HANDLE_READ | HANDLE_WRITE,
		.is_of_gateways = true},
	[MESSAGE_CHANGE] = {change_request, .in_session = true, .uses = HANDLE_READ | HANDLE_WRITE,
		.is_of_gateways = true, .reply = change_applied},
	[MESSAGE_LOOK] = {look_request, .in_session = true, .uses = HANDLE_READ | HANDLE_WRITE,
		.is_of_gateways = true},
	[MESSAGE_CLAIM] = {claim_request,
		.also = "write on the node; to create it, write on its parent",
		.reply = claim_applied, .is_audited = true, .detail = claim_detail},
	[MESSAGE_EXTEND] = {extend_request, .also = "write on the node",
		.reply = claim_applied, .is_audited = true, .detail = claim_detail},
	[MESSAGE_UNCLAIM] = {unclaim_request, .also = "write on the node, or an own claim on it",
		.reply = unclaim_applied, .is_audited = true, .detail = claim_detail},
	/* Each of its operations gets an audit record: see audit_multi(). */
	[MESSAGE_MULTI] = {multi_request, .in_session = true,
		.also = "read each node that a guard names, but for a lock of your own session; "
			"write each other node without a handle",
		.entry = ENTRY_MULTI, .repeat = multi_repeated, .reply = multi_applied},
	[MESSAGE_STATUS] = {.layer = REQUEST_OF_HOST, .role = ROLE_LOOK,
		.also = "replicas need no role"},
	[MESSAGE_LIST_LOCKS] = {list_locks_request, .role = ROLE_LOOK,
		.also = "without the role, only locks that the caller may read or acquire"},
	[MESSAGE_LIST_SESSIONS] = {list_sessions_request, .role = ROLE_LOOK},
	[MESSAGE_END_SESSION_OF] = {end_session_of_request, .role = ROLE_OPERATE,
		.reply = end_session_of_applied,
		.is_audited = true, .detail = end_session_of_detail},
	[MESSAGE_REVOKE_LOCK] = {revoke_lock_request, .role = ROLE_OPERATE,
		.reply = revoke_applied, .is_audited = true, .detail = revoke_detail},
	[MESSAGE_PRUNE] = {prune_request, .role = ROLE_OPERATE,
		.reply = prune_applied, .is_audited = true, .detail = prune_detail},
	[MESSAGE_TRANSFER_MASTER] = {.layer = REQUEST_OF_ENGINE, .role = ROLE_OPERATE,
		.is_audited = true, .detail = transfer_master_detail},
	/* A backup holds every file, and the secret of all handles. */
	[MESSAGE_BACKUP] = {.layer = REQUEST_OF_HOST, .role = ROLE_ADMINISTER, .is_audited = true},
	[MESSAGE_CHANGE_MEMBER] = {.layer = REQUEST_OF_ENGINE, .role = ROLE_ADMINISTER,
		.is_audited = true, .detail = change_member_detail},
	[MESSAGE_JOIN] = {.layer = REQUEST_OF_ENGINE, .is_audited = true,
		.also = "the token from `chubby member add`, or that replica's own certificate"},
	[MESSAGE_CHECK_ACCESS] = {check_access_request,
		.also = "the role look, to ask about another principal"},
	[MESSAGE_HISTORY] = {history_request, .role = ROLE_LOOK,
		.also = "without the role, the right to read the node or to acquire its lock"},
	/* Lower limits erase who did what. */
	[MESSAGE_SET_HISTORY_LIMITS] = {set_history_limits_request, .role = ROLE_ADMINISTER,
		.reply = set_history_limits_applied, .is_audited = true},
	[MESSAGE_USAGE] = {usage_request, .role = ROLE_LOOK,
		.also = "for a path, read on the node instead; operators see all directories"},
	[MESSAGE_SET_CAPACITY] = {set_capacity_request, .role = ROLE_OPERATE,
		.is_audited = true, .detail = set_capacity_detail},
	[MESSAGE_SET_QUOTA] = {set_quota_request, .role = ROLE_OPERATE,
		.reply = set_quota_applied, .is_audited = true, .detail = set_quota_detail},
	/* A member only says that it is one. daemon/blank has the rest. */
	[MESSAGE_INIT_CELL] = {.layer = REQUEST_OF_HOST, .role = ROLE_ADMINISTER},
};
/* clang-format on */

const struct method *method_of(enum message_kind kind)
{
	return &methods[(unsigned)kind < MESSAGE_KIND_END ? kind : MESSAGE_NONE];
}

enum request_layer master_request_layer(enum message_kind kind)
{
	return method_of(kind)->layer;
}
