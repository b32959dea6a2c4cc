/*
 * Reads the list of servers that an application or a person gives: "host:port,unix:/path". Any
 * number of commas, semicolons, blanks and ends of lines may separate the addresses, so that a file
 * with one address in each line can be used.
 */
#ifndef CHUBBY_SERVER_LIST_H
#define CHUBBY_SERVER_LIST_H

#include "chubby.h"
#include "wire/message.h"

#define SERVER_LIST_MAX 16
/* The addresses at which `chubbyd dev` listens by default. */
#define DEFAULT_SERVERS "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403,127.0.0.1:7404,127.0.0.1:7405"

struct server_list {
	uint32_t count;
	char *addresses[SERVER_LIST_MAX]; /* owned */
};

/* Reads `text`; NULL: $CHUBBY_SERVERS, or else the five ports of `chubbyd dev`. INVALID_ARGUMENT
 * comes with a message. */
MUST_USE enum error server_list_parse(const char *text, struct server_list *ret_list,
				      struct chubby_error *ret_error);
void server_list_release(struct server_list *list);
/* Returns a copy of one address, with the port 7401 if it is only a host. The caller frees it. */
char *server_with_port(struct bytes text);

#endif
