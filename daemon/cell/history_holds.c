/*
 * The bytes of the holds in a page. They are stored, and are a part of the digest.
 *
 * A number has seven bits in each byte, the lowest first; the eighth bit says that more follow. A
 * text is its size and its bytes. Most numbers are differences, modulo 2^64, so that a hold takes
 * about 15 bytes if the hold before it had the same session. A hold has these parts:
 *
 *   end + 8 * mode + 32 * (1 if the session is that of the hold before)
 *     + 64 * (1 for a claim); the end 0 means HOLD_TIMED_OUT for a claim, and otherwise HOLD_DIED
 *     + 128 * (1 if a report follows; from format 11 on)
 *   the holder's report, packed as in base/hold_report.h
 *   its number, the revision of its end, the time of its end: each minus that of the hold before
 *   the time of its end minus that of its beginning; the revision of its end minus its token
 *   the handle, the number of waiters, their longest wait, the owner, the reason
 *   for another session: the revision of its end minus the session, pid, principal, host, command
 *
 * Protobuf would take three times the room, and its encoder would slow down every release.
 */
#include "cell/history.h"

#include "base/check.h"

#include <string.h>

#define MODE_FACTOR 8u
#define SAME_SESSION 32u
#define OF_CLAIM 64u
#define HAS_REPORT 128u
#define NUMBER_MAX_BYTES 10

_Static_assert(HOLD_TIMED_OUT == MODE_FACTOR, "a timeout is stored as 0");
_Static_assert(17 * NUMBER_MAX_BYTES + 4 * CELL_TEXT_MAX_BYTES + CELL_REASON_MAX_BYTES <=
		       HISTORY_PAGE_MAX_BYTES,
	       "every hold fits into an empty page");

/* ---- writing ------------------------------------------------------------------------------- */

static uint8_t *put_number(uint8_t *at, uint64_t n)
{
	for (; n >= 0x80; n >>= 7)
		*at++ = (uint8_t)(n | 0x80);
	*at++ = (uint8_t)n;
	return at;
}

static uint8_t *put_text(uint8_t *at, struct bytes text, size_t max_bytes)
{
	CHECK(text.size <= max_bytes);
	at = put_number(at, text.size);
	if (text.size > 0)
		memcpy(at, text.data, text.size);
	return at + text.size;
}

size_t hold_write(const struct past_hold *hold, const struct hold_base *base,
		  uint8_t ret_bytes[HISTORY_PAGE_MAX_BYTES])
{
	const bool same = hold->session.n == base->session.n;
	const unsigned end = hold->end == HOLD_DIED ? 0 : hold->end % MODE_FACTOR;
	uint8_t *at = ret_bytes;

	at = put_number(at, end + MODE_FACTOR * hold->mode + (same ? SAME_SESSION : 0) +
				    (hold->is_claim ? OF_CLAIM : 0) +
				    (hold->report != 0 ? HAS_REPORT : 0));
	if (hold->report != 0)
		at = put_number(at, hold->report);
	at = put_number(at, hold->number - base->number);
	at = put_number(at, hold->ended.n - base->ended.n);
	at = put_number(at, (uint64_t)hold->ended_unix_ms - (uint64_t)base->ended_unix_ms);
	at = put_number(at, (uint64_t)hold->ended_unix_ms - (uint64_t)hold->since_unix_ms);
	at = put_number(at, hold->ended.n - hold->token.n);
	at = put_number(at, hold->handle.n);
	at = put_number(at, hold->waiter_count);
	at = put_number(at, (uint64_t)hold->longest_wait_ms);
	at = put_text(at, hold->owner, CELL_TEXT_MAX_BYTES);
	at = put_text(at, hold->reason, CELL_REASON_MAX_BYTES);
	if (!same) {
		at = put_number(at, hold->ended.n - hold->session.n);
		at = put_number(at, hold->pid);
		at = put_text(at, hold->principal, CELL_TEXT_MAX_BYTES);
		at = put_text(at, hold->host, CELL_TEXT_MAX_BYTES);
		at = put_text(at, hold->command, CELL_TEXT_MAX_BYTES);
	}
	return (size_t)(at - ret_bytes);
}

