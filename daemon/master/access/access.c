#include "master/access/access.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "master/master.h"
#include "wire/path.h"

static const char list_directory[] = "/acl";

/* An ACL to be read, and the line that includes it. */
struct source {
	struct bytes name;
	uint64_t hash; /* of the name */
	/* Index of the source that included it; its own index: the node or the role named it. */
	uint32_t from;
	uint32_t line;
};

struct search {
	const struct access *a;
	struct bytes principal;
	uint32_t count;
	struct source sources[ACCESS_FILES_MAX];
	/* The line that names the principal. */
	uint32_t found_in;
	uint32_t found_line;
	/* The first problem that a person should look at, if the principal was not found. */
	const char *trouble;
	uint32_t trouble_in;
};

bool access_depends_on(struct bytes path)
{
	const size_t size = sizeof(list_directory) - 1;

	return path.size >= size && memcmp(path.data, list_directory, size) == 0 &&
	       (path.size == size || path.data[size] == '/');
}

/* ---- messages ------------------------------------------------------------------------------ */

void access_say(struct access_why *why, const char *format, ...)
{
	va_list arguments;
	struct bytes shown;

	if (why == NULL)
		return;
	va_start(arguments, format);
	vsnprintf(why->text, sizeof(why->text), format, arguments);
	va_end(arguments);
	/* Names may have been cut within a character. */
	shown = text_shown(bytes_of_text(why->text), sizeof(why->text) - 1);
	why->text[shown.size] = '\0';
}

#define SHOWN(b) (int)(b).size, (const char *)(b).data

const char *role_name(enum role role)
{
	static const char *const names[] = {
		[ROLE_NONE] = "none",
		[ROLE_LOOK] = "look",
		[ROLE_OPERATE] = "operate",
		[ROLE_ADMINISTER] = "administer",
	};

	return names[role];
}

/* ---- the files ------------------------------------------------------------------------------ */

bool access_is_acl_path(struct bytes path)
{
	const size_t size = sizeof(list_directory) - 1;

	return path.size >= size && memcmp(path.data, list_directory, size) == 0 &&
	       (path.size == size || path.data[size] == '/');
}

static const struct node *list_file(const struct access *a, struct bytes name)
{
	char path[sizeof(list_directory) + 1 + CELL_NAME_MAX_BYTES];
	size_t size = sizeof(list_directory) - 1;

	if (name.size == 0 || name.size > CELL_NAME_MAX_BYTES ||
	    memchr(name.data, '/', name.size) != NULL)
		return NULL;
	memcpy(path, list_directory, size);
	path[size++] = '/';
	memcpy(path + size, name.data, name.size);
	return cell_node_at(a->cell, (struct bytes){(const uint8_t *)path, size + name.size});
}

static bool is_role(struct bytes name)
{
	for (int role = ROLE_LOOK; role <= ROLE_ADMINISTER; role++) {
		if (bytes_equal(name, bytes_of_text(role_name((enum role)role))))
			return true;
	}
	return false;
}

bool access_list_exists(const struct access *a, struct bytes name)
{
	const struct node *n = list_file(a, name);

	return (n != NULL && n->kind == NODE_FILE) || (n == NULL && is_role(name));
}

static bool is_list(const struct node *n)
{
	return n->kind == NODE_FILE && n->contents.size <= ACCESS_FILE_MAX_BYTES;
}

void access_index_all(const struct access *a)
{
	const struct node *directory = cell_node_at(a->cell, bytes_of_text(list_directory));
	const struct node *n = NULL;

	while (!a->config.open && directory != NULL &&
	       (n = cell_child_after(a->cell, directory->instance,
				     n != NULL ? node_name(n) : BYTES_NONE)) != NULL) {
		if (is_list(n))
			(void)acl_index_file(a->index, n);
	}
}

void access_index_changes(const struct access *a, const struct outcome *o)
{
	for (uint32_t i = 0; !a->config.open && i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];
		const struct node *n;

		if (!access_is_acl_path(f->path))
			continue;
		n = cell_node(a->cell, f->instance);
		if (n != NULL && is_list(n))
			(void)acl_index_file(a->index, n);
		else
			acl_index_forget(a->index, f->instance);
	}
}

