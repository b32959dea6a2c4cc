/*
 * net, the peers' side: frames arrive whole and in order, only between replicas of one cell that
 * mean each other, and a peer that comes back is found soon.
 */
#include "net_raw.h"

#include "cases.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define EXCHANGE "/chubby.internal.Peer/Exchange"
#define CELL_LOW 7

static struct net_config config_of(uint32_t replica, uint64_t cell_low, const char *listen_peer,
				   uint32_t other, const char *other_address)
{
	return (struct net_config){
		.self = {.protocol = CODEC_PROTOCOL,
			 .cell_id_high = 1,
			 .cell_id_low = cell_low,
			 .replica = {replica},
			 .incarnation = {replica, replica}},
		.listen_client = "127.0.0.1:0",
		.listen_peer = listen_peer,
		.peer_count = 1,
		.peers = {{{other}, other_address, {other, other}}},
	};
}

static struct net *open_net(const struct net_config *config)
{
	char *trouble = NULL;
	struct net *n = NULL;

	if (net_open(config, &n, &trouble) != ERROR_OK)
		fail_msg("net_open: %s", trouble);
	return n;
}

struct pair {
	struct net *a, *b;
	char address_a[32], address_b[32];
};

/* Two replicas must know each other's port before either listens. The socket stays bound until the
 * program exits, so that the kernel gives the port to nobody else while a replica is closed. It
 * does not listen, so connections are refused, and a replica can bind the same port. */
static void free_address(char address[32])
{
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	socklen_t size = sizeof(at);
	const int fd = socket(AF_INET, SOCK_STREAM, 0), yes = 1;

	assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes)), 0);
	assert_int_equal(bind(fd, (struct sockaddr *)&at, size), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
	snprintf(address, 32, "127.0.0.1:%d", ntohs(at.sin_port));
}

static void open_a(struct pair *p)
{
	const struct net_config config = config_of(1, CELL_LOW, p->address_a, 2, p->address_b);

	p->a = open_net(&config);
}

static void open_b(struct pair *p, uint64_t cell_low)
{
	const struct net_config config = config_of(2, cell_low, p->address_b, 1, p->address_a);

	p->b = open_net(&config);
}

static int setup(void **state)
{
	struct pair *p = mem_zalloc(sizeof(*p));

	free_address(p->address_a);
	free_address(p->address_b);
	*state = p;
	return 0;
}

static int teardown(void **state)
{
	struct pair *p = *state;

	net_close(p->a);
	net_close(p->b);
	free(p);
	return 0;
}

static struct net_event pump(struct net *n)
{
	struct net_event event;

	net_turn(n);
	net_next(n, clock_now_ns() + NS_PER_MS / 2, &event);
	return event;
}

/* The next event of `n` of that kind, while `other` lives too; others of `n` are passed over. */
static struct net_event expect(struct net *n, struct net *other, enum net_event_kind kind)
{
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;

	for (;;) {
		struct net_event event;

		if (other != NULL)
			(void)pump(other);
		event = pump(n);
		if (event.kind == kind)
			return event;
		assert_true(clock_now_ns() < end_ns);
	}
}

static void connect_pair(struct pair *p)
{
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;

	open_a(p);
	open_b(p, CELL_LOW);
	while (!net_peer_connected(p->a, (struct replica_id){2}) ||
	       !net_peer_connected(p->b, (struct replica_id){1})) {
		pump(p->a);
		pump(p->b);
		assert_true(clock_now_ns() < end_ns);
	}
}

/* A frame with `messages` heartbeats, the last of them with this sequence, and perhaps gossip. */
static void build_frame(struct buffer *b, uint64_t mark, uint32_t messages, bool gossip)
{
	struct paxos_message m = {.kind = PAXOS_HEARTBEAT};
	const struct codec_gossip g = {.revision = mark};

	buffer_clear(b);
	for (uint32_t i = 0; i < messages; i++) {
		m.sequence = mark;
		assert_int_equal(codec_frame_message(b, &m), ERROR_OK);
	}
	if (gossip)
		assert_int_equal(codec_frame_gossip(b, &g), ERROR_OK);
}

