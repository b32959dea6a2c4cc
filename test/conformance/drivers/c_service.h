/* The service mode of the C driver: see ../driver.md. */
#ifndef CHUBBY_TEST_C_SERVICE_H
#define CHUBBY_TEST_C_SERVICE_H

/* Works under the recipe "lead" or "shards" until SIGTERM, and returns the exit status. */
int service_run(const char *recipe, const char *path, const char *checkpoint);

#endif
