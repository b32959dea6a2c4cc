"""The clients that the suite judges.

A row has a function that returns the words that start the client's driver. It is called once in a
run, and may build the driver, below the build directory. Its argument is the top of the source
tree, or of a copy of it in which a bug was planted.
"""
import collections
import os
import sys

from lib.cell import BUILD

DRIVERS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "drivers")

Client = collections.namedtuple("Client", "command sleeps_itself", defaults=[False])


def python(top):
    return ["env", f"PYTHONPATH={top}/libchubby/python", "PYTHONDONTWRITEBYTECODE=1",
            f"CHUBBY_LIBRARY={BUILD}/libchubby/libchubby.so", sys.executable,
            f"{DRIVERS}/python_driver.py"]


CLIENTS = {
    "c": Client(lambda top: [f"{BUILD}/test/conformance/c_driver"]),
    "python": Client(python),
}
