"""Today's programs use what the scenes of scenes.py have stored. Each check has the name of its
scene, and gets the cell and the scene's part of expected.json."""
import json
import sqlite3
from contextlib import closing

from lib import zookeeper_wire
from lib.gateway import Gateway
from recording import ZNODES, read_znodes

BUSY, STALE, USAGE = 75, 3, 64
COUNTDOWNS = "age_ms", "claim_left_ms", "expires_in_ms", "overdue_ms"


def ask(c, *arguments):
    return json.loads(c.chubby(*arguments, "--json").stdout)


def assert_status(c, status, *arguments):
    r = c.chubby(*arguments, check=False)
    assert r.returncode == status, r


def assert_same(actual, recorded, where):
    """Today's answer may have more fields than the recorded one."""
    if isinstance(recorded, dict):
        for field in recorded.keys() - set(COUNTDOWNS):
            assert field in actual, f"{where} lacks {field}"
            assert_same(actual[field], recorded[field], f"{where}: {field}")
    elif isinstance(recorded, list):
        assert len(actual) == len(recorded), f"{where} is {actual}, but was {recorded}"
        for number, pair in enumerate(zip(actual, recorded)):
            assert_same(*pair, f"{where}[{number}]")
    else:
        assert actual == recorded, f"{where} is {actual!r:.200}, but was {recorded!r:.200}"


def larger_token(c, path, token):
    new = int(c.chubby("lock", path, "--", "printenv", "CHUBBY_FENCING_TOKEN").stdout)
    assert new > token, f"{path} has the token {new} after {token}"
    return new


def assert_held(c, scene):
    assert_status(c, BUSY, "lock", "--try", scene["path"], "--", "true")
    assert ask(c, "check", scene["sequencer"])["token"] == scene["token"]


def take_job(c, path):
    job = ask(c, "queue", "take", "--try", path)
    return job["contents"], job["tries"]


def acl(c, scene):
    assert_same(ask(c, "acl", "get", scene["answer"]["path"]), scene["answer"], "the ACL names")


def acl_is_enforced(c, scene):
    path = scene["answer"]["path"]
    reader, writer, outsider = map(c.certificate, (scene["reader"], scene["writer"], "outsider"))
    c.chubby("cat", path, tls=reader)
    c.chubby("put", path, "new", tls=writer)
    c.refuses(77, "may not", "put", path, "newer", tls=reader)
    c.refuses(77, "may not", "cat", path, tls=outsider)


def quota(c, scene):
    assert_same(ask(c, "quota")["quotas"], scene["quotas"], "the quotas")


def history(c, scene):
    assert_same(ask(c, "history", scene["path"])["holds"], scene["holds"], "the history")
    assert ask(c, "history-limits")["age_ms"] == scene["age_ms"]


def held_lock(c, scene):
    who = ask(c, "who", scene["path"])
    for role in "holders", "waiters":
        assert_same(who[role], scene[role], role)
    assert_held(c, scene)


def claim(c, scene):
    assert_held(c, scene)
    named = scene["path"], "--id", scene["id"]
    assert ask(c, "extend", *named, "--for", "1h")["token"] == scene["token"]
    c.chubby("release", *named)
    assert_status(c, STALE, "check", scene["sequencer"])
    larger_token(c, scene["path"], scene["token"])


def once_per(c, scene):
    for period, output in (scene["period"], ""), ("1m", "ran\n"):
        r = c.chubby("lock", "--once-per", period, scene["path"], "--", "echo", "ran")
        assert r.stdout == output, r


def semaphore(c, scene):
    path, slots = scene["path"], scene["slots"]
    assert_same(ask(c, "semaphore", path), scene, "the semaphore")
    assert_status(c, USAGE, "lock", "--try", "--slots", str(slots + 1), path, "--", "true")
    for _ in range(slots - scene["taken"]):
        c.hold_lock(path, "--try", "--slots", str(slots))
    assert_status(c, BUSY, "lock", "--try", "--slots", str(slots), path, "--", "true")


