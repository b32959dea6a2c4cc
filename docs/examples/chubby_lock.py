#!/usr/bin/env python3
"""Runs a command under a lock of a Chubby cell, speaking to it with stock gRPC for Python.

usage: chubby_lock.py [--servers HOST:PORT,...] [--shared] PATH COMMAND [ARGUMENT...]

    chubby_lock.py --servers 127.0.0.1:7401,127.0.0.1:7402 /ls/local/nightly -- ./nightly-job

The command finds CHUBBY_SEQUENCER, CHUBBY_FENCE_NAME and CHUBBY_FENCING_TOKEN in its environment.
Before it reads anything in its storage, it should write the token there under that name, and the
storage should refuse smaller tokens from then on. Then a job that was paused for longer than its
lease does no harm when it continues.

SIGTERM, SIGINT, SIGHUP and SIGQUIT are passed on to the command. When it has ended, everything that
it started and left running gets SIGTERM, and SIGKILL after 5 seconds. Only then the lock is
released. This program ends with the exit status of the command, or with 76 if the lock was lost. If
this program is killed, the command works on without the lock: one more reason for the token.

CHUBBY_SERVERS in the environment has the same meaning as --servers. For a cell with TLS, CHUBBY_TLS
names the directory with tls.crt, tls.key and ca.crt. CHUBBY_PROTO names the directory with the
.proto files, if they are neither in the source tree of this example nor installed.

It needs the .proto files, grpcio, protoc and protoc's plugin for Python (Debian: python3-grpcio,
protobuf-compiler, protobuf-compiler-grpc), and nothing else of Chubby. Without protoc it uses
grpcio-tools from PyPI.
docs/any-language.md explains the same without Python. This example ignores `return_within_ms`.
"""
import argparse
import ctypes
import importlib.util
import itertools
import math
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

# gRPC's own resolver waits for a silent DNS server even if /etc/hosts has the answer. The system's
# resolver does not. gRPC reads this variable when it is imported.
os.environ.setdefault("GRPC_DNS_RESOLVER", "native")

import grpc

HERE = os.path.dirname(os.path.abspath(__file__))
# Where the .proto files are: in the source, in Debian's package, or installed from the source.
PLACES = [os.path.join(HERE, "..", "..", "proto"),
          os.path.join(HERE, "..", "..", "..", "chubby", "proto"),
          "/usr/local/share/chubby/proto", "/usr/share/chubby/proto"]
PROTO = next((place for place in PLACES
              if os.path.isfile(os.path.join(place, "chubby", "v1", "chubby.proto"))), PLACES[0])


def compiler():
    """The command that compiles .proto files to Python: protoc, or that of grpcio-tools."""
    protoc, plugin = shutil.which("protoc"), shutil.which("grpc_python_plugin")
    if protoc is not None and plugin is not None:
        return [protoc, f"--plugin=protoc-gen-grpc_python={plugin}"]
    if importlib.util.find_spec("grpc_tools") is not None:
        return [sys.executable, "-m", "grpc_tools.protoc"]
    sys.exit("chubby_lock.py: protoc or grpc_python_plugin is not in PATH: install "
             "protobuf-compiler and protobuf-compiler-grpc, or grpcio-tools from PyPI")


def generate(proto, *names):
    """Compiles .proto files to Python modules in a temporary directory, and imports them: for each
    file its messages, and its methods."""
    if not os.path.isfile(os.path.join(proto, "chubby", "v1", "chubby.proto")):
        sys.exit(f"chubby_lock.py: there is no chubby/v1/chubby.proto in {proto}: set CHUBBY_PROTO "
                 "to the directory that holds it")
    out = tempfile.mkdtemp(prefix="chubby-stubs-")
    try:
        made = subprocess.run(
            [*compiler(), "-I", proto, "-I", HERE, f"--python_out={out}",
             f"--grpc_python_out={out}", *(f"{name}.proto" for name in names)], check=False)
        if made.returncode != 0:
            sys.exit(f"chubby_lock.py: protoc refused the .proto files in {proto}: see above")
        # protoc puts them into a package `chubby`, which is also the name of our Python package.
        for module in list(pathlib.Path(out, "chubby").glob("v1/*.py")):
            pathlib.Path(out, module.name).write_bytes(
                module.read_bytes().replace(b"from chubby.v1 import", b"import"))
        shutil.rmtree(os.path.join(out, "chubby"), ignore_errors=True)
        sys.path.insert(0, out)
        return [importlib.import_module(os.path.basename(name) + part)
                for name in names for part in ("_pb2", "_pb2_grpc")]
    finally:
        shutil.rmtree(out)


