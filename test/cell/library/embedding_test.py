"""The library as a guest of other programs: it bears what they do, and lets them end."""
import concurrent.futures
import contextlib
import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
import time

from lib import cases
from lib import cell as cells
from lib.cases import case

GUEST = os.path.join(cells.BUILD, "test", "cell", "guest")
CANNOT_TELL = 77  # this machine, or this user


def guest(c, *arguments, status=0, seconds=40):
    r = subprocess.run([GUEST, *arguments], env=c.env, capture_output=True, text=True,
                       timeout=seconds)
    if r.returncode == CANNOT_TELL and status == 0:
        raise cases.Skipped(f"this machine does not allow `guest {' '.join(arguments)}`")
    assert r.returncode == status, f"{arguments}: {r.returncode}: {r.stdout}{r.stderr}"
    return r


@case
def ends():
    """a callback may end the program, whose exit handler disconnects"""
    with cells.Cell(replicas=1) as c:
        for how in "done", "finish":
            guest(c, "ends", how, status=5)
        for how, count in (("news", 1), ("two", 2)):
            p = subprocess.Popen([GUEST, "ends", how], env=c.env, stdout=subprocess.PIPE, text=True)
            sessions = [p.stdout.readline().strip() for _ in range(count)]
            for session in sessions:
                c.chubby("session", "end", session, check=False)
            assert p.wait(30) == 5, (how, p.returncode)
            p.stdout.close()


@case
def leaves():
    """a callback may end its own thread, and disconnect"""
    with cells.Cell(replicas=1) as c:
        guest(c, "ends", "thread")
        guest(c, "leaves")


@case
def cancels():
    """a thread that is cancelled while it waits ends at once, leaves nothing, and harms no other"""
    ways = "lock", "all", "acquire", "wait", "reads"
    # Each waits for longer than its lease, so they run at the same time.
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(5) as pool:
        each = [stack.enter_context(cells.Cell(replicas=1)) for _ in ways]
        list(pool.map(guest, each, ["cancels"] * len(ways), ways))
        for c in each:
            assert not c.locks(), c.locks()


@cases.nightly_case
def twice():
    """who would wait for himself for ever is told; for another thread of his he waits"""
    with cells.Cell(replicas=3) as c:
        for how in "alone", "sessions", "all", "shared", "other":
            assert guest(c, "twice", how).stderr == ""
        # Another thread releases it, but not soon: nobody can know, and it works all the same.
        guest(c, "twice", "handed")


@case
def starts():
    """what a callback starts blocks the signals that the program blocks, and no others"""
    with cells.Cell(replicas=1) as c:
        said = guest(c, "starts").stdout
        assert re.fullmatch(r"SigBlk:\s+0000000000000200\n", said), said  # SIGUSR1


@case
def removed():
    """a lock is taken, and a file written, although others remove its node between the steps"""
    with cells.Cell(replicas=3) as c:
        guest(c, "removes")
        over = threading.Event()

        def remove():
            while not over.is_set():
                c.chubby("rm", "/ls/local/job", check=False)

        remover = threading.Thread(target=remove)
        remover.start()
        try:
            for i in range(40):
                c.chubby("lock", "--lock-delay", "0", "/ls/local/job", "--", "true")
                c.chubby("put", "/ls/local/job", str(i))
        finally:
            over.set()
            remover.join()


# ---- OpenSSL -------------------------------------------------------------------------------------

POLICY = """openssl_conf = all
[all]
providers = there
alg_section = wanted
[there]
base = on
[on]
activate = 1
[wanted]
default_properties = fips=yes
"""


@case
def openssl():
    """the program may end, and have OpenSSL free all, while the library speaks TLS"""
    with cells.Cell(replicas=1, tls=True) as c:
        for _ in range(10):
            guest(c, "openssl")


@case
def exit_handler():
    """an exit handler that was registered before the first connection can still use TLS"""
    with cells.Cell(replicas=1, tls=True) as c:
        guest(c, "handler")


@case
def policy():
    """where OpenSSL may not do what TLS needs, client and daemon say so"""
    with cells.Cell(replicas=1, tls=True) as c:
        path = os.path.join(c.data, "openssl.cnf")
        with open(path, "w", encoding="utf-8") as f:
            f.write(POLICY)
        env = dict(c.env, OPENSSL_CONF=path)
        r = subprocess.run([cells.CHUBBY, "ls"], env=env, capture_output=True, text=True,
                           timeout=30)
        assert r.returncode > 0 and "OpenSSL cannot set up TLS" in r.stderr, r
        files = os.path.join(c.data, "tls", "1")
        r = subprocess.run([cells.CHUBBYD, "run", "--check", "--data", os.path.join(c.data, "1"),
                            "--tls", f"{files}/client-port", "--tls-peer", f"{files}/peer-port"],
                           env=env, capture_output=True, text=True, timeout=30)
        assert r.returncode > 0 and "OpenSSL" in r.stdout, r


