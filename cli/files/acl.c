/* chubby acl: shows and sets who may use a node, and says why. */
#include "files.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "common/acl_walk.h"

/* Attempts to change the names, since another client may change one of them meanwhile. */
#define TRIES 5

static struct {
	const char *acl[3]; /* to read, write, change; NULL: not given */
	bool recursive, protect_existing;
} options;

static const struct option_row option_rows[] = {
	OPTION_TEXT(options.acl[0], "read", "ACL",
		    "set, init: ACL for reading; '' allows everyone"),
	OPTION_TEXT(options.acl[1], "write", "ACL", "set, init: ACL for writing and locking"),
	OPTION_TEXT(options.acl[2], "change", "ACL", "set, init: ACL for changing the node's ACLs"),
	OPTION_FLAG(options.recursive, "recursive", "set: also apply to all descendants",
		    .letter = 'r'),
	OPTION_FLAG(options.protect_existing, "protect-existing",
		    "init: give descendants the ACLs that they lack"),
	{0},
};

static const char *const uses[] = {"read", "write", "change"};
#define USES 3

static void print_names(const struct chubby_acl *acl)
{
	const char *const names[USES] = {acl->read, acl->write, acl->change};

	for (int i = 0; i < USES; i++)
		printf("%-8s%s\n", uses[i],
		       names[i][0] != '\0' ? names[i] : "(no ACL: every principal)");
}

static json_t *json_of_names(const char *path, const struct chubby_acl *acl, uint64_t generation)
{
	return json_pack("{s:s, s:s, s:s, s:s, s:I}", "path", path, uses[0], acl->read, uses[1],
			 acl->write, uses[2], acl->change, "acl_generation",
			 (json_int_t)generation);
}

/* ---- get ------------------------------------------------------------------------------------ */

static int get_names(const struct cli *c, struct chubby_handle *h)
{
	struct chubby_error e;
	struct chubby_acl acl;
	uint64_t generation;

	if (chubby_get_acl(h, &acl, &generation, &e) != CHUBBY_OK)
		return failure(&e);
	if (c->json)
		return print_json(json_of_names(chubby_path(h), &acl, generation));
	print_names(&acl);
	return 0;
}

static int get(const struct cli *c)
{
	struct chubby_error e;
	struct chubby_handle *h;
	struct chubby *cell;
	int status = cell_connect(c, &cell);

	if (status != 0)
		return status;
	if (chubby_open(cell, c->arguments[1], CHUBBY_READ, NULL, 0, &h, NULL, &e) == CHUBBY_OK)
		status = get_names(c, h);
	else
		status = failure(&e);
	chubby_disconnect(cell);
	return status;
}

/* ---- set ------------------------------------------------------------------------------------ */

static bool names_fit(void)
{
	for (int i = 0; i < USES; i++) {
		if (options.acl[i] == NULL || strlen(options.acl[i]) <= CHUBBY_ACL_NAME_MAX_BYTES)
			continue;
		say("--%s: a name has at most 255 bytes", uses[i]);
		return false;
	}
	return true;
}

static void take_names(struct chubby_acl *acl)
{
	char *const to[USES] = {acl->read, acl->write, acl->change};

	for (int i = 0; i < USES; i++) {
		if (options.acl[i] != NULL)
			memcpy(to[i], options.acl[i], strlen(options.acl[i]) + 1);
	}
}

static bool is_whole(void)
{
	return options.acl[0] != NULL && options.acl[1] != NULL && options.acl[2] != NULL;
}

/* One call of `chubby acl set`. */
struct setting {
	const struct cli *c;
	struct chubby *cell;
	uint64_t set, left; /* nodes below it: with the new names, with their old ones */
	int status;         /* of the first node that could not be set */
};

/* Opens a node to set its names. A user who may only change the names can do that, and does not see
 * what is in the node. */
static enum chubby_code open_to_set(const struct setting *s, const char *path,
				    struct chubby_handle **ret_handle, bool *ret_reads,
				    struct chubby_error *ret_error)
{
	enum chubby_code code = chubby_open(s->cell, path, CHUBBY_CHANGE_ACL | CHUBBY_READ, NULL, 0,
					    ret_handle, NULL, ret_error);