if __name__ == "__main__":
    # If SIGCHLD is ignored, as the parent may have set it, nobody learns how a child has ended.
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)

pb, rpc, refusal_pb, _ = generate(os.environ.get("CHUBBY_PROTO") or PROTO, "chubby/v1/chubby",
                                  "refusal")

GRACE_S = 45.0      # how long calls go on trying while there is no master
CALL_S = 2.0        # how long one replica may take to answer
WAIT_MS = 10000     # how long one Wait is held before it is asked again
RETRY_S = 0.05
DRIFT = 0.01        # by how much each clock may run too fast or too slow

# Codes after which a call is sent again. If it was carried out, its number prevents a second time.
AGAIN = {pb.NOT_MASTER, pb.UNAVAILABLE, pb.EPOCH_CHANGED, pb.RESOURCE_EXHAUSTED}
# The same for gRPC's own failures: no connection, or no answer.
BROKEN = {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED,
          grpc.StatusCode.CANCELLED}


class Refused(Exception):
    """A refusal by the cell: `code` is of chubby.v1.Code, the text is for a person."""

    def __init__(self, error):
        known = error.code in pb.Code.values()
        super().__init__(f"{pb.Code.Name(error.code) if known else error.code}: {error.message}")
        self.code = error.code
        self.error = error


def may_repeat(failure, error):
    """Whether a failed call should be sent again. For codes of later versions the gRPC status
    decides."""
    if error is None:
        return failure.code() in BROKEN
    if error.code in pb.Code.values():
        return error.code in AGAIN
    return failure.code() in {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.RESOURCE_EXHAUSTED}


class SessionLost(Exception):
    """The lease ran out: no lock is held any more."""


def now():
    """Seconds by the hardware's counter, which NTP does not change. It counts suspensions too."""
    suspended = time.clock_gettime(time.CLOCK_BOOTTIME) - time.clock_gettime(time.CLOCK_MONOTONIC)
    return time.clock_gettime(time.CLOCK_MONOTONIC_RAW) + suspended


def refusal_of(failure):
    """The chubby.v1.Error in the trailer of a failed call; None if gRPC itself failed."""
    for key, value in failure.trailing_metadata() or ():
        if key == "grpc-status-details-bin":
            for detail in refusal_pb.Refusal.FromString(value).details:
                if detail.type_url.endswith("/chubby.v1.Error"):
                    return pb.Error.FromString(detail.value)
    return None


