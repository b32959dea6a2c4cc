/*
 * The settings of a connection. The options of chubby_connect() are converted to them, and
 * chubby_config_set() sets them, so that a new setting is a new member here.
 */
#ifndef CHUBBY_CONFIG_H
#define CHUBBY_CONFIG_H

#include "chubby.h"

/* The texts are owned if chubby_config_new() made it, and else borrowed. NULL and 0 are the
 * defaults, which chubby.h names. */
struct chubby_config {
	const char *servers;
	const char *cell;
	const char *tls; /* a directory */
	const char *command;
	const char *cache_bytes;
	const char *deadlocks;   /* "wait" or "refuse" */
	const char *environment; /* lines of the form NAME=value */
	int64_t lease_ms;
	int64_t grace_ms;
	int64_t connect_ms;
	int64_t call_ms;
};

/* Borrows the texts of `options`, which may be NULL. */
struct chubby_config config_of_options(const struct chubby_options *options);
/* Returns a copy for chubby_config_free(). `config` may be NULL. */
struct chubby_config *config_copy(const struct chubby_config *config);
/* INVALID_ARGUMENT if a time is out of its range. Only options can be wrong in this way, since
 * chubby_config_set() takes no such value. */
enum chubby_code config_check_times(const struct chubby_config *config,
				    struct chubby_error *ret_error);
/* INVALID_ARGUMENT if no cell can have this name. */
enum chubby_code config_check_cell(const char *name, struct chubby_error *ret_error);
/* Finds the limit of the cache. INVALID_ARGUMENT if the environment has a wrong one. */
enum chubby_code config_cache_bytes(const struct chubby_config *config, size_t *ret_bytes,
				    struct chubby_error *ret_error);

#endif
