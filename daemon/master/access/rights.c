/*
 * Checks whether a request is allowed: who its caller is, what the method needs, whose session it
 * names, which rights it has on a node.
 *
 * Rights are checked when a handle is opened, and the handle keeps them (Chubby section 2.3). A
 * master that rebuilds a handle from its token did not see the open, and checks again.
 */
#include "master/master_internal.h"

#include <stdio.h>

#include "master/access/handle.h"
#include "wire/path.h"

#define ACL_BYTES_OF_A_STEP 64u

struct access access_of(const struct master *m)
{
	return (struct access){m->cell, m->config.access, m->acls};
}

void rights_init(struct master *m)
{
	struct access a;

	m->acls = acl_index_new();
	a = access_of(m);
	access_index_all(&a);
}

void rights_applied(struct master *m, const struct outcome *o)
{
	const struct access a = access_of(m);

	access_index_changes(&a, o);
}

uint64_t rights_work(const struct master *m)
{
	return acl_index_reads(m->acls);
}

static uint32_t acl_steps(struct bytes path, struct bytes contents)
{
	return contents.size <= ACCESS_FILE_MAX_BYTES && access_is_acl_path(path)
		       ? (uint32_t)contents.size / ACL_BYTES_OF_A_STEP
		       : 0;
}

uint32_t rights_steps(const struct master *m, const struct entry *e)
{
	const struct node *n;
	uint32_t steps = 0;

	if (m->config.access.open)
		return 0;
	/* The master checks each use of the new handle when it answers an Open. */
	if (e->kind == ENTRY_NODE_CREATE || e->kind == ENTRY_KEEP)
		steps = CELL_ACL_NAMES * acl_index_reads_of_a_search(m->acls);
	/* A replica indexes an ACL when its file is written. */
	if (e->kind == ENTRY_NODE_CREATE)
		return steps + acl_steps(e->node_create.path, e->node_create.contents);
	if (e->kind == ENTRY_NODE_WRITE && (n = cell_node(m->cell, e->node_write.instance)) != NULL)
		return acl_steps(n->path, e->node_write.contents);
	for (uint32_t i = 0; e->kind == ENTRY_MULTI && i < e->multi.count; i++)
		steps += acl_steps(e->multi.ops[i].path, e->multi.ops[i].contents);
	return steps;
}

/* ---- the caller ----------------------------------------------------------------------------- */

/* Returns whether the caller has the certificate of a replica of this cell. A replica whose disk
 * was lost asks without a token, and the answer holds the key of all handles: only a replica of
 * this cell knows that already. The name of a host would not be enough, since clients may run on it
 * too. A replica that lost the way to the others asks for their status. */
static bool is_replica(const struct master *m, const struct request *r)
{
	struct bytes cell = cell_meta(m->cell)->name, asks = r->principal;
	char start[CELL_NAME_MAX_BYTES + sizeof("spiffe:///replica/")];
	int size = snprintf(start, sizeof(start), "spiffe://%.*s/replica/", (int)cell.size,
			    (const char *)cell.data);

	return asks.size > (size_t)size && memcmp(asks.data, start, (size_t)size) == 0;
}

static enum error check_name(const struct master *m, const struct request *r,
			     struct access_why *why)
{
	if (m->config.access.open)
		return ERROR_OK;
	if (r->principal.size == 0) {
		access_say(
			why,
			"this cell requires authentication: present a certificate that it trusts");
		return ERROR_UNAUTHENTICATED;
	}
	if (r->principal.size > CELL_TEXT_MAX_BYTES || !text_valid(r->principal)) {
		access_say(
			why,
			"the name in the certificate is longer than %d bytes, or is not UTF-8 text",
			CELL_TEXT_MAX_BYTES);
		return ERROR_UNAUTHENTICATED;
	}
	return ERROR_OK;
}

static enum role role_needed(const struct master *m, const struct request *r, enum role usual)
{
	if (r->kind == MESSAGE_JOIN && r->join.token.size == 0 && !is_replica(m, r))
		return ROLE_ADMINISTER;
	if (r->kind == MESSAGE_STATUS && is_replica(m, r))
		return ROLE_NONE;
	/* A caller may see the locks of the nodes that it may read. */
	if (r->kind == MESSAGE_LIST_LOCKS && r->list_locks.path.size > 0)
		return ROLE_NONE;
	if ((r->kind == MESSAGE_HISTORY && r->history.path.size > 0) ||
	    (r->kind == MESSAGE_USAGE && r->usage.path.size > 0))
		return ROLE_NONE;
	if (r->kind == MESSAGE_CHECK_ACCESS && r->check_access.principal.size > 0 &&
	    !bytes_equal(r->check_access.principal, r->principal))
		return ROLE_LOOK;
	return usual;
}

