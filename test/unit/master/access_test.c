/*
 * Who may do what: what the ACL files say, as people save them, and where the master looks at them.
 */
#include "access_world.h"

#include <stdio.h>

#include "master/access/access.h"
#include "master/master_internal.h"

#define ANN "spiffe://local/client/ann"
#define BOB "spiffe://local/client/bob"
#define FILE_PATH "/ls/local/data/file"

static struct access judge(const struct world *w)
{
	return (struct access){w->cell, {.own_uid = DAEMON_UID}, w->master->acls};
}

static bool may(struct world *w, const char *principal, const char *path, enum acl_use use,
		struct access_why *why)
{
	struct access a = judge(w);
	const struct node *n = cell_node_at(w->cell, bytes_of_text(path));

	assert_non_null(n);
	return access_may(&a, bytes_of_text(principal), n->path, n->acl, use, why);
}

static enum role role_of(struct world *w, const char *principal)
{
	struct access a = judge(w);

	return access_role(&a, bytes_of_text(principal), NULL);
}

/* Property: a file counts as a person means it, however an editor saved it. */
static void files_as_people_save_them(void **state)
{
	static const struct {
		const char *contents;
		bool ann;
	} files[] = {
		{ANN, true},
		{ANN "\n", true},
		{"\xef\xbb\xbf" ANN "\n", true},
		{"# who works here\r\n" BOB "\r\n" ANN "\r\n", true},
		{BOB "\r" ANN "\r", true},
		{"  \t" ANN "   # on leave\n", true},
		{"\n\n\n" ANN, true},
		{"#" ANN, false},
		{ANN "x\n", false},
		{"spiffe://local/client/an\n", false},
		{"spiffe://local/client/*\n", true},
		{"spiffe://local/client/a*\n", true},
		{"spiffe://local/client/b*\n", false},
		{"spiffe://local/*/ann\n", false},
		{"*\n", true},
		{"", false},
		{"\n", false},
		{"@\n", false},
		{"@nobody\n", false},
		{"@../acl/team\n", false},
		{"\xff\xfe" ANN, false},
		{BOB " " ANN, false},
	};
	struct world w;

	(void)state;
	access_world(&w);
	make_node(&w, "/ls/local/acl/team", "");
	make_node(&w, "/ls/local/x", "");
	set_acl(&w, "/ls/local/x", "team", "team", "team");
	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
		make_node(&w, "/ls/local/acl/team", files[i].contents);
		if (may(&w, ANN, "/x", ACL_READ, NULL) != files[i].ann)
			fail_msg("file %zu counts wrongly: %s", i, files[i].contents);
		assert_true(may(&w, ADMINISTRATOR, "/x", ACL_CHANGE, NULL));
	}
	world_free(&w);
}

/* Property: ACLs that include each other come to an end, and so do too many of them. */
static void included_lists(void **state)
{
	struct access_why why;
	char path[64], text[64];
	struct world w;

	(void)state;
	access_world(&w);
	make_node(&w, "/ls/local/acl/a", "@b\n@a\n");
	make_node(&w, "/ls/local/acl/b", "@a\n@c\n");
	make_node(&w, "/ls/local/acl/c", "@a\n\n" ANN "\n@b\n");
	make_node(&w, "/ls/local/x", "");
	set_acl(&w, "/ls/local/x", "a", "", "");
	assert_true(may(&w, ANN, "/x", ACL_READ, &why));
	assert_string_equal(why.text, "line 3 of /ls/local/acl/c names " ANN
				      ", and line 2 of the ACL b includes it");
	assert_false(may(&w, BOB, "/x", ACL_READ, &why));
	assert_string_equal(why.text, BOB " is not in /ls/local/acl/a");
	for (int i = 0; i < 40; i++) {
		snprintf(path, sizeof(path), "/ls/local/acl/long%d", i);
		snprintf(text, sizeof(text), "@long%d\n%s", i + 1, i == 39 ? ANN : "");
		make_node(&w, path, text);
	}
	set_acl(&w, "/ls/local/x", "long20", "", "");
	assert_true(may(&w, ANN, "/x", ACL_READ, NULL));
	set_acl(&w, "/ls/local/x", "long0", "", "");
	assert_false(may(&w, ANN, "/x", ACL_READ, &why));
	assert_non_null(strstr(why.text, "more ACLs than the 32"));
	world_free(&w);
}

