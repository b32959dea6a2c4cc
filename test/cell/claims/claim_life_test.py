"""A claim keeps its deadline through failovers, a restart of all replicas, and a restore.

  --life SECONDS, --failovers N   configure the case `failovers`; nightly, they are 30 and 3
"""
import json
import time

from lib import cases, lock_holder
from lib import cell as cells
from lib.cases import case

LIFE_S = cases.option("life", 30 if cases.TIMED else 4)
FAILOVERS = cases.option("failovers", 3 if cases.TIMED else 1)
LATE_S = 6
HELD, SHARED, BRIEF, LATER = (f"/ls/local/{name}" for name in ("held", "shared", "brief", "later"))

cases.side_by_side(1 if cases.TIMED else 3)


def claim(c, path, name, life_s, *options):
    return int(c.chubby("claim", path, "--id", name, "--for", f"{life_s}s", *options).stdout)


def holders(c, path):
    return [holder for lock in c.locks(path) for holder in lock["holders"]]


def left_ms(c):
    return holders(c, HELD)[0]["claim_left_ms"]


def endings(c, path):
    holds = json.loads(c.chubby("history", "--json", path).stdout)["holds"]
    return {hold["token"]: hold["end"] for hold in holds}


@case
def failovers():
    """a claim that lives through failovers does not end early, and ends at most 6 s late"""
    with cells.Cell(3, lease_ms=cells.DEFAULTS, by_hand=True) as c:
        sent = time.monotonic()
        token = claim(c, HELD, "run", LIFE_S)
        waiter = lock_holder.Client(c, "waiter", lease_s=60, path=HELD)
        for number in range(1, FAILOVERS + 1):
            # The kills are spread over the life, so a master that restarts the count is far late.
            time.sleep(max(0, sent + LIFE_S * number / (FAILOVERS + 1) - time.monotonic()))
            c.fail_over()
        cases.within(LIFE_S, time.monotonic() - sent, "the failovers")
        ended, grant = waiter.wait_granted(LIFE_S + 2 * cases.HANG_S)
        print(f"with {FAILOVERS} failovers, a claim of {LIFE_S} s ended after {ended - sent:.2f} s")
        assert ended - sent >= LIFE_S, cases.violated("the claim ended early")
        cases.within(LIFE_S + LATE_S, ended - sent, "the claim")
        assert lock_holder.token_of(grant) > token, cases.violated("the token did not grow")
        assert endings(c, HELD)[token] == "timed_out"
        c.refuses(76, "", "extend", HELD, "--id", "run", "--for", "1h")


class Claims:
    """Creates claims of every kind, and later checks that the cell has preserved them."""

    def __init__(self, c):
        self.c = c
        self.token = claim(c, HELD, "run", 3600, "--owner", "build 7")
        self.shared = {name: claim(c, SHARED, name, 3600, "--shared", "--ephemeral")
                       for name in ("a", "b")}
        self.full_ms = left_ms(c)
        cells.wait_for("the claim to age", lambda: left_ms(c) <= self.full_ms - 1000)
        self.aged_ms = left_ms(c)
        # The entry of this claim also makes the current reading of the claim clock durable.
        self.brief_sent = time.monotonic()
        self.brief = claim(c, BRIEF, "run", 2)

    def check(self):
        c = self.c
        assert self.aged_ms - 600_000 < left_ms(c) <= self.aged_ms
        assert [(h["token"], h["owner"]) for h in holders(c, HELD)] == [(self.token, "build 7")]
        c.refuses(75, "", "lock", "--try", HELD, "--", "true")
        c.chubby("release", HELD, "--id", "other")
        c.refuses(75, "", "claim", HELD, "--try", "--id", "other", "--for", "1h")
        assert claim(c, HELD, "run", 1) == self.token and left_ms(c) > self.aged_ms - 600_000
        c.chubby("extend", HELD, "--id", "run", "--for", "2h", "--token", str(self.token))
        assert left_ms(c) > self.full_ms
        c.chubby("release", HELD, "--id", "run")
        assert claim(c, HELD, "next", 3600, "--try") > self.brief

        for name, token in self.shared.items():
            c.chubby("extend", SHARED, "--id", name, "--for", "1h", "--token", str(token))
            c.chubby("release", SHARED, "--id", name)
        cells.wait_for("the ephemeral node to disappear",
                       lambda: c.chubby("stat", SHARED, check=False).returncode == 2)

        c.chubby("lock", BRIEF, "--", "true")
        assert time.monotonic() - self.brief_sent >= 2
        assert endings(c, BRIEF)[self.brief] == "timed_out"
        c.chubby("release", HELD, "--id", "next")
        c.settle()


@case
def restart():
    """claims keep their ids, tokens and remaining time when all replicas are killed at once"""
    with cells.Cell(3, lease_ms=cells.DEFAULTS, by_hand=True) as c:
        claims = Claims(c)
        c.kill(*c.first_machines())
        c.start(*c.first_machines())
        c.wait_whole()
        claims.check()


@case
def restore():
    """a restore preserves the claims in the backup, and ends sessions and later claims"""
    with cells.Cell(3, lease_ms=cells.DEFAULTS, by_hand=True) as c:
        c.hold_lock("/ls/local/session")
        claims = Claims(c)
        c.chubby("backup", c.path("backup"))
        lost = claim(c, LATER, "run", 3600)
        c.restore(c.path("backup"))
        assert not holders(c, "/ls/local/session")
        c.refuses(76, "", "extend", LATER, "--id", "run", "--for", "1h")
        assert claim(c, LATER, "next", 1) > lost, cases.violated("the token did not grow")
        claims.check()
