"""This build opens what each release has stored: a killed cell, a backup and fenced storage.

README.md describes the recordings. The case for recordings/0.9.0.tar.xz is `release_0_9_0`.
"""
import ctypes
import fcntl
import json
import os
import re
import socket
import struct
import subprocess
import tarfile
import tempfile
import time
from pathlib import Path

import checks
from checks import assert_same, larger_token
from lib import cases, clock_shim, release
from lib.cases import case
from lib.cell import BUILD, DIVERGED, Cell
from recording import RECORDINGS, ROOT

CLONE_NEWUSER, CLONE_NEWNET = 0x10000000, 0x40000000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
AGE_S = 3600
SHORTEST_LEASE_S = 40  # of the recorded sessions, which nobody renews

cases.side_by_side(3)  # This also gives each case its own process, and so its own namespace.


def enter_own_network():
    """The recorded addresses are part of the data, and may be in use on this machine."""
    user, group = os.geteuid(), os.getegid()
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET | CLONE_NEWUSER * (user != 0)):
        raise cases.Missing(f"cannot create a network namespace: {os.strerror(ctypes.get_errno())}")
    if user != 0:
        for file, text in ("setgroups", "deny"), ("uid_map", f"{user} {user} 1"), \
                ("gid_map", f"{group} {group} 1"):
            Path("/proc/self", file).write_text(text, "ascii")
    with socket.socket() as s:
        fcntl.ioctl(s, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))


def set_clock(file, unix_s):
    """Sets the wall clock of the programs that start later. The history and --once-per forget
    old runs, so the test would otherwise depend on the date."""
    file.write_bytes(struct.pack("i", unix_s - int(time.time())))
    os.environ.update(clock_shim.shim(AHEAD_FILE=file))


def assert_nodes(c, recorded):
    lines = subprocess.check_output([f"{BUILD}/test/stored/read_nodes", ROOT], env=c.env,
                                    timeout=cases.HANG_S).splitlines()
    nodes = {node["path"]: node | {"contents": bytes.fromhex(node["contents"]).decode("latin-1")}
             for node in map(json.loads, lines)}
    assert nodes.keys() == recorded.keys(), \
        f"missing: {recorded.keys() - nodes.keys()}, unexpected: {nodes.keys() - recorded.keys()}"
    assert_same(nodes, recorded, "the cell")


def assert_undamaged(c):
    """A replica that cannot use its data takes a copy from another, which would hide the fault."""
    for i in c.first_machines():
        found = re.findall(rf".*(?: ERROR |{DIVERGED}|is rebuilt|is a copy|snapshot).*", c.log(i))
        assert not found, f"replica {i}: {found}"


def open_killed_cell(unpacked, expected):
    with Cell(3, addresses=lambda i: expected["addresses"][str(i)], started=False) as c:
        c.take_directories(unpacked / "cell")
        began, tail = time.monotonic(), expected["tail"]
        c.start(*set(c.first_machines()) - {expected["lagging"]})
        c.wait_master()
        try:
            assert_nodes(c, expected["nodes"] | {
                path: {"contents": file["contents"]} for path, file in tail.items()})
            # This replica applies the whole log, and must reach the release's state.
            c.start(expected["lagging"])
            c.settle()
            for name, scene in expected["scenes"].items():
                getattr(checks, name)(c, scene)
        except AssertionError as failure:
            if time.monotonic() - began < SHORTEST_LEASE_S or cases.violated("") in str(failure):
                raise
            raise cases.Late("the recorded sessions may have expired") from failure
        for path, file in tail.items():
            larger_token(c, path, file["token"])
        c.chubby("upgrade", "finish")
        larger_token(c, f"{ROOT}/new", max(file["token"] for file in tail.values()))
        c.settle()  # It compares the digests.
        assert_undamaged(c)


def restore_backup(unpacked, expected):
    """This cell has TLS, so it enforces the ACLs."""
    with Cell(1, tls=True, by_hand=True, started=False) as c:
        c.restore(unpacked / expected["backup"])
        assert_nodes(c, {path: node for path, node in expected["nodes"].items()
                         if not node["ephemeral"]})
        for name, scene in expected["scenes"].items():
            if name in checks.AFTER_A_RESTORE:
                checks.AFTER_A_RESTORE[name](c, scene)
        larger_token(c, f"{ROOT}/new", max(file["token"] for file in expected["tail"].values()))
        assert_undamaged(c)


@case
def every_release_is_recorded():
    """each release in deploy/releases has a recording"""
    for version, _, _ in release.TABLE:
        assert (RECORDINGS / f"{version}.tar.xz").exists(), \
            f"release {version} has no recording: run test/stored/record {version}"


def add_case(file):
    version = file.name.removesuffix(".tar.xz")
    name = "release_" + re.sub(r"\W", "_", version)

    def opens():
        enter_own_network()
        with tempfile.TemporaryDirectory() as directory, tarfile.open(file) as archive:
            archive.extractall(directory)
            os.chdir(directory)
            expected = json.loads(Path("expected.json").read_text("utf-8"))
            set_clock(Path(directory, "clock"), expected["recorded_unix_s"] + AGE_S)
            open_killed_cell(Path(directory), expected)
            if expected["backup"]:
                restore_backup(Path(directory), expected)
    opens.__doc__ = f"the data that {version} stored opens whole"
    opens.__code__ = opens.__code__.replace(co_name=name)  # for tracebacks
    globals()[name] = case(opens)


for recording_file in sorted(RECORDINGS.glob("*.tar.xz")):
    add_case(recording_file)
