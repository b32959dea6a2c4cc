"""No writer can exhaust replicas with 512 MiB of memory and 256 MiB of disk space.

With --full 1, each kind of writer fills a cell of its own, at the default lease, and the test
prints the figures of docs/benchmarks.md. Otherwise the writers share one cell, which large files
mostly fill.
"""
import asyncio
import contextlib
import itertools
import json
import os
import signal
import sys
import time

from lib import cases, doctor, members, names_world, raw, release, zookeeper_wire
from lib import cell as cells
from lib.bystander import Bystander
from lib.cases import case
from lib.gateway import Gateway
from lib.small_cell import MIB, SmallCell

sys.path.insert(0, os.path.join(cells.TOP, "libchubby", "python"))
os.environ["CHUBBY_LIBRARY"] = os.path.join(cells.BUILD, "libchubby", "libchubby.so")
import chubby.aio  # noqa: E402

FULL = cases.option("full", 0)
WRITER = cases.option("writer", "")  # with --full 1: only this one
LARGE = os.urandom(250_000)
APP = "/ls/local/app"
REFUSALS = 2000 if FULL else 100  # a writer continues after it is refused
cases.share(names_world.world)


def write(c, operation, most=2_000_000):
    """Runs 64 writers in 8 sessions, and returns how many operations were accepted and refused."""
    numbers, counts = iter(range(most)), [0, 0]

    async def writer(client):
        for number in itertools.takewhile(lambda _: counts[1] < REFUSALS, numbers):
            try:
                await operation(client, number)
                counts[0] += 1
            except chubby.StorageFull:
                counts[1] += 1

    async def session():
        async with chubby.aio.Client(c.alive()) as client:
            await asyncio.gather(*(writer(client) for _ in range(8)))

    async def sessions():
        await asyncio.gather(*(session() for _ in range(8)))
    asyncio.run(sessions())
    return counts


def until_refused(c, operation):
    accepted, refused = write(c, operation)
    assert accepted > 0 and refused >= REFUSALS, (accepted, refused)
    return accepted


def large_files(c):
    return until_refused(c, lambda client, n: client.create(f"{APP}/large-{n}", LARGE))


def small_files(c):
    """Rows of just over a quarter of a database page waste the most disk space."""
    return until_refused(c, lambda client, n: client.create(f"{APP}/small-{n}", LARGE[:960]))


def empty_nodes(c):
    return until_refused(c, lambda client, n: client.create(f"{APP}/empty-{n}"))


def queue_jobs(c):
    return until_refused(c, lambda client, n: client.queue(f"{APP}/queue").put(LARGE[:1000]))


def one_file(c):
    """Writes more than the disk holds. The state does not grow, so nothing is refused."""
    count = 8000 if FULL else 1200
    assert write(c, lambda client, n: client.set("/ls/local/one", LARGE), count) == [count, 0]
    return count


def znodes(c):
    z = zookeeper_wire
    rest = z.text(LARGE[:100]) + z.acl(z.OPEN_ACL) + z.number(0)
    accepted = refused = 0
    with Gateway(c) as g, z.Client(g.address) as client:
        while refused < REFUSALS:
            paths = (z.text(f"/{accepted + refused + n}") for n in range(100))
            client.send(b"".join(client.request(z.CREATE, path + rest) for path in paths))
            for _ in range(100):
                try:
                    client.answer()
                    accepted += 1
                except z.Refused:
                    refused += 1
        client.close()
    assert accepted > 0
    return accepted


def all_kinds(c):
    accepted = large_files(c)
    one_file(c)
    for writer in empty_nodes, queue_jobs, znodes:
        names = [name for name in c.chubby("ls", APP).stdout.split() if name.startswith("large-")]
        c.chubby("rm", f"{APP}/{names[0]}")
        accepted += writer(c)
    return accepted


def wait_capacity(c, low_mib, high_mib):
    c.wait_status(f"a capacity of {low_mib} to {high_mib} MiB",
                  lambda s: low_mib * MIB <= (s.get("capacity_bytes") or 0) <= high_mib * MIB, 60)


