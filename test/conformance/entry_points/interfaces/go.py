"""The rows of the Go client. libchubby/go/internal/cmd/entrypoints makes the calls."""
import re

import changes
from callers import Driver
from interfaces import CLIENT, DELETE_TAKES_LOCK, FOR_TESTS, NO_LOCK, PLAIN, PLUMBING, READS, SQL
from kinds import CLAIM, ELECTION, LOCK, SHARD, SLOT
from lib import go
from rows import FOREVER, TIMED, TRY, Change, Interface, Take


def inventory():
    """A parameter of the type Option or Op stands for all functions that return one."""
    text = go.run("go", "doc", "-all", ".")
    functions = re.findall(r"(?m)^func (?:\(\w+ \*?(\w+)\) )?(\w+)((?:.*,\n)*.*)", text)
    makers = {kind: [name for receiver, name, rest in functions if rest.endswith(f") {kind}")]
              for kind in ("Option", "Op")}
    calls = {}
    for receiver, name, rest in functions:
        if not any(name in names for names in makers.values()):
            while (flat := re.sub(r"(?<!^)\([^()]*\)|\[[^][]*\]", "", rest)) != rest:
                rest = flat
            parameters = [each.split() for each in rest[1:].partition(")")[0].split(",") if each]
            calls[f"{receiver}.{name}".lstrip(".")] = [
                name for each in parameters for name in makers.get(each[-1].lstrip("."), each[:1])]
    return calls


# These calls have no parameter for the wait, which the deadline of the context limits.
BY_CONTEXT = {"waits": (FOREVER, TIMED), "adds": "deadline"}
LOCKED = Take("Client.Lock", LOCK, uses="Lock.Unlock", reports_loss=True, **BY_CONTEXT)
CLAIMED = Take("Client.Claim", CLAIM, **BY_CONTEXT)
LEADING = Take("Client.Lead", ELECTION)
SHARDING = Take("Client.Shards", SHARD)
ENTERED = Take("Semaphore.Acquire", SLOT, uses="Client.Semaphore", reports_loss=True,
               waits=(FOREVER, TIMED), adds="deadline silent-line")

ROWS = [
    LOCKED, CLAIMED, LEADING, SHARDING, ENTERED,
    Take("Client.TryLock", LOCK, waits=(TRY,), reports_loss=True),
    Take("Client.TryLockFor", LOCK, waits=(TRY, TIMED), reports_loss=True),
    Take("Client.TryClaim", CLAIM, waits=(TRY,)),
    Take("Client.TryClaimFor", CLAIM, waits=(TRY, TIMED)),
    Take("Client.Campaign", ELECTION, reports_loss=True, **BY_CONTEXT),
    Take("Semaphore.TryAcquire", SLOT, waits=(TRY,), reports_loss=True),

    *(row for under in (LOCKED, LEADING, SHARDING, ENTERED) for row in (
        Change("Lock.Write", changes.WRITE, under),
        Change("Lock.WriteIf", changes.WRITE, under, requires="generation"),
        Change("Lock.Delete", changes.DELETE, under))),
    Change("Lock.WriteIf/new", changes.CREATE, LOCKED, lacks="generation"),
    Change("Client.Extend", changes.EXTEND, CLAIMED),
    Change("Client.Release", changes.UNCLAIM, CLAIMED),
    Change("Client.WriteIf", changes.WRITE),
    Change("Client.WriteIf/new", changes.CREATE, lacks="generation"),
    Change("Client.Delete", changes.DELETE_HELD, LOCKED),
    Change("Client.Delete/context", changes.DELETE_OWN, LOCKED),  # It gets the lock's context.
    Change("Client.DeleteIfUnused", changes.DELETE_UNUSED),
    Change("Client.Multi", changes.TRANSACTION),
]

MEANINGS = {
    "Shared": "shared", "Owner": "owner", "LockDelay": "delay", "Ephemeral": "ephemeral",
    "RefuseDeadlock": "deadlock", "ClaimID": "id", "WorkerName": "name", "wait": "wait",
    "ttl": "ttl", "id": "id", "address": "address", "slots": "slots", "shards": "shards",
    "generation": "generation", "token": "claim-token", "IfToken": "token", "IfExists": "exists",
    "IfAbsent": "absent", "IfGeneration": "unchanged",
}

REASONS = {
    CLIENT: "New Client.Close",
    READS: """
        Claim.AlreadyHeld Claim.FenceName Claim.ID Claim.Path Claim.Remaining Claim.Sequencer
        Claim.String Claim.Token Client.CheckSequencer Client.ConnectionState Client.Contenders
        Client.Leader Client.List Client.Members Client.Ping Client.Read Client.Watch
        Client.WatchDir Client.WatchLeader Client.WatchMembers ConnectionState.String KeyName
        Lock.Context Lock.FenceName Lock.Held Lock.Path Lock.Sequencer Lock.Token OpError.Error
        OpError.Unwrap ShardOf""",
    PLAIN: "Client.Write",
    NO_LOCK: "Client.Register Registration.Close",
    SQL: """
        Claim.Fence Claim.TakeFence FencePgx IdleTimeout Isolation Lock.Fence Lock.TakeFence
        Lock.Transact Lock.TransactContext TransactPgx""",
    FOR_TESTS: "NewTestLock",
    PLUMBING: "ctx path data work OpCreate OpDelete OpMkdir OpWrite",
}

GO = Interface("go", inventory, lambda: Driver(go.build("entrypoints")), ROWS, MEANINGS, REASONS,
               everywhere="parents former", known_faults=(DELETE_TAKES_LOCK,))
