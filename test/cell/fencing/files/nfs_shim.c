/* Preloaded into a program, this reports every file system as NFS. */
#include <linux/magic.h>
#include <sys/vfs.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
__attribute__((visibility("default"))) int statfs64(const char *path, struct statfs64 *ret_system)
{
	(void)path;
	*ret_system = (struct statfs64){.f_type = NFS_SUPER_MAGIC};
	return 0;
}
