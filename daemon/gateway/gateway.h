/*
 * gateway: the process around daemon/zookeeper. It stores nothing, and has one thread for all
 * ZooKeeper clients. The HTTP API, the web pages and the reading of certificates have threads of
 * their own.
 *
 *   settings.c   flags and the file
 *   gateway.c    the loop; the life of the session and of the layer; signals
 *   cell_link.c  the session core with its transport, in whose epoll the loop waits
 *   listener.c   the sockets that listen
 *   figures.c    the metrics
 *   zookeeper/   the connections of ZooKeeper clients, and their users file
 *   http/        the HTTP API for claims
 *
 * One iteration reads all ready sockets, and runs the layer. When the transport has nothing more to
 * report, the calls leave in one write, and then each client's answers in one write.
 */
#ifndef CHUBBY_GATEWAY_GATEWAY_H
#define CHUBBY_GATEWAY_GATEWAY_H

#include "gateway/settings.h"

enum gateway_exit {
	GATEWAY_STOPPED,        /* by a signal; with `check`: it would start */
	GATEWAY_WRONG_SETTINGS, /* another start would not help */
	GATEWAY_FAILED,
};

/* Serves until SIGTERM or SIGINT. With `s->check` it only looks at the files and addresses. Unless
 * it was STOPPED, *ret_trouble is a sentence that the caller frees. */
enum gateway_exit gateway_run(struct gateway_settings *s, char **ret_trouble);

#endif
