#include "checks/progress.h"

#include "apps/locker.h"
#include "capacity/capacity.h"
#include "claims/claims.h"
#include "gateways/gateways.h"
#include "lines/lines.h"
#include "members/members.h"

enum goal { ACKED, LOCK, EPHEMERAL_LOCK, CLAIM, SLOT, JOB, ZK_WRITE, FULL, REPLACED, GOALS };

static const char *const missing[GOALS] = {
	[ACKED] = "no command was acknowledged",
	[LOCK] = "no app was granted a lock",
	[EPHEMERAL_LOCK] = "no ephemeral lock was granted",
	[CLAIM] = "no claim was granted",
	[SLOT] = "no slot was offered",
	[JOB] = "no job was offered",
	[ZK_WRITE] = "no write of a ZooKeeper client was acknowledged",
	[FULL] = "no cell became full",
	[REPLACED] = "no cell had all its members replaced",
};

static void want(struct sim_progress *p, enum goal goal, uint64_t count)
{
	p->wanted |= 1U << goal;
	if (count > 0)
		p->reached |= 1U << goal;
}

void sim_progress_gather(const struct world *w, struct sim_progress *p)
{
	if (w->options->profile->replaces)
		want(p, REPLACED, w->members->rounds);
	if (w->apps == NULL) {
		want(p, ACKED, sim_checker_acked_count(w->checker));
		return;
	}
	want(p, LOCK, w->apps->granted);
	if (w->apps->lockers != NULL && w->options->clients > 1)
		want(p, EPHEMERAL_LOCK, w->apps->lockers->granted);
	if (w->claims != NULL)
		want(p, CLAIM, w->claims->tally.promises);
	if (w->lines != NULL) {
		want(p, SLOT, w->lines->slot_offers);
		want(p, JOB, w->lines->job_offers);
	}
	if (w->gateways != NULL) {
		struct sim_gateway_tally tally = {0};

		sim_gateways_gather(w, &tally);
		want(p, ZK_WRITE, tally.writes);
	}
	if (w->capacity != NULL)
		want(p, FULL, w->capacity->refusals);
}

const char *sim_progress_missing(const struct sim_progress *p)
{
	for (uint32_t goal = 0; goal < GOALS; goal++)
		if ((p->wanted & ~p->reached & 1U << goal) != 0)
			return missing[goal];
	return NULL;
}
