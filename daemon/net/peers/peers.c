/*
 * The list of peers: replicas come, move and leave while others work. And where each is dialled:
 *
 *   where net_peer_set() said --(no answer, and there is a hint)--> where the hint says
 *              ^--------------------------(no answer, or lost)-----------------+
 */
#include "support/log.h"
#include "net/peers/peers.h"

#include <string.h>

/* Attempts for which a hint is good. The replica that gave it gives it again. */
#define HINT_TURNS 10
/* The bounds of the timeout for connecting to a peer. A long lease raises both. */
#define CONNECT_LEAST_NS (300 * NS_PER_MS)
#define CONNECT_MAX_NS (10 * NS_PER_S)

static bool may_be_anywhere(const struct net_config *config)
{
	return config->insecure_plaintext_beyond_loopback || config->tls_peer != NULL;
}

struct peers *peers_new(const struct net_config *config)
{
	struct peers *p = mem_zalloc(sizeof(*p));

	p->self = config->self;
	p->self.protocol = CODEC_PROTOCOL;
	p->self.peer_address = BYTES_NONE;
	p->self.reads_short_seen = true;
	clock_random_bytes(&p->self.process, sizeof(p->self.process));
	p->format = config->format;
	p->timeout_ns = config->lease_ns / 4 * 3;
	if (p->timeout_ns < CONNECT_LEAST_NS)
		p->timeout_ns = CONNECT_LEAST_NS;
	p->links_due_ns = TIME_NEVER;
	p->beyond_loopback = may_be_anywhere(config);
	return p;
}

void peers_cancel(struct net *n)
{
	for (uint32_t i = 0; i < n->peers->count; i++) {
		resolver_release(&n->peers->all[i].resolver);
		link_cancel(&n->peers->all[i].links[0]);
		link_cancel(&n->peers->all[i].links[1]);
	}
}

void peers_release_links(struct net *n)
{
	for (uint32_t i = 0; i < n->peers->count; i++) {
		link_release(&n->peers->all[i].links[0]);
		link_release(&n->peers->all[i].links[1]);
	}
}

void peers_free(struct peers *p)
{
	for (uint32_t i = 0; i < p->count; i++) {
		free(p->all[i].address);
		free(p->all[i].other);
	}
	free(p->own_address);
	peer_tls_free(p->tls);
	free(p);
}

int64_t peers_timeout_max_ns(const struct net *n)
{
	return time_later(2 * n->peers->timeout_ns, CONNECT_MAX_NS);
}

struct peer *peer_find(struct net *n, struct replica_id replica)
{
	for (uint32_t i = 0; i < n->peers->count; i++)
		if (!n->peers->all[i].left && replica_equal(n->peers->all[i].replica, replica))
			return &n->peers->all[i];
	return NULL;
}

bool net_peer_connected(const struct net *n, struct replica_id replica)
{
	const struct peer *p = peer_find((struct net *)(uintptr_t)n, replica);

	return p != NULL && p->links[0].state == LINK_UP;
}

bool net_peer_takes_bulk(struct net *n, struct replica_id replica)
{
	const struct peer *p = peer_find(n, replica);

	return p != NULL && p->links[1].state == LINK_UP;
}

bool net_peer_reads_short_seen(struct net *n, struct replica_id replica)
{
	const struct peer *p = peer_find(n, replica);

	return p != NULL && p->links[0].reads_short_seen;
}

uint32_t net_peers(const struct net *n, struct replica_id ret_peers[MEMBERS_MAX])
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < n->peers->count && count < MEMBERS_MAX; i++)
		if (!n->peers->all[i].left)
			ret_peers[count++] = n->peers->all[i].replica;
	return count;
}

/* Without TLS only what is loopback by its spelling is dialled. */
static enum error peer_address_check(bool beyond_loopback, const char *address, char **ret_trouble)
{
	struct address a;
	const char *wrong = address_parse(bytes_of_text(address), &a);

	if (wrong == NULL && !beyond_loopback && !address_is_loopback(&a))
		wrong = "it is beyond loopback, where plaintext could be read and forged: encrypt "
			"with --tls and --tls-peer, see docs/security.md, or use a loopback "
			"address";
	if (wrong == NULL)
		return ERROR_OK;
	*ret_trouble = mem_format("the peer's address \"%s\": %s", address, wrong);
	return ERROR_INVALID_ARGUMENT;
}

static void peer_begin(struct net *n, struct peer *p, const struct net_peer_config *about)
{
	*p = (struct peer){.replica = about->replica,
			   .address = mem_strdup(about->address),
			   .incarnation = about->incarnation};
	resolver_init(&p->resolver, p->address);
	peer_link_open(n, p, false);
	peer_link_open(n, p, true);
}

