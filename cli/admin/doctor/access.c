/* chubby doctor: checks that clients cannot create or take over nodes in the root directory. */
#include "doctor.h"

#include "base/check.h"

#define ROLE_ADMINISTER 3 /* in the protocol */
#define REPLY_MAX_BYTES ((size_t)64 << 10)

const char doctor_root_advice[] =
	"create a directory for each application, then run `chubby acl set /ls/local --read "
	"administer --write administer --change administer`: see docs/teams.md";

enum root_access doctor_root_access(struct chubby_operator *o, int64_t timeout_ns,
				    bool *ret_is_administrator)
{
	const struct request question = {.kind = MESSAGE_CHECK_ACCESS,
					 .check_access.path = bytes_of_text("/ls/local")};
	enum root_access access = ROOT_UNKNOWN;
	struct reply r = {0};
	struct arena arena;

	arena_init(&arena, REPLY_MAX_BYTES);
	/* The names are those of the read, write and change ACLs. */
	if (operator_call(o, &question, false, timeout_ns, &arena, &r, NULL) == ERROR_OK)
		access = r.check_access.acl[1].size == 0 || r.check_access.acl[2].size == 0
				 ? ROOT_OPEN
				 : ROOT_CLOSED;
	*ret_is_administrator = access != ROOT_UNKNOWN && r.check_access.role == ROLE_ADMINISTER;
	arena_release(&arena);
	return access;
}
