"""Runs seeded rounds that try to make `chubby reap` report a living holder.

In each round, a holder opens a new session and acquires a lock. One to three disturbances follow,
and `chubby reap` runs during each of them. Several `chubby reap --follow` run all the time. After
each run, every living holder must still have all its sessions. Finally the holder closes the new
session, keeps it for later rounds, or is killed.

The seed determines these choices, but not how the kernel schedules the processes.
"""
import collections
import contextlib
import dataclasses
import errno
import itertools
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess
import time

from lib import cases, holders, processes
from lib.cell import CHUBBY, wait_for
from lib.raw import Raw, admin_pb, pb

LEASE_S = 60
FILE_WAIT_S = 1  # A library waits at least this long for the disk.
SESSIONS_MAX = 24  # A holder with more sessions is killed.
# Languages that start slowly are killed less often.
KILL_CHANCE = {"C": 0.3, "Go": 0.1, "Python": 0.03, "Java": 0.003}
NOBODY = 65534
# With this capability, the other user can read the build directory and root's session files.
AS_USER = {0: [], NOBODY: ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups",
                           "--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"]}
NAMESPACE = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"]
# Process 1 must outlive the parent of a daemon.
INIT = ["sh", "-c", 'exec 3<&0; "$@" <&3 3<&- & exec sleep 100000 <&- >&- 3<&-', "sh"]


class FalseReport(AssertionError):
    def __init__(self, evidence):
        super().__init__(cases.violated(f"a living holder was reported dead: {evidence}"))


@dataclasses.dataclass
class Session:
    id: int
    lock: str
    file: pathlib.Path  # None: the file was not created, or has been damaged.
    began: float
    can_close: bool = True
    is_renewed: bool = True  # A fork does not renew the sessions of its parent.


class Holder(holders.Holder):
    def __init__(self, command, env, log, directory, user, has_namespace):
        super().__init__([*(NAMESPACE + INIT if has_namespace else []), *AS_USER[user], *command,
                          str(LEASE_S), "0"], stderr=log,
                         env=dict(env, CHUBBY_SESSION_DIR=str(directory)))
        self.directory, self.user, self.has_namespace = directory, user, has_namespace
        self.sessions = []
        self.ask("ping")


def shuffled_forever(rng, items):
    """Yields every item once before it repeats any, so that a short run covers them all."""
    items = list(items)
    while True:
        yield from rng.sample(items, len(items))


def await_end(pid):
    wait_for("the process to end", lambda: processes.has_ended(pid), interval=0.001)


@contextlib.contextmanager
def filled(directory, with_files):
    """Uses up the inodes or the blocks of a small file system."""
    (ballast := directory / "ballast").mkdir()
    try:
        for number in range(1000):
            (ballast / str(number)).write_bytes(b"" if with_files else bytes(1 << 20))
        raise AssertionError(f"{directory} does not fill up")
    except OSError as e:
        assert e.errno == errno.ENOSPC, e
    yield
    shutil.rmtree(ballast)


