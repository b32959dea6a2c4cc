/* Private functions of a registration, for the command-line tool. */
#ifndef CHUBBY_DISCOVERY_REGISTRATION_H
#define CHUBBY_DISCOVERY_REGISTRATION_H

struct chubby_registration;

/* Ends a chubby_registration_publish() on another thread. The object can then only be freed. */
void registration_cancel(struct chubby_registration *r);

#endif
