/*
 * descriptors: knows the sockets and queues of this library, so that a forked child can close its
 * copies.
 *
 * A child that kept them would hold its parent's connections open, and the master would not notice
 * the end of the parent. While a descriptor is being opened or closed, no fork() begins.
 */
#ifndef CHUBBY_TRANSPORT_DESCRIPTORS_H
#define CHUBBY_TRANSPORT_DESCRIPTORS_H

/* Call these around the call that opens a descriptor, which is noted if it is not -1. */
void descriptor_open_begin(void);
void descriptor_open_end(int fd);
void descriptor_close(int fd);
/* Returns the errno with which opening a descriptor fails now, or 0. */
int descriptor_open_error(void);

/* Call these around a fork(): before it, after it in the parent, and in the child, which closes
 * its copies. */
void descriptors_fork_begin(void);
void descriptors_fork_end(void);
void descriptors_forked(void);

#endif
