/* A client's connection: the frames that come, the bytes that go, and its end. */
#include "zookeeper/protocol/zookeeper_internal.h"

#include <string.h>

/* A connection is not read while this much waits in it. */
#define WAITING_MAX 1024
#define WAITING_MAX_BYTES ((size_t)4 << 20)
/* A larger buffer is freed when it is empty, since most clients are idle. */
#define KEPT_BYTES 2048

/* ---- lists ---------------------------------------------------------------------------------- */

void zk_list_add(struct zookeeper_client *c, enum zk_list list)
{
	struct zk_link *link = &c->links[list];

	if (link->prev != NULL || (c->end != ZOOKEEPER_END_NONE && list != ZK_READY))
		return;
	link->client = c;
	DL_APPEND(c->z->lists[list], link);
	c->z->list_counts[list]++;
}

void zk_list_remove(struct zookeeper_client *c, enum zk_list list)
{
	struct zk_link *link = &c->links[list];

	if (link->prev == NULL)
		return;
	DL_DELETE(c->z->lists[list], link);
	link->prev = NULL;
	c->z->list_counts[list]--;
}

struct zookeeper_client *zk_list_first(const struct zookeeper *z, enum zk_list list)
{
	return z->lists[list] != NULL ? z->lists[list]->client : NULL;
}

void *zookeeper_next_ready(struct zookeeper *z)
{
	struct zookeeper_client *c = zk_list_first(z, ZK_READY);

	if (c == NULL)
		return NULL;
	zk_list_remove(c, ZK_READY);
	return c->context;
}

/* ---- beginning and end ---------------------------------------------------------------------- */

struct zookeeper_client *zookeeper_client_new(struct zookeeper *z, int64_t now_ns,
					      struct bytes address, uint16_t port,
					      struct bytes subject, void *context)
{
	struct zookeeper_client *c = mem_zalloc(sizeof(*c));

	z->now_ns = now_ns;
	z->figures->connections++;
	c->z = z;
	c->context = context;
	c->address = bytes_to_text(address);
	c->port = port;
	c->asked_ns = c->renewed_ns = ZK_LONG_AGO_NS;
	c->waits_ns = TIME_NEVER;
	buffer_init(&c->identities, ZNODE_IDENTITIES_MAX_BYTES);
	buffer_init(&c->in, 4 + (size_t)z->config.frame_max_bytes);
	buffer_init(&c->out, 2 * ZOOKEEPER_UNSENT_MAX_BYTES);
	zk_list_add(c, ZK_ALL);
	c->timer.owner = c;
	timers_set(&z->timers, &c->timer, now_ns + ZOOKEEPER_FIRST_FRAME_NS);
	if (!zk_rights_add(&c->identities, 0, bytes_of_text("ip"), address) ||
	    (subject.size > 0 && !zk_rights_add(&c->identities, 0, bytes_of_text("x509"), subject)))
		zk_client_end(c, ZOOKEEPER_END_AUTH,
			      bytes_of_text(
				      "the subject of its certificate has more than 250 bytes"));
	return c;
}

void zk_client_end(struct zookeeper_client *c, enum zookeeper_end end, struct bytes why)
{
	if (c->end != ZOOKEEPER_END_NONE)
		return;
	c->end = end;
	c->why = why.size > 0 ? bytes_to_text(why) : NULL;
	c->z->figures->ends[end]++;
	timers_cancel(&c->z->timers, &c->timer);
	zk_list_remove(c, ZK_AWAKE);
	zk_turn_leave(c);
	zk_batch_leave(c);
	zk_list_remove(c, ZK_DUE);
	zk_list_remove(c, ZK_DUMPING);
	zk_list_add(c, ZK_READY);
	zk_client_count(c);
}

void zookeeper_client_free(struct zookeeper_client *c)
{
	struct zookeeper *z = c->z;

	zk_client_end(c, ZOOKEEPER_END_GONE, BYTES_NONE);
	zk_snapshot_leave(c);
	zk_requests_drop(c);
	zk_watches_drop(c);
	zk_admission_leave(c);
	zk_renewal_leave(c);
	zk_presence_leave(c);
	zk_list_remove(c, ZK_READY);
	zk_list_remove(c, ZK_ALL);
	z->figures->connections--;
	buffer_release(&c->identities);
	buffer_release(&c->in);
	buffer_release(&c->out);
	free(c->address);
	free(c->why);
	free(c);
}

