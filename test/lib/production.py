"""The production profile: the machines and the access control of a cell as users deploy it.

lib/cell.py says how to select the profile, and calls this module. The first such cell moves the
test to a private network, so download and build what the test needs before that.

  machine i     lock<i>.cell.test at 192.0.2.<i>, from which its replica also connects; the replica
                runs as user_of(i), and can read only its own keys and data
  the clients   connect from 192.0.2.100, as the test's own user
  DNS           names_world.names() answers for the machines, which are not in /etc/hosts
  the kernel    treats TCP as Linux 6.1 does, for all processes

Each name in ROLES, and APPLICATION, has a client certificate in Cell.tls_of(name). A replica can
write only in Cell.directory(i) and in what give_to() has given to it. It may be unable to read the
checkout, so give it a public_copy() of a library that it is to preload.
"""
from __future__ import annotations

import contextlib
import ctypes
import errno
import functools
import os
import pathlib
import platform
import re
import shutil
import socket
import struct
import subprocess
import tempfile
import threading
from typing import TYPE_CHECKING, Sequence

from lib import cases, names_world, reports

if TYPE_CHECKING:
    from lib.cell import Cell

SWITCH = "CHUBBY_TEST_PRODUCTION"
REPLICAS = 5
MACHINES = range(1, 11)
DOMAIN = "cell.test"
# Not loopback addresses, which the product trusts more than others.
NETWORK, CLIENTS = "192.0.2.0/24", "192.0.2.100"
# The checklist in docs/install.md requires these in addition to the certificates.
OPTIONS = ("--tls-web", "yes", "--tls-refuse-in-handshake", "yes")
NICE = -10  # as in deploy/chubbyd.service

APPLICATION = "application"  # It has no role.
ROLES = {"observer": "look", "operator": "operate"}
# Who runs the commands that need a role. The application runs all others.
COMMANDS = {
    "observer": ("deadlocks", "doctor", "locks", "sessions", "status"),
    "operator": ("revoke", "session", "prune", "handover", "capacity", "quota"),
    "administrator": ("acl", "backup", "cell", "history-limits", "member", "upgrade"),
}

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
TCP_RTO_MAX_MS = 44
SETSOCKOPT = {"x86_64": 54, "aarch64": 208}
LIBC = ctypes.CDLL(None, use_errno=True)


def select() -> None:
    """Sets the switch, for a test file that always wants the profile."""
    os.environ[SWITCH] = "1"


def is_selected() -> bool:
    return os.environ.get(SWITCH) == "1"


def name_of(machine: int) -> str:
    return f"lock{machine}.{DOMAIN}"


def address_of(machine: int) -> str:
    return f"192.0.2.{machine}"


def user_of(machine: int) -> int:
    """Returns a user ID, which is also the group ID. Debian and systemd do not assign these."""
    return 60700 + machine


def as_user_of(machine: int) -> list[str]:
    """Returns the words before a command that is to run as the machine's replica does."""
    return ["setpriv", f"--reuid={user_of(machine)}", f"--regid={user_of(machine)}",
            "--clear-groups", "--no-new-privs", "--bounding-set=-all", "--inh-caps=-all"]


# ---- the machines --------------------------------------------------------------------------------

@functools.lru_cache(maxsize=None)
def enter() -> None:
    """Moves this process, and all that it starts later, to the profile's network and kernel. A test
    calls this itself if it opens sockets or starts threads before it creates its first cell."""
    cases.needs_root("run each replica of the production profile as a user of its own")
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    cases.needs("ip", "mount")
    cases.needs_permission(*as_user_of(1))
    cases.needs_permission("unshare", "--net", "--mount")
    if platform.machine() not in SETSOCKOPT:
        raise cases.Skipped(f"there is no seccomp filter for {platform.machine()}")
    os.chmod(reports.collect(), 0o1733)  # The replicas' sanitizers write there too.
    if subprocess.run([*as_user_of(1), "test", "-w", reports.collect()], check=False).returncode:
        raise cases.Missing(f"other users cannot enter {tempfile.gettempdir()}: change TMPDIR")
    assert threading.active_count() == 1, "call production.enter() before any thread starts"
    check(LIBC.unshare(CLONE_NEWNS | CLONE_NEWNET))
    names_world.run("mount", "--make-rprivate", "/")
    create_network()
    serve_names(names_world.names(), {i: address_of(i) for i in MACHINES})
    imitate_older_kernel()


def check(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def create_network() -> None:
    """All addresses are local. The user who opens a connection determines its source address."""
    lines = ["link set lo up mtu 1500", f"address add {CLIENTS}/32 dev lo",
             f"route add local {NETWORK} dev lo src {CLIENTS}",
             "rule add priority 2 lookup local", "rule delete priority 0"]
    for i in MACHINES:
        lines += [f"route add local {NETWORK} dev lo src {address_of(i)} table {i}",
                  f"rule add priority 1 uidrange {user_of(i)}-{user_of(i)} lookup {i}"]
    subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)


