/*
 * gray: lasting faults under which every replica keeps running, and the progress that a cell must
 * make in spite of them.
 *
 *   faults.c     draws episodes of slow disks, thin links, wrong MTUs and distant replicas; kills
 *                and stops masters during them
 *   bounds.c     derives from the faults how long a client may wait, and checks elections and
 *                traffic
 *   bystander.c  a well-behaved client that holds one lock and takes another every second
 *   neighbour.c  a client that writes bursts of large files
 *
 * A disruption is an event that explains an election. It extends the outage, the time in which the
 * cell need not serve. The outage ends early when the bystander is served again.
 * Outside the outage there is no election, the bystander's lease does not run
 * out, and each of its calls is answered within the time that a commit may take. All this
 * is checked only with --bounds.
 */
#ifndef CHUBBY_TEST_SIM_GRAY_H
#define CHUBBY_TEST_SIM_GRAY_H

#include "full.h"

/* The indexes of the two apps. */
#define GRAY_BYSTANDER 0u
#define GRAY_NEIGHBOUR 1u
#define GRAY_APPS 2u
#define GRAY_BURST_MAX 64u /* writes */

/* The faults of one host; 0: none. */
struct gray_host {
	int64_t sync_ns;
	int64_t byte_ns;                 /* of each of its links */
	int64_t delay_ns;                /* to every other host, in each direction */
	size_t sends_bytes, takes_bytes; /* larger messages are lost, */
	uint32_t loss_ppm;               /* or this share of them */
};

/* The worst faults over some time. */
struct gray_worst {
	int64_t sync_ns, quorum_sync_ns, byte_ns, delay_ns;
	uint32_t lossy; /* hosts that lose large messages */
};

struct gray_handle {
	uint8_t token[WIRE_HANDLE_MAX_BYTES];
	size_t size;
};

struct gray_bystander {
	enum { OPENS_KEPT, TAKES_KEPT, OPENS_OTHER, TAKES_OTHER, RELEASES_OTHER } step;
	struct request request;
	struct gray_handle handle;
	int64_t asked_ns; /* true time; 0: no call is under way */
	int64_t bound_ns; /* the longest commit time since then */
	uint64_t locks;
};

struct gray_neighbour {
	struct request requests[GRAY_BURST_MAX];
	struct gray_handle handle;
	uint32_t unanswered;
	uint64_t revision; /* of its last write */
	int64_t busy_ns;   /* when a write was last unanswered */
};

struct sim_gray {
	struct rng rng;
	struct gray_host hosts[MEMBERS_MAX];
	int64_t episode_ns, next_episode_ns, next_kill_ns;

	struct gray_host before[MEMBERS_MAX]; /* the previous episode, whose effects last a while */
	uint64_t episode_revision; /* of the neighbour's last write before this episode */
	uint32_t behind; /* bits of the hosts that lacked it a second after the episode began */
	int64_t disrupted_ns, outage_until_ns;
	int64_t well_placed_ns; /* when the master last had no reason to hand over */
	/* Bits of the hosts that have stepped down since the last injected disruption: because of a
	 * fault, and above those because of a rival. */
	uint32_t stepped_down;
	/* Large values since the beginning of a burst; 0: a disruption spoils the comparison. */
	uint64_t payload_bytes, received_bytes[MEMBERS_MAX];

	struct gray_bystander bystander;
	struct gray_neighbour neighbour;
};

/* ---- faults.c. These do nothing in a profile without gray faults. */
void sim_gray_begin(struct world *w);
/* Changes the faults when their time has come, and runs the checks. */
void sim_gray_probe(struct world *w);
void sim_gray_calm(struct world *w);
/* Returns how much longer than usual the host's next log write takes. */
int64_t sim_gray_write_ns(struct host *h, bool has_promise);
/* Gives a message to a link. Returns its additional delay, or -1 if it is lost. */
int64_t sim_gray_transmit(struct host *from, struct host *to, bool is_bulk, size_t size_bytes);
bool gray_all_participate(const struct world *w);

/* ---- bounds.c */
/* Notes that a process ends or resigns, or that a mastership ends. */
void sim_gray_disrupted(struct world *w);
void sim_gray_deposed(struct host *h);
/* Returns how long a small change may take now, outside an outage. */
int64_t gray_commit_bound_ns(const struct world *w);
void gray_burst_begins(struct world *w, uint64_t size_bytes);
void gray_check(struct world *w);

/* ---- bystander.c, which also passes the calls about the neighbour on */
bool sim_is_gray_app(const struct world *w, uint32_t index);
void sim_gray_app_begin(struct world *w, struct sim_app *a, struct session_config *config);
void sim_gray_app_act(struct world *w, struct sim_app *a);
void sim_gray_app_done(struct world *w, struct sim_app *a, const struct reply *r);
void gray_bystander_check(struct world *w);
/* Helpers of both apps. */
struct request gray_open_request(const char *path, uint64_t handle_number);
void gray_call(struct world *w, struct sim_app *a, struct request *r, uint64_t handle_number);
void gray_act_after(struct world *w, const struct sim_app *a, int64_t wait_ns);

/* ---- neighbour.c */
void gray_neighbour_act(struct world *w, struct sim_app *a);
void gray_neighbour_done(struct world *w, struct sim_app *a, const struct reply *r);

#endif
