/*
 * Output that gathers during one call into the master. Texts live in the output arena until
 * master_output_done().
 */
#include "master/master_internal.h"
#include "wire/path.h"
#include "wire/sequencer.h"

/* A client must keep its bookmark until a master has checked it. So answers that come before a
 * session is attached carry none. */
static bool takes_bookmark(const struct reply *r)
{
	if (r->kind == MESSAGE_KEEP_ALIVE || r->kind == MESSAGE_CREATE_SESSION)
		return r->error == ERROR_OK;
	return r->kind != MESSAGE_FIND_MASTER;
}

void reply_with(struct master *m, struct call_id call, bool needs_lease, const struct reply *r)
{
	audit_reply(m, r);
	if (call.n == 0)
		return;
	GROW(m->out.replies, m->out.reply_count, m->out.reply_capacity);
	m->out.replies[m->out.reply_count++] = (struct master_reply){call, needs_lease, *r};
	if (m->serving && takes_bookmark(r))
		m->out.replies[m->out.reply_count - 1].reply.bookmark = m->bookmark;
}

void reply_error(struct master *m, struct call_id call, enum message_kind kind, enum error error,
		 const char *message)
{
	struct reply r = {.kind = kind, .error = error};

	CHECK(error != ERROR_OK);
	if (message != NULL)
		r.message = bytes_of_text(message);
	if (error == ERROR_RESOURCE_EXHAUSTED)
		r.retry_after_ns = 100 * NS_PER_MS;
	/* "Not found" is a read too: it needs the lease, so that only a real master says it. */
	reply_with(m, call, m->serving, &r);
}

void push_to(struct master *m, struct stream_id stream, const struct reply *r)
{
	if (stream.n == 0)
		return;
	GROW(m->out.pushes, m->out.push_count, m->out.push_capacity);
	m->out.pushes[m->out.push_count++] = (struct master_push){
		.stream = stream, .is_early = r->kind == MESSAGE_WATCH, .reply = *r};
	m->out.pushes[m->out.push_count - 1].reply.bookmark = m->bookmark;
}

void output_proposal(struct master *m, const struct entry *e, uint32_t access_steps)
{
	GROW(m->out.proposals, m->out.proposal_count, m->out.proposal_capacity);
	m->out.proposals[m->out.proposal_count] = *e;
	batch_assign(m, &m->out.proposals[m->out.proposal_count++], access_steps);
}

bool output_is_full(const struct master *m)
{
	return m->out.arena.used_bytes > m->out.arena.max_bytes / 2;
}

void *output_alloc(struct master *m, size_t size)
{
	void *p = arena_alloc(&m->out.arena, size == 0 ? 1 : size);

	/* Replies are paged below this bound, and mass grants stop at half of it. */
	CHECK(p != NULL);
	return p;
}

struct bytes output_copy(struct master *m, struct bytes b)
{
	uint8_t *copy = output_alloc(m, b.size);

	if (b.size > 0)
		memcpy(copy, b.data, b.size);
	return (struct bytes){copy, b.size};
}

const char *output_text(struct master *m, const char *text)
{
	return memcpy(output_alloc(m, strlen(text) + 1), text, strlen(text) + 1);
}

void master_cell_id(const struct cell_meta *meta, uint8_t ret_id[WIRE_CELL_ID_BYTES])
{
	for (int i = 0; i < 8; i++) {
		ret_id[i] = (uint8_t)(meta->cell_id_high >> (56 - 8 * i));
		ret_id[8 + i] = (uint8_t)(meta->cell_id_low >> (56 - 8 * i));
	}
}

struct bytes output_cell_id(struct master *m)
{
	uint8_t *id = output_alloc(m, WIRE_CELL_ID_BYTES);

	master_cell_id(cell_meta(m->cell), id);
	return (struct bytes){id, WIRE_CELL_ID_BYTES};
}

struct bytes output_abbreviated(struct master *m, struct bytes text, size_t max_bytes)
{
	return text.size <= max_bytes ? text
				      : abbreviate(text, max_bytes, output_alloc(m, max_bytes));
}

struct bytes output_alias(struct master *m, struct bytes path, uint64_t instance)
{
	uint8_t text[CELL_PATH_MAX_BYTES];
	const struct bytes alias = path_alias(path, instance, text);

	return bytes_equal(alias, path) ? path : output_copy(m, alias);
}