/* ---- the search ----------------------------------------------------------------------------- */

static void note_trouble(struct search *s, uint32_t in, const char *trouble)
{
	if (s->trouble != NULL)
		return;
	s->trouble = trouble;
	s->trouble_in = in;
}

/* Adds an ACL. Each is read once, so that the search ends even if two include each other. */
static void include(struct search *s, const struct acl_include *acl, uint32_t from)
{
	for (uint32_t i = 0; i < s->count; i++) {
		if (s->sources[i].hash == acl->hash && bytes_equal(s->sources[i].name, acl->name))
			return;
	}
	if (s->count == ACCESS_FILES_MAX) {
		note_trouble(s, from, "includes more ACLs than the 32 that are read");
		return;
	}
	s->sources[s->count++] = (struct source){acl->name, acl->hash, from, acl->line};
}

static bool search_file(struct search *s, uint32_t at)
{
	const struct node *n = list_file(s->a, s->sources[at].name);
	const struct acl_include *includes;
	struct acl_file *file;
	uint32_t count;

	if (n == NULL || n->kind != NODE_FILE) {
		/* A role needs no file: without one only the built-in administrators have it. */
		if (n != NULL || !is_role(s->sources[at].name))
			note_trouble(s, at, n == NULL ? "does not exist" : "is a directory");
		return false;
	}
	if (!is_list(n)) {
		note_trouble(s, at, "is larger than 64 KiB, so it grants no access");
		return false;
	}
	file = acl_index_file(s->a->index, n);
	s->found_in = at;
	s->found_line = acl_file_line_of(file, s->principal);
	if (s->found_line != 0)
		return true;
	includes = acl_file_includes(file, &count);
	/* Once the search is full and has a trouble, an include adds nothing. */
	for (uint32_t i = 0; i < count && (s->count < ACCESS_FILES_MAX || s->trouble == NULL); i++)
		include(s, &includes[i], at);
	if (!acl_file_is_text(file))
		note_trouble(s, at, "is not saved as UTF-8 text");
	return false;
}

/* Returns whether the ACL has the principal. `s` tells why only if the search `explains`. */
static bool search(struct search *s, const struct access *a, struct bytes principal,
		   struct bytes list, bool explains)
{
	const struct revision revision = cell_meta(a->cell)->revision;
	bool found = false;

	if (!explains && acl_index_recall(a->index, revision, principal, list, &found))
		return found;
	s->a = a;
	s->principal = principal;
	s->count = 0;
	s->trouble = NULL;
	include(s, &(struct acl_include){list, bytes_hash(list), 0}, 0);
	for (uint32_t i = 0; i < s->count && !found; i++)
		found = search_file(s, i);
	if (!explains)
		acl_index_remember(a->index, revision, principal, list, found);
	return found;
}

static void say_found(const struct search *s, struct access_why *why)
{
	const struct source *in, *from;
	struct bytes cell;

	if (why == NULL)
		return;
	cell = cell_meta(s->a->cell)->name;
	in = &s->sources[s->found_in];
	from = &s->sources[in->from];
	if (in == from)
		access_say(why, "line %u of /ls/%.*s/acl/%.*s names %.*s", s->found_line,
			   SHOWN(cell), SHOWN(in->name), SHOWN(s->principal));
	else
		access_say(why,
			   "line %u of /ls/%.*s/acl/%.*s names %.*s, and line %u of the ACL %.*s "
			   "includes it",
			   s->found_line, SHOWN(cell), SHOWN(in->name), SHOWN(s->principal),
			   in->line, SHOWN(from->name));
}

static void say_missed(const struct search *s, struct access_why *why)
{
	struct bytes cell = cell_meta(s->a->cell)->name, list = s->sources[0].name;

	if (s->trouble != NULL && s->trouble_in == 0)
		access_say(why, "the ACL /ls/%.*s/acl/%.*s %s", SHOWN(cell), SHOWN(list),
			   s->trouble);
	else if (s->trouble != NULL)
		access_say(why,
			   "%.*s is not in /ls/%.*s/acl/%.*s, and the ACL %.*s that it includes %s",
			   SHOWN(s->principal), SHOWN(cell), SHOWN(list),
			   SHOWN(s->sources[s->trouble_in].name), s->trouble);
	else
		access_say(why, "%.*s is not in /ls/%.*s/acl/%.*s", SHOWN(s->principal),
			   SHOWN(cell), SHOWN(list));
}

