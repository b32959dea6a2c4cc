"""The system's clock is steered, or the machine suspended: leases are measured all the same."""
import contextlib
import os
import subprocess

from lib import cell as cells
from lib.cases import case
from lib.clock_shim import environment, shim

STEERED_S = float(os.environ.get("CHUBBY_STEERED_S", "25"))
HOLDERS = 16
HOLD = 'echo "$CHUBBY_FENCING_TOKEN"; exec cat'


def hold(c, path, settings, *options):
    """`chubby lock` over a command that prints its token and ends with its input."""
    p = subprocess.Popen([cells.CHUBBY, "lock", *options, path, "--", "sh", "-c", HOLD],
                         env=dict(c.env, **settings), stdin=subprocess.PIPE,
                         stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    return p, int(p.stdout.readline())


def holders_of(c):
    return {x["path"]: x["holders"][0]["session"] for x in c.locks() if x["holders"]}


@case
def steered():
    """NTP steers by a tenth, either way: every lock stays with its holder, every replica up"""
    with contextlib.ExitStack() as stack:
        with environment(shim(STEER_PPM=100000, STEER_AFTER_S=3)):
            c = stack.enter_context(cells.Cell())
        pids = [c.pid(i) for i in range(1, 6)]
        held = [hold(c, f"/ls/local/l{i}", shim(STEER_PPM=100000 if i % 2 else -100000))
                for i in range(HOLDERS)]
        before = holders_of(c)
        assert len(before) == HOLDERS, before
        began = os.times().elapsed
        cells.wait_for("the end of the steering", lambda: os.times().elapsed - began > STEERED_S,
                       STEERED_S + 30, 1)
        assert holders_of(c) == before
        assert [c.pid(i) for i in range(1, 6)] == pids, "a replica ended"
        for p, _ in held:
            _, said = p.communicate(timeout=30)
            assert p.returncode == 0 and said == "", (p.returncode, said)


@case
def suspended():
    """a machine that wakes after its lease stops the command at once"""
    with cells.Cell(replicas=3) as c:
        p, _ = hold(c, "/ls/local/job", shim(SUSPEND_AFTER_S=4), "--lease", "60s")
        # The cell counts sixty seconds; a timer that stands still meanwhile would ring after 45.
        assert p.wait(30) == 76, p.returncode
        assert "lost" in p.stderr.read()