def findings(c, verdict):
    return " ".join(x["finding"] for x in doctor.found(doctor.doctor(c)[2], "capacity", verdict))


def put_large(c, name):
    return c.chubby("put", f"/ls/local/{name}", "-", stdin="x" * len(LARGE), check=False)


def assert_full_and_serving(c):
    refused = put_large(c, "more")
    assert refused.returncode != 0 and "capacity" in refused.stderr, refused
    c.chubby("lock", "/ls/local/job", "--", "true")
    c.chubby("lock", "--ephemeral", "/ls/local/one-off", "--", "true")
    c.assert_no_replica_failed()


def assert_reported(c):
    assert "the cell is full" in c.chubby("status").stdout
    assert "the cell is full" in findings(c, "wrong")
    for read in c.status, lambda: c.metrics(1), lambda: json.loads(c.page(1, "/status.json")):
        cells.wait_for("a usage near the capacity", lambda read=read:
                       0.95 < read()["usage_bytes"] / read()["capacity_bytes"] < 1.25)


def survives_faults(c):
    for n in range(4 if FULL else 1):
        c.chubby("backup", c.path(f"backup-{n}"))
    c.fail_over()
    assert_full_and_serving(c)
    c.stop(how=signal.SIGKILL)
    c.start(1, 2, 3)
    c.wait_whole()
    assert_full_and_serving(c)
    victim = c.wait_master() % 3 + 1
    c.lose_disk(victim)
    members.wait_voters(c, *{1, 2, 3} - {victim}, members.replace(c, victim, 4))
    assert_full_and_serving(c)


def withstands(writer, disk_mib=256):
    with SmallCell(512, disk_mib, lease_ms=cells.DEFAULTS if FULL else cells.LEASE_MS) as c:
        wait_capacity(c, 22, 80)
        c.chubby("mkdir", APP)
        c.chubby("lock", "/ls/local/job", "--", "true")
        assert put_large(c, "one").returncode == 0
        bystander, epoch = Bystander(c, lease_s=50), c.epoch()
        count = writer(c)
        print(f"{writer.__name__}: {count} accepted; "
              f"MiB: usage {c.status()['usage_bytes'] // MIB}, "
              f"peak memory {c.memory_mib('VmHWM')}, allocated {c.memory_mib('VmData')}, "
              f"disk {c.disk_used_mib()}; longest lock wait {bystander.longest_wait():.2f} s",
              flush=True)
        if writer is one_file:
            large_files(c)
        bystander.check()
        assert_full_and_serving(c)
        assert_reported(c)
        assert c.epoch() == epoch, "there was an election"
        survives_faults(c)
        bystander.check()
        c.chubby("rm", "-r", APP, timeout=600)
        if writer is znodes:
            with Gateway(c) as g, zookeeper_wire.Client(g.address) as client:
                for n in range(1000):
                    client.delete(f"/{n}")
        assert put_large(c, "more").returncode == 0
        c.assert_no_replica_failed()


@case
def writers():
    """endless writers harm nobody, and the full cell survives failover, restart and replacement"""
    if not FULL:
        withstands(all_kinds)
        return
    for writer in large_files, small_files, empty_nodes, one_file, queue_jobs, znodes:
        if WRITER in ("", writer.__name__):
            withstands(writer)


@case
def memory_bound():
    """the same holds with large disks, where memory limits the capacity"""
    for writer in large_files, empty_nodes:
        withstands(writer, disk_mib=2048)


