/*
 * A cell whose clients have names, for the tests of who may do what: an administrator fills it, and
 * others ask.
 */
#ifndef CHUBBY_TEST_ACCESS_WORLD_H
#define CHUBBY_TEST_ACCESS_WORLD_H

#include "master_fixture.h"
#include "master/access/handle.h"

#define ADMINISTRATOR "spiffe://local/administrator/ann"
#define DAEMON_UID 990

struct reply *ask(struct world *w, const char *principal, struct request *r);
struct session_id session_of(struct world *w, const char *principal);
struct reply *open_as(struct world *w, const char *principal, struct session_id s, const char *path,
		      uint64_t number, uint32_t uses, enum wire_create create);
/* Makes a file, or a directory where `contents` is NULL, as an administrator. */
void make_node(struct world *w, const char *path, const char *contents);
void set_acl(struct world *w, const char *path, const char *read, const char *write,
	     const char *change);
/* With the directory of the ACLs, and no ACL in it. */
void access_world(struct world *w);

#endif
