/* chubby doctor: the access rules of the cell's root directory. */
#ifndef CHUBBY_CLI_DOCTOR_ACCESS_H
#define CHUBBY_CLI_DOCTOR_ACCESS_H

#include "admin/operator.h"

enum root_access { ROOT_UNKNOWN, ROOT_OPEN, ROOT_CLOSED };

/* Asks the master whether every client may write the root, or change its ACLs. */
enum root_access doctor_root_access(struct chubby_operator *o, int64_t timeout_ns);
extern const char doctor_root_advice[];

#endif
