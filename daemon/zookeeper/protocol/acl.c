/* Turns ZooKeeper's ACLs into the rights of base/znode.h, and back. */
#include "zookeeper/protocol/records.h"

#include <string.h>

#define ENTRY_LEAST_BYTES 12
#define WHO_MAX_BYTES 255

static bool is(struct bytes b, const char *text)
{
	return bytes_equal(b, bytes_of_text(text));
}

void zk_split(struct bytes text, struct bytes *ret_before, struct bytes *ret_after)
{
	const uint8_t *colon = text.size > 0 ? memchr(text.data, ':', text.size) : NULL;
	const size_t size = colon != NULL ? (size_t)(colon - text.data) : text.size;

	*ret_after = colon != NULL ? (struct bytes){colon + 1, text.size - size - 1} : BYTES_NONE;
	*ret_before = (struct bytes){text.data, size};
}

/* A digest is a user and a hash. ZooKeeper ignores colons at its end. */
static bool is_digest(struct bytes id)
{
	struct bytes user, hash;

	while (id.size > 0 && id.data[id.size - 1] == ':')
		id.size--;
	zk_split(id, &user, &hash);
	return hash.size > 0 && memchr(hash.data, ':', hash.size) == NULL;
}

/* Whether the text is one address of IPv4, in the one form that an identity has. */
static bool is_address(struct bytes id)
{
	size_t at = 0;

	for (int part = 0; part < 4; part++) {
		const size_t start = at;
		unsigned value = 0;

		while (at < id.size && at < start + 3 && id.data[at] >= '0' && id.data[at] <= '9')
			value = 10 * value + (unsigned)(id.data[at++] - '0');
		if (at == start || value > 255 || (id.data[start] == '0' && at > start + 1))
			return false;
		if (part < 3 && (at == id.size || id.data[at++] != '.'))
			return false;
	}
	return at == id.size;
}

static bool can_be_judged(struct bytes scheme, struct bytes id)
{
	return (is(scheme, "world") && is(id, "anyone")) ||
	       (is(scheme, "digest") && is_digest(id)) || (is(scheme, "ip") && is_address(id)) ||
	       (is(scheme, "x509") && id.size > 0);
}

bool zk_rights_add(struct buffer *list, uint8_t bits, struct bytes scheme, struct bytes id)
{
	const size_t who_bytes = scheme.size + 1 + id.size;
	uint8_t entry[2 + WHO_MAX_BYTES] = {bits, (uint8_t)who_bytes};
	struct bytes rest = buffer_view(list), who;
	uint8_t other_bits;

	if (who_bytes > WHO_MAX_BYTES)
		return false;
	memcpy(entry + 2, scheme.data, scheme.size);
	entry[2 + scheme.size] = ':';
	if (id.size > 0)
		memcpy(entry + 3 + scheme.size, id.data, id.size);
	while (znode_rights_next(&rest, &other_bits, &who)) {
		if (other_bits == bits && bytes_equal(who, (struct bytes){entry + 2, who_bytes}))
			return true;
	}
	return list->size + 2 + who_bytes <= ZNODE_RIGHTS_MAX_BYTES &&
	       buffer_append(list, (struct bytes){entry, 2 + who_bytes});
}

/* Gives the bits to each identity that the client has proved. An address proves nothing. */
static enum zk_error add_proved(struct buffer *rights, uint8_t bits, struct bytes identities)
{
	enum zk_error error = ZK_INVALID_ACL;
	struct bytes who, scheme, id;
	uint8_t unused;

	while (znode_rights_next(&identities, &unused, &who)) {
		zk_split(who, &scheme, &id);
		if (!is(scheme, "digest") && !is(scheme, "x509"))
			continue;
		if (!zk_rights_add(rights, bits, scheme, id))
			return ZK_BAD_ARGUMENTS;
		error = ZK_OK;
	}
	return error;
}

static bool is_open(struct bytes rights)
{
	struct bytes who;
	uint8_t bits;

	return znode_rights_next(&rights, &bits, &who) && rights.size == 0 &&
	       bits == ZNODE_MAY_ALL && is(who, ZNODE_ANYONE);
}

enum zk_error zk_read_acl(struct zk_reader *r, struct bytes identities, struct buffer *ret_rights)
{
	const uint32_t count = zk_read_count(r, ENTRY_LEAST_BYTES);
	enum zk_error error = count > 0 ? ZK_OK : ZK_INVALID_ACL;
	/* The permissions that `auth` has had. A frame has room for 65,000 repetitions. */
	uint32_t proved = 0;

	buffer_clear(ret_rights);
	for (uint32_t i = 0; i < count && !r->failed; i++) {
		const uint8_t bits = (uint8_t)(zk_read_int(r) & ZNODE_MAY_ALL);
		const struct bytes scheme = zk_read_text(r);
		const struct bytes id = zk_read_text(r);

		if (error != ZK_OK)
			continue;
		if (is(scheme, "auth")) {
			if ((proved >> bits & 1) == 0)
				error = add_proved(ret_rights, bits, identities);
			proved |= UINT32_C(1) << bits;
		} else if (!can_be_judged(scheme, id)) {
			error = ZK_INVALID_ACL;
		} else if (!zk_rights_add(ret_rights, bits, scheme, id)) {
			error = ZK_BAD_ARGUMENTS;
		}
	}
	if (error != ZK_OK || is_open(buffer_view(ret_rights)))
		buffer_clear(ret_rights);
	return r->failed ? ZK_MARSHALLING : error;
}

static void write_entry(struct zk_writer *w, uint8_t bits, struct bytes who, bool hidden)
{
	struct bytes scheme, id, user, hash;

	zk_split(who, &scheme, &id);
	zk_write_int(w, bits);
	zk_write_text(w, scheme);
	if (!hidden || !is(scheme, "digest")) {
		zk_write_text(w, id);
		return;
	}
	zk_split(id, &user, &hash);
	zk_write_int(w, (int32_t)user.size + 2);
	zk_write_bytes(w, user);
	zk_write_bytes(w, bytes_of_text(":x"));
}

void zk_write_acl(struct zk_writer *w, struct bytes rights, bool hidden)
{
	const size_t place = zk_write_later(w);
	int32_t count = 0;
	struct bytes who;
	uint8_t bits;

	for (; znode_rights_next(&rights, &bits, &who); count++)
		write_entry(w, bits, who, hidden);
	if (count == 0)
		write_entry(w, ZNODE_MAY_ALL, bytes_of_text(ZNODE_ANYONE), hidden);
	zk_write_at(w, place, count > 0 ? count : 1);
}
