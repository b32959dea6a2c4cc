#include "transport/http2.h"

#include <nghttp2/nghttp2.h>
#include <string.h>

#include "base/check.h"

/* Bytes that the server may send before it hears that they were read: several of the largest
 * messages, so that it seldom has to wait. */
#define WINDOW_BYTES ((int32_t)8 << 20)
/* Largest google.rpc.Status. One with the sentence of a refusal fits many times; gRPC itself
 * allows 8 KiB of metadata. */
#define DETAILS_MAX_BYTES ((size_t)16 << 10)

/* Largest greeting: it has a few settings. */
#define GREETING_MAX_BYTES ((size_t)1 << 10)
/* Largest buffer that an idle call keeps. */
#define KEPT_BYTES ((size_t)4 << 10)

struct http2 {
	nghttp2_session *session;
	char *authority;    /* owned */
	const char *scheme; /* constant */
	struct buffer greeting;
	bool has_greeted; /* this side has sent its greeting */
	bool greeted;
	bool strange; /* the first bytes of the server were not HTTP/2 */
};

/* ---- what is sent --------------------------------------------------------------------------- */

static ssize_t on_read(nghttp2_session *session, int32_t stream, uint8_t *to, size_t room,
		       uint32_t *flags, nghttp2_data_source *source, void *user)
{
	struct http2_call *c = source->ptr;
	size_t left = c->out.size - c->out_taken;
	size_t size = left < room ? left : room;

	if (left == 0)
		return NGHTTP2_ERR_DEFERRED; /* http2_call_send() resumes */
	memcpy(to, c->out.data + c->out_taken, size);
	c->out_taken += size;
	if (c->out_taken == c->out.size) {
		buffer_clear(&c->out);
		if (c->out.capacity > KEPT_BYTES)
			buffer_release(&c->out);
		c->out_taken = 0;
		if (c->sort->one_message)
			*flags |= NGHTTP2_DATA_FLAG_EOF;
	}
	return (ssize_t)size;
}

static struct bytes output_next(struct http2 *h)
{
	const uint8_t *data = NULL;
	ssize_t size = nghttp2_session_mem_send(h->session, &data);

	CHECK(size >= 0); /* only memory can be short, and then the process ends */
	return (struct bytes){data, (size_t)size};
}

struct bytes http2_output(struct http2 *h)
{
	if (h->has_greeted)
		return output_next(h);
	h->has_greeted = true;
	return buffer_view(&h->greeting);
}

struct bytes http2_greeting(const struct http2 *h)
{
	return buffer_view(&h->greeting);
}

void http2_greeting_sent(struct http2 *h)
{
	h->has_greeted = true;
}

/* ---- what is received ----------------------------------------------------------------------- */

static struct http2_call *call_of(nghttp2_session *session, int32_t stream)
{
	return nghttp2_session_get_stream_user_data(session, stream);
}

/* Frees the room of messages that were taken. A large buffer is not kept for small messages. */
static void in_tidy(struct http2_call *c)
{
	size_t left = c->in.size - c->in_taken;

	if (c->in_taken == 0)
		return;
	memmove(c->in.data, c->in.data + c->in_taken, left);
	c->in.size = left;
	c->in_taken = 0;
	if (left == 0 && c->in.capacity > KEPT_BYTES)
		buffer_release(&c->in);
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *data,
		   size_t size, void *user)
{
	struct http2_call *c = call_of(session, stream);

	if (c == NULL)
		return 0;
	in_tidy(c);
	if (!buffer_append(&c->in, (struct bytes){data, size}))
		return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, stream,
						 NGHTTP2_INTERNAL_ERROR);
	c->sort->news(c);
	return 0;
}

static int number_of(const uint8_t *text, size_t size)
{
	int number = 0;

	if (size == 0 || size > 4)
		return HTTP2_STATUS_NONE;
	for (size_t i = 0; i < size; i++) {
		if (text[i] < '0' || text[i] > '9')
			return HTTP2_STATUS_NONE;
		number = number * 10 + (text[i] - '0');
	}
	return number;
}

static int hex_digit(uint8_t c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	if ((c | 0x20) >= 'a' && (c | 0x20) <= 'f')
		return (c | 0x20) - 'a' + 10;
	return -1;
}