class Session:
    """A session with a cell: finds the master, keeps the lease, repeats what a failover lost. Cells
    with another name than `cell` refuse it. Without a name it accepts any cell."""

    def __init__(self, servers, cell="", lease_ms=12000):
        self.servers = list(servers)
        self.cell = cell
        self.cell_id = b""
        self.channels = {}
        self.master = None
        self.epoch = 0
        self.id = 0
        self.number = 0
        self.handles = itertools.count(1)
        self.nodes: dict[bytes, tuple[int, int]] = {}  # by handle: its instance and its number
        self.held: dict[bytes, pb.HeldLock] = {}       # by handle
        self.taken: dict[int, pb.Event] = {}           # by handle number: its latest lost lock
        self.lapsed: set[int] = set()                  # grants whose lease loss() found expired
        self.one_change = threading.Lock()
        self.one_search = threading.Lock()
        self.one_channel = threading.Lock()
        self.closing = threading.Event()
        self.lost = threading.Event()
        reply, sent = self.timed_call("CreateSession", pb.CreateSessionRequest(
            cell=cell, lease_ms=lease_ms, host=socket.gethostname(), pid=os.getpid(),
            command=os.path.basename(sys.argv[0])), CALL_S, GRACE_S)
        self.id, self.epoch, self.cell_id = reply.session_id, reply.epoch, reply.cell_id
        self.lease_s = reply.lease_ms / 1000
        self.lease_end = sent + self.shortened(self.lease_s)
        self.keeper = threading.Thread(target=self.keep_alive, daemon=True)
        self.keeper.start()

    # -- which replica is master? --------------------------------------------------------------

    @staticmethod
    def channel(address, options):
        if re.fullmatch(r"[^:]+|\[.+]", address):
            address += ":7401"  # gRPC would default to port 443
        tls = os.environ.get("CHUBBY_TLS", "")
        if tls in ("", "none") or address.startswith("unix:"):
            return grpc.insecure_channel(address, options=options)
        files = []
        for name in ("ca.crt", "tls.key", "tls.crt"):
            with open(os.path.join(tls, name), "rb") as f:
                files.append(f.read())
        return grpc.secure_channel(address, grpc.ssl_channel_credentials(*files), options=options)

    def channel_to(self, address):
        with self.one_channel:
            if self.lost.is_set():
                raise SessionLost("the session is over")
            if address not in self.channels:
                self.channels[address] = self.channel(address, [
                    # Without this, a new channel may get the connection that was just dropped.
                    ("grpc.use_local_subchannel_pool", 1),
                    # http_proxy in the environment is meant for the web, not for a cell nearby.
                    ("grpc.enable_http_proxy", 0)])
            return self.channels[address]

    def ask(self, address, method, request, patience_s):
        """Calls one replica once. A machine without power does not close its connections, and a
        firewall may forget one. So a channel on which a KeepAlive or a FindMaster gets no answer is
        dropped, which ends its other calls too. A new one connects without gRPC's own pauses. The
        replica is asked last from now on."""
        channel = self.channel_to(address)
        try:
            return getattr(rpc.ChubbyStub(channel), method)(request, timeout=patience_s)
        except grpc.RpcError as failure:
            if method in ("KeepAlive", "FindMaster") and refusal_of(failure) is None:
                with self.one_channel:
                    if self.channels.get(address) is channel:
                        del self.channels[address]
                    self.servers = sorted(self.servers, key=address.__eq__)
                channel.close()
            raise

    def find_master(self):
        """Asks any replica, and skips those that do not answer. If the master answers itself, this
        address is used: the one that the cell knows may not work from here."""
        for address in self.servers:
            try:
                found = self.ask(address, "FindMaster", pb.FindMasterRequest(
                    cell=self.cell, wait_ms=500, cell_id=self.cell_id), CALL_S)
            except (grpc.RpcError, ValueError) as failure:  # as in call()
                error = refusal_of(failure) if isinstance(failure, grpc.RpcError) else None
                if error is not None and error.code in (pb.WRONG_CELL, pb.UNAUTHENTICATED):
                    raise Refused(error) from None
                continue
            if self.id == 0:
                self.expect_one_cell(address, found)
            if found.self or found.address:
                return address if found.self else found.address
        return None

    def expect_one_cell(self, teller, found):
        """Two cells may have the same name, and each would grant the same lock. The cell names its
        own servers, and this asks all others whether they belong to it."""
        for address in set(self.servers) - {teller, *found.servers}:
            try:
                self.ask(address, "FindMaster",
                         pb.FindMasterRequest(cell=self.cell, cell_id=found.cell_id), CALL_S)
            except grpc.RpcError as failure:  # a silent server proves nothing
                error = refusal_of(failure)
                if error is not None and error.code == pb.WRONG_CELL:
                    raise Refused(error) from None

    def call(self, method, request, patience_s=CALL_S, grace_s=GRACE_S):
        """Calls the master until it answers, and finds the new one if it changes. Calls that change
        something carry a number, so they take effect once even if they are sent again."""
        return self.timed_call(method, request, patience_s, grace_s)[0]

    def timed_call(self, method, request, patience_s, grace_s):
        """The same. Also returns when the answered request was sent, from where a lease counts."""
        end = now() + grace_s
        while not self.lost.is_set():
            # The thread that renews the lease may drop the connection at any moment.
            with self.one_search:
                master = self.master = self.master or self.find_master()
            pause_s = RETRY_S
            if master is not None:
                if self.epoch != 0:
                    request.header.epoch = self.epoch
                sent = now()
                try:
                    return self.ask(master, method, request, patience_s), sent
                except grpc.RpcError as failure:
                    error = refusal_of(failure)
                    if not may_repeat(failure, error):
                        if error is None:
                            raise
                        raise Refused(error) from None
                    if error is not None and error.code == pb.EPOCH_CHANGED:
                        self.epoch = error.epoch
                    elif error is None or error.code != pb.RESOURCE_EXHAUSTED:
                        self.master = None
                    else:
                        pause_s = max(pause_s, error.retry_after_ms / 1000)
                except ValueError:  # what gRPC says of a channel that another thread has closed
                    pass
            if now() > end:
                raise SessionLost(f"no master for {grace_s:.0f} s")
            time.sleep(pause_s)
        raise SessionLost("the session is over")

    # -- the lease -----------------------------------------------------------------------------

    @staticmethod
    def shortened(lease_s):
        return lease_s * (1 - DRIFT) / (1 + DRIFT)

    def alive(self):
        """Whether the lease still runs by this machine's clock, so that locks are surely held."""
        return not self.lost.is_set() and now() < self.lease_end

    def loss(self, handle: bytes) -> str | None:
        """Why the handle may not hold the lock that it acquired any more; None: it holds it."""
        held = self.held[handle]
        if self.is_taken(held):
            return self.taken[held.handle_number].message
        if self.alive():
            return None
        self.lapsed.add(held.revision)
        return "the session is over"

    def report(self, *locks):
        """Tells the cell's history if the lease of one of these locks ran out on this side."""
        lost = any(lock is not None and not self.is_taken(lock) and
                   (lock.revision in self.lapsed or not self.alive()) for lock in locks)
        return pb.HoldReport(lost=True) if lost else None

    def is_taken(self, held: pb.HeldLock) -> bool:
        event = self.taken.get(held.handle_number)
        return event is not None and event.grant == held.revision

    def renewal(self, immediate):
        """Returns the answer to a KeepAlive, and when that was sent. The master holds the call, so
        that it can tell of a lost lock at once. A silent master looks the same. So after a quarter
        of the lease an immediate call follows, which a master answers in time if it lives."""
        def request(**more):
            # The cell cannot tell of a lock that is lost between two KeepAlives, unless the second
            # one names it.
            held = [lock for lock in list(self.held.values()) if not self.is_taken(lock)]
            return pb.KeepAliveRequest(header=pb.Header(session_id=self.id, epoch=self.epoch),
                                       cell_id=self.cell_id, held=held, **more)

        master, sent = self.master, now()
        if master is not None and not immediate:
            try:
                stub = rpc.ChubbyStub(self.channel_to(master))
                return stub.KeepAlive(request(), timeout=self.lease_s / 4), sent
            except (grpc.RpcError, ValueError):  # the next call finds out what is wrong
                pass
        return self.timed_call("KeepAlive", request(immediate=True), CALL_S, self.lease_end - now())

    def keep_alive(self):
        """Renews the lease. When it ends by the local clock, all locks count as lost."""
        immediate = True
        while not self.closing.is_set():
            try:
                if not self.alive():
                    raise SessionLost
                reply, sent = self.renewal(immediate)
            except (Refused, SessionLost, grpc.RpcError):
                if not self.closing.is_set():
                    self.lost.set()
                return
            for event in reply.events:
                if event.kind == pb.EVENT_LOCK_LOST:
                    self.taken[event.handle_number] = event
            self.epoch = reply.epoch
            self.lease_end = sent + self.shortened((reply.held_ms + reply.left_ms) / 1000)
            # After a late reply, the master could hold the next call beyond the end of the lease.
            immediate = self.lease_end - now() < self.lease_s / 2

    # -- calls ---------------------------------------------------------------------------------

    def change(self, method, request):
        """A numbered call. One at a time, so that the number itself is the lowest unanswered."""
        with self.one_change:
            self.number += 1
            request.header.session_id = self.id
            request.header.number = self.number
            request.header.lowest_unanswered = self.number
            return self.call(method, request)

    def open(self, path, **how):
        request = pb.OpenRequest(path=path, handle_number=next(self.handles), **how)
        reply = self.change("Open", request)
        self.nodes[reply.handle] = reply.stat.instance, request.handle_number
        return reply.handle

    def acquire(self, handle, mode=pb.LOCK_EXCLUSIVE, **how):
        """Waits until the lock is held. The cell answers at once, with a grant or with a ticket for
        the queue. The place in the queue survives broken connections and changes of the master."""
        reply = self.change("Acquire", pb.AcquireRequest(handle=handle, mode=mode, **how))
        waiting = pb.WaitRequest(header=pb.Header(session_id=self.id), handle=handle,
                                 ticket=reply.ticket, wait_ms=WAIT_MS)
        while not reply.HasField("grant"):
            try:
                reply = self.call("Wait", waiting, patience_s=WAIT_MS / 1000 + CALL_S)
            except Refused as e:
                if e.code != pb.DEADLINE_EXCEEDED:
                    raise
        instance, number = self.nodes[handle]
        self.held[handle] = pb.HeldLock(instance=instance, handle_number=number,
                                        revision=reply.grant.revision)
        return reply.grant

    def release(self, handle):
        report = self.report(self.held.pop(handle, None))
        self.change("Release", pb.ReleaseRequest(handle=handle, report=report))

    def close_handle(self, handle):
        """Gives back the handle's lock, or its place in the queue, whichever it has by now."""
        report = self.report(self.held.pop(handle, None))
        try:
            self.call("CloseHandle", pb.CloseRequest(
                header=pb.Header(session_id=self.id), report=report, handle=handle))
        except Refused as e:
            if e.code != pb.HANDLE_CLOSED:  # the answer to the first attempt was lost
                raise

    def close(self):
        """Ends the session: its locks are free at once, or when its lease ends if there is no
        master to be told."""
        self.closing.set()
        try:
            if not self.lost.is_set():
                self.call("EndSession", pb.EndSessionRequest(
                    header=pb.Header(session_id=self.id), report=self.report(*self.held.values())),
                    grace_s=self.lease_end - now())
        finally:
            with self.one_channel:
                self.lost.set()
                for channel in self.channels.values():
                    channel.close()  # and with it a KeepAlive that is held
            self.keeper.join()


