/* chubby doctor: compares the cell's fencing tokens with the time. */
#include "doctor.h"

/* A new or restored cell begins at the Unix time in seconds, shifted by this many bits
 * (docs/design.md, 6). */
#define REVISION_BITS_PER_S 20
/* A cell that was just created or restored may be a few seconds ahead. */
#define TOLERANCE_S 10

const char doctor_tokens_advice[] =
	"check the clocks; until that time has passed, do not roll back or recreate the cell, and "
	"restore it only with `chubbyd restore --above` and a number above all its tokens";

int64_t doctor_tokens_ahead_s(const struct reply *status, int64_t now_unix_ms,
			      uint64_t *ret_revision)
{
	uint64_t revision = 0;
	int64_t ahead_s;

	for (uint32_t i = 0; i < status->status.replica_count; i++) {
		if (revision < status->status.replicas[i].revision)
			revision = status->status.replicas[i].revision;
	}
	ahead_s = (int64_t)(revision >> REVISION_BITS_PER_S) - now_unix_ms / 1000;
	*ret_revision = revision;
	return ahead_s > TOLERANCE_S ? ahead_s : 0;
}
