/* Shows the progress of an import or export, and takes the signals that stop it. */
#ifndef CHUBBY_IMPORT_PROGRESS_H
#define CHUBBY_IMPORT_PROGRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define IMPORT_PROGRAM "chubbyd import-zookeeper"

struct progress {
	const char *program; /* borrowed; it begins each line */
	bool is_quiet;
	const char *phase;
	int64_t shown_ns;
};

/* Shows that a phase begins, such as "reading the source". The text is borrowed. */
void progress_phase(struct progress *p, const char *phase);
/* Shows how many nodes are done, once a second. A `total` of 0 is not known. */
void progress_count(struct progress *p, size_t done, size_t total);

/* From now on the first SIGINT, SIGTERM or SIGHUP is only noted, and a second ends the process. */
void progress_catch_signals(void);
/* Returns the signal that was noted, or 0. */
int progress_signal(void);

#endif
