/*
 * chubby doctor: advice.
 */
#ifndef CHUBBY_CLI_DOCTOR_H
#define CHUBBY_CLI_DOCTOR_H

#include "admin/operator.h"
#include "wire/message.h"

/* Returns what to do about the trouble that a replica in this state reports. `majority`: enough
 * replicas take part for a master. */
const char *doctor_advice(const struct wire_replica_status *s, bool majority);

/* Returns for how many seconds a restored cell could still begin below the fencing tokens of this
 * one, which have reached `ret_revision`; 0: they are not ahead of the time. */
int64_t doctor_tokens_ahead_s(const struct reply *status, int64_t now_unix_ms,
			      uint64_t *ret_revision);
extern const char doctor_tokens_advice[];

/* Describes the connected client whose certificate expires first; the caller frees the result.
 * Returns NULL if no replica reports one. `ret_is_due` says whether it deserves a warning. */
struct asked;
char *doctor_expiring_client(const struct asked *asked, uint32_t count, bool *ret_is_due);
extern const char doctor_clients_advice[];

/* Takes a finding, and frees `text`. A finding with advice is a note. */
typedef void doctor_reporter(void *context, const char *about, const char *advice, char *text);
/* Reports the refused, expiring and busiest principals. Replicas up to 0.6.0 do not list any. */
void doctor_principals(const struct asked *asked, uint32_t count, doctor_reporter *report,
		       void *context);

/* Reports the held elections without an address that it finds within the timeout. */
void doctor_elections(const struct asked *master, int64_t timeout_ns, doctor_reporter *report,
		      void *context);

/* Returns why session files do not work in the directory, or NULL; the caller frees the result. If
 * the disk hangs, a thread keeps using `directory`. */
char *doctor_session_files_problem(char *directory);
extern const char doctor_session_files_advice[];

enum root_access { ROOT_UNKNOWN, ROOT_OPEN, ROOT_CLOSED };
/* Asks the master whether every client may write the root directory, or change its ACLs. */
enum root_access doctor_root_access(struct chubby_operator *o, int64_t timeout_ns,
				    bool *ret_is_administrator);
extern const char doctor_root_advice[];

/* Describes the open nodes below protected directories, and why some nodes were not checked. Each
 * result is NULL if there are no such nodes; the caller frees both. */
void doctor_open_nodes(const char *master, struct bytes cell_name, int64_t timeout_ns,
		       char **ret_open, char **ret_unchecked);
extern const char doctor_open_nodes_advice[], doctor_unchecked_nodes_advice[];

#endif
