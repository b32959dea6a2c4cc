/* page: the texts that web.c serves, made of one snapshot. A full buffer cuts them short. */
#ifndef CHUBBY_WEB_PAGE_H
#define CHUBBY_WEB_PAGE_H

#include "base/bytes.h"
#include "web/trends.h"
#include "web/web.h"

void page_metrics(const struct web_snapshot *s, struct buffer *b);
void page_gateway_metrics(const struct web_gateway *g, struct buffer *b);
/* `board`: what web_board() took last; empty: nothing yet. */
void page_status(const struct web_snapshot *s, const struct trends *trends, struct bytes board,
		 struct buffer *b);

/* The files in page/, unchanged. */
struct page_file {
	const char *url, *type;
	const unsigned char *data;
	size_t size;
};
extern const struct page_file page_files[];
extern const size_t page_file_count;

#endif
