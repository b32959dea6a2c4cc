"""The guards of changes: how each is made true, and the ways in which it becomes false."""
from changes import OLD, SHORT_TTL_MS, STATES
from judge import DIRECTORY, unless
from lib.raw import pb


class Guard:
    """`breaks` names the methods that make it false. They get the trial and the target's state."""

    breaks = ()
    states = None  # It can be true only in these states; None: in all.

    async def arrange(self, t):
        """Returns the arguments that state the condition."""
        return {}


class Held(Guard):
    """The call is made under a hold."""

    breaks = ("revoked",)

    async def revoked(self, t, state):
        await t.judge.revoke(t.locked_path)


class Claimed(Held):
    breaks = "revoked", "claimed_by_another"

    async def claimed_by_another(self, t, state, claim_id="another"):
        await self.revoked(t, state)
        realm = getattr(t.proxy.last_request, "realm", "")
        await t.judge.call("Claim", path=t.path, id=claim_id, realm=realm, life_ms=SHORT_TTL_MS)


class ClaimToken(Claimed):
    breaks = ("claimed_again",)

    async def arrange(self, t):
        return {"token": t.grant["token"]}

    async def claimed_again(self, t, state):
        await self.claimed_by_another(t, state, t.grant["id"])


class Fence(Held):
    breaks = ("passed_by_successor",)

    async def passed_by_successor(self, t, state):
        await self.revoked(t, state)
        token = (await t.judge.lock(t.locked_path)).grant.fencing_token
        await t.judge.tool("fence", "read", t.file, "--lock", t.grant["fence"], f"--token={token}")


class Successor(Guard):
    """The call takes the lock of a job or an election itself, and then changes other nodes."""

    breaks = ("taken_over",)

    async def arrange(self, t):
        return {"wait": 0, **t.without_delay(t.row)}

    async def taken_over(self, t, state):
        path = t.job or t.path
        if await t.judge.stat(path):
            await t.judge.lock(path, wait=True)
            for _, holder in await t.judge.holders(path):
                await t.judge.call("RevokeLock", path=path, session_id=holder.session_id)
        if path == t.path:
            await t.judge.put(f"{path}/leader", b"successor")


class OfOtherLock(Guard):
    """The call names a lock that the judge holds, by its token, its session or its sequencer."""

    def __init__(self, name, *breaks):
        self.name, self.breaks = name, breaks

    async def arrange(self, t):
        grant = (await t.judge.lock(f"{t.root}/guard")).grant
        values = {"token": grant.fencing_token, "holder": t.judge.header.session_id,
                  "sequencer": grant.sequencer.decode()}
        return {"lock": f"{t.root}/guard", self.name: values[self.name]}

    async def revoked(self, t, state):
        await t.judge.revoke(f"{t.root}/guard")

    async def granted_again(self, t, state):
        await self.revoked(t, state)
        await t.judge.lock(f"{t.root}/guard")


class Generation(Guard):
    breaks = "rewritten", "deleted", "replaced"
    states = "file", "empty file"  # A directory has no generation.

    def __init__(self, name):
        self.name = name

    async def arrange(self, t):
        return {self.name: (await t.judge.stat(t.target)).contents_generation}

    async def rewritten(self, t, state):
        with unless("NOT_FOUND"):
            await t.judge.write(t.target, STATES[state]["data/target"])

    async def deleted(self, t, state):
        with unless("NOT_FOUND"):
            await t.judge.delete(t.target)

    async def replaced(self, t, state):
        """An empty file is replaced by a new one, and another file by a directory."""
        await self.deleted(t, state)
        await t.judge.create({t.target: b""} if state == "empty file"
                             else {t.target: DIRECTORY, f"{t.target}/child": OLD})


class AclGeneration(Guard):
    breaks = ("rewritten",)

    async def arrange(self, t):
        await self.rewritten(t, None)  # The generation of a new node's ACL may be 0.
        return {"generation": t.acl_generation}

    async def rewritten(self, t, state):
        handle = (await t.judge.open(t.target, change_acl=True)).handle
        t.acl_generation = (await t.judge.call("SetAcl", handle=handle, acl=[""] * 3)).generation


class Exists(Guard):
    breaks = ("deleted",)

    async def arrange(self, t):
        await t.judge.create({f"{t.root}/flag": b""})
        return {"exists": f"{t.root}/flag"}

    async def deleted(self, t, state):
        await t.judge.delete(f"{t.root}/flag")


class Absent(Guard):
    breaks = ("created",)

    async def arrange(self, t):
        return {"absent": f"{t.root}/flag"}

    async def created(self, t, state):
        await t.judge.create({f"{t.root}/flag": b""})


class Vacant(Guard):
    breaks = ("created",)
    contents = OLD

    async def created(self, t, state):
        with unless("EXISTS"):
            await t.judge.create({t.data: DIRECTORY})
        await t.judge.put(t.target, self.contents)


class FreeRecord(Vacant):
    contents = b"2999-01-01T00:00:00Z\nrival\n"


class Unused(Guard):
    breaks = "written", "opened"

    async def written(self, t, state):
        with unless("NOT_FOUND"):
            await t.judge.write(t.target, OLD)

    async def opened(self, t, state):
        await t.judge.open(t.target, write=True, create=pb.OpenRequest.CREATE_MAY)


# A row has those of its change, and may be given those that are features of its parameters.
HELD = Held()
OF_CHANGES = {"claim": Claimed(), "fence": Fence(), "successor": Successor(), "vacant": Vacant(),
              "record": FreeRecord(), "unused": Unused()}
OF_PARAMETERS = {
    "generation": Generation("generation"), "unchanged": Generation("unchanged"),
    "acl-generation": AclGeneration(), "exists": Exists(), "absent": Absent(),
    "token": OfOtherLock("token", "revoked", "granted_again"),
    "sequencer": OfOtherLock("sequencer", "revoked", "granted_again"),
    "holder": OfOtherLock("holder", "revoked"), "claim-token": ClaimToken(),
}
