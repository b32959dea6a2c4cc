/*
 * chubby doctor: advice.
 */
#ifndef CHUBBY_CLI_DOCTOR_H
#define CHUBBY_CLI_DOCTOR_H

#include "wire/message.h"

/* Returns what to do about the trouble that a replica in this state reports. `majority`: enough
 * replicas take part for a master. */
const char *doctor_advice(enum wire_replica_state state, struct bytes trouble, bool majority);

#endif
