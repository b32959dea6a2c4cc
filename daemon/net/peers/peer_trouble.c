#include "net/peers/peer_trouble.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

/* "failed to connect to all addresses; last error: UNKNOWN: ipv4:127.0.0.1:7501: Failed to connect
 * to remote host: Connection refused". When time ran out, gRPC names what it did last. */
const char *peer_trouble_reason(const char *status_text, bool in_time)
{
	const char *words = strstr(status_text, "last error: ");

	if (words == NULL)
		return status_text; /* the peer's own */
	if (!in_time && strstr(words, "remote host: ") == NULL)
		return "no answer";
	for (const char *next = words; next != NULL; next = strstr(next + 2, ": "))
		words = next;
	return words + 2;
}

void peer_trouble_init(struct peer_trouble *t, int64_t least_ns)
{
	*t = (struct peer_trouble){.least_ns = least_ns};
}

/* Newer versions of gRPC append the number, as in "Connection refused (111)". */
static int length_without_errno(const char *text)
{
	const char *last = strrchr(text, ' ');
	int end = 0;

	if (last != NULL)
		(void)sscanf(last, " (%*[0-9])%n", &end);
	return (int)(end > 0 && last[end] == '\0' ? (size_t)(last - text) : strlen(text));
}

void peer_trouble_add(struct peer_trouble *t, const char *why, const char *where)
{
	const char *rest = why[0] != '\0' ? why + 1 : "";
	size_t used = strlen(t->round);

	snprintf(t->round + used, sizeof(t->round) - used, "%s%c%.*s%s%s%s", used > 0 ? "; " : "",
		 tolower((unsigned char)why[0]), length_without_errno(rest), rest,
		 where[0] != '\0' ? " (" : "", where, where[0] != '\0' ? ")" : "");
}

static bool is_due(const struct peer_trouble *t, bool same, int64_t now_ns)
{
	if (now_ns < t->since_ns + t->least_ns)
		return false;
	if (t->written[0] == '\0' || same)
		return log_pause_is_over(&t->pause, now_ns);
	return now_ns >= t->pause.written_ns + PEER_TROUBLE_CHANGE_NS;
}

bool peer_trouble_round(struct peer_trouble *t, int64_t now_ns)
{
	bool same = strcmp(t->round, t->written) == 0, due;

	if (!t->failing)
		t->since_ns = now_ns;
	t->failing = true;
	due = is_due(t, same, now_ns);
	if (due) {
		log_pause_begin(&t->pause, same, now_ns);
		memcpy(t->written, t->round, sizeof(t->written));
	}
	t->round[0] = '\0';
	return due;
}

void peer_trouble_end(struct peer_trouble *t)
{
	peer_trouble_init(t, t->least_ns);
}
