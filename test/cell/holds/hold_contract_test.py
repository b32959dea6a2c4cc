"""The functions of chubby_hold.h do what the header says, and cost no more than chubby_lock()."""
import socket

import hold_cell
from lib import cell as cells
from lib import cases
from lib.cases import case, long_case
from lib.relay import Relay

cases.side_by_side(4)


def check(name, program="hold_contract"):
    with cells.Cell(1, by_hand=True, tls=cells.TLS) as c:
        hold_cell.play(c, program, name)


@case
def expiry():
    """a holder loses its lock in a long outage, and a waiter continues in a new session"""
    check("expiry")


@case
def lapse():
    """a hold whose lease has run out stays lost, although its session survives"""
    check("lapse")


@case
def frozen_cell():
    """a release and a timed acquire return without the cell, and leave no lock behind"""
    check("frozen_cell")


@case
def arguments():
    """invalid arguments are refused, and a client connects only when it acquires"""
    check("arguments")


@case
def wrong_address():
    """every call that waits for a master names the server that it cannot use"""
    with cells.Cell(1, by_hand=True, tls=True) as c, socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        refusing = f"127.0.0.1:{unused.getsockname()[1]}"
        hold_cell.play(c, "hold_contract", "wrong_address", CHUBBY_SERVERS=refusing, CAUSE=refusing)
        hold_cell.play(c, "hold_contract", "wrong_address", CHUBBY_TLS="", CAUSE="TLS")


@case
def files():
    """a hold writes only while it is held, also after a cancellation, and a client reads"""
    check("files")


@case
def followers():
    """followers report each value and error once, and continue through outages and new sessions"""
    check("followers")


@case
def opposite_values():
    """each row of the table in docs/c.md is true of both interfaces"""
    check("opposite_values")


@case
def options():
    """each option and time limit has its effect, and zero selects the default"""
    check("options")


@case
def background():
    """a background acquire reports its grant once, and a hold outlives its client"""
    check("background")


@case
def cancellation():
    """cancelling ends present and future waits, also from a signal handler, and keeps locks"""
    check("cancellation")


@case
def revocation():
    """a test, a wait, a poll and a release each report a revocation"""
    check("revocation")


@case
def deletion():
    """a test, a wait, a poll and a release each report a deleted node"""
    check("deletion")


@case
def ended_session():
    """an ended session loses all its holds, and the next acquire works"""
    check("ended_session")


@case
def election():
    """`chubby leader` shows the address of the current holder"""
    check("election")


@case
def forked():
    """a child process cannot use or disturb the holds of its parent"""
    check("forked")


@case
def requests():
    """a lock cycle needs no more requests than with chubby_lock()"""
    check("requests", "hold_costs")


@case
def many():
    """one session holds 10,000 locks with 1,024 descriptors, and the next fails clearly"""
    check("many", "hold_costs")


@long_case
def benchmark():
    """prints the throughput relative to chubby_lock(), from interleaved bursts"""
    check("benchmark", "hold_costs")


@case
def write_only():
    """permission to write to one directory is enough to hold locks there, and to notice a loss"""
    operator = "spiffe://local/administrator/dev\n"
    with cells.Cell(1, by_hand=True, tls=True) as c:
        c.chubby("mkdir", "-p", "/ls/local/acl")
        c.chubby("put", "/ls/local/acl/writers", f"spiffe://local/client/writer\n{operator}")
        c.chubby("put", "/ls/local/acl/operators", operator)
        c.chubby("mkdir", "/ls/local/a")
        for path, writers in ("/ls/local/a", "writers"), ("/ls/local", "operators"):
            c.chubby("acl", "set", path, "--read", "operators", "--write", writers)
        hold_cell.play(c, "hold_contract", "write_only", CHUBBY_TLS=c.certificate("writer"))


@case
def unheard_loss():
    """a release does not report success if the notification of a revocation was dropped"""
    c = cells.Cell(1, forwarded=True, addresses=lambda _: (f"127.0.0.1:{relay.port}", None))
    with Relay(c.base + 1) as relay, c:
        hold_cell.play(c, "hold_contract", "unheard_loss", stall=relay.forget)


@case
def own_lock():
    """the only thread of a program does not wait forever for its own lock"""
    check("own_lock")
