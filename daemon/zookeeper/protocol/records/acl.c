/* Turns ZooKeeper's ACLs into the rights of znode/znode.h, and back. */
#include "zookeeper/protocol/records/records.h"

#include <ctype.h>
#include <string.h>

#include "znode/ip_range.h"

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

static size_t count_of(struct bytes text, char sign)
{
	size_t count = 0;

	for (size_t i = 0; i < text.size; i++)
		count += text.data[i] == (uint8_t)sign;
	return count;
}

/* ZooKeeper takes any name without an at sign, and otherwise NAME[/HOST]@REALM. */
static bool is_sasl_name(struct bytes id)
{
	const uint8_t *at = id.size > 0 ? memchr(id.data, '@', id.size) : NULL;

	return at == NULL || (count_of(id, '@') == 1 && count_of(id, '/') <= 1 &&
			      memchr(at, '/', id.size - (size_t)(at - id.data)) == NULL);
}

/* A subject is a list of TYPE=VALUE (RFC 2253). Separators in a value are escaped or quoted. */
static bool is_subject(struct bytes id)
{
	bool has_type = false, in_value = false, is_quoted = false;

	for (size_t i = 0; i < id.size; i++) {
		const uint8_t sign = id.data[i];

		if (in_value && sign == '\\') {
			if (++i == id.size)
				return false;
		} else if (in_value && sign == '"') {
			is_quoted = !is_quoted;
		} else if (in_value) {
			in_value = is_quoted || (sign != ',' && sign != ';' && sign != '+');
		} else if (sign == '=' && has_type) {
			in_value = true;
			has_type = false;
		} else if (isalnum(sign) || sign == '.') {
			has_type = true;
		} else if (sign != ' ') {
			return false;
		}
	}
	return in_value && !is_quoted;
}

static bool can_be_judged(struct bytes scheme, struct bytes id)
{
	return (is(scheme, "world") && is(id, "anyone")) ||
	       (is(scheme, "digest") && is_digest(id)) ||
	       (is(scheme, "sasl") && is_sasl_name(id)) ||
	       (is(scheme, "ip") && ip_range_parse(id, &(struct ip_range){0})) ||
	       (is(scheme, "x509") && is_subject(id));
}

struct zk_acl_needs zk_acl_needs(struct bytes rights)
{
	struct zk_acl_needs needs = {0};
	struct bytes who, scheme, id;
	uint8_t bits;

	while (znode_rights_next(&rights, &bits, &who)) {
		zk_split(who, &scheme, &id);
		needs.sasl |= is(scheme, "sasl");
		needs.ranges |= is(scheme, "ip") && count_of(id, '/') + count_of(id, ':') > 0;
	}
	return needs;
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
	return buffer_append(list, (struct bytes){entry, 2 + who_bytes});
}

/* Gives the bits to each identity that the client has proved. An address proves nothing. */
static enum zk_error add_proved(struct buffer *rights, uint8_t bits, struct bytes identities)
{
	enum zk_error error = ZK_INVALID_ACL;
	struct bytes who, scheme, id;
	uint8_t unused;

	while (znode_rights_next(&identities, &unused, &who)) {
		zk_split(who, &scheme, &id);
		if (!is(scheme, "digest") && !is(scheme, "x509") && !is(scheme, "sasl"))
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
