"""The recipes of docs/fence-recipes.md reject former holders on real SeaweedFS and MongoDB, and
their unsafe forms do not.

usage: test/cell/run fence_recipes [CASE...] [--pauses N]
"""
import contextlib
import itertools
import random
import re
import signal
import subprocess
import sys
import time
import types
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import recipe_servers as servers
from lib import cases, processes
from lib.cases import case, violated
from lib.cell import TOP, Cell, wait_for

PAUSES = cases.option("pauses", 20, nightly=100)
AT_ONCE = 5
raises = unittest.TestCase().assertRaisesRegex


@cases.share
@contextlib.contextmanager
def stores():
    global holders, mongodb_fence, s3_fence, client, s3, db
    servers.install()
    with Cell(replicas=1) as c:
        servers.set_environment(c)
        import chubby
        import mongodb_fence
        import recipe_holder as holders
        import s3_fence
        s3 = servers.seaweedfs(Path(c.path("seaweedfs")))
        with servers.mongodb(Path(c.path("mongodb"))) as mongo, chubby.Client() as client:
            db = mongo.shop
            s3.create_bucket(Bucket=holders.BUCKET)
            yield


def new_name():
    return f"/ls/local/{uuid.uuid4().hex}"


def fence(name, token, proxy=None):
    return s3_fence.S3Fence(proxy.s3 if proxy else s3, holders.BUCKET, name, token)


def append(item):
    return lambda items: [*(items or []), item]


@case
def page():
    """the page quotes both modules exactly, and its programs run"""
    blocks = re.findall(r"(?s)```python\n(.*?)```", Path(TOP, "docs/fence-recipes.md").read_text())
    assert blocks[1::2] == [Path(m.__file__).read_text() for m in (s3_fence, mongodb_fence)], \
        "the page differs from docs/examples"
    output = [subprocess.check_output([sys.executable, "-c", program], text=True, timeout=120)
              for program in blocks[::2] for _ in range(2)]
    assert output == ["rows: 1\n", "rows: 2\n", "invoice: 1\n", "invoice: 2\n"], output


@case
def invalid_arguments():
    """an empty name or a token below 1 is rejected before the storage is used"""
    for name, token in ("", 5), (None, 5), (new_name(), 0), (new_name(), -1):
        raises(ValueError, "at least 1", s3_fence.S3Fence, None, holders.BUCKET, name, token)
        raises(ValueError, "at least 1", mongodb_fence.transact, None, name, token, None)


@case
def ignored_rejection():
    """a holder that ignores StaleToken is rejected again, and changes nothing"""
    name, work = new_name(), []
    old, new = fence(name, 5), fence(name, 6)
    mongodb_fence.transact(db, name, 6, lambda _: None)
    for _ in range(2):
        raises(s3_fence.StaleToken, "older", old.update, append("stale"))
        raises(s3_fence.StaleToken, "older", fence, name, 5)
        raises(mongodb_fence.StaleToken, "older", mongodb_fence.transact, db, name, 5, work.append)
    assert new.read() is None and not work, violated("a stale write")


# ---- paused holders ------------------------------------------------------------------------------

def pause(kind, after_s=None):
    """Pauses a holder until a successor has taken over. Without a time, the pause is between a
    read and its write."""
    path, is_s3 = new_name(), issubclass(kind, holders.S3)
    holder = subprocess.Popen([sys.executable, holders.__file__, kind.__name__, path,
                               "aimed" if after_s is None else "random"],
                              stdout=subprocess.PIPE, bufsize=0)
    lines = [holder.stdout.readline()]
    assert lines == [b"1\n"], lines
    if after_s is not None:
        time.sleep(after_s)
        holder.send_signal(signal.SIGSTOP)
    wait_for("the pause", lambda: processes.state_of(holder.pid) == "T")

    def resume():
        holder.send_signal(signal.SIGCONT)
        lines.extend(holder.communicate(timeout=cases.HANG_S)[0].split())
        assert holder.returncode == 0, "the holder failed"

    with client.lock(path, timeout=cases.HANG_S) as hold:
        began = time.monotonic()
        successor = kind(s3 if is_s3 else db, hold.fence_name, hold.token)
        if is_s3:  # The worst moment to resume is before the successor's first write.
            own = successor.issue(resume)
        else:
            own = successor.issue(lambda: None)
        took_s = time.monotonic() - began
        if not is_s3:
            resume()
        issued = [int(line) for line in lines if line != b"stale"] + [own]
        return types.SimpleNamespace(issued=issued, stored=successor.stored(), took_s=took_s,
                                     was_rejected=lines[-1] == b"stale")


def random_pauses(kind, count):
    chance = random.Random(cases.seed())
    with ThreadPoolExecutor(AT_ONCE) as pool:
        return list(pool.map(lambda after_s: pause(kind, after_s),
                             [chance.uniform(0, 0.5) for _ in range(count)]))


def assert_safe(results):
    for r in results:
        assert r.issued == r.stored == list(range(1, len(r.issued) + 1)), violated(r)
        assert r.was_rejected, violated(r)
    slowest_s = max(r.took_s for r in results)
    print(f"{len(results)} pauses, {sum(len(r.issued) for r in results)} numbers; "
          f"the slowest successor took {slowest_s:.1f} s")
    cases.within(10, slowest_s, "the successor's first write")


@case
def s3_random_pauses():
    """no number is lost or issued twice in the object store"""
    assert_safe(random_pauses(holders.S3, PAUSES))


@case
def s3_without_token():
    """control: the same pauses cause duplicates if all holders use one token"""
    for r in random_pauses(holders.S3WithoutToken, 2):
        assert len(set(r.issued)) < len(r.issued), r