	*ret_reads = code == CHUBBY_OK;
	if (code != CHUBBY_PERMISSION_DENIED || options.recursive || !is_whole())
		return code;
	return chubby_open(s->cell, path, CHUBBY_CHANGE_ACL, NULL, 0, ret_handle, NULL, ret_error);
}

/* Sets the names that the options give; the others stay as they are. */
static enum chubby_code set_names(struct chubby_handle *h, struct chubby_acl *ret_acl,
				  uint64_t *ret_generation, struct chubby_error *ret_error)
{
	enum chubby_code code = CHUBBY_GENERATION_MISMATCH;

	*ret_acl = (struct chubby_acl){0};
	*ret_generation = 0;
	for (int i = 0; i < TRIES && code == CHUBBY_GENERATION_MISMATCH; i++) {
		code = is_whole() ? CHUBBY_OK
				  : chubby_get_acl(h, ret_acl, ret_generation, ret_error);
		if (code != CHUBBY_OK)
			return code;
		take_names(ret_acl);
		code = chubby_set_acl(h, ret_acl, *ret_generation, ret_generation, ret_error);
	}
	return code;
}

/* Tells whether the path is "/ls/CELL/acl" or below it:
 * these nodes are for administrators, without any name. */
static bool is_of_lists(const char *path)
{
	const char *inner = strncmp(path, "/ls/", 4) == 0 ? strchr(path + 4, '/') : NULL;

	return inner != NULL && strncmp(inner, "/acl", 4) == 0 &&
	       (inner[4] == '\0' || inner[4] == '/');
}

static void set_below(struct setting *s, struct chubby_handle *directory);

static void set_child(struct setting *s, const char *path, bool is_directory)
{
	struct chubby_handle *h;
	struct chubby_error e;
	struct chubby_acl acl;
	uint64_t generation;
	bool reads;
	enum chubby_code code = open_to_set(s, path, &h, &reads, &e);

	if (code == CHUBBY_OK) {
		code = set_names(h, &acl, &generation, &e);
		if (code == CHUBBY_OK && is_directory)
			set_below(s, h);
		chubby_close_start(h);
	}
	if (code == CHUBBY_OK) {
		s->set++;
	} else if (code != CHUBBY_NOT_FOUND && code != CHUBBY_HANDLE_STALE) {
		s->left++;
		say("%s keeps its ACLs: %s", path, e.message);
		if (s->status == 0)
			s->status = error_exit_code((enum error)code);
	}
}

/* Sets the nodes in a directory, after the directory itself: what is made in it meanwhile has the
 * new names already. Paths are at most 128 names deep, and so is this recursion. */
static void set_below(struct setting *s, struct chubby_handle *directory)
{
	struct chubby_dir dir = {0};
	struct chubby_error e;

	if (chubby_read_dir(directory, &dir, &e) != CHUBBY_OK) {
		s->status = failure(&e);
		return;
	}
	for (size_t i = 0; i < dir.count; i++) {
		char *child = mem_format("%s/%s", chubby_path(directory), dir.entries[i].name);

		if (is_of_lists(child) && !is_of_lists(chubby_path(directory))) {
			s->left++;
			say("%s, the directory of the ACLs, stays as it is: name it if you mean it",
			    child);
		} else {
			set_child(s, child, dir.entries[i].stat.kind == CHUBBY_DIR);
		}
		free(child);
	}
	chubby_dir_free(&dir);
}

/* Warns of what the user may take for done. */
static void tell_rest(const struct setting *s, bool is_open)
{
	if (is_open)
		say("everybody may still change these names, and so take them back: "
		    "--change administer leaves that to administrators");
	if (s->left == 0 || options.recursive)
		return;
	/* At the root, --recursive would replace the ACLs of every team. */
	if (is_cell_root(s->c->arguments[1]))
		say("the nodes in the root keep their ACLs: check them with `chubby doctor`");
	else
		say("the %" PRIu64 " node%s in it keep%s the ACLs that %s: --recursive sets those "
		    "as well, and all below",
		    s->left, s->left == 1 ? "" : "s", s->left == 1 ? "s" : "",
		    s->left == 1 ? "it has" : "they have");
}

