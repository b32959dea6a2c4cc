#include "wire/message.h"

#include "wire/codec.h"

#include <stddef.h>

struct kind_row {
	const char *name;
	const char *path; /* NULL: no method */
	bool numbered;
	const char *former_path; /* under which old clients call it; NULL: none */
};

#define CHUBBY_METHOD(name, numbered)                                                              \
	{                                                                                          \
		name, "/chubby.v1.Chubby/" name, numbered                                          \
	}
#define ADMIN_METHOD(name)                                                                         \
	{                                                                                          \
		name, "/chubby.v1.Admin/" name, false                                              \
	}

/* All kinds. The mutations of a session are numbered: the cell stores their results and repeats
 * them. */
static const struct kind_row kinds[MESSAGE_KIND_END] = {
	[MESSAGE_FIND_MASTER] = CHUBBY_METHOD("FindMaster", false),
	[MESSAGE_CREATE_SESSION] = CHUBBY_METHOD("CreateSession", false),
	[MESSAGE_KEEP_ALIVE] = CHUBBY_METHOD("KeepAlive", false),
	[MESSAGE_END_SESSION] = CHUBBY_METHOD("EndSession", false),
	[MESSAGE_OPEN] = CHUBBY_METHOD("Open", true),
	[MESSAGE_CLOSE] = {"Close", "/chubby.v1.Chubby/CloseHandle", false,
			   "/chubby.v1.Chubby/Close"},
	[MESSAGE_GET_CONTENTS_AND_STAT] = CHUBBY_METHOD("GetContentsAndStat", false),
	[MESSAGE_GET_STAT] = CHUBBY_METHOD("GetStat", false),
	[MESSAGE_READ_DIR] = CHUBBY_METHOD("ReadDir", false),
	[MESSAGE_SET_CONTENTS] = CHUBBY_METHOD("SetContents", true),
	[MESSAGE_SET_ACL] = CHUBBY_METHOD("SetAcl", true),
	[MESSAGE_DELETE] = CHUBBY_METHOD("Delete", true),
	[MESSAGE_ACQUIRE] = CHUBBY_METHOD("Acquire", true),
	[MESSAGE_WAIT] = CHUBBY_METHOD("Wait", false),
	[MESSAGE_CANCEL] = CHUBBY_METHOD("Cancel", true),
	[MESSAGE_RELEASE] = CHUBBY_METHOD("Release", true),
	[MESSAGE_CHECK_SEQUENCER] = CHUBBY_METHOD("CheckSequencer", false),
	[MESSAGE_READ] = CHUBBY_METHOD("Read", false),
	[MESSAGE_WATCH] = CHUBBY_METHOD("Watch", false),
	[MESSAGE_CONTENDERS] = CHUBBY_METHOD("Contenders", false),
	[MESSAGE_OFFER] = CHUBBY_METHOD("Offer", false),
	[MESSAGE_VISIT] = CHUBBY_METHOD("Visit", false),
	[MESSAGE_RENEW] = CHUBBY_METHOD("Renew", false),
	[MESSAGE_CHANGE] = CHUBBY_METHOD("Change", false),
	[MESSAGE_LOOK] = CHUBBY_METHOD("Look", false),
	[MESSAGE_CLAIM] = CHUBBY_METHOD("Claim", false),
	[MESSAGE_EXTEND] = CHUBBY_METHOD("Extend", false),
	[MESSAGE_UNCLAIM] = CHUBBY_METHOD("Unclaim", false),
	[MESSAGE_MULTI] = CHUBBY_METHOD("Multi", true),
	[MESSAGE_STATUS] = ADMIN_METHOD("Status"),
	[MESSAGE_LIST_LOCKS] = ADMIN_METHOD("ListLocks"),
	[MESSAGE_LIST_SESSIONS] = ADMIN_METHOD("ListSessions"),
	[MESSAGE_END_SESSION_OF] = ADMIN_METHOD("EndSessionOf"),
	[MESSAGE_REVOKE_LOCK] = ADMIN_METHOD("RevokeLock"),
	[MESSAGE_PRUNE] = ADMIN_METHOD("Prune"),
	[MESSAGE_TRANSFER_MASTER] = ADMIN_METHOD("TransferMaster"),
	[MESSAGE_BACKUP] = ADMIN_METHOD("Backup"),
	[MESSAGE_CHANGE_MEMBER] = ADMIN_METHOD("ChangeMember"),
	[MESSAGE_JOIN] = ADMIN_METHOD("Join"),
	[MESSAGE_CHECK_ACCESS] = ADMIN_METHOD("CheckAccess"),
	[MESSAGE_HISTORY] = ADMIN_METHOD("History"),
	[MESSAGE_SET_HISTORY_LIMITS] = ADMIN_METHOD("SetHistoryLimits"),
	[MESSAGE_INIT_CELL] = ADMIN_METHOD("InitCell"),
	[MESSAGE_USAGE] = ADMIN_METHOD("Usage"),
	[MESSAGE_SET_CAPACITY] = ADMIN_METHOD("SetCapacity"),
	[MESSAGE_SET_QUOTA] = ADMIN_METHOD("SetQuota"),
	[MESSAGE_REPORT_DEATH] = CHUBBY_METHOD("ReportDeath", false),
	[MESSAGE_WAIT_ENDED] = {"WaitEnded", NULL, false},
	[MESSAGE_SESSION_ENDED] = {"SessionEnded", NULL, false},
};

static const struct kind_row *kind_row(enum message_kind kind)
{
	return (unsigned)kind < MESSAGE_KIND_END ? &kinds[kind] : &kinds[MESSAGE_NONE];
}

const char *message_kind_name(enum message_kind kind)
{
	return kind_row(kind)->name;
}

bool message_is_numbered(enum message_kind kind)
{
	return kind_row(kind)->numbered;
}

const char *wire_method_path(enum message_kind kind)
{
	return kind_row(kind)->path;
}

static bool is_path(struct bytes path, const char *of_method)
{
	return of_method != NULL && bytes_equal(path, bytes_of_text(of_method));
}

enum message_kind wire_method_kind(struct bytes path)
{
	for (int kind = MESSAGE_NONE + 1; kind < MESSAGE_KIND_END; kind++)
		if (is_path(path, kinds[kind].path) || is_path(path, kinds[kind].former_path))
			return (enum message_kind)kind;
	return MESSAGE_NONE;
}

bool wire_multi_is_numbered(uint32_t kind)
{
	return kind == WIRE_MULTI_CREATE_NUMBERED || kind == WIRE_MULTI_CREATE_EPHEMERAL_NUMBERED;
}

bool wire_multi_is_ephemeral(uint32_t kind)
{
	return kind == WIRE_MULTI_CREATE_EPHEMERAL || kind == WIRE_MULTI_CREATE_EPHEMERAL_NUMBERED;
}
