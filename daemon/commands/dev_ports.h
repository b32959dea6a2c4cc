/*
 * The ports of a cell on loopback. All of them must belong to this cell before any replica starts:
 * otherwise clients would be sent to another program that listens there.
 *
 * Two supervisors that start at once would find the same ports free. So a supervisor holds a name
 * for each port of its cell as long as it lives: an abstract Unix socket, which only one process of
 * the machine can have. Such names are shared by all users and end with their process, and they
 * belong to a network namespace, as ports do.
 */
#ifndef CHUBBY_DEV_PORTS_H
#define CHUBBY_DEV_PORTS_H

#include <stdbool.h>
#include <stdint.h>

#define PEER_PORT_OFFSET 100
#define WEB_PORT_OFFSET 200

/* Takes the ports of a cell for this process until it ends. Returns 0, or the first port that
 * another process has. Replicas of an earlier run may be about to end:
 * it waits for them, at most `patience_ns`. */
int dev_ports_take(int base_port, uint32_t count, int64_t patience_ns);
/* Takes free ports, and returns their base; 0: there are none. */
int dev_ports_choose(uint32_t count);
/* Takes one port, and waits for it like dev_ports_take(); or with `may_move` takes the first free
 * one from there on. Returns it, or 0. */
int dev_port_take(int port, bool may_move, int64_t patience_ns);

#endif
