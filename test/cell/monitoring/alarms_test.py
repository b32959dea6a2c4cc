"""Page, metrics and alerts tell the same truth of a failover, a lost majority, a full disk, and a
clock that runs away.

A real Prometheus reads the replicas, with the rules of deploy/monitoring; they do not wait here.
With CHUBBY_SHOTS=DIR Chromium leaves pictures of the page there.
"""
import contextlib
import os
import tempfile

from lib import cell as cells
from lib.cases import case
from lib import cases, clock_shim
from lib import doctor
from lib import names_world
from lib import browser
from lib.prometheus import Prometheus

DISK_MB = 1200
STEERED_PPM = 50000


@cases.share
def world():
    """A disk that fills up is a mount of its own."""
    cases.needs("prometheus")
    return names_world.world()


def page(c, replica, what, told):
    return cells.wait_for(f"the page to tell of {what}", lambda: next(
        (s for s in [browser.seen(c, replica)] if told(s)), None), 30)


@case
def failures():
    """a failover, a lost majority, and all well again"""
    with cells.Cell(3, tls=False) as c, Prometheus(c) as p:
        first = c.wait_master()
        p.wait_for()
        assert page(c, first, "a cell that works", lambda s: s["tolerates"] == 1)["master"] == first
        c.hold_restarts()
        c.kill(first)
        second = c.wait_master(other_than=first)
        p.wait_for("ChubbyReplicaDown", "ChubbyNoRedundancy")
        s = page(c, second, "the new master", lambda s: s["master"] == second)
        assert s["tolerates"] == 0
        p.wait_for_value("max(chubby_failures_tolerated)", 0)
        p.wait_for_value("sum(chubby_is_master)", 1)
        c.kill(second)
        last = ({1, 2, 3} - {first, second}).pop()
        p.wait_for("ChubbyReplicaDown", "ChubbyNoMaster")
        page(c, last, "no master", lambda s: s["master"] == 0)
        p.wait_for_value("sum(chubby_is_master)", 0)
        c.allow_restarts()
        p.wait_for()
        page(c, last, "a cell that works", lambda s: s["master"] != 0 and s["tolerates"] == 1)


@case
def disk_full():
    """a full disk: which replica it is, and that the others go on"""
    with cells.Cell(3, tls=False) as c, Prometheus(c) as p:
        master = c.wait_master()
        victim = master % 3 + 1
        data = os.path.join(c.data, str(victim))
        c.hold_restarts()
        c.kill(victim)
        own = tempfile.mkdtemp(prefix="chubby-disk-")
        names_world.run("mount", "-t", "tmpfs", "-o", f"size={DISK_MB}M", "tmpfs", own)
        names_world.run("cp", "-a", f"{data}/.", own)
        names_world.run("mount", "--move", own, data)
        os.rmdir(own)
        try:
            c.allow_restarts()
            # There is no alarm before the first scrape either, so that does not show it is back.
            c.wait_whole()
            p.wait_for()
            with open(f"{data}/video", "wb") as f:
                os.posix_fallocate(f.fileno(), 0, (DISK_MB - 50) << 20)
            fill(data)
            for i in range(30):
                c.chubby("put", "/ls/local/f", "x" * 4000 + str(i))
            p.wait_for("ChubbyDiskFull", "ChubbyReplicaAiling", "ChubbyNoRedundancy")
            s = page(c, victim, "the full disk", lambda s: "full" in (s["trouble"] or ""))
            assert not next(r for r in s["replicas"] if r["id"] == victim)["takes_part"], s
            findings = doctor.doctor(c)[2]
            assert doctor.found(findings, "redundancy", "wrong"), findings
            # On a busy machine the disks of the others may be named as slow.
            (disk,) = (x for x in doctor.found(findings, "disks", "wrong")
                       if f"replica {victim} " in x["finding"])
            assert "free space" in disk["advice"], disk
            doctor.has_advice(findings)
            at = f'{{instance="127.0.0.1:{c.base + 200 + victim}"}}'
            free = os.statvfs(data)
            most = free.f_bavail * free.f_frsize + 65536
            p.wait_for_value(f"chubby_disk_free_bytes{at} <= bool {most}", 1)
            p.wait_for_value("chubby_healthy" + at, 0)
            p.wait_for_value("sum(chubby_healthy)", 2)
            browser.shoot(c, victim, "disk-full", browser.WIDE)
            for name in "video", "rest":
                os.remove(f"{data}/{name}")
            p.wait_for()
        finally:
            c.stop()
            names_world.run("umount", data)


def fill(data):
    """To the last block."""
    with open(f"{data}/rest", "wb", buffering=0) as f, contextlib.suppress(OSError):
        while True:
            f.write(b"x" * 4096)


@case
def clock():
    """a clock that runs away from the hardware's counter"""
    with contextlib.ExitStack() as stack:
        with clock_shim.environment(clock_shim.shim(STEER_PPM=STEERED_PPM)):
            c = stack.enter_context(cells.Cell(3, tls=False))
        p = stack.enter_context(Prometheus(c))
        p.wait_for("ChubbyClockRunsAway")
        p.wait_for_value(f"count(abs(chubby_clock_rate_ppm - {STEERED_PPM}) < {STEERED_PPM / 5})",
                         c.replicas)
        page(c, 1, "the clock", lambda s: "clock runs" in str(s))
        browser.shoot(c, 1, "clock", browser.WIDE)
