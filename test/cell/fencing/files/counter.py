"""Does the same as counter.c, with FencedFile."""
import contextlib
import os
import sys

import chubby

LOCK = "/ls/local/counter"


def increment(file, hold):
    try:
        said = str(int(file.read(hold)) + 1)
        file.write(hold, said.encode())
    except chubby.LockLost:
        said = "stale"
    except FileNotFoundError:
        said = "missing"
    except OSError as error:
        said = str(error)
    os.write(1, said.encode() + b"\n")
    return said.isdigit()


def main(verb, path, word, text=None):
    file = chubby.FencedFile(path, timeout=60, lock=LOCK)
    if verb == "count":
        with chubby.Client() as client:
            while not os.path.exists(word):
                with contextlib.suppress(chubby.ChubbyError), \
                        client.lock(LOCK, lock_delay=0, timeout=5) as hold:
                    all(increment(file, hold) for _ in range(5))
        return 0
    try:
        for _ in range(2 if verb == "read" else 0):  # The second call must not warn again.
            contents = file.read(int(word))
        if verb == "read":
            os.write(1, contents)
        else:
            file.write(int(word), text.encode())
    except chubby.StaleToken as error:
        print(error, file=sys.stderr)
        return 3
    except FileNotFoundError:
        return 2
    return 0


sys.exit(main(*sys.argv[1:]))
