"""The kinds of locks, with the nodes of docs/recipes/node-layouts.md."""
import re

from judge import DIRECTORY
from lib.raw import pb

DEFAULT_DELAY_MS = 15000
TTL_MS = 600_000
ADDRESS = "host-7:8080"
BATCH = f"batch-{1:020d}"


class Lock:
    # These options have an effect. Any other one must be refused or ignored.
    options = "shared owner delay ephemeral deadlock probe lease background arguments"
    arguments = {}  # Every call of this kind gets them.
    node = ""  # matches the locked node, behind the call's path
    is_claim = False
    is_plain = True  # The call creates the locked node itself, and again after a deletion.
    may_lack_parents = True

    async def prepare(self, t):
        """Creates what must exist before the call."""

    async def occupy(self, t):
        """Takes all that the call could get, and returns those locks."""
        return [await t.judge.lock(t.path)]

    async def waiters(self, t):
        return await t.judge.waiters(t.path)

    def owner(self, given):
        """Returns a pattern."""
        return re.escape(given.get("owner", ""))

    def further_locks(self, t):
        return []

    async def confirm(self, t, given, grant):
        """Checks what `chubby who` does not show."""


class Several(Lock):
    """The call takes `also` first, and must give it back if it does not get the other lock."""

    def further_locks(self, t):
        return [t.also]


class Claim(Lock):
    options = "shared owner ephemeral id"
    arguments = {"ttl": TTL_MS}
    is_claim = True

    async def confirm(self, t, given, grant):
        assert "id" not in given or grant["id"] == given["id"], f"the id is {grant['id']}"


class Election(Lock):
    options = "owner delay deadlock lease background arguments"
    arguments = {"address": ADDRESS}
    is_plain = False

    async def occupy(self, t):
        return [await t.judge.lock(t.path, pb.NODE_DIRECTORY)]

    def owner(self, given):
        return re.escape(given.get("owner", ADDRESS))

    async def confirm(self, t, given, grant):
        announced = await t.judge.read(f"{t.path}/leader")
        assert announced == f"{grant['sequencer']}\n{ADDRESS}".encode(), f"leader has {announced}"


class Slot(Lock):
    options = "owner delay lease arguments"
    arguments = {"slots": 2}
    node = "/slot-[12]"
    is_plain = False

    async def occupy(self, t):
        await t.judge.create({t.path: DIRECTORY, f"{t.path}/slots": b"2\n"})
        return [await t.judge.lock(f"{t.path}/slot-{n}") for n in (1, 2)]

    async def waiters(self, t):
        return await t.judge.line(t.path)

    async def confirm(self, t, given, grant):
        assert int(await t.judge.read(f"{t.path}/slots")) == 2, "the slot count is another"


class Shard(Lock):
    options = "owner delay name lease arguments"
    arguments = {"shards": 1}
    node = "/shard-0"
    is_plain = False

    async def occupy(self, t):
        await t.judge.create({t.path: DIRECTORY, f"{t.path}/shards": b"1\n"})
        return [await t.judge.lock(f"{t.path}/shard-0")]

    async def waiters(self, t):
        return await t.judge.waiters(f"{t.path}/shard-0")

    def owner(self, given):
        return re.escape(given.get("owner", given.get("name", ""))) or r".+-\d+-\w+"

    async def confirm(self, t, given, grant):
        members = list(await t.judge.children(f"{t.path}/members"))
        assert "name" not in given or members == [f"{t.path}/members/{given['name']}"], members


class Job(Lock):
    options = "delay lease arguments"
    node = rf"/{BATCH}/job-\d+"
    is_plain = may_lack_parents = False

    async def prepare(self, t):
        # Any client may create the directories for dead jobs, so they exist from the start.
        await t.judge.create({f"{t.path}{name}": DIRECTORY
                              for name in ("", f"/{BATCH}", "/dead", "/origins")})
        prefix = f"{t.path}/{BATCH}/job-"
        reply = await t.judge.multi(pb.MultiOp(kind=pb.MultiOp.CREATE_NUMBERED, path=prefix,
                                               contents=b"work"))
        t.job_number = reply.first_number
        t.job = f"{prefix}{t.job_number:020d}"

    async def occupy(self, t):
        return [await t.judge.lock(t.job)]

    async def waiters(self, t):
        return await t.judge.line(t.path)


LOCK, SEVERAL, CLAIM, ELECTION = Lock(), Several(), Claim(), Election()
SLOT, SHARD, JOB = Slot(), Shard(), Job()
