/* The rows of the test. CONTRIBUTING.md says how to add one. */
#ifndef CHUBBY_TEST_LIMITS_ROWS_H
#define CHUBBY_TEST_LIMITS_ROWS_H

#include "scenes.h"

#define ROW_KINDS 6

struct limit_row {
	const char *name; /* NULL ends a table */
	/* Builds its state, calls host_measure(), does the expensive thing, and checks that it
	 * happened. */
	void (*run)(struct host *h);
	/* The row is the most expensive case of these. It fails if one of them does not occur. */
	enum message_kind methods[ROW_KINDS];
	enum entry_kind entries[ROW_KINDS];
	/* By so much the replica may grow at the full size; 0: by 1 MiB. */
	uint32_t kept_mib;
	/* The default run divides the sizes by this; 0: by 10. The run at night does not. */
	uint32_t divisor;
	/* The row is one atomic operation of a ZooKeeper client, whose turn may take 100 ms. */
	bool is_indivisible;
};

#define ROW(function, ...)                                                                         \
	{                                                                                          \
		.name = #function, .run = (function), __VA_ARGS__                                  \
	}

extern const struct limit_row session_rows[], node_rows[], lock_rows[], operator_rows[],
	znode_rows[], claim_rows[], line_rows[];

#endif