@case
def s3_token_in_metadata():
    """control: a token in the metadata admits the former holder, and rejects its successor"""
    def put(token, body, **condition):
        return s3.put_object(Bucket=holders.BUCKET, Key="total.csv", Body=body,
                             Metadata={"token": str(token)}, **condition)["ETag"]
    former = put(5, "100")
    current = put(6, "100", IfMatch=former)
    put(5, "101", IfMatch=former)
    raises(s3.exceptions.ClientError, "PreconditionFailed", put, 6, "101", IfMatch=current)


@case
def mongodb_random_pauses():
    """no number is lost or issued twice in MongoDB"""
    assert_safe(random_pauses(holders.MongoDB, PAUSES))


@case
def mongodb_pause_in_transaction():
    """a holder that is paused in a transaction blocks its successor until the server aborts it"""
    began = time.monotonic()
    r = pause(holders.MongoDB)
    assert time.monotonic() - began >= servers.TRANSACTION_LIMIT_S, "the successor did not wait"
    assert_safe([r])
    cases.within(1.5 * servers.TRANSACTION_LIMIT_S, r.took_s, "the wait for the transaction")


@case
def mongodb_with_set():
    """control: with $set, two holders issue the same number"""
    db.client.admin.command("setParameter", transactionLifetimeLimitSeconds=60)
    try:
        r = pause(holders.MongoDBWithSet)
    finally:
        db.client.admin.command("setParameter",
                                transactionLifetimeLimitSeconds=servers.TRANSACTION_LIMIT_S)
    assert r.stored == [1, 2, 2], r


@case
def threads():
    """concurrent threads of one holder apply each update once"""
    shared, invoices = fence(new_name(), 5), holders.MongoDB(db, new_name(), 5)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda i: shared.update(append(i)), range(1, 61)))
        list(pool.map(lambda _: invoices.issue(lambda: None), range(60)))
    for stored in sorted(shared.read()), invoices.stored():
        assert stored == list(range(1, 61)), violated(stored)


# ---- a faulty network or store -------------------------------------------------------------------

@case
def lost_reply():
    """a PUT whose reply is lost succeeds once, whoever writes next, with or without SDK retries"""
    for attempts, next_token in itertools.product((1, 2), (None, 5, 6)):
        with servers.proxy(attempts) as p:
            name = new_name()
            p.faults.append(lambda forward: forward())  # This PUT creates the head object.
            own = fence(name, 5, p)

            def fault(forward):
                forward()
                if next_token:
                    (own if next_token == 5 else fence(name, next_token)).update(append("next"))
            p.faults, p.statuses = [fault], []
            assert own.update(append("own")) == ["own"]
            assert (412 in p.statuses) == (attempts == 2), p.statuses
            stored = fence(name, 7).read()
            assert stored == ["own"] + ["next"] * bool(next_token), violated(stored)


@case
def late_copy():
    """a delayed PUT has no effect after its retry, even if the value is again what it was"""
    with servers.proxy(attempts=1) as p:
        delayed = []
        p.faults.append(delayed.append)
        own = fence(new_name(), 5, p)
        p.faults.append(delayed.append)
        assert own.update(append("own")) == ["own"]
        own.update(lambda _: None)
        assert [forward() for forward in delayed] == [412, 412]
        assert own.read() is None


@case
def late_original():
    """a PUT that arrives after the holder has looked for it is applied once"""
    with servers.proxy(attempts=1) as p:
        own, delayed = fence(new_name(), 5, p), []
        p.faults = [delayed.append, lambda _: delayed[0]()]
        assert own.update(append("own")) == own.read() == ["own"]


@case
def overtaken():
    """a PUT that a successor overtakes is reported as stale, and has no effect"""
    with servers.proxy() as p:
        name, delayed = new_name(), []
        own = fence(name, 5, p)
        p.faults = [delayed.append, lambda _: fence(name, 6)]
        raises(s3_fence.StaleToken, "older than 6", own.update, append("own"))
        assert delayed[0]() == 412 and fence(name, 6).read() is None


@case
def unknown_outcome():
    """a write that cannot be confirmed is reported as unknown, and read() settles it"""
    with servers.proxy(attempts=1) as p:
        name, delayed = new_name(), []
        own = fence(name, 5, p)
        p.faults = [delayed.append] * 5
        raises(s3_fence.OutcomeUnknown, "confirm", own.update, append("delayed"))
        assert own.read() is None and delayed[0]() == 412

        def outage(forward):
            forward()
            p.is_down = True
        p.faults = [outage]
        raises(s3_fence.OutcomeUnknown, "cannot read", own.update, append("outage"))
        p.is_down = False

        def many_writes(forward):
            forward()
            successor = fence(name, 6)
            for _ in range(s3_fence.REMEMBERED_WRITES - 1):
                successor.read()
        p.faults = [many_writes]
        raises(s3_fence.OutcomeUnknown, "confirm", own.update, append("forgotten"))
        assert fence(name, 6).read() == ["outage", "forgotten"]


@case
def ignored_conditions():
    """a store that ignores either condition is detected, and no object is left behind"""
    for header in "If-Match", "If-None-Match":
        with servers.proxy(ignored=header) as p:
            name = new_name()
            raises(s3_fence.UnsafeStore, header.replace("-", ""), fence, name, 5, p)
            for prefix in f"fences{name}", "fence-checks/":
                assert "Contents" not in s3.list_objects_v2(Bucket=holders.BUCKET, Prefix=prefix)
