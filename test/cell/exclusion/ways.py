"""The table of every way to hold a lock that the manual shows."""
from typing import Callable, NamedTuple

import programs
import schedulers
from programs import SHORT


class Way(NamedTuple):
    """The commands may contain {program}, {path}, {short} for the options of a short lease and
    lock-delay, and {job}. A time limit applies to the job if there is one, and otherwise to the
    whole holder."""

    holder: str
    program: Callable[[], str] | None = None
    path: str = ""  # if the example has its own
    successor: str = "lock {path}"
    setup: str = ""
    is_costly: bool = False  # It needs a package registry, or a second of processor time.


QUEUE = {"successor": "queue take {path}", "setup": "queue put {path} job"}
WAYS = {
    "lock": Way("chubby lock {short} {path} -- {job}"),
    "shared": Way("chubby lock {short} --shared {path} -- {job}"),
    "ephemeral": Way("chubby lock {short} --ephemeral {path} -- {job}"),
    # The successor would be skipped if the stopped run were recorded.
    "once": Way("chubby lock {short} --once-per 1h {path} -- {job}",
                successor="lock --once-per 1h {path}"),
    "slot": Way("chubby lock {short} --slots 1 {path} -- {job}", successor="lock --slots 1 {path}"),
    "elect": Way("chubby elect {short} {path} -- {job}", successor="elect {path}"),
    "take": Way("chubby queue take {short} {path} -- {job}", **QUEUE),
    "work": Way("chubby queue work {short} {path} -- {job}", **QUEUE),
    "shards": Way("chubby shards {short} {path} 1 -- {job}", successor="lock {path}/shard-0"),
    "reap": Way("chubby reap -- chubby lock {short} {path} -- {job}"),
    "helper": Way("{program}", programs.helper, "/ls/local/job"),
    "background": Way("{program} {path}", programs.background),
    "claim": Way("{program} {path}", programs.pipeline),
    "http": Way("{program}", programs.http, "/ls/local/deploy"),
    "c": Way("{program} {path}", programs.c_hold),
    "c_handle": Way("{program} {path}", programs.c_handle),
    "cpp": Way("{program} {path}", programs.cpp),
    "python": Way("{program}", programs.python_lock, "/ls/local/import"),
    "python_leader": Way("{program}", programs.python_leader, "/ls/local/scheduler"),
    "python_shards": Way("{program}", programs.python_shards, "/ls/local/shop",
                         successor="lock {path}/shard-0"),
    "asyncio": Way("{program}", programs.asyncio_lock, "/ls/local/report"),
    "asyncio_leader": Way("{program}", programs.asyncio_leader, "/ls/local/cleaner"),
    "asyncio_thread": Way("{program}", programs.asyncio_thread, "/ls/local/video"),
    "go": Way("{program} lock", programs.go_holder, "/ls/local/orders/go", is_costly=True),
    "go_leader": Way("{program} {path}", programs.go_holder, is_costly=True),
    "java": Way("{program} lock", programs.java_holder, "/ls/local/orders/java", is_costly=True),
    "java_leader": Way("{program} {path}", programs.java_holder, is_costly=True),
    "node": Way("{program} {path}", programs.node_holder, is_costly=True),
    "node_claim": Way("{program} {path}", programs.node_claim, is_costly=True),
    "gocron": Way("{program}", schedulers.gocron_holder, "/ls/local/gocron", is_costly=True),
    "apscheduler": Way("{program}", schedulers.apscheduler_holder, "/ls/local/apscheduler",
                       is_costly=True),
    "celery": Way("{program}", schedulers.celery_holder, "/ls/local/beat", is_costly=True),
    "grpc": Way("{program} {path} {job}", programs.grpc_wrapper, is_costly=True),
}

# For these pairs of a way and an event, the manual does not promise that the work has stopped.
BACKGROUND = ("cli/chubby.1", "A signal then releases the lock immediately, even if the script "
              "that relies on it is still working.")
CLAIM = ("docs/claims.md", "The next waiter gets the lock immediately, and the holder is not "
         "notified, so stop the holder first.")
UNHEARD = ("docs/semantics.md", "`chubby revoke` and `chubby session end` do not wait for the "
           "holder, so a holder that has not been notified can keep running beside its successor "
           "until its lease or claim ends and it has stopped.")
ALL = "*"
PROMISES_LESS = {
    ("background", "sigterm"): BACKGROUND,
    ("background", "time_limit"): BACKGROUND,
    ("claim", "revocation"): CLAIM,
    ("http", "revocation"): CLAIM,
    ("node_claim", "revocation"): CLAIM,
    (ALL, "unheard_revocation"): UNHEARD,
}
# For these pairs, the manual says that the history cannot know what the holder was told.
UNREPORTED = ("docs/history.md", "Claims, ZooKeeper clients, and releases inside a transaction "
              "report nothing")
CANNOT_KNOW = {(name, "outage"): UNREPORTED for name in ("claim", "http", "node_claim")}


def path_of(name):
    return WAYS[name].path or f"/ls/local/{name}"


def fill(name, command, **more):
    return command.format(path=path_of(name), short=SHORT, **more)