/* Property: a file that is too large lets nobody in, and the reason says so. */
static void large_files(void **state)
{
	char *text = mem_zalloc(ACCESS_FILE_MAX_BYTES + 64);
	struct access_why why;
	struct world w;

	(void)state;
	access_world(&w);
	memset(text, '\n', ACCESS_FILE_MAX_BYTES);
	memcpy(text + ACCESS_FILE_MAX_BYTES - strlen(ANN), ANN, strlen(ANN));
	make_node(&w, "/ls/local/acl/team", text);
	make_node(&w, "/ls/local/x", "");
	set_acl(&w, "/ls/local/x", "team", "", "");
	assert_true(may(&w, ANN, "/x", ACL_READ, NULL));
	text[ACCESS_FILE_MAX_BYTES] = '\n';
	make_node(&w, "/ls/local/acl/team", text);
	assert_false(may(&w, ANN, "/x", ACL_READ, &why));
	assert_non_null(strstr(why.text, "larger than 64 KiB"));
	world_free(&w);
	free(text);
}

static void roles(void **state)
{
	struct world w;

	(void)state;
	access_world(&w);
	make_node(&w, "/ls/local/acl/look", "*");
	make_node(&w, "/ls/local/acl/operate", BOB);
	assert_int_equal(role_of(&w, ANN), ROLE_LOOK);
	assert_int_equal(role_of(&w, BOB), ROLE_OPERATE);
	assert_int_equal(role_of(&w, ADMINISTRATOR), ROLE_ADMINISTER);
	assert_int_equal(role_of(&w, "uid:0"), ROLE_ADMINISTER);
	assert_int_equal(role_of(&w, "uid:990"), ROLE_ADMINISTER);
	assert_int_equal(role_of(&w, "uid:9900"), ROLE_LOOK);
	assert_int_equal(role_of(&w, "uid:99"), ROLE_LOOK);
	assert_int_equal(role_of(&w, "spiffe://local/administrator/"), ROLE_LOOK);
	assert_int_equal(role_of(&w, "spiffe://other/administrator/ann"), ROLE_LOOK);
	assert_int_equal(role_of(&w, ""), ROLE_NONE);
	make_node(&w, "/ls/local/acl/administer", "@operate");
	assert_int_equal(role_of(&w, BOB), ROLE_ADMINISTER);
	world_free(&w);
}

/* Property: whoever may not write the ACLs cannot give himself a right, by no way. */
static void lists_are_for_administrators(void **state)
{
	struct wire_multi_op op = {.kind = MULTI_CREATE, .path = bytes_of_text("/ls/local/acl")};
	struct request multi = {.kind = MESSAGE_MULTI, .multi = {1, &op}};
	struct world w;
	struct session_id s;

	(void)state;
	world_new_with(&w, (struct master_access){.own_uid = DAEMON_UID}, 0);
	world_begin(&w);
	s = multi.session = session_of(&w, ANN);
	assert_int_equal(
		open_as(&w, ANN, s, "/ls/local/acl", 1, HANDLE_WRITE, WIRE_CREATE_MAY)->error,
		ERROR_PERMISSION_DENIED);
	assert_int_equal(ask(&w, ANN, &multi)->error, ERROR_PERMISSION_DENIED);
	make_node(&w, "/ls/local/acl", NULL);
	assert_int_equal(open_as(&w, ANN, s, "/ls/local/acl/administer", 2, HANDLE_WRITE,
				 WIRE_CREATE_MAY)
				 ->error,
			 ERROR_PERMISSION_DENIED);
	op.path = bytes_of_text("/ls/local/acl/administer");
	op.contents = bytes_of_text(ANN);
	assert_int_equal(ask(&w, ANN, &multi)->error, ERROR_PERMISSION_DENIED);
	make_node(&w, "/ls/local/acl/administer", "# nobody\n");
	op.kind = MULTI_WRITE;
	assert_int_equal(ask(&w, ANN, &multi)->error, ERROR_PERMISSION_DENIED);
	op.kind = MULTI_DELETE;
	assert_int_equal(ask(&w, ANN, &multi)->error, ERROR_PERMISSION_DENIED);
	assert_int_equal(open_as(&w, ANN, s, "/ls/local/acl/administer", 3, HANDLE_CHANGE_ACL,
				 WIRE_CREATE_NEVER)
				 ->error,
			 ERROR_PERMISSION_DENIED);
	assert_int_equal(open_as(&w, ANN, s, "/ls/local/acl/administer", 4, HANDLE_READ,
				 WIRE_CREATE_NEVER)
				 ->error,
			 ERROR_OK);
	/* Unless the directory says otherwise. */
	make_node(&w, "/ls/local/acl/keepers", ANN);
	set_acl(&w, "/ls/local/acl", "", "keepers", "");
	assert_int_equal(
		open_as(&w, ANN, s, "/ls/local/acl/team", 5, HANDLE_WRITE, WIRE_CREATE_MUST)->error,
		ERROR_OK);
	world_free(&w);
}

