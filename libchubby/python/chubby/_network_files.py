"""Recognizes network file systems, and the NFS mounts on which a fenced file can lose updates.

The tool has the same rules, in libchubby/file_fence/fence.c and cli/fence/fence_mount.c.
"""
from __future__ import annotations

import contextlib
import ctypes
import logging
import os
import struct

# NFS, SMB 1 and 2, Ceph, Lustre, GPFS, 9P and FUSE.
NETWORK_TYPES = {0x6969, 0xff534d42, 0xfe534d42, 0x00c36400, 0x0bd00bd0, 0x47504653, 0x01021997,
                 0x65735546}

log = logging.getLogger("chubby")

# os.statvfs() omits the type, which is the first member of struct statfs.
_libc = ctypes.CDLL(None)
_statfs = getattr(_libc, "statfs64", None) or _libc.statfs
_TYPE = struct.Struct("I" if os.uname().machine == "s390x" else "L")
_Statfs = ctypes.c_char * 512
_examined: dict[int, object] = {}


def is_on_network(directory: str) -> bool:
    """The steps for network file systems do no harm elsewhere, so doubt counts as yes."""
    system = _Statfs()
    if _statfs(os.fsencode(directory), system) != 0:
        return True
    return _TYPE.unpack_from(system)[0] & 0xffffffff in NETWORK_TYPES


def warn_if_unsafe(path: str) -> None:
    """Examines each mount once. A failure to do so must not fail the access."""
    with contextlib.suppress(OSError):
        device, mark = os.stat(os.path.dirname(path)).st_dev, object()
        if _examined.setdefault(device, mark) is not mark:
            return
        remedy = _remedy(_nfs_options(device))
        if remedy:
            log.warning("%r can lose updates on this NFS mount: mount it %s, or use the recipe "
                        "\"A directory of files\" in the manual.", path, remedy)


def _nfs_options(device: int) -> list[bytes]:
    """A line is "ID PARENT MAJOR:MINOR ROOT PLACE FLAGS [TAG...] - TYPE SOURCE OPTIONS"."""
    wanted = b"%d:%d" % (os.major(device), os.minor(device))
    with open("/proc/self/mountinfo", "rb") as mounts:
        for line in mounts:
            fields = line.split()
            if fields[2] == wanted and fields[-3] in (b"nfs", b"nfs4"):
                return fields[-1].split(b",")
    return []


def _remedy(options: list[bytes]) -> str | None:
    if b"local_lock=all" in options or b"local_lock=flock" in options:
        return "without nolock and local_lock"
    if b"nocto" in options:
        return "without nocto"
    if (b"vers=2" in options or b"vers=3" in options) and b"lookupcache=none" not in options:
        return "with lookupcache=none or vers=4.2"
    return None