/* Checks that the frame goes on where the last one ended. */
static void read_frame(struct bytes frame, uint64_t *seen, uint32_t *messages, uint32_t *gossips)
{
	struct codec_frame f = {0};
	struct arena arena;

	arena_init(&arena, (size_t)8 << 20);
	assert_int_equal(codec_decode_frame(frame, &arena, &f), ERROR_OK);
	for (uint32_t i = 0; i < f.message_count; i++) {
		assert_in_range(f.messages[i].sequence, *seen, *seen + 1);
		*seen = f.messages[i].sequence;
	}
	*messages += f.message_count;
	*gossips += f.has_gossip;
	codec_frame_release(&f);
	arena_release(&arena);
}

static uint64_t read_mark(struct bytes frame)
{
	struct codec_frame f = {0};
	struct arena arena;
	uint64_t mark;

	arena_init(&arena, (size_t)8 << 20);
	assert_int_equal(codec_decode_frame(frame, &arena, &f), ERROR_OK);
	assert_true(f.has_gossip);
	mark = f.gossip.revision;
	codec_frame_release(&f);
	arena_release(&arena);
	return mark;
}

/* Frames sent in a burst arrive in order and none is lost, though many are put together: paxos
 * messages freely, gossip once in a frame. */
static void test_frames_in_order(void **state)
{
	struct pair *p = *state;
	uint32_t frames = 0, messages = 0, gossips = 0;
	struct net_counters counters;
	struct buffer frame;
	uint64_t seen = 0;

	buffer_init(&frame, CODEC_FRAME_MAX_BYTES);
	connect_pair(p);
	for (uint64_t i = 1; i <= 1000; i++) {
		build_frame(&frame, i, 1 + i % 3, i % 10 == 0);
		assert_true(
			net_peer_send(p->a, (struct replica_id){2}, buffer_view(&frame), false));
	}
	while (seen < 1000 || gossips < 100) {
		struct net_event event = expect(p->b, p->a, NET_PEER_FRAME);

		assert_int_equal(event.replica.n, 1);
		assert_false(event.bulk);
		read_frame(event.frame, &seen, &messages, &gossips);
		frames++;
	}
	assert_int_equal(messages, 1000 + 666 + 334);
	assert_int_equal(gossips, 100);
	assert_true(frames < 500);
	net_counters(p->a, &counters);
	assert_int_equal(counters.peer_frames_sent, 1000);
	assert_int_equal(counters.peer_frames_dropped, 0);
	buffer_release(&frame);
}

/* More messages than the codec takes in one frame are spread over several. */
static void test_joined_frames_stay_within_limits(void **state)
{
	struct pair *p = *state;
	uint32_t messages = 0, gossips = 0;
	struct buffer frame;
	uint64_t seen = 0;

	buffer_init(&frame, CODEC_FRAME_MAX_BYTES);
	connect_pair(p);
	for (uint64_t i = 1; i <= 12; i++) {
		build_frame(&frame, i, CODEC_FRAME_MESSAGES_MAX / 3, false);
		assert_true(
			net_peer_send(p->a, (struct replica_id){2}, buffer_view(&frame), false));
	}
	while (seen < 12)
		read_frame(expect(p->b, p->a, NET_PEER_FRAME).frame, &seen, &messages, &gossips);
	assert_int_equal(messages, 12 * (CODEC_FRAME_MESSAGES_MAX / 3));
	buffer_release(&frame);
}