enum error caller_check(const struct master *m, const struct request *r,
			const struct method *method, struct access_why *why)
{
	struct access a = access_of(m);
	struct access_why role_why;
	enum error e = check_name(m, r, why);
	enum role needed, has;

	if (a.config.open || e != ERROR_OK)
		return e;
	needed = role_needed(m, r, method->role);
	if (needed == ROLE_NONE)
		return ERROR_OK;
	has = access_role(&a, r->principal, &role_why);
	if (has >= needed)
		return ERROR_OK;
	if (r->kind == MESSAGE_LIST_LOCKS)
		access_say(why,
			   "listing all locks needs the role look, but `chubby locks DIR` lists "
			   "those that you may access: %s",
			   role_why.text);
	else if (has == ROLE_NONE)
		access_say(why, "%s needs the role %s: %s", message_kind_name(r->kind),
			   role_name(needed), role_why.text);
	else
		access_say(why, "%s needs the role %s, and you have only the role %s: %s",
			   message_kind_name(r->kind), role_name(needed), role_name(has),
			   role_why.text);
	return ERROR_PERMISSION_DENIED;
}

static bool admitted(struct master *m, struct inbound *in, enum error e,
		     const struct access_why *why)
{
	if (e != ERROR_OK)
		reply_error(m, in->call, in->r->kind, e, output_text(m, why->text));
	return e == ERROR_OK;
}

bool caller_named(struct master *m, struct inbound *in)
{
	struct access_why why;
	enum error e = check_name(m, in->r, &why);

	return admitted(m, in, e, &why);
}

bool caller_admitted(struct master *m, struct inbound *in)
{
	struct access_why why;
	enum error e = caller_check(m, in->r, in->method, &why);

	return admitted(m, in, e, &why);
}

/* ---- sessions ------------------------------------------------------------------------------- */

struct bytes principal_stored(struct bytes principal)
{
	return principal.size > 0 ? principal : bytes_of_text("anonymous");
}

bool session_is_callers(const struct master *m, struct session_id session, struct bytes principal)
{
	struct bytes owner;

	if (m->config.access.open) /* without names no caller can be told from another */
		return true;
	owner = cell_session(m->cell, session)->principal;
	return bytes_equal(owner, principal_stored(principal));
}

/* ---- nodes ---------------------------------------------------------------------------------- */

static const struct right {
	uint32_t handle_use;
	enum acl_use acl_use;
	const char *words;
} rights[] = {
	{HANDLE_READ, ACL_READ, "read"},
	{HANDLE_WRITE, ACL_WRITE, "write"},
	{HANDLE_CHANGE_ACL, ACL_CHANGE, "change the ACL of"},
};

uint32_t rights_denied(struct master *m, struct bytes principal, struct bytes path,
		       const struct bytes acl[CELL_ACL_NAMES], uint32_t uses, const char **ret_why)
{
	struct access a = access_of(m);
	uint32_t denied = 0;

	for (size_t i = 0; !a.config.open && i < sizeof(rights) / sizeof(rights[0]); i++) {
		struct access_why why, all;
		struct bytes full;

		if (denied != 0 && ret_why != NULL)
			break; /* a caller that wants the reason refuses the whole request */
		if ((uses & rights[i].handle_use) == 0 ||
		    access_may(&a, principal, path, acl, rights[i].acl_use, NULL))
			continue;
		if (denied == 0 && ret_why != NULL) {
			/* This second check finds the reason. Most uses are allowed, and need
			 * none. */
			(void)access_may(&a, principal, path, acl, rights[i].acl_use, &why);
			full = output_path(m, path);
			access_say(&all, "you may not %s %.*s: %s", rights[i].words, (int)full.size,
				   (const char *)full.data, why.text);
			*ret_why = output_text(m, all.text);
		}
		denied |= rights[i].handle_use;
	}
	return denied;
}