@case
def node():
    """a module of Node.js, which has an OpenSSL inside, connects with TLS"""
    cases.needs("node", "cc")
    if subprocess.run(["node", "-p", "process.config.variables.node_shared_openssl"],
                      capture_output=True, text=True, check=True).stdout.strip() != "false":
        raise cases.Skipped("this node has no OpenSSL inside")
    top = os.path.join(cells.TOP, "libchubby")
    library = os.path.join(cells.BUILD, "libchubby")
    with cells.Cell(replicas=1, tls=True) as c, tempfile.TemporaryDirectory() as room:
        source, module = os.path.join(room, "module.c"), os.path.join(room, "module.node")
        with open(source, "w", encoding="utf-8") as f:
            f.write("""#include <chubby.h>
#include <stdlib.h>
void *napi_register_module_v1(void *env, void *exports)
{
	struct chubby *cell;
	if (chubby_connect(NULL, &cell, NULL) != CHUBBY_OK)
		exit(3);
	chubby_disconnect(cell);
	return exports;
}
""")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", module, source, "-I", top, "-L", library,
                        f"-Wl,-rpath,{library}", "-lchubby"], check=True)
        r = subprocess.run(["node", "-e", "require(process.argv[1])", module], env=c.env,
                           capture_output=True, text=True, timeout=30)
        assert r.returncode == 0, r


# ---- rights and limits ---------------------------------------------------------------------------

@case
def set_user_id():
    """a program with more rights than its caller goes by nothing that he chooses"""
    cases.needs_root("run a program as another user")
    with cells.Cell(replicas=1, tls=False) as c, tempfile.TemporaryDirectory() as room:
        os.chmod(room, 0o755)
        program = os.path.join(room, "chubby")
        shutil.copy(cells.CHUBBY, program)
        os.chmod(program, 0o4755)
        with open(os.path.join(room, "chubby.conf"), "w", encoding="utf-8") as f:
            f.write("cell = of-the-caller\n")
        his = {"CHUBBY_CELL": "of-the-caller", "CHUBBY_TLS": "/nowhere", "CHUBBY_TIMEOUT": "x",
               "XDG_CONFIG_HOME": room, "HOME": room}
        asked = ["ls", "/ls/local", "--servers", c.servers]
        for name, value in his.items():
            env = {"PATH": os.environ["PATH"], name: value}
            r = subprocess.run(["setpriv", "--reuid", "65534", "--regid", "65534",
                                "--clear-groups", program, *asked], env=env, capture_output=True,
                               text=True, timeout=30)
            assert r.returncode == 0, (name, r)
        r = subprocess.run([program, *asked], env={"CHUBBY_CELL": "of-the-caller"},
                           capture_output=True, text=True, timeout=30)
        assert r.returncode != 0, "its own user may choose"


@cases.nightly_case
def few_descriptors():
    """who has no descriptor left is told that, and not that replicas are down"""
    with cells.Cell(replicas=5) as c:
        told = 0
        for limit in range(8, 30):
            for command in (["ls"], ["status"], ["doctor", "--json"]):
                began = time.monotonic()
                r = subprocess.run(["prlimit", f"--nofile={limit}", cells.CHUBBY, *command],
                                   env=c.env, capture_output=True, text=True, timeout=60)
                if r.returncode == 0 or "error while loading" in r.stderr:
                    continue
                said = r.stdout + r.stderr
                if command[0] == "doctor" and said.startswith("{"):
                    # On a busy machine the doctor is right to find slow writes and late replicas.
                    findings = [x for x in json.loads(r.stdout)["findings"]
                                if x["about"] not in ("disks", "load")]
                    found = [x["about"] for x in findings if x["verdict"] == "wrong"]
                    if not found and json.loads(r.stdout)["verdict"] == "wrong":
                        continue
                    # It takes a replica for silent that is 1.5 s late.
                    cases.assert_if_in_time(found == ["this process"], time.monotonic() - began, 1,
                                            (limit, said))
                    said = json.dumps(findings) + r.stderr
                assert "majority" not in said and "disk" not in said, (limit, said)
                cause = r.stderr.partition("(`chubby status` shows")[0]
                assert command[0] == "doctor" or "answer" not in cause, (limit, said)
                told += "no descriptor left" in said
        assert told > 0