/* Bulk has a stream of its own, and its frames stay single. */
static void test_bulk_frames(void **state)
{
	struct pair *p = *state;
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;
	struct buffer frame;

	buffer_init(&frame, CODEC_FRAME_MAX_BYTES);
	connect_pair(p);
	build_frame(&frame, 1, 0, true);
	while (!net_peer_send(p->b, (struct replica_id){1}, buffer_view(&frame), true)) {
		pump(p->a);
		pump(p->b);
		assert_true(clock_now_ns() < end_ns);
	}
	for (uint64_t i = 2; i <= 20; i++) {
		build_frame(&frame, i, 0, true);
		assert_true(net_peer_send(p->b, (struct replica_id){1}, buffer_view(&frame), true));
	}
	for (uint64_t i = 1; i <= 20; i++) {
		struct net_event event = expect(p->a, p->b, NET_PEER_FRAME);

		assert_true(event.bulk);
		assert_int_equal(event.replica.n, 2);
		assert_int_equal(read_mark(event.frame), i);
	}
	buffer_release(&frame);
}

/* The largest frame arrives; a larger one, one to a stranger, and what exceeds the queue do not
 * leave. */
static void test_limits(void **state)
{
	struct pair *p = *state;
	const size_t size = CODEC_FRAME_MAX_BYTES;
	uint8_t *big = mem_alloc(size + 1);
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;
	int accepted = 0;

	connect_pair(p);
	/* Field 15, a length, and as many bytes as make the frame whole. */
	memset(big, 'x', size + 1);
	memcpy(big, (const uint8_t[]){0x7a, 0xfb, 0xff, 0xff, 0x01}, 5);
	assert_false(
		net_peer_send(p->a, (struct replica_id){2}, (struct bytes){big, size + 1}, false));
	assert_false(net_peer_send(p->a, (struct replica_id){5}, (struct bytes){big, 10}, false));
	assert_false(net_peer_send(p->a, (struct replica_id){2}, BYTES_NONE, false));
	while (net_peer_send(p->a, (struct replica_id){2}, (struct bytes){big, size}, false))
		assert_true(++accepted < 100);
	assert_in_range(accepted, NET_PEER_QUEUE_MAX_BYTES / size,
			NET_PEER_QUEUE_MAX_BYTES / size + 2);
	for (int i = 0; i < accepted; i++) {
		struct net_event event = expect(p->b, p->a, NET_PEER_FRAME);

		assert_int_equal(event.frame.size, size);
		assert_memory_equal(event.frame.data, big, size);
		assert_true(clock_now_ns() < end_ns);
	}
	free(big);
}

/* A peer that dies is noticed, and one that comes back on its port is connected within 500 ms
 * (asserted generously: the machine may be busy). */
static void test_reconnects(void **state)
{
	struct pair *p = *state;
	int64_t worst_ns = 0;
	struct buffer frame;

	buffer_init(&frame, CODEC_FRAME_MAX_BYTES);
	connect_pair(p);
	for (int round = 0; round < 5; round++) {
		int64_t down_until_ns, back_ns;

		net_close(p->b);
		p->b = NULL;
		assert_int_equal(expect(p->a, NULL, NET_PEER_LOST).replica.n, 2);
		assert_false(net_peer_connected(p->a, (struct replica_id){2}));
		down_until_ns = clock_now_ns() + (round + 1) * 130 * NS_PER_MS;
		while (clock_now_ns() < down_until_ns)
			assert_int_equal(pump(p->a).kind, NET_TIMEOUT);
		open_b(p, CELL_LOW);
		back_ns = clock_now_ns();
		assert_int_equal(expect(p->a, p->b, NET_PEER_CONNECTED).replica.n, 2);
		if (clock_now_ns() - back_ns > worst_ns)
			worst_ns = clock_now_ns() - back_ns;
		build_frame(&frame, 40 + (uint64_t)round, 0, true);
		assert_true(
			net_peer_send(p->a, (struct replica_id){2}, buffer_view(&frame), false));
		assert_int_equal(read_mark(expect(p->b, p->a, NET_PEER_FRAME).frame), 40 + round);
	}
	print_message("slowest reconnection: %lld ms\n", (long long)(worst_ns / NS_PER_MS));
	assert_in_time(worst_ns < 2 * NS_PER_S);
	buffer_release(&frame);
}

