/*
 * Copies one backup into the directory for backups. That may be on the disk of another machine,
 * which may never answer. So a thread copies, and nothing waits for that thread, not even the end
 * of the replica: the loop only looks whether it is done.
 * The last of the two to let go frees what both use.
 */
#include "replica/backup/backups_internal.h"

static void *copy_main(void *copy)
{
	struct backup_copy *c = copy;

	pthread_setname_np(pthread_self(), "backup-copy");
	if (c->backup != NULL)
		c->error = backup_directory_add(&c->directory, c->backup, &c->text, &c->text);
	else if (!backup_directory_newest(&c->directory, clock_wall_unix_ms(), &c->newest_unix_ms,
					  &c->newest_bytes))
		c->newest_unix_ms = 0;
	backup_copy_unref(c);
	return NULL;
}

struct backup_copy *backup_copy_begin(const struct backup_directory *directory,
				      struct store_backup *backup)
{
	struct backup_copy *c = mem_zalloc(sizeof(*c));

	c->began_ns = clock_now_ns();
	c->backup = backup;
	c->directory = *directory;
	c->directory.path = c->path = mem_strdup(directory->path);
	c->directory.cell = c->cell = mem_strdup(directory->cell);
	if (!thread_begin(copy_main, c, NULL)) {
		c->error = ERROR_RESOURCE_EXHAUSTED;
		c->text = mem_strdup("the system gives no thread for it");
		atomic_store(&c->done, true);
	}
	return c;
}

void backup_copy_unref(struct backup_copy *c)
{
	if (c == NULL || !atomic_exchange(&c->done, true))
		return;
	store_backup_free(c->backup);
	free(c->path);
	free(c->cell);
	free(c->text);
	free(c);
}
