/* Does what the engine puts out: sends answers and frames, makes writes,
 * gives jobs to other threads. */
#include "replica/replica_internal.h"

#include "base/address.h"

static void log_notes(struct replica *r, const struct engine_output *out)
{
	static const enum log_level levels[] = {
		[ENGINE_INFO] = LOG_LEVEL_INFO,
		[ENGINE_WARNING] = LOG_LEVEL_WARNING,
		[ENGINE_ERROR] = LOG_LEVEL_ERROR,
	};

	for (uint32_t i = 0; i < out->note_count; i++)
		if (log_limit_allows_note(&r->notes, out->notes[i].text, clock_now_ns()))
			log_write(levels[out->notes[i].weight], "%s", out->notes[i].text);
}

/* ---- peers ---------------------------------------------------------------------------------- */

static struct frame *frame_for(struct replica *r, struct replica_id to)
{
	for (uint32_t i = 0; i < r->frame_count; i++) {
		if (replica_equal(r->frames[i].to, to))
			return &r->frames[i];
	}
	return NULL;
}

void frame_begin(struct replica *r, struct replica_id to)
{
	struct frame *f = frame_for(r, to);

	if (f != NULL)
		return;
	/* Reuse the frame of a replica that left: it is empty. */
	for (uint32_t i = 0; i < r->frame_count && f == NULL; i++) {
		if (!engine_speaks_with(r->engine, r->frames[i].to))
			f = &r->frames[i];
	}
	if (f == NULL) {
		CHECK(r->frame_count < MEMBERS_MAX);
		f = &r->frames[r->frame_count++];
		buffer_init(&f->bytes, CODEC_FRAME_MAX_BYTES);
	}
	f->to = to;
}

static void frame_send(struct replica *r, struct frame *f)
{
	if (f->bytes.size > 0)
		net_peer_send(r->net, f->to, buffer_view(&f->bytes), false);
	buffer_clear(&f->bytes);
	f->messages = 0;
}

/* Returns false if there is no connection for long messages. A full one drops the message. */
static bool message_send_long(struct replica *r, const struct paxos_envelope *m)
{
	struct buffer frame;
	bool sent;

	buffer_init(&frame, CODEC_FRAME_MAX_BYTES);
	sent = codec_frame_message(&frame, &m->message) == ERROR_OK &&
	       (net_peer_send(r->net, m->to, buffer_view(&frame), true) ||
		net_peer_takes_bulk(r->net, m->to));
	buffer_release(&frame);
	return sent;
}

static enum error message_encode(struct replica *r, struct frame *f, const struct paxos_message *m)
{
	return net_peer_reads_short_seen(r->net, f->to) ? codec_frame_short_message(&f->bytes, m)
							: codec_frame_message(&f->bytes, m);
}

static void message_add(struct replica *r, const struct paxos_envelope *m)
{
	struct frame *f = frame_for(r, m->to);

	if (f == NULL || (m->is_bulk && message_send_long(r, m)))
		return;
	if (f->messages < CODEC_FRAME_MESSAGES_MAX &&
	    message_encode(r, f, &m->message) == ERROR_OK) {
		f->messages++;
		return;
	}
	/* The frame is full: send it, and begin the next one. */
	frame_send(r, f);
	f->messages = 1;
	if (message_encode(r, f, &m->message) != ERROR_OK)
		log_error("a %s message is too large for a frame",
			  paxos_kind_name(m->message.kind));
}

static enum error letter_encode(const struct engine_peer_message *l, struct buffer *frame)
{
	switch (l->kind) {
	case PEER_GOSSIP:
		return codec_frame_gossip(frame, &l->gossip);
	case PEER_LEARN:
		return codec_frame_learn(frame, &l->learn);
	case PEER_SNAPSHOT_REQUEST:
		return codec_frame_snapshot_request(frame, &l->snapshot_request);
	case PEER_SNAPSHOT:
		return codec_frame_snapshot(frame, &l->snapshot);
	}
	CHECK_UNREACHABLE("a letter without a kind");
}

static void letter_send(struct replica *r, const struct engine_peer_message *l)
{
	struct buffer frame;

	if (l->kind == PEER_GOSSIP) {
		struct frame *f = frame_for(r, l->to);

		/* If the frame is full the gossip is dropped: the next one comes soon. */
		if (f != NULL)
			(void)!letter_encode(l, &f->bytes);
		return;
	}
	buffer_init(&frame, CODEC_FRAME_MAX_BYTES);
	/* Without a Bulk link, accepts use the Exchange link, so catching up must use it too. */
	if (letter_encode(l, &frame) == ERROR_OK)
		net_peer_send(r->net, l->to, buffer_view(&frame),
			      net_peer_takes_bulk(r->net, l->to));
	else
		log_error("what replica %u asked for is too large for a frame", l->to.n);
	buffer_release(&frame);
}

