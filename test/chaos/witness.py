"""Gathers what the clients of a chaos run know of their holds, asks the cell for its history, and
gives both to the judge in past.py. It also ends holds in the ways that no other client does.
"""
import itertools
import json
import math
import random
import subprocess
import threading
import time
from typing import Any

from lib import cases
from lib import cell as cells
from lib import lock_holder
from lib import storm_check
import load
import past

MOMENTS = 1000
HOLDS_MAX = 100000
SIZE_BYTES = 48 << 20
ENDS = ("revoked", "node_deleted", "session_ended", "session_closed")
LEASE_S = 60.0      # outlasts the faults, so that no such hold ends by itself
GOSSIP_MS = 1000    # a master follows a majority of wrong clocks until it hears that they are right


def wall_minus_steady_ms() -> float:
    """Takes the least of some readings, because a pause between two clocks adds to the result."""
    return min(-time.monotonic() + time.time() for _ in range(20)) * 1000


class Witness:
    def __init__(self, c: Any, seed: int) -> None:
        self.c = c
        self.rng = random.Random(f"{seed}/past")
        self.offset_ms = wall_minus_steady_ms()
        self.began = self.ms(time.monotonic())
        self.ended = self.began
        self.records: dict[str, list[past.Record]] = {}
        self.complaints: list[str] = []
        self.told = "history: not judged"
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.end_holds, daemon=True)
        # The history gets at most an eighth of the capacity, and the disks here are small.
        c.chubby("capacity", "--size", str(8 * SIZE_BYTES))
        c.chubby("history-limits", "--holds", str(HOLDS_MAX), "--size", str(SIZE_BYTES), "--yes")

    def ms(self, steady_s: float) -> float:
        return steady_s * 1000 + self.offset_ms

    def stop(self) -> None:
        self.ended = self.ms(time.monotonic())
        self.over.set()
        self.thread.join(3 * load.PATIENCE_S)
        if self.thread.is_alive():
            self.complaints.append("ends of holds: one did not finish")

    # -- holds with rare ends ----------------------------------------------------------------

    def end_holds(self) -> None:
        for number, end in enumerate(itertools.cycle(ENDS)):
            if self.over.is_set():
                return
            path = f"/ls/local/ending-{number}"
            holder = lock_holder.Client(self.c, f"ending-{number}", LEASE_S, 0, path,
                                        {"node_deleted": "delete"}.get(end, "disconnect"))
            try:
                self.records[path] = [self.end_hold(holder, path, end)]
            except (AssertionError, subprocess.TimeoutExpired) as e:
                self.complaints.append(f"ends of holds: {path}, {end}: {e}")
                return
            finally:
                holder.process.kill()
                holder.process.wait()

    def end_hold(self, holder: lock_holder.Client, path: str, end: str) -> past.Record:
        holder.wait_granted(load.PATIENCE_S)
        self.over.wait(1)
        record = self.record_of(holder, (end,), time.monotonic())
        if end in ("revoked", "session_ended"):
            # The status 1 or 2 says that an earlier attempt has had its effect.
            words, done = ((("revoke", path, "--yes"), (0, 1)) if end == "revoked" else
                           (("session", "end", str(record.session)), (0, 2)))
            cells.wait_for(words[0], lambda: self.c.chubby(*words, check=False).returncode in done,
                           load.PATIENCE_S)
        else:
            holder.process.terminate()
            assert holder.process.wait(load.PATIENCE_S) == 0, "the holder failed"
        if end == "session_closed":
            # A client that disconnects does not wait long for a master.
            record.ends = (end, "session_expired", "running")
        else:
            record.over = self.ms(time.monotonic())
        return record

    # -- the records of the clients ----------------------------------------------------------

    def record_of(self, holder: lock_holder.Client, ends: tuple[str, ...],
                  kept_s: float) -> past.Record:
        got, values = holder.events("got")[0]
        return past.Record(holder.session(), self.ms(holder.events("ask")[0][0]), ends,
                           lock_holder.token_of(values), self.ms(got), self.ms(kept_s))

    def add_storm(self, storm: load.Storm) -> None:
        for claim in storm.claims:
            record = past.Record(claim.session, self.ms(claim.asked / 1e9), ("released",))
            if claim.got is not None:
                record.token, record.got = claim.token, self.ms(claim.got / 1e9)
                record.kept = self.ms(claim.freed_by / 1e9) if claim.freed_by else record.got
                # The other ways to free a lock may return before the cell has answered.
                if claim.freed_how in ("release", "multi") and claim.over:
                    record.over = self.ms(claim.over / 1e9)
            if claim.refusal != "BUSY":
                self.records.setdefault(f"/ls/local/lock-{claim.lock}", []).append(record)

    def add_deaths(self, deaths: load.Deaths) -> None:
        granted = [holder for holder in deaths.clients if holder.events("got")]
        self.records[lock_holder.PATH] = [
            self.record_of(holder, ("session_expired", "running") if holder is granted[-1] else
                           ("session_expired",),
                           holder.lease_end() if holder.events("lease") else -math.inf)
            for holder in granted]
        # A waiter that was cut off may have got the lock without hearing of it.
        self.records[lock_holder.PATH] += [
            past.Record(waiter.session(), self.ms(waiter.events("ask")[0][0]), ("session_expired",))
            for waiter in deaths.clients if waiter.events("ask") and waiter not in granted]

    # -- the cell's answers ------------------------------------------------------------------

    def who(self, path: str, at: int) -> list[past.Hold]:
        r = self.c.chubby("who", path, "--at", f"@{at // 1000}.{at % 1000:03}", "--json",
                          check=False)
        assert r.stdout, f"who {path} --at {at}: status {r.returncode}: {r.stderr}"
        holds = json.loads(r.stdout)["holds"]
        assert (r.returncode == 0) == bool(holds), f"who --at: status {r.returncode}: {r.stdout}"
        return holds

    def lock(self, path: str, wrong: list[past.Span]) -> past.Lock:
        holds = json.loads(self.c.chubby("history", path, "--json").stdout)["holds"]
        records = self.records[path]
        if len(holds) >= HOLDS_MAX:
            # A long run has lost its oldest holds. The judge begins behind them.
            oldest = min(hold["token"] for hold in holds)
            holds = [hold for hold in holds if hold["token"] > oldest]
            records = [r for r in records if r.token is None or r.token > oldest]
            self.began = max(self.began, min(r.got for r in records))
        return past.Lock(path, records, holds, wrong)

    def served_after(self, at: float) -> float:
        """Returns when the first request after that time was granted. A wrong clock has its effect
        until then, because an entry that a new master finds does not set the cell's clock back."""
        return min((r.got for records in self.records.values() for r in records if r.asked > at),
                   default=math.inf)

    def judge(self, storm: load.Storm, deaths: load.Deaths) -> list[str]:
        """Returns the complaints."""
        rare = set(self.records)
        self.add_storm(storm)
        self.add_deaths(deaths)
        wrong = [past.wrong_span(self.ms(began), self.served_after(self.ms(ended) + GOSSIP_MS),
                                 ahead_s * 1000)
                 for replica in self.c.all.values()
                 for began, ended, ahead_s in replica.control.wrong_walls]
        drift_ms = abs(wall_minus_steady_ms() - self.offset_ms)
        if drift_ms > 1:
            print(f"     this machine's clock was set by {drift_ms:.0f} ms: no time is judged")
            wrong.append((-math.inf, math.inf))
        locks = [self.lock(path, wrong) for path in sorted(self.records)]
        tally = past.judge_moments([lock for lock in locks if lock.path not in rare],
                                   (self.began, self.ended), MOMENTS, self.rng, self.who)
        for lock in locks:
            record = self.records[lock.path][0]
            if lock.path in rare and lock.is_clear(at := int(record.got + record.kept) // 2):
                lock.judge_moment(at, self.who(lock.path, at))
        ends = ", ".join(f"{n} {end}" for end, n in past.count_ends(locks).most_common())
        mistimed = sum(len(lock.mistimed) for lock in locks)
        self.told = (f"history: {ends}; {mistimed} holds have the time of a wrong clock\n"
                     f"     who --at: {tally['judged']} moments judged, {tally['proven']} of them "
                     f"with a proven holder; {tally['unclear']} more left out for wrong clocks")
        for lock in locks:      # Only the first complaints are shown.
            lock.complaints.sort(key=lambda text: cases.violated("") not in text)
        return self.complaints + [f"history: {text}" for lock in locks
                                  for text in lock.complaints[:storm_check.MOST]]
