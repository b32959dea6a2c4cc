"""The files of a replica: a file is spoilt, and what was set aside is looked at."""
import json
import os
import resource
import signal


def path(c, replica, name):
    return os.path.join(c.data, str(replica), name)


def flip(file):
    """A bit of every hundredth byte, but for what says that this is a database."""
    with open(file, "r+b") as f:
        data = bytearray(f.read())
        for at in range(200, len(data), 100):
            data[at] ^= 8
        f.seek(0)
        f.write(data)


def aside(c, replica):
    """What was set aside: the names of the files, by directory."""
    home = os.path.join(c.data, str(replica))
    return {d: sorted(os.listdir(os.path.join(home, d))) for d in sorted(os.listdir(home))
            if d.startswith("damaged-")}


def small_disk():
    """For a process that begins: no file gets larger, until somebody changes that."""
    signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
    resource.setrlimit(resource.RLIMIT_FSIZE, (20000, resource.getrlimit(resource.RLIMIT_FSIZE)[1]))


def votes(c, replica):
    r = c.chubby("member", "--json", check=False)  # there may be no master for a moment
    return r.returncode == 0 and any(m["replica"] == replica and m["voting"]
                                     for m in json.loads(r.stdout))