/* ---- roles ---------------------------------------------------------------------------------- */

bool master_is_named_administrator(struct bytes cell, struct bytes principal)
{
	static const char scheme[] = "spiffe://", branch[] = "/administrator/";
	const size_t scheme_size = sizeof(scheme) - 1, branch_size = sizeof(branch) - 1;
	const uint8_t *p = principal.data;

	return principal.size > scheme_size + cell.size + branch_size &&
	       memcmp(p, scheme, scheme_size) == 0 &&
	       memcmp(p + scheme_size, cell.data, cell.size) == 0 &&
	       memcmp(p + scheme_size + cell.size, branch, branch_size) == 0;
}

static bool is_local_administrator(const struct access *a, struct bytes principal)
{
	char own[32];

	if (principal.size < 4 || memcmp(principal.data, "uid:", 4) != 0)
		return false;
	snprintf(own, sizeof(own), "uid:%u", a->config.own_uid);
	return bytes_equal(principal, bytes_of_text("uid:0")) ||
	       bytes_equal(principal, bytes_of_text(own));
}

/* Returns whether the principal is an administrator whatever the cell's files say. */
static bool is_always_administrator(const struct access *a, struct bytes principal,
				    struct access_why *why)
{
	if (a->config.open) {
		access_say(why, "this cell gives full access to clients without certificates");
		return true;
	}
	if (principal.size == 0)
		return false;
	if (master_is_named_administrator(cell_meta(a->cell)->name, principal)) {
		access_say(why, "%.*s is an administrator by its certificate", SHOWN(principal));
		return true;
	}
	if (!is_local_administrator(a, principal))
		return false;
	access_say(why, "%.*s, root or the daemon's own user, is an administrator",
		   SHOWN(principal));
	return true;
}

enum role access_role(const struct access *a, struct bytes principal, struct access_why *ret_why)
{
	struct search s;

	if (is_always_administrator(a, principal, ret_why))
		return ROLE_ADMINISTER;
	for (int role = ROLE_ADMINISTER; principal.size > 0 && role > ROLE_NONE; role--) {
		if (!search(&s, a, principal, bytes_of_text(role_name((enum role)role)),
			    ret_why != NULL))
			continue;
		say_found(&s, ret_why);
		return (enum role)role;
	}
	access_say(ret_why, "%.*s is in none of the ACLs look, operate and administer",
		   SHOWN(principal));
	return ROLE_NONE;
}

/* ---- nodes ---------------------------------------------------------------------------------- */

bool access_may(const struct access *a, struct bytes principal, struct bytes path,
		const struct bytes acl[CELL_ACL_NAMES], enum acl_use use,
		struct access_why *ret_why)
{
	bool only_administrators = use != ACL_READ && access_is_acl_path(path);
	struct access_why role_why;
	struct search s, role;

	if (is_always_administrator(a, principal, ret_why))
		return true;
	if (principal.size == 0) {
		access_say(ret_why, "anonymous clients are not permitted");
		return false;
	}
	if (acl[use].size == 0 && !only_administrators) {
		access_say(
			ret_why,
			"the node has no ACL for this operation, so every principal is permitted");
		return true;
	}
	if (acl[use].size > 0 && search(&s, a, principal, acl[use], ret_why != NULL)) {
		say_found(&s, ret_why);
		return true;
	}
	if (search(&role, a, principal, bytes_of_text(role_name(ROLE_ADMINISTER)),
		   ret_why != NULL)) {
		say_found(&role, ret_why != NULL ? &role_why : NULL);
		access_say(ret_why, "%s: administrators may do everything", role_why.text);
		return true;
	}
	if (acl[use].size > 0 && ret_why != NULL)
		say_missed(&s, ret_why);
	else
		access_say(ret_why,
			   "only administrators may change what is in the directory of the ACLs");
	return false;
}
