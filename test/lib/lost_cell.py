"""A cell that is lost and made anew at its old addresses, while somebody holds a lock of it."""
import os
import subprocess

from lib import cases
from lib import cell as cells

JOB = "/ls/local/job"
# Of those that chubby(1) lists.
LOCK_LOST, NOT_VALID = 76, 3
# The cell tells an old client of it. One that nobody tells gives up after its lease and the grace
# period, which are 57 s.
TOLD_WITHIN_S = 30


class Holder:
    """Holds the lock until it is told that it is lost."""

    def __init__(self, c, name):
        grant = os.path.join(c.data, name)
        self.process = subprocess.Popen(
            [cells.CHUBBY, "lock", "--timeout", "60s", JOB, "--", "sh", "-c",
             'echo "$CHUBBY_FENCING_TOKEN $CHUBBY_SEQUENCER" >"$0.new" && mv "$0.new" "$0" && '
             "exec sleep 1000", grant],
            env=c.env, stderr=subprocess.PIPE, text=True)
        cells.wait_for(f"the {name} holder's grant", lambda: os.path.exists(grant), 60)
        with open(grant, encoding="utf-8") as f:
            token, self.sequencer = f.read().split()
        self.token = int(token)


def lost_with_its_cell(count):
    with cells.Cell(count, joining=True) as c:
        old = Holder(c, "old")
        c.lose_disk(*c.first_machines())
        c.make()
        c.start(*c.first_machines())
        # The first session of the new cell, as the other one was the first of the former.
        new = Holder(c, "new")
        _, said = old.process.communicate(timeout=TOLD_WITHIN_S)
        assert old.process.returncode == LOCK_LOST, (old.process.returncode, said)
        assert new.process.poll() is None, "the new holder lost its lock too"
        assert new.token > old.token, cases.violated((new.token, old.token))
        assert c.chubby("check", old.sequencer, check=False).returncode == NOT_VALID
        assert c.chubby("check", new.sequencer, check=False).returncode == 0
