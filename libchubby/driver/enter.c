/*
 * Lets threads of the application enter the library, and leave it.
 */
#include "driver/driver.h"

#include <unistd.h>

#include "support/cancellation.h"

enum chubby_code client_enter(struct chubby *cell, struct chubby_error *ret_error)
{
	if (cell == NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "the connection is NULL: take the one that chubby_connect() "
				    "gave");
	if (cell->pid != getpid())
		return error_report(ret_error, CHUBBY_INTERNAL,
				    "this connection belongs to the parent of this process: "
				    "make one of your own with chubby_connect()");
	cancellation_disable();
	pthread_mutex_lock(&cell->users_mutex);
	cell->users++;
	pthread_mutex_unlock(&cell->users_mutex);
	return CHUBBY_OK;
}

void client_leave(struct chubby *cell)
{
	pthread_mutex_lock(&cell->users_mutex);
	cell->users--;
	if (cell->users == 0)
		pthread_cond_broadcast(&cell->users_changed);
	pthread_mutex_unlock(&cell->users_mutex);
	cancellation_restore();
}

void client_leave_all(struct chubby *cell)
{
	cancellation_undo_run();
	while (cancellation_depth() > 0)
		client_leave(cell);
}