/* Listens where replica 2 would, and leaves every connection without an answer. */
static int listen_silently(const char *address)
{
	struct sockaddr_in in = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), on = 1;

	in.sin_port = htons((uint16_t)strtoul(strchr(address, ':') + 1, NULL, 10));
	assert_true(fd >= 0);
	assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
	assert_int_equal(bind(fd, (struct sockaddr *)&in, sizeof(in)), 0);
	assert_int_equal(listen(fd, 8), 0);
	return fd;
}

/* Takes one connection, and returns how long the replica waits for an answer to it. */
static int64_t patience_with(int listener, struct net *n)
{
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS, since_ns;
	char bytes[512];
	int fd;

	while ((fd = accept(listener, NULL, NULL)) < 0) {
		pump(n);
		assert_true(clock_now_ns() < end_ns);
	}
	since_ns = clock_now_ns();
	while (recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT) != 0) {
		pump(n);
		assert_true(clock_now_ns() < end_ns);
	}
	close(fd);
	return clock_now_ns() - since_ns;
}

/* A machine that is too busy to answer in time gets more time with each attempt. */
static void test_attempts_get_more_time(void **state)
{
	struct pair *p = *state;
	int listener = listen_silently(p->address_b), attempts = 1;

	open_a(p);
	while (patience_with(listener, p->a) < NS_PER_S) {
		attempts++;
		assert_true(attempts < 12);
	}
	close(listener);
}

/* Closes every connection to the listener for a while, and returns how many there were. */
static int count_attempts(int listener, struct net *n, int64_t for_ns)
{
	int64_t end_ns = clock_now_ns() + for_ns;
	int attempts = 0;

	while (clock_now_ns() < end_ns) {
		int fd = accept(listener, NULL, NULL);

		pump(n);
		if (fd >= 0) {
			attempts++;
			close(fd);
		}
	}
	return attempts;
}

/* Attempts to reach a dead peer back off, and its first call ends the backoff. */
static void test_attempts_back_off(void **state)
{
	struct pair *p = *state;
	int listener = listen_silently(p->address_b);
	int64_t back_ns;

	open_a(p);
	/* Each of the two links dials at 0, 0.2, 0.6, 1.4 and 2.4 s, or later on a busy machine. */
	assert_in_range(count_attempts(listener, p->a, 2500 * NS_PER_MS), 1, 10);
	close(listener);
	open_b(p, CELL_LOW);
	back_ns = clock_now_ns();
	assert_int_equal(expect(p->a, p->b, NET_PEER_CONNECTED).replica.n, 2);
	assert_in_time(clock_now_ns() - back_ns < 600 * NS_PER_MS);
}

/* Replicas of different cells never become peers, however often they try. */
static void test_wrong_cell(void **state)
{
	struct pair *p = *state;
	int64_t end_ns = clock_now_ns() + 700 * NS_PER_MS;

	open_a(p);
	open_b(p, CELL_LOW + 1);
	while (clock_now_ns() < end_ns) {
		assert_int_equal(pump(p->a).kind, NET_TIMEOUT);
		assert_int_equal(pump(p->b).kind, NET_TIMEOUT);
	}
}

/* The first frame must be a hello that names this cell, this receiver and a known replica; each
 * other is refused with its reason, and what follows it is not heard. */
