"""`chubby cell resize` makes the listed replicas the members, while clients keep their locks."""
import glob
import json
import os
import shutil
import subprocess

from lib import cases
from lib import cell as cells
from lib.cases import case

cases.side_by_side(3)


def new_cell(replicas, **how):
    return cells.Cell(replicas, ["--new-cell", "local"], joining=True, forwarded=True, **how)


def command(c, *machines):
    return ["cell", "resize", *map(c.clients_at, machines)]


def voters(c):
    return sorted(m["replica"] for m in c.members() if m["voting"])


def resize(c, *machines):
    r = c.chubby(*command(c, *machines), "--json", "--timeout", "2m", timeout=150)
    assert sorted((m["address"], m["voting"]) for m in c.members()) == \
        sorted((c.clients_at(i), True) for i in machines)
    return json.loads(r.stdout)


def waiting_resize(c, reason, *machines):
    """Starts a resize, and returns its process when it has printed this reason."""
    p = subprocess.Popen([cells.CHUBBY, *command(c, *machines), "--timeout", "2m"], env=c.env,
                         stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
    assert any(reason in line for line in p.stderr), reason
    return p


def finish(p):
    errors = p.communicate(timeout=150)[1]
    assert p.returncode == 0, errors


def wait_silent(c, i):
    cells.wait_for("the master to miss the replica", lambda: any(
        m["replica"] == i and m["state"] == "silent" for m in c.members()))


@case
def grow_and_shrink():
    """a lock survives 3, 5, 3 and 5 replicas; former members return only when they are listed"""
    with new_cell(3, tls=True) as c:
        holder = c.hold_lock("/ls/local/held", "--lease", "30s")
        for i in 4, 5:
            c.certify_replica(i)
            c.start(i)
            c.wait_logged(i, "waiting for `chubby cell resize`")
        c.refuses(1, "cannot be replica 4", *command(c, 1, 2, 3, 5, 4))
        c.refuses(77, "", *command(c, 1, 2, 3, 4, 5), tls=c.certificate("client"))
        assert len(c.members()) == 3
        assert resize(c, 1, 2, 3, 4, 5)["replicas"] == 5
        cells.wait_for("a master that will be removed",
                       lambda: c.chubby("handover", "to", "4", check=False).returncode == 0)
        c.kill(5)  # This replica does not learn of its removal.
        resize(c, 1, 2, 3)
        c.start(5)
        assert resize(c, 1, 2, 3) == {"replicas": 3, "added": [], "removed": []}
        resize(c, 1, 2, 3, 4, 5)
        for i in 4, 5:
            c.wait_logged(i, "admitted as a new member")
            assert not glob.glob(f"{c.directory(i)}/damaged-*")
        c.wait_whole()
        c.stop(1, 2)
        c.wait_master()
        assert c.locks("/ls/local/held") and holder.poll() is None


@case
def replica_down():
    """a shrink waits for a failed replica that remains, unless the others are gone already"""
    with new_cell(5) as c:
        c.stop(2)
        wait_silent(c, 2)
        assert resize(c, 1, 2, 3, 4, 5) == {"replicas": 5, "added": [], "removed": []}
        c.chubby(*command(c, 1, 9, 3, 4, 5), "--numbered")
        p = waiting_resize(c, "down or lagging", 1, 2, 3)
        assert {1, 2, 3} < set(voters(c))
        c.stop(5)
        finish(p)
        assert voters(c) == [1, 2, 3]
        c.chubby("put", "/ls/local/serves", "yes")


@case
def repeated_beside_backups():
    """concurrent commands all succeed, and add blank replicas that have kept their backups"""
    with new_cell(3) as c:
        os.mkdir(c.path("backups"))
        c.chubby("backup", "--timeout", "30s", c.path("backups", "local-4-1.backup"))
        commands = [waiting_resize(c, "waiting for", 1, 2, 3, 4, 5) for _ in range(3)]
        c.start(4, 5, options=["--backup-directory", c.path("backups")])
        for p in commands:
            finish(p)
        assert voters(c) == [1, 2, 3, 4, 5]


@case
def unnoticed_failure():
    """a shrink does not count on replicas whose failure the master has not noticed yet"""
    with new_cell(5) as c:
        master = c.wait_whole()
        hung = [i for i in c.first_machines() if i != master][:2]
        for i in hung:
            c.pause(i)
        r = c.chubby(*command(c, master, *hung), "--timeout", "1s", check=False)
        assert r.returncode != 0 and "repeat the command" in r.stderr, r
        c.kill(*hung)
        c.chubby("put", "--timeout", "30s", "/ls/local/serves", "yes")


@case
def mistakes():
    """a wrong list changes nothing, and an unfinished change can be canceled"""
    with new_cell(3) as c:
        c.start(4)
        c.start(6, options=["--new-cell", "other"])
        alias = c.clients_at(1).replace("127.0.0.1", "localhost")
        c.refuses(64, "even number", *command(c, 1, 2))
        c.refuses(64, "--single", *command(c, 1))
        c.refuses(64, "same replica", *command(c, 1, 2), alias)
        c.refuses(64, "same replica", *command(c, 1, 2, 3, 4, 4))
        c.refuses(64, "order of their IDs", *command(c, 2, 1, 3), "--numbered")
        c.refuses(1, "another cell", *command(c, 1, 2, 6))
        c.refuses(69, "repeat the command", *command(c, 7, 8, 9), "--timeout", "1s")
        p = waiting_resize(c, f"waiting for {c.clients_at(5)}", 1, 2, 3, 4, 5)
        p.kill()
        p.communicate()
        assert len(c.members()) == 3
        c.chubby("member", "add", c.clients_at(5), c.peers_at(5))
        resize(c, 1, 2, 3)


@cases.nightly_case
def new_disks():
    """growing works while a replica is down, and does not count as the hourly disk loss"""
    with new_cell(3) as c:
        c.stop(2)
        c.start(4, 5)
        resize(c, 1, 2, 3, 4, 5)
        c.stop(4)
        shutil.rmtree(c.directory(4))
        c.start(2, 4)
        c.wait_logged(4, "admitted as replica 4", times=2)
        c.wait_whole()
