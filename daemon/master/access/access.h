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
 * This layer is pure: it reads the cell, and keeps only an index of these files.
 */
#ifndef CHUBBY_MASTER_ACCESS_H
#define CHUBBY_MASTER_ACCESS_H

#include "cell/cell.h"
#include "master/access/acl_index.h"
#include "master/master.h"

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

/* A reason, as a sentence for a person; valid UTF-8. */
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

/* Writes a sentence, which is cut if it gets too long; `why` may be NULL. */
__attribute__((format(printf, 2, 3))) void access_say(struct access_why *why, const char *format,
						      ...);
const char *role_name(enum role role);
/* Returns whether the node at this path has a say in who may do what elsewhere. */
bool access_depends_on(struct bytes path);

#endif
