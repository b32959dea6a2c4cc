"""Clocks that run wrong: programs/clock_shim.c, for the processes that a test starts."""
import contextlib
import os

from lib import cell as cells

SHIM = os.path.join(os.environ.get("CHUBBY_SHIM", cells.BUILD), "test", "cell", "libclock_shim.so")


def shim(**settings):
    return {**cells.preloading(SHIM), **{f"CLOCK_SHIM_{k}": str(v) for k, v in settings.items()}}


@contextlib.contextmanager
def environment(settings):
    """For the replicas, which take theirs from this process."""
    before = {name: os.environ[name] for name in settings if name in os.environ}
    os.environ.update(settings)
    try:
        yield
    finally:
        for name in settings:
            del os.environ[name]
        os.environ.update(before)
