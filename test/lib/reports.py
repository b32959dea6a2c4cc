"""What sanitizers say of the programs that a test starts.

A daemon of which a sanitizer complains is started again by its supervisor, or goes on; a leak is
told when a program has ended and its test looks elsewhere. So all of them write their reports into
one directory, and a test that leaves one there has failed. Without sanitizers nothing is written.
"""
import atexit
import functools
import os
import re
import shutil
import tempfile

OPTIONS = ("ASAN_OPTIONS", "LSAN_OPTIONS", "TSAN_OPTIONS", "UBSAN_OPTIONS")
SHOWN = 3           # reports
SHOWN_LINES = 60    # of each
# LeakSanitizer writes these if the process is killed during its leak check. They are no findings.
INTERRUPTED = re.compile(r"==\d+==(Unable to get registers from thread \d+|Running thread \d+ was "
                         r"not suspended\. False leaks are possible)\.\n")


@functools.lru_cache(maxsize=None)
def collect():
    """Returns the directory for the reports of everything that this process starts from now on."""
    directory = tempfile.mkdtemp(prefix="chubby-reports-")
    atexit.register(shutil.rmtree, directory, ignore_errors=True)
    for name in OPTIONS:
        before = os.environ.get(name)
        os.environ[name] = (before + ":" if before else "") + \
            f"log_path={os.path.join(directory, 'report')}"
    return directory


def take():
    """The reports since the last time, as text; each is told once."""
    texts = []
    for name in sorted(os.listdir(collect())):
        path = os.path.join(collect(), name)
        with open(path, errors="replace") as f:
            lines = f.readlines()
        os.unlink(path)
        if lines and all(map(INTERRUPTED.fullmatch, lines)):
            continue
        cut = [] if len(lines) <= SHOWN_LINES else [f"… {len(lines)} lines\n"]
        texts.append("".join([f"-- {name}\n"] + lines[:SHOWN_LINES] + cut))
    more = [] if len(texts) <= SHOWN else [f"… {len(texts)} reports\n"]
    return "".join(texts[:SHOWN] + more)