/* The timer is not moved at each renewal: it only says when to look again. */
void zk_client_due(struct zookeeper_client *c)
{
	const int64_t now_ns = c->z->now_ns;
	const int64_t overdue_ns = zk_renewal_overdue_ns(c);
	const int64_t silent_ns = time_earlier(c->heard_ns + c->timeout_ns, overdue_ns);
	const int64_t unread_ns = c->out.size > 0 ? c->moved_ns + c->timeout_ns : TIME_NEVER;

	if (c->renewed_ns == ZK_LONG_AGO_NS)
		zk_client_end(c, ZOOKEEPER_END_SILENT,
			      bytes_of_text(c->has_begun ? "no master gave it a session in time"
							 : "it did not begin a session"));
	else if (now_ns >= silent_ns ? zk_client_is_behind(c) : now_ns >= unread_ns)
		zk_client_end(c, ZOOKEEPER_END_UNREAD,
			      bytes_of_text("it does not read its answers"));
	else if (now_ns >= silent_ns)
		zk_client_end(c, ZOOKEEPER_END_SILENT,
			      bytes_of_text(c->waits_ns != TIME_NEVER
						    ? "no master renewed its session in time"
						    : "it was silent for its whole timeout"));
	else
		timers_set(&c->z->timers, &c->timer, time_earlier(silent_ns, unread_ns));
}

enum zookeeper_end zookeeper_client_end(const struct zookeeper_client *c)
{
	return c->end;
}

uint64_t zookeeper_client_guest(const struct zookeeper_client *c)
{
	return c->guest.guest;
}

const char *zookeeper_client_why(const struct zookeeper_client *c)
{
	return c->why;
}

/* ---- input ---------------------------------------------------------------------------------- */

bool zookeeper_client_wants_bytes(const struct zookeeper_client *c)
{
	/* One request can fill the whole allowance, and take longer than the client's timeout. The
	 * oldest one therefore does not count, so that the pings behind it are still read. */
	const size_t oldest_bytes = c->requests != NULL ? c->requests->held_bytes : 0;

	return c->end == ZOOKEEPER_END_NONE && !c->has_word && c->request_count < WAITING_MAX &&
	       c->request_bytes - oldest_bytes < WAITING_MAX_BYTES;
}

/* Returns the size of the frame with its length, as far as its beginning tells. Returns 0 if the
 * client has ended for that. */
static size_t frame_bytes(struct zookeeper_client *c, struct bytes beginning)
{
	struct zk_reader r = {beginning, false};
	const int32_t length = zk_read_int(&r);

	if (r.failed)
		return 4;
	if (!c->has_begun && zk_word_answer(c, beginning.data))
		return 0;
	if (length >= 8 && (uint32_t)length <= (c->has_begun ? c->z->config.frame_max_bytes : 1024))
		return 4 + (size_t)length;
	if (c->has_begun && length >= 8)
		zk_limit_of_frame(c, r.rest);
	zk_client_end(
		c, ZOOKEEPER_END_MALFORMED,
		bytes_of_text(
			c->has_begun
				? "it sent a frame beyond max-frame-bytes, or one without a header"
				: "it does not speak ZooKeeper's protocol; does it expect TLS?"));
	return 0;
}

/* Takes bytes up to the end of a frame, and returns how many. */
static size_t frame_take(struct zookeeper_client *c, struct bytes b)
{
	size_t size = frame_bytes(c, c->in.size > 0 ? buffer_view(&c->in) : b), taken;

	if (size == 0)
		return b.size;
	if (c->in.size == 0 && size > 4 && size <= b.size) {
		zk_request_arrived(c, (struct bytes){b.data + 4, size - 4});
		return size;
	}
	taken = size - c->in.size < b.size ? size - c->in.size : b.size;
	CHECK(buffer_append(&c->in, (struct bytes){b.data, taken}));
	if (size == 4 && c->in.size == 4)
		(void)frame_bytes(c, buffer_view(&c->in));
	if (size > 4 && c->in.size == size) {
		zk_request_arrived(c, (struct bytes){c->in.data + 4, size - 4});
		buffer_release(&c->in);
	}
	return taken;
}

