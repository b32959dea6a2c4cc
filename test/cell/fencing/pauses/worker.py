"""The Python worker of fence_pauses_test.py, which describes the protocol.

With --no-fence it only checks its lock before each update, as the test's control.
"""
import contextlib
import sys
from os import environ

import chubby
import psycopg2


def transaction(db, hold):
    if "--no-fence" not in sys.argv:
        return chubby.fenced_transaction(db, hold, idle_timeout=int(environ["IDLE_MS"]) / 1000)
    if not hold.is_held:
        raise psycopg2.Error("the lock is no longer held")
    db.autocommit = True  # Otherwise, a paused holder could keep the counter's row locked.
    return db.cursor()


def increment(db, hold):
    with transaction(db, hold) as cursor:
        cursor.execute(environ["QUERY"])
        value = cursor.fetchone()[0] + 1
        if environ["COPY_FILE"]:
            with open(environ["COPY_FILE"], "rb") as f:
                cursor.copy_expert("COPY bulk FROM STDIN", f)
        cursor.execute("CALL store(%s, %s, %s)", (environ["COUNTER"], value, environ["PGAPPNAME"]))
    return value


def main():
    sys.stdout.reconfigure(line_buffering=True)
    with chubby.Client(lease=int(environ["LEASE_MS"]) / 1000) as client, \
            client.lock(environ["LOCK"], lock_delay=0) as hold:
        print("held")
        for line in sys.stdin:
            try:
                with contextlib.closing(psycopg2.connect("")) as db:
                    for _ in range(int(line)):
                        print("committed", increment(db, hold))
                print("done")
            except (chubby.StaleToken, chubby.LockLost, chubby.CommitUnknown, psycopg2.Error) as e:
                print(repr(e), file=sys.stderr)
                print("failed")


if __name__ == "__main__":
    main()
