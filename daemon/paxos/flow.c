#include "paxos/flow.h"

#include "paxos/paxos.h"

#include <string.h>

#define WINDOW_FIRST_BYTES ((size_t)256 << 10)
#define WINDOW_KEPT_NS (2 * NS_PER_S)
#define CONTROL_MAX_BYTES ((size_t)64 << 10)
/* 10 Mbit/s, shared by four followers. */
#define SLOWEST_NS_PER_BYTE 3200
/* 100 Mbit/s. */
#define RECOVERY_NS_PER_BYTE 80
#define BACKOFF_MAX 3u

int64_t flow_transfer_ns(size_t size_bytes)
{
	return (int64_t)size_bytes * SLOWEST_NS_PER_BYTE;
}

size_t flow_window_bytes(const struct flow *f)
{
	return f->window_bytes != 0 ? f->window_bytes : WINDOW_FIRST_BYTES;
}

static void window_set(struct flow *f, size_t size_bytes)
{
	if (size_bytes > FLOW_WINDOW_MAX_BYTES)
		size_bytes = FLOW_WINDOW_MAX_BYTES;
	f->window_bytes = size_bytes < FLOW_WINDOW_MIN_BYTES ? FLOW_WINDOW_MIN_BYTES : size_bytes;
}

void flow_start(struct flow *f, int64_t now_ns, size_t recovered_bytes, int64_t write_ns)
{
	const size_t most_bytes = (size_t)time_earlier(write_ns / RECOVERY_NS_PER_BYTE,
						       FLOW_WINDOW_MAX_BYTES);
	const size_t size_bytes = recovered_bytes < most_bytes ? recovered_bytes : most_bytes;

	*f = (struct flow){.moved_ns = now_ns};
	if (size_bytes > WINDOW_FIRST_BYTES)
		window_set(f, size_bytes);
}

static size_t control_limit_bytes(const struct flow *f, int64_t round_trip_ns)
{
	const size_t share_bytes = flow_window_bytes(f) / 4;

	if (round_trip_ns >= PAXOS_DISTANT_NS)
		return PAXOS_BULK_BYTES;
	return share_bytes < CONTROL_MAX_BYTES ? share_bytes : CONTROL_MAX_BYTES;
}

enum flow_route flow_route(const struct flow *f, int64_t round_trip_ns, size_t size_bytes,
			   uint32_t commands)
{
	if (size_bytes <= FLOW_PACKET_BYTES * (commands > 0 ? commands : 1) &&
	    f->control_bytes[0] + f->control_bytes[1] + size_bytes <=
		    control_limit_bytes(f, round_trip_ns))
		return FLOW_CONTROL;
	if (f->count == 0 || f->bulk_bytes + size_bytes <= flow_window_bytes(f))
		return FLOW_BULK;
	return FLOW_FULL;
}

/* Small accepts that leave together are one transfer, and so are all that exceed the table. */
static struct flow_transfer *transfer_open(struct flow *f, int64_t now_ns, struct slot slot)
{
	struct flow_transfer *next = &f->transfers[f->count];

	if (f->count == 0)
		f->moved_ns = now_ns;
	else if (f->count == FLOW_TRANSFERS_MAX ||
		 (next[-1].sent_ns == now_ns && next[-1].size_bytes < PAXOS_BULK_BYTES))
		return next - 1;
	f->count++;
	*next = (struct flow_transfer){.lowest = slot, .highest = slot};
	return next;
}