static void test_hello_is_checked(void **state)
{
	struct pair *p = *state;
	const struct codec_hello good = {.protocol = CODEC_PROTOCOL,
					 .cell_id_high = 1,
					 .cell_id_low = CELL_LOW,
					 .replica = {2},
					 .to = {1}};
	struct codec_hello rows[6];
	static const char *const reasons[6] = {"version",         "cell",         "cell",
					       "another replica", "not a member", "not a member"};
	struct raw_client client;
	struct raw_call k = {0};
	struct buffer frame;

	open_a(p);
	raw_open(&client, net_peer_port(p->a));
	buffer_init(&frame, CODEC_FRAME_MAX_BYTES);
	for (int i = 0; i < 6; i++)
		rows[i] = good;
	rows[0].protocol++;
	rows[1].cell_id_high++;
	rows[2].cell_id_low++;
	rows[3].to.n = 3;
	rows[4].replica.n = 3;
	rows[5].replica.n = 1;
	for (int i = 0; i < 7; i++) {
		const struct codec_gossip gossip = {.revision = 5};
		const char *reason = i < 6 ? reasons[i] : "no hello";
		struct bytes text;

		buffer_clear(&frame);
		if (i < 6)
			assert_int_equal(codec_frame_hello(&frame, &rows[i]), ERROR_OK);
		assert_int_equal(codec_frame_gossip(&frame, &gossip), ERROR_OK);
		raw_begin(&client, &k, EXCHANGE);
		raw_send(&k, buffer_view(&frame), true);
		raw_read(&k, true);
		raw_until(&client, p->a, &k.ended, true);
		assert_int_equal(k.status, GRPC_STATUS_FAILED_PRECONDITION);
		text = raw_text(&k);
		assert_non_null(memmem(text.data, text.size, reason, strlen(reason)));
		raw_end(&k);
	}
	raw_close(&client);
	buffer_release(&frame);
}

/* What follows the hello in its frame is delivered, our hello comes back, and a second stream of
 * the same replica takes the place of the first. */
static void test_second_stream_replaces_first(void **state)
{
	struct pair *p = *state;
	const struct codec_hello hello = {.protocol = CODEC_PROTOCOL,
					  .cell_id_high = 1,
					  .cell_id_low = CELL_LOW,
					  .replica = {2},
					  .to = {1}};
	const struct codec_gossip gossip = {.revision = 77};
	struct raw_call first = {0}, second = {0};
	struct raw_client client;
	struct buffer frame;

	open_a(p);
	raw_open(&client, net_peer_port(p->a));
	buffer_init(&frame, CODEC_FRAME_MAX_BYTES);
	assert_int_equal(codec_frame_hello(&frame, &hello), ERROR_OK);
	assert_int_equal(codec_frame_gossip(&frame, &gossip), ERROR_OK);
	raw_begin(&client, &first, EXCHANGE);
	raw_send(&first, buffer_view(&frame), true);
	raw_read(&first, true);
	assert_int_equal(read_mark(raw_expect(&client, p->a, NET_PEER_FRAME).frame), 77);
	raw_until(&client, p->a, &first.reading, false);
	assert_non_null(first.incoming);

	raw_begin(&client, &second, EXCHANGE);
	raw_send(&second, buffer_view(&frame), true);
	raw_read(&second, true);
	assert_int_equal(raw_expect(&client, p->a, NET_PEER_FRAME).replica.n, 2);
	raw_until(&client, p->a, &first.ended, true);
	assert_int_equal(first.status, GRPC_STATUS_FAILED_PRECONDITION);
	raw_until(&client, p->a, &second.sending, false);
	buffer_clear(&frame);
	assert_int_equal(codec_frame_gossip(&frame, &(struct codec_gossip){.revision = 78}),
			 ERROR_OK);
	raw_send(&second, buffer_view(&frame), false);
	assert_int_equal(read_mark(raw_expect(&client, p->a, NET_PEER_FRAME).frame), 78);
	grpc_call_cancel(second.call, NULL);
	raw_until(&client, p->a, &second.ended, true);
	raw_end(&first);
	raw_end(&second);
	raw_close(&client);
	buffer_release(&frame);
}