bool read_check_allows(struct master *m, struct read_check *o, const struct node *n)
{
	const uint8_t *acl = node_acl(n)[ACL_READ].size > 0 ? node_acl(n)[ACL_READ].data : NULL;

	if (!o->checked || o->acl != acl)
		o->may_read = rights_denied(m, o->principal, n->path, node_acl(n), HANDLE_READ,
					    NULL) == 0;
	o->checked = true;
	o->acl = acl;
	return o->may_read;
}

bool may_see_lock(struct master *m, struct read_check *o, const struct node *n)
{
	return read_check_allows(m, o, n) ||
	       rights_denied(m, o->principal, n->path, node_acl(n), HANDLE_WRITE, NULL) == 0;
}

bool may_look(const struct master *m, struct bytes principal)
{
	struct access a = access_of(m);

	return access_role(&a, principal, NULL) >= ROLE_LOOK;
}

/* Returns the node from which a new one at the path would inherit: the nearest directory above. */
static const struct node *nearest_directory(const struct master *m, struct bytes path)
{
	return cell_node_nearest(m->cell, path_directory(path));
}

bool parent_is_checked(const struct master *m, struct bytes path)
{
	return m->config.access.open || cell_node_at(m->cell, path_directory(path)) != NULL;
}

bool path_allowed(struct master *m, struct bytes principal, struct bytes path, uint32_t uses,
		  const char **ret_why)
{
	const struct node *n;

	if (m->config.access.open)
		return true;
	n = cell_node_nearest(m->cell, path);
	return rights_denied(m, principal, path, node_acl(n), uses, ret_why) == 0;
}

bool creation_allowed(struct master *m, struct bytes principal, struct bytes path,
		      const char **ret_why)
{
	static const struct bytes none[CELL_ACL_NAMES];
	const struct node *parent;

	if (m->config.access.open)
		return true;
	if (bytes_equal(path, bytes_of_text("/acl"))) /* for principals that may write beside it */
		return rights_denied(m, principal, path, none, HANDLE_WRITE, ret_why) == 0;
	parent = nearest_directory(m, path);
	return rights_denied(m, principal, parent->path, node_acl(parent), HANDLE_WRITE, ret_why) ==
	       0;
}

bool may_create_acl_directory(const struct master *m, struct bytes path)
{
	const struct node *root = cell_node_at(m->cell, bytes_of_text("/"));

	return !bytes_equal(path, bytes_of_text("/acl")) ||
	       (root->acl[ACL_WRITE].size == 0 && root->acl[ACL_CHANGE].size == 0);
}

uint32_t rights_denied_new_node(struct master *m, struct bytes principal, struct bytes path,
				const struct bytes acl[CELL_ACL_NAMES], uint32_t uses,
				const char **ret_why)
{
	struct bytes names[CELL_ACL_NAMES];
	const struct node *parent;

	if (m->config.access.open)
		return 0;
	parent = nearest_directory(m, path);
	for (int i = 0; i < CELL_ACL_NAMES; i++)
		names[i] = acl[i].size > 0 ? acl[i] : node_acl(parent)[i];
	return rights_denied(m, principal, path, names, uses, ret_why);
}

void acl_directory_defaults(struct bytes path, struct bytes acl[CELL_ACL_NAMES])
{
	if (!bytes_equal(path, bytes_of_text("/acl")))
		return;
	for (int i = 0; i < CELL_ACL_NAMES; i++) {
		if (acl[i].size == 0 && i != ACL_READ)
			acl[i] = bytes_of_text(role_name(ROLE_ADMINISTER));
	}
}

bool acl_names_exist(struct master *m, const struct bytes names[CELL_ACL_NAMES],
		     const char **ret_why)
{
	struct access a = access_of(m);
	struct bytes cell = cell_meta(m->cell)->name;
	struct access_why why;

	for (int i = 0; i < CELL_ACL_NAMES; i++) {
		if (names[i].size == 0 || access_list_exists(&a, names[i]))
			continue;
		access_say(&why, "there is no ACL %.*s: write it into /ls/%.*s/acl/%.*s first",
			   (int)names[i].size, (const char *)names[i].data, (int)cell.size,
			   (const char *)cell.data, (int)names[i].size,
			   (const char *)names[i].data);
		*ret_why = output_text(m, why.text);
		return false;
	}
	return true;
}