def election(c, scene):
    leader = ask(c, "leader", scene["path"])
    assert (leader["address"], leader["token"]) == (scene["address"], scene["token"]), leader
    assert_status(c, BUSY, "elect", "--try", scene["path"], "--", "true")


def barrier(c, scene):
    """The recorded participant still counts."""
    c.chubby("barrier", "--timeout", "20s", scene["path"], str(scene["count"]))


def queue(c, scene):
    path = scene["path"]
    c.chubby("queue", "put", path, "new job")
    for job in *scene["waiting"], "new job":
        assert take_job(c, path) == (job, 1)
    assert_status(c, BUSY, "queue", "take", "--try", path)
    left = ask(c, "queue", "list", path)["jobs"]
    assert [job["taken"] for job in left] == [True] * scene["taken"], left


def retries(c, scene):
    path = scene["path"]
    assert_same(ask(c, "queue", "configure", path), scene["policy"], "the retry policy")
    dead, = ask(c, "queue", "dead", path)["jobs"]
    assert c.chubby("cat", dead["path"]).stdout == scene["dead"]
    assert take_job(c, path) == (scene["failed"], 2)
    c.chubby("queue", "retry", path, "--all-dead")
    assert take_job(c, path) == (scene["dead"], 1)
    assert_status(c, BUSY, "queue", "take", "--try", path)


def shards(c, scene):
    path = scene["path"]
    assert_same(ask(c, "shard-of", path, scene["key"]), scene["answer"], "the key's shard")
    assert_same(ask(c, "shards", path), {"count": scene["count"], "unheld": 0}, "the shards")
    assert_status(c, USAGE, "shards", path, str(scene["count"] + 1), "--", "true")


def service(c, scene):
    assert c.chubby("members", scene["path"]).stdout == scene["output"]


def use_znodes(c, scene):
    """Returns the znodes as they were before this function's write."""
    with Gateway(c, "--zookeeper-root", ZNODES) as gateway, \
            zookeeper_wire.Client(gateway.address) as client:
        client.auth(scene["secret"])
        found = read_znodes(client)
        assert client.set("/app", b"new").mzxid > max(z["mzxid"] for z in found.values())
    return found


def znodes(c, scene):
    assert (found := use_znodes(c, scene)) == scene["znodes"], found


def persistent_znodes(c, scene):
    """Deleting the ephemeral znodes has changed these fields of their parents."""
    changed = dict.fromkeys(("cversion", "children", "pzxid"))
    found = {path: z | changed for path, z in use_znodes(c, scene).items()}
    assert found == {path: z | changed for path, z in scene["znodes"].items()
                     if not z["owner"]}, found


def fenced_file(c, scene):
    path, file, token = scene["path"], scene["file"], scene["token"]

    def write(token):
        return c.chubby("fence", "write", file, "--lock", path, "--token", str(token),
                        stdin="new", check=False).returncode
    assert write(token - 1) == STALE
    assert c.chubby("fence", "read", file, "--token", str(token)).stdout == scene["contents"]
    assert write(larger_token(c, path, token)) == 0
    assert write(token) == STALE


def sqlite_fence(c, scene):
    path, file, token = scene["path"], scene["file"], scene["token"]

    def accepts(token):
        try:
            with closing(sqlite3.connect(file)) as db, db:
                db.execute("INSERT INTO chubby_fence VALUES (?, ?)", (path, token))
        except sqlite3.IntegrityError as error:
            assert "too old" in str(error), error
            return False
        return True
    c.chubby("fence", "install", f"sqlite:{file}")  # An upgrade includes this step.
    assert not accepts(token - 1) and accepts(token)
    assert accepts(larger_token(c, path, token)) and not accepts(token)


# A restore ends all sessions. These checks cover what remains beside the files and directories.
AFTER_A_RESTORE = {"acl": acl_is_enforced, "quota": quota, "history": history,
                   "claim": assert_held, "znodes": persistent_znodes}
