/* The commands of service discovery. */
#ifndef CHUBBY_CLI_DISCOVERY_H
#define CHUBBY_CLI_DISCOVERY_H

#include "child/child.h"

extern const struct command command_register, command_members;

/* Prints a message of the library. */
static inline void discovery_log(void *context, const char *message)
{
	(void)context;
	say("%s", message);
}

#endif
