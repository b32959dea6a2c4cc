/*
 * The end of every run. When the workload is over, the world runs on until nothing is pending:
 *
 *   - A master serves, and the wait after a restore is over.
 *   - Every member that has its disk and its Paxos state runs, is vetted, has caught up, and has no
 *     pending call.
 *   - Every living client has its session, the answers to all its calls, and the events of all its
 *     watches. This includes ZooKeeper clients and operators.
 *   - No session of a dead client, no claim and no node of an ephemeral lock remains.
 *
 * The limit is far above every timeout of the product, so only a cell that is stuck fails. These
 * conditions have no exemptions: if a seed does not converge, find out why.
 */
#ifndef CHUBBY_TEST_SIM_CONVERGENCE_H
#define CHUBBY_TEST_SIM_CONVERGENCE_H

#include "sim.h"

/* Runs until nothing is pending, and then makes the final safety checks. */
void sim_converge(struct world *w);
/* Names something that is pending. It becomes a violation when the limit has passed. */
__attribute__((format(printf, 2, 3))) void sim_pending(struct world *w, const char *format, ...);

#endif
