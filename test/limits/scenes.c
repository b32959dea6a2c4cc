#include "scenes.h"

#include "master/access/access.h"
#include "master/access/handle.h"
#include "wire/path.h"

#include <stdio.h>
#include <string.h>

#define CELL_PREFIX "/ls/local"
#define NAME_DIGITS 8
#define DIRECTORY_BYTES                                                                            \
	(CELL_PATH_MAX_BYTES - sizeof(CELL_PREFIX) - CELL_NUMBER_DIGITS - NAME_DIGITS - 1)
/* The ACL that a node names, and the one that has the principal, are two more. */
#define GROUPS (ACCESS_FILES_MAX - 2)
#define ACL_NAME_BYTES 200

uint32_t sized(const struct host *h, uint32_t limit)
{
	return limit >= h->divisor ? limit / h->divisor : 1;
}

struct bytes filler(size_t size)
{
	static uint8_t text[ZNODE_CONTENTS_MAX_BYTES];

	if (text[0] == 0)
		memset(text, 'x', sizeof(text));
	return (struct bytes){text, size};
}

struct bytes full_path(struct bytes inner)
{
	return bytes_of_text(mem_format(CELL_PREFIX "%.*s", (int)inner.size, inner.data));
}

struct bytes path_of(const struct host *h, uint64_t instance)
{
	return full_path(cell_node(h->cell, instance)->path);
}

/* ---- sessions -------------------------------------------------------------------------------- */

static struct session_id session_within(struct host *h, struct session_id outer)
{
	const struct bytes text = filler(CELL_TEXT_MAX_BYTES);

	return host_put(h, (struct entry){.kind = ENTRY_SESSION_CREATE,
					  .session_create = {client_name(), text, text,
							     .lease_ns = MASTER_LEASE_ASKED_MAX_NS,
							     .within = outer}})
		.session;
}

struct session_id new_session(struct host *h)
{
	return session_within(h, (struct session_id){0});
}

struct session_id new_nested_session(struct host *h)
{
	struct session_id s = new_session(h);

	for (int i = 0; i < CELL_WITHIN_MAX; i++)
		s = session_within(h, s);
	return s;
}

struct session_id *new_sessions(struct host *h, uint32_t count)
{
	struct session_id *all = mem_realloc_array(NULL, count, sizeof(*all));

	for (uint32_t i = 0; i < count; i++)
		all[i] = new_session(h);
	return all;
}

struct bytes handle_for(const struct host *h, struct session_id s, uint64_t instance,
			uint64_t number)
{
	const struct handle_token t = {s,
				       instance,
				       {number},
				       .uses = HANDLE_READ | HANDLE_WRITE | HANDLE_CHANGE_ACL};
	/* A multi has this many handles. */
	static uint8_t tokens[MULTI_OPS_MAX + 1][HANDLE_TOKEN_BYTES];
	static uint32_t next;
	uint8_t *token = tokens[next++ % (MULTI_OPS_MAX + 1)];

	handle_seal(&t, cell_meta(h->cell)->handle_key, token);
	return (struct bytes){token, HANDLE_TOKEN_BYTES};
}

void ask_for_cache(struct host *h, struct session_id s)
{
	host_send(h, 0,
		  (struct request){.kind = MESSAGE_KEEP_ALIVE,
				   .session = s,
				   .epoch = engine_epoch(h->engine),
				   .keep_alive.reads_cache = true});
}

void read_into_cache(struct host *h, struct session_id s, struct bytes path)
{
	host_send(h, 0,
		  (struct request){.kind = MESSAGE_READ,
				   .session = s,
				   .epoch = engine_epoch(h->engine),
				   .cache = true,
				   .read.path = path});
}

