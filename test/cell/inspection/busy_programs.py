"""The Python applications of busy_cell_test.py. usage: busy_programs.py PROGRAM [ARGUMENT...]

A program prints a line whenever it has done a piece of work.
"""
import random
import sys
import threading
import time

import chubby

client = chubby.Client()


def in_threads(work, arguments):
    for argument in arguments:
        threading.Thread(target=work, args=(argument,)).start()


def done():
    sys.stdout.write("done\n")
    sys.stdout.flush()


def lead(path):
    for term in client.lead(path):
        done()
        while term.held:
            term.wait(1)


def roles(own, other):
    """Leads one election, and joins the other when a line arrives."""
    in_threads(lead, [own])
    sys.stdin.readline()
    in_threads(lead, [other])


def services(directory, count):
    in_threads(lead, [f"{directory}/service-{i}" for i in range(int(count))])


def server(directory):
    def serve(_):
        while True:
            with client.lock(f"{directory}/{random.randrange(12)}", ephemeral=True):
                time.sleep(0.3)
            done()
    in_threads(serve, range(8))


def pool(path):
    def work(_):
        while True:
            with client.semaphore(path, 2):
                time.sleep(0.3)
            done()
    in_threads(work, range(4))


def hot_key(path):
    def hang(_):
        with client.lock(path, ephemeral=True):
            time.sleep(1000)
    in_threads(hang, range(12))


def crossed(first, second):
    both_hold = threading.Barrier(2)

    def take(paths):
        with client.lock(paths[0]):
            both_hold.wait()
            with client.lock(paths[1]):
                done()
    in_threads(take, [(first, second), (second, first)])


def poll(path, count):
    def work(_):
        for _ in range(int(count) // 4):
            with client.lock(path):
                pass
    in_threads(work, range(4))


globals()[sys.argv[1]](*sys.argv[2:])
for thread in threading.enumerate():
    if thread is not threading.current_thread() and not thread.daemon:
        thread.join()