void flow_sent(struct flow *f, int64_t now_ns, enum flow_route route, struct slot slot,
	       size_t size_bytes)
{
	if (route == FLOW_CONTROL) {
		const bool is_newer = f->control_bytes[0] > 0 && f->control_ns[0] != now_ns;

		f->control_bytes[is_newer] += size_bytes;
		f->control_ns[is_newer] = now_ns;
		return;
	}

	/* After a pause the bandwidth is unknown again. */
	if (f->count == 0 && now_ns - f->moved_ns > WINDOW_KEPT_NS &&
	    f->window_bytes > WINDOW_FIRST_BYTES)
		f->window_bytes = WINDOW_FIRST_BYTES;

	struct flow_transfer *t = transfer_open(f, now_ns, slot);
	if (slot.n < t->lowest.n)
		t->lowest = slot;
	if (slot.n > t->highest.n)
		t->highest = slot;
	t->last = slot;
	t->sent_ns = now_ns;
	t->size_bytes += size_bytes;
	f->bulk_bytes += size_bytes;
}

void flow_answered(struct flow *f, int64_t sent_ns)
{
	while (f->control_bytes[0] > 0 && f->control_ns[0] <= sent_ns) {
		f->control_bytes[0] = f->control_bytes[1];
		f->control_ns[0] = f->control_ns[1];
		f->control_bytes[1] = 0;
	}
}

static int64_t timeout_ns(const struct flow *f, const struct flow_path *path)
{
	return ((2 * path->queue_ns + flow_transfer_ns(f->transfers[0].size_bytes)) << f->backoff) +
	       PAXOS_BULK_ROUND_TRIPS * path->round_trip_ns + 2 * path->write_ns;
}

/* Halves the window once for all transfers that were in the same queue. */
static void window_adapt(struct flow *f, const struct flow_path *path, int64_t now_ns,
			 const struct flow_transfer *t)
{
	const int64_t queued_ns = now_ns - t->sent_ns - 2 * (path->round_trip_ns + path->write_ns);

	if (queued_ns > path->queue_ns && t->sent_ns >= f->shrunk_ns) {
		window_set(f, flow_window_bytes(f) / 2);
		f->shrunk_ns = now_ns;
	} else if (queued_ns < path->queue_ns / 2 && 3 * f->bulk_bytes >= flow_window_bytes(f)) {
		window_set(f, flow_window_bytes(f) + t->size_bytes);
	}
}

void flow_accepted(struct flow *f, const struct flow_path *path, int64_t now_ns, struct slot slot,
		   int64_t sent_ns)
{
	uint32_t done = 0;

	while (done < f->count &&
	       (f->transfers[done].last.n != slot.n || f->transfers[done].sent_ns != sent_ns))
		done++;
	if (done == f->count)
		return;
	window_adapt(f, path, now_ns, &f->transfers[done++]);
	if (f->backoff > 0 && now_ns - f->moved_ns < timeout_ns(f, path) / 4)
		f->backoff--;
	for (uint32_t i = 0; i < done; i++)
		f->bulk_bytes -= f->transfers[i].size_bytes;
	f->count -= done;
	memmove(f->transfers, f->transfers + done, f->count * sizeof(f->transfers[0]));
	f->moved_ns = now_ns;
	f->is_suspect = false;
}

void flow_expire(struct flow *f, const struct flow_path *path, int64_t now_ns)
{
	if (f->count == 0 || now_ns - f->moved_ns < timeout_ns(f, path))
		return;
	f->count = 0;
	f->bulk_bytes = 0;
	f->is_suspect = true;
	f->backoff += f->backoff < BACKOFF_MAX;
	window_set(f, FLOW_WINDOW_MIN_BYTES);
}

bool flow_carries(const struct flow *f, struct slot slot)
{
	for (uint32_t i = 0; i < f->count; i++) {
		if (f->transfers[i].lowest.n <= slot.n && slot.n <= f->transfers[i].highest.n)
			return true;
	}
	return false;
}

struct slot flow_expected(const struct flow *f)
{
	struct slot lowest = {0};

	for (uint32_t i = 0; i < f->count && !f->is_suspect; i++) {
		if (lowest.n == 0 || f->transfers[i].lowest.n < lowest.n)
			lowest = f->transfers[i].lowest;
	}
	return lowest;
}