# -- signals -----------------------------------------------------------------------------------

SI_KERNEL = 128     # in siginfo: the terminal sent the signal, to the command as well


class Signals:
    """Signals that ask this program to end. The main thread takes them one after the other, because
    a signal handler would not learn who sent them. Make it before any thread is started."""

    def __init__(self):
        # One that is ignored, as nohup does with SIGHUP, stays ignored, here and by the command.
        self.ending = {s for s in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT)
                       if signal.getsignal(s) != signal.SIG_IGN}
        self.mask = signal.pthread_sigmask(signal.SIG_BLOCK, {*self.ending, signal.SIGCHLD})

    def next(self, patience_s):
        """Waits for a signal that asks to end, and returns its siginfo. None: the time is over, or
        the command or the wait for the lock has ended."""
        taken = signal.sigtimedwait({*self.ending, signal.SIGCHLD}, patience_s)
        return taken if taken is not None and taken.si_signo != signal.SIGCHLD else None

    def die_of(self, number):
        """Ends this program by the signal that ended the command. So a shell ends the whole script
        at Ctrl-C, and systemd can tell a stop from a failure."""
        signal.signal(number, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {number})
        os.kill(os.getpid(), number)


# -- the lock and the command ------------------------------------------------------------------

STOP_WITHIN_S = 5.0
LOOK_EVERY_S = 0.1