/* Whoever may write at the root must not get the ACLs with it. */
static void lists_do_not_inherit(void **state)
{
	struct wire_multi_op op = {.kind = MULTI_CREATE,
				   .path = bytes_of_text("/ls/local/acl"),
				   .node_kind = WIRE_NODE_DIRECTORY};
	struct request multi = {.kind = MESSAGE_MULTI, .multi = {1, &op}};
	struct world w;

	(void)state;
	access_world(&w);
	make_node(&w, "/ls/local/acl/team", ANN);
	set_acl(&w, "/ls/local", "team", "team", "team");
	op.kind = MULTI_DELETE;
	op.path = bytes_of_text("/ls/local/acl/team");
	multi.session = session_of(&w, ADMINISTRATOR);
	assert_int_equal(ask(&w, ADMINISTRATOR, &multi)->error, ERROR_OK);
	op.path = bytes_of_text("/ls/local/acl");
	assert_int_equal(ask(&w, ADMINISTRATOR, &multi)->error, ERROR_OK);
	op.kind = MULTI_CREATE;
	assert_int_equal(ask(&w, ADMINISTRATOR, &multi)->error, ERROR_INVALID_ARGUMENT);
	make_node(&w, "/ls/local/acl", NULL);
	make_node(&w, "/ls/local/acl/team", ANN);
	assert_true(may(&w, ANN, "/", ACL_WRITE, NULL));
	assert_false(may(&w, ANN, "/acl", ACL_WRITE, NULL));
	assert_false(may(&w, ANN, "/acl/team", ACL_WRITE, NULL));
	assert_false(may(&w, ANN, "/acl/team", ACL_CHANGE, NULL));
	world_free(&w);
}

/* A file that ANN may read and write, and BOB may read. */
static void data_world(struct world *w)
{
	access_world(w);
	make_node(w, "/ls/local/acl/readers", ANN "\n" BOB);
	make_node(w, "/ls/local/acl/writers", ANN);
	make_node(w, "/ls/local/data", NULL);
	set_acl(w, "/ls/local/data", "readers", "writers", "administer");
	make_node(w, FILE_PATH, "text");
}

/* Property: a handle keeps its rights while it is open; a new master looks again. What gives back
 * is allowed always. */
static void handles_keep_their_rights(void **state)
{
	struct world w;
	struct request acquire = {.kind = MESSAGE_ACQUIRE,
				  .acquire = {.mode = WIRE_LOCK_EXCLUSIVE, .lock_delay_ns = -1}};
	struct request set = {.kind = MESSAGE_SET_CONTENTS};
	struct request release = {.kind = MESSAGE_RELEASE}, close = {.kind = MESSAGE_CLOSE};
	uint8_t handle[HANDLE_TOKEN_BYTES];

	(void)state;
	data_world(&w);
	set.session = acquire.session = release.session = close.session = session_of(&w, ANN);
	memcpy(handle,
	       open_as(&w, ANN, set.session, FILE_PATH, 1, HANDLE_READ | HANDLE_WRITE,
		       WIRE_CREATE_NEVER)
		       ->open.handle.data,
	       sizeof(handle));
	set.handle = acquire.handle = release.handle = close.handle =
		(struct bytes){handle, sizeof(handle)};
	assert_int_equal(ask(&w, ANN, &acquire)->error, ERROR_OK);
	make_node(&w, "/ls/local/acl/writers", "");
	assert_int_equal(ask(&w, ANN, &set)->error, ERROR_OK);
	assert_int_equal(
		open_as(&w, ANN, set.session, FILE_PATH, 2, HANDLE_WRITE, WIRE_CREATE_NEVER)->error,
		ERROR_PERMISSION_DENIED);
	world_fail_over(&w);
	assert_int_equal(ask(&w, ANN, &set)->error, ERROR_PERMISSION_DENIED);
	assert_int_equal(ask(&w, ANN, &release)->error, ERROR_OK);
	assert_int_equal(ask(&w, ANN, &acquire)->error, ERROR_PERMISSION_DENIED);
	assert_int_equal(ask(&w, ANN, &close)->error, ERROR_OK);
	world_free(&w);
}

