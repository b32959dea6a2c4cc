/*
 * chubby acl init: gives a directory its first ACLs, and never undoes a later change.
 *
 * The ACL generation of a node equals its instance until somebody sets its ACLs. Setting them is
 * the last step, so the next run completes an interrupted one. Every run then checks the
 * descendants against the ACLs that the directory actually has.
 */
#include "files.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "common/acl_walk.h"

#define OPEN_DIRECTORY (CHUBBY_READ | CHUBBY_CREATE | CHUBBY_DIRECTORY)

struct initial_acls {
	struct chubby *cell;
	const struct chubby_acl *names;
	const char *principal; /* NULL: no ACL file is created */
	bool protects_existing;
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

static void warn_of_descendants(const struct initial_acls *a, const char *path,
				const struct acl_walk_result *r)
{
	if (r->open > 0)
		say("%" PRIu64 " existing %s open to every client:", r->open,
		    r->open == 1 ? "node remains" : "nodes remain");
	for (int i = 0; i < ACL_WALK_EXAMPLES && r->examples[i] != NULL; i++)
		say("  %s", r->examples[i]);
	if (r->open > ACL_WALK_EXAMPLES)
		say("  and %" PRIu64 " more", r->open - ACL_WALK_EXAMPLES);
	if (r->open > 0 && !a->protects_existing)
		say("to add the missing ACLs, run this command with --protect-existing%s",
		    is_cell_root(path) ? " on each team's directory" : "");
	if (r->different > 0 && a->protects_existing)
		say("%" PRIu64 " %s ACLs that differ from the parent directory's", r->different,
		    r->different == 1 ? "node keeps" : "nodes keep");
	if (r->error.code != CHUBBY_OK)
		say("not all nodes were %s: %s", r->is_incomplete ? "checked" : "protected",
		    r->error.message);
}

static int report(const struct cli *c, const char *path, bool is_set,
		  const struct acl_walk_result *r)
{
	json_t *examples;

	if (!c->json) {
		printf("%s: %s\n", path,
		       is_set ? "initialized" : "unchanged, because its ACLs were set before");
		if (r->changed > 0)
			printf("protected %" PRIu64 " existing node%s\n", r->changed,
			       r->changed == 1 ? "" : "s");
		return 0;
	}
	examples = json_array();
	for (int i = 0; i < ACL_WALK_EXAMPLES && r->examples[i] != NULL; i++)
		json_array_append_new(examples, json_of_bytes(bytes_of_text(r->examples[i])));
	return print_json(json_pack("{s:s, s:b, s:I, s:I, s:o, s:I, s:b}", "path", path,
				    "initialized", is_set, "protected_below",
				    (json_int_t)r->changed, "open_below", (json_int_t)r->open,
				    "open_paths", examples, "different_below",
				    (json_int_t)r->different, "checked_all", !r->is_incomplete));
}

static int finish(const struct cli *c, const struct initial_acls *a, struct chubby_handle *h,
		  enum chubby_kind kind, bool is_set)
{
	const struct acl_walk_options options = {.protects = a->protects_existing,
						 .shows_progress = true,
						 .max_nodes = -1,
						 .max_ns = -1};
	struct acl_walk_result r = {0};
	struct chubby_error e;
	struct chubby_acl acl;
	int status;

	if (chubby_get_acl(h, &acl, NULL, &e) != CHUBBY_OK)
		return node_refused(&e);
	if (acl.write[0] == '\0' || acl.change[0] == '\0')
		say("every client may modify %s: restrict it with `chubby acl set`",
		    chubby_path(h));
	if (kind == CHUBBY_DIR)
		r = acl_walk(a->cell, chubby_path(h), options);
	status = report(c, chubby_path(h), is_set, &r);
	warn_of_descendants(a, chubby_path(h), &r);
	if (a->protects_existing && r.error.code != CHUBBY_OK)
		status = error_exit_code((enum error)r.error.code);
	acl_walk_result_release(&r);
	return status;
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
		return finish(c, a, h, stat.kind, false);
	code = chubby_set_acl(h, a->names, stat.acl_generation, &generation, &e);
	if (code != CHUBBY_OK && code != CHUBBY_GENERATION_MISMATCH)
		return node_refused(&e);
	return finish(c, a, h, stat.kind, code == CHUBBY_OK);
}

int acl_init(const struct cli *c, const char *path, const struct chubby_acl *names,
	     const char *principal, bool protects_existing)
{
	struct initial_acls a = {.names = names,
				 .principal = principal,
				 .protects_existing = protects_existing};
	int status = cell_connect(c, &a.cell);

	if (status != 0)
		return status;
	status = with_handle_in(c, a.cell, path, OPEN_DIRECTORY | CHUBBY_CHANGE_ACL, &a,
				initialize);
	chubby_disconnect(a.cell);
	return status;
}
