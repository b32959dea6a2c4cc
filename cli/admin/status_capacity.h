/* Usage and capacity, as a reply to Status reports them. */
#ifndef CHUBBY_CLI_STATUS_CAPACITY_H
#define CHUBBY_CLI_STATUS_CAPACITY_H

#include <jansson.h>

#include "wire/message.h"

enum fullness { FULLNESS_LOW, FULLNESS_HIGH, FULLNESS_FULL };

enum fullness status_fullness(const struct reply *r);
/* Returns "1.0 MiB of 4.0 MiB used (25%)". The caller frees it. */
char *status_usage_text(const struct reply *r);
/* Describes the resource that limits a replica. The caller frees the text. */
char *status_resources_text(const struct wire_resources *r);
/* These add fields to the object `j`. The reply is the master's, or NULL. */
void status_usage_json(json_t *j, const struct reply *r);
void status_resources_json(json_t *j, const struct wire_resources *r);

#endif
