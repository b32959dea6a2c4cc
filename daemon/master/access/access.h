/*
 * access: may this principal do that to this node, and why; which role has it (docs/access.md).
 *
 * A principal is a text, as the host found it: the name in a certificate, or `uid:N`. Each node
 * names three ACLs, for reading, writing and changing the ACL. An ACL is a file in the directory
 * /ls/CELL/acl; roles are ACLs with the names `look`, `operate` and `administer`, and each has the
 * rights of the lower ones. Administrators may do everything to every node: otherwise a mistake in
 * an ACL could lock all of them out.
 *
 * Such a file has one principal on a line. A `*` at its end matches any rest; `@NAME` includes
 * another ACL; `#` at the beginning of a line or after a space begins a comment. Spaces around a
 * line, the two bytes of a Windows line end and a byte order mark do not count. A file that cannot
 * be read gives no rights, and neither does what lies beyond the limits below.
 *
 * access.c only reads the cell, and an index of these files. rights.c applies it to requests.
 */
#ifndef CHUBBY_MASTER_ACCESS_H
#define CHUBBY_MASTER_ACCESS_H

#include "cell/cell.h"
#include "master/access/acl_index.h"
#include "master/methods.h"

#define ACCESS_WHY_BYTES 1024

/* The input of a check of rights; everything is borrowed. */
struct access {
	const struct cell *cell;
	struct master_access config;
	struct acl_index *index;
};

/* Index all ACLs, or those that an entry has changed. Otherwise the first check would have to read
 * up to 32 files. */
void access_index_all(const struct access *a);
void access_index_changes(const struct access *a, const struct outcome *o);

/* A reason, as a message for a person; valid UTF-8. */
struct access_why {
	char text[ACCESS_WHY_BYTES];
};

/* Returns whether the principal may make that use of a node at `path` that has these ACLs.
 * `ret_why` may be NULL. */
bool access_may(const struct access *a, struct bytes principal, struct bytes path,
		const struct bytes acl[CELL_ACL_NAMES], enum acl_use use,
		struct access_why *ret_why);
enum role access_role(const struct access *a, struct bytes principal, struct access_why *ret_why);
/* Returns whether an ACL may have that name: there is such a file, or it is the name of a role. */
bool access_list_exists(const struct access *a, struct bytes name);
/* Returns whether the path is the directory of the ACLs, or below it. */
bool access_is_acl_path(struct bytes path);

/* Writes a message, which is cut if it gets too long; `why` may be NULL. */
__attribute__((format(printf, 2, 3))) void access_say(struct access_why *why, const char *format,
						      ...);
const char *role_name(enum role role);
/* Returns whether the node at this path has a say in who may do what elsewhere. */
bool access_depends_on(struct bytes path);

/* ---- rights.c: whether a request is allowed */
struct access access_of(const struct master *m);
void rights_init(struct master *m);
/* Takes every applied entry, on every replica. */
void rights_applied(struct master *m, const struct outcome *o);
/* Returns how many files of ACLs all checks have read. A request that checks many nodes ends its
 * page after RIGHTS_WORK_MAX more. */
uint64_t rights_work(const struct master *m);
#define RIGHTS_WORK_MAX 512u
/* Returns the steps that ACLs add to the weight of an entry. */
uint32_t rights_steps(const struct master *m, const struct entry *e);
/* Checks one principal's right to read many nodes. Most neighbours name the same ACL, so the last
 * result is kept. */
struct read_check {
	struct bytes principal;
	const uint8_t *acl; /* ACL that was checked last; each name is stored once in the cell */
	bool checked, may_read;
};
bool read_check_allows(struct master *m, struct read_check *o, const struct node *n);
/* A client may see the queue of a lock if it may read the node, or take the lock. */
bool may_see_lock(struct master *m, struct read_check *o, const struct node *n);
/* Returns whether the principal has the role LOOK, or a higher one. */
bool may_look(const struct master *m, struct bytes principal);
/* Returns OK, or why the caller may not make this request at all. */
MUST_USE enum error caller_check(const struct master *m, const struct request *r,
				 const struct method *method, struct access_why *why);
/* Returns whether the caller has a name, if it needs one; otherwise answers the call. */
bool caller_named(struct master *m, struct inbound *in);
/* Returns whether the caller has a name and the role that the method needs; otherwise answers the
 * call. */
bool caller_admitted(struct master *m, struct inbound *in);
/* Returns the principal as a session stores it. */
struct bytes principal_stored(struct bytes principal);
/* Returns whether the caller made the session, which must exist. */
bool session_is_callers(const struct master *m, struct session_id session, struct bytes principal);
/* Returns which of the uses (enum handle_use, or-ed) the principal may not make of a node with
 * these ACLs. If `ret_why` is not NULL, it becomes a message for one reply about the first denied
 * use, and the others are not checked. The same holds below. */
uint32_t rights_denied(struct master *m, struct bytes principal, struct bytes path,
		       const struct bytes acl[CELL_ACL_NAMES], uint32_t uses, const char **ret_why);
/* Does the same for a node that will be created with these names, empty ones inherited. */
uint32_t rights_denied_new_node(struct master *m, struct bytes principal, struct bytes path,
				const struct bytes acl[CELL_ACL_NAMES], uint32_t uses,
				const char **ret_why);
/* Checks the node at the path, or the nearest directory above if there is none. */
bool path_allowed(struct master *m, struct bytes principal, struct bytes path, uint32_t uses,
		  const char **ret_why);
bool creation_allowed(struct master *m, struct bytes principal, struct bytes path,
		      const char **ret_why);
/* Returns false if the directory of the path does not exist yet. Another client may be making it,
 * with ACLs that creation_allowed() did not see. */
bool parent_is_checked(const struct master *m, struct bytes path);
/* Returns whether a multi may create that path. A multi cannot name ACLs, so it may not create the
 * directory of the ACLs if that would inherit rights for others than administrators. */
bool may_create_acl_directory(const struct master *m, struct bytes path);
/* Limits the directory of the ACLs to administrators, unless its creator names other ACLs. */
void acl_directory_defaults(struct bytes path, struct bytes acl[CELL_ACL_NAMES]);
bool acl_names_exist(struct master *m, const struct bytes names[CELL_ACL_NAMES],
		     const char **ret_why);

#endif