static void send_to_peers(struct replica *r, const struct engine_output *out)
{
	for (uint32_t i = 0; i < out->message_count; i++)
		message_add(r, &out->messages[i]);
	for (uint32_t i = 0; i < out->peer_message_count; i++)
		letter_send(r, &out->peer_messages[i]);
	for (uint32_t i = 0; i < r->frame_count; i++)
		frame_send(r, &r->frames[i]);
}

static bool is_among(const struct engine_member *members, uint32_t count, struct replica_id replica)
{
	for (uint32_t i = 0; i < count; i++) {
		if (replica_equal(members[i].replica, replica))
			return true;
	}
	return false;
}

/* Reports to the network that members came, moved or left, or that an upgrade was finished. */
void replica_update_peers(struct replica *r)
{
	struct replica_id known[MEMBERS_MAX];
	struct engine_member peers[MEMBERS_MAX];
	uint32_t known_count = net_peers(r->net, known), count = engine_peers(r->engine, peers);

	net_format_set(r->net, engine_format(r->engine));
	net_address_set(r->net, replica_peer_address(r));
	net_certificates_expect(r->net, replica_client_address(r), replica_peer_address(r));
	for (uint32_t i = 0; i < known_count; i++) {
		if (!engine_speaks_with(r->engine, known[i]))
			net_peer_remove(r->net, known[i]);
		else if (!is_among(peers, count, known[i]))
			net_peer_retire(r->net, known[i]);
	}
	for (uint32_t i = 0; i < count; i++) {
		const struct net_peer_config p = {peers[i].replica, peers[i].peer_address,
						  peers[i].incarnation};
		char *trouble = NULL;

		if (net_peer_set(r->net, &p, &trouble) != ERROR_OK)
			log_error("replica %u is not spoken with: %s", p.replica.n, trouble);
		free(trouble);
		frame_begin(r, p.replica);
	}
}

/* ---- the disk ------------------------------------------------------------------------------- */

static void write_to_disk(struct replica *r, const struct engine_output *out)
{
	for (uint32_t i = 0; i < out->write_count; i++) {
		store_write(r->store, &out->writes[i]);
		slow_write_begins(r, out->writes[i].number);
	}
	for (uint32_t i = 0; i < out->job_count; i++)
		worker_give(out->jobs[i].kind == JOB_READ_LOG ? &r->reader : &r->snapshots,
			    &out->jobs[i]);
	if (out->vetted)
		store_vetted(r->store);
	if (out->save)
		replica_save(r);
}

/* ---- all of it ------------------------------------------------------------------------------ */

static void send_pushes(struct replica *r, const struct engine_output *out, bool early)
{
	for (uint32_t i = 0; i < out->push_count; i++) {
		const struct master_push *p = &out->pushes[i];

		if (p->is_early == early)
			net_push(r->net, (struct net_stream){p->stream.n}, &p->reply);
	}
}

/* Does all that one output asks for. Frames go to the peers before this replica writes, since the
 * way to the peers' disks is longer. */
static void do_output(struct replica *r, const struct engine_output *out)
{
	log_notes(r, out);
	meters_output(r->meters, r->engine, out);
	if (out->peers_changed && r->net != NULL)
		replica_update_peers(r);
	send_pushes(r, out, true);
	for (uint32_t i = 0; i < out->answer_count; i++)
		net_reply(r->net, (struct net_call){out->answers[i].call.n}, out->answers[i].reply);
	send_pushes(r, out, false);
	for (uint32_t i = 0; i < out->audit_record_count; i++)
		audit_add(r->audit, &out->audit_records[i], clock_wall_unix_ms());
	if (out->message_count + out->peer_message_count > 0)
		send_to_peers(r, out);
	write_to_disk(r, out);
	if (out->status_changed)
		replica_publish(r);
}

void replica_answer(struct replica *r)
{
	const struct engine_output *out;

	while ((out = engine_answers(r->engine, replica_time())) != NULL)
		do_output(r, out);
}

void replica_flush(struct replica *r)
{
	struct engine_time at = replica_time();
	const struct engine_output *out;

	turn_begin_outputs(&r->turn, at.now_ns);
	while ((out = engine_output(r->engine, at)) != NULL) {
		do_output(r, out);
		at = replica_time();
		if (turn_more_outputs(&r->turn, at.now_ns))
			continue;
		if (engine_pause(r->engine, at))
			return;
		at = replica_time();
	}
}

void replica_flush_all(struct replica *r)
{
	const struct engine_output *out;

	while ((out = engine_output(r->engine, replica_time())) != NULL)
		do_output(r, out);
}