/* Property: an open that would make a node, and finds one that somebody made meanwhile, has the
 * rights on that one only. */
static void creation_races(void **state)
{
	struct request make = {.kind = MESSAGE_OPEN,
			       .principal = bytes_of_text(BOB),
			       .open = {.path = bytes_of_text("/ls/local/free/x"),
					.handle_number = {1},
					.write = true,
					.create = WIRE_CREATE_MAY}};
	struct request first = make;
	struct call_id late;
	struct world w;

	(void)state;
	data_world(&w);
	make_node(&w, "/ls/local/free", NULL);
	make.session = session_of(&w, BOB);
	first.session = session_of(&w, ANN);
	first.principal = bytes_of_text(ANN);
	first.open.acl[ACL_WRITE] = bytes_of_text("writers");
	w.hold = true;
	world_send(&w, 0, &first);
	late = world_send(&w, 0, &make);
	w.hold = false;
	world_take(&w);
	assert_int_equal(world_answer(&w, late)->reply.error, ERROR_PERMISSION_DENIED);
	world_free(&w);
}

/* A request of ann and one of bob, of which the master hears before the log has either. */
static struct call_id at_once(struct world *w, struct request *ann, struct request *bob)
{
	struct call_id late;

	w->hold = true;
	world_send(w, 0, ann);
	late = world_send(w, 0, bob);
	w->hold = false;
	world_take(w);
	return late;
}

/* Property: who may read an ephemeral node does not make another one in its place when it goes. */
static void readers_make_no_successor(void **state)
{
	struct request make = {.kind = MESSAGE_OPEN,
			       .open = {.path = bytes_of_text("/ls/local/data/e"),
					.handle_number = {1},
					.read = true,
					.write = true,
					.create = WIRE_CREATE_MAY,
					.ephemeral = true}};
	struct request again = make, gone = {.kind = MESSAGE_DELETE};
	uint8_t handle[HANDLE_TOKEN_BYTES];
	struct call_id late;
	struct world w;

	(void)state;
	data_world(&w);
	make.session = gone.session = session_of(&w, ANN);
	memcpy(handle, ask(&w, ANN, &make)->open.handle.data, sizeof(handle));
	gone.handle = (struct bytes){handle, sizeof(handle)};
	gone.principal = bytes_of_text(ANN);
	again.session = session_of(&w, BOB);
	again.principal = bytes_of_text(BOB);
	again.open.write = false;
	late = at_once(&w, &gone, &again);
	assert_int_equal(world_answer(&w, late)->reply.error, ERROR_NOT_FOUND);
	assert_null(cell_node_at(w.cell, bytes_of_text("/data/e")));
	world_free(&w);
}

