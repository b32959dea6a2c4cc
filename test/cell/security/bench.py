"""What the tests of bad input share: each case gets a clear error, and the daemon lives.

After every bad request a good one is served; at the end no replica has started again. With a build
that has sanitizers, reports.py tells what they saw.
"""
import functools

from lib import cell as cells
from lib.cases import case
from lib.raw import Code, Raw, User, master_of, pb


class Bench:
    """A cell, a connection to its master, and a session that must be served all the time."""

    def __init__(self, cell):
        self.cell = cell
        self.pids = {i: cell.pid(i) for i in range(1, cell.replicas + 1)}
        self.raw = Raw(master_of(cell.servers))
        self.user = User(self.raw)
        self.witness = User(self.raw)
        self.handle = self.witness.fresh()
        self.cases = 0
        self.faults = []

    def fault(self, what):
        self.faults.append(what)
        print(f"     {what}", flush=True)
        assert len(self.faults) < 40, "too much is wrong"

    def serves(self, after):
        """The cell answers a good request, in time; now and then one that goes through the log."""
        self.cases += 1
        header = pb.Header(session_id=self.witness.id)
        outcome = self.raw.call("GetStat", pb.GetStatRequest(header=header, handle=self.handle))
        assert outcome.status == Code.OK, f"after {after}: GetStat: {outcome}"
        if self.cases % 50 == 0:
            self.raw.good("KeepAlive", pb.KeepAliveRequest(header=header, immediate=True))
            self.raw.good("SetContents", pb.SetContentsRequest(
                header=self.witness.header(True), handle=self.handle, contents=b"good"))
            self.raw.good("KeepAlive", pb.KeepAliveRequest(
                header=pb.Header(session_id=self.user.id), immediate=True))

    def judge(self, label, outcome, expected, ours=True):
        """`expected`: OK, a code's name, several with blanks between, or as in mutants.py."""
        if expected == "refused":
            if outcome.status == Code.OK:
                self.fault(f"{label}: was accepted")
        elif expected != "clear" and outcome.code not in expected.split():
            self.fault(f"{label}: {outcome} instead of {expected}")
        trouble = outcome.trouble(ours)
        if trouble:
            self.fault(f"{label}: {trouble}: {outcome}")
        self.serves(label)

    def expect(self, label, method, request, expected, service="Chubby"):
        self.judge(f"{method}: {label}", self.raw.call(method, request, service), expected)

    def finish(self):
        """What must hold of the daemons after all that."""
        for i, pid in self.pids.items():
            assert self.cell.pid(i) == pid, f"replica {i} has started again"
        assert master_of(self.cell.servers) == self.raw.address, "mastership moved"
        assert not self.faults, f"{len(self.faults)} faults in {self.cases} cases"
        print(f"     {self.cases} cases")


def bench_case(test):
    """Marks a case that gets a Bench of its own."""
    @case
    @functools.wraps(test)
    def run():
        # A lease that outlasts the stalls of a busy machine: the master must stay, to be asked.
        with cells.Cell(replicas=3, lease_ms=5000) as c:
            bench = Bench(c)
            test(bench)
            bench.finish()
    return run
