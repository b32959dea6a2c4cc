"""Each bug of planted.txt and planted_server.txt must be found by the case that is named there.

  --client NAME   only the bugs of this client, or with `server` those of the daemon
"""
import glob
import os
import re
import shutil
import subprocess
import sys
import tempfile

from clients import link_again
from lib import cases, java
from lib.cases import case, option
from lib.cell import BUILD, TOP

HERE = os.path.dirname(os.path.abspath(__file__))
ONLY = option("client", "")
QUOTED = []
STATIC_PROGRAMS = "hold_contract", "cache_library", "recipes"  # These contain the library.

cases.side_by_side(option("at-once", 3))


def source_with(file, old):
    with open(f"{TOP}/{file}", encoding="utf-8") as f:
        text = f.read()
    assert text.count(old) == 1, f"{file} has these lines {text.count(old)} times: {old}"
    return text


def copy_with(top, file, old, new):
    for part in "cli", "daemon", "deploy", "docs", "libchubby", "proto", "test":
        shutil.copytree(f"{TOP}/{part}", f"{top}/{part}", symlinks=True)
    with open(f"{top}/{file}", "w", encoding="utf-8") as f:
        f.write(source_with(file, old).replace(old, new))
    if file.endswith(".java"):
        patch_jar(top, file)


def patch_jar(top, file):
    """Compiles one file into a copy of the built jar, which is much faster than Maven."""
    modules = shutil.copytree(java.built(), f"{top}/modules")
    jar = java.class_path()[1].replace(java.built(), modules)
    source = f"{top}/{os.path.basename(file)}"
    with open(f"{top}/{file}", encoding="utf-8") as f, open(source, "w", encoding="utf-8") as out:
        out.write(re.sub(r"\b(com\.google|io\.grpc)\.", r"chubby.internal.\g<0>", f.read()))
    flags = [f"-J{flag}" for flag in java.FLAGS]
    subprocess.run(["javac", *flags, "-g", "-proc:none", "-encoding", "UTF-8", "-cp", jar,
                    "-d", f"{top}/classes", source], check=True)
    subprocess.run(["jar", *flags, "-u0f", jar, "-C", f"{top}/classes", "."], check=True)
    with open(f"{modules}/sources", "w", encoding="utf-8") as f:
        f.write(java.digest(top))


def scripts_of(top):
    """Compiles the fences of the databases, which the tool contains."""
    scripts = [*glob.glob(f"{top}/deploy/fencing/*.sql"), f"{top}/deploy/fencing/redis.lua"]
    subprocess.run([sys.executable, f"{top}/cli/fence/fence_scripts.py", "scripts.c", *scripts],
                   cwd=top, check=True)
    with open(f"{top}/scripts.c", encoding="ascii") as f:  # Its header is not needed.
        subprocess.run(["cc", "-fPIC", "-c", "-o", "scripts.o", "-xc", "-"], cwd=top, text=True,
                       input="".join(line for line in f if line[0] != "#"), check=True)
    return f"{top}/scripts.o"


def build_of(top, file):
    """Returns a directory like the build, in which the tool and the library have the bug."""
    if not file.endswith((".c", ".sql", ".lua")):
        return BUILD
    own = "cli", "libchubby", "test", "cell", "chubby", *STATIC_PROGRAMS
    for part in "", "/cli", "/libchubby", "/test", "/test/cell":
        os.mkdir(f"{top}/build{part}")
        for name in os.listdir(BUILD + part):
            if name not in own and not name.startswith("libchubby.so"):
                os.symlink(f"{BUILD}{part}/{name}", f"{top}/build{part}/{name}")
    link_again(top, "cli/chubby", f"{top}/build/cli/chubby", ("cli/", "libchubby/"),
               [] if file.endswith(".c") else [scripts_of(top)])
    link_again(top, "libchubby/libchubby.so", f"{top}/build/libchubby/libchubby.so.0")
    for name in STATIC_PROGRAMS:
        link_again(top, f"test/cell/{name}", f"{top}/build/test/cell/{name}")
    os.symlink("libchubby.so.0", f"{top}/build/libchubby/libchubby.so")
    return f"{top}/build"


def link_with_daemon(top, target, output):
    if not os.path.exists(f"{BUILD}/{target}"):
        raise cases.Skipped(f"{target} is not built")
    link_again(top, target, output, ("daemon/", "libchubby/"))


def server_build_of(top):
    """Returns a directory like the build, in which chubbyd has the bug."""
    for part, own in ("", "daemon"), ("/daemon", "chubbyd"):
        os.mkdir(f"{top}/build{part}")
        for name in set(os.listdir(BUILD + part)) - {own}:
            os.symlink(f"{BUILD}{part}/{name}", f"{top}/build{part}/{name}")
    link_with_daemon(top, "daemon/chubbyd", f"{top}/build/daemon/chubbyd")
    return f"{top}/build"