/* Property: a multi does not change a node that was made, with ACLs, after it was judged. */
static void multis_change_what_was_judged(void **state)
{
	struct wire_multi_op op = {.kind = MULTI_WRITE,
				   .path = bytes_of_text("/ls/local/free/x"),
				   .contents = bytes_of_text("bob")};
	struct request multi = {.kind = MESSAGE_MULTI,
				.principal = bytes_of_text(BOB),
				.multi = {1, &op}};
	struct request make = {.kind = MESSAGE_OPEN,
			       .principal = bytes_of_text(ANN),
			       .open = {.path = bytes_of_text("/ls/local/free/x"),
					.handle_number = {1},
					.write = true,
					.contents = bytes_of_text("ann"),
					.acl[ACL_WRITE] = bytes_of_text("writers"),
					.create = WIRE_CREATE_MAY}};
	struct call_id late;
	struct world w;

	(void)state;
	data_world(&w);
	make_node(&w, "/ls/local/free", NULL);
	make.session = session_of(&w, ANN);
	multi.session = session_of(&w, BOB);
	late = at_once(&w, &make, &multi);
	assert_int_equal(world_answer(&w, late)->reply.error, ERROR_NOT_FOUND);
	assert_true(bytes_equal(cell_node_at(w.cell, bytes_of_text("/free/x"))->contents,
				bytes_of_text("ann")));
	world_free(&w);
}

/* Property: nobody makes a node in a directory that was made, with ACLs, after he was judged: least
 * of all the list of administrators. */
static void nobody_is_there_before_the_acls(void **state)
{
	struct wire_multi_op ops[] = {{.kind = MULTI_CREATE,
				       .path = bytes_of_text("/ls/local/new"),
				       .node_kind = WIRE_NODE_DIRECTORY},
				      {.kind = MULTI_CREATE,
				       .path = bytes_of_text("/ls/local/new/x")}};
	struct request multi = {.kind = MESSAGE_MULTI, .principal = bytes_of_text(BOB)};
	struct request make = {.kind = MESSAGE_OPEN,
			       .principal = bytes_of_text(ADMINISTRATOR),
			       .open = {.path = bytes_of_text("/ls/local/acl"),
					.handle_number = {1},
					.read = true,
					.kind = WIRE_NODE_DIRECTORY,
					.create = WIRE_CREATE_MAY}};
	struct request bob = make;
	struct world w;

	(void)state;
	world_new_with(&w, (struct master_access){.own_uid = DAEMON_UID}, 0);
	world_begin(&w);
	make.session = session_of(&w, ADMINISTRATOR);
	multi.session = bob.session = session_of(&w, BOB);
	bob.principal = bytes_of_text(BOB);
	bob.open.path = bytes_of_text("/ls/local/acl/administer");
	bob.open.contents = bytes_of_text(BOB);
	bob.open.kind = WIRE_NODE_FILE;
	at_once(&w, &make, &bob);
	assert_non_null(cell_node_at(w.cell, bytes_of_text("/acl")));
	assert_null(cell_node_at(w.cell, bytes_of_text("/acl/administer")));

	make_node(&w, "/ls/local/acl/writers", ANN);
	make.open.path = ops[0].path;
	make.open.handle_number.n = 2;
	make.open.acl[ACL_WRITE] = bytes_of_text("writers");
	multi.multi.count = 1;
	multi.multi.ops = &ops[1];
	at_once(&w, &make, &multi);
	assert_non_null(cell_node_at(w.cell, bytes_of_text("/new")));
	assert_null(cell_node_at(w.cell, bytes_of_text("/new/x")));

	/* What one makes oneself has no other ACLs than were judged. */
	ops[0].path = bytes_of_text("/ls/local/own");
	ops[1].path = bytes_of_text("/ls/local/own/x");
	multi.multi.count = 2;
	multi.multi.ops = ops;
	assert_int_equal(ask(&w, BOB, &multi)->error, ERROR_OK);
	world_free(&w);
}

