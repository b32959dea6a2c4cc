"""Fenced files and the recipe for directories, with the Linux NFS server and two clients.

They run in User Mode Linux, which the first run downloads into the build directory.
"""
import os
import platform
import subprocess
import sys
import tempfile

import page
from lib import cases
from lib import cell as cells
from lib.cases import case

HERE = os.path.dirname(os.path.abspath(__file__))


def play(*words):
    cases.needs("apt-get", "ip")
    if platform.machine() != "x86_64":
        raise cases.Skipped("User Mode Linux needs x86-64")
    r = subprocess.run([f"{HERE}/guest", f"{cells.BUILD}/test/cell/nfs-guest", "env",
                        f"PYTHONPATH={cells.TOP}/test", f"CHUBBY_BUILD={cells.BUILD}",
                        f"CHUBBY_TEST_SEED={cases.seed()}", sys.executable, "-B",
                        f"{HERE}/nfs_scenes.py", *words], stdout=subprocess.PIPE,
                       stderr=subprocess.STDOUT, text=True, timeout=600, check=False)
    if r.returncode == 77:
        raise cases.Missing(f"the guest's packages cannot be downloaded: {r.stdout[-300:]}")
    cases.assert_timely("lib.cases.Late" not in r.stdout, r.stdout)
    assert r.returncode == 0, r.stdout
    print(r.stdout, end="")


@case
def fresh_reads():
    """a holder reads what its predecessor wrote, although the file was missing or is open"""
    play("fresh_reads")


@case
def warnings():
    """on an unsafe mount, the tool and Python warn once and go on, and the library is silent"""
    play("warnings")


@case
def temporary_files():
    """a successor removes only the temporary files of its own lock's smaller tokens, if it may"""
    play("temporary_files")


@case
def cut_off():
    """the rename of a writer that was cut off never follows its successor's read"""
    for kind in "3-uncached", "4":
        play("cut_off", kind)


@case
def contending():
    """no update is lost with pauses, revocations and open readers, on the manual's mounts"""
    for kind in "3-uncached", "4":
        play("contending", kind)


@case
def directory():
    """the manual's recipe loses no update under all of these together, on default mounts"""
    with tempfile.TemporaryDirectory() as room:
        program = page.compiled("directory", room)
        for kind in "3", "4":
            play("directory", kind, program)
