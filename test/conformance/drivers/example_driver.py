"""The driver of the class Session in docs/examples/chubby_lock.py: see ../driver.md."""
import contextlib
import os
import sys
import threading

from chubby_lock import LOOK_EVERY_S, Refused, Session, SessionLost, pb

attempts, sessions = {}, []
connecting = threading.Lock()


def say(*words):
    os.write(1, (" ".join(" ".join(map(str, words)).split()) + "\n").encode())


def session_now():
    with connecting:
        if not sessions or sessions[-1].lost.is_set():
            sessions.append(Session(os.environ["CHUBBY_SERVERS"].split(","),
                                    lease_ms=int(os.environ["LEASE_MS"])))
        return sessions[-1]


class Attempt:
    def __init__(self, name, path):
        self.name, self.path = name, path
        self.session = self.handle = None
        self.over, self.looking = threading.Event(), threading.Lock()

    def take(self):
        while not self.over.is_set():
            try:
                self.session = session_now()
                self.handle = self.session.open(self.path, create=pb.OpenRequest.CREATE_MAY,
                                                write=True)
                return self.session.acquire(self.handle, lock_delay_ms=0)
            except SessionLost:
                continue
            except Refused as refusal:
                if refusal.code != pb.SESSION_EXPIRED:
                    raise
                self.session.lost.set()
        return None

    def run(self):
        try:
            grant = self.take()
        except Refused as refusal:
            if not self.over.is_set():
                say(self.name, "failed", refusal)
            return
        if self.over.is_set():
            return
        say(self.name, "granted", grant.fencing_token)
        while not self.over.wait(LOOK_EVERY_S):  # as the example watches over its command
            with self.looking:
                if not self.over.is_set() and self.session.loss(self.handle):
                    say(self.name, "lost")
                    return

    def give_back(self, *then):
        with self.looking:
            self.over.set()
        with contextlib.suppress(Refused, SessionLost):
            self.session.close_handle(self.handle)
        if then:
            say(self.name, *then)


def start(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


say("- ready")
for line in sys.stdin:
    command, name, *rest = line.split()
    if command == "lock":
        attempts[name] = Attempt(name, rest[0])
        start(attempts[name].run)
    elif command == "cancel":
        start(attempts[name].give_back)
        say(name, "failed cancelled")
    elif command == "held":
        say(name, "held", str(not attempts[name].session.loss(attempts[name].handle)).lower())
    elif command == "unlock":
        start(attempts[name].give_back, "released")
for attempt in attempts.values():
    attempt.over.set()
for session in sessions:
    with contextlib.suppress(Refused, SessionLost):
        session.close()
