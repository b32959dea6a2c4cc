#include "support/log_limit.h"

#include "base/bytes.h"

#include <string.h>

void log_pause_begin(struct log_pause *p, bool same, int64_t now_ns)
{
	p->pause_ns = same ? time_earlier(p->pause_ns * 2, LOG_PAUSE_MAX_NS) : LOG_PAUSE_FIRST_NS;
	p->written_ns = now_ns;
}

bool log_pause_is_over(const struct log_pause *p, int64_t now_ns)
{
	return now_ns - p->written_ns >= p->pause_ns;
}

/* The place of the line with that hash, or else the one to use for it: that of the line which was
 * written longest ago. */
static struct log_limit_line *find_line(struct log_limit *l, uint64_t hash)
{
	struct log_limit_line *oldest = &l->lines[0];

	for (uint32_t i = 0; i < LOG_LIMIT_REMEMBERED; i++) {
		if (l->lines[i].hash == hash)
			return &l->lines[i];
		if (l->lines[i].pause.written_ns < oldest->pause.written_ns)
			oldest = &l->lines[i];
	}
	return oldest;
}

static bool new_line_is_allowed(struct log_limit *l, int64_t now_ns)
{
	if (l->full_ns < now_ns)
		l->full_ns = now_ns;
	if (l->full_ns + LOG_LIMIT_NEW_EVERY_NS >
	    now_ns + LOG_LIMIT_NEW_MAX * LOG_LIMIT_NEW_EVERY_NS)
		return false;
	l->full_ns += LOG_LIMIT_NEW_EVERY_NS;
	return true;
}

bool log_limit_allows(struct log_limit *l, const char *line, int64_t now_ns)
{
	uint64_t hash = bytes_hash(bytes_of_text(line)) | 1;
	struct log_limit_line *at = find_line(l, hash);
	bool same = at->hash == hash;

	if (same ? !log_pause_is_over(&at->pause, now_ns) : !new_line_is_allowed(l, now_ns))
		return false;
	at->hash = hash;
	log_pause_begin(&at->pause, same, now_ns);
	return true;
}

static bool is_about_a_message(const char *note)
{
	static const char end[] = "; ignored";
	size_t size = strlen(note);

	return size >= sizeof(end) - 1 && strcmp(note + size - (sizeof(end) - 1), end) == 0;
}

bool log_limit_allows_note(struct log_limit *l, const char *note, int64_t now_ns)
{
	uint64_t hash = bytes_hash(bytes_of_text(note)) | 1;
	struct log_limit_line *at = find_line(l, hash);

	if (!is_about_a_message(note))
		return true;
	if (at->hash == hash && !log_pause_is_over(&at->pause, now_ns))
		return false;
	at->hash = hash;
	log_pause_begin(&at->pause, false, now_ns);
	return true;
}
