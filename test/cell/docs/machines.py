"""Machines on which the manual's commands run as printed, in a private network and mount namespace.

Each machine has a network namespace, and its own /etc, /var and /run. Four programs stand in for
what a test cannot have: `ssh` and `scp` enter a machine, `apt-get` installs this build's
configuration file, and `systemctl` runs the daemon as the unit does, as the user `chubby`.
"""
from __future__ import annotations

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Iterator

from lib import cell as cells
from lib.names_world import run

UID = 64101
PROGRAMS = {
    "ssh": """machine=${1#root@}
shift
exec nsenter --net="$WORLD/$machine/net" unshare --mount sh -ec '
    for d in etc var run; do mount --bind "$WORLD/$1/$d" /$d; done
    cd /
    exec env -i PATH="$PATH" WORLD="$WORLD" sh -c "$2"' ssh "$machine" "$*"
""",
    "scp": """for to; do :; done
to=${to#root@}
while [ $# -gt 1 ]; do
    case $1 in -*) ;; *) cp -r "$1" "$WORLD/${to%%:*}${to#*:}" || exit ;; esac
    shift
done
""",
    "apt-get": """[ -e /run/machine ] || exit 0
install -d /etc/chubby/tls && install -m 644 "$WORLD/chubbyd.conf" /etc/chubby
install -d -o chubby -g chubby -m 700 /var/lib/chubby
""",
    "systemctl": """running() { [ -s /run/pid ] && readlink "/proc/$(cat /run/pid)/exe" >/run/exe; }
stop() {
    ! running || kill "$(cat /run/pid)"
    while running; do sleep 0.05; done
}
start() {
    running && return
    install -d -o chubby -g chubby -m 700 /var/lib/chubby
    install -d -o chubby -g chubby /run/chubby
    umask 077
    setsid setpriv --reuid chubby --regid chubby --clear-groups \\
        chubbyd run --config /etc/chubby/chubbyd.conf </dev/null >>/run/log 2>&1 &
    echo $! >/run/pid
}
case "$*" in
"enable --now chubbyd" | "start chubbyd") start ;;
"disable --now chubbyd" | "stop chubbyd") stop ;;
"restart chubbyd") stop && start ;;
"reload chubbyd") chubbyd reload "$(cat /run/pid)" ;;
*) echo "systemctl $*: the test does not know this command" >&2; exit 1 ;;
esac
""",
}


class Machines:
    """The desk is the operator's own machine. Its variables last from one script to the next."""

    def __init__(self, at: Path, addresses: list[str]) -> None:
        self.at, self.addresses = at, addresses
        self.env = {"PATH": f"{at}/bin:/usr/sbin:/usr/bin:/sbin:/bin", "WORLD": str(at),
                    "HOME": f"{at}/desk"}
        at.chmod(0o755)
        (at / "desk" / "packages").mkdir(parents=True)
        for package in "chubby", "chubbyd":
            (at / "desk" / "packages" / f"{package}_0_all.deb").touch()
        self._install_programs()
        run("ip", "link", "add", "cell", "type", "bridge")
        run("ip", "address", "add", "10.0.0.100/24", "dev", "cell")
        run("ip", "link", "set", "cell", "up")
        for number, address in enumerate(addresses):
            self._add(number, address)

    def _install_programs(self) -> None:
        (self.at / "bin").mkdir()
        for program in cells.CHUBBY, cells.CHUBBYD:
            shutil.copy(program, self.at / "bin")
        shutil.copy(Path(cells.TOP, "deploy", "chubbyd.conf"), self.at)
        for name, text in PROGRAMS.items():
            (self.at / "bin" / name).write_text("#!/bin/sh\n" + text, encoding="utf-8")
            (self.at / "bin" / name).chmod(0o755)

    def _add(self, number: int, address: str) -> None:
        root = self.at / address
        for directory in "etc", "var/lib", "var/backups", "run", "tmp":
            (root / directory).mkdir(parents=True)
        (root / "run" / "machine").touch()
        for name in "ld.so.cache", "nsswitch.conf", "alternatives":
            run("cp", "-a", f"/etc/{name}", f"{root}/etc")
        (root / "etc" / "passwd").write_text(
            f"root:x:0:0::/:/bin/sh\nchubby:x:{UID}:{UID}::/:/bin/false\n", encoding="ascii")
        (root / "etc" / "group").write_text(f"root:x:0:\nchubby:x:{UID}:\n", encoding="ascii")
        (root / "net").touch()
        run("unshare", f"--net={root}/net", "true")
        run("ip", "link", "add", f"v{number}", "type", "veth", "peer", "name", "eth0",
            "netns", f"{root}/net")
        run("ip", "link", "set", f"v{number}", "master", "cell", "up")
        run("nsenter", f"--net={root}/net", "sh", "-ec",
            f"ip link set lo up; ip link set eth0 up; ip address add {address}/24 dev eth0")

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        r = subprocess.run(["sh", "-ec", f"{script}\nexport -p >../settings"], text=True,
                           cwd=self.at / "desk", env=self.env, capture_output=True, timeout=300,
                           check=False)
        if r.returncode == 0:
            settings = (self.at / "settings").read_text(encoding="utf-8")
            self.env.update(re.findall(r"(?m)^export (CHUBBY_\w+)='(.*)'$", settings))
        return r

    def run(self, script: str) -> str:
        r = self.attempt(script)
        assert r.returncode == 0, f"status {r.returncode} of\n{script}\n{r.stdout}{r.stderr}"
        return r.stdout

    def end(self, shows_logs: bool) -> None:
        for address in self.addresses:
            files = self.at / address / "run"
            with contextlib.suppress(OSError):
                pid = int((files / "pid").read_text(encoding="ascii"))
                if os.readlink(f"/proc/{pid}/exe") == f"{self.at}/bin/chubbyd":
                    os.kill(pid, signal.SIGKILL)
            if shows_logs and (files / "log").exists():
                log = (files / "log").read_text(encoding="utf-8")
                print(f"-- {address}\n{log[-3000:]}", file=sys.stderr)
            run("umount", f"{self.at}/{address}/net")


@contextlib.contextmanager
def machines(addresses: list[str]) -> Iterator[Machines]:
    with tempfile.TemporaryDirectory(prefix="chubby-machines-", ignore_cleanup_errors=True) as at:
        world, has_failed = Machines(Path(at), addresses), True
        try:
            yield world
            has_failed = False
        finally:
            world.end(has_failed)
