/* Fills a list of metrics. */
#include "web/metrics.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/utf8.h"

/* This is room for "...", a hash, the closing quote and the NUL. */
#define LABEL_END_BYTES (3 + 16 + 2)

static struct web_metric *append(struct web_metric_list *list, const char *name, const char *type,
				 const char *help, double value)
{
	CHECK(list->count < WEB_LIST_ROWS_MAX);
	list->rows[list->count] = (struct web_metric){name, type, help, "", value};
	return &list->rows[list->count++];
}

struct web_metric *web_gauge(struct web_metric_list *list, const char *name, const char *help,
			     double value)
{
	return append(list, name, "gauge", help, value);
}

struct web_metric *web_counter(struct web_metric_list *list, const char *name, const char *help,
			       double value)
{
	return append(list, name, "counter", help, value);
}

void web_metric_label(struct web_metric *m, const char *name, struct bytes value)
{
	const size_t room = sizeof(m->labels) - LABEL_END_BYTES;
	size_t size = (size_t)snprintf(m->labels, room, "%s=\"", name), done = 0;

	CHECK(size < room);
	while (done < value.size) {
		uint32_t point = 0;
		const size_t length = utf8_read(value.data + done, value.size - done, &point);

		if (length == 0 || point < ' ' || size + length >= room)
			break;
		if (point == '"' || point == '\\')
			m->labels[size++] = '\\';
		memcpy(m->labels + size, value.data + done, length);
		size += length;
		done += length;
	}
	if (done == value.size)
		snprintf(m->labels + size, LABEL_END_BYTES, "\"");
	else
		snprintf(m->labels + size, LABEL_END_BYTES, "...%016" PRIx64 "\"",
			 bytes_hash(value));
}