/* What a writer may not read, its size and checksum do not tell him. */
static void stat_tells_readers_only(void **state)
{
	struct request list = {.kind = MESSAGE_READ_DIR};
	struct reply *r;
	struct world w;

	(void)state;
	data_world(&w);
	set_acl(&w, FILE_PATH, "administer", "writers", "");
	r = open_as(&w, ANN, session_of(&w, ANN), FILE_PATH, 1, HANDLE_WRITE, WIRE_CREATE_NEVER);
	assert_int_equal(r->error, ERROR_OK);
	assert_int_equal(r->open.stat.checksum, 0);
	assert_int_equal(r->open.stat.size_bytes, 0);
	assert_true(r->open.stat.contents_generation > 0);
	assert_int_equal(
		open_as(&w, ANN, session_of(&w, ANN), FILE_PATH, 1, 0, WIRE_CREATE_NEVER)->error,
		ERROR_PERMISSION_DENIED);
	/* The directory tells no more of it, but of its neighbour. */
	make_node(&w, "/ls/local/data/open", "text");
	list.session = session_of(&w, ANN);
	list.handle = open_as(&w, ANN, list.session, "/ls/local/data", 1, HANDLE_READ,
			      WIRE_CREATE_NEVER)
			      ->open.handle;
	list.principal = bytes_of_text(ANN);
	master_request(w.master, &w.at, (struct call_id){w.next_call++}, (struct stream_id){0},
		       &list);
	r = &((struct master_reply *)(uintptr_t)master_output(w.master)->replies)->reply;
	assert_int_equal(r->read_dir.count, 2);
	assert_int_equal(r->read_dir.entries[0].stat.checksum, 0);
	assert_int_equal(r->read_dir.entries[1].stat.size_bytes, 4);
	world_free(&w);
}

/* Property: a slip in the name of an ACL is told, and not taken. */
static void names_must_exist(void **state)
{
	struct request set = {.kind = MESSAGE_SET_ACL,
			      .set_acl = {.acl = {bytes_of_text("raeders")}}};
	struct reply *r;
	struct world w;

	(void)state;
	data_world(&w);
	set.session = session_of(&w, ADMINISTRATOR);
	set.handle = open_as(&w, ADMINISTRATOR, set.session, FILE_PATH, 1, HANDLE_CHANGE_ACL,
			     WIRE_CREATE_NEVER)
			     ->open.handle;
	r = ask(&w, ADMINISTRATOR, &set);
	assert_int_equal(r->error, ERROR_INVALID_ARGUMENT);
	set.set_acl.acl[0] = bytes_of_text("a/b");
	assert_int_equal(ask(&w, ADMINISTRATOR, &set)->error, ERROR_INVALID_ARGUMENT);
	set.set_acl.acl[0] = bytes_of_text("administer");
	assert_int_equal(ask(&w, ADMINISTRATOR, &set)->error, ERROR_OK);
	world_free(&w);
}

/* Property: guards of a multi tell nothing of what one may not read. */
static void guards_need_to_read(void **state)
{
	struct wire_multi_op op = {.path = bytes_of_text(FILE_PATH), .number = 1};
	struct request multi = {.kind = MESSAGE_MULTI, .multi = {1, &op}};
	struct world w;

	(void)state;
	data_world(&w);
	set_acl(&w, FILE_PATH, "administer", "", "");
	multi.session = session_of(&w, BOB);
	for (op.kind = MULTI_GUARD_EXISTS; op.kind <= MULTI_GUARD_TOKEN; op.kind++)
		assert_int_equal(ask(&w, BOB, &multi)->error, ERROR_PERMISSION_DENIED);
	op.kind = MULTI_WRITE;
	op.number = 0;
	assert_int_equal(ask(&w, BOB, &multi)->error, ERROR_OK);
	op.kind = MULTI_CREATE;
	op.path = bytes_of_text("/ls/local/data/new");
	assert_int_equal(ask(&w, BOB, &multi)->error, ERROR_PERMISSION_DENIED);
	world_free(&w);
}

/* Property: a KeepAlive that comes before the new master serves is still its owner's. */
static void early_keepalives_keep_their_name(void **state)
{
	struct request r = {.kind = MESSAGE_KEEP_ALIVE};
	struct call_id own, strange, none;
	struct world w;

	(void)state;
	data_world(&w);
	r.session = session_of(&w, ANN);
	master_end(w.master, &w.at);
	world_take(&w);
	master_set_leader(w.master, &w.at, (struct replica_id){1});
	r.principal = bytes_of_text(BOB);
	strange = world_send(&w, 0, &r);
	r.principal = bytes_of_text(ANN);
	own = world_send(&w, 0, &r);
	r.principal = BYTES_NONE;
	none = world_send(&w, 0, &r);
	assert_int_equal(world_answer(&w, none)->reply.error, ERROR_UNAUTHENTICATED);
	world_begin(&w);
	assert_int_equal(world_answer(&w, own)->reply.error, ERROR_OK);
	assert_int_equal(world_answer(&w, strange)->reply.error, ERROR_SESSION_EXPIRED);
	world_free(&w);
}

