"""The rows of both Python clients. The scripts drivers/python_*.py make the calls."""
import json
import subprocess
import sys

import changes
from callers import DRIVERS, Driver
from interfaces import CLIENT, DELETE_TAKES_LOCK, ENDS_WAIT, NO_LOCK, PLAIN, PLUMBING, READS, SQL
from kinds import CLAIM, ELECTION, JOB, LOCK, SHARD, SLOT
from lib.cell import BUILD, TOP
from rows import TRY, Change, Interface, Take

INTERRUPT = "interrupt"  # Ctrl-C, or the cancellation of the task
OPS = "Op.if_token Op.if_exists Op.if_absent Op.if_version Op.set Op.delete Op.create Op.mkdir"


def rows(enter, leave):
    def holders(name, kind):
        made = f"Client.{name.lower()}+{name}"
        return [Take(f"{made}.{enter}", kind, uses=f"{name}.{leave}", reports_loss=True),
                Take(f"{made}.acquire", kind, uses=f"{name}.release", reports_loss=True),
                Take(f"{made}.acquire/nonblocking", kind, waits=(TRY,), reports_loss=True),
                Take(f"{made}.__call__", kind, reports_loss=True)]

    locks, slots = holders("Lock", LOCK), holders("Semaphore", SLOT)
    term = Take("Client.election+Election.run", ELECTION, reports_loss=True)
    loop = Take("Client.lead", ELECTION, cancels=INTERRUPT)
    shard = Take("Client.shards+Shards.run", SHARD, uses="Shards.leave")
    job = Take("Client.queue+Queue.take", JOB, reports_loss=True)
    job_block = Take(f"Client.queue+Queue.take+Job.{enter}", JOB, reports_loss=True)
    claim = Take("Client.claim", CLAIM, cancels=INTERRUPT)
    guarded = [(name, under, verb, change) for name, under in (
        ("Lock", locks[0]), ("Semaphore", slots[0]), ("Term", term), ("Shard", shard), ("Job", job))
        for verb, change in (("write", changes.WRITE), ("delete", changes.DELETE))]
    return [*locks, *slots, term, loop, shard, job, job_block, claim, *(
        Change(verb, change, under, cancels=INTERRUPT, **more) for verb, change, under, more in [
            *((f"{name}.{verb}", change, under, {}) for name, under, verb, change in guarded),
            ("Job.consume", changes.CONSUME, job, {"adds": "outlasts"}),
            ("Job.release", changes.FAIL, job, {"adds": "unconfirmed"}),
            ("Job.give_back", changes.RETURN, job, {}),
            ("return", changes.CONSUME, job_block, {"uses": f"Job.{leave}", "adds": "outlasts"}),
            ("return/failure", changes.FAIL, job_block, {"adds": "unconfirmed"}),
            ("Client.queue+Queue.get", changes.REMOVE_JOB, None, {}),
            ("Queue.remove", changes.REMOVE_JOB, None, {}),
            ("Client.extend", changes.EXTEND, claim, {}),
            ("Client.release", changes.UNCLAIM, claim, {}),
            ("Client.set", changes.WRITE, None, {}),
            ("Client.create", changes.CREATE, None, {}),
            ("Client.delete", changes.DELETE, None, {}),
            ("Client.delete/recursive", changes.DELETE, None, {}),
            ("Client.delete", changes.DELETE_HELD, locks[0], {}),
            ("Client.delete_if_unused", changes.DELETE_UNUSED, None, {}),
            ("Client.multi", changes.TRANSACTION, None, {"uses": OPS}),
            ("FencedFile.write", changes.WRITE_FENCED, locks[0], {}),
            ("FencedFile.write/token", changes.WRITE_FENCED, locks[0], {}),
            ("FencedFile.read", changes.READ_FENCED, locks[0], {})])]


MEANINGS = {
    "shared": "shared", "identifier": "owner", "owner": "owner", "lock_delay": "delay",
    "refuse_deadlock": "deadlock", "ephemeral": "ephemeral", "on_lost": "notice", "timeout": "wait",
    "blocking": "wait", "id": "id", "ttl": "ttl", "max_leases": "slots", "count": "shards",
    "name": "name", "address": "owner", "Client.lead identifier": "address host-address",
    "Client.election identifier": "address host-address",
    "version": "generation", "number": "job",
    "Client.extend token": "claim-token", "Op.if_token token": "token",
    "Op.if_exists path": "exists", "Op.if_absent path": "absent",
    "Op.if_version version": "unchanged", "token": "fence",
}

REASONS = {
    CLIENT: "Client.{enter} Client.{leave} Client.add_listener Client.close Client.remove_listener",
    READS: """
        Client.check_sequencer Client.children_watch Client.data_watch Client.exists Client.get
        Client.get_children Client.members Client.members_watch Client.ping Election.contenders
        Election.leader Election.next_leader Lock.contenders Queue.dead Queue.retries Queue.size
        Semaphore.lease_holders Semaphore.size Shard.wait Shards.holder Shards.shard_of
        Term.contenders Term.wait Watch.__call__ Watch.cancel key_name shard_of""",
    ENDS_WAIT: "Election.cancel Lock.cancel Queue.cancel Semaphore.cancel",
    PLAIN: "Client.ensure_path Queue.put Queue.retry Queue.set_retries Semaphore.resize",
    NO_LOCK: """
        Barrier.cancel Barrier.create Barrier.remove Barrier.wait Client.barrier Client.counter
        Client.double_barrier Client.register Counter.add DoubleBarrier.cancel
        DoubleBarrier.enter DoubleBarrier.leave Registration.{enter} Registration.{leave}
        Registration.close""",
    SQL: "fenced_transaction",
    "A term inherits it from Lock, whose row tests the same code.": """
        Term.__call__ Term.{enter} Term.{leave} Term.acquire Term.cancel Term.release""",
    PLUMBING: "path value data makepath recursive ops func kind _",
}


def interface(name, script, enter, leave, reasons):
    command = ["env", f"PYTHONPATH={TOP}/libchubby/python", "PYTHONDONTWRITEBYTECODE=1",
               f"CHUBBY_LIBRARY={BUILD}/libchubby/libchubby.so", sys.executable,
               f"{DRIVERS}/{script}"]
    return Interface(
        name, lambda: json.loads(subprocess.check_output([*command, "--inventory"])),
        lambda: Driver(command), rows(enter, leave), MEANINGS,
        {why: f"{REASONS.get(why, '')} {reasons.get(why, '')}".format(enter=enter, leave=leave)
         for why in {*REASONS, *reasons}},
        cancels=f"cancel {INTERRUPT}", everywhere="parents former",
        known_faults=(DELETE_TAKES_LOCK,))


THREADS = interface("python", "python_threads.py", "__enter__", "__exit__", {})
ASYNCIO = interface("asyncio", "python_asyncio.py", "__aenter__", "__aexit__", {
    READS: "Counter.get",
    "It only raises TypeError, because `async with` is needed.": """
        Client.__enter__ Client.__exit__ Job.__enter__ Job.__exit__ Lock.__enter__ Lock.__exit__
        Registration.__enter__ Registration.__exit__ Semaphore.__enter__ Semaphore.__exit__
        Term.__enter__ Term.__exit__""",
})
