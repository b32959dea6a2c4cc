"""The rows of the tool. drivers/tool.py makes the calls. `queue-take` is `chubby queue take`."""
import subprocess

import changes
from drivers.tool import Tool
from interfaces import CLIENT, NO_LOCK, PLAIN, PLUMBING, READS, SQL
from kinds import CLAIM, ELECTION, JOB, LOCK, SHARD, SLOT
from lib.cell import CHUBBY
from rows import FOREVER, TRY, Change, Interface, Take

WITH_VERBS = "queue", "fence"


def completions(*words):
    """The table of commands generates them, as it does the help. No cell is asked."""
    lines = subprocess.check_output([CHUBBY, ".complete", *words], text=True).splitlines()
    return [line.split("\t")[0] for line in lines]


def inventory():
    calls = {}
    for command in completions(""):
        options = completions(command, "--")
        if command == "multi":  # Its guards and operations count as options.
            options += completions(command, "")
        for verb in completions(command, "") if command in WITH_VERBS else [""]:
            calls[f"{command}-{verb}".rstrip("-")] = options
    return calls


LOCKED = Take("lock", LOCK, reports_loss=True)
ONCE = Take("lock/once", LOCK, ignores="shared ephemeral", reports_loss=True)
CLAIMED = Take("claim", CLAIM, requires="id")
TAKEN = Take("queue-take", JOB, reports_loss=True)
WORKING = Take("queue-work", JOB, waits=(FOREVER, TRY), adds="outlasts")

ROWS = [
    LOCKED, ONCE, CLAIMED, TAKEN, WORKING,
    # It has no command, and tries with --timeout 0.
    Take("lock/alone", LOCK, lacks="arguments", reports_loss=True),
    Take("lock/slots", SLOT, reports_loss=True),
    Take("elect", ELECTION, adds="host-address", reports_loss=True),
    Take("shards", SHARD, waits=(FOREVER,)),

    Change("return", changes.RECORD_RUN, ONCE, adds="unconfirmed outlasts"),
    Change("return", changes.CONSUME, TAKEN, adds="outlasts"),
    Change("return/failure", changes.FAIL, TAKEN, adds="unconfirmed outlasts"),
    Change("return", changes.CONSUME, WORKING, adds="unconfirmed outlasts", cancels=""),
    Change("return/failure", changes.FAIL, WORKING, adds="unconfirmed outlasts", cancels=""),
    Change("queue-take/alone", changes.REMOVE_JOB, adds="outlasts"),
    Change("queue-remove", changes.REMOVE_JOB, lacks="delay"),
    Change("extend", changes.EXTEND, CLAIMED),
    Change("release", changes.UNCLAIM, CLAIMED),
    Change("put", changes.WRITE),
    Change("put/input", changes.WRITE),
    Change("put/input", changes.TRUNCATE),
    Change("rm", changes.DELETE_UNUSED),
    Change("multi", changes.TRANSACTION),
    Change("multi/input", changes.TRANSACTION),
    Change("fence-write", changes.WRITE_FENCED, LOCKED),
    Change("fence-write/environment", changes.WRITE_FENCED, LOCKED),
    Change("fence-read", changes.READ_FENCED, LOCKED),
]

MEANINGS = {
    "--try": "wait", "--timeout": "wait", "--shared": "shared", "--owner": "owner",
    "--no-deadlock": "deadlock", "--lock-delay": "delay", "--lease": "lease",
    "--ephemeral": "ephemeral", "--parents": "parents", "--slots": "slots", "--once-per": "once",
    "--for": "ttl", "--id": "id", "--address": "address", "shards --address": "owner",
    "--full-command": "arguments",
    "--name": "name", "extend --token": "claim-token", "--token": "fence", "--lock": "fence",
    "--generation": "generation", "--if-unused": "unused", "exists": "exists", "absent": "absent",
    "generation": "unchanged", "holder": "holder", "token": "token",
}

REASONS = {
    READS: """
        cat check deadlocks doctor du help history key-name leader locks ls members queue-dead
        queue-list sessions shard-of stat status top version wait watch who""",
    PLAIN: "mkdir queue-configure queue-put queue-retry semaphore --max-tries --pause --recursive",
    NO_LOCK: "barrier register",
    SQL: "fence-install fence-show",
    "It is for operators, and holds no lock for a program.": """
        acl backup bench capacity cell handover history-limits member pki prune quota reap
        revoke session upgrade""",
    CLIENT: "--cell --servers --tls",
    "The cell does not see it. test/cell/child and the tests of the queue cover it.": """
        --conflict-exit-code --die-with-parent --drain-timeout --jobs
        --kill-after --max-backoff --outlive-parent --quiet --wait-for-all""",
    PLUMBING: "--help --json --all-dead create create-numbered delete mkdir write",
}

TOOL = Interface("tool", inventory, Tool, ROWS, MEANINGS, REASONS)