static int set_node(struct setting *s, struct chubby_handle *h, bool reads)
{
	struct chubby_error e;
	struct chubby_acl acl;
	struct chubby_stat stat = {.kind = CHUBBY_FILE};
	uint64_t generation;
	bool is_open;
	json_t *j;

	if (set_names(h, &acl, &generation, &e) != CHUBBY_OK ||
	    (reads && chubby_stat(h, &stat, &e) != CHUBBY_OK))
		return failure(&e);
	if (options.recursive && stat.kind == CHUBBY_DIR)
		set_below(s, h);
	else if (reads && stat.kind != CHUBBY_ZNODE) /* all znodes have the ACLs of their root */
		s->left = stat.child_count;
	is_open = acl.change[0] == '\0' && (acl.read[0] != '\0' || acl.write[0] != '\0') &&
		  !is_of_lists(chubby_path(h));
	if (!s->c->json) {
		print_names(&acl);
		tell_rest(s, is_open);
		return s->status;
	}
	j = json_of_names(chubby_path(h), &acl, generation);
	json_object_set_new(j, "everybody_may_change", json_boolean(is_open));
	json_object_set_new(j, "set_below", json_integer((json_int_t)s->set));
	json_object_set_new(j, "left_below", json_integer((json_int_t)s->left));
	return print_json(j) != 0 ? 1 : s->status;
}

static int set(const struct cli *c)
{
	struct setting s = {.c = c};
	struct chubby_handle *h;
	struct chubby_error e;
	bool reads;
	int status;

	if (!names_fit())
		return EXIT_USAGE;
	status = cell_connect(c, &s.cell);
	if (status != 0)
		return status;
	if (open_to_set(&s, c->arguments[1], &h, &reads, &e) == CHUBBY_OK)
		status = set_node(&s, h, reads);
	else
		status = failure(&e);
	chubby_disconnect(s.cell);
	return status;
}

static bool is_role(const char *acl)
{
	return strcmp(acl, "look") == 0 || strcmp(acl, "operate") == 0 ||
	       strcmp(acl, "administer") == 0;
}

static int init(const struct cli *c)
{
	const char *principal = c->argument_count == 3 ? c->arguments[2] : NULL;
	struct chubby_acl acl = {0};

	if (!is_whole() || options.recursive) {
		say("usage: chubby acl init PATH [PRINCIPAL] --read ACL --write ACL --change ACL");
		return EXIT_USAGE;
	}
	if (!names_fit())
		return EXIT_USAGE;
	take_names(&acl);
	if (principal != NULL && (acl.write[0] == '\0' || is_role(acl.write))) {
		say("PRINCIPAL is stored in the write ACL, so --write must name an ACL that is "
		    "not a role");
		return EXIT_USAGE;
	}
	if (options.protect_existing && is_cell_root(c->arguments[1])) {
		say("--protect-existing on the root could lock teams out of their nodes: use it "
		    "on each team's directory");
		return EXIT_USAGE;
	}
	return acl_init(c, c->arguments[1], &acl, principal, options.protect_existing);
}

/* ---- check ---------------------------------------------------------------------------------- */

static const char *role_name(uint32_t role)
{
	static const char *const names[] = {"none", "look", "operate", "administer"};

	return role < sizeof(names) / sizeof(names[0]) ? names[role] : "unknown";
}

static int print_verdicts_json(const struct cli *c, const struct reply *r)
{
	json_t *j = json_pack("{s:s, s:o, s:s, s:o}", "path", c->arguments[1], "principal",
			      json_of_bytes(r->check_access.principal), "role",
			      role_name(r->check_access.role), "role_why",
			      json_of_bytes(r->check_access.role_why));

	for (int i = 0; i < USES; i++)
		json_object_set_new(j, uses[i],
				    json_pack("{s:b, s:o, s:o}", "allowed",
					      r->check_access.verdicts[i].allowed, "acl",
					      json_of_bytes(r->check_access.acl[i]), "why",
					      json_of_bytes(r->check_access.verdicts[i].why)));
	return print_json(j);
}