static void say_hello(struct pair *p, struct raw_client *client, struct raw_call *call,
		      const struct codec_hello *hello)
{
	struct buffer frame;

	buffer_init(&frame, CODEC_FRAME_MAX_BYTES);
	assert_int_equal(codec_frame_hello(&frame, hello), ERROR_OK);
	raw_begin(client, call, EXCHANGE);
	raw_send(call, buffer_view(&frame), true);
	raw_read(call, true);
	raw_until(client, p->a, &call->reading, false);
	buffer_release(&frame);
}

/* A copied disk is refused at once, though its original said no more than hello yet. */
static void test_copy_does_not_replace_the_first(void **state)
{
	struct pair *p = *state;
	struct codec_hello hello = {.protocol = CODEC_PROTOCOL,
				    .cell_id_high = 1,
				    .cell_id_low = CELL_LOW,
				    .replica = {2},
				    .to = {1},
				    .process = 5};
	struct raw_call calls[2] = {0};
	struct raw_client client;
	struct bytes text;

	open_a(p);
	raw_open(&client, net_peer_port(p->a));
	for (int i = 0; i < 2; i++) {
		say_hello(p, &client, &calls[i], &hello);
		hello.process++;
	}
	assert_non_null(calls[0].incoming);
	raw_until(&client, p->a, &calls[1].ended, true);
	text = raw_text(&calls[1]);
	assert_non_null(memmem(text.data, text.size, "another process", 15));
	assert_false(calls[0].ended);
	grpc_call_cancel(calls[0].call, NULL);
	raw_until(&client, p->a, &calls[0].ended, true);
	raw_end(&calls[0]);
	raw_end(&calls[1]);
	raw_close(&client);
}

/* The machine of a disk that was replaced came up first: it goes when the new one is there. */
static void test_replaced_disk_gives_way(void **state)
{
	struct pair *p = *state;
	struct codec_hello hello = {.protocol = CODEC_PROTOCOL,
				    .cell_id_high = 1,
				    .cell_id_low = CELL_LOW,
				    .replica = {2},
				    .incarnation = {9, 9},
				    .to = {1},
				    .process = 5};
	struct raw_call calls[3] = {0};
	struct raw_client client;

	open_a(p);
	raw_open(&client, net_peer_port(p->a));
	say_hello(p, &client, &calls[0], &hello);
	assert_non_null(calls[0].incoming);
	hello.incarnation = (struct incarnation){2, 2};
	hello.process = 6;
	say_hello(p, &client, &calls[1], &hello);
	assert_non_null(calls[1].incoming);
	raw_until(&client, p->a, &calls[0].ended, true);
	hello.incarnation = (struct incarnation){9, 9};
	hello.process = 5;
	say_hello(p, &client, &calls[2], &hello);
	raw_until(&client, p->a, &calls[2].ended, true);
	assert_false(calls[1].ended);
	grpc_call_cancel(calls[1].call, NULL);
	raw_until(&client, p->a, &calls[1].ended, true);
	for (int i = 0; i < 3; i++)
		raw_end(&calls[i]);
	raw_close(&client);
}

/* A replica of this cell that is no peer is refused, and its host hears where it listens. */
static void test_strangers_are_told(void **state)
{
	struct pair *p = *state;
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;
	struct net_event event = {0};
	char *trouble = NULL;

	open_a(p);
	open_b(p, CELL_LOW);
	net_peer_remove(p->a, (struct replica_id){2});
	net_address_set(p->b, "127.0.0.1:1234");
	while (event.kind != NET_PEER_ELSEWHERE && clock_now_ns() < end_ns) {
		net_next(p->b, 0, &event);
		net_turn(p->b);
		net_next(p->a, clock_now_ns() + NS_PER_MS, &event);
		net_turn(p->a);
	}
	assert_int_equal(event.kind, NET_PEER_ELSEWHERE);
	assert_int_equal(event.replica.n, 2);
	assert_true(bytes_equal(event.peer_address, bytes_of_text("127.0.0.1:1234")));
	assert_int_equal(net_peer_set(p->a, &(struct net_peer_config){{2}, p->address_b, {2, 2}},
				      &trouble),
			 ERROR_OK);
}