/* Decodes a text, in which gRPC writes every byte that is not printable ASCII as %XX. */
static void take_text(char *to, const uint8_t *from, size_t size)
{
	size_t used = 0;

	for (size_t i = 0; i < size && used < HTTP2_TEXT_BYTES - 1; i++) {
		int high = i + 2 < size && from[i] == '%' ? hex_digit(from[i + 1]) : -1;
		int low = high >= 0 ? hex_digit(from[i + 2]) : -1;

		to[used++] = low >= 0 ? (char)(high << 4 | low) : (char)from[i];
		i += low >= 0 ? 2 : 0;
	}
	to[used] = '\0';
}

static int base64_digit(uint8_t c)
{
	if (c >= 'A' && c <= 'Z')
		return c - 'A';
	if (c >= 'a' && c <= 'z')
		return c - 'a' + 26;
	if (c >= '0' && c <= '9')
		return c - '0' + 52;
	return c == '+' ? 62 : c == '/' ? 63 : -1;
}

/* Decodes base64, with or without its padding. The values of names that end in -bin have this
 * form. */
static void take_base64(struct buffer *to, const uint8_t *from, size_t size)
{
	uint32_t bits = 0, count = 0;

	buffer_clear(to);
	for (size_t i = 0; i < size && from[i] != '='; i++) {
		int digit = base64_digit(from[i]);
		uint8_t byte;

		if (digit < 0) {
			buffer_clear(to);
			return;
		}
		bits = (bits << 6 | (uint32_t)digit) & 0xFFFFFF;
		count += 6;
		if (count < 8)
			continue;
		count -= 8;
		byte = (uint8_t)(bits >> count);
		if (!buffer_append(to, (struct bytes){&byte, 1}))
			return;
	}
}

static bool is_name(const uint8_t *name, size_t size, const char *wanted)
{
	return size == strlen(wanted) && memcmp(name, wanted, size) == 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
		     size_t name_size, const uint8_t *value, size_t size, uint8_t flags, void *user)
{
	struct http2_call *c = call_of(session, frame->hd.stream_id);

	if (c == NULL)
		return 0;
	if (is_name(name, name_size, ":status"))
		c->http_status = number_of(value, size);
	else if (is_name(name, name_size, "grpc-status"))
		c->status = number_of(value, size);
	else if (is_name(name, name_size, "grpc-message"))
		take_text(c->text, value, size);
	else if (is_name(name, name_size, "grpc-status-details-bin"))
		take_base64(&c->details, value, size);
	return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
	struct http2 *h = user;

	if (frame->hd.type == NGHTTP2_SETTINGS)
		h->greeted = true;
	return 0;
}

static int on_close(nghttp2_session *session, int32_t stream, uint32_t error, void *user)
{
	struct http2_call *c = call_of(session, stream);

	if (c == NULL)
		return 0;
	c->over = true;
	c->stream = 0;
	c->sort->news(c);
	return 0;
}

static int on_error(nghttp2_session *session, int code, const char *text, size_t size, void *user)
{
	struct http2 *h = user;

	h->strange = h->strange || code == NGHTTP2_ERR_SETTINGS_EXPECTED;
	return 0;
}

const char *http2_receive(struct http2 *h, struct bytes received)
{
	ssize_t taken = nghttp2_session_mem_recv(h->session, received.data, received.size);

	if (taken == (ssize_t)received.size && !h->strange)
		return NULL;
	return h->greeted ? "the response is not HTTP/2"
			  : "the server does not speak gRPC: another program, or a port "
			    "that is not for clients";
}

bool http2_is_over(const struct http2 *h)
{
	return nghttp2_session_want_read(h->session) == 0 &&
	       nghttp2_session_want_write(h->session) == 0;
}

bool http2_takes_calls(const struct http2 *h)
{
	return nghttp2_session_check_request_allowed(h->session) != 0;
}

/* ---- life ----------------------------------------------------------------------------------- */

