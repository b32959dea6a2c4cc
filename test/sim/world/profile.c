#include "sim.h"

#include <string.h>

/* clang-format off */
#define CHAOS \
	.loss_ppm = 100000, .duplicate_ppm = 50000, .slow_ppm = 20000, \
	.delay_max_ns = 5 * NS_PER_MS, .slow_max_ns = 3 * NS_PER_S, \
	.sync_max_ns = 8 * NS_PER_MS, \
	.crash_mean_ns = 4 * NS_PER_S, .pause_mean_ns = 5 * NS_PER_S, \
	.cut_mean_ns = 4 * NS_PER_S, .slow_disk_mean_ns = 8 * NS_PER_S, \
	.disk_error_mean_ns = 20 * NS_PER_S, .resign_mean_ns = 12 * NS_PER_S, \
	.drift_ppm = DRIFT_PPM_DEFAULT, .trims = true, .works_ppm = 300000

#define FLEET \
	.delay_max_ns = NS_PER_MS, .sync_max_ns = 3 * NS_PER_MS, .drift_ppm = 1000, \
	.visitor_locks = 1, .full = true

/* Several locks at once, and locks that are deleted. */
#define SEVERAL .multi_ppm = 150000, .delete_ppm = 30000

static const struct sim_profile profiles[] = {
	{
		.name = "calm",
		.delay_max_ns = 2 * NS_PER_MS, .sync_max_ns = 2 * NS_PER_MS, .drift_ppm = 100,
	},
	{
		.name = "sessions",
		.delay_max_ns = 2 * NS_PER_MS, .sync_max_ns = 2 * NS_PER_MS, .drift_ppm = 1000,
		.full = true, SEVERAL,
	},
	{
		/* All faults at once, through the whole stack. */
		.name = "chaos",
		CHAOS, .restart_others_mean_ns = 20 * NS_PER_S, .full = true, SEVERAL,
	},
	{
		/* The same faults without master and sessions: commands go to the cell itself, and
		 * there are more of them. */
		.name = "bare",
		CHAOS, .restart_others_mean_ns = 20 * NS_PER_S, .expire_mean_ns = 5 * NS_PER_S,
	},
	{
		/* Lasting slow disks, thin links and wrong MTUs, with bursts and failovers. */
		.name = "gray",
		.delay_max_ns = NS_PER_MS, .sync_max_ns = 3 * NS_PER_MS, .drift_ppm = 1000,
		.gray = true, .bystander = true, .full = true, SEVERAL,
	},
	{
		/* The same faults among all others, so only safety and recovery are checked. */
		.name = "gray-chaos",
		CHAOS, .gray = true, .full = true, SEVERAL,
	},
	{
		/* Ephemeral locks among all faults. */
		.name = "keys",
		CHAOS, .full = true, .lockers = true,
	},
	{
		/* Crashed apps are reported dead, among all faults. */
		.name = "deaths",
		CHAOS, .full = true, .lockers = true, .reaper = true, SEVERAL,
	},
	{
		/* Claims beside session locks. Only masters fail, so claims must expire on time. */
		.name = "claims",
		.delay_max_ns = 3 * NS_PER_MS, .sync_max_ns = 20 * NS_PER_MS,
		.crash_mean_ns = 15 * NS_PER_S, .resign_mean_ns = 30 * NS_PER_S,
		.drift_ppm = DRIFT_PPM_DEFAULT, .masters_only = true, .trims = true,
		.full = true, .lockers = true, .claims = true, SEVERAL,
	},
	{
		/* The same clients among all faults, including lasting gray ones. */
		.name = "claims-chaos",
		.loss_ppm = 50000, .duplicate_ppm = 50000, .slow_ppm = 10000,
		.delay_max_ns = 5 * NS_PER_MS, .slow_max_ns = 3 * NS_PER_S,
		.sync_max_ns = 8 * NS_PER_MS,
		.crash_mean_ns = 12 * NS_PER_S, .pause_mean_ns = 12 * NS_PER_S,
		.cut_mean_ns = 15 * NS_PER_S, .slow_disk_mean_ns = 20 * NS_PER_S,
		.disk_error_mean_ns = 60 * NS_PER_S, .resign_mean_ns = 20 * NS_PER_S,
		.drift_ppm = DRIFT_PPM_DEFAULT, .trims = true, .works_ppm = 300000,
		.gray = true, .full = true, .lockers = true, .claims = true, SEVERAL,
	},
	{
		/* A quiet cell, whose backup is restored with a wait under the faults of
		 * "crash". */
		.name = "restore",
		.delay_max_ns = 3 * NS_PER_MS, .sync_max_ns = 20 * NS_PER_MS,
		.drift_ppm = DRIFT_PPM_DEFAULT, .trims = true, .restores = true,
	},
	{
		/* As "restore", but the claim clock of the backup has run for a long time. */
		.name = "restore-aged",
		.delay_max_ns = 3 * NS_PER_MS, .sync_max_ns = 20 * NS_PER_MS,
		.drift_ppm = DRIFT_PPM_DEFAULT, .trims = true, .restores = true,
		.ages_backup = true,
	},
	{
		/* Two backups are restored, the newer one first. */
		.name = "restore-twice",
		.delay_max_ns = 3 * NS_PER_MS, .sync_max_ns = 20 * NS_PER_MS,
		.crash_mean_ns = 10 * NS_PER_S, .resign_mean_ns = 10 * NS_PER_S,
		.drift_ppm = DRIFT_PPM_DEFAULT, .trims = true, .restores_twice = true,
	},
	{
		/* Tiny replicated limits, among restarts and snapshots. */
		.name = "limits",
		.delay_max_ns = 3 * NS_PER_MS, .sync_max_ns = 8 * NS_PER_MS,
		.crash_mean_ns = 3 * NS_PER_S, .cut_mean_ns = 10 * NS_PER_S,
		.restart_others_mean_ns = 20 * NS_PER_S, .expire_mean_ns = 5 * NS_PER_S,
		.drift_ppm = DRIFT_PPM_DEFAULT, .trims = true, .tiny_limits = true,
	},
	{
		/* Guarded writes, also under locks that are lost. Slow disks widen the time between
		 * the master's check of a guard and the cell's. */
		.name = "stale",
		.delay_max_ns = 3 * NS_PER_MS, .sync_max_ns = 40 * NS_PER_MS,
		.crash_mean_ns = 15 * NS_PER_S, .pause_mean_ns = 15 * NS_PER_S,
		.cut_mean_ns = 20 * NS_PER_S, .slow_disk_mean_ns = 8 * NS_PER_S,
		.drift_ppm = DRIFT_PPM_DEFAULT, .trims = true,
		.full = true, .reaper = true, .guarded_writes = true, .delete_ppm = 30000,
	},
	{
		/* Offers of slots and jobs. Only masters fail, so offers must come on time. */
		.name = "lines",
		.delay_max_ns = 3 * NS_PER_MS, .sync_max_ns = 20 * NS_PER_MS,
		.crash_mean_ns = 15 * NS_PER_S, .resign_mean_ns = 10 * NS_PER_S,
		.drift_ppm = DRIFT_PPM_DEFAULT, .masters_only = true, .trims = true,
		.full = true, .lines = true,
	},
	{
		/* A writer keeps the cell full, among crashes, partitions and snapshots. */
		.name = "capacity",
		.delay_max_ns = 2 * NS_PER_MS, .sync_max_ns = 3 * NS_PER_MS,
		.crash_mean_ns = 6 * NS_PER_S, .cut_mean_ns = 20 * NS_PER_S,
		.resign_mean_ns = 15 * NS_PER_S, .restart_others_mean_ns = 30 * NS_PER_S,
		.drift_ppm = 1000, .trims = true, .fills = true, .full = true,
	},
	{
		.name = "crash",
		.delay_max_ns = 3 * NS_PER_MS, .sync_max_ns = 20 * NS_PER_MS,
		.crash_mean_ns = NS_PER_S, .disk_error_mean_ns = 10 * NS_PER_S,
		.drift_ppm = DRIFT_PPM_DEFAULT, .trims = true, .full = true, SEVERAL,
	},
	{
		.name = "lossy",
		.loss_ppm = 300000, .duplicate_ppm = 500000, .slow_ppm = 100000,
		.delay_max_ns = 20 * NS_PER_MS, .slow_max_ns = 10 * NS_PER_S,
		.sync_max_ns = 5 * NS_PER_MS, .cut_mean_ns = 2 * NS_PER_S,
		.drift_ppm = DRIFT_PPM_DEFAULT, .full = true, SEVERAL,
	},
	{
		/* Disks, a minority of them, that lose what they had synced: only writes that
		 * others surely know. */
		.name = "liar",
		.loss_ppm = 10000, .duplicate_ppm = 10000, .slow_ppm = 5000,
		.delay_max_ns = 3 * NS_PER_MS, .slow_max_ns = 100 * NS_PER_MS,
		.sync_max_ns = 5 * NS_PER_MS, .rollback_mean_ns = 10 * NS_PER_S,
		.crash_mean_ns = 15 * NS_PER_S, .drift_ppm = DRIFT_PPM_DEFAULT,
	},
	{
		/* Power failures, after which lying disks, a minority of them, have lost any
		 * writes. Each replica distrusts its own disk. */
		.name = "power",
		.loss_ppm = 50000, .duplicate_ppm = 50000, .slow_ppm = 50000,
		.delay_max_ns = 3 * NS_PER_MS, .slow_max_ns = 2 * NS_PER_S,
		.sync_max_ns = 10 * NS_PER_MS, .rollback_mean_ns = 3600 * NS_PER_S,
		.crash_mean_ns = 2 * NS_PER_S, .cut_mean_ns = 4 * NS_PER_S,
		.slow_disk_mean_ns = 8 * NS_PER_S, .power_cut_ppm = 600000,
		.drift_ppm = DRIFT_PPM_DEFAULT,
	},
	{
		/* All disks are rolled back under live clients, and later all wall clocks jump. */
		.name = "rollback",
		.delay_max_ns = 3 * NS_PER_MS, .sync_max_ns = 5 * NS_PER_MS,
		.crash_mean_ns = 10 * NS_PER_S, .resign_mean_ns = 15 * NS_PER_S,
		.drift_ppm = 100, .masters_only = true, .rolls_all_back = true, .trims = true,
		.full = true, SEVERAL,
	},
	{
		/* Damaged disks, a minority of them: flipped bits, unreadable sectors, no space. */
		.name = "rot",
		.loss_ppm = 20000, .duplicate_ppm = 10000, .slow_ppm = 5000,
		.delay_max_ns = 3 * NS_PER_MS, .slow_max_ns = NS_PER_S,
		.sync_max_ns = 5 * NS_PER_MS, .flip_mean_ns = 6 * NS_PER_S,
		.unreadable_mean_ns = 8 * NS_PER_S, .full_mean_ns = 10 * NS_PER_S,
		.crash_mean_ns = 4 * NS_PER_S, .disk_error_mean_ns = 15 * NS_PER_S,
		.drift_ppm = DRIFT_PPM_DEFAULT, .trims = true, .full = true, SEVERAL,
	},
	{
		/* States that become wrong in memory, one at a time, the master's among them. */
		.name = "spoilt",
		.loss_ppm = 10000, .duplicate_ppm = 10000, .slow_ppm = 5000,
		.delay_max_ns = 3 * NS_PER_MS, .slow_max_ns = 100 * NS_PER_MS,
		.sync_max_ns = 5 * NS_PER_MS, .wrong_state_mean_ns = 5 * NS_PER_S,
		.crash_mean_ns = 8 * NS_PER_S, .masterless_max_ns = 10 * NS_PER_S,
		.drift_ppm = DRIFT_PPM_DEFAULT, .full = true, SEVERAL,
	},
	{
		/* A replica, often the master, that only its clients cannot reach. */
		.name = "unreached",
		.delay_max_ns = 2 * NS_PER_MS, .sync_max_ns = 3 * NS_PER_MS,
		.unreached_mean_ns = 8 * NS_PER_S, .masterless_max_ns = 2 * NS_PER_S,
		.drift_ppm = 1000, .full = true, SEVERAL,
	},
	{
		/* Two operators move the master again and again, among some faults. */
		.name = "transfer",
		.loss_ppm = 30000, .duplicate_ppm = 30000, .slow_ppm = 10000,
		.delay_max_ns = 3 * NS_PER_MS, .slow_max_ns = 2 * NS_PER_S,
		.sync_max_ns = 5 * NS_PER_MS, .transfer_mean_ns = NS_PER_S,
		.crash_mean_ns = 10 * NS_PER_S, .pause_mean_ns = 10 * NS_PER_S,
		.cut_mean_ns = 15 * NS_PER_S, .slow_disk_mean_ns = 20 * NS_PER_S,
		.resign_mean_ns = 15 * NS_PER_S, .drift_ppm = DRIFT_PPM_DEFAULT,
		.trims = true, .works_ppm = 300000, .full = true, SEVERAL,
	},
	{
		/* Crashes of one master after the other, to measure how long a cell is without
		 * one. */
		.name = "failover",
		.delay_max_ns = NS_PER_MS, .sync_max_ns = 3 * NS_PER_MS,
		.crash_mean_ns = 8 * NS_PER_S, .masterless_max_ns = 2 * NS_PER_S,
		.drift_ppm = 1000, .masters_only = true, .full = true, SEVERAL,
	},
	{
		/* Thousands of clients, and replicas whose work takes time. Masters crash and
		 * pause; all clients come back at once. */
		.name = "crowd",
		.delay_max_ns = NS_PER_MS, .sync_max_ns = 3 * NS_PER_MS,
		.crash_mean_ns = 10 * NS_PER_S, .pause_mean_ns = 15 * NS_PER_S,
		.masterless_max_ns = 3 * NS_PER_S, .drift_ppm = 1000, .masters_only = true,
		.works_ppm = 1000000, .visitors = 3000, .visitor_locks = 4, .full = true,
	},
	{
		/* A failover that would need 12 s of handshakes at the new master. */
		.name = "fleet",
		FLEET, .fleet = FLEET_FAILOVER, .visitors = 2000, .works_ppm = 1000000,
		.handshake_ns = 6 * NS_PER_MS,
	},
	{
		/* All replicas restart, and the handshakes take longer than a lease. */
		.name = "fleet-restart",
		FLEET, .fleet = FLEET_RESTART, .visitors = 2000, .works_ppm = 1000000,
		.handshake_ns = 9 * NS_PER_MS,
	},
	{
		/* All replicas refuse connections for most of a lease, and handshakes are free. */
		.name = "fleet-outage",
		FLEET, .fleet = FLEET_OUTAGE, .visitors = 4000,
	},
	{
		/* All replicas refuse connections for longer than a lease. */
		.name = "fleet-late",
		FLEET, .fleet = FLEET_LATE, .visitors = 4000,
	},
	{
		/* The holders' packets are dropped for a while, and some connections stay dead. */
		.name = "fleet-dropped",
		FLEET, .fleet = FLEET_DROPPED, .visitors = 600, .handshake_ns = 12 * NS_PER_MS,
	},
	{
		/* The replicas get the processor for a moment, twice a second. */
		.name = "starved",
		FLEET, .fleet = FLEET_STARVED, .visitors = 20,
	},
	{
		/* Single links that are dead in one direction or both: the mastership must not move
		 * back and forth. */
		.name = "partial",
		.delay_max_ns = 2 * NS_PER_MS, .sync_max_ns = 3 * NS_PER_MS,
		.cut_mean_ns = 6 * NS_PER_S, .cut_shapes = 2, .masterless_max_ns = 2 * NS_PER_S,
		.drift_ppm = 1000, .full = true,
	},
	{
		/* All members are replaced, and in each step a process is killed. */
		.name = "replace",
		.loss_ppm = 10000, .duplicate_ppm = 10000, .slow_ppm = 5000,
		.delay_max_ns = 3 * NS_PER_MS, .slow_max_ns = 100 * NS_PER_MS,
		.sync_max_ns = 5 * NS_PER_MS, .drift_ppm = DRIFT_PPM_DEFAULT,
		.trims = true, .replaces = true, .full = true, SEVERAL,
	},
	{
		/* ZooKeeper's clients at gateways that fail, among all other faults. */
		.name = "gateways",
		.loss_ppm = 30000, .duplicate_ppm = 30000, .slow_ppm = 5000,
		.delay_max_ns = 5 * NS_PER_MS, .slow_max_ns = 3 * NS_PER_S,
		.sync_max_ns = 8 * NS_PER_MS,
		.crash_mean_ns = 8 * NS_PER_S, .pause_mean_ns = 12 * NS_PER_S,
		.cut_mean_ns = 10 * NS_PER_S, .slow_disk_mean_ns = 20 * NS_PER_S,
		.disk_error_mean_ns = 40 * NS_PER_S, .resign_mean_ns = 20 * NS_PER_S,
		.restart_others_mean_ns = 60 * NS_PER_S, .drift_ppm = 1000, .trims = true,
		.works_ppm = 300000, .gateways = 3, .full = true, SEVERAL,
	},
	{
		/* The same gateways and clients at a cell whose master mostly stays, so that the
		 * sessions of silent clients must end in time. */
		.name = "guests",
		.delay_max_ns = 2 * NS_PER_MS, .sync_max_ns = 3 * NS_PER_MS,
		.crash_mean_ns = 30 * NS_PER_S, .masterless_max_ns = 2 * NS_PER_S,
		.drift_ppm = 1000, .masters_only = true, .gateways = 3, .full = true, SEVERAL,
	},
	{
		/* Bulk clients and a failing gateway must not disconnect the bystanders. */
		.name = "neighbours",
		.delay_max_ns = 2 * NS_PER_MS, .sync_max_ns = 3 * NS_PER_MS,
		.crash_mean_ns = 30 * NS_PER_S, .masterless_max_ns = 2 * NS_PER_S,
		.drift_ppm = 1000, .masters_only = true, .trims = true, .gateways = 3,
		.neighbours = true, .full = true, SEVERAL,
	},
	{
		/* The gateways keep the master at its limit of pending calls. All clients must
		 * still be served. */
		.name = "overload",
		.delay_max_ns = 2 * NS_PER_MS, .sync_max_ns = 3 * NS_PER_MS,
		.crash_mean_ns = 30 * NS_PER_S, .drift_ppm = 1000, .masters_only = true,
		.gateways = 3, .pending_max = 1, .full = true, SEVERAL,
	},
	{
		/* Many commands, large values and long absences, which test batches, windows and
		 * catch-up. */
		.name = "busy",
		.loss_ppm = 20000, .duplicate_ppm = 10000, .slow_ppm = 5000,
		.delay_max_ns = 5 * NS_PER_MS, .slow_max_ns = 3 * NS_PER_S,
		.sync_max_ns = 5 * NS_PER_MS,
		.crash_mean_ns = 5 * NS_PER_S, .cut_mean_ns = 8 * NS_PER_S,
		.slow_disk_mean_ns = 8 * NS_PER_S, .expire_mean_ns = 5 * NS_PER_S,
		.drift_ppm = DRIFT_PPM_DEFAULT, .think_max_ns = 5 * NS_PER_MS, .bulk_ppm = 700000,
		.trims = true,
	},
	{
		/* Clocks far beyond the bound, which make the leases void; agreement never depends
		 * on a clock. */
		.name = "wild",
		.loss_ppm = 100000, .duplicate_ppm = 50000, .slow_ppm = 20000,
		.delay_max_ns = 5 * NS_PER_MS, .slow_max_ns = 2 * NS_PER_S,
		.sync_max_ns = 8 * NS_PER_MS,
		.crash_mean_ns = 5 * NS_PER_S, .pause_mean_ns = 3 * NS_PER_S,
		.cut_mean_ns = 3 * NS_PER_S, .expire_mean_ns = 5 * NS_PER_S,
		.drift_ppm = 400000, .trims = true, .leases_void = true,
	},
};
/* clang-format on */

