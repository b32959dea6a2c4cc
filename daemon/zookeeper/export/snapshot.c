/*
 * A snapshot has a header, the sessions, a table of numbered ACLs, the nodes with each parent
 * before its children, and an Adler-32 checksum. It is encoded like the client protocol. Newer
 * servers append a digest of the tree, but do not require one.
 */
#include "zookeeper/export/export.h"

#include <stdlib.h>

#include "base/check.h"
#include "zookeeper/protocol/records/records.h"

#define MAGIC 0x5a4b534e /* "ZKSN" */
#define FORMAT_VERSION 2
#define NO_DATABASE_ID (-1)
#define END_MARK "/" /* cannot be a node, because the root has the empty path */
#define RECORD_MAX_BYTES (2 * ZNODE_LARGE_CONTENTS_MAX_BYTES)
#define ADLER_MODULUS 65521
#define SYSTEM_NODES 3

struct output {
	FILE *file;
	struct zk_writer w; /* holds one record */
	uint32_t adler_low, adler_high;
	struct bytes *acls; /* sorted and distinct; an ACL's number is its position, from 1 */
	size_t acl_count;
};

static void record_flush(struct output *o)
{
	const struct bytes record = buffer_view(o->w.to);

	CHECK(!o->w.failed);
	for (size_t i = 0; i < record.size; i++) {
		o->adler_low = (o->adler_low + record.data[i]) % ADLER_MODULUS;
		o->adler_high = (o->adler_high + o->adler_low) % ADLER_MODULUS;
	}
	fwrite(record.data, 1, record.size, o->file);
	buffer_clear(o->w.to);
}

static int acl_compare(const void *a, const void *b)
{
	return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static void acls_write(struct output *o, const struct tree_node *const *nodes, size_t count)
{
	o->acls = mem_alloc(count * sizeof(*o->acls));
	for (size_t i = 0; i < count; i++)
		o->acls[i] = nodes[i]->rights;
	qsort(o->acls, count, sizeof(*o->acls), acl_compare);
	for (size_t i = 0; i < count; i++) {
		if (i == 0 || !bytes_equal(o->acls[i], o->acls[o->acl_count - 1]))
			o->acls[o->acl_count++] = o->acls[i];
	}
	zk_write_int(&o->w, (int32_t)o->acl_count);
	for (size_t i = 0; i < o->acl_count; i++) {
		zk_write_long(&o->w, (int64_t)i + 1);
		zk_write_acl(&o->w, o->acls[i], false);
		record_flush(o);
	}
}

static void node_write(struct output *o, const struct tree_node *n)
{
	const struct bytes *acl = bsearch(&n->rights, o->acls, o->acl_count, sizeof(*acl),
					  acl_compare);
	struct zk_writer *w = &o->w;

	CHECK(acl != NULL);
	zk_write_text(w, n->path.size > 1 ? n->path : bytes_of_text(""));
	zk_write_int(w, n->is_null ? -1 : (int32_t)n->contents.size);
	zk_write_bytes(w, n->contents);
	zk_write_long(w, acl - o->acls + 1);
	zk_write_long(w, (int64_t)n->created_zxid);
	zk_write_long(w, (int64_t)n->modified_zxid);
	zk_write_long(w, n->counters.created_unix_ms);
	zk_write_long(w, n->counters.modified_unix_ms);
	zk_write_int(w, (int32_t)n->counters.writes);
	/* Unlike the cversion that clients see, the stored one is the next sequence number. */
	zk_write_int(w, (int32_t)n->counters.children_made);
	zk_write_int(w, (int32_t)n->counters.rights_writes);
	zk_write_long(w, 0); /* The node has no ephemeral owner. */
	zk_write_long(w, (int64_t)n->children_zxid);
	record_flush(o);
}

void zk_snapshot_write(struct tree *t, FILE *to)
{
	/* The tree omits these, and a server that loads a snapshot does not create all of them. */
	const struct tree_node system[SYSTEM_NODES] = {
		{.path = bytes_of_text(TREE_SYSTEM_PATH)},
		{.path = bytes_of_text(TREE_SYSTEM_PATH "/quota")},
		{.path = bytes_of_text(TREE_SYSTEM_PATH "/config"),
		 .rights = bytes_of_text("\x01\x0c" ZNODE_ANYONE)},
	};
	const struct tree_node *const *copied = tree_nodes(t);
	const size_t copied_count = tree_figures(t)->nodes, count = copied_count + SYSTEM_NODES;
	const struct tree_node **nodes = mem_alloc(count * sizeof(struct tree_node *));
	struct buffer record;
	struct output o = {.file = to, .w.to = &record, .adler_low = 1};

	for (size_t i = 0; i < count; i++)
		nodes[i] = i < copied_count ? copied[i] : &system[i - copied_count];
	buffer_init(&record, RECORD_MAX_BYTES);
	zk_write_int(&o.w, MAGIC);
	zk_write_int(&o.w, FORMAT_VERSION);
	zk_write_long(&o.w, NO_DATABASE_ID);
	zk_write_int(&o.w, 0); /* There are no sessions. */
	acls_write(&o, nodes, count);
	for (size_t i = 0; i < count; i++)
		node_write(&o, nodes[i]);
	zk_write_text(&o.w, bytes_of_text(END_MARK));
	record_flush(&o);
	zk_write_long(&o.w, (int64_t)o.adler_high << 16 | o.adler_low);
	zk_write_text(&o.w, bytes_of_text(END_MARK));
	record_flush(&o);
	buffer_release(&record);
	free(o.acls);
	free(nodes);
}
