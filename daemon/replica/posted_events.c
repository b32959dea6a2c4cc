/* Events that other threads post to the loop:
 * the store's writers, the readers, the signal thread. */
#include "replica/replica_internal.h"

static void on_persisted(void *context, uint64_t number, uint32_t count)
{
	(void)count; /* `count` in an event is that of its values */
	replica_post(context, (struct posted_event){.kind = POST_PERSISTED, .number = number});
}

static void on_failed(void *context, enum error e, const char *trouble)
{
	replica_post(context, (struct posted_event){.kind = POST_STORE_FAILED,
						    .error = e,
						    .text = mem_strdup(trouble)});
}

static void on_values_done(void *context, struct value **values, uint32_t count)
{
	const struct replica *r = context;
	const struct posted_event p = {.kind = POST_VALUES_DONE, .values = values, .count = count};

	net_post_quietly(r->net, mem_dup(&p, sizeof(p)));
}

static void on_state_persisted(void *context, struct slot slot)
{
	replica_post(context, (struct posted_event){.kind = POST_STATE_PERSISTED, .slot = slot});
}

static void on_trimmed(void *context, struct slot slot)
{
	replica_post(context, (struct posted_event){.kind = POST_TRIMMED, .slot = slot});
}

static void on_damaged(void *context, bool log, const char *found)
{
	replica_post(context, (struct posted_event){.kind = POST_DAMAGED,
						    .log = log,
						    .text = mem_strdup(found)});
}

/* Reads the directory on this thread, where nothing waits for it. */
static void on_state_replaced(void *context, const char *moved_to)
{
	struct replica *r = context;
	uint32_t count = 0;
	char *notice = store_damaged_files_notice(r->config->data, &count);

	(void)moved_to; /* the notice names the newest */
	replica_post(r, (struct posted_event){.kind = POST_STATE_REPLACED,
					      .text = notice,
					      .number = count});
}

struct store_callbacks replica_store_callbacks(struct replica *r)
{
	return (struct store_callbacks){
		.context = r,
		.log_persisted = on_persisted,
		.failed = on_failed,
		.values_done = on_values_done,
		.state_persisted = on_state_persisted,
		.trimmed = on_trimmed,
		.damaged = on_damaged,
		.state_replaced = on_state_replaced,
	};
}

static void store_failed(struct replica *r, const struct posted_event *p)
{
	r->storage_failed = true;
	engine_storage_failed(r->engine, replica_time(), p->error, p->text);
}

/*
 * Reports a damaged log, and goes on. The replica does not need what is damaged: what it may be
 * asked for as an acceptor is above the watermark, and in memory, and peers get no slot whose
 * checksum is wrong. A restart would find the damage, and cost the cell a vote. So somebody who
 * sees the other replicas should say when that may be.
 */
static void log_is_damaged(struct replica *r, const char *found)
{
	char *notice = mem_format("%s. This replica goes on with what it has in memory, but "
				  "will take no part after its next start: replace its disk "
				  "while the others are healthy",
				  found);

	r->log_damaged = true;
	log_error("%s", notice);
	replica_damage_notice(r, notice);
	free(notice);
}

static void damaged(struct replica *r, const struct posted_event *p)
{
	if (p->log) {
		log_is_damaged(r, p->text);
		return;
	}
	log_warning("%s; the state is rewritten from memory", p->text);
	if (engine_memory_is_good(r->engine))
		replica_save(r);
}

static void state_replaced(struct replica *r, const struct posted_event *p)
{
	r->damage_set_aside = (uint32_t)p->number;
	log_info("the state is rewritten");
	/* A damaged log matters more. */
	if (!r->log_damaged)
		replica_damage_notice(r, p->text);
}

static void log_read(struct replica *r, struct posted_event *p)
{
	engine_log_read(r->engine, replica_time(), p->peer, p->error, p->slots.entries,
			p->slots.count);
	replica_answer(r);
	store_slots_release(&p->slots);
}

static void post_free(struct posted_event *p)
{
	free(p->text);
	buffer_release(&p->data);
	free(p);
}

static void values_drop(struct posted_event *p)
{
	for (uint32_t i = 0; i < p->count; i++)
		value_unref(p->values[i]);
	free(p->values);
}

void replica_drop_posted(struct posted_event *p)
{
	values_drop(p);
	store_slots_release(&p->slots);
	store_backup_free(p->piece.backup);
	post_free(p);
}

void replica_handle_posted(struct replica *r, struct posted_event *p)
{
	switch (p->kind) {
	case POST_PERSISTED:
		slow_write_done(r, p->number);
		engine_persisted(r->engine, replica_time(), p->number);
		break;
	case POST_STORE_FAILED:
		store_failed(r, p);
		break;
	case POST_VALUES_DONE:
		values_drop(p);
		break;
	case POST_STATE_PERSISTED:
		break;
	case POST_TRIMMED:
		engine_trimmed(r->engine, p->slot);
		break;
	case POST_DAMAGED:
		damaged(r, p);
		break;
	case POST_STATE_REPLACED:
		state_replaced(r, p);
		break;
	case POST_LOG_READ:
		log_read(r, p);
		break;
	case POST_SNAPSHOT_READ:
		p->snapshot.data = buffer_view(&p->data);
		engine_snapshot_read(r->engine, replica_time(), p->peer, p->error, p->text,
				     &p->snapshot);
		break;
	case POST_SNAPSHOT_TAKEN:
		engine_snapshot_taken(r->engine, replica_time(), &p->snapshot, p->number, p->ready,
				      p->error, p->text);
		break;
	case POST_BACKUP_READ:
		backups_answer(r, p->piece, p->error, p->text, buffer_view(&p->data));
		break;
	case POST_STOP:
		engine_stop_ask(r->engine, replica_time(), r->config->stop_wait_s * NS_PER_S,
				r->config->stop_wait_standbys);
		break;
	case POST_STOP_NOW:
		engine_stop_ask(r->engine, replica_time(), 0, false);
		break;
	case POST_RELOAD:
		replica_reload(r);
		break;
	}
	replica_answer(r);
	post_free(p);
}