const struct sim_profile *sim_profile_find(const char *name)
{
	for (size_t i = 0; i < sizeof(profiles) / sizeof(profiles[0]); i++)
		if (strcmp(profiles[i].name, name) == 0)
			return &profiles[i];
	return NULL;
}

static const char *const mutant_names[MUTANT_COUNT] = {
	[MUTANT_NONE] = "none",
	[MUTANT_PERSISTED_EARLY] = "durable is reported before it is",
	[MUTANT_PROMISE_FORGOTTEN] = "a restart forgets promise and lease, and is not stopped",
	[MUTANT_NO_RESTART_WAIT] = "a restart forgets the lease that it promised",
	[MUTANT_STATE_AHEAD] = "saved state names the slot before: one is applied twice",
	[MUTANT_EMPTY_PROMISE] = "promises leave without the accepted values",
	[MUTANT_ACCEPTS_LOST] = "a restart finds its last acceptances gone, and is not stopped",
	[MUTANT_WILD_CLOCK] = "clocks run 20 % wrong",
	[MUTANT_ACCEPTS_OLD] = "an acceptance of a ballot that lost is acknowledged",
	[MUTANT_COUNTS_TWICE] = "an acceptance counts for two acceptors",
	[MUTANT_SERVES_DAMAGE] = "a damaged row of the log is sent as if it were whole",
	[MUTANT_DAMAGE_UNSEEN] = "a start does not look for damage",
	[MUTANT_LEASE_FROM_RECEIPT] = "an answer renews the lease from the newest message on",
};

const char *sim_mutant_name(enum sim_mutant m)
{
	CHECK(m < MUTANT_COUNT);
	return mutant_names[m];
}
