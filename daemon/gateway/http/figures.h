/* figures: the state and statistics that the HTTP thread reports. */
#ifndef CHUBBY_GATEWAY_HTTP_FIGURES_H
#define CHUBBY_GATEWAY_HTTP_FIGURES_H

#include "gateway/http/request.h"
#include "gateway/http/response.h"
#include "support/histogram.h"
#include "tls/tls.h"

struct http_figures {
	int64_t published_ns;
	char trouble[512]; /* why the API is not ready; empty: it is ready */
	uint64_t connections, connections_limit;
	uint64_t waiters, waiters_limit;
	uint64_t responses[HTTP_OUTCOME_COUNT];
	struct histogram latencies[HTTP_METHOD_COUNT];
	bool secrets_have_failed; /* The main thread adds this, because it reads the file. */
	bool is_encrypted;
	struct tls_expiry certificate;
};

#endif
