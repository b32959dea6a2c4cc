/*
 * The one definition of a healthy quorum, for the server and for the command-line tool.
 *
 * The caller describes each replica in a view: the engine from gossip, and the tool from status
 * replies. A fact that an older replica does not report stays zero, and is therefore no defect.
 *
 * A set of voters is a healthy quorum if its members have no defect, and either
 *   - the master is one of them, and is linked to a quorum of them; or
 *   - a quorum of them are each linked to a quorum of them, so that they can elect a master.
 *
 * Only availability depends on these rules. The module is pure.
 */
#ifndef CHUBBY_ADMIN_QUORUM_H
#define CHUBBY_ADMIN_QUORUM_H

#include <stdbool.h>
#include <stdint.h>

#include "base/ids.h"

#define QUORUM_REASON_BYTES 384

/* A replica with several defects has the first that applies. */
enum quorum_defect {
	QUORUM_HEALTHY,
	QUORUM_UNREACHABLE,
	QUORUM_PASSIVE,
	QUORUM_DISK_HUNG,
	QUORUM_DISK_SLOW, /* compared with the fastest quorum, so a uniformly slow cell has none */
	QUORUM_NO_MASTER,
	QUORUM_BEHIND,
	QUORUM_STOPPING,
};

struct quorum_replica {
	struct replica_id id;
	bool voting; /* in the current membership */
	bool unreachable, passive, disk_hung, lacks_master, behind, stopping;
	int64_t disk_ns;  /* the duration of a durable write */
	uint32_t unheard; /* the set of replicas that it does not hear */
};

/* A set of replicas is a mask with one bit for each position in `replicas`. */
struct quorum_view {
	struct replica_id master; /* 0: none is known */
	uint32_t count;
	struct quorum_replica replicas[MEMBERS_MAX];
};

struct quorum_verdict {
	bool holds;
	uint32_t quorum;
	uint32_t healthy;   /* the number of remaining voters without a defect */
	uint32_t tolerates; /* how many more voters may fail, whichever they are */
	bool links_matter;  /* without broken links, it would hold or would tolerate more */
	/* Names the defects of the remaining voters, and a broken link that matters; or empty. */
	char reason[QUORUM_REASON_BYTES];
};

/* Returns the set that contains this replica, which is empty if the view lacks the replica. */
uint32_t quorum_set_of(const struct quorum_view *view, struct replica_id id);
uint32_t quorum_voters(const struct quorum_view *view);
enum quorum_defect quorum_defect_of(const struct quorum_view *view, struct replica_id id);
/* Judges a cell with these `voters`, of which those in `leaving` stop but keep their votes. */
struct quorum_verdict quorum_judge(const struct quorum_view *view, uint32_t voters,
				   uint32_t leaving);

#endif