def say(text):
    print(f"chubby_lock.py: {text}", file=sys.stderr)


class Wanted(threading.Thread):
    """Makes a session and takes the lock, while the main thread waits for signals."""

    def __init__(self, servers, path, mode):
        super().__init__(daemon=True)
        self.servers, self.path, self.mode = servers, path, mode
        self.session = self.handle = self.grant = None
        self.over = False

    def run(self):
        try:
            self.session = Session(self.servers)
            self.handle = self.session.open(self.path, create=pb.OpenRequest.CREATE_MAY, write=True)
            self.grant = self.session.acquire(self.handle, self.mode)
        except (Refused, SessionLost, OSError) as e:  # the last: of the files for TLS
            if self.session is None or not self.session.closing.is_set():
                say(f"{self.path}: {e}")
        finally:
            self.over = True
            os.kill(os.getpid(), signal.SIGCHLD)  # wakes the main thread


PR_SET_CHILD_SUBREAPER = 36  # of linux/prctl.h


def processes() -> dict[int, tuple[str, int, int]]:
    """State, parent and start of each process, by its number."""
    found = {}
    for name in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{name}/stat", encoding="utf-8", errors="replace") as f:
                # "PID (NAME) STATE PARENT …": a name may hold anything, parentheses too.
                words = f.read().rpartition(")")[2].split()
        except OSError:  # it has just ended
            continue
        found[int(name)] = words[0], int(words[1]), int(words[19])
    return found


