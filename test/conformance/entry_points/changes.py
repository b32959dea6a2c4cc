"""The changes that rows make, and the states of their targets."""
import datetime
import os
import time

from judge import DIRECTORY
from kinds import JOB, TTL_MS

OLD, NEW = b"old", b"new"
# The allowance for clock drift, 2 % of these times, is less than the delay of a late answer.
SHORT_TTL_MS, EXTENDED_TTL_MS = 20_000, 45_000
# The nodes of each state, below the trial's root. The target is data/target.
STATES = {
    "file": {"data": DIRECTORY, "data/target": OLD},
    "empty file": {"data": DIRECTORY, "data/target": b""},
    "missing": {"data": DIRECTORY},
    "parents missing": {},
    "empty directory": {"data": DIRECTORY, "data/target": DIRECTORY},
    "directory": {"data": DIRECTORY, "data/target": DIRECTORY, "data/target/child": OLD},
    "own node": {},
    "own node by its fence name": {},
}


class Write:
    states = tuple(STATES)
    succeeds = "file", "empty file"  # In other states, the call may succeed or fail.
    guards = ()  # These come with the change, and not from a parameter.
    kind = None  # The call itself takes a lock of this kind.
    take_arguments = {}  # for the row under which the call is made
    sends_requests = True

    def __init__(self, **attributes):
        vars(self).update(attributes)

    async def before_take(self, t, state):
        pass

    async def arrange(self, t, state):
        """Brings the target into the state, and returns the arguments of the call."""
        if state.startswith("own node"):
            t.target = t.locked_path if state == "own node" else t.grant["fence"]
        elif STATES[state]:
            await t.judge.create({f"{t.root}/{name}": data for name, data in STATES[state].items()})
        return {"target": t.target, "data": NEW.decode()}

    async def is_done(self, t):
        return await t.judge.read(t.target) == NEW

    async def observe(self, t):
        """Returns what must not change. Ephemeral nodes end with a hold, so they do not count."""
        return {path: (s.instance, s.contents_generation, s.acl_generation, s.lock_generation)
                for path, s in (await t.judge.tree(t.root)).items() if not s.ephemeral}


class Truncate(Write):
    """Writes no bytes, which some calls treat specially."""

    async def arrange(self, t, state):
        arguments = await super().arrange(t, state)
        return {**arguments, "data": ""}

    async def is_done(self, t):
        return await t.judge.read(t.target) == b""


class Delete(Write):
    succeeds = "file", "empty file", "empty directory"

    async def is_done(self, t):
        return not await t.judge.stat(t.target)


class Transaction(Write):
    """Writes the target, deletes `old`, and creates the file `new` and the directory `folder`."""

    states = succeeds = ("file",)

    async def arrange(self, t, state):
        arguments = await super().arrange(t, state)
        await t.judge.create({f"{t.data}/old": OLD})
        return {**arguments, **{name: f"{t.data}/{name}" for name in ("old", "new", "folder")}}

    async def is_done(self, t):
        return (await super().is_done(t) and await t.judge.read(f"{t.data}/new") == NEW and
                {f"{t.data}/old", f"{t.data}/folder"} & set(await t.judge.children(t.data)) ==
                {f"{t.data}/folder"})


class SetAcl(Write):
    states = succeeds = ("file",)

    async def arrange(self, t, state):
        arguments = await super().arrange(t, state)
        t.acl_generation = (await t.judge.stat(t.target)).acl_generation
        return arguments

    async def is_done(self, t):
        return (await t.judge.stat(t.target)).acl_generation != t.acl_generation


class Acquire(Write):
    states = succeeds = ("file",)

    async def is_done(self, t):
        return (await t.judge.stat(t.target)).lock_generation > 0


class Release(Write):
    states = succeeds = ("own node",)

    async def is_done(self, t):
        return not await t.is_confirmed(t.grant)

    async def observe(self, t):
        return [(lock.path, holder.fencing_token) for lock in await t.judge.locks(t.root)
                for holder in lock.holders]


class Unclaim(Release):
    guards = ("claim",)

    async def arrange(self, t, state):
        return {"path": t.path, "id": t.grant["id"]}


