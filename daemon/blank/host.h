/* Runs a blank replica: gives the rule of blank.h its port, its disk and its log. */
#ifndef CHUBBY_BLANK_HOST_H
#define CHUBBY_BLANK_HOST_H

#include "config/config.h"

enum blank_end {
	BLANK_END_GO_ON,   /* there is a store, or else a running cell that may admit this disk */
	BLANK_END_STOPPED, /* by SIGTERM or SIGINT, which the caller has blocked */
	BLANK_END_FAILED,  /* the reason is in the log */
};

/* Waits for `chubby cell init`. The settings have `new-cell`, and the directory has no store. */
enum blank_end blank_run(const struct config *config);

#endif
