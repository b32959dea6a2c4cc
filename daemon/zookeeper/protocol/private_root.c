/*
 * Gives the root the ACL that the setting root-acl names. The cell trusts a gateway to say who its
 * clients are, so every principal that may write the root can bypass the ACLs of all its znodes.
 *
 * A new root is created with that ACL. An existing root needs three more calls, during which root.c
 * stays at its first step: an Open for changing the ACL, the SetAcl, and a last Open. Only the last
 * Open decides, because another gateway may have been faster.
 */
#include "zookeeper/protocol/zookeeper_internal.h"

#include <stdio.h>
#include <string.h>

#define SHOWN(b) (int)(b).size, (b).size > 0 ? (const char *)(b).data : ""

enum { READ, WRITE, CHANGE };

bool zk_private_root_prepare(const struct zookeeper *z, struct request *r)
{
	const struct zk_private_root *p = &z->private_root;
	const struct bytes names[] = {z->config.root_acl, z->config.root_acl,
				      bytes_of_text("administer")};

	if (p->stage == ZK_PRIVATE_SET) {
		r->kind = MESSAGE_SET_ACL;
		r->set_acl.expected_generation = p->acl_generation;
		memcpy(r->set_acl.acl, names, sizeof(names));
		return true;
	}
	if (z->config.root_acl.size > 0)
		memcpy(r->open.acl, names, sizeof(names));
	r->open.change_acl = p->stage == ZK_PRIVATE_OPEN;
	return false;
}

static bool is_restricted(const struct wire_stat *s)
{
	return s->acl[READ].size > 0 && s->acl[WRITE].size > 0 && s->acl[CHANGE].size > 0;
}

static bool is_as_wanted(const struct zookeeper *z, const struct wire_stat *s)
{
	return is_restricted(s) && bytes_equal(s->acl[WRITE], z->config.root_acl);
}

/* Inherited ACLs are replaced. A complete set that somebody chose for this root is kept. */
static bool needs_change(const struct zookeeper *z, const struct wire_stat *s)
{
	if (z->config.root_acl.size == 0 || (is_restricted(s) && s->acl_generation != s->instance))
		return false;
	return !is_as_wanted(z, s) || !bytes_equal(s->acl[READ], z->config.root_acl);
}

/* Returns whether the gateway may serve from this root. */
static bool root_judge(struct zookeeper *z, const struct wire_stat *s)
{
	struct zk_private_root *p = &z->private_root;
	const struct bytes root = z->config.root, name = z->config.root_acl;

	if (name.size == 0 && !is_restricted(s)) {
		snprintf(p->warning, sizeof(p->warning),
			 "%.*s is open: every client certificate of the cell can %s its znodes, "
			 "whatever their ACLs say; set --root-acl (see chubbyd-gateway(8))",
			 SHOWN(root),
			 s->acl[WRITE].size > 0 && s->acl[CHANGE].size > 0 ? "read" : "overwrite");
	} else if (!is_restricted(s)) {
		zk_root_stop(
			z, ZOOKEEPER_REFUSED, ERROR_PERMISSION_DENIED,
			"--root-acl cannot be applied (%s); an administrator can apply it with "
			"`chubby acl set %.*s --read %.*s --write %.*s --change administer`",
			p->cause, SHOWN(root), SHOWN(name), SHOWN(name));
		return false;
	} else if (name.size > 0 && (!is_as_wanted(z, s) || needs_change(z, s))) {
		snprintf(p->warning, sizeof(p->warning),
			 "the root keeps other ACLs than --root-acl; an administrator can replace"
			 " them with `chubby acl set %.*s --read %.*s --write %.*s --change "
			 "administer`",
			 SHOWN(root), SHOWN(name), SHOWN(name));
	}
	return true;
}

static bool refusal_take(struct zookeeper *z, const struct reply *r)
{
	struct zk_private_root *p = &z->private_root;

	if (z->config.root_acl.size == 0 ||
	    (r->error != ERROR_PERMISSION_DENIED && r->error != ERROR_INVALID_ARGUMENT &&
	     r->error != ERROR_GENERATION_MISMATCH))
		return false;
	snprintf(p->cause, sizeof(p->cause), "%.*s", SHOWN(r->message));
	if (p->stage == ZK_PRIVATE_OPEN || p->stage == ZK_PRIVATE_SET)
		p->stage = ZK_PRIVATE_LAST;
	else
		zk_root_stop(z, ZOOKEEPER_REFUSED, r->error,
			     "%s; the ACL of --root-acl must list this gateway's principal, and a "
			     "new root must be in a directory that it may write",
			     p->cause);
	return true;
}

bool zk_private_root_answered(struct zookeeper *z, const struct reply *r)
{
	struct zk_private_root *p = &z->private_root;

	if (r->error != ERROR_OK)
		return refusal_take(z, r);
	if (p->stage == ZK_PRIVATE_FIRST && needs_change(z, &r->open.stat)) {
		p->acl_generation = r->open.stat.acl_generation;
		p->stage = ZK_PRIVATE_OPEN;
	} else if (p->stage == ZK_PRIVATE_OPEN) {
		z->root.handle_bytes = r->open.handle.size;
		if (r->open.handle.size > 0)
			memcpy(z->root.handle, r->open.handle.data, r->open.handle.size);
		p->stage = ZK_PRIVATE_SET;
	} else if (p->stage == ZK_PRIVATE_SET) {
		p->stage = ZK_PRIVATE_LAST;
	} else {
		return !root_judge(z, &r->open.stat);
	}
	return true;
}

const char *zookeeper_root_warning(const struct zookeeper *z)
{
	return z->private_root.warning[0] != '\0' ? z->private_root.warning : NULL;
}
