"""Builds with other compilers, with musl, and for 32-bit ARM, in which warnings are errors."""
import glob
import os
import shutil
import subprocess
import tempfile

from lib import cases
from lib import cell as cells
from lib.cases import case, long_case
from lib.cell import TOP
from roots import run

QUICK = ["-Doptimization=0", "-Ddebug=false", "-Dwerror=true"]


def build(room, *options, **env):
    """The compiler for C++ is one that fails, unless the caller names another."""
    env = {**os.environ, "CXX": "false", **env}
    run("meson", "setup", *QUICK, *options, f"{room}/build", TOP, env=env)
    r = subprocess.run(["ninja", "-k0", "-C", f"{room}/build"], env=env, capture_output=True,
                       text=True, check=False)
    assert r.returncode == 0, "\n".join(
        line[:300] for line in r.stdout.splitlines() if not line.startswith("["))[-6000:]
    return f"{room}/build/cli/chubby"


def works(*tool):
    """The tool runs a command under a lock over TLS, by name, and waits with a limit."""
    with cells.Cell(1, tls=True) as c:
        env = dict(c.env, CHUBBY_SERVERS=c.servers.replace("127.0.0.1", "localhost"))
        assert run(*tool, "lock", "/ls/local/a", "--", "echo", "alone", env=env) == "alone\n"
        run(*tool, "lock", "/ls/local/a", "--", "sh", "-c", "exit 3", env=env, status=3)
        assert "/ls/local/a" in run(*tool, "history", "/ls/local/a", "--json", env=env)
        c.hold_lock("/ls/local/a")
        r = cells.briefly(lambda t: subprocess.run(
            [*tool, "lock", "--timeout", t, "/ls/local/a", "true"], env=env, check=False))
        assert r.returncode == 75, r


@cases.nightly_case
def clang():
    """clang builds the tool alone, with all of the library's code, and without C++"""
    cases.needs("clang-22")
    with tempfile.TemporaryDirectory() as room:
        works(build(room, "-Dparts=tool", CC="clang-22"))
        assert not os.path.exists(f"{room}/build/daemon")


@long_case
def clang_all():
    """clang builds the whole tree"""
    cases.needs("clang-22", "clang++-22")
    with tempfile.TemporaryDirectory() as room:
        build(room, CC="clang-22", CXX="clang++-22")


def musl_options(room):
    """Lets musl-gcc find the headers and archives of the libraries, and none of glibc."""
    triplet = run("cc", "-print-multiarch").strip()
    for folder in "include", "own", "lib":
        os.mkdir(f"{room}/{folder}")
    for pattern in ("nghttp2 openssl jansson*.h xxh*.h uthash.h utlist.h pb*.h nanopb/* "
                    f"linux asm-generic {triplet}/asm").split():
        for path in glob.glob(f"/usr/include/{pattern}"):
            os.symlink(path, f"{room}/include/{os.path.basename(path)}")
    os.symlink(f"/usr/include/{triplet}/openssl", f"{room}/own/openssl")
    shutil.copy(f"/usr/lib/{triplet}/libprotobuf-nanopb.a", f"{room}/lib")
    run("musl-gcc", "-xc", "-c", "-o", f"{room}/shim.o", f"{os.path.dirname(__file__)}/musl_shim.h")
    # OpenSSL calls these only for asynchronous engines and for syslog.
    unused = [f"-Wl,--defsym={name}=0" for name in
              ("getcontext", "makecontext", "setcontext", "__syslog_chk")]
    return [f"-Dc_args=-isystem {room}/include -isystem {room}/own",
            f"-Dc_link_args=-L{room}/lib {room}/shim.o {' '.join(unused)}"]


@case
def musl():
    """the tool, with all of the library's code, builds and works with musl"""
    cases.needs("musl-gcc")
    with tempfile.TemporaryDirectory() as room:
        works(build(room, "-Dparts=tool", "-Dstatic=true", "-Db_pie=false", *musl_options(room),
                    CC="musl-gcc", REALGCC="cc"))


@long_case
def arm_32():
    """the tool works on 32-bit ARM, under qemu"""
    cases.needs("clang-22", "arm-linux-gnueabihf-gcc", "qemu-arm-static")
    with tempfile.TemporaryDirectory() as room:
        run("bash", "-ec", '. "$0/toolchain.sh"; . "$0/cross.sh"; cross_prepare armhf "$1"',
            f"{TOP}/deploy", room)
        works("qemu-arm-static", build(room, "-Dparts=tool", "-Dstatic=true", "-Db_pie=false",
                                       "--cross-file", f"{room}/cross.ini"))