class Rounds:
    """`small` and `disk` are empty directories on a small tmpfs and on an ordinary file system.
    `planted` is called like an additional reaper, with this object and a session directory."""

    def __init__(self, cell, commands, small, disk, planted=None):
        self.commands, self.small, self.planted = commands, small / "sessions", planted
        self.env, self.raw = dict(cell.env, HOME=str(disk)), Raw(cell.servers)
        self.rng = random.Random(cases.seed())
        self.holders, self.killed, self.counts = {}, set(), collections.Counter()
        self.trace = collections.deque(maxlen=20)
        self.output, self.reports = open(disk / "reports", "ab"), open(disk / "reports", "rb")
        self.unread, self.log = b"", open(cell.path("clients.log"), "ab")
        directories = [self.small, disk / "sessions"]
        for directory in *directories, small / "aside", disk / "aside":
            directory.mkdir()
            directory.chmod(0o1777)
        self.followers = [self.start_reaper(directory, prefix, "--follow")
                          for directory in directories
                          for prefix in ([], NAMESPACE, AS_USER[NOBODY])]
        self.directories = {language: itertools.cycle(directories) for language in commands}
        self.identities = shuffled_forever(self.rng, itertools.product(AS_USER, (False, True)))

    # ---- reapers and checks ----

    def start_reaper(self, directory, prefix, *options):
        return subprocess.Popen([*prefix, CHUBBY, "reap", "--json", *options], stdout=self.output,
                                stderr=self.log,
                                env=dict(self.env, CHUBBY_SESSION_DIR=str(directory)))

    def reap(self, holder, directory=None, prefixes=None):
        directory = directory or holder.directory
        if self.planted:
            self.planted(self, directory)
        for reaper in [self.start_reaper(directory, p) for p in prefixes or [AS_USER[holder.user]]]:
            assert reaper.wait() == 0, reaper
            self.counts["runs of the reaper"] += 1
        self.check()

    def history(self, lock):
        return self.raw.good("History", admin_pb.HistoryRequest(path=lock), "Admin").entries[0]

    def sessions(self):
        reply = self.raw.good("ListSessions", admin_pb.ListSessionsRequest(limit=256), "Admin")
        assert not reply.next
        return {s.session_id: s for s in reply.sessions}

    def check(self):
        """The reapers' output also reveals a false report that came too late to have an effect."""
        *lines, self.unread = (self.unread + self.reports.read()).split(b"\n")
        for line in lines:
            self.counts["reports printed"] += 1
            if int(json.loads(line)["session"]) not in self.killed:
                raise FalseReport(line)
        present = self.sessions()
        for holder in self.holders.values():
            for session in (s for s in holder.sessions if s.id not in present):
                entry = self.history(session.lock)
                if entry.end == admin_pb.HOLD_DIED:
                    raise FalseReport(session)
                assert self.has_expired(session, entry), entry

    def has_expired(self, session, entry):
        return (entry.end == admin_pb.HOLD_SESSION_EXPIRED and not session.is_renewed
                and time.monotonic() - session.began >= LEASE_S)

    # ---- the life of a holder ----

    def holder(self, language):
        if language not in self.holders:
            self.holders[language] = Holder(
                self.commands[language], self.env, self.log, next(self.directories[language]),
                *next(self.identities))
        return self.holders[language]

    def lock(self, holder, is_full=False):
        self.counts["sessions"] += 1
        path, began = f"/ls/local/lock-{self.counts['sessions']}", time.monotonic()
        holder.ask(f"lock {path}")
        was_slow = time.monotonic() - began >= FILE_WAIT_S
        number = self.history(path).who.session_id
        file = next(holder.directory.glob(f"*-{number}"), None)
        try:
            file = file if file and file.read_bytes() else None
        except FileNotFoundError:  # The library has given up on the file.
            file = None
        assert file or is_full or was_slow, f"session {number} has no file"
        self.counts["sessions without a file"] += not file
        holder.sessions.append(Session(number, path, file, began))
        return holder.sessions[-1]

    def close(self, holder):
        """A hard link keeps the file visible after the library has removed and closed it."""
        session = holder.sessions.pop()
        link = session.file and self.aside(session)
        if link:
            os.link(session.file, link)
        holder.ask("close")
        if self.history(session.lock).end == admin_pb.HOLD_DIED:
            raise FalseReport(session)
        if link:
            self.reap(holder, link.parent)
            link.unlink(missing_ok=True)
        self.remove_litter(holder, session)

    def kill(self, language):
        """Every session with an intact file must end as `died`."""
        self.trace.append(f"kill {language}")
        self.holders[language].ask("ping")
        self.check()
        holder = self.holders.pop(language)
        self.killed.update(s.id for s in holder.sessions)
        kills_namespace = self.rng.random() < 0.5 and holder.has_namespace
        os.kill(holder.process.pid if kills_namespace else holder.pid, signal.SIGKILL)
        if self.rng.random() < 0.5:
            self.reap(holder)
        await_end(holder.pid)
        for session in holder.sessions:
            if session.file:
                wait_for(f"a report of {session}", lambda: self.history(session.lock).end)
                entry = self.history(session.lock)
                has_died = entry.end == admin_pb.HOLD_DIED
                assert has_died or self.has_expired(session, entry), entry
                self.counts[f"deaths reported in {language}"] += has_died
            else:
                self.raw.call("EndSession",
                              pb.EndSessionRequest(header=pb.Header(session_id=session.id)))
                self.remove_litter(holder, session)
        holder.process.kill()
        holder.process.wait()
        holder.socket.close()
        self.counts["holders killed"] += 1

    def remove_litter(self, holder, session):
        for file in holder.directory.glob(f"*-{session.id}"):
            file.unlink(missing_ok=True)

    # ---- disturbances of the process ----

    def pause(self, holder, _):
        os.kill(holder.pid, signal.SIGSTOP)
        wait_for("the pause", lambda: processes.state_of(holder.pid) == "T", interval=0.001)
        self.reap(holder)
        os.kill(holder.pid, signal.SIGCONT)

    def reap_after(self, holder, command):
        holder.ask(command)
        self.reap(holder)

    def spawn(self, holder, _):
        self.reap_after(holder, "spawn")

    def fork(self, holder, _):
        self.reap_after(holder, "fork")

    def collect_garbage(self, holder, _):
        for session in holder.sessions:
            session.can_close = False
        self.reap_after(holder, "collect")

    def lose_parent(self, holder, parent):
        assert holder.pid != parent
        await_end(parent)
        for session in holder.sessions:
            session.can_close = session.is_renewed = False
        self.reap(holder)

    def daemonize(self, holder, _):
        parent = holder.pid
        holder.ask("daemonize")
        self.lose_parent(holder, parent)

    def kill_parent(self, holder, _):
        parent = holder.pid
        holder.ask("continue-in-fork")
        os.kill(parent, signal.SIGKILL)
        self.lose_parent(holder, parent)

    # ---- disturbances of the session file ----

    def aside(self, session):
        return session.file.parent.parent / "aside" / session.file.name

    def copy_of(self, holder, session):
        shutil.copy2(session.file, copy := self.aside(session))
        os.chown(copy, holder.user, holder.user)
        return copy

    def reopen_file(self, holder, session):
        session.file.open("ab").close()  # This wakes the following reapers.
        self.reap_after(holder, f"reopen {session.file}")

    def copy_file(self, holder, session):
        copy = self.copy_of(holder, session)
        self.reap(holder, copy.parent)
        copy.unlink(missing_ok=True)

    def move_file(self, holder, session):
        moved = session.file.rename(self.aside(session))
        self.reap(holder, moved.parent)
        moved.rename(session.file)

    def replace_file(self, holder, session):
        self.copy_of(holder, session).rename(session.file).open("ab").close()
        session.file = None
        self.reap(holder)

    def delete_file(self, holder, session):
        session.file.unlink()
        session.file = None
        self.reap(holder)

    def fill_directory(self, holder, _):
        with filled(self.small, with_files=self.rng.random() < 0.5):
            self.lock(holder, is_full=True)
            self.reap(holder)

    # ---- unusual reapers ----

    def two_reapers(self, holder, _):
        self.reap(holder, prefixes=[AS_USER[holder.user]] * 2)

    def other_user(self, holder, _):
        self.reap(holder, prefixes=[AS_USER[0 if holder.user else NOBODY]])

    def other_namespace(self, holder, _):
        self.reap(holder, prefixes=[NAMESPACE + AS_USER[holder.user]])

    # ---- the rounds ----

    NEED_FILE = [reopen_file, copy_file, move_file, replace_file, delete_file]
    COMMON = [*NEED_FILE, pause, spawn, fill_directory, two_reapers, other_user, other_namespace]
    FORKS = [fork, daemonize, kill_parent]
    DISTURBANCES = {"C": COMMON + FORKS, "Python": [*COMMON, *FORKS, collect_garbage],
                    "Go": [*COMMON, collect_garbage], "Java": [*COMMON, collect_garbage]}

    def play(self, language, first):
        holder = self.holder(language)
        session = self.lock(holder)
        for disturb in first, *self.rng.sample(self.DISTURBANCES[language], self.rng.randrange(3)):
            if (disturb in self.NEED_FILE and not session.file
                    or disturb is Rounds.fill_directory and holder.directory != self.small):
                disturb = Rounds.pause
            self.trace.append(f"{language}, session {session.id}: {disturb.__name__}")
            disturb(self, holder, session)
            self.counts[disturb.__name__] += 1
        if self.rng.random() < KILL_CHANCE[language] or len(holder.sessions) > SESSIONS_MAX:
            self.kill(language)
        elif self.rng.random() < 0.8:
            while holder.sessions and holder.sessions[-1].can_close:
                self.close(holder)
        self.counts["rounds"] += 1

    def run(self, count):
        pairs = [(language, d) for language in self.commands for d in self.DISTURBANCES[language]]
        try:
            for pair in itertools.islice(shuffled_forever(self.rng, pairs), count):
                self.play(*pair)
            for language in self.commands:
                wait_for("a session with a file", lambda: self.lock(self.holder(language)).file)
                self.kill(language)
            self.check()
            assert all(follower.poll() is None for follower in self.followers), self.followers
        except Exception as e:
            if not (self.planted and isinstance(e, FalseReport)):
                print(f"round {self.counts['rounds'] + 1} failed after:", *self.trace, sep="\n")
                print(pathlib.Path(self.log.name).read_text("utf-8", "replace")[-2000:])
            raise
        finally:
            for resource in self.raw, self.output, self.reports, self.log:
                resource.close()