struct http2 *http2_new(const char *authority, const char *scheme)
{
	const nghttp2_settings_entry settings[] = {
		{NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
		{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, (uint32_t)WINDOW_BYTES},
	};
	struct http2 *h = mem_zalloc(sizeof(*h));
	nghttp2_session_callbacks *callbacks;
	struct bytes part;

	h->authority = mem_strdup(authority);
	h->scheme = scheme;
	CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
	nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
	nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
	nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
	nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
	nghttp2_session_callbacks_set_error_callback2(callbacks, on_error);
	CHECK(nghttp2_session_client_new(&h->session, callbacks, h) == 0);
	nghttp2_session_callbacks_del(callbacks);
	CHECK(nghttp2_submit_settings(h->session, NGHTTP2_FLAG_NONE, settings,
				      sizeof(settings) / sizeof(settings[0])) == 0);
	CHECK(nghttp2_session_set_local_window_size(h->session, NGHTTP2_FLAG_NONE, 0,
						    WINDOW_BYTES) == 0);
	buffer_init(&h->greeting, GREETING_MAX_BYTES);
	while ((part = output_next(h)).size > 0)
		CHECK(buffer_append(&h->greeting, part));
	return h;
}

void http2_free(struct http2 *h)
{
	if (h == NULL)
		return;
	nghttp2_session_del(h->session);
	buffer_release(&h->greeting);
	free(h->authority);
	free(h);
}

/* ---- calls ---------------------------------------------------------------------------------- */

static nghttp2_nv header(const char *name, const char *value)
{
	return (nghttp2_nv){
		.name = (uint8_t *)(uintptr_t)name, /* nghttp2 only reads them */
		.value = (uint8_t *)(uintptr_t)value,
		.namelen = strlen(name),
		.valuelen = strlen(value),
	};
}

bool http2_call_begin(struct http2 *h, struct http2_call *c, const struct http2_sort *sort,
		      const char *path)
{
	const nghttp2_nv headers[] = {
		header(":method", "POST"), header(":scheme", h->scheme),
		header(":path", path),     header(":authority", h->authority),
		header("te", "trailers"),  header("content-type", "application/grpc"),
	};
	const nghttp2_data_provider provider = {.source.ptr = c, .read_callback = on_read};
	const size_t message_max = sort->message_max + HTTP2_PREFIX_BYTES;
	int32_t stream;

	memset(c, 0, sizeof(*c));
	if (!http2_takes_calls(h))
		return false;
	stream = nghttp2_submit_request(h->session, NULL, headers,
					sizeof(headers) / sizeof(headers[0]), &provider, c);
	if (stream < 0)
		return false;
	c->stream = stream;
	c->sort = sort;
	c->status = HTTP2_STATUS_NONE;
	buffer_init(&c->out, message_max);
	/* There is room for one message that is not complete, and for the bytes that arrive with
	 * its end. */
	buffer_init(&c->in, 2 * message_max);
	buffer_init(&c->details, DETAILS_MAX_BYTES);
	return true;
}

bool http2_call_can_send(const struct http2_call *c)
{
	return c->stream != 0 && c->out.size == 0;
}

void http2_call_send(struct http2 *h, struct http2_call *c, struct buffer *message)
{
	size_t size = message->size - HTTP2_PREFIX_BYTES;
	struct buffer empty = c->out;

	CHECK(http2_call_can_send(c) && message->size >= HTTP2_PREFIX_BYTES);
	c->out = *message;
	*message = empty;
	c->out.data[0] = 0;
	for (int i = 0; i < 4; i++)
		c->out.data[1 + i] = (uint8_t)(size >> (24 - 8 * i));
	/* If the request itself is not sent yet, nothing was deferred, and this does nothing. */
	(void)nghttp2_session_resume_data(h->session, c->stream);
}

bool http2_call_take(struct http2_call *c, struct bytes *ret_message)
{
	const uint8_t *at = c->in.data + c->in_taken;
	size_t left = c->in.size - c->in_taken, size;

	if (left < HTTP2_PREFIX_BYTES)
		return false;
	size = (size_t)at[1] << 24 | (size_t)at[2] << 16 | (size_t)at[3] << 8 | (size_t)at[4];
	if (left - HTTP2_PREFIX_BYTES < size)
		return false;
	*ret_message = (struct bytes){at + HTTP2_PREFIX_BYTES, size};
	c->in_taken += HTTP2_PREFIX_BYTES + size;
	return true;
}

void http2_call_lose(struct http2_call *c)
{
	c->stream = 0;
	c->over = true;
}

void http2_call_reset(struct http2 *h, struct http2_call *c)
{
	if (c->stream == 0)
		return;
	nghttp2_session_set_stream_user_data(h->session, c->stream, NULL);
	(void)nghttp2_submit_rst_stream(h->session, NGHTTP2_FLAG_NONE, c->stream, NGHTTP2_CANCEL);
	c->stream = 0;
}

void http2_call_release(struct http2_call *c)
{
	CHECK(c->stream == 0);
	buffer_release(&c->out);
	buffer_release(&c->in);
	buffer_release(&c->details);
}