void zookeeper_client_received(struct zookeeper_client *c, int64_t now_ns, struct bytes b)
{
	c->z->now_ns = now_ns;
	if (b.size > 0)
		zk_renewal_heard(c);
	while (b.size > 0 && !c->has_word && c->end == ZOOKEEPER_END_NONE) {
		const size_t taken = frame_take(c, b);

		b = (struct bytes){b.data + taken, b.size - taken};
	}
	zk_client_count(c);
	if (!zookeeper_client_wants_bytes(c))
		zk_list_add(c, ZK_READY);
}

/* ---- output --------------------------------------------------------------------------------- */

struct zk_frame zk_frame_begin(struct zookeeper_client *c)
{
	struct zk_frame f = {{&c->out, .failed = c->end != ZOOKEEPER_END_NONE}, 0};

	if (c->out.size == 0)
		c->moved_ns = c->z->now_ns;
	f.place = zk_write_later(&f.w);
	return f;
}

bool zk_frame_end(struct zookeeper_client *c, struct zk_frame *f)
{
	if (f->w.failed || c->out.size - c->sent_bytes > ZOOKEEPER_UNSENT_MAX_BYTES) {
		c->out.size = f->place;
		zk_client_end(c, ZOOKEEPER_END_UNREAD,
			      bytes_of_text("it has not read 32 MiB of answers and events"));
		return true;
	}
	zk_write_length(&f->w, f->place);
	c->frames_sent++;
	c->z->figures->frames_sent++;
	zk_client_count(c);
	zk_list_add(c, ZK_READY);
	return true;
}

struct zk_frame zk_answer_begin(struct zookeeper_client *c, const struct zk_request *q,
				enum zk_error error)
{
	const uint64_t zxid = zk_snapshot_is_paging(c->reader) ? c->reader->zxid : c->z->zxid;
	struct zk_frame f = zk_frame_begin(c);

	zk_write_int(&f.w, q->xid);
	/* A client that reconnects authenticates before it sets its watches again. Until then it
	 * must not learn a later zxid, since it has missed events. */
	zk_write_long(&f.w, q->opcode == ZK_AUTH || q->opcode == ZK_SASL ? 0 : (int64_t)zxid);
	zk_write_int(&f.w, error);
	return f;
}

bool zk_answer(struct zookeeper_client *c, const struct zk_request *q, enum zk_error error)
{
	struct zk_frame f = zk_answer_begin(c, q, error);

	return zk_frame_end(c, &f);
}

bool zk_client_is_behind(const struct zookeeper_client *c)
{
	return c->out.size - c->sent_bytes >= WAITING_MAX_BYTES;
}

struct bytes zookeeper_client_unsent(struct zookeeper_client *c, int64_t now_ns)
{
	c->z->now_ns = now_ns;
	/* Any bytes make the client trust its session for another 2/3 of its timeout (G8). */
	if (c->out.size == 0 ||
	    (c->guest.guest != 0 && c->end != ZOOKEEPER_END_CLOSED && !zk_renewal_covers(c)))
		return BYTES_NONE;
	return (struct bytes){c->out.data + c->sent_bytes, c->out.size - c->sent_bytes};
}

void zookeeper_client_sent(struct zookeeper_client *c, size_t size)
{
	const bool was_behind = zk_client_is_behind(c);

	CHECK(size <= c->out.size - c->sent_bytes);
	if (size == 0)
		return;
	c->sent_bytes += size;
	c->moved_ns = c->z->now_ns;
	if (c->sent_bytes >= c->out.size - c->sent_bytes) {
		c->out.size -= c->sent_bytes;
		memmove(c->out.data, c->out.data + c->sent_bytes, c->out.size);
		c->sent_bytes = 0;
	}
	if (c->out.size == 0 && c->out.capacity > KEPT_BYTES)
		buffer_release(&c->out);
	zk_client_count(c);
	if (was_behind)
		zk_list_add(c, ZK_AWAKE);
	/* Its pings are not read now, but it shows by reading that it is there. */
	if (was_behind && !zookeeper_client_wants_bytes(c))
		zk_renewal_heard(c);
}
