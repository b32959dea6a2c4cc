"""`chubby lock PATH -- true` needs few requests and TLS handshakes, even if it has to wait.

usage: test/cell/run short_jobs
"""
import subprocess

from lib import cell as cells
from lib.cases import case

JOB = ("lock", "/ls/local/job", "--", "true")


def totals_after(c, revision):
    """Returns the cell's revision, handshakes and requests once a later job has been published.
    It reads only the metrics, because `chubby status` would be counted too."""
    def totals():
        replicas = [c.metrics(i) for i in c.first_machines()]
        if any(m["revision"] <= revision or m["sessions"] > 0 for m in replicas):
            return None
        return (max(m["revision"] for m in replicas),
                sum(m["tls_handshakes_total"] for m in replicas),
                sum(m["requests_total"] for m in replicas))
    return cells.wait_for("the job's metrics", totals)


def expect_cost(c, servers, handshakes, requests):
    """A busy machine adds hedged questions and probes, so this waits for an undisturbed job."""
    def has_this_cost():
        before = totals_after(c, -1)
        c.chubby(*JOB, servers=servers)
        cost = [b - a for a, b in zip(before, totals_after(c, before[0]))][1:]
        print("handshakes and requests:", cost)
        return cost == [handshakes, requests]
    cells.wait_for(f"{handshakes} handshakes and {requests} requests", has_this_cost, 120)


@case
def counts():
    """a job that asks the master first dials no other replica, and each alias is dialled once"""
    with cells.Cell(replicas=3, tls=True) as c:
        master = c.wait_master()
        servers = [c.clients_at(i) for i in sorted(c.first_machines(), key=lambda i: i == master)]
        # FindMaster, CreateSession, KeepAlive, Open and EndSession.
        expect_cost(c, ",".join(servers), 1, 5)
        # The first address is asked last, so this master is found by the identity check.
        expect_cost(c, ",".join(reversed(servers)).replace("127.0.0.1", "localhost"), 3, 7)


def connections_to(c, i):
    with open("/proc/net/tcp", encoding="ascii") as table:
        return sum(line.split()[2:4] == [f"0100007F:{c.base + i:04X}", "01"] for line in table)


@case
def overloaded():
    """a job says that it waits for silent replicas, keeps its connections, and gets its lock"""
    with cells.Cell(replicas=3, tls=True, by_hand=True) as c:
        for i in c.first_machines():
            c.pause(i)
        message = c.refuses(69, "may be overloaded", "--timeout", "3s", *JOB)
        assert "is the cell running" not in message, message
        job = subprocess.Popen([cells.CHUBBY, "--timeout", "2m", *JOB], env=c.env,
                               stderr=subprocess.PIPE, text=True)
        assert "may be overloaded; still waiting" in job.stderr.readline()
        assert max(connections_to(c, i) for i in c.first_machines()) == 1
        for i in c.first_machines():
            c.resume(i)
        assert job.wait() == 0, job.stderr.read()