class Job:
    """The command and everything that it started, even processes that left its process group or
    lost their parent: such orphans become children of this process."""

    def __init__(self, command: list[str], environment: dict[str, str], mask: set) -> None:
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
        # Python ignores two signals. The command must not inherit that.
        self.pid = os.posix_spawnp(command[0], command, environment, setsigmask=mask,
                                   setsigdef=[signal.SIGPIPE, signal.SIGXFSZ])
        self.started = processes().get(self.pid, ("", 0, 0))[2]
        self.status: int | None = None  # as os.waitpid() has it, once the command has ended
        self.kill_at = math.inf
        self.refused: set[int] = set()

    def reap(self) -> None:
        """Collects children that have ended."""
        try:
            while (ended := os.waitpid(-1, os.WNOHANG))[0] != 0:
                if ended[0] == self.pid:
                    self.status = ended[1]
        except ChildProcessError:
            pass

    def running(self) -> list[int]:
        """The ids of all running processes, parents first. If a shell's command ended before the
        shell, the shell would go on with its next command."""
        table, me = processes(), os.getpid()
        found = [me]
        for parent in found:  # which grows meanwhile
            found += [pid for pid, (_, its_parent, started) in table.items()
                      if its_parent == parent and pid not in found
                      # Older children are those of the program that became this one.
                      and (parent != me or started >= self.started)]
        return ([self.pid] if self.status is None else []) + [
            pid for pid in found[1:] if pid != self.pid and table[pid][0] not in "ZX"]

    def send(self, pid: int, number: int) -> None:
        """Signals a process, which may be another user's: `sudo job`."""
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            pass
        except PermissionError:
            if pid not in self.refused:
                say(f"cannot send {signal.Signals(number).name} to process {pid}: it runs as "
                    "another user")
            self.refused.add(pid)

    def stop(self) -> bool:
        """Asks all processes to end, and kills them after a while. Call it until it returns True:
        then none is left."""
        left = self.running() or self.running()  # a process may start one and end in between
        if left and self.kill_at == math.inf:
            self.kill_at = now() + STOP_WITHIN_S
            for number in signal.SIGTERM, signal.SIGCONT:  # a stopped process must continue to end
                for pid in left:
                    self.send(pid, number)
        elif now() > self.kill_at:
            for pid in left:
                self.send(pid, signal.SIGKILL)
        return not left