struct bytes output_path(struct master *m, struct bytes inner)
{
	const struct bytes shown = output_abbreviated(m, inner, CELL_SHOWN_PATH_BYTES);
	struct bytes name = cell_meta(m->cell)->name;
	size_t tail = shown.size == 1 ? 0 : shown.size; /* the root is "/ls/<cell>" */
	uint8_t *p = output_alloc(m, 4 + name.size + tail);

	/* NOLINTNEXTLINE(bugprone-not-null-terminated-result): a path has its size beside it */
	memcpy(p, "/ls/", 4);
	memcpy(p + 4, name.data, name.size);
	if (tail > 0)
		memcpy(p + 4 + name.size, shown.data, tail);
	return (struct bytes){p, 4 + name.size + tail};
}

enum wire_lock_mode wire_mode(enum lock_mode mode)
{
	return mode == LOCK_EXCLUSIVE ? WIRE_LOCK_EXCLUSIVE
	       : mode == LOCK_SHARED  ? WIRE_LOCK_SHARED
				      : WIRE_LOCK_FREE;
}

struct wire_stat stat_of(const struct node *n)
{
	struct wire_stat s = {
		.kind = n->kind == NODE_FILE ? WIRE_NODE_FILE : WIRE_NODE_DIRECTORY,
		.znode = n->kind == NODE_ZNODE,
		.ephemeral = n->ephemeral,
		.instance = n->instance,
		.contents_generation = n->contents_generation,
		.acl_generation = n->acl_generation,
		.checksum = n->checksum,
		.size_bytes = (uint32_t)n->contents.size,
		.child_count = n->child_count,
		.created_unix_ms = n->created_unix_ms,
		.modified_unix_ms = n->modified_unix_ms,
	};

	for (int i = 0; i < CELL_ACL_NAMES; i++)
		s.acl[i] = node_acl(n)[i];
	if (n->lock != NULL) {
		s.lock_generation = node_lock(n).generation;
		s.lock_mode = wire_mode(n->lock->mode);
		s.holder_count = n->lock->holder_count;
		s.waiter_count = n->lock->waiter_count;
	}
	return s;
}

struct wire_grant grant_of(struct master *m, uint64_t instance, enum lock_mode mode,
			   struct grant grant, struct revision token, uint64_t generation)
{
	const struct node *n = cell_node(m->cell, instance);
	struct wire_grant g = {
		.present = true,
		.fencing_token = token.n,
		.mode = wire_mode(mode),
		.lock_generation = generation,
		.revision = grant.revision.n,
		.index = grant.index,
	};
	struct sequencer s = {
		.mode = g.mode,
		.instance = instance,
		.revision = grant.revision.n,
		.index = grant.index,
		.fencing_token = token.n,
		.lock_generation = generation,
	};
	struct buffer text;

	/* A repeat may be answered after its node was deleted. Then the sequencer is void, and its
	 * path unknown. */
	s.path = output_path(m, n != NULL ? n->path : bytes_of_text("/"));
	buffer_init(&text, WIRE_SEQUENCER_MAX_BYTES);
	CHECK(sequencer_format(&s, &text) == ERROR_OK);
	g.sequencer = output_copy(m, buffer_view(&text));
	buffer_release(&text);
	return g;
}

const struct master_output *master_output(struct master *m)
{
	m->out.view = (struct master_output){
		.reply_count = m->out.reply_count,
		.replies = m->out.replies,
		.push_count = m->out.push_count,
		.pushes = m->out.pushes,
		.proposal_count = m->out.proposal_count,
		.proposals = m->out.proposals,
		.audit_record_count = m->out.audit_record_count,
		.audit_records = m->out.audit_records,
	};
	return &m->out.view;
}

void master_output_done(struct master *m)
{
	m->out.reply_count = 0;
	m->out.push_count = 0;
	m->out.proposal_count = 0;
	m->out.audit_record_count = 0;
	if (m->out.arena.used_bytes > 0)
		arena_release(&m->out.arena);
}

void output_release(struct master *m)
{
	free(m->out.replies);
	free(m->out.pushes);
	free(m->out.proposals);
	free(m->out.audit_records);
	arena_release(&m->out.arena);
}

const struct bytes *output_servers(struct master *m)
{
	struct bytes *servers = output_alloc(m, m->config.server_count * sizeof(*servers));

	for (uint32_t i = 0; i < m->config.server_count; i++)
		servers[i] = output_copy(m, m->config.servers[i].address);
	return servers;
}
