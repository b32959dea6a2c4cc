/*
 * Keeps the route to a listed cell current. While a session searches for its master, the table of
 * cells is reread and DNS is queried every few seconds. If either fails, the last good result stays
 * in use. The library and the gateway both pass the results to session_redirect().
 */
#ifndef CHUBBY_ROUTE_REFRESH_H
#define CHUBBY_ROUTE_REFRESH_H

#include "support/cell_route.h"
#include "support/server_list.h"

/* A refresh belongs to one thread at a time, and does nothing unless `route.is_listed`. */
struct route_refresh {
	struct cell_route route; /* owned */
	struct lookup *lookup;   /* owned; NULL: no DNS query is pending */
	int64_t due_ns;
	int64_t dns_wait_ns; /* how long a new session waits before it uses the previous answer */
	bool has_servers;    /* the session has received some */
	void (*wake)(void *context); /* called on another thread when DNS has answered */
	void *context;
};

enum route_news {
	ROUTE_NO_NEWS,
	ROUTE_FOUND,   /* the caller releases *ret_servers, which may be the same as before */
	ROUTE_MISSING, /* a new session gets no servers, and *ret_error says why */
};

/* Starts over for a new session that searches from `at_ns` on, for at most `connect_ns`. */
void route_refresh_begin(struct route_refresh *r, int64_t at_ns, int64_t connect_ns,
			 bool has_servers);
void route_refresh_release(struct route_refresh *r);
/* Returns when the next step is due, if the session is searching then. */
int64_t route_refresh_due_ns(const struct route_refresh *r);
/* Call this when it is due, and after `wake`. It does not wait for DNS. */
enum route_news route_refresh_step(struct route_refresh *r, int64_t now_ns, bool is_searching,
				   struct server_list *ret_servers, struct chubby_error *ret_error);

#endif
