"""The rehearsal fails, for the expected reason, with these bugs of test/sim/mutants.txt."""
import os
import re
import subprocess
import tempfile

from lib import cases
from lib.cases import case
from lib.cell import BUILD, TOP

PLANTED = f"{BUILD}/test/rehearsal/planted"


def fails_with(bugs, misbehaviour, reason):
    subprocess.run([f"{TOP}/test/chaos/plant", bugs, PLANTED], check=True)
    with tempfile.TemporaryDirectory() as room:
        os.chmod(room, 0o711)  # The replicas have their own users.
        r = subprocess.run(
            ["env", f"TMPDIR={room}", f"{TOP}/test/rehearsal/run", "--minutes", "10", "--seed", "1",
             "--daemon", f"{PLANTED}/build/daemon/chubbyd", "--report", f"{PLANTED}/{bugs}.html",
             "--chart", f"{PLANTED}/{bugs}.svg"],
            stdout=subprocess.PIPE, text=True, check=False)
    # A planted bug must not look like a real one to test/run.
    print(r.stdout.replace(cases.violated(""), ""))
    if r.returncode == 77:
        raise cases.Skipped("the rehearsal cannot run here")
    assert r.returncode == 1 and re.search(f"(?s)FAILED: .*({reason})", r.stdout)
    before_failure = r.stdout.partition("FAILED: ")[0]
    assert f"neighbour: {misbehaviour}" in before_failure, \
        f"the rehearsal failed before the first {misbehaviour}, so the planted bug is not the cause"


@case
def flow_control():
    """without flow control, a write flood on slow disks or links harms the other tenants"""
    fails_with("435,436", "write flood", "has lost|latency: only|lost its lock|a limit is reached")


@case
def capacity():
    """without the capacity check, the neighbour leaves no room for the other tenants"""
    fails_with("535", "full cell", "by itself, with status|disk is full|exceed its capacity")
