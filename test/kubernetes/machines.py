"""Machines for container engines and kubelets. A machine is a set of namespaces and cgroups in
which these programs can run as root without changing the host. It has no route to other hosts."""
from __future__ import annotations

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import zlib
from typing import Iterator

from lib import cases, names_world, processes
from lib.cell import BUILD, TOP
from lib.names_world import run

TOOLS = os.environ.get("CHUBBY_TEST_KUBERNETES", os.path.join(BUILD, "kubernetes-tools"))
PATH = f"{TOOLS}/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# test/kubernetes/run creates and removes this directory, and removes the cgroups named after it.
ROOM = os.environ.get("CHUBBY_TEST_MACHINES", "")
HANG_S = 300
# Process 1 of a machine. Its arguments are the machine's directory and the cgroup controllers.
INIT = """
hostname "${0##*/}"
umount -l /sys
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
for controllers; do
    mkdir "/sys/fs/cgroup/${controllers#name=}"
    mount -t cgroup -o "${controllers/name=/none,name=}" none "/sys/fs/cgroup/${controllers#name=}"
done
# Only the settings of the machine's own network can be written.
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
echo 'nameserver 127.0.0.1' >"$0/resolv.conf"
mount --bind "$0/resolv.conf" /etc/resolv.conf
for place in /run /dev/shm; do mount -t tmpfs tmpfs $place; done
for place in var/lib var/log var/tmp srv; do
    mkdir -p "$0/$place"
    mount --bind "$0/$place" /$place
done
ip link set lo up
echo ready
while :; do sleep 3600 & wait; done
"""


def own_cgroups() -> dict[str, str]:
    """Returns this process's cgroups of version 1, by their controllers."""
    rows = (line.split(":", 2) for line in processes.proc("self", "cgroup").splitlines())
    return {controllers: f"/sys/fs/cgroup/{controllers.removeprefix('name=')}{path}"
            for _, controllers, path in rows if controllers}


def needs(*tools: str) -> None:
    """Skips the test unless machines can run here, with these programs of test/kubernetes/tools."""
    cases.needs_root("run containers")
    cases.needs(*(f"{TOOLS}/bin/{tool}" for tool in tools))
    if "memory" not in own_cgroups():
        # The soak tests also run on hosted machines, whose kernel options cannot be changed.
        raise (cases.Skipped if cases.NIGHTLY else cases.Missing)(
            "the machines need cgroup v1: boot with systemd.unified_cgroup_hierarchy=0")
    assert ROOM, "start this test with test/kubernetes/run, which removes its machines afterwards"
    for path in TOP, BUILD, TOOLS, ROOM:
        if re.match("/(dev/shm|run|srv|var/(lib|log|tmp))/", os.path.realpath(path)):
            raise cases.Missing(f"the machines cannot see {path}, because they have their own "
                                "/dev/shm, /run, /srv, /var/lib, /var/log and /var/tmp")


@contextlib.contextmanager
def world() -> Iterator[None]:
    """Starts the test again in a private network. Build and download everything before this."""
    with names_world.world():
        os.environ["PATH"] = f"{PATH}:{os.environ['PATH']}"
        os.umask(0o022)
        try:
            yield
        finally:
            processes.end_started()


def start_switch(address: str) -> None:
    """Creates the network between the machines, in which the test has this ADDRESS/PREFIX."""
    run("ip", "link", "add", "switch", "address", "02:00:00:00:00:01", "up", "type", "bridge",
        "mcast_snooping", "0")
    run("ip", "address", "add", address, "dev", "switch")


class Machine:
    """/var/lib, /var/log and /srv are in `directory`, and survive a power failure."""

    def __init__(self, name: str) -> None:
        self.name, self.directory, self.pid = name, f"{ROOM}/{name}", 0
        self.env = {"PATH": PATH, "HOME": "/run"}
        self.cgroups = {controllers: pathlib.Path(parent, f"{os.path.basename(ROOM)}-{name}")
                        for controllers, parent in own_cgroups().items()}
        self.children: list[subprocess.Popen[bytes]] = []
        os.mkdir(self.directory)
        for group in self.cgroups.values():
            group.mkdir()
            for setting in {"cpuset.cpus", "cpuset.mems"} & set(os.listdir(group)):
                (group / setting).write_bytes((group.parent / setting).read_bytes())

    def in_cgroups(self, *words: str) -> list[str]:
        return ["sh", "-ec", 'for group in $0; do echo $$ >$group/cgroup.procs; done; exec "$@"',
                " ".join(map(str, self.cgroups.values())), *words]

    def boot(self) -> None:
        process = subprocess.Popen(
            self.in_cgroups("unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--cgroup",
                            "--fork", "--kill-child", "--mount-proc", "bash", "-ec", INIT,
                            self.directory, *self.cgroups),
            env=self.env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT)
        assert process.stdout
        with process.stdout:
            said = process.stdout.readline()
        assert said == b"ready\n", f"{self.name} does not boot: {said!r}"
        self.pid, = processes.children(process.pid)
        self.children = [process]

    def plug_in(self, address: str) -> None:
        """Connects the machine to the switch. Its hardware address is the same after each boot."""
        hardware = (b"\2\1" + zlib.crc32(self.name.encode()).to_bytes(4, "big")).hex(":")
        run("ip", "link", "add", self.name, "master", "switch", "up", "type", "veth", "peer",
            "name", "eth0", "address", hardware, "netns", str(self.pid))
        self.shell(f"ip address add {address} dev eth0; ip link set eth0 up")

    def power_off(self) -> None:
        """Kills all processes at once. The link goes down first, so that nobody learns of the
        closed connections. Written data is kept, even if it was not synced."""
        run("ip", "link", "delete", self.name)
        os.kill(self.pid, signal.SIGKILL)
        for process in self.children:
            process.wait(HANG_S)
        self.pid = 0

    def path(self, inside: str) -> pathlib.Path:
        """Returns where the test finds a file of the running machine."""
        return pathlib.Path(f"/proc/{self.pid}/root{inside}")

    def command(self, *words: str) -> list[str]:
        return self.in_cgroups("nsenter", "--all", f"--target={self.pid}", *words)

    def run(self, *words: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        r = subprocess.run(self.command(*words), env=self.env, stdin=subprocess.DEVNULL,
                           capture_output=True, text=True, timeout=HANG_S, check=False)
        assert r.returncode == 0 or not check, (self.name, words, r.stdout, r.stderr)
        return r

    def shell(self, script: str) -> str:
        return self.run("bash", "-ec", script).stdout

    def serve(self, *words: str) -> None:
        with open(f"{self.directory}/{words[0]}.log", "ab") as log:
            self.children.append(subprocess.Popen(self.command(*words), env=self.env, stdout=log,
                                                  stderr=log, stdin=subprocess.DEVNULL))
