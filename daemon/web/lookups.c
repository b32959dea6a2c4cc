#include "web/lookups.h"

#include <string.h>

#include "base/check.h"

static bool question_equal(const struct web_question *a, const struct web_question *b)
{
	return a->kind == b->kind && a->filtered == b->filtered &&
	       bytes_equal(a->subject, b->subject) && bytes_equal(a->after, b->after);
}

static struct bytes keep(struct bytes text, uint8_t ret_text[WEB_ARGUMENT_MAX_BYTES])
{
	CHECK(text.size <= WEB_ARGUMENT_MAX_BYTES);
	if (text.size > 0)
		memcpy(ret_text, text.data, text.size);
	return (struct bytes){ret_text, text.size};
}

const struct lookup *lookups_ask(struct lookups *l, const struct web_question *q, int64_t now_ns)
{
	struct lookup *unused = NULL;

	for (struct lookup *row = l->rows; row < l->rows + LOOKUPS_MAX; row++) {
		if (row->state == LOOKUP_ANSWERED && now_ns - row->at_ns >= LOOKUP_KEPT_NS) {
			buffer_release(&row->text);
			row->state = LOOKUP_FREE;
		}
		if (row->state == LOOKUP_FREE)
			unused = row;
		else if (question_equal(q, &row->question))
			return row;
	}
	if (unused != NULL) {
		*unused = (struct lookup){.state = LOOKUP_ASKED, .question = *q, .at_ns = now_ns};
		unused->question.subject = keep(q->subject, unused->subject);
		unused->question.after = keep(q->after, unused->after);
	}
	return unused;
}

struct lookup *lookups_next(struct lookups *l)
{
	struct lookup *oldest = NULL;

	for (struct lookup *row = l->rows; row < l->rows + LOOKUPS_MAX; row++) {
		if (row->state == LOOKUP_ASKED && (oldest == NULL || row->at_ns < oldest->at_ns))
			oldest = row;
	}
	return oldest;
}

void lookup_answer(struct lookup *row, bool good, struct buffer text, int64_t now_ns)
{
	row->state = LOOKUP_ANSWERED;
	row->good = good;
	row->text = text;
	row->at_ns = now_ns;
}

void lookups_release(struct lookups *l)
{
	for (size_t i = 0; i < LOOKUPS_MAX; i++)
		buffer_release(&l->rows[i].text);
}
