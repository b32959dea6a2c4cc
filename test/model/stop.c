/*
 * A model of replicas that wait with their shutdown for the quorum
 * (daemon/engine/health/stop_wait.c).
 *
 * The first `askable` replicas may be asked to stop at any time, and restart later. Gossip is
 * arbitrarily stale. A quorum must always run. If the quorum can spare a waiting replica, and all
 * gossip has arrived, some replica must be able to proceed.
 *
 *   fresh=0    a replica relies on gossip that was sent before its own claim
 *   claims=0   a replica counts on peers that have claimed a stop
 *   yields=0   a replica never withdraws its claim
 *   ordered=0  a replica withdraws its claim in favor of any other claim
 */
#include "search.h"

#include <stdbool.h>
#include <stdint.h>

#define REPLICAS_MAX 5

static int replicas = 3, askable = 2, fresh = 1, claims = 1, yields = 1, ordered = 1;
static const struct search_option options[] = {
	{"replicas", &replicas, REPLICAS_MAX},
	{"askable", &askable, REPLICAS_MAX - 1},
	{"fresh", &fresh, 1},
	{"claims", &claims, 1},
	{"yields", &yields, 1},
	{"ordered", &ordered, 1},
	{0},
};

enum phase { SERVING, CLAIMED, DOWN };

struct state {
	uint8_t phase[REPLICAS_MAX];
	uint8_t heard[REPLICAS_MAX][REPLICAS_MAX];
	uint8_t is_fresh[REPLICAS_MAX][REPLICAS_MAX];
};

static enum phase next_phase(const struct state *s, int i)
{
	const int quorum = replicas / 2 + 1;
	int staying = 0, confirmed = 0, yielding = 0;

	for (int k = 0; k < replicas; k++) {
		const bool has_claimed = s->heard[i][k] == CLAIMED;
		const bool stays = s->heard[i][k] == SERVING || (has_claimed && !claims);

		staying += k != i && stays;
		confirmed += k != i && stays && (s->is_fresh[i][k] || !fresh);
		yielding += k > i && has_claimed && ordered;
	}
	if (s->phase[i] != CLAIMED)
		return s->phase[i] == SERVING && staying >= quorum ? CLAIMED : SERVING;
	if (confirmed >= quorum)
		return DOWN;
	return yields && staying + yielding < quorum ? SERVING : CLAIMED;
}

/* Checks what would happen if all gossip arrived now. */
static void check(struct state s)
{
	int running = 0, claimed = 0, kept = 0, withdrawn = 0;

	for (int i = 0; i < replicas; i++) {
		for (int k = 0; k < replicas; k++) {
			s.heard[i][k] = s.phase[k];
			s.is_fresh[i][k] = 1;
		}
		running += s.phase[i] != DOWN;
		claimed += s.phase[i] == CLAIMED;
		kept += s.phase[i] == CLAIMED && next_phase(&s, i) == CLAIMED;
		withdrawn += s.phase[i] == CLAIMED && next_phase(&s, i) == SERVING;
	}
	if (running <= replicas / 2)
		search_violation("the quorum is lost");
	else if (running > replicas / 2 + 1 && claimed > 0 && kept == claimed)
		search_violation("the claims block each other");
	else if (running > replicas / 2 + 1 && claimed > 0 && withdrawn == claimed)
		search_violation("all claims are withdrawn");
}

static void expand(const void *state)
{
	static const char *const steps[] = {"serves", "claims a stop", "stops"};
	const struct state *now = state;

	for (int i = 0; i < askable; i++) {
		struct state s = *now;

		s.phase[i] = (uint8_t)next_phase(now, i);
		search_visit(&s, "replica %d %s", i, steps[s.phase[i]]);
		check(s);
		for (int k = 0; k < replicas; k++) {
			if (k == i)
				continue;
			s = *now;
			s.heard[i][k] = s.phase[k];
			s.is_fresh[i][k] = 1;
			search_visit(&s, "replica %d hears replica %d", i, k);
		}
	}
}

static void normalize(void *state)
{
	struct state *s = state;

	for (int i = 0; i < replicas; i++) {
		for (int k = 0; k < replicas && s->phase[i] != CLAIMED; k++)
			s->is_fresh[i][k] = 0;
	}
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
