"""The application of servers_test.py: a fenced counter for WSGI servers and for Celery.

It uses the cell while it is loaded, so its client is connected before the server forks.
"""
import os
import time

import chubby

ROOM, TOP = os.environ["ROOM"], os.environ["TOP"]
client, settings = chubby.Client(), {}
lock, count = client.lock(TOP + "/lock"), chubby.FencedFile(ROOM + "/count")
client.data_watch(TOP + "/setting", after_fork=True)(lambda data, _: settings.update(value=data))


def add():
    with lock as hold:
        number = int(count.read(hold)) + 1
        time.sleep(0.001)  # Another thread or greenlet runs.
        count.write(hold, b"%d" % number)
    return str(number)


def answer(what):
    return add() if what == "add" else settings["value"].decode()


def application(environment, respond):
    body = answer(environment["PATH_INFO"][1:])
    respond("200 OK", [])
    return [body.encode()]


if "BROKER" in os.environ:
    import celery

    app = celery.Celery("served", broker=os.environ["BROKER"], backend=os.environ["BROKER"])
    app.task(name="answer")(answer)
