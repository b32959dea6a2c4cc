"""Events in libchubby, against real cells. events*.c have the details of each test."""
import os

from lib import cell as cells
from lib import events
from lib.cases import case


def alone(mode: str) -> None:
    """Runs the program with one replica, so that no failover adds events on a busy machine."""
    with cells.Cell(replicas=1) as c:
        events.drive(mode, c.env, chubby=c.chubby)


@case
def kinds() -> None:
    """each kind of event reaches the watches that ask for it; a watch that fails changes nothing"""
    alone("kinds")


@case
def lost() -> None:
    """a holder hears once that it lost its lock, whenever it asks; its release says LOCK_LOST"""
    alone("lost")


@case
def slow() -> None:
    """events that are not taken become EVENT_LOST, but never the end of a lock or of a node"""
    alone("slow")


@case
def threads() -> None:
    """each event goes to one of many threads, and to one of two watches that replace each other"""
    alone("threads")


@case
def ends() -> None:
    """close, poison, disconnect, fork, cancellation and expiry meet waiters and callbacks"""
    alone("ends")


@case
def feed() -> None:
    """the feed has each change below a directory once, in order, from any revision that it knows"""
    alone("feed")


@case
def restart() -> None:
    """after all replicas have restarted, a watcher that missed something is told EVENT_LOST"""
    with cells.Cell(replicas=1) as c:
        def start_again() -> None:
            # A replica knows the changes that it applies from its log again. A backup makes it
            # store its state, so that there are none.
            c.chubby("backup", "--force", os.path.join(c.data, "backup"))
            c.stop()
            c.start()

        events.drive("restart", c.env, chubby=c.chubby, restart=start_again)


@case
def failover() -> None:
    """a client that was away while the master died hears each change, and of its revoked lock"""
    with cells.Cell(replicas=3) as c:
        def kill_master() -> None:
            c.settle()
            old = c.wait_master()
            c.hold_restarts()  # a replica that has just started knows no changes
            c.kill(old)
            c.wait_master(other_than=old)

        events.drive("failover", c.env, chubby=c.chubby, failover=kill_master)


@case
def restore() -> None:
    """a data watch and a feed hear that a restore has undone a change"""
    with cells.Cell(replicas=1, tls=False) as c:
        backup = os.path.join(c.data, "backup")
        events.drive("restore", c.env, chubby=c.chubby, backup=lambda: c.chubby("backup", backup),
                     restore=lambda: c.restore(backup))


@case
def outage() -> None:
    """a data watch ends with SESSION_EXPIRED when an outage has ended its session"""
    with cells.Cell(replicas=1) as c:
        events.drive("outage", c.env, pause=lambda: c.pause(1))


def guest_of(c: cells.Cell) -> dict[str, str]:
    """Returns the environment of a client without a role."""
    return dict(c.env, CHUBBY_TLS=c.certificate("guest"))


@case
def rights() -> None:
    """a watch hears that a new master denies it, and goes on when a later one allows it"""
    with cells.Cell(replicas=1, tls=True) as c:
        def start_again() -> None:
            c.stop()
            c.start()

        events.drive("rights", guest_of(c), chubby=c.chubby, restart=start_again)


@case
def names() -> None:
    """no watch and no feed tells a name in a directory that the client may not read"""
    with cells.Cell(replicas=1, tls=True) as c:
        for directory in ("open", "open/secret"):
            c.chubby("mkdir", f"/ls/local/{directory}")
        c.chubby("acl", "set", "/ls/local/open/secret", "--read", "administer")
        events.drive("names", guest_of(c), chubby=c.chubby)
