"""Cells whose replicas are not where the cell says."""
import json
import os
import shutil
import subprocess
import tempfile

from lib import cell as cells


class Away:
    """A cell whose replicas listen elsewhere than it says: `told(i, port)` is the address that the
    cell gives for replica i, which listens for clients on 127.0.0.1:port."""

    def __init__(self, told, replicas=1, options=()):
        self.at = tempfile.mkdtemp(prefix="chubby-away-")
        self.base = cells.free_base(replicas)
        self.daemons = []
        ids = range(1, replicas + 1)
        members = [f"--replica={i}={told(i, self.port(i))},127.0.0.1:{self.base + 100 + i}"
                   for i in ids]
        subprocess.run([cells.CHUBBYD, "init", "--cell", "away", *members, "--out",
                        f"{self.at}/cell"], check=True, stdout=subprocess.DEVNULL)
        for i in ids:
            with open(f"{self.at}/{i}.log", "w") as log:
                self.daemons.append(subprocess.Popen(
                    [cells.CHUBBYD, "run", "--data", f"{self.at}/cell/{i}", "--listen",
                     f"127.0.0.1:{self.port(i)}", *options], stderr=log))

    def port(self, i):
        return self.base + i

    def wait_whole(self):
        """Waits until all replicas take part, and returns the master. It asks them directly."""
        count = len(self.daemons)
        servers = ",".join(f"127.0.0.1:{self.port(i + 1)}" for i in range(count))

        def master():
            status = json.loads(chubby(servers, "status", "--json").stdout or "{}")
            return status.get("master") and cells.is_whole(status, count) and status["master"]["id"]
        return cells.wait_for("all replicas to take part", master)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        for d in self.daemons:
            d.terminate()
        for d in self.daemons:
            d.wait(30)
        cells.release_base(self.base)
        if kind is None:
            shutil.rmtree(self.at)


def chubby(servers, *arguments, text=None):
    env = {k: v for k, v in os.environ.items() if not k.startswith("CHUBBY_")}
    return subprocess.run([cells.CHUBBY, *arguments], capture_output=True, text=True, timeout=60,
                          input=text, env=dict(env, CHUBBY_SERVERS=servers))


def wait_served(servers):
    cells.wait_for("a master", lambda: chubby(servers, "ls").returncode == 0)
