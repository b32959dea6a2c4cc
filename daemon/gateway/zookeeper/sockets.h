/*
 * sockets: the connections of a gateway's clients. It accepts them within the limits, does their
 * TLS, and moves bytes between them and the layer.
 */
#ifndef CHUBBY_GATEWAY_SOCKETS_H
#define CHUBBY_GATEWAY_SOCKETS_H

#include "gateway/listener.h"
#include "gateway/settings.h"
#include "tls/tls.h"
#include "zookeeper/protocol/zookeeper.h"

/* Why a connection did not reach the layer. */
enum sockets_refusal {
	REFUSED_LIMIT,
	REFUSED_ADDRESS_LIMIT,
	REFUSED_FILES, /* counts the pauses, in which connections wait in the kernel */
	REFUSED_TLS,
	REFUSED_COUNT,
};

struct sockets_figures {
	uint64_t connections, connections_limit;
	uint64_t refused[REFUSED_COUNT];
};

struct sockets;

/* All arguments are borrowed. `tls` may be NULL. sockets_read() reports when `signals` can be read.
 * NULL: the process has no descriptors left. */
struct sockets *sockets_new(const struct gateway_settings *settings, const struct listener *l,
			    struct tls_server *tls, int signals);
/* Closes all connections. NULL is allowed. */
void sockets_free(struct sockets *s);
/* Returns the descriptor that can be read when sockets_read() has work. */
int sockets_descriptor(const struct sockets *s);

/* Closes all connections, and gives later ones to this layer. NULL: none are accepted. */
void sockets_serve(struct sockets *s, struct zookeeper *z);
/* Accepts connections, and reads from those that are ready, once from each. True: `signals` can be
 * read. */
bool sockets_read(struct sockets *s);
/* Sends what the layer has for its clients, and closes those that it has ended. True: the layer was
 * told something that it may have to act on. */
bool sockets_write(struct sockets *s);
/* Does what is due; call it a few times in each second. */
void sockets_tick(struct sockets *s, int64_t now_ns);

const struct sockets_figures *sockets_figures(const struct sockets *s);

#endif
