"""docs/security.md: its commands as they stand, from nothing to an encrypted cell of three machines
whose certificates and authorities are replaced.

The machines are addresses and directories in a network of this test's own; ssh and scp lead there.
"""
import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from lib import cell as cells
from lib import cases, names_world
from lib.cases import case

OTHERS = ("vault ",)  # what needs services of others
SCP = """#!/bin/sh
for to; do :; done
to=$MACHINES/$(echo "$to" | tr : /)
while [ $# -gt 1 ]; do case $1 in -*) ;; *) cp -r "$1" "$to" || exit ;; esac; shift; done
"""
SSH = """#!/bin/sh
cd "$MACHINES/$1" && exec sh -c "$2"
"""

cases.share(names_world.world)


def blocks(page):
    """What the page has for the shell, by the heading above it."""
    with open(os.path.join(cells.TOP, "docs", page), encoding="utf-8") as f:
        text = f.read().replace("10.0.0.", "127.0.1.")
    found = {}
    for section in re.split(r"(?m)^##+ ", text):
        heading = section.split("\n", 1)[0]
        found[heading] = [b for b in re.findall(r"(?ms)^ *```sh\n(.*?)^ *```", section)
                          if not b.startswith(OTHERS)]
    return found


class Desk:
    """The fourth machine."""

    def __enter__(self):
        self.at = tempfile.mkdtemp(prefix="chubby-security-")
        for i in 1, 2, 3:
            os.makedirs(f"{self.at}/machines/127.0.1.{i}")
        os.mkdir(f"{self.at}/bin")
        for name, text in ("scp", SCP), ("ssh", SSH):
            with open(f"{self.at}/bin/{name}", "w", encoding="utf-8") as f:
                f.write(text)
            os.chmod(f"{self.at}/bin/{name}", 0o755)
        tools = [os.path.dirname(os.path.abspath(p)) for p in (cells.CHUBBY, cells.CHUBBYD)]
        self.env = {k: v for k, v in os.environ.items() if not k.startswith("CHUBBY_")}
        self.env.update(MACHINES=f"{self.at}/machines", HOME=self.at,
                        PATH=":".join([f"{self.at}/bin", *tools, os.environ["PATH"]]))
        os.mkdir(f"{self.at}/desk")
        return self

    def daemons(self):
        """Those that `ssh` left behind, by the directory that they run in."""
        for pid in filter(str.isdigit, os.listdir("/proc")):
            try:
                if os.readlink(f"/proc/{pid}/cwd").startswith(f"{self.at}/machines/"):
                    yield int(pid)
            except OSError:
                pass  # it ended just now, or is not ours

    def replica(self, number):
        """Returns the process ID of a replica, or None while it is not running."""
        for pid in self.daemons():
            with contextlib.suppress(OSError), open(f"/proc/{pid}/cmdline", "rb") as f:
                if f"127.0.1.{number}:7401".encode() in f.read().split(b"\0"):
                    return pid
        return None

    def __exit__(self, kind, *_):
        for pid in self.daemons():
            os.kill(pid, signal.SIGTERM)
        cells.wait_for("the replicas to stop", lambda: not list(self.daemons()))
        for i in 1, 2, 3:
            log = f"{self.at}/machines/127.0.1.{i}/log"
            if kind is not None and os.path.exists(log):
                with open(log, encoding="utf-8") as f:
                    print(f"-- replica {i}\n{f.read()}", file=sys.stderr)
        if kind is None:
            shutil.rmtree(self.at)

    def run(self, script):
        """Settings of one block are there for the next, as in a terminal."""
        r = subprocess.run(["sh", "-ec", f"{script}\nexport -p >../settings"], text=True,
                           cwd=f"{self.at}/desk", env=self.env, capture_output=True, timeout=120,
                           check=False)
        assert r.returncode == 0, f"status {r.returncode} of\n{script}{r.stdout}{r.stderr}"
        with open(f"{self.at}/settings", encoding="utf-8") as f:
            self.env.update(re.findall(r"(?m)^export (CHUBBY_\w+)='(.*)'$", f.read()))
        return r.stdout

    def holder(self):
        """Holds a lock until it is terminated."""
        return subprocess.Popen(["chubby", "lock", "/ls/berlin/held", "--", "sleep", "600"],
                                cwd=f"{self.at}/desk", env=self.env, stderr=subprocess.PIPE,
                                text=True)


@case
def page():
    """the page's commands make an encrypted cell; a lock is held while all secrets change"""
    commands = blocks("security.md")
    _, make, _, first = blocks("install.md")["Set up a three-replica cell"]
    start, client = commands["An encrypted cell"]
    with Desk() as d:
        d.run(make)
        # These machines share a loopback address, so only one could serve its web pages there.
        d.run(start.replace("chubbyd run", "chubbyd run --listen-web="))
        assert "alone\n" in d.run(first)
        # Two replicas serve. The third one may still be starting.
        cells.wait_for("all replicas to take part",
                       lambda: "tolerates 1 more failure" in d.run("chubby status"))
        killed = d.replica(3)
        os.kill(killed, signal.SIGKILL)
        cells.wait_for("the killed replica to restart", lambda: d.replica(3) not in (None, killed))
        cells.wait_for("the restarted replica to take part",
                       lambda: "tolerates 1 more failure" in d.run("chubby status || true"))
        d.run(client)
        holder = d.holder()
        try:
            cells.wait_for("the lock to be held", lambda: subprocess.run(
                ["chubby", "who", "/ls/berlin/held"], env=d.env, capture_output=True,
                check=False).returncode == 0)
            for heading in "Certificates", "Authorities":
                for script in commands[heading]:
                    d.run(script)
            assert "held" in d.run("chubby locks") and holder.poll() is None
            old = d.run("chubby ls --tls backup --timeout 3s 2>&1 || true")
            assert "authority" in old, f"the old authority still counts: {old}"
        finally:
            holder.terminate()
            holder.wait(30)
