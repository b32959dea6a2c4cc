"""Records what happens during a rehearsal, and runs the threads that make it happen."""
from __future__ import annotations

import contextlib
import dataclasses
import math
import threading
import time
import traceback
from typing import Any, Callable, Iterator

PATIENCE_S = 120.0  # A call or an operation that takes longer counts as hung.


@dataclasses.dataclass
class Span:
    """A fault or an operation. All times in a rehearsal are those of time.monotonic()."""
    track: str
    kind: str
    detail: str
    began: float
    ended: float = math.inf


class Timeline:
    def __init__(self, seconds: float) -> None:
        self.seconds, self.began = seconds, time.monotonic()
        self.spans: list[Span] = []
        self.failures: list[tuple[float, str]] = []
        self.over = threading.Event()  # The time is up, or something has failed.

    def progress(self) -> float:
        return (time.monotonic() - self.began) / self.seconds

    def clock(self, at: float) -> str:
        return "{}:{:02}".format(*divmod(max(0, round(at - self.began)), 60))

    def say(self, text: str) -> None:
        """Also prints the time in UTC, which the daemons' logs use."""
        utc = time.strftime("%H:%M:%S", time.gmtime())
        print(f"{self.clock(time.monotonic()):>6} {utc} {text}\n", end="", flush=True)

    def fail(self, text: str) -> None:
        if all(text != known for _, known in self.failures):
            self.failures.append((time.monotonic(), text))
            self.say(f"FAILED: {text}")
        self.over.set()

    @contextlib.contextmanager
    def span(self, track: str, kind: str, detail: str = "") -> Iterator[None]:
        span = Span(track, kind, detail, time.monotonic())
        self.spans.append(span)
        self.say(f"{track}: {kind} {detail}".rstrip())
        try:
            yield
        finally:
            span.ended = time.monotonic()

    def overlaps(self, began: float, ended: float, *kinds: str, detail: str = "") -> bool:
        return any(s.kind in kinds and detail in s.detail and s.began <= ended and began <= s.ended
                   for s in self.spans)

    @contextlib.contextmanager
    def guard(self, name: str) -> Iterator[None]:
        """Turns an exception into a failure of the rehearsal."""
        try:
            yield
        except Exception as e:
            is_explained = isinstance(e, AssertionError) and str(e)
            self.fail(f"{name}: {e if is_explained else traceback.format_exc()}")

    def thread(self, name: str, work: Callable[..., Any], *arguments: Any) -> threading.Thread:
        thread = threading.Thread(target=self.guard(name)(work), name=name, args=arguments,
                                  daemon=True)
        thread.start()
        return thread

    def join(self, threads: list[threading.Thread]) -> None:
        end = time.monotonic() + (20 if self.failures else 2 * PATIENCE_S)
        for thread in threads:
            thread.join(max(0.0, end - time.monotonic()))
            if thread.is_alive() and not self.failures:
                self.fail(f"{thread.name} did not finish")