/* ---- reading ------------------------------------------------------------------------------- */

struct reader {
	struct bytes left;
	bool failed;
};

static uint64_t get_number(struct reader *r, uint64_t max)
{
	uint64_t n = 0;

	for (unsigned shift = 0; shift < 64 && r->left.size > 0; shift += 7) {
		const uint8_t byte = *r->left.data++;

		r->left.size--;
		n |= (uint64_t)(byte & 0x7f) << shift;
		if (byte < 0x80 && n <= max)
			return n;
		if (byte < 0x80)
			break;
	}
	r->failed = true;
	return 0;
}

static struct bytes get_text(struct reader *r, size_t max_bytes)
{
	const size_t size = get_number(r, max_bytes);
	const struct bytes text = {r->left.data, size};

	if (size > r->left.size) {
		r->failed = true;
		return BYTES_NONE;
	}
	r->left.data += size;
	r->left.size -= size;
	return text;
}

/* Turns the hold before into the next one. */
static bool hold_read(struct reader *r, struct past_hold *hold)
{
	const uint64_t head = get_number(r, 2 * HAS_REPORT - 1), before = hold->number;

	hold->end = (enum hold_end)(head % MODE_FACTOR);
	hold->is_claim = head % HAS_REPORT >= OF_CLAIM;
	hold->report = head >= HAS_REPORT ? get_number(r, UINT64_MAX) : 0;
	if (head % MODE_FACTOR == 0)
		hold->end = hold->is_claim ? HOLD_TIMED_OUT : HOLD_DIED;
	hold->mode = (enum lock_mode)(head % SAME_SESSION / MODE_FACTOR);
	hold->number += get_number(r, UINT64_MAX - hold->number);
	hold->ended.n += get_number(r, REVISION_MAX - hold->ended.n);
	hold->ended_unix_ms = (int64_t)((uint64_t)hold->ended_unix_ms + get_number(r, UINT64_MAX));
	hold->since_unix_ms = (int64_t)((uint64_t)hold->ended_unix_ms - get_number(r, UINT64_MAX));
	hold->token.n = hold->ended.n - get_number(r, UINT64_MAX);
	hold->handle.n = get_number(r, UINT64_MAX);
	hold->waiter_count = (uint32_t)get_number(r, CELL_WAITERS_MAX);
	hold->longest_wait_ms = (int64_t)get_number(r, INT64_MAX);
	hold->owner = get_text(r, CELL_TEXT_MAX_BYTES);
	hold->reason = get_text(r, CELL_REASON_MAX_BYTES);
	if (head % OF_CLAIM < SAME_SESSION) {
		hold->session.n = hold->ended.n - get_number(r, UINT64_MAX);
		hold->pid = (uint32_t)get_number(r, UINT32_MAX);
		hold->principal = get_text(r, CELL_TEXT_MAX_BYTES);
		hold->host = get_text(r, CELL_TEXT_MAX_BYTES);
		hold->command = get_text(r, CELL_TEXT_MAX_BYTES);
	}
	return !r->failed && hold->number > before &&
	       (hold->mode == LOCK_SHARED || hold->mode == LOCK_EXCLUSIVE) && hold->session.n != 0;
}

uint32_t holds_read(struct bytes holds, struct past_hold ret_holds[HISTORY_PAGE_HOLDS_MAX])
{
	struct reader r = {.left = holds};
	struct past_hold hold = {0};
	uint32_t count = 0;

	while (r.left.size > 0) {
		if (count == HISTORY_PAGE_HOLDS_MAX || !hold_read(&r, &hold))
			return 0;
		ret_holds[count++] = hold;
	}
	return count;
}
