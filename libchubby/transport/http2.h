/*
 * http2: gRPC calls over one HTTP/2 connection, by nghttp2. The code is pure: it takes the bytes
 * that arrived and returns the bytes to be sent. The owner of the socket carries them.
 *
 * A call is a request of one or more messages, and the server's answer: messages, then a status.
 */
#ifndef CHUBBY_TRANSPORT_HTTP2_H
#define CHUBBY_TRANSPORT_HTTP2_H

#include "base/bytes.h"

/* Bytes that gRPC puts before each message: whether it is compressed, and its size. */
#define HTTP2_PREFIX_BYTES ((size_t)5)
#define HTTP2_STATUS_NONE (-1)
#define HTTP2_TEXT_BYTES 200

struct http2;
struct http2_call;

/* The properties that calls of one sort have in common. */
struct http2_sort {
	bool one_message;   /* the client sends only one message */
	size_t message_max; /* bytes, in either direction */
	/* Called when the call received something, or is over. It must not call any function of
	 * this file. */
	void (*news)(struct http2_call *c);
};

struct http2_call {
	const struct http2_sort *sort;
	int32_t stream; /* 0: not begun, or ended */
	struct buffer out;
	size_t out_taken;
	struct buffer in;
	size_t in_taken;
	bool over;                   /* the server ended it, or the connection is gone */
	int http_status;             /* 200 from a server that speaks gRPC; 0: none yet */
	int status;                  /* gRPC's number; HTTP2_STATUS_NONE: there was none */
	char text[HTTP2_TEXT_BYTES]; /* and its sentence */
	struct buffer details;       /* of the trailer grpc-status-details-bin */
};

/* `authority` is the server's host:port; `scheme` is http, or https over TLS. */
struct http2 *http2_new(const char *authority, const char *scheme);
/* Frees the connection, whose calls must be over or reset. NULL is allowed. */
void http2_free(struct http2 *h);

/* The bytes with which every client begins. They come first in http2_output(), unless they were
 * already sent by other means. */
struct bytes http2_greeting(const struct http2 *h);
void http2_greeting_sent(struct http2 *h);
/* Takes bytes of the server. NULL, or a constant sentence: the connection cannot be used any
 * more. */
const char *http2_receive(struct http2 *h, struct bytes received);
/* Returns the next bytes for the server, valid until the next call of a function of this file;
 * empty: there are none now. */
struct bytes http2_output(struct http2 *h);
/* Whether one end has ended the connection, and there is nothing more to send. */
bool http2_is_over(const struct http2 *h);
/* Whether the server takes further calls on this connection. */
bool http2_takes_calls(const struct http2 *h);

/* Begins a call of the method with this path. False: the connection takes none. */
__attribute__((warn_unused_result)) bool http2_call_begin(struct http2 *h, struct http2_call *c,
							  const struct http2_sort *sort,
							  const char *path);
/* False: the last message is not sent yet. */
bool http2_call_can_send(const struct http2_call *c);
/* Sends the message, which stands behind HTTP2_PREFIX_BYTES of room, and leaves the buffer
 * empty. */
void http2_call_send(struct http2 *h, struct http2_call *c, struct buffer *message);
/* Returns the next complete message, valid until http2_receive(). False: there is none. */
bool http2_call_take(struct http2_call *c, struct bytes *ret_message);
/* Ends the call, since the connection is lost. Messages that it received can still be taken. */
void http2_call_lose(struct http2_call *c);
/* Tells the server that its answer is not wanted any more, if the call is not over. Messages
 * that it received can still be taken. */
void http2_call_reset(struct http2 *h, struct http2_call *c);
/* Frees what the call holds. It must be over or reset, or must never have begun. */
void http2_call_release(struct http2_call *c);

#endif
