/* Describes a cell's usage and capacity, for `chubby status` and `chubby doctor`. */
#include "status_capacity.h"

#include "base/check.h"
#include "base/units.h"

/* A cell refuses the write that would exceed its capacity, so a full one stays just below it. */
#define FULL_PERCENT 99

static double percent_used(const struct reply *r)
{
	if (r->status.capacity_bytes == 0)
		return 0;
	return 100 * (double)r->status.usage_bytes / (double)r->status.capacity_bytes;
}

enum fullness status_fullness(const struct reply *r)
{
	if (percent_used(r) >= FULL_PERCENT)
		return FULLNESS_FULL;
	return percent_used(r) >= WIRE_CAPACITY_WARNING_PERCENT ? FULLNESS_HIGH : FULLNESS_LOW;
}

char *status_usage_text(const struct reply *r)
{
	char usage[32], capacity[32];

	size_format(r->status.usage_bytes, usage, sizeof(usage));
	size_format(r->status.capacity_bytes, capacity, sizeof(capacity));
	if (r->status.capacity_bytes == 0)
		return mem_format("%s used", usage);
	return mem_format("%s of %s used (%.0f%%)", usage, capacity, percent_used(r));
}

char *status_resources_text(const struct wire_resources *r)
{
	const bool is_memory = r->memory_capacity_bytes < r->disk_capacity_bytes;
	char limit[32], capacity[32];

	size_format(is_memory ? r->memory_limit_bytes : r->disk_limit_bytes, limit, sizeof(limit));
	size_format(wire_resources_capacity(r), capacity, sizeof(capacity));
	return mem_format("%s of %s, enough for a capacity of %s", limit,
			  is_memory ? "memory" : "disk space", capacity);
}

static void add_size(json_t *j, const char *name, uint64_t bytes)
{
	json_object_set_new(j, name, bytes != 0 ? json_integer((json_int_t)bytes) : json_null());
}

void status_usage_json(json_t *j, const struct reply *r)
{
	add_size(j, "usage_bytes", r != NULL ? r->status.usage_bytes : 0);
	add_size(j, "capacity_bytes", r != NULL ? r->status.capacity_bytes : 0);
	json_object_set_new(j, "capacity_overridden",
			    json_boolean(r != NULL && r->status.capacity_overridden));
}

void status_resources_json(json_t *j, const struct wire_resources *r)
{
	add_size(j, "memory_limit_bytes", r->memory_limit_bytes);
	add_size(j, "disk_limit_bytes", r->disk_limit_bytes);
	add_size(j, "capacity_bytes", wire_resources_capacity(r));
}