static void check_access(void **state)
{
	struct request r = {.kind = MESSAGE_CHECK_ACCESS,
			    .check_access = {.path = bytes_of_text(FILE_PATH)}};
	struct reply *a;
	struct world w;

	(void)state;
	data_world(&w);
	a = ask(&w, BOB, &r);
	assert_int_equal(a->error, ERROR_OK);
	assert_int_equal(a->check_access.role, ROLE_NONE);
	assert_true(a->check_access.verdicts[0].allowed);
	assert_false(a->check_access.verdicts[1].allowed);
	assert_false(a->check_access.verdicts[2].allowed);
	r.check_access.principal = bytes_of_text(ANN);
	assert_int_equal(ask(&w, BOB, &r)->error, ERROR_PERMISSION_DENIED);
	make_node(&w, "/ls/local/acl/look", BOB);
	a = ask(&w, BOB, &r);
	assert_int_equal(a->error, ERROR_OK);
	assert_true(a->check_access.verdicts[1].allowed);
	world_free(&w);
}

/* A lost disk comes back without a token: the answer holds the secret of all handles. */
static void who_may_join(void **state)
{
	static const uint8_t token[WIRE_INCARNATION_BYTES] = {1};
	struct request r = {.kind = MESSAGE_JOIN,
			    .join = {.peer_address = bytes_of_text("c.example:7501")}};
	char why[WIRE_TEXT_MAX_BYTES];
	struct reply refusal;
	struct world w;

	(void)state;
	access_world(&w);
#define REFUSED(name)                                                                              \
	(r.principal = bytes_of_text(name), master_refuses(w.master, &r, &refusal, why))
	assert_true(REFUSED(""));
	assert_true(REFUSED(ANN));
	assert_true(REFUSED("dns:b.example"));
	assert_true(REFUSED("spiffe://other/replica/3"));
	assert_true(REFUSED("dns:c.example"));
	assert_false(REFUSED("spiffe://local/replica/3"));
	assert_false(REFUSED(ADMINISTRATOR));
	r.join.token = (struct bytes){token, sizeof(token)};
	assert_false(REFUSED(ANN));
	assert_true(REFUSED(""));
	/* One that lost the way to the others asks them where they are. */
	r = (struct request){.kind = MESSAGE_STATUS};
	assert_true(REFUSED(ANN));
	assert_true(REFUSED("spiffe://other/replica/3"));
	assert_false(REFUSED("spiffe://local/replica/3"));
#undef REFUSED
	world_free(&w);
}

/* Names that would not fit into a session, or into an answer. */
static void strange_names(void **state)
{
	static char longest[CELL_TEXT_MAX_BYTES + 2];
	struct request r = {.kind = MESSAGE_CREATE_SESSION};
	struct world w;

	(void)state;
	access_world(&w);
	memset(longest, 'x', CELL_TEXT_MAX_BYTES);
	assert_int_equal(ask(&w, longest, &r)->error, ERROR_OK);
	longest[CELL_TEXT_MAX_BYTES] = 'x';
	assert_int_equal(ask(&w, longest, &r)->error, ERROR_UNAUTHENTICATED);
	assert_int_equal(ask(&w, "\xff", &r)->error, ERROR_UNAUTHENTICATED);
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(files_as_people_save_them),
		cmocka_unit_test(included_lists),
		cmocka_unit_test(large_files),
		cmocka_unit_test(roles),
		cmocka_unit_test(lists_are_for_administrators),
		cmocka_unit_test(lists_do_not_inherit),
		cmocka_unit_test(handles_keep_their_rights),
		cmocka_unit_test(creation_races),
		cmocka_unit_test(readers_make_no_successor),
		cmocka_unit_test(multis_change_what_was_judged),
		cmocka_unit_test(nobody_is_there_before_the_acls),
		cmocka_unit_test(stat_tells_readers_only),
		cmocka_unit_test(names_must_exist),
		cmocka_unit_test(guards_need_to_read),
		cmocka_unit_test(early_keepalives_keep_their_name),
		cmocka_unit_test(check_access),
		cmocka_unit_test(who_may_join),
		cmocka_unit_test(strange_names),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
