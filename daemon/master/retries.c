/* Proposals that the log has refused: the call is answered, or the entry is proposed again. */
#include "master/master_internal.h"

static bool has_reason(const struct entry *e)
{
	return e->kind == ENTRY_REVOKE && e->revoke.reason.size > 0;
}

static void retries_free(struct entry *retries, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		if (has_reason(&retries[i]))
			free((void *)(uintptr_t)retries[i].revoke.reason.data);
	}
	free(retries);
}

/* The revocations of one request share one copy of their reason, which is kept in `copy`. If the
 * output is full all the same, the hold is revoked without a reason. */
static uint64_t propose_again(struct master *m, const struct moment *at, struct entry e,
			      struct bytes *copy)
{
	if (has_reason(&e)) {
		if (!bytes_equal(*copy, e.revoke.reason))
			*copy = output_is_full(m) ? BYTES_NONE : output_copy(m, e.revoke.reason);
		e.revoke.reason = *copy;
	}
	return propose(m, at, &e);
}

static void retry_later(struct master *m, const struct entry *e)
{
	uint32_t count = m->retry_count;

	CHECK(entry_has(e, ENTRY_RETRIED));
	/* The array has room for the next power of two. */
	if ((count & (count - 1)) == 0)
		m->retries = mem_realloc_array(m->retries, count == 0 ? 1 : (size_t)count * 2,
					       sizeof(*m->retries));
	m->retries[m->retry_count++] = *e;
	m->retries[count].batch = 0;
	if (e->kind == ENTRY_CLOSE) /* the node may have readers by then */
		m->retries[count].keep.reaps = false;
	if (has_reason(e))
		m->retries[count].revoke.reason.data = mem_dup(e->revoke.reason.data,
							       e->revoke.reason.size);
	m->delayed_releases += e->kind == ENTRY_RELEASE;
	if (m->retry.position == 0)
		timers_set(&m->timers, &m->retry, m->session_now_ns + RETRY_AFTER_NS);
}

/* Returns whether the client need not hear of the refusal: its call goes on waiting. */
static bool is_retried(const struct master *m, const struct open_call *c, const struct entry *e,
		       enum error error)
{
	if (!entry_has(e, ENTRY_RETRIED) || error == ERROR_NOT_MASTER)
		return false;
	if (c == NULL || c->kind == MESSAGE_CLOSE) /* Close never fails, and leaves nothing held */
		return true;
	return error == ERROR_RESOURCE_EXHAUSTED && m->retry_count < MASTER_PENDING_MAX;
}

void master_proposal_refused(struct master *m, const struct moment *at, const struct entry *e,
			     enum error error)
{
	struct open_call *c;

	/* The proposal is of a mastership that is over: its call has been answered. */
	if (!m->serving || e->origin_epoch.n != m->epoch.n)
		return;
	cache_decided(m, at, e);
	batch_decided(&m->batches, e);
	c = call_pending(&m->calls, e->origin_number);
	if (c != NULL && error == ERROR_RESOURCE_EXHAUSTED)
		hit_by_client(&m->limit_hits, HIT_CELL_CHANGES, 0, c->quota);
	if (is_retried(m, c, e, error)) {
		retry_later(m, e);
	} else if (c != NULL) {
		if (error == ERROR_NOT_MASTER)
			not_master(m, c->call, c->kind);
		else if (error == ERROR_RESOURCE_EXHAUSTED && c->may_repeat)
			reply_with(m, c->call, true,
				   &(struct reply){.kind = c->kind,
						   .error = ERROR_UNAVAILABLE,
						   .retry_after_ns = RETRY_AFTER_NS});
		else
			reply_error(m, c->call, c->kind, error, NULL);
		call_done(m, c);
	} else if (e->kind == ENTRY_CLAIM_CLOCK) {
		claim_clock_refused(m, e);
	} else if (e->kind == ENTRY_LEASE_RAISE) {
		/* The next session that needs a longer lease asks again. */
		m->sessions.raise_proposed = false;
	}
	/* A digest or marks that are refused come again by themselves. */
}

void retry_now(struct master *m, const struct moment *at)
{
	struct entry *retries = m->retries;
	uint32_t count = m->retry_count;
	struct bytes reason = BYTES_NONE;

	m->retries = NULL;
	m->retry_count = m->delayed_releases = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct open_call *c = call_pending(&m->calls, retries[i].origin_number);
		uint64_t number = propose_again(m, at, retries[i], &reason);

		if (c != NULL)
			call_pend_again(&m->calls, c, number);
	}
	retries_free(retries, count);
}

void retries_clear(struct master *m)
{
	retries_free(m->retries, m->retry_count);
	m->retries = NULL;
	m->retry_count = m->delayed_releases = 0;
	timers_cancel(&m->timers, &m->retry);
}