static void print_verdict(const char *what, const char *answer, struct bytes why)
{
	printf("%-8s%-12s", what, answer);
	print_bytes(why);
	printf("\n");
}

static int check(const struct cli *c)
{
	struct request r = {.kind = MESSAGE_CHECK_ACCESS};
	struct reply reply = {0};
	struct chubby_operator *o;
	struct arena arena;
	int status = operator_connect(c, &o);

	if (status != 0)
		return status;
	r.check_access.path = bytes_of_text(c->arguments[1]);
	if (c->argument_count == 3)
		r.check_access.principal = bytes_of_text(c->arguments[2]);
	status = operator_ask(c, o, &r, &arena, &reply);
	if (status == 0 && c->json) {
		status = print_verdicts_json(c, &reply);
	} else if (status == 0) {
		if (reply.check_access.principal.size > 0)
			print_bytes(reply.check_access.principal);
		else
			printf("anonymous");
		printf("\n");
		for (int i = 0; i < USES; i++)
			print_verdict(uses[i],
				      reply.check_access.verdicts[i].allowed ? "yes" : "no",
				      reply.check_access.verdicts[i].why);
		print_verdict("role", role_name(reply.check_access.role),
			      reply.check_access.role_why);
	}
	arena_release(&arena);
	operator_close(o);
	return status;
}

/* ---- the command ---------------------------------------------------------------------------- */

static int acl_main(const struct cli *c)
{
	const char *verb = c->arguments[0];
	bool names = options.acl[0] != NULL || options.acl[1] != NULL || options.acl[2] != NULL;

	if (strcmp(verb, "init") == 0)
		return init(c);
	if (strcmp(verb, "get") != 0 && strcmp(verb, "set") != 0 && strcmp(verb, "check") != 0) {
		say("chubby acl knows get, set, init and check, not \"%s\"", verb);
		return EXIT_USAGE;
	}
	if (names != (strcmp(verb, "set") == 0)) {
		say("%s", names ? "--read, --write and --change belong to `chubby acl set`"
				: "say what to set: --read, --write or --change, with the name of "
				  "an ACL");
		return EXIT_USAGE;
	}
	if (options.recursive && strcmp(verb, "set") != 0) {
		say("--recursive belongs to `chubby acl set`");
		return EXIT_USAGE;
	}
	if (options.protect_existing) {
		say("--protect-existing belongs to `chubby acl init`");
		return EXIT_USAGE;
	}
	if (c->argument_count > 2 && strcmp(verb, "check") != 0) {
		say("usage: chubby acl %s PATH", verb);
		return EXIT_USAGE;
	}
	if (strcmp(verb, "get") == 0)
		return get(c);
	if (strcmp(verb, "set") == 0)
		return set(c);
	return check(c);
}

static const struct word verb_words[] = {
	{.name = "get", .help = "the ACLs that a node names"},
	{.name = "set", .help = "name others"},
	{.name = "init", .help = "give a directory its first ACLs"},
	{.name = "check", .help = "who may do what, and why"},
	{0},
};

const struct command command_acl = {
	.name = "acl",
	.group = "Nodes",
	.synopsis = "get|set|init|check PATH",
	.summary = "show, set or check a node's access control lists",
	.details =
		"  get PATH                show the names of the node's ACLs\n"
		"  set PATH --write ACL    change only the specified ACLs\n"
		"  init PATH [PRINCIPAL]   create a directory and set all three ACLs, unless\n"
		"                          they were set before; a new write ACL lists PRINCIPAL\n"
		"  check PATH [PRINCIPAL]  explain your permissions, or PRINCIPAL's\n"
		"\n"
		"An ACL is a file in /ls/CELL/acl that lists one principal (client\n"
		"identity) per line. `init` also reports descendants that remain open.\n",
	.options = option_rows,
	.least = 2,
	.most = 3,
	.verbs = verb_words,
	.completes = {ARGUMENT_FREE, ARGUMENT_PATH, ARGUMENT_PATH},
	.run = acl_main,
};