/* Nobody looks for a replica that was removed, but one that comes by itself is answered; and one
 * that is a member again is looked for. */
static void test_retired_peers_are_not_dialled(void **state)
{
	struct pair *p = *state;
	int64_t end_ns;
	char *trouble = NULL;

	connect_pair(p);
	net_peer_retire(p->a, (struct replica_id){2});
	net_close(p->b);
	p->b = NULL;
	expect(p->a, NULL, NET_PEER_LOST);
	/* Longer than it takes to dial again, and to complain. */
	end_ns = clock_now_ns() + 2 * NS_PER_S;
	while (clock_now_ns() < end_ns)
		pump(p->a);
	assert_null(net_peer_trouble(p->a, (struct replica_id){2}));
	open_b(p, CELL_LOW);
	expect(p->a, p->b, NET_PEER_CONNECTED);
	net_close(p->b);
	p->b = NULL;
	expect(p->a, NULL, NET_PEER_LOST);
	assert_int_equal(net_peer_set(p->a, &(struct net_peer_config){{2}, p->address_b, {2, 2}},
				      &trouble),
			 ERROR_OK);
	end_ns = clock_now_ns() + RAW_PATIENCE_NS;
	while (net_peer_trouble(p->a, (struct replica_id){2}) == NULL) {
		pump(p->a);
		assert_true(clock_now_ns() < end_ns);
	}
}

/* A peer that moves while its name is looked up is dialled where it is now. */
static void test_moves_while_it_is_looked_up(void **state)
{
	struct pair *p = *state;
	const struct net_config config = config_of(1, CELL_LOW, p->address_a, 2, "localhost:1");
	struct net_event event;
	char *trouble = NULL;

	open_b(p, CELL_LOW);
	p->a = open_net(&config);
	net_next(p->a, 0, &event);
	assert_int_equal(net_peer_set(p->a, &(struct net_peer_config){{2}, p->address_b, {2, 2}},
				      &trouble),
			 ERROR_OK);
	expect(p->a, p->b, NET_PEER_CONNECTED);
}

static void set_peer(struct pair *p, const char *address)
{
	char *trouble = NULL;

	assert_int_equal(net_peer_set(p->a, &(struct net_peer_config){{2}, address, {2, 2}},
				      &trouble),
			 ERROR_OK);
}

/* A peer that is not where the members say is reached where a hint says, and one that is there is
 * reached there, whatever the hint. */
static void test_hints_lead_to_the_replica_that_is_meant(void **state)
{
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;
	const struct replica_id two = {2};
	struct pair *p = *state;
	char nowhere[32];

	free_address(nowhere);
	open_a(p);
	set_peer(p, nowhere);
	open_b(p, CELL_LOW);
	assert_true(net_peer_hint(p->a, two, bytes_of_text(p->address_b)));
	expect(p->a, p->b, NET_PEER_CONNECTED);
	assert_string_equal(net_peer_strays(p->a, two), p->address_b);
	set_peer(p, p->address_b);
	assert_null(net_peer_strays(p->a, two));
	assert_true(net_peer_connected(p->a, two));

	net_close(p->b);
	p->b = NULL;
	expect(p->a, NULL, NET_PEER_LOST);
	/* Another replica answers there: this one. */
	assert_true(net_peer_hint(p->a, two, bytes_of_text(p->address_a)));
	while (net_peer_trouble(p->a, two) == NULL ||
	       strstr(net_peer_trouble(p->a, two), "another replica") == NULL) {
		pump(p->a);
		assert_true(clock_now_ns() < end_ns);
	}
	open_b(p, CELL_LOW);
	expect(p->a, p->b, NET_PEER_CONNECTED);
	assert_null(net_peer_strays(p->a, two));
	assert_false(net_peer_hint(p->a, (struct replica_id){3}, bytes_of_text(p->address_b)));
}