def assert_unit_test_fails(finder, file, program, old, new):
    with tempfile.TemporaryDirectory() as room:
        copy_with(top := f"{room}/source", file, old, new)
        link_with_daemon(top, program, f"{room}/test")
        r = subprocess.run([f"{room}/test"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                           text=True, env=dict(os.environ, TMPDIR=room), check=False)
    failure = re.search(rf"(?s)\[ RUN +\] {finder}\n(.*?)\[ +FAILED +\] {finder}\n", r.stdout)
    assert r.returncode != 0 and failure, r.stdout
    print(*failure[1].splitlines()[:2])


def assert_access_check_fails(file, old, new):
    with tempfile.TemporaryDirectory() as room:
        copy_with(top := f"{room}/source", file, old, new)
        os.makedirs(f"{room}/test/access")
        link_with_daemon(top, "test/access/matrix", f"{room}/test/access/matrix")
        r = subprocess.run([sys.executable, f"{TOP}/test/access/check", room], capture_output=True,
                           text=True, check=False)
    assert r.returncode == 1 and "is not what the master does" in r.stderr, r.stdout + r.stderr


def file_of(finder):
    for test in "lifecycle", "names", "claims":
        with open(f"{HERE}/{test}_test.py", encoding="utf-8") as f:
            if f"\ndef {finder}(" in f.read():
                return f.name
    return f"{HERE}/conformance_test.py"


def assert_found(client, finder, file, test, old, new):
    with tempfile.TemporaryDirectory() as room:
        os.chmod(room, 0o755)  # PostgreSQL runs as another user.
        copy_with(top := f"{room}/source", file, old, new)
        # A bound on a time could fail by chance, and would hide that the bug was missed.
        env = dict(os.environ, TMPDIR=room, CHUBBY_TEST_NIGHTLY="0", CHUBBY_TEST_RELEASE="0",
                   CHUBBY_TEST_TIMED="0")
        if test:  # A test outside the suite has no --source, so its copy runs.
            words = [f"{top}/test/cell/run", f"{top}/{test[0]}", *test[1:]]
            build = server_build_of(top) if client == "server" else build_of(top, file)
            env.update(CHUBBY_BUILD=build, CHUBBY_JAVA_BUILD=top,
                       LD_LIBRARY_PATH=f"{build}/libchubby")
        else:
            words = [f"{TOP}/test/cell/run", file_of(finder), "--client", client, "--source", top]
        r = subprocess.run([sys.executable, *words, finder], capture_output=True, text=True,
                           env=env, check=False)
    # A planted bug must not look like a real one to test/run.
    r.stdout = r.stdout.replace(cases.violated(""), "").replace(" [late]", "")
    if skipped := re.search(r"# SKIP (.*)", r.stdout):
        raise cases.Skipped(skipped[1])
    # A client that does not build, or does not start, proves nothing.
    kinds = "AssertionError|scene.Unsafe|lib.cases.Late|storages.Refused"
    failure = re.search(rf"(?s), in {finder}\n.*# (({kinds})[^\n]*)", r.stdout)
    assert r.returncode == 1 and failure and "- ready" not in failure[1], r.stdout + r.stderr
    assert not re.search(r", in (build|maven)\n|build failed|\b0 tests found", r.stdout), r.stdout
    print(failure[1], *re.findall(r"=> .*", r.stdout)[:1])  # JUnit names the failure later.


@case
def bugs_apply():
    """the lines of each bug occur exactly once in their file"""
    for file, old in QUOTED:
        source_with(file, old)


def add_case(paragraph):
    head, what, *lines = paragraph.splitlines()
    client, label, file, *test = head.split()
    finder = label.split("/")[0]
    old, new = ("\n".join(line[1:] for line in lines if line[0] == mark) for mark in "<>")
    QUOTED.append((file, old))

    def planted():
        if test and test[0].startswith("test/unit/"):
            assert_unit_test_fails(finder, file, test[0], old, new)
        elif test == ["test/access/check"]:
            assert_access_check_fails(file, old, new)
        else:
            assert_found(client, finder, file, test, old, new)
    planted.__doc__ = f"{finder} finds in {client}: {what}"
    name = re.sub("[-/]", "_", f"{client}_{label}")
    assert name not in globals(), f"two bugs are named {name}"
    if ONLY in ("", client):
        globals()[name] = case(planted)


for table_name in "planted.txt", "planted_server.txt":
    with open(f"{HERE}/{table_name}", encoding="utf-8") as table:
        for bug in table.read().split("\n\n")[1:]:
            add_case(bug)
