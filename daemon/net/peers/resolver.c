/*
 * Looks up where a peer is. Its name is looked up anew while it is dialled, since it may have
 * moved, and by the system's resolver, on a thread of its own: gRPC's resolver waits for a silent
 * DNS server even where /etc/hosts has the answer. While the answer is late, the peer is tried
 * where it was last.
 */
#include "base/os/place.h"
#include "net/peers/peers.h"

#include <string.h>

/* The time for which an answer is good for further attempts: more questions would only burden a DNS
 * server. */
#define FRESH_NS NS_PER_S
#define RECALL_AFTER_NS (200 * NS_PER_MS)
/* The name of a restarting pod is absent for less than this. */
#define ABSENCE_NS (60 * NS_PER_S)

/* The times for one lookup after the other, as long as no DNS server answers: a slow one gets its
 * time. */
static const int timeout_s[] = {1, 1, 2, 5};
#define TIMEOUT_STEP_MAX (sizeof(timeout_s) / sizeof(timeout_s[0]) - 1)

void resolver_init(struct resolver *r, const char *address)
{
	*r = (struct resolver){.answered_ns = INT64_MIN};
	CHECK(address_parse(bytes_of_text(address), &r->address) == NULL);
	r->is_number = address_is_number(&r->address);
}

void resolver_release(struct resolver *r)
{
	lookup_end(r->lookup);
	r->lookup = NULL;
}

/* A late denial can hide a slow search domain. If the first name server is dead, however, every
 * denial is late, and longer timeouts would only delay the peer's return. */
static int next_timeout_s(const struct resolver *r)
{
	const struct names_found *f = &r->found;

	if (f->unanswered && f->is_denied &&
	    (f->count == 0 || r->answered_ns - r->failing_since_ns >= ABSENCE_NS))
		return timeout_s[TIMEOUT_STEP_MAX];
	return timeout_s[r->timeout_step];
}

static void answer_take(struct resolver *r, int64_t now_ns)
{
	const struct names_found *f = r->lookup != NULL ? lookup_look(r->lookup) : NULL;

	if (f == NULL)
		return;
	/* Lookups stop while the peer is connected, so an earlier failure may be long over. */
	if (r->found.trouble[0] == '\0' || now_ns - r->answered_ns >= ABSENCE_NS)
		r->failing_since_ns = now_ns;
	if (f->unanswered && !f->is_denied && r->timeout_step < TIMEOUT_STEP_MAX)
		r->timeout_step++;
	r->found = *f;
	r->answered_ns = now_ns;
	resolver_release(r);
}

static void lookup_done(void *context)
{
	net_wake(context);
}

static bool is_fresh(const struct resolver *r, int64_t now_ns)
{
	return r->answered_ns != INT64_MIN && (r->is_number || now_ns < r->answered_ns + FRESH_NS);
}

bool resolver_find(struct net *n, struct resolver *r, int64_t now_ns, int64_t *ret_again_ns)
{
	answer_take(r, now_ns);
	if (r->lookup == NULL && !is_fresh(r, now_ns)) {
		r->asked_ns = now_ns;
		r->lookup = lookup_begin(&r->address, next_timeout_s(r), lookup_done, n);
		answer_take(r, now_ns);
	}
	if (r->lookup == NULL)
		return true;
	if (r->found.count == 0)
		*ret_again_ns = TIME_NEVER; /* lookup_done() comes first */
	else
		*ret_again_ns = r->asked_ns + RECALL_AFTER_NS;
	return now_ns >= *ret_again_ns;
}

/* gRPC wants a percent sign as %25. */
void resolver_target(const struct names_place *p, char ret_text[RESOLVER_TARGET_BYTES])
{
	char digits[PLACE_TEXT_BYTES];
	size_t used = 5;

	place_format(p, digits);
	memcpy(ret_text, p->address.ss_family == AF_INET6 ? "ipv6:" : "ipv4:", used);
	for (const char *at = digits; *at != '\0' && used < RESOLVER_TARGET_BYTES - 4; at++) {
		ret_text[used++] = *at;
		if (*at == '%') {
			ret_text[used++] = '2';
			ret_text[used++] = '5';
		}
	}
	ret_text[used] = '\0';
}
