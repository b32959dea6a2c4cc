"""The storage of deploy/fencing, for tests."""
import contextlib
import importlib
import os
import sys

from lib import cases
from lib.cell import CHUBBY, TOP

sys.path.append(os.path.join(TOP, "deploy", "fencing"))
storages = importlib.import_module("storages")


@contextlib.contextmanager
def started(kind):
    try:
        with storages.started(kind, CHUBBY) as storage:
            yield storage
    except storages.Missing as e:
        raise cases.Missing(str(e)) from None
