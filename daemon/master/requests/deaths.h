/* The handlers of ReportDeath. deaths.c explains the method. */
#ifndef CHUBBY_MASTER_DEATHS_H
#define CHUBBY_MASTER_DEATHS_H

#include "master/methods.h"

void report_death_request(struct master *m, struct inbound *in);
void report_death_applied(struct master *m, const struct moment *at, const struct open_call *c,
			  const struct result *r);

#endif
