"""The driver of the Python package: see ../driver.md."""
import contextlib
import ctypes
import os
import signal
import sys
import threading

import chubby

locks, holds, writers, enders, claims = {}, {}, {}, {}, {}
saying = threading.RLock()  # A pipe may split a long line.


def say(*words):
    with saying:
        os.write(1, (" ".join(" ".join(map(str, words)).split()) + "\n").encode())


def take(name, blocking=True):
    while True:
        try:
            if locks[name].acquire(blocking):
                break
            say(name, "busy")
            return
        except chubby.SessionExpired:
            continue
        except chubby.ChubbyError as error:
            say(name, "failed", error)
            return
    holds[name] = locks[name].hold
    say(name, "granted", holds[name].token)


def unlock(name):
    with contextlib.suppress(chubby.ChubbyError):
        holds.pop(name).release()
    say(name, "released")


def try_once(name, path, ms, form=""):
    lock = locks[name] = client.lock(path, lock_delay=0, ephemeral=form == "ephemeral")
    try:
        if lock.acquire(timeout=int(ms) / 1000) if int(ms) else lock.acquire(blocking=False):
            say(name, "granted", lock.token)
        else:
            say(name, "busy")
    except chubby.ChubbyError as error:
        say(name, "failed", error)


def write(name, path, text):
    try:
        client.set(path, text.encode())
        say(name, "written")
    except (chubby.ChubbyError, KeyboardInterrupt) as error:
        say(name, "failed", repr(error))


def obtain_claim(command, path, claim_id, ttl_ms, number, *options):
    ttl, number = int(ttl_ms) / 1000, int(number)
    if command == "extend":
        claim = client.extend(path, claim_id, ttl, token=number or None)
    else:
        claim = client.claim(path, ttl, id=None if claim_id == "-" else claim_id, owner="driver",
                             timeout=None if number < 0 else number / 1000,
                             shared="shared" in options, ephemeral="ephemeral" in options)
    details = [claim.id, int(claim.remaining * 1000), str(claim.already_held).lower(),
               claim.fence_name, claim.sequencer]
    if "details" not in options:
        return [claim.token]
    claims["latest"] = claim
    return [claim.token, *details]


def obey_claim(command, name, *rest):
    try:
        if command == "release":
            say(name, "released", str(client.release(*rest)).lower())
        else:
            say(name, "granted", *obtain_claim(command, *rest))
    except chubby.LockTimeout:
        say(name, "busy")
    except chubby.LockLost:
        say(name, "lost")
    except (chubby.ChubbyError, ValueError, KeyboardInterrupt) as error:
        say(name, "failed", repr(error))


def register(name, path, member, value):
    def withdraw():
        registration.close()
        say(name, "released")

    try:
        registration = client.register(path, value, name=member.lstrip("-"))
        enders[name] = withdraw
        say(name, "written")
    except chubby.ChubbyError as error:
        say(name, "failed", error)


def watch_members(name, path):
    try:
        client.members_watch(path)(
            lambda members: say(name, "members", *map("=".join, members.items())))
    except chubby.ChubbyError as error:
        say(name, "failed", error)


def key_name(word):
    key = bytes.fromhex(word[1:])
    with contextlib.suppress(UnicodeDecodeError):
        key = key.decode()
    return chubby.key_name(key)


def interrupt(thread):
    """Does to a thread what Ctrl-C does to the main thread."""
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread.ident),
                                               ctypes.py_object(KeyboardInterrupt))


def serve(recipe, path, checkpoint):
    def work(hold):
        try:
            say("work granted", hold.token)
            while hold.wait(60):
                pass
        finally:
            say("work stopping")
            write("work", checkpoint, input())

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    if recipe == "shards":
        client.shards(path, 1, lock_delay=0).run(work)
    else:
        for term in client.lead(path, "driver", lock_delay=0):
            work(term)


with chubby.Client(lease=int(os.environ["LEASE_MS"]) / 1000, connect_timeout=45) as client:
    say("- ready")
    if sys.argv[1:]:
        serve(*sys.argv[1:])
    for line in sys.stdin:
        command, name, *rest = line.split()
        if command == "lock":
            locks[name] = client.lock(rest[0], lock_delay=0, ephemeral="ephemeral" in rest[1:],
                                      on_lost=lambda _, name=name: say(name, "lost"))
            threading.Thread(target=take, args=[name], daemon=True).start()
        elif command == "slot":
            locks[name] = client.semaphore(rest[0], int(rest[1]), identifier=name, lock_delay=0)
            threading.Thread(target=take, args=[name, "try" not in rest[2:]], daemon=True).start()
        elif command == "key":
            os.write(1, f"{name} name {key_name(rest[0])}\n".encode())
        elif command in ("register", "members"):
            threading.Thread(target=register if command == "register" else watch_members,
                             args=[name, *rest], daemon=True).start()
        elif command == "cancel" and name in enders:
            enders[name]()
        elif command == "try":
            threading.Thread(target=try_once, args=[name, *rest], daemon=True).start()
        elif command == "write":
            writers[name] = threading.Thread(target=write, args=[name, *rest], daemon=True)
            writers[name].start()
        elif command in ("claim", "extend", "release"):
            writers[name] = threading.Thread(target=obey_claim, args=line.split(), daemon=True)
            writers[name].start()
        elif command == "cancel" and name in writers:
            interrupt(writers[name])
        elif command == "cancel":
            locks[name].cancel()
        elif command == "left":
            say(name, "left", int(claims["latest"].remaining * 1000))
        elif command == "held":
            say(name, "held", str(holds[name].is_held).lower())
        elif command == "unlock":
            threading.Thread(target=unlock, args=[name], daemon=True).start()