void watch_by_handles(struct host *h, struct session_id s, uint64_t stream, uint64_t instance,
		      uint32_t count)
{
	for (uint64_t number = 1; number <= count; number++) {
		host_send(h, stream,
			  (struct request){.kind = MESSAGE_WATCH,
					   .session = s,
					   .handle = handle_for(h, s, instance, number)});
		CHECK(h->reply.error == ERROR_OK);
	}
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static uint64_t create(struct host *h, struct bytes path, enum node_kind kind,
		       struct bytes contents)
{
	return host_put(h, (struct entry){.kind = ENTRY_NODE_CREATE,
					  .node_create = {path, kind, contents}})
		.instance;
}

struct bytes new_path(struct host *h, enum path_form form)
{
	static char directories[2][CELL_PATH_MAX_BYTES];
	static uint32_t count;
	const size_t name_bytes = form == PATH_DEEP ? DIRECTORY_BYTES / PATH_DEPTH_MAX
						    : DIRECTORY_BYTES / 4 - 1;
	char *directory = directories[form];

	for (size_t size = strlen(directory); size + 1 + name_bytes <= DIRECTORY_BYTES;
	     size += 1 + name_bytes) {
		directory[size] = '/';
		memset(directory + size + 1, 'd', name_bytes);
		create(h, bytes_of_text(directory), NODE_DIRECTORY, BYTES_NONE);
	}
	return bytes_of_text(mem_format("%s/%0*u", directory, NAME_DIGITS, count++));
}

uint64_t new_file(struct host *h, enum path_form form)
{
	const struct bytes path = new_path(h, form);
	const uint64_t instance = create(h, path, NODE_FILE, BYTES_NONE);

	free((void *)(uintptr_t)path.data);
	return instance;
}

uint64_t new_ephemeral(struct host *h, struct session_id s)
{
	return host_put(h, (struct entry){.kind = ENTRY_NODE_CREATE,
					  .session = s,
					  .node_create = {new_path(h, PATH_LONG), NODE_FILE,
							  .ephemeral = true, .handle = {1}}})
		.instance;
}

void acquire(struct host *h, struct session_id s, uint64_t instance, uint64_t handle,
	     enum lock_mode mode)
{
	host_put(h, (struct entry){.kind = ENTRY_ACQUIRE,
				   .session = s,
				   .acquire = {instance,
					       {handle},
					       mode,
					       .lock_delay_ns = NS_PER_S,
					       .wait_ns = 3600 * NS_PER_S,
					       .owner = filler(CELL_TEXT_MAX_BYTES)}});
}

/* A session has four handles, so that a few such crowds fit into a cell. */
static struct session_id add_crowd(struct host *h, uint64_t instance, uint32_t count,
				   enum lock_mode mode)
{
	struct session_id s = {0}, middle = {0};

	for (uint32_t i = 0; i < count; i++) {
		if (i % 4 == 0)
			s = new_session(h);
		if (i == count / 2)
			middle = s;
		if (mode != LOCK_FREE)
			acquire(h, s, instance, i % 4 + 1, mode);
		else
			host_put(h, (struct entry){.kind = ENTRY_KEEP,
						   .session = s,
						   .keep = {instance, {i % 4 + 1}}});
	}
	return middle;
}

struct session_id add_keepers(struct host *h, uint64_t instance, uint32_t count)
{
	return add_crowd(h, instance, count, LOCK_FREE);
}

struct session_id add_parties(struct host *h, uint64_t instance, uint32_t count,
			      enum lock_mode mode)
{
	return add_crowd(h, instance, count, mode);
}

/* ---- rights ---------------------------------------------------------------------------------- */

static void add_line(struct buffer *b, const char *before, struct bytes text, const char *after)
{
	CHECK(buffer_append(b, bytes_of_text(before)) && buffer_append(b, text) &&
	      buffer_append(b, bytes_of_text(after)));
}

static struct bytes acl_name(uint32_t number)
{
	return bytes_of_text(mem_format("%0*u", ACL_NAME_BYTES, number));
}

static void write_acl(struct host *h, struct bytes name, struct bytes contents)
{
	create(h, bytes_of_text(mem_format("/acl/%.*s", (int)name.size, name.data)), NODE_FILE,
	       contents);
}

/* Begins an ACL that includes all groups. */
static struct buffer with_groups(void)
{
	struct buffer b;

	buffer_init(&b, ACCESS_FILE_MAX_BYTES);
	for (uint32_t i = 0; i < GROUPS; i++)
		add_line(&b, "@", acl_name(i), "\r");
	return b;
}

static void fill_with_names(struct buffer *b)
{
	for (uint32_t i = 0; b->size + 4 <= ACCESS_FILE_MAX_BYTES; i++) {
		const uint8_t name[] = {(uint8_t)('A' + i % 32), (uint8_t)('A' + i / 32 % 32),
					(uint8_t)('A' + i / 1024)};

		add_line(b, "", (struct bytes){name, sizeof(name)}, "\r");
	}
}

struct bytes densest_acl(void)
{
	struct buffer b;

	buffer_init(&b, ACCESS_FILE_MAX_BYTES);
	fill_with_names(&b);
	return buffer_view(&b);
}

void add_costly_acls(struct host *h)
{
	struct buffer group = with_groups(), role = with_groups();

	for (size_t size = 1; size <= CELL_TEXT_MAX_BYTES; size++)
		add_line(&group, "", filler(size), "*\r");
	fill_with_names(&group);
	create(h, bytes_of_text("/acl"), NODE_DIRECTORY, BYTES_NONE);
	for (uint32_t i = 0; i < GROUPS; i++)
		write_acl(h, acl_name(i), buffer_view(&group));
	write_acl(h, bytes_of_text("clients"), client_name());
	write_acl(h, bytes_of_text("operators"), operator_name());
	add_line(&role, "@", bytes_of_text("operators"), "\r");
	for (enum role r = ROLE_LOOK; r <= ROLE_ADMINISTER; r++)
		write_acl(h, bytes_of_text(role_name(r)), buffer_view(&role));
}

void protect(struct host *h, uint64_t instance, bool admits_client)
{
	static uint32_t count = GROUPS;
	const struct bytes names[] = {acl_name(count), acl_name(count + 1), acl_name(count + 2)};
	struct buffer b = with_groups();

	count += 3;
	add_line(&b, "@", bytes_of_text(admits_client ? "clients" : "operators"), "\r");
	for (int i = 0; i < CELL_ACL_NAMES; i++)
		write_acl(h, names[i], buffer_view(&b));
	buffer_release(&b);
	host_put(h,
		 (struct entry){.kind = ENTRY_NODE_SET_ACL,
				.node_set_acl = {instance, .acl = {names[0], names[1], names[2]}}});
}
