/* The C driver's commands key, register, members and slot: see ../driver.md. */
#include "c_recipes.h"

#include <chubby.h>

#include <inttypes.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct task {
	struct task *older;
	char name[64], path[1100], first[2100], second[1100];
	struct chubby_config *config;
	struct chubby_members *members;
	struct chubby *cell;
	struct chubby_semaphore *semaphore;
	pthread_t thread;
	sem_t stop;
};

static struct task *tasks;

static void key_answer(const char *name, const char *hex)
{
	char result[CHUBBY_NAME_MAX_BYTES + 1];
	unsigned char key[1050];
	size_t size = 0;

	for (; hex[0] != '\0'; hex += 2)
		key[size++] = (unsigned char)strtoul((char[]){hex[0], hex[1], '\0'}, NULL, 16);
	printf("%s name %s\n", name, chubby_key_name(key, size, result));
}

static void *register_run(void *task)
{
	struct task *t = task;
	struct chubby_registration *r = NULL;
	struct chubby_error error;

	if (chubby_registration_new(t->config, t->path, t->first[0] == '-' ? NULL : t->first,
				    t->second, &r, &error) != CHUBBY_OK ||
	    chubby_registration_publish(r, 120000, &error) != CHUBBY_OK) {
		printf("%s failed %s\n", t->name, error.message);
		chubby_registration_free(r);
		return NULL;
	}
	printf("%s written\n", t->name);
	sem_wait(&t->stop);
	chubby_registration_free(r);
	printf("%s released\n", t->name);
	return NULL;
}

static void *members_run(void *task)
{
	struct task *t = task;
	struct chubby_error error;

	while (chubby_members_next(t->members, -1, &error) == CHUBBY_OK) {
		flockfile(stdout);
		printf("%s members", t->name);
		for (size_t i = 0; i < chubby_members_count(t->members); i++)
			printf(" %s=%s", chubby_members_name(t->members, i),
			       chubby_members_value(t->members, i));
		putchar('\n');
		funlockfile(stdout);
	}
	printf("%s failed %s\n", t->name, error.message);
	return NULL;
}

static void *slot_run(void *task)
{
	struct task *t = task;
	const struct chubby_acquire_options o = {.wait_ms = strcmp(t->second, "try") == 0 ? -1 : 0};
	struct chubby_error error;
	const enum chubby_code code = chubby_semaphore_acquire(t->semaphore, &o, &error);

	if (code == CHUBBY_BUSY) {
		printf("%s busy\n", t->name);
	} else if (code != CHUBBY_OK) {
		printf("%s failed %s\n", t->name, error.message);
	} else {
		printf("%s granted %" PRIu64 "\n", t->name,
		       chubby_token(chubby_semaphore_handle(t->semaphore)));
		sem_wait(&t->stop);
		chubby_semaphore_release(t->semaphore);
		printf("%s released\n", t->name);
	}
	return NULL;
}

static void task_start(const struct task *parsed, void *(*run)(void *))
{
	struct task *t = malloc(sizeof(*t));
	char lease[32];

	if (t == NULL)
		abort();
	*t = *parsed;
	t->older = tasks;
	t->config = chubby_config_new();
	snprintf(lease, sizeof(lease), "%.20sms", getenv("LEASE_MS"));
	if (chubby_config_set(t->config, "lease", lease, NULL) != CHUBBY_OK ||
	    chubby_config_set(t->config, "connect", "45s", NULL) != CHUBBY_OK ||
	    (run == members_run &&
	     chubby_members_new(t->config, t->path, &t->members, NULL) != CHUBBY_OK))
		abort();
	if (run == slot_run &&
	    (chubby_config_connect_start(t->config, NULL, NULL, &t->cell, NULL) != CHUBBY_OK ||
	     chubby_semaphore_new(t->cell, t->path, (uint32_t)strtoul(t->first, NULL, 10),
				  &t->semaphore, NULL) != CHUBBY_OK ||
	     chubby_semaphore_set_owner(t->semaphore, t->name, NULL) != CHUBBY_OK))
		abort();
	if (sem_init(&t->stop, 0, 0) != 0 || pthread_create(&t->thread, NULL, run, t) != 0)
		abort();
	tasks = t;
}

static void task_stop(struct task *t)
{
	if (t->members != NULL)
		chubby_members_cancel(t->members);
	if (t->semaphore != NULL)
		chubby_semaphore_cancel(t->semaphore);
	sem_post(&t->stop);
}

bool recipes_obey(const char *line)
{
	struct task parsed = {0}, *t = tasks;
	char verb[16];

	if (sscanf(line, "key %63s x%2099s", parsed.name, parsed.first) >= 1) {
		key_answer(parsed.name, parsed.first);
		return true;
	}
	if (sscanf(line, "%15s %63s %1099s %2099s %1099s", verb, parsed.name, parsed.path,
		   parsed.first, parsed.second) < 2)
		return false;
	while (t != NULL && strcmp(t->name, parsed.name) != 0)
		t = t->older;
	if (t != NULL)
		task_stop(t);
	else if (strcmp(verb, "register") == 0)
		task_start(&parsed, register_run);
	else if (strcmp(verb, "members") == 0)
		task_start(&parsed, members_run);
	else if (strcmp(verb, "slot") == 0)
		task_start(&parsed, slot_run);
	else
		return false;
	return true;
}

void recipes_end(void)
{
	for (struct task *t = tasks; t != NULL; t = t->older)
		task_stop(t);
	while (tasks != NULL) {
		struct task *t = tasks;

		tasks = t->older;
		pthread_join(t->thread, NULL);
		chubby_members_free(t->members);
		chubby_semaphore_free(t->semaphore);
		chubby_disconnect(t->cell);
		chubby_config_free(t->config);
		free(t);
	}
}