enum error peers_check(const struct net_config *config, char **ret_trouble)
{
	enum error e = ERROR_OK;

	for (uint32_t i = 0; e == ERROR_OK && i < config->peer_count; i++)
		e = peer_address_check(may_be_anywhere(config), config->peers[i].address,
				       ret_trouble);
	return e;
}

void peers_add(struct net *n, const struct net_config *config)
{
	CHECK(config->peer_count <= MEMBERS_MAX);
	for (uint32_t i = 0; i < config->peer_count; i++) {
		if (!replica_equal(config->peers[i].replica, config->self.replica))
			peer_begin(n, &n->peers->all[n->peers->count++], &config->peers[i]);
	}
}

/* ---- where they are ------------------------------------------------------------------------- */

static void peer_dial_at(struct net *n, struct peer *p, char *address)
{
	p->address = address;
	resolver_release(&p->resolver);
	resolver_init(&p->resolver, address);
	/* The lookup of the former address was given up, so links must not wait for it. */
	link_named(n);
}

static void peer_swap(struct net *n, struct peer *p)
{
	char *from = p->address;

	peer_dial_at(n, p, p->other);
	p->other = from;
	p->strays = !p->strays;
}

static void hint_forget(struct peer *p)
{
	CHECK(!p->strays);
	free(p->other);
	p->other = NULL;
}

bool peer_turn(struct net *n, struct peer *p)
{
	/* A replica that calls, and so gives a hint, may have begun to listen after the last
	 * attempt: its own address gets another one first. */
	if (p->other == NULL || (!p->strays && p->links[0].dialled_ns < p->hinted_ns))
		return false;
	if (!p->strays && p->hint_turns == 0) {
		hint_forget(p);
		return false;
	}
	peer_swap(n, p);
	if (p->strays)
		p->hint_turns--;
	return p->strays;
}

void peer_reached(struct peer *p)
{
	if (p->strays)
		p->hint_turns = HINT_TURNS;
	else
		hint_forget(p);
}

void peer_lost(struct net *n, struct peer *p)
{
	if (p->strays)
		peer_swap(n, p);
}

void peer_hint(struct net *n, struct peer *p, struct bytes address)
{
	char **hint = p->strays ? &p->address : &p->other;
	const char *said = p->strays ? p->other : p->address;
	char *text, *trouble = NULL;

	if (p->links[0].state == LINK_UP || address.size == 0 ||
	    bytes_equal(address, bytes_of_text(said)))
		return;
	text = bytes_to_text(address);
	if (peer_address_check(n->peers->beyond_loopback, text, &trouble) != ERROR_OK) {
		free(trouble);
		free(text);
		return;
	}
	p->hint_turns = HINT_TURNS;
	/* A repeated hint must neither postpone its own turn nor interrupt a slow handshake. */
	if (*hint == NULL || strcmp(*hint, text) != 0) {
		p->hinted_ns = clock_now_ns();
		link_reset_timeouts(n, p);
	}
	free(*hint);
	if (p->strays)
		peer_dial_at(n, p, text);
	else
		p->other = text;
}

bool net_peer_hint(struct net *n, struct replica_id replica, struct bytes peer_address)
{
	struct peer *p = peer_find(n, replica);

	if (p != NULL)
		peer_hint(n, p, peer_address);
	return p != NULL;
}

const char *net_peer_strays(struct net *n, struct replica_id replica)
{
	const struct peer *p = peer_find(n, replica);

	return p != NULL && p->strays && p->links[0].state == LINK_UP ? p->address : NULL;
}

/* Notes where the peer is to be dialled now. As long as it is reached where it was, that stays as a
 * hint. */
static void peer_move(struct net *n, struct peer *p, const char *address)
{
	bool reached = p->links[0].state == LINK_UP;

	if (!reached)
		link_reset_timeouts(n, p);
	if (p->strays && strcmp(p->address, address) == 0) {
		p->strays = false;
		hint_forget(p);
	} else if (p->strays || reached) {
		free(p->other);
		p->other = mem_strdup(address);
		p->strays = true;
		p->hint_turns = HINT_TURNS;
	} else {
		free(p->address);
		peer_dial_at(n, p, mem_strdup(address));
	}
}

/* ---- the list ------------------------------------------------------------------------------- */

static bool is_free(const struct peer *p)
{
	return p->left && link_is_over(&p->links[0]) && link_is_over(&p->links[1]) &&
	       p->inbound[0] == NULL && p->inbound[1] == NULL;
}