def environment_under(wanted: Wanted) -> dict[str, str]:
    """Returns the variables that `chubby lock` would give the command."""
    sequencer = wanted.grant.sequencer.decode()
    name = wanted.path.split("/")
    name[2] = sequencer.split("/")[2]  # the real name of the cell, in place of "local"
    # `chubby fence` must know of the locks around this one, or it may take the wrong token.
    outer = [os.environ.get(x, "") for x in ("CHUBBY_SEQUENCER", "CHUBBY_OUTER_SEQUENCERS")]
    return dict(os.environ, CHUBBY_LOCK_PATH=wanted.path, CHUBBY_SEQUENCER=sequencer,
                CHUBBY_OUTER_SEQUENCERS="\n".join(filter(None, outer)),
                CHUBBY_FENCE_NAME="/".join(name),
                CHUBBY_FENCING_TOKEN=str(wanted.grant.fencing_token))


def run_under(wanted: Wanted, command: list[str], signals: Signals) -> tuple[int | None, bool]:
    """Runs the command, and stops it if the lock may be lost. Returns when no process that it
    started is left: its status, and whether it had the lock to its end."""
    job = Job(command, environment_under(wanted), signals.mask)
    held = True
    while True:
        taken = signals.next(LOOK_EVERY_S)
        job.reap()
        if taken is not None and taken.si_code != SI_KERNEL and job.status is None:
            job.send(job.pid, taken.si_signo)
        if held and (why := wanted.session.loss(wanted.handle)) is not None:
            held = False
            say(f"the lock is lost ({why}); the command is stopped" if job.status is None else
                f"the lock was lost before the command ended ({why})")
        if (job.status is not None or not held) and job.stop():
            return job.status, held


def under_lock(wanted, command, signals):
    """Waits for the lock and runs the command; the exit status, negative for a signal."""
    wanted.start()
    while not wanted.over:
        taken = signals.next(LOOK_EVERY_S)
        if taken is not None:
            return -taken.si_signo
    if wanted.grant is None:
        return 1
    say(f"sequencer {wanted.grant.sequencer.decode()}, token {wanted.grant.fencing_token}")
    try:
        status, held = run_under(wanted, command, signals)
    except OSError as e:
        # The status that shells use. The lock is released all the same.
        say(f"cannot run {command[0]}: {e.strerror}")
        return 127 if isinstance(e, FileNotFoundError) else 126
    return os.waitstatus_to_exitcode(status) if held else 76


def main():
    parser = argparse.ArgumentParser(description="Runs a command under a lock.")
    parser.add_argument("--servers",
                        default=os.environ.get("CHUBBY_SERVERS", "127.0.0.1:7401"))
    parser.add_argument("--shared", action="store_true")
    parser.add_argument("path")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    command = options.command[1:] if options.command[:1] == ["--"] else options.command
    if not command:
        parser.error("say which command to run under the lock")
    signals = Signals()
    wanted = Wanted(re.split(r"[\s,]+", options.servers.strip(" \t\n,")), options.path,
                    pb.LOCK_SHARED if options.shared else pb.LOCK_EXCLUSIVE)
    status = under_lock(wanted, command, signals)
    if wanted.session is not None:
        try:
            wanted.session.close()
        except (Refused, SessionLost) as e:
            say(f"{options.path}: the lock is free when its lease ends: {e}")
    if -status in signals.ending:
        signals.die_of(-status)
    return status if status >= 0 else 128 - status


if __name__ == "__main__":
    sys.exit(main())
