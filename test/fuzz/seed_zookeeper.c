/* The first inputs of zookeeper_fuzz.c: a request of each kind, its answer, and an event. */
#include "seed.h"

#include "zookeeper/protocol/records/records.h"

/* One letter for each field: a path, a text, an ACL, a number, a zxid, a flag, a list of paths, and
 * the header of a part, with its opcode as a letter from "A" for 1, or "." for the end. */
static const struct {
	const char *name;
	int8_t opcode;
	const char *fields;
} requests[] = {
	{"create", ZK_CREATE, "ptan"},
	{"create2", ZK_CREATE_2, "ptan"},
	{"delete", ZK_DELETE, "pn"},
	{"exists", ZK_EXISTS, "pf"},
	{"get", ZK_GET_DATA, "pf"},
	{"set", ZK_SET_DATA, "ptn"},
	{"get_acl", ZK_GET_ACL, "p"},
	{"set_acl", ZK_SET_ACL, "pan"},
	{"children", ZK_GET_CHILDREN_2, "pf"},
	{"sync", ZK_SYNC, "p"},
	{"multi", ZK_MULTI, "AptanEptnMpnBpn."},
	{"multi_read", ZK_MULTI_READ, "DpfHpf."},
	{"remove_watches", ZK_REMOVE_WATCHES, "pn"},
	{"auth", ZK_AUTH, "ntt"},
	{"set_watches", ZK_SET_WATCHES_2, "zlllll"},
	{"ephemerals", ZK_GET_EPHEMERALS, "p"},
	{"count", ZK_COUNT_ALL, "p"},
	{"add_watch", ZK_ADD_WATCH, "pn"},
	{"who_am_i", ZK_WHO_AM_I, ""},
	{"close", ZK_CLOSE, ""},
};

static void field_write(struct zk_writer *w, char field)
{
	if (field == 'l' || field == 'n')
		zk_write_int(w, 1);
	if (field == 'l' || field == 'p')
		zk_write_text(w, bytes_of_text("/a/b"));
	else if (field == 't')
		zk_write_text(w, bytes_of_text("digest"));
	else if (field == 'a')
		zk_write_acl(w,
			     bytes_of_text("\x1f\x0bip:10.0.0.1\x01\x0a"
					   "digest:a:b\x02\x05"
					   "auth:"),
			     false);
	else if (field == 'z')
		zk_write_long(w, 5);
	else if (field == 'f')
		zk_write_bool(w, true);
	else if (field == '.')
		zk_write_parts_end(w);
	else if (field != 'n')
		zk_write_part(w, field - 'A' + 1, ZK_OK);
}

static void request_append(struct buffer *b, int8_t opcode, const char *fields)
{
	struct buffer record;

	buffer_init(&record, SEED_MAX_BYTES);
	for (const char *field = fields; *field != '\0'; field++)
		field_write(&(struct zk_writer){&record, false}, *field);
	seed_append(b, (struct bytes){(const uint8_t[]){0, 0, (uint8_t)opcode}, 3});
	seed_run(b, buffer_view(&record));
	buffer_release(&record);
}

void seed_zookeeper(void)
{
	/* An answer, the deletion of /a/b, a new connection, and a word on it. */
	static const uint8_t after[] = {0,  5, 0, 0, 0, 0,   8,   2,   2,  1,
					11, 1, 9, 4, 0, 's', 't', 'a', 't'};
	struct buffer b;

	buffer_init(&b, SEED_MAX_BYTES);
	for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
		buffer_clear(&b);
		request_append(&b, ZK_AUTH, "ntt");
		request_append(&b, requests[i].opcode, requests[i].fields);
		request_append(&b, requests[i].opcode, requests[i].fields);
		seed_append(&b, (struct bytes){after, sizeof(after)});
		seed_write("zookeeper", requests[i].name, buffer_view(&b));
	}
	buffer_release(&b);
}
