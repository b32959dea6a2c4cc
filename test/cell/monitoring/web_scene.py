"""A cell with something to see on its status page: holders, queues, two clients that wait for each
other, and names with markup in them.
"""
import time

from lib import raw

pb = raw.pb
# It would show in the page's title, if anything of it were taken for markup.
EVIL = "<img src=x onerror=\"document.title='taken'\">"
EVIL_SCRIPT = "</script><script>document.title='taken'</script>"


class Client(raw.User):
    """A session that says who it is."""

    def __init__(self, master, host, command, pid, within=0, owner=""):
        self.raw, self.owner, self.renewed = master, owner, time.monotonic()
        reply = master.good("CreateSession", pb.CreateSessionRequest(
            lease_ms=60000, host=host, command=command, pid=pid, within_session_id=within))
        self.id, self.epoch = reply.session_id, reply.epoch
        self.number = self.handle_number = self.names = 0

    def lock(self, name, mode=pb.LOCK_EXCLUSIVE, probe=False):
        """True: it has the lock; else it waits for it."""
        handle = self.open("/ls/local/" + name)
        return self.raw.good("Acquire", pb.AcquireRequest(
            header=self.header(True), handle=handle, mode=mode, probe=probe,
            owner=self.owner)).ticket == 0

    def renew(self):
        """Keeps the session on a machine so slow that a case lasts for a whole lease."""
        if time.monotonic() - self.renewed > 20:
            self.renewed = time.monotonic()
            self.raw.good("KeepAlive", pb.KeepAliveRequest(header=self.header(), immediate=True))


def set_up(master):
    """The clients, which keep what they have for a minute."""
    billing = Client(master, "app1", "nightly-billing", 4711)
    report = Client(master, "app2", "report --all", 815)
    archive = Client(master, "app3", "archive", 99)
    evil = Client(master, EVIL, EVIL_SCRIPT, 1)
    assert billing.lock("accounts") and report.lock("ledger") and archive.lock("tapes")
    assert evil.lock("x" + EVIL.replace("/", "")) and evil.lock("\u202egnp.exe")
    assert not billing.lock("ledger") and not report.lock("accounts")
    assert not archive.lock("ledger")
    assert not evil.lock("tapes")
    return [billing, report, archive, evil]


def set_up_circles(master: raw.Raw) -> list[list[Client]]:
    """Makes deadlocks and waits that only look like one, on 13 locks. Returns the deadlocks."""
    pids = iter(range(4000, 5000))

    def client(command: str, host: str = "app1", within: int = 0) -> Client:
        return Client(master, host, command, next(pids), within)
    # One of these two stands at the end of a long queue.
    two = [client("nightly-billing"), client(EVIL_SCRIPT, EVIL)]
    assert two[0].lock("queue") and two[1].lock("x" + EVIL.replace("/", ""))
    assert not any(client("worker", f"batch-{i}").lock("queue") for i in range(40))
    assert not two[1].lock("queue") and not two[0].lock("x" + EVIL.replace("/", ""))
    five = [client("philosopher", f"table-{i}.example.org") for i in range(5)]
    assert all(five[i].lock(f"fork-{i}") for i in range(5))
    assert not any(five[i].lock(f"fork-{(i + 1) % 5}") for i in range(5))
    outer, other = client("deploy.sh"), client("backup", "app2")
    inner = client("migrate", within=outer.id)
    assert outer.lock("release") and other.lock("schema")
    assert not inner.lock("schema") and not other.lock("release")
    # A probe and a second thread close no circle.
    prober, threads, reader = client("prober"), client("threads"), client("reader")
    assert prober.lock("slot-1") and reader.lock("slot-2") and threads.lock("turns")
    assert not prober.lock("slot-2", probe=True) and not reader.lock("slot-1")
    assert not threads.lock("turns")
    assert reader.lock("catalog", pb.LOCK_SHARED) and not client("writer", "writer").lock("catalog")
    assert not client("late-reader").lock("catalog", pb.LOCK_SHARED)
    assert not client("tourist").lock("fork-0")
    return [two, five, [outer, inner, other]]
