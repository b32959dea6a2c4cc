"""A cell is deleted and made again at its old addresses, as test environments are, while clients of
the former cell still run."""
import os
import signal

from lib import cell as cells
from lib.cases import case
from lib.lost_cell import Holder, LOCK_LOST, TOLD_WITHIN_S, lost_with_its_cell


@case
def one_replica():
    """the holder of a former cell's lock is told that it is lost, and new tokens are larger"""
    lost_with_its_cell(1)


@case
def three_replicas():
    """the same with three replicas"""
    lost_with_its_cell(3)


@case
def stands_still():
    """a new cell waits for a holder that stood still while its own cell was deleted"""
    machines = 1, 2, 3
    serves = "clients on "
    with cells.Cell(3, joining=True) as c:
        old = Holder(c, "old").process
        old.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, old.pid, os.WSTOPPED)
        c.lose_disk(*machines)
        c.make(*machines)
        c.start(*machines)
        for i in machines:
            cells.wait_for("a replica that waits",
                           lambda at=i: "have not closed their connection" in c.log(at))
            assert c.log(i).count(serves) == 1, c.log(i)
        old.send_signal(signal.SIGCONT)
        Holder(c, "new")
        _, said = old.communicate(timeout=TOLD_WITHIN_S)
        assert old.returncode == LOCK_LOST, (old.returncode, said)
