"""`chubby prune` removes unused lock files, and nothing else."""
import contextlib
import json

from lib import cell as cells
from lib import raw
from lib.cases import case
from lib.gray import GrayCell

DIR = "/ls/local/keys"
UNUSED = 150


def prune(c, *options):
    report = json.loads(c.chubby("prune", "--json", *options, DIR).stdout)
    return report["removed"], {why: count for why, count in report["kept"].items() if count}


@case
def guards():
    """a dry run predicts the result, and data, recipes and locks in use stay"""
    with cells.Cell(1, tls=False) as c, contextlib.closing(raw.Raw(c.clients_at(1))) as connection:
        c.chubby("mkdir", "-p", f"{DIR}/deep")
        c.chubby("mkdir", "-p", "/ls/local/acl")
        c.chubby("put", "/ls/local/acl/nobody", stdin="")
        c.chubby("put", f"{DIR}/marker", stdin="")
        c.chubby("lock", "--once-per", "1h", f"{DIR}/nightly", "--", "true")
        c.chubby("elect", f"{DIR}/election", "--", "true")
        c.chubby("lock", "--slots", "1", f"{DIR}/semaphore", "--", "true")
        c.chubby("queue", "put", f"{DIR}/queue", "")
        batch = f"{DIR}/queue/" + c.chubby("ls", f"{DIR}/queue").stdout.split()[0]
        job = batch + c.chubby("ls", batch.rstrip("/")).stdout.strip()
        unused = [f"{DIR}/deep/{name}-{i:020}" for name in ("job", "slot", "shard")
                  for i in range(UNUSED // 3)]
        kept = [job, f"{DIR}/open", f"{DIR}/private", f"{DIR}-beside", "/ls/local/acl/nobody"]
        past, present = raw.User(connection), raw.User(connection)
        for path in unused + kept:
            past.acquire(past.open(path))
        past.end()
        c.chubby("acl", "set", f"{DIR}/private", "--write", "nobody")
        present.open(f"{DIR}/open")
        present.acquire(present.open(f"{DIR}/held"))

        reasons = {"in_use": 1, "open": 1, "data": 3, "recipe": 2, "own_acl": 1}
        assert c.chubby("prune", "--list", DIR).stdout.split() == unused
        assert (report := prune(c, "--dry-run")) == (UNUSED, reasons), report
        assert prune(c) == (UNUSED, reasons) and prune(c) == (0, reasons)
        assert c.chubby("ls", f"{DIR}/deep").stdout == ""
        assert c.chubby("prune", "/ls/local/acl").stdout.startswith("removed 0 of 1 ")
        for path in [*kept, f"{DIR}/marker"]:
            c.chubby("stat", path)
        for path in f"{DIR}/missing", f"{DIR}/marker", "/ls/local/a//b":
            assert c.chubby("prune", path, check=False).returncode != 0, path

        connection.good("Delete", raw.pb.DeleteRequest(
            header=present.header(True), handle_if_unused=present.open(f"{DIR}-beside")))
        assert c.chubby("stat", f"{DIR}-beside", check=False).returncode == 2


@case
def slow_disk():
    """if a slow request is repeated, the tool warns that its counts are too low"""
    with GrayCell(1, peer_links=False) as c:
        c.wait_master()
        c.chubby("mkdir", DIR)
        c.chubby("lock", f"{DIR}/a", "--", "true")
        c.set_sync_time(1.5)
        r = c.chubby("prune", "--json", DIR)
        c.heal()
        assert json.loads(r.stdout)["removed"] == 1 or "more nodes may be gone" in r.stderr, r
        cells.wait_for("the deletion", lambda: not c.chubby("ls", DIR).stdout)
