/* The first input of import_fuzz.c: both passes over a source with "/" and "/a". */
#include "seed.h"

#include "zookeeper/protocol/records/records.h"

static void answer(struct buffer *all, enum zk_opcode opcode, uint32_t child_count)
{
	const struct znode_view v = {.instance = 2 - child_count, .child_count = child_count};
	struct buffer one;
	struct zk_writer w = {.to = &one};

	buffer_init(&one, SEED_MAX_BYTES);
	zk_write_long(&w, 7);
	zk_write_int(&w, ZK_OK);
	if (opcode == ZK_GET_ACL)
		zk_write_acl(&w, bytes_of_text("\037\012digest:u:h\001\013ip:10.0.0.1"), false);
	if (opcode == ZK_GET_DATA)
		zk_write_text(&w, bytes_of_text("contents"));
	if (opcode == ZK_GET_CHILDREN_2) {
		zk_write_int(&w, 2);
		zk_write_text(&w, bytes_of_text("a"));
		zk_write_text(&w, bytes_of_text("zookeeper"));
	}
	zk_write_stat(&w, &v);
	seed_number(all, 0, 1);
	seed_run(all, buffer_view(&one));
	buffer_release(&one);
}

void seed_import(void)
{
	struct buffer all;

	buffer_init(&all, SEED_MAX_BYTES);
	answer(&all, ZK_GET_ACL, 2);
	answer(&all, ZK_GET_CHILDREN_2, 2);
	answer(&all, ZK_GET_DATA, 2);
	answer(&all, ZK_GET_ACL, 0);
	answer(&all, ZK_GET_DATA, 0);
	answer(&all, ZK_EXISTS, 0);
	answer(&all, ZK_EXISTS, 2);
	seed_write("import", "two-nodes", buffer_view(&all));
	buffer_release(&all);
}