class Extend(Unclaim):
    take_arguments = {"ttl": SHORT_TTL_MS}

    async def arrange(self, t, state):
        return {**await super().arrange(t, state), "ttl": EXTENDED_TTL_MS}

    async def is_done(self, t):
        return any(SHORT_TTL_MS < holder.claim_left_ms <= EXTENDED_TTL_MS
                   for _, holder in await t.judge.holders(t.path))

    async def observe(self, t):
        return await super().observe(t), await self.is_done(t)


class Consume(Write):
    states = succeeds = "first attempt", "last attempt", "records removed"

    async def before_take(self, t, state):
        if state == "last attempt":
            await t.judge.create({f"{t.path}/retries": b"1\n"})

    async def arrange(self, t, state):
        if state == "records removed":
            await t.judge.delete(f"{t.job}.tries")
        return {"path": t.path, "number": t.job_number}

    async def is_done(self, t):
        return await t.judge.read(t.job) is None and not await t.judge.children(f"{t.path}/dead")


class Fail(Consume):
    states = succeeds = "first attempt", "last attempt"

    async def is_done(self, t):
        return (await t.judge.read(f"{t.job}.failed-1") is not None or
                await t.judge.children(f"{t.path}/dead"))


class Return(Consume):
    states = succeeds = ("first attempt",)

    async def is_done(self, t):
        return (await t.judge.read(f"{t.job}.tries") or b"0").split()[0] == b"0"


class RecordRun(Write):
    """Notes a successful run in the lock's node."""

    states = succeeds = ("own node",)

    async def is_done(self, t):
        return bool(await t.judge.read(t.target))


class WriteFenced(Write):
    """Writes a file of the file system."""

    states = succeeds = "file", "empty file", "missing"
    guards = ("fence",)
    sends_requests = False

    async def arrange(self, t, state):
        t.file = t.stage.cell.path(os.path.basename(t.root))
        if state != "missing":
            with open(t.file, "wb") as f:
                f.write(STATES[state]["data/target"])
        return {"target": t.file, "data": NEW.decode()}

    async def is_done(self, t):
        return await self.observe(t) == NEW

    async def observe(self, t):
        if not os.path.exists(t.file):
            return None
        with open(t.file, "rb") as f:
            return f.read()


class ReadFenced(WriteFenced):
    states = succeeds = ("file",)

    async def is_done(self, t):
        status, _ = await t.judge.tool("fence", "read", t.file, "--lock", t.grant["fence"],
                                       "--token", str(int(t.grant["token"]) - 1))
        return status == 3  # The file refuses smaller tokens now.


class Record(Write):
    """Writes the time until which a lock of ShedLock is taken. `first` is the call before it."""

    states = succeeds = "missing", "file"
    guards = ("record",)
    first, ttl_ms, lasts_ms = None, TTL_MS, TTL_MS

    async def arrange(self, t, state):
        await super().arrange(t, state)
        if state == "file":
            await t.judge.write(t.target, b"2000-01-01T00:00:00Z\nhost\n")
        arguments = {"target": t.target, "ttl": TTL_MS, "least": TTL_MS // 2}
        if self.first:
            await t.expect("ok", self.first, **arguments)
        return {**arguments, "ttl": self.ttl_ms}

    async def is_done(self, t):
        text = (await t.judge.read(t.target) or b"2000-01-01T00:00:00Z").decode()
        until = datetime.datetime.fromisoformat(text.split()[0]).timestamp()
        return 0.75 < (until - time.time()) * 1000 / self.lasts_ms <= 1


WRITE, DELETE, TRANSACTION, SET_ACL, ACQUIRE = Write(), Delete(), Transaction(), SetAcl(), Acquire()
TRUNCATE = Truncate(states=("empty file",), succeeds=("empty file",))
CREATE = Write(states=("missing", "parents missing"), succeeds=("missing",), guards=("vacant",))
DELETE_UNUSED = Delete(states=("empty file",), succeeds=("empty file",), guards=("unused",))
DELETE_OWN = Delete(states=("own node",), succeeds=("own node",))
DELETE_HELD = Delete(states=("own node",), succeeds=(), guards=("unheld",))
RELEASE, UNCLAIM, EXTEND, RECORD_RUN = Release(), Unclaim(), Extend(), RecordRun()
CONSUME, FAIL, RETURN = Consume(), Fail(), Return()
REMOVE_JOB = Consume(states=("first attempt",), guards=("successor",), kind=JOB)
WRITE_FENCED, READ_FENCED = WriteFenced(), ReadFenced()
