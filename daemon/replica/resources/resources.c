#include "replica/resources/resources.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/check.h"
#include "base/os/thread.h"
#include "base/units.h"
#include "engine/engine.h"
#include "replica/backup/backup_directory.h"
#include "replica/resources/memory_limit.h"

#define MEASURE_EVERY_NS (1 * NS_PER_S)
/* For a backup directory that is on another file system. */
#define ELSEWHERE_EVERY_NS (60 * NS_PER_S)
#define SHARERS_MAX 1000
/* Room is reserved for at most this many backups, so that a `backup-keep` that means "forever" does
 * not leave the cell without capacity. Further backups count like another program's files. */
#define BACKUPS_RESERVED_MAX 16

/* One measurement. Its thread owns the results until it drops its reference. */
struct resource_probe {
	atomic_int references;
	char *data, *backup_path,
		*cell; /* owned; the last two are NULL unless it measures backups */
	struct replica_id replica;
	uint64_t cell_id_high, cell_id_low;
	uint32_t sharers;

	bool is_known; /* the data volume was measured, or the backups are on it */
	uint64_t memory_bytes, disk_bytes;
};

/* ---- probes --------------------------------------------------------------------------------- */

static struct resource_probe *probe_new(const char *data, uint32_t sharers)
{
	struct resource_probe *p = mem_zalloc(sizeof(*p));

	atomic_init(&p->references, 1);
	p->data = mem_strdup(data);
	p->sharers = sharers;
	return p;
}

static void probe_unref(struct resource_probe *p)
{
	if (p == NULL || atomic_fetch_sub(&p->references, 1) > 1)
		return;
	free(p->data);
	free(p->backup_path);
	free(p->cell);
	free(p);
}

static void measure_machine(struct resource_probe *p)
{
	struct store_volume volume;

	p->memory_bytes = memory_limit(p->sharers);
	p->is_known = store_volume_measure(p->data, &volume);
	if (p->is_known)
		p->disk_bytes = volume.free_bytes / p->sharers + volume.own_bytes;
}

static void measure_backups(struct resource_probe *p)
{
	const struct backup_directory directory = {p->backup_path,  p->cell,
						   p->replica,      BACKUPS_RESERVED_MAX,
						   p->cell_id_high, p->cell_id_low};
	struct stat data, backups;

	p->is_known = stat(p->data, &data) == 0 && stat(p->backup_path, &backups) == 0 &&
		      data.st_dev == backups.st_dev;
	if (p->is_known)
		p->disk_bytes = backup_directory_bytes(&directory);
}

static void *probe_main(void *probe)
{
	struct resource_probe *p = probe;

	if (p->backup_path != NULL)
		measure_backups(p);
	else
		measure_machine(p);
	probe_unref(p);
	return NULL;
}

/* Returns the probe, or frees it and returns NULL if the system has no thread to spare. */
static struct resource_probe *probe_start(struct resource_probe *p)
{
	atomic_store(&p->references, 2);
	if (thread_begin(probe_main, p, NULL))
		return p;
	atomic_store(&p->references, 1);
	probe_unref(p);
	return NULL;
}

static bool probe_is_done(struct resource_probe *p)
{
	return p != NULL && atomic_load(&p->references) == 1;
}

/* ---- results -------------------------------------------------------------------------------- */

/* File sizes and free space are not read at one instant, and file systems free blocks with a delay.
 * The largest of the last samples hides these dips. */
static void machine_collect(struct resources *r)
{
	uint64_t disk_bytes = 0;

	if (r->machine->is_known)
		r->disk_bytes[r->next_sample++ % RESOURCES_DISK_SAMPLES] = r->machine->disk_bytes +
									   r->backup_bytes;
	for (size_t i = 0; i < RESOURCES_DISK_SAMPLES; i++) {
		if (disk_bytes < r->disk_bytes[i])
			disk_bytes = r->disk_bytes[i];
	}
	r->latest = capacity_of_replica(r->machine->memory_bytes, disk_bytes, r->backup_count);
	/* Some file systems report no size. Then only memory limits the capacity. */
	if (r->next_sample == 0)
		r->latest.disk_capacity_bytes = r->latest.memory_capacity_bytes + 1;
	probe_unref(r->machine);
	r->machine = NULL;
}

static void backups_collect(struct resources *r, int64_t keep, int64_t now_ns)
{
	/* The oldest backup is deleted only after a new one is complete. */
	const uint32_t count = keep < BACKUPS_RESERVED_MAX ? (uint32_t)keep + 1
							   : BACKUPS_RESERVED_MAX;

	r->backup_count = r->backups->is_known ? count : 0;
	r->backup_bytes = r->backups->disk_bytes;
	r->backups_due_ns = now_ns + (r->backups->is_known ? MEASURE_EVERY_NS : ELSEWHERE_EVERY_NS);
	probe_unref(r->backups);
	r->backups = NULL;
}

void resources_init(struct resources *r, const struct config *config)
{
	const char *shared_by = getenv(CONFIG_SHARED_BY_VARIABLE);
	int64_t sharers = 1;

	if (shared_by != NULL && !integer_parse(shared_by, 1, SHARERS_MAX, &sharers))
		log_warning("%s is ignored: set it to a number from 1 to %d",
			    CONFIG_SHARED_BY_VARIABLE, SHARERS_MAX);
	*r = (struct resources){.sharers = (uint32_t)sharers};
	r->machine = probe_new(config->data, r->sharers);
	measure_machine(r->machine);
	machine_collect(r);
}

void resources_turn(struct resources *r, const struct config *config,
		    const struct store_identity *identity, int64_t now_ns)
{
	if (probe_is_done(r->backups))
		backups_collect(r, config->backup_keep, now_ns);
	if (config->backup_directory == NULL) {
		r->backup_count = 0;
		r->backup_bytes = 0;
	} else if (r->backups == NULL && now_ns >= r->backups_due_ns) {
		struct resource_probe *p = probe_new(config->data, r->sharers);

		p->backup_path = mem_strdup(config->backup_directory);
		p->cell = mem_strdup(identity->cell_name);
		p->replica = identity->self;
		p->cell_id_high = identity->cell_id_high;
		p->cell_id_low = identity->cell_id_low;
		r->backups = probe_start(p);
	}
	if (probe_is_done(r->machine))
		machine_collect(r);
	if (r->machine == NULL && now_ns >= r->machine_due_ns) {
		r->machine_due_ns = now_ns + MEASURE_EVERY_NS;
		r->machine = probe_start(probe_new(config->data, r->sharers));
	}
}

void resources_release(struct resources *r)
{
	probe_unref(r->machine);
	probe_unref(r->backups);
	*r = (struct resources){0};
}