static void peer_release(struct peer *p)
{
	link_release(&p->links[0]);
	link_release(&p->links[1]);
	resolver_release(&p->resolver);
	free(p->address);
	free(p->other);
}

/* Returns NULL if too many former peers are still ending. */
static struct peer *place_for_peer(struct net *n)
{
	for (uint32_t i = 0; i < n->peers->count; i++) {
		if (!is_free(&n->peers->all[i]))
			continue;
		peer_release(&n->peers->all[i]);
		return &n->peers->all[i];
	}
	return n->peers->count < NET_PEERS_MAX ? &n->peers->all[n->peers->count++] : NULL;
}

void net_address_set(struct net *n, const char *peer_address)
{
	if (n->peers->own_address != NULL && strcmp(n->peers->own_address, peer_address) == 0)
		return;
	free(n->peers->own_address);
	n->peers->own_address = mem_strdup(peer_address);
	n->peers->self.peer_address = bytes_of_text(n->peers->own_address);
}

enum error net_peer_set(struct net *n, const struct net_peer_config *peer, char **ret_trouble)
{
	const char *address = peer->address;
	struct peer *p = peer_find(n, peer->replica);
	enum error e = peer_address_check(n->peers->beyond_loopback, address, ret_trouble);

	if (e != ERROR_OK)
		return e;
	if (p != NULL)
		p->incarnation = peer->incarnation;
	if (p != NULL && p->retired) {
		p->retired = false;
		link_wake(n, p);
	}
	if (p != NULL && strcmp(p->strays ? p->other : p->address, address) == 0)
		return ERROR_OK;
	if (p != NULL) {
		log_info("net: replica %u is at %s now", peer->replica.n, address);
		peer_move(n, p, address);
		link_wake(n, p);
		return ERROR_OK;
	}
	p = place_for_peer(n);
	if (p == NULL) {
		*ret_trouble = mem_strdup("too many replicas came and went at once");
		return ERROR_RESOURCE_EXHAUSTED;
	}
	peer_begin(n, p, peer);
	return ERROR_OK;
}

void net_peer_retire(struct net *n, struct replica_id replica)
{
	struct peer *p = peer_find(n, replica);

	if (p == NULL)
		return;
	p->retired = true;
	for (int bulk = 0; bulk < 2; bulk++)
		peer_trouble_end(&p->links[bulk].trouble);
}

void net_peer_remove(struct net *n, struct replica_id replica)
{
	struct peer *p = peer_find(n, replica);

	if (p == NULL)
		return;
	p->left = true;
	for (int bulk = 0; bulk < 2; bulk++) {
		p->links[bulk].retry_ns = TIME_NEVER;
		p->links[bulk].naming = false;
		link_cancel(&p->links[bulk]);
		inbound_end_peer(n, p, bulk, "the replica is not a member of this cell any more");
	}
}

/* Verifies the certificates of connected peers again, and ends connections that are refused now. */
static void peers_verify(struct net *n)
{
	for (uint32_t i = 0; i < n->peers->count; i++) {
		struct peer *p = &n->peers->all[i];

		for (int bulk = 0; bulk < 2; bulk++) {
			link_verify(n, &p->links[bulk]);
			if (p->inbound[bulk] != NULL)
				inbound_verify(n, p->inbound[bulk]);
		}
	}
}

void peers_woken(struct net *n)
{
	link_named(n);
	if (peer_tls_renew(n->peers->tls))
		peers_verify(n);
}

void net_format_set(struct net *n, uint32_t format)
{
	if (format == n->peers->format)
		return;
	n->peers->format = format;
	/* The next hello of such a peer is refused. */
	for (uint32_t i = 0; i < n->peers->count; i++) {
		struct peer *p = &n->peers->all[i];

		for (int bulk = 0; bulk < 2 && p->format < format; bulk++) {
			link_cancel(&p->links[bulk]);
			inbound_end_peer(n, p, bulk, hello_too_old);
		}
	}
}

int64_t net_peer_heard_ns(struct net *n, struct replica_id replica)
{
	const struct peer *p = peer_find(n, replica);

	return p != NULL ? p->heard_ns : 0;
}

const char *net_peer_trouble(struct net *n, struct replica_id replica)
{
	const struct peer *p = peer_find(n, replica);
	const struct peer_trouble *t = p != NULL ? &p->links[0].trouble : NULL;

	return t != NULL && t->failing && t->written[0] != '\0' ? t->written : NULL;
}
