/*
 * chubby acl init: gives a directory its first ACLs, and never undoes a later change.
 *
 * The ACL generation of a node equals its instance until somebody sets its ACLs. Setting them is
 * the last step, so the next run completes an interrupted one.
 */
#include "files.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define OPEN_DIRECTORY (CHUBBY_READ | CHUBBY_CREATE | CHUBBY_DIRECTORY)

struct initial_acls {
	struct chubby *cell;
	const struct chubby_acl *names;
	const char *principal; /* NULL: no ACL file is created */
};

static enum chubby_code ensure_node(struct chubby *cell, const char *path, int flags,
				    struct chubby_error *ret_error)
{
	struct chubby_handle *h;
	enum chubby_code code = chubby_open(cell, path, flags, NULL, 0, &h, NULL, ret_error);

	if (code == CHUBBY_OK)
		chubby_close_start(h);
	return code;
}

/* Stores the principal in the write ACL at most once. A marker records this, and outlasts both the
 * file and the directory. A directory that is not new gets only the marker. */
static enum chubby_code create_list(const struct initial_acls *a, const char *lists, bool is_new,
				    struct chubby_error *ret_error)
{
	char *markers = mem_format("%s/.initialized", lists);
	char *marker = mem_format("%s/%s", markers, a->names->write);
	char *file = mem_format("%s/%s", lists, a->names->write);
	const struct chubby_op ops[] = {
		{.kind = CHUBBY_OP_CREATE, .path = marker},
		{.kind = CHUBBY_OP_CREATE,
		 .path = file,
		 .data = a->principal,
		 .size_bytes = strlen(a->principal)},
	};
	enum chubby_code code = ensure_node(a->cell, markers, OPEN_DIRECTORY, ret_error);

	if (code == CHUBBY_OK)
		code = is_new ? chubby_multi(a->cell, ops, 2, NULL, NULL, ret_error)
			      : CHUBBY_EXISTS;
	if (code == CHUBBY_EXISTS)
		code = ensure_node(a->cell, marker, CHUBBY_READ | CHUBBY_CREATE, ret_error);
	/* A node cannot be given an ACL that has no file, so a deleted file returns empty. */
	if (code == CHUBBY_OK && is_new)
		code = ensure_node(a->cell, file, CHUBBY_READ | CHUBBY_CREATE, ret_error);
	free(file);
	free(marker);
	free(markers);
	return code;
}

/* The directory of the ACL files must exist before the root gets ACLs, or it would inherit them. */
static enum chubby_code prepare_lists(const struct initial_acls *a, const char *path, bool is_new,
				      struct chubby_error *ret_error)
{
	int root_length = (int)(strchrnul(path + strlen("/ls/"), '/') - path);
	char *lists = mem_format("%.*s/acl", root_length, path);
	enum chubby_code code = ensure_node(a->cell, lists, OPEN_DIRECTORY, ret_error);

	if (code == CHUBBY_OK && a->principal != NULL)
		code = create_list(a, lists, is_new, ret_error);
	free(lists);
	return code;
}

static int report(const struct cli *c, struct chubby_handle *h, bool is_set)
{
	struct chubby_error e;
	struct chubby_acl acl;
	uint64_t generation;

	if (chubby_get_acl(h, &acl, &generation, &e) != CHUBBY_OK)
		return node_refused(&e);
	if (acl.write[0] == '\0' || acl.change[0] == '\0')
		say("every client may modify %s: restrict it with `chubby acl set`",
		    chubby_path(h));
	if (c->json)
		return print_json(
			json_pack("{s:s, s:b}", "path", chubby_path(h), "initialized", is_set));
	printf("%s: %s\n", chubby_path(h),
	       is_set ? "initialized" : "unchanged, because its ACLs were set before");
	return 0;
}

static int initialize(const struct cli *c, struct chubby_handle *h, const void *context)
{
	const struct initial_acls *a = context;
	struct chubby_error e;
	struct chubby_stat stat;
	uint64_t generation;
	enum chubby_code code;
	bool is_new;

	if (chubby_stat(h, &stat, &e) != CHUBBY_OK)
		return node_refused(&e);
	is_new = stat.acl_generation == stat.instance;
	if (prepare_lists(a, chubby_path(h), is_new, &e) != CHUBBY_OK)
		return failure(&e);
	if (!is_new)
		return report(c, h, false);
	code = chubby_set_acl(h, a->names, stat.acl_generation, &generation, &e);
	if (code != CHUBBY_OK && code != CHUBBY_GENERATION_MISMATCH)
		return node_refused(&e);
	return report(c, h, code == CHUBBY_OK);
}

int acl_init(const struct cli *c, const char *path, const struct chubby_acl *names,
	     const char *principal)
{
	struct initial_acls a = {.names = names, .principal = principal};
	int status = cell_connect(c, &a.cell);

	if (status != 0)
		return status;
	status = with_handle_in(c, a.cell, path, OPEN_DIRECTORY | CHUBBY_CHANGE_ACL, &a,
				initialize);
	chubby_disconnect(a.cell);
	return status;
}
