/*
 * Tells what an empty data directory means: did the replica lose its disk, or is the volume with
 * its data only not mounted yet? A new start makes the former data worthless, so it is only for a
 * lost disk.
 *
 *   /etc/fstab mounts a volume there, which is missing     MISSING
 *   the directory is empty and no volume is mounted there  MAYBE_MISSING: it may be a mount point,
 *                                                          or somebody has emptied it
 *   there is no such directory, or an empty volume         LOST
 */
#ifndef CHUBBY_VOLUME_H
#define CHUBBY_VOLUME_H

enum volume { VOLUME_LOST, VOLUME_MAYBE_MISSING, VOLUME_MISSING };

#define VOLUME_FSTAB "/etc/fstab"

/* `fstab` is a file in the form of fstab(5); one that cannot be read names no volume. For MISSING,
 * *ret_place is where the volume belongs, which the caller frees. */
enum volume volume_check(const char *data, const char *fstab, char **ret_place);

#endif
