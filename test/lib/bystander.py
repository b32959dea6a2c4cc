"""A well-behaved client that shows what a fault costs those who have nothing to do with it.

    bystander = Bystander(c, lease_s=40)
    ...  # the fault
    bystander.check()
    cases.within(2, bystander.longest_wait(), "a lock")

The test needs the program `holder`. All times are those of time.monotonic().
"""
from __future__ import annotations

import itertools
import time

from lib import cases, lock_holder
from lib import cell as cells


class Bystander(lock_holder.Client):
    """Holds one lock, and takes and releases another every `every_ms`, until the cell's block ends.
    `lease_s` is its session lease; None: the default. It has had both locks when this returns."""

    def __init__(self, c: cells.Cell, lease_s: float | None = None,
                 name: str = "bystander", every_ms: int = 1000) -> None:
        self.cell, self.path = c, f"/ls/local/{name}"
        self.other = f"{self.path}-other"
        super().__init__(c, name, lease_s, path=self.path,
                         options=("--other", self.other, "--every-ms", str(every_ms)))
        self.wait_progress(since=0)

    def times(self, *events: str) -> list[float]:
        return sorted(at for event in events for at, values in self.events(event)
                      if values.get("lock", self.other) == self.other)

    def waits(self, since: float = 0) -> list[float]:
        """Returns the duration of each acquire and release that had not ended at `since`. A call
        that is still waiting counts with its duration so far."""
        ends = self.times("got", "freed", "error")
        calls = itertools.zip_longest(self.times("ask", "free"), ends, fillvalue=time.monotonic())
        return [end - began for began, end in calls if end >= since]

    def longest_wait(self, since: float = 0) -> float:
        return max(self.waits(since), default=0.0)

    def loss(self) -> str | None:
        """Returns why it could not trust its lock at some time, or None. Jeopardy counts, even if
        the session recovers, because a holder must stop its work then."""
        for _, values in self.events("news"):
            return f"its session reported: {values['event']}"
        if self.events("lost"):
            return "the lock is not held"
        return None if self.process.poll() is None else f"it exited with {self.process.returncode}"

    def wait_progress(self, seconds: float = cases.HANG_S, since: float | None = None) -> None:
        """Waits for a lock that it requested after `since` (default: now). Fails after a loss."""
        after = time.monotonic() if since is None else since

        def has_progressed() -> bool:
            granted = self.times("got")
            assert not self.loss(), f"the bystander lost its lock: {self.loss()}"
            return bool(granted) and any(after <= at <= granted[-1] for at in self.times("ask"))
        cells.wait_for("a lock for the bystander", has_progressed, seconds)

    def check(self, seconds: float = cases.HANG_S) -> None:
        """Asserts that it still gets locks, that no call has failed, and that the cell agrees that
        it holds its first grant."""
        self.wait_progress(seconds)
        assert not self.events("error"), self.events("error")
        tokens = [h["token"] for lock in self.cell.locks(self.path) for h in lock["holders"]]
        assert tokens == [lock_holder.token_of(self.events("got")[0][1])], tokens
