/* figures: the metrics of a gateway. docs/metrics.md explains them. */
#ifndef CHUBBY_GATEWAY_FIGURES_H
#define CHUBBY_GATEWAY_FIGURES_H

#include "gateway/http/figures.h"
#include "gateway/zookeeper/sockets.h"
#include "web/web.h"

struct gateway_figures {
	struct zookeeper_figures layer;
	struct http_figures http;
	bool has_http;
	uint64_t sessions_lost;
	bool is_encrypted;
	struct tls_expiry certificate;
};

/* `trouble` says why the gateway is not ready; NULL: it is. `sockets` is NULL if only HTTP is
 * served. */
void gateway_figures_publish(struct web *w, const struct gateway_figures *g,
			     const struct sockets_figures *sockets, const char *trouble);

#endif
