"""The manylinux wheel takes a TLS lock whichever libraries its host has loaded, and the host's own
OpenSSL and nghttp2 keep working.

  --wheel FILE      test this file instead of building it
  --preload FILE    also test beside this allocator
"""
import contextlib
import ctypes.util
import itertools
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

from lib import cases
from lib import cell as cells
from lib.cases import case

WHEEL, PRELOAD = cases.option("wheel", ""), cases.option("preload", "")
CRYPTO, SSL, HTTP2 = "libcrypto.so.3", "libssl.so.3", "libnghttp2.so.14"
# Each argument is a step: a library to load for all modules, a module to import, or a lock.
PROGRAM = """
import ctypes, os, sys

def lock():
    import chubby
    with chubby.Client() as client, client.lock("/ls/local/job", timeout=60) as hold:
        assert hold.token > 0

for step in sys.argv[1:]:
    if step == "lock":
        lock()
    elif ".so" in step:
        ctypes.CDLL(step, ctypes.RTLD_GLOBAL)
    else:
        __import__(step)

import socket, ssl
context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
context.set_alpn_protocols(["h2"])
with context.wrap_socket(socket.create_connection(os.environ["CHUBBY_SERVERS"].split(":"))) as tls:
    print(ssl.OPENSSL_VERSION, tls.version())
version = ctypes.CDLL("libnghttp2.so.14").nghttp2_version
version.restype = ctypes.POINTER(ctypes.c_int)
print(version(0)[1])
if "lock" in sys.argv:
    lock()
"""


def run(*words, env=None):
    r = subprocess.run(words, env=env, capture_output=True, text=True, timeout=900, check=False)
    assert r.returncode == 0 and not r.stderr, f"status {r.returncode} of {words}\n{r.stderr}"
    return r.stdout


@cases.share
@contextlib.contextmanager
def installed():
    global ROOM, ENV, WITHOUT_CHUBBY
    cases.needs("micromamba", "patchelf")
    with tempfile.TemporaryDirectory(prefix="chubby-wheel-") as room:
        ROOM = Path(room)
        wheel = WHEEL or run(f"{cells.TOP}/deploy/wheel", "--out", room).strip()
        with zipfile.ZipFile(wheel) as archive:
            archive.extractall(room)
        (ROOM / "host.py").write_text(PROGRAM)
        with cells.Cell(1, tls=True) as c:
            ENV = dict(c.env, CHUBBY_LIBRARY="", LD_LIBRARY_PATH="", PYTHONPATH="")
            WITHOUT_CHUBBY = run(sys.executable, ROOM / "host.py", env=ENV)
            yield


def check(*steps, python=sys.executable, **variables):
    said = run(python, ROOM / "host.py", *steps, "lock", env={**ENV, **variables})
    assert said == WITHOUT_CHUBBY, (steps, said, WITHOUT_CHUBBY)


@case
def loaded_libraries():
    """the host loads its libraries before the import, after it, or after the first lock"""
    for before, libraries in itertools.product(
            ([], ["chubby"], ["lock"]), ([CRYPTO], [CRYPTO, SSL], [HTTP2], ["ssl"], ["hashlib"])):
        check(*before, *libraries)


@case
def loaded_for_all_modules():
    """the host's libraries do not bind to the wheel's if the host loads libchubby globally"""
    check(ROOM / "chubby/libchubby.so.0", "lock", SSL, HTTP2)


@case
def linked_host():
    """the host program is linked with the libraries"""
    python = ROOM / "python"
    for library in CRYPTO, SSL, HTTP2:
        run("patchelf", "--add-needed", library, "--output", python, sys.executable)
        python.chmod(0o755)
        # The copy no longer finds the libraries that were installed with this Python.
        check(python=python, PYTHONHOME=sys.base_prefix, LD_LIBRARY_PATH=f"{sys.base_prefix}/lib")


@case
def allocators():
    """the host has preloaded another allocator"""
    found = [ctypes.util.find_library(name) for name in ("asan", "jemalloc", "tcmalloc_minimal")]
    assert found[0], "gcc's libasan is not installed"
    for allocator in filter(None, [*found, PRELOAD]):
        for libraries in [], [CRYPTO], [CRYPTO, SSL, HTTP2]:
            check(*libraries, LD_PRELOAD=allocator, ASAN_OPTIONS="detect_leaks=0")


@case
def symbols():
    """the wheel exports only chubby's symbols, and imports only those of glibc"""
    library, = ROOM.rglob("*.so*")
    for line in run("nm", "-D", library).splitlines():
        kind, name = line.split()[-2:]
        assert kind == "w" or "@GLIBC_" in name or "chubby" in name.lower(), line


@case
def notices():
    """the wheel records the libraries that it contains"""
    file, = ROOM.glob("*.dist-info/THIRD-PARTY-NOTICES")
    for name in "openssl", "libnghttp2":
        assert f"\n==== {name} " in file.read_text("utf-8"), name
