/* A program that uses ZooKeeper's library for C. clients_test.py says how it is driven. */
#define THREADED
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zookeeper/zookeeper.h>

#define WANT(condition)                                                                            \
	((condition) ? (void)0 : (fprintf(stderr, "line %d: %s\n", __LINE__, #condition), exit(1)))

struct watch {
	sem_t fired;
	int kind;
};

static void on_event(zhandle_t *h, int kind, int state, const char *path, void *context)
{
	struct watch *w = context;

	(void)h;
	(void)state;
	(void)path;
	if (kind == ZOO_SESSION_EVENT)
		return;
	w->kind = kind;
	sem_post(&w->fired);
}

static int event_of(struct watch *w)
{
	WANT(sem_wait(&w->fired) == 0);
	return w->kind;
}

/* Repeats a write for as long as it fails for want of a connection. */
static void write_again(zhandle_t *h, const char *path)
{
	int r;

	do
		r = zoo_set(h, path, "x", 1, -1);
	while (r == ZCONNECTIONLOSS);
	WANT(r == ZOK);
}

static void nodes(zhandle_t *a, zhandle_t *b, struct watch *w)
{
	const struct ACL_vector *open = &ZOO_OPEN_ACL_UNSAFE;
	struct String_vector names;
	zoo_op_result_t results[3];
	zoo_op_t ops[3];
	struct Stat stat;
	char text[64];
	int size = sizeof text;

	WANT(zoo_create(a, "/c", NULL, -1, open, ZOO_PERSISTENT, NULL, 0) == ZOK);
	WANT(zoo_get(b, "/c", 0, text, &size, &stat) == ZOK && size == -1);
	WANT(zoo_create2(a, "/c/", "one", 3, open, ZOO_PERSISTENT_SEQUENTIAL, text, sizeof text,
			 &stat) == ZOK);
	WANT(strcmp(text, "/c/0000000000") == 0 && stat.dataLength == 3);
	WANT(zoo_create2(a, "/c/box", "", 0, open, ZOO_CONTAINER, NULL, 0, &stat) == ZOK);
	WANT(zoo_delete(a, "/c", -1) == ZNOTEMPTY);

	WANT(zoo_wget_children2(b, "/c", on_event, w, &names, &stat) == ZOK && names.count == 2);
	deallocate_String_vector(&names);
	zoo_create_op_init(&ops[0], "/c/m", "", 0, open, ZOO_PERSISTENT, text, sizeof text);
	zoo_set_op_init(&ops[1], "/c/m", "two", 3, 0, &stat);
	zoo_check_op_init(&ops[2], "/c", 1);
	WANT(zoo_multi(a, 3, ops, results) == ZBADVERSION && results[2].err == ZBADVERSION);
	zoo_delete_op_init(&ops[2], "/c/box", 0);
	WANT(zoo_multi(a, 3, ops, results) == ZOK && stat.version == 1);
	WANT(event_of(w) == ZOO_CHILD_EVENT);

	WANT(zoo_wexists(b, "/c/m", on_event, w, &stat) == ZOK);
	WANT(zoo_remove_all_watches(b, "/c/m", ZWATCHTYPE_DATA, 0) == ZOK);
	WANT(zoo_add_auth(a, "digest", "anna:secret", 11, NULL, NULL) == ZOK);
	WANT(zoo_set_acl(a, "/c/m", 0, &ZOO_CREATOR_ALL_ACL) == ZOK);
	WANT(zoo_set(b, "/c/m", "", 0, -1) == ZNOAUTH);
	size = sizeof text;
	WANT(zoo_getconfig(a, 0, text, &size, &stat) == ZOK);
}

int main(int argc, char **argv)
{
	struct Stat stat;
	struct watch w;
	char line[64];

	WANT(argc == 2 && sem_init(&w.fired, 0, 0) == 0);
	zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
	zhandle_t *a = zookeeper_init(argv[1], NULL, 30000, NULL, NULL, 0);
	zhandle_t *b = zookeeper_init(argv[1], NULL, 30000, NULL, NULL, 0);
	WANT(a != NULL && b != NULL);
	nodes(a, b, &w);

	WANT(zoo_create(a, "/c/mine", "", 0, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL, NULL, 0) == ZOK);
	int64_t session = zoo_client_id(a)->client_id;
	for (;;) {
		WANT(zoo_wexists(a, "/c", on_event, &w, &stat) == ZOK);
		WANT(puts("ready") >= 0 && fflush(stdout) == 0);
		if (fgets(line, sizeof line, stdin) == NULL)
			break;
		write_again(b, "/c");
		WANT(event_of(&w) == ZOO_CHANGED_EVENT);
		write_again(a, "/c/m");
		WANT(zoo_exists(b, "/c/mine", 0, &stat) == ZOK && stat.ephemeralOwner == session);
	}
	WANT(zoo_wexists(b, "/c/mine", on_event, &w, &stat) == ZOK);
	WANT(zookeeper_close(a) == ZOK && event_of(&w) == ZOO_DELETED_EVENT);
	WANT(zookeeper_close(b) == ZOK);
	return 0;
}