@case
def follows_quorum():
    """the capacity follows the disks of a quorum, and doctor reports a smaller replica"""
    with SmallCell(512, 256, started=False) as c:
        c.limits[3] = f"--as={512 * MIB}"
        c.start()
        assert [r["memory_limit_bytes"] // MIB for r in c.status()["replicas"]] == [512, 512, 448]
        wait_capacity(c, 22, 25)
        revision, master = c.settle()[0]["revision"], c.wait_master()
        with c.neighbour(master, 200):
            with c.neighbour(master % 3 + 1, 7):
                cells.wait_for("doctor's note",
                               lambda: f"replica {master} has only" in findings(c, "note"))
                assert c.settle()[0]["revision"] == revision, "an idle cell wrote an entry"
            c.stop(master % 3 + 1)
            wait_capacity(c, 1, 8)
            c.resize(2048, 1, 2, 3)
            wait_capacity(c, 56, 80)


@case
def backups_beside_data():
    """scheduled backups on the data volume fit into it, and do not shrink a full cell's capacity"""
    with SmallCell(512, 256, started=False) as c:
        for i in 1, 2, 3:
            os.mkdir(f"{c.volume(i)}/backups")
            c.start(i, options=["--backup-directory", f"{c.volume(i)}/backups",
                                "--backup-every", "1s"])
        wait_capacity(c, 4, 6)
        c.chubby("mkdir", APP)
        large_files(c)
        filled_s = time.time()
        cells.wait_for("a whole set of backups of the full cell", lambda:
                       c.metrics(1)["backup_last_success_timestamp_seconds"] > filled_s + 12)
        assert c.metrics(1)["backup_failures_total"] == 0
        assert c.metrics(1)["disk_limit_bytes"] > 240 * MIB
        c.assert_no_replica_failed()


@case
def unread_responses():
    """clients that together leave more unread than the master's memory do not exhaust it"""
    with SmallCell(512, 256) as c:
        bystander, master = Bystander(c, lease_s=50), c.wait_master()
        assert put_large(c, "one").returncode == 0
        connection = raw.Raw(c.clients_at(master), ("grpc.http2.bdp_probe", 0))
        user = raw.User(connection)
        read = raw.pb.GetContentsAndStatRequest(header=user.header(),
                                                handle=user.open("/ls/local/one"))
        # Each stream stays below its own limit of 4 MiB.
        requests = [raw.pb.ClientEnvelope(call_id=n, get_contents_and_stat=read).SerializeToString()
                    for n in range(1, 15)]
        session, streams = connection.channel.stream_stream("/chubby.v1.Chubby/Session"), []
        for _ in range(300):
            streams.append(session(iter(requests)))
            streams[-1].initial_metadata()  # arrives with the first response
        bystander.check()
        c.assert_no_replica_failed()
        assert 64 < c.memory_mib("VmHWM") < 256
        assert len(c.chubby("cat", "/ls/local/one").stdout) == len(LARGE)
        # The stalled streams must make room for a client that reads the same responses.
        other = raw.Raw(c.clients_at(master), ("grpc.http2.bdp_probe", 0))
        session = other.channel.stream_stream("/chubby.v1.Chubby/Session")

        def reads_all():
            replies = session(iter(requests))
            with contextlib.suppress(raw.grpc.RpcError):
                time.sleep(0.2)  # Let the responses pile up, as they do on a slow link.
                return sum(len(reply) > len(LARGE) for reply in replies) == len(requests)
        cells.wait_for("a client to read all its responses", reads_all)
        other.close()
        connection.close()


@case
def above_capacity():
    """a cell of the previous release above its capacity opens whole, and allows deletions"""
    old = os.path.join(release.built(), "daemon", "chubbyd")
    with SmallCell(1024, 256, maker=old, started=False) as c:
        c.programs = dict.fromkeys((1, 2, 3), old)
        c.start()
        c.chubby("mkdir", APP)
        c.chubby("lock", "/ls/local/job", "--", "true")
        c.chubby("capacity", "--size", "80M")
        assert write(c, lambda client, n: client.create(f"{APP}/{n}", LARGE), 280) == [280, 0]
        c.stop()
        c.programs, c.limits = {}, dict.fromkeys(c.limits, f"--data={512 * MIB}")
        c.start()
        c.chubby("upgrade", "finish")
        c.chubby("capacity", "--auto")
        wait_capacity(c, 22, 25)
        assert len(c.chubby("ls", APP).stdout.split()) == 280
        assert_full_and_serving(c)
        c.chubby("rm", "-r", APP)
        assert put_large(c, "more").returncode == 0