def serve_names(names: names_world.Names, addresses: dict[int, str]) -> None:
    names.dns.update({name_of(i): address for i, address in addresses.items()})
    names.hosts({socket.gethostname(): CLIENTS})
    for file in pathlib.Path(names.at).iterdir():
        file.chmod(0o644)
    shutil.rmtree(names.at)  # The mounts keep the files. A forked case has no exit handlers.
    if os.environ.get("no_proxy") != "*":  # for curl and its relatives, as in lib/cases.py
        os.environ["no_proxy"] = os.environ["NO_PROXY"] = f"{os.environ['no_proxy']},.{DOMAIN}"


def imitate_older_kernel() -> None:
    """Before Linux 6.15, TCP_RTO_MAX_MS does not exist. Before 6.5, the backoff of a connection
    attempt is exponential from its first retransmission."""
    with contextlib.suppress(FileNotFoundError):  # The setting belongs to the private network.
        pathlib.Path("/proc/sys/net/ipv4/tcp_syn_linear_timeouts").write_text("0", "ascii")
    load, jump_if_equal, finish, fail, allow = 0x20, 0x15, 0x06, 0x50000, 0x7fff0000
    # These offsets in struct seccomp_data hold the system call, and its second and third argument.
    conditions = (0, SETSOCKOPT[platform.machine()]), (24, socket.IPPROTO_TCP), (32, TCP_RTO_MAX_MS)
    code = []
    for done, (offset, value) in enumerate(conditions, 1):
        to_allow = 2 * (len(conditions) - done) + 1
        code += [(load, 0, 0, offset), (jump_if_equal, 0, to_allow, value)]
    code += [(finish, 0, 0, fail | errno.ENOPROTOOPT), (finish, 0, 0, allow)]
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *line) for line in code))
    set_seccomp, with_filter = 22, ctypes.c_ulong(2)
    check(LIBC.prctl(set_seccomp, with_filter,
                     struct.pack("HP", len(code), ctypes.addressof(program))))


def public_copy(file: str, directory: str) -> str:
    """Returns a copy below the directory, which every user can read and run."""
    copy = os.path.join(directory, f"copy-{os.stat(file).st_ino}", os.path.basename(file))
    if not os.path.exists(copy):
        os.mkdir(os.path.dirname(copy))
        shutil.copy(file, copy)
        for path in os.path.dirname(copy), copy:
            os.chmod(path, 0o755)
    return copy


def daemon_command(machine: int, program: str, directory: str) -> list[str]:
    """Returns the words that start chubbyd as the machine's user. The checkout may be private, so
    the files that the daemon needs from there are copied below the directory."""
    words = ["nice", "-n", str(NICE - os.nice(0)), *as_user_of(machine),
             public_copy(program, directory)]
    options = os.environ["TSAN_OPTIONS"]
    if found := re.search(r"""suppressions=["']?([^:"']+)""", options):
        options = options.replace(found[1], public_copy(found[1], directory))
        return ["env", f"TSAN_OPTIONS={options}", *words]
    return words


def give_to(machine: int, *directories: str) -> None:
    """Makes the machine's user the owner of those that exist, as the service does at its start."""
    if existing := list(filter(os.path.exists, directories)):
        names_world.run("chown", "-R", f"{user_of(machine)}:{user_of(machine)}", *existing)


# ---- access control ------------------------------------------------------------------------------

def set_up_access(c: Cell) -> None:
    """Follows "Prepare the cell for production" in docs/install.md, except that the application's
    directory is the root, where the tests keep their nodes. Other clients are refused there."""
    def administer(*words: str) -> None:
        c.chubby(*words, "--timeout", "50", tls=c.tls_of("administrator"))

    def protect(path: str, acl: str) -> None:
        administer("acl", "set", path, "--read", acl, "--write", acl, "--change", "administer")

    administer("mkdir", "/ls/local/acl")
    protect("/ls/local/acl", "administer")
    for who, acl in {APPLICATION: APPLICATION, **ROLES}.items():
        administer("put", f"/ls/local/acl/{acl}", f"spiffe://{c.name}/client/{who}")
    protect("/ls/local", APPLICATION)


def who_runs(words: Sequence[str]) -> str:
    """Returns the name of the certificate for this command line of the tool."""
    command = next((word for word in words if not word.startswith("-")), None)
    if command == "locks" and any(word.startswith("/") for word in words):
        return APPLICATION  # Only the list of the whole cell needs a role.
    return next((who for who, commands in COMMANDS.items() if command in commands), APPLICATION)
