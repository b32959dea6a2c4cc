/* chubby doctor: what to do about the trouble that a replica reports. */
#include "doctor.h"

#include <stddef.h>
#include <string.h>

static const char majority_lost[] =
	"keep a copy of its data directory, and go on as the line `master` says";

/* Each line is for one sentence of the daemon, which it knows by some of its words; the first that
 * fits counts. If a later version words a sentence differently, the state still tells enough. */
static const struct {
	const char *words, *advice;
} advices[] = {
	{"it was replaced", "stop it at once: see \"An old disk is back\" in docs/operations.md"},
	{"it was removed", "stop it for good"},
	{"damaged files were replaced",
	 "look at them, and remove the directory; replace the disk if it happens again"},
	{"is full", "make room on its disk: it takes part again by itself, without a restart"},
	{"a majority of the replicas lost its Paxos state", majority_lost},
	{"a majority of the replicas lost its memory", majority_lost}, /* older daemons */
	{"has a whole state",
	 "start the replicas that are down; if there are none: chubbyd restore --help"},
	{"after its next start",
	 "replace its disk, or restart it, while all others are healthy: see docs/damage.md"},
	{"no other machine reaches it", "do so on its machine, and restart it"},
	{"is the address of replica", "do so on its machine, and restart it"},
	{"certificate for", "replace the files: the replica loads the new ones without a restart"},
	{"clock runs", "see \"ChubbyClockRunsAway\" in docs/operations.md"},
	{"two histories", "stop all replicas: see \"Diverged logs\" in docs/operations.md"},
	{"no majority tells which is right",
	 "start the replicas that are down; if all run, keep copies of all data directories, and "
	 "report the fault"},
	{"differs from the other replicas",
	 "keep a copy of its data directory, and report the fault; then give it a new disk: "
	 "chubby member replace"},
};

const char *doctor_advice(enum wire_replica_state state, struct bytes trouble, bool majority)
{
	for (size_t i = 0; i < sizeof(advices) / sizeof(advices[0]); i++) {
		if (memmem(trouble.data, trouble.size, advices[i].words,
			   strlen(advices[i].words)) != NULL)
			return advices[i].advice;
	}
	switch (state) {
	case WIRE_REPLICA_LOST:
		return majority ? "wait a minute: it asks the others to admit it again; if that "
				  "does not help, see docs/damage.md"
				: majority_lost;
	case WIRE_REPLICA_FAILED:
		return "see to its disk: it takes part again by itself when that works";
	case WIRE_REPLICA_STARTING:
		return "start the replicas that do not answer, if there are any: it waits for "
		       "others";
	default:
		return "see its log: journalctl -u chubbyd -n 50, on its machine";
	}
}
