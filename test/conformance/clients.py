"""The clients that the suite judges.

A row has a function that returns the words that start the client's driver. It is called once in a
run, and may build the driver, below the build directory. Its argument is the top of the source
tree, or of a copy of it in which a bug was planted.
"""
import collections
import os
import re
import subprocess
import sys

from lib import cases, go
from lib.cell import BUILD

DRIVERS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "drivers")

Client = collections.namedtuple("Client", "command sleeps_itself", defaults=[False])


def python(top):
    return ["env", f"PYTHONPATH={top}/libchubby/python", "PYTHONDONTWRITEBYTECODE=1",
            f"CHUBBY_LIBRARY={BUILD}/libchubby/libchubby.so", sys.executable,
            f"{DRIVERS}/python_driver.py"]


def python_example(top):
    return ["env", f"PYTHONPATH={top}/docs/examples", "PYTHONDONTWRITEBYTECODE=1", sys.executable,
            f"{DRIVERS}/example_driver.py"]


def node_example(top):
    """Installs the packages as the manual says."""
    cases.needs("npm")
    room = f"{BUILD}/test/conformance/node"
    os.makedirs(room, exist_ok=True)
    with open(f"{top}/docs/node.md", encoding="utf-8") as f:
        install = re.search(r"(?m)^npm install .*$", f.read()).group().split()
    if subprocess.run(["flock", ".", *install, "--silent", "--no-audit", "--no-fund",
                       "--ignore-scripts", "--prefer-offline", "--no-package-lock", "--save-exact"],
                      cwd=room, timeout=240, check=False).returncode != 0:
        raise cases.Skipped("npm reaches no packages")
    return ["node", f"{DRIVERS}/example_driver.mjs", top, room]


CLIENTS = {
    "c": Client(lambda top: [f"{BUILD}/test/conformance/c_driver"]),
    "python": Client(python),
    "python-example": Client(python_example),
    "node-example": Client(node_example),
    "go": Client(go.driver, sleeps_itself=True),
}
