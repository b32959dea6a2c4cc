"""A nightly job under a lock, while masters are killed and jobs are stopped beyond their lease.

usage: test/cell/run paused_job [--seconds N] [--seed N]
"""
import collections
import os
import random
import time

from lib import cell as cells
from lib import cases, nightly
from lib.cases import case
from lib.night_job import Contender, PARTS, STATUSES, history_of, last_job, pause, wait_some

SECONDS = cases.option("seconds", 45.0)
CONTENDERS = 3
KILL_EVERY_S = 7.0


def disturb(c, rng, seconds):
    """Kills and pauses for so long; returns how many there were."""
    kills = pauses = 0
    end = time.monotonic() + seconds
    kill_at = time.monotonic() + KILL_EVERY_S / 2
    while time.monotonic() < end:
        if time.monotonic() > kill_at:
            c.kill(c.wait_master())
            c.wait_master()
            kill_at = time.monotonic() + KILL_EVERY_S
            kills += 1
        # Holds are of a second or less: any moment of one will do.
        wait_some(rng.uniform(0, 1))
        pauses += pause(c, rng)
    return kills, pauses


@case
def jobs():
    """a job under a lock writes into a fenced table: no stale write, whatever is killed or
    stopped"""
    rng = random.Random(cases.seed())
    with cells.Cell(lease_ms=cells.SHORT_LEASE_MS) as c:
        database = os.path.join(c.data, "results.db")
        contenders = [Contender(c, i, database) for i in range(CONTENDERS)]
        for contender in contenders:
            contender.start()
        cells.wait_for("the first job", lambda: any(k.statuses[0] for k in contenders), 60)
        kills, pauses = disturb(c, rng, SECONDS)
        acknowledged, errors = [], ""
        for contender in contenders:
            written, err = contender.finish()
            acknowledged += written
            errors += err
        written, token = last_job(c, database)
        statuses = sum((k.statuses for k in contenders), collections.Counter())
        table = history_of(database)
        refused = errors.count("fenced_write: refused")
        print(f"     {SECONDS:.0f} s, {kills} masters killed, {pauses} jobs paused "
              f"beyond their lease: {statuses[0]} jobs done, {statuses[3]} turned away, "
              f"{statuses[76]} stopped by `chubby lock`\n     {len(table)} writes in the table, "
              f"{refused} stale ones refused", flush=True)
        assert set(statuses) <= STATUSES, f"{dict(statuses)}: {errors[-2000:]}"
        complaints = nightly.judge(table, acknowledged + written, PARTS, token)
        assert not complaints, "\n".join(complaints[:20])
        assert kills > 0 and pauses > 0 and refused > 0, "nothing was tried"
