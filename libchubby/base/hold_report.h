/*
 * What a holder reports about its hold when it gives the lock back. The cell only records a report,
 * and never acts on it. The bits are stored, in data format 11 and later.
 */
#ifndef CHUBBY_BASE_HOLD_REPORT_H
#define CHUBBY_BASE_HOLD_REPORT_H

#include <stdbool.h>
#include <stdint.h>

struct hold_report {
	bool lost; /* The holder had to stop, because its lease ran out on its own side. */
	/* These tell how the holder's command has ended, if it had one. */
	bool has_exit_status;
	uint32_t exit_status;
	uint32_t signal; /* 0: none */
};

/* A report as one number; 0: the holder reported nothing. The status or signal follows the bits. */
#define REPORT_LOST UINT64_C(1)
#define REPORT_EXITED UINT64_C(2)
#define REPORT_KILLED UINT64_C(4)
#define REPORT_CODE_SHIFT 3

static inline uint64_t hold_report_pack(struct hold_report r)
{
	const uint64_t lost = r.lost ? REPORT_LOST : 0;

	if (r.signal != 0)
		return lost | REPORT_KILLED | (uint64_t)r.signal << REPORT_CODE_SHIFT;
	if (r.has_exit_status)
		return lost | REPORT_EXITED | (uint64_t)r.exit_status << REPORT_CODE_SHIFT;
	return lost;
}

static inline struct hold_report hold_report_unpack(uint64_t packed)
{
	const uint32_t code = (uint32_t)(packed >> REPORT_CODE_SHIFT);

	return (struct hold_report){.lost = (packed & REPORT_LOST) != 0,
				    .has_exit_status = (packed & REPORT_EXITED) != 0,
				    .exit_status = (packed & REPORT_EXITED) != 0 ? code : 0,
				    .signal = (packed & REPORT_KILLED) != 0 ? code : 0};
}

static inline bool hold_report_is_failure(struct hold_report r)
{
	return r.exit_status != 0 || r.signal != 0;
}

#endif
