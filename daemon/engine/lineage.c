#include "engine/lineage.h"

struct codec_position lineage_position(struct bytes lineage, struct slot applied)
{
	const struct lineage_mark mark = lineage_mark_at(lineage, applied);

	if (mark.slot.n == 0)
		return (struct codec_position){0};
	return (struct codec_position){.applied = applied,
				       .mark = mark.slot,
				       .checksum = mark.checksum};
}

struct slot lineage_contradiction(struct bytes lineage, struct slot applied,
				  const struct codec_position *other)
{
	struct codec_position own;

	if (other->mark.n == 0 || other->mark.n > applied.n)
		return (struct slot){0};
	own = lineage_position(lineage, other->applied);
	if (own.mark.n == 0 || (own.mark.n == other->mark.n && own.checksum == other->checksum))
		return (struct slot){0};
	return own.mark.n > other->mark.n ? own.mark : other->mark;
}