/* The members may be told of a move that never happens. */
static void test_a_peer_that_stays_is_found_again(void **state)
{
	const struct replica_id two = {2};
	struct pair *p = *state;
	char nowhere[32];

	free_address(nowhere);
	connect_pair(p);
	set_peer(p, nowhere);
	assert_string_equal(net_peer_strays(p->a, two), p->address_b);
	for (int i = 0; i < 2; i++) {
		net_close(p->b);
		p->b = NULL;
		expect(p->a, NULL, NET_PEER_LOST);
		assert_null(net_peer_strays(p->a, two));
		open_b(p, CELL_LOW);
		expect(p->a, p->b, NET_PEER_CONNECTED);
		assert_string_equal(net_peer_strays(p->a, two), p->address_b);
	}
}

/* When the cell uses a format that the peer's version cannot read, its stream ends, and its next
 * one is refused; both say why. */
static void test_older_versions_are_refused(void **state)
{
	struct pair *p = *state;
	struct codec_hello hello = {.protocol = CODEC_PROTOCOL,
				    .cell_id_high = 1,
				    .cell_id_low = CELL_LOW,
				    .replica = {2},
				    .to = {1},
				    .format = 1};
	const struct codec_gossip gossip = {.revision = 5};
	struct raw_client client;
	struct buffer frame;

	open_a(p);
	raw_open(&client, net_peer_port(p->a));
	buffer_init(&frame, CODEC_FRAME_MAX_BYTES);
	for (int i = 0; i < 3; i++) {
		struct raw_call k = {0};
		struct bytes text;

		if (i == 2)
			hello.format = 2;
		buffer_clear(&frame);
		assert_int_equal(codec_frame_hello(&frame, &hello), ERROR_OK);
		assert_int_equal(codec_frame_gossip(&frame, &gossip), ERROR_OK);
		raw_begin(&client, &k, EXCHANGE);
		raw_send(&k, buffer_view(&frame), true);
		raw_read(&k, true);
		if (i != 1)
			assert_int_equal(read_mark(raw_expect(&client, p->a, NET_PEER_FRAME).frame),
					 5);
		if (i == 0)
			net_format_set(p->a, 2);
		if (i == 2)
			grpc_call_cancel(k.call, NULL);
		raw_until(&client, p->a, &k.ended, true);
		text = raw_text(&k);
		if (i < 2)
			assert_non_null(memmem(text.data, text.size, "older version", 13));
		raw_end(&k);
	}
	raw_close(&client);
	buffer_release(&frame);
}

int main(void)
{
#define WITH_PAIR(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		WITH_PAIR(test_frames_in_order),
		WITH_PAIR(test_joined_frames_stay_within_limits),
		WITH_PAIR(test_bulk_frames),
		WITH_PAIR(test_limits),
		WITH_PAIR(test_reconnects),
		WITH_PAIR(test_attempts_get_more_time),
		WITH_PAIR(test_attempts_back_off),
		WITH_PAIR(test_wrong_cell),
		WITH_PAIR(test_hello_is_checked),
		WITH_PAIR(test_second_stream_replaces_first),
		WITH_PAIR(test_copy_does_not_replace_the_first),
		WITH_PAIR(test_replaced_disk_gives_way),
		WITH_PAIR(test_strangers_are_told),
		WITH_PAIR(test_retired_peers_are_not_dialled),
		WITH_PAIR(test_moves_while_it_is_looked_up),
		WITH_PAIR(test_hints_lead_to_the_replica_that_is_meant),
		WITH_PAIR(test_a_peer_that_stays_is_found_again),
		WITH_PAIR(test_older_versions_are_refused),
	};
	int failed;

	grpc_init();
	failed = cmocka_run_group_tests_name("net_peer", tests, NULL, NULL);
	grpc_shutdown();
	return failed;
}
