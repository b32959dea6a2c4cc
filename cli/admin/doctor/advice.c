/* chubby doctor: what to do about the trouble that a replica reports. */
#include "doctor.h"

#include <stddef.h>
#include <string.h>

static const char majority_lost[] =
	"keep a copy of its data directory, and follow the advice in the line `master`";

/* An older daemon sends no kind. Only then does the doctor look for these words in its message,
 * and the first line that fits counts. A new kind needs no words. */
static const struct {
	enum wire_trouble kind;
	const char *words, *advice;
} advices[] = {
	{WIRE_TROUBLE_REPLACED, "it was replaced",
	 "stop it at once: see \"An old disk is back\" in docs/membership.md"},
	{WIRE_TROUBLE_REMOVED, "it was removed", "stop it permanently"},
	{WIRE_TROUBLE_FILES_SET_ASIDE, "damaged files were replaced",
	 "inspect the damaged files, then remove their directory; replace the disk if it happens "
	 "again"},
	{WIRE_TROUBLE_DISK_FULL, "is full",
	 "free space on its disk: the replica rejoins automatically, without a restart"},
	{WIRE_TROUBLE_MAJORITY_LOST, "a majority of the replicas lost its Paxos state",
	 majority_lost},
	{WIRE_TROUBLE_MAJORITY_LOST, "a majority of the replicas lost its memory", majority_lost},
	{WIRE_TROUBLE_NO_STATE, "has a whole state",
	 "start the replicas that are down; if there are none: chubbyd restore --help"},
	{WIRE_TROUBLE_LOG_DAMAGED, "after its next start",
	 "replace its disk, or restart it, while all others are healthy: see docs/damage.md"},
	{WIRE_TROUBLE_ADDRESS, "no other machine reaches it",
	 "make this change on the replica's machine, then restart the replica"},
	{WIRE_TROUBLE_ADDRESS, "is the address of replica",
	 "make this change on the replica's machine, then restart the replica"},
	{WIRE_TROUBLE_CERTIFICATE, "certificate for",
	 "check the issuer, and replace the files: the replica loads the new ones without a "
	 "restart"},
	{WIRE_TROUBLE_CLOCK, "clock runs", "see \"ChubbyClockRunsAway\" in docs/alerts.md"},
	{WIRE_TROUBLE_LOGS_DIVERGED, "two histories",
	 "stop all replicas: see \"Diverged logs\" in docs/backup.md"},
	{WIRE_TROUBLE_STATES_SPLIT, "no majority tells which is right",
	 "start the replicas that are down; if all are running, keep copies of all data "
	 "directories, and report the fault"},
	{WIRE_TROUBLE_STATE_DIFFERS, "differs from the other replicas",
	 "keep a copy of its data directory, and report the fault; then give it a new disk: "
	 "chubby member replace"},
};

static bool has_words(struct bytes text, const char *words)
{
	return words != NULL && memmem(text.data, text.size, words, strlen(words)) != NULL;
}

const char *doctor_advice(const struct wire_replica_status *s, bool majority)
{
	for (size_t i = 0; i < sizeof(advices) / sizeof(advices[0]); i++) {
		if (s->trouble_kind != WIRE_TROUBLE_UNSPECIFIED
			    ? s->trouble_kind == advices[i].kind
			    : has_words(s->trouble, advices[i].words))
			return advices[i].advice;
	}
	if (s->stopping && has_words(s->trouble, "clients are connecting"))
		return "no action is needed: it stops by itself within a minute, or later with "
		       "stop-wait-standbys";
	if (s->stopping)
		return "repair the other replicas, and it stops by itself: see \"Stop a replica "
		       "safely\" in docs/operations.md";
	switch (s->state) {
	case WIRE_REPLICA_LOST:
		return majority
			       ? "wait a minute: it is asking the other replicas to readmit it; if "
				 "that does not help, see docs/damage.md"
			       : majority_lost;
	case WIRE_REPLICA_FAILED:
		return "repair its disk: the replica rejoins automatically when the disk works";
	case WIRE_REPLICA_STARTING:
		return "it is waiting for other replicas: start any that do not answer";
	default:
		return "read its log: run `journalctl -u chubbyd -n 50` on its machine";
	}
}
