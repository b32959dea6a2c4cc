#include "master/methods.h"

#include "wire/handle.h"

/* clang-format off */
static const struct method methods[MESSAGE_KIND_END] = {
	[MESSAGE_FIND_MASTER] = {"FindMaster"},
	[MESSAGE_CREATE_SESSION] = {"CreateSession"},
	[MESSAGE_KEEP_ALIVE] = {"KeepAlive", .in_session = true},
	[MESSAGE_END_SESSION] = {"EndSession", .in_session = true},
	[MESSAGE_OPEN] = {"Open", .in_session = true,
		.also = "what it asks for, of the node; to make one, write of its parent"},
	[MESSAGE_CLOSE] = {"Close", .in_session = true, .gives_back = true},
	[MESSAGE_GET_CONTENTS_AND_STAT] = {"GetContentsAndStat", .in_session = true,
		.uses = HANDLE_READ},
	[MESSAGE_GET_STAT] = {"GetStat", .in_session = true, .uses = HANDLE_READ},
	[MESSAGE_READ_DIR] = {"ReadDir", .in_session = true, .uses = HANDLE_READ},
	[MESSAGE_SET_CONTENTS] = {"SetContents", .in_session = true, .uses = HANDLE_WRITE},
	[MESSAGE_SET_ACL] = {"SetAcl", .in_session = true, .uses = HANDLE_CHANGE_ACL},
	[MESSAGE_DELETE] = {"Delete", .in_session = true, .uses = HANDLE_WRITE},
	[MESSAGE_ACQUIRE] = {"Acquire", .in_session = true, .uses = HANDLE_WRITE},
	[MESSAGE_WAIT] = {"Wait", .in_session = true, .uses = HANDLE_WRITE},
	[MESSAGE_CANCEL] = {"Cancel", .in_session = true, .uses = HANDLE_WRITE, .gives_back = true},
	[MESSAGE_RELEASE] = {"Release", .in_session = true, .uses = HANDLE_WRITE,
		.gives_back = true},
	[MESSAGE_CHECK_SEQUENCER] = {"CheckSequencer", .also = "read on the lock's node"},
	[MESSAGE_READ] = {"Read", .may_be_in_session = true, .also = "read on the node"},
	[MESSAGE_WATCH] = {"Watch", .may_be_in_session = true,
		.also = "read on the node; for what is below it, on each directory"},
	[MESSAGE_CONTENDERS] = {"Contenders", .in_session = true,
		.also = "a handle for reading or for writing"},
	[MESSAGE_MULTI] = {"Multi", .in_session = true,
		.also = "read each node that a guard names, but for a lock of your own session; "
			"write each other node without a handle"},
	[MESSAGE_STATUS] = {"Status", .layer = REQUEST_OF_HOST, .role = ROLE_LOOK,
		.also = "a replica needs none"},
	[MESSAGE_LIST_LOCKS] = {"ListLocks", .role = ROLE_LOOK,
		.also = "without it, the locks that one may read or take, below such a path"},
	[MESSAGE_LIST_SESSIONS] = {"ListSessions", .role = ROLE_LOOK},
	[MESSAGE_END_SESSION_OF] = {"EndSessionOf", .role = ROLE_OPERATE},
	[MESSAGE_REVOKE_LOCK] = {"RevokeLock", .role = ROLE_OPERATE},
	[MESSAGE_TRANSFER_MASTER] = {"TransferMaster", .role = ROLE_OPERATE},
	/* A backup holds every file, and the secret of all handles. */
	[MESSAGE_BACKUP] = {"Backup", .layer = REQUEST_OF_HOST, .role = ROLE_ADMINISTER},
	[MESSAGE_CHANGE_MEMBER] = {"ChangeMember", .layer = REQUEST_OF_ENGINE,
		.role = ROLE_ADMINISTER},
	[MESSAGE_JOIN] = {"Join", .layer = REQUEST_OF_ENGINE,
		.also = "the token of `chubby member add`; without one, to be that replica"},
	[MESSAGE_CHECK_ACCESS] = {"CheckAccess",
		.also = "the role look, to ask about another principal"},
	[MESSAGE_HISTORY] = {"History", .role = ROLE_LOOK,
		.also = "without it, the holds of a node that one may read or take"},
	/* Lower limits erase who did what. */
	[MESSAGE_SET_HISTORY_LIMITS] = {"SetHistoryLimits", .role = ROLE_ADMINISTER},
};

static const struct method others[] = {
	{"Chubby.Session", .also = "each message in it is a request of its own"},
	{"Chubby.Sessions", .also = "each message in it is a request of its own"},
};
/* clang-format on */

const struct method *method_of(enum message_kind kind)
{
	return (unsigned)kind < MESSAGE_KIND_END && methods[kind].name != NULL ? &methods[kind]
									       : NULL;
}

enum request_layer master_request_layer(enum message_kind kind)
{
	const struct method *method = method_of(kind);

	return method != NULL ? method->layer : REQUEST_OF_MASTER;
}

const struct method *method_other(uint32_t index)
{
	return index < sizeof(others) / sizeof(others[0]) ? &others[index] : NULL;
}
