"""A client that takes a lock and holds it (programs/holder.c)."""
import os
import subprocess

from lib import cell as cells

PATH = "/ls/local/lock-held"
LOCK = "held"


class Client:
    """A process that takes the lock and holds it (holder.c)."""

    def __init__(self, c, name, lease_s=None, lock_delay_s=None, path=PATH, ending=None,
                 options=()):
        self.file = os.path.join(c.data, name)
        command = [os.path.join(cells.BUILD, "test", "cell", "holder"), "--servers", c.servers,
                   "--history", self.file, "--path", path, *options]
        if ending is not None:
            command += ["--ending", ending]
        if lease_s is not None:
            command += ["--lease-ms", str(int(lease_s * 1000))]
        if lock_delay_s is not None:
            command += ["--lock-delay-ms", str(int(lock_delay_s * 1000))]
        self.process = subprocess.Popen(command)

    def events(self, name):
        """[(seconds, {key: value})]"""
        if not os.path.exists(self.file):
            return []
        with open(self.file) as f:
            lines = [line.split() for line in f if line.endswith("\n")]
        return [(int(w[0]) / 1e9, dict(pair.split("=", 1) for pair in w[2:]))
                for w in lines if w[1] == name]

    def wait_granted(self, seconds):
        cells.wait_for("a grant", lambda: self.events("got") or self.process.poll() is not None,
                       seconds)
        assert self.events("got"), "the client gave up"
        return self.events("got")[0]

    def session(self):
        return int(self.events("session")[0][1]["id"])

    def lease_end(self):
        when, values = self.events("lease")[-1]
        return when + int(values["left_ms"]) / 1000


def token_of(values):
    return int(values["seq"].split(":")[4])
