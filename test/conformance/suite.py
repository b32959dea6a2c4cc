"""The options and the setup that conformance_test.py and lifecycle_test.py share.

  --client NAME   a row of clients.py
  --tls 1         all cases use TLS
  --at-once N     so many cases run side by side, each with a cell of its own
  --source DIR    the client is taken from this copy of the source tree

A case in which a lock must last has the usual lease. One that waits for the end of a lease has a
short one. One in which the end of the lease must not do the client's work has the longest.
"""
import contextlib
import os
import struct
import subprocess
import time

from clients import CLIENTS
from lib import cases
from lib import cell as cells
from lib.cases import option
from scene import ANSWER_S, Scene

CLIENT = CLIENTS[option("client", "python")]
TLS = bool(option("tls", 0))
SOURCE = option("source", cells.TOP)
SHORT_S, USUAL_S, LONGEST_S = 5, 12, 60
HERE = os.path.dirname(os.path.abspath(__file__))

cases.side_by_side(option("at-once", 6))


@contextlib.contextmanager
def playing(command, lease_s, replicas=1, tls=TLS, variables=lambda cell: {}, **more):
    """Gives the scene and its driver. In the end the driver must exit well, which it does not if a
    race detector has found something."""
    with Scene(replicas, tls, lease_s, **more).playing() as s:
        d = s.start_driver(command, **variables(s.cell))
        d.expect("-", "ready")
        yield s, d
        d.end()
        cells.wait_for("the driver to exit", lambda: d.process.poll() is not None, ANSWER_S)
        assert d.process.returncode == 0, f"the driver has exited with {d.process.returncode}"


def assert_keeps(s, d, token):
    """The lease that the driver had before the fault is over after this sleep."""
    time.sleep(s.lease_s + 1)
    assert not d.said("a", "lost"), "the driver reports a loss"
    assert d.holds("a") and s.tokens() == [token]


def shim(cell, name):
    """Compiles NAME.c for LD_PRELOAD, and returns the path of the library."""
    subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", cell.path(f"{name}.so"),
                    f"{HERE}/{name}.c", "-ldl"], check=True)
    return cell.path(f"{name}.so")


def sleep_variables(cell):
    """Returns the environment of a driver for sleep_machine()."""
    if CLIENT.sleeps_itself:
        return {}
    with open(cell.path("slept"), "wb") as f:
        f.write(struct.pack("q", 0))
    return {"LD_PRELOAD": shim(cell, "sleep_shim"), "SLEEP_SHIM_FILE": cell.path("slept"),
            "SLEEP_SHIM_UPTIME": "1"}


def sleep_machine(s, d, whole_s):
    """Advances the driver's clocks as a system sleep would, before its next command."""
    if CLIENT.sleeps_itself:
        d.send("sleep", "z", whole_s * 1000)
    else:
        with open(s.cell.path("slept"), "r+b") as f:
            f.write(struct.pack("q", whole_s))
