/*
 * Makes the servers listen. gRPC takes a name, binds what it can of it, and says nothing about the
 * rest: a client that comes by the other address would reach another program. So gRPC gets one
 * address in digits after the other here, and if one of them is taken the replica does not start.
 */
#include "support/log.h"
#include "base/os/place.h"
#include "net/peers/peers.h"
#include "net/server.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* A silent DNS server must not keep a replica from its start for long; /etc/hosts costs nothing. */
#define LOOKUP_TIMEOUT_S 5

__attribute__((format(printf, 3, 4))) static enum error refuse(char **ret_trouble, enum error e,
							       const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	*ret_trouble = mem_vformat(format, arguments);
	va_end(arguments);
	return e;
}

static bool is_any_v4(const struct names_place *p)
{
	return p->address.ss_family == AF_INET &&
	       ((const struct sockaddr_in *)&p->address)->sin_addr.s_addr == htonl(INADDR_ANY);
}

/* Returns [::] at the port of 0.0.0.0. */
static struct names_place v6_beside(const struct names_place *v4)
{
	struct names_place six = {.size = sizeof(struct sockaddr_in6)};

	six.address.ss_family = AF_INET6;
	place_set_port(&six, place_port(v4));
	return six;
}

/* Listens for an acceptor of this process. Returns 0, or the errno that says why not. */
static int listen_own(struct server *s, const struct names_place *p)
{
	struct names_place bound = {.size = sizeof(bound.address)};
	int fd, code = place_listen(p, false, &fd);

	if (code != 0)
		return code;
	CHECK(getsockname(fd, (struct sockaddr *)&bound.address, &bound.size) == 0);
	s->port = place_port(&bound);
	if (s->tls != NULL)
		tls_acceptor_listen(s->tls, fd);
	else
		plain_acceptor_listen(s->plain, fd);
	return 0;
}

/* Makes gRPC listen. Returns 0, or the errno that says why not. */
static int listen_grpc(struct server *s, const struct names_place *p, struct peer_tls *tls)
{
	struct names_place six = v6_beside(p);
	grpc_server_credentials *credentials;
	char text[PLACE_TEXT_BYTES];
	int beside = -1, code = 0, port;

	/*
	 * gRPC takes both wildcards for one, and would listen on [::] as well, though it was not
	 * asked to. When [::] is taken it makes do with 0.0.0.0. So this process takes it for a
	 * moment.
	 */
	if (is_any_v4(p))
		code = place_listen(&six, true, &beside);
	if (code != 0 && code != EADDRINUSE && !place_is_elsewhere(code))
		return code;
	place_format(p, text);
	credentials = peer_tls_server(tls);
	port = grpc_server_add_http2_port(s->grpc, text, credentials);
	grpc_server_credentials_release(credentials);
	if (beside >= 0)
		close(beside);
	if (port <= 0) {
		/* gRPC does not say why, so the same is tried again here. */
		code = place_listen(p, false, &beside);
		if (code == 0)
			close(beside);
		return code != 0 ? code : EADDRINUSE; /* it was, a moment ago */
	}
	s->port = port;
#ifdef GRPC_IS_OLD
	struct names_place bound = *p;

	place_set_port(&bound, (uint16_t)port);
	listener_watch_init(&s->watches[s->watch_count++], (struct sockaddr *)&bound.address,
			    bound.size, peer_tls_is_on(tls));
#endif
	return 0;
}

/* Writes to the log that an address is missing. It may come after the start, as from a DHCP server.
 */
static void log_elsewhere(const char *purpose, const char *address, const struct names_place *p)
{
	char text[PLACE_TEXT_BYTES];

	if (place_is_loopback(p))
		return;
	place_format(p, text);
	log_info("net: %s is %s as well, which this machine does not have now: it does not listen "
		 "for %s there until it is restarted",
		 address, text, purpose);
}

static enum error bind_all(struct net *n, struct server *s, const char *purpose,
			   const char *address, const struct names_found *f, char **ret_trouble)
{
	int code = 0, elsewhere = 0;
	char text[PLACE_TEXT_BYTES] = "";
	bool same, missing[NAMES_PLACES_MAX] = {false};

	for (uint32_t i = 0; i < f->count; i++) {
		code = s->tls != NULL || s->plain != NULL
			       ? listen_own(s, &f->places[i])
			       : listen_grpc(s, &f->places[i], n->peers->tls);
		if (code != 0 && !place_is_elsewhere(code)) {
			place_format(&f->places[i], text);
			break;
		}
		missing[i] = code != 0;
		elsewhere = code != 0 ? code : elsewhere;
		code = 0;
	}
	for (uint32_t i = 0; code == 0 && s->port > 0 && i < f->count; i++) {
		if (missing[i])
			log_elsewhere(purpose, address, &f->places[i]);
	}
	if (code == 0 && s->port > 0)
		return ERROR_OK;
	if (code == 0)
		return refuse(ret_trouble, ERROR_UNAVAILABLE,
			      "cannot listen for %s on %s: %s; if this machine has another address "
			      "by now, say it with --listen and --listen-peer",
			      purpose, address, strerror(elsewhere));
	same = strcmp(text, address) == 0;
	return refuse(ret_trouble, ERROR_UNAVAILABLE, "cannot listen for %s on %s%s%s: %s%s",
		      purpose, address, same ? "" : ", which is ", same ? "" : text, strerror(code),
		      code == EADDRINUSE ? "; stop the other process or choose another port" : "");
}

enum error server_listen(struct net *n, struct server *s, const char *purpose, const char *address,
			 bool beyond_loopback, char **ret_trouble)
{
	struct names_found found;
	struct address a;
	const char *wrong = address_parse(bytes_of_text(address), &a);

	if (wrong != NULL)
		return refuse(ret_trouble, ERROR_INVALID_ARGUMENT,
			      "cannot listen for %s on \"%s\": %s", purpose, address, wrong);
	places_find(&a, LOOKUP_TIMEOUT_S, &found);
	if (found.count == 0)
		return refuse(ret_trouble, ERROR_UNAVAILABLE, "cannot listen for %s on %s: %s",
			      purpose, address, found.trouble);
	for (uint32_t i = 0; i < found.count; i++) {
		if (!beyond_loopback && !place_is_loopback(&found.places[i]))
			return refuse(ret_trouble, ERROR_INVALID_ARGUMENT,
				      "%s for %s is beyond loopback, where plaintext could be read "
				      "and forged: encrypt with --tls and --tls-peer, see "
				      "docs/security.md, or use a loopback address",
				      address, purpose);
	}
	if (found.count > 1 || is_any_v4(&found.places[0]))
		places_choose_port(&found);
	return bind_all(n, s, purpose, address, &found, ret_trouble);
}
