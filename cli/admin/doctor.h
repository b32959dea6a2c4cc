/*
 * chubby doctor: advice.
 */
#ifndef CHUBBY_CLI_DOCTOR_H
#define CHUBBY_CLI_DOCTOR_H

#include "wire/message.h"

/* Returns what to do about the trouble that a replica in this state reports. `majority`: enough
 * replicas take part for a master. */
const char *doctor_advice(const struct wire_replica_status *s, bool majority);

#endif
