"""Which source of dependencies deploy/dependencies.sh chooses.

Stand-ins record what would be installed. machines_test.py installs for real.
"""
import os
import pathlib
import pty
import subprocess
import tempfile

from lib import cases
from lib.cases import case
from lib.cell import TOP

NOT_ROOT = {"id": "echo 1000", "dpkg-query": "exit 1", "apt-get": "exit 1"}
SUDO = '[ "$1" != -n ] || exit 1; echo "sudo $*" >>"$HOME/calls"'
CONDA = 'echo "conda $*" >>"$HOME/calls"; mkdir -p "$4/bin"'
NO_GRPC = 'case "$*" in *grpc*) exit 1 ;; esac; exec /usr/bin/pkg-config "$@"'
INSTALLED = 'exec /usr/bin/dpkg-query "$@"'
OLD_COMPILERS = dict.fromkeys(("cc", "gcc", "gcc-16", "clang-22", "clang"), "exit 1")


def choose(stand_ins, terminal=False, install="yes", runs=1, shown="${PATH%%:*}", **variables):
    """Returns the first directory in PATH, what was installed, and the messages."""
    cases.needs("/usr/bin/meson", "/usr/bin/pkg-config")
    with tempfile.TemporaryDirectory() as home:
        os.mkdir(f"{home}/bin")
        for name, script in {**NOT_ROOT, "sudo": SUDO, "micromamba": CONDA, "cc": "exit 0",
                             **stand_ins}.items():
            pathlib.Path(home, "bin", name).write_text(f"#!/bin/sh\n{script}\n")
            os.chmod(f"{home}/bin/{name}", 0o755)
        calls = pathlib.Path(home, "calls")
        calls.touch()
        keyboard, screen = pty.openpty()
        for _ in range(runs):
            r = subprocess.run(
                ["bash", "-c", f'. "$0"; dependencies_ensure build build "{install}" >&2; '
                 f'dependencies_advise library server; echo "{shown}"',
                 f"{TOP}/deploy/dependencies.sh"],
                stdin=screen if terminal else subprocess.DEVNULL, capture_output=True, text=True,
                env={"HOME": home, "PATH": f"{home}/bin:/usr/bin:/bin", **variables}, cwd=home,
                check=True)
        os.close(keyboard)
        os.close(screen)
        return r.stdout.strip().replace(home, "~"), calls.read_text(), r.stderr


@case
def own_tools():
    """tools that dpkg does not know are used, and sudo does not ask for a password"""
    assert choose({"meson": "echo 1.5.0"}, terminal=True)[:2] == ("~/bin", "")


@case
def sudo_prompts():
    """on a terminal, sudo may ask for a password, and Debian's packages are installed"""
    first, calls, _ = choose({}, terminal=True)
    assert first == "/usr/sbin" and "sudo -v" in calls and "libgrpc-dev" in calls, (first, calls)


@case
def private_environment():
    """without root, a private environment is created once, also if sudo rejects the password"""
    for terminal, sudo in (False, SUDO), (True, "exit 1"):
        first, calls, _ = choose({"pkg-config": NO_GRPC, "sudo": sudo}, terminal, runs=2)
        assert first == "~/.local/share/chubby/environment/bin", first
        assert calls.count("conda create") == 1 and "sudo" not in calls, calls


@case
def names_what_is_missing():
    """if nothing may or can be installed, the message names exactly the missing dependency"""
    for install, conda in ("", CONDA), ("yes", "exit 1"):
        _, calls, said = choose({"pkg-config": NO_GRPC, "micromamba": conda}, install=install)
        assert calls == "", calls
        assert "missing:\n  gRPC 1.51 or later (Debian package: libgrpc-dev)\nInstall" in said, said


@case
def own_compiler():
    """the caller's compiler is kept although Debian's tools come first, and an old one is passed"""
    shown = "${PATH%%:*} ${CC#*ccache }"
    for stand_ins, variables, compiler in (
            (OLD_COMPILERS | {"gcc-16": "exit 0"}, {}, "~/bin/gcc-16"),
            ({"other": "exit 0"}, {"CC": "other -m64"}, "~/bin/other -m64")):
        chosen, calls, _ = choose(stand_ins | {"dpkg-query": INSTALLED}, shown=shown, **variables)
        assert (chosen, calls) == (f"/usr/sbin {compiler}", ""), (chosen, calls)


@case
def links_to_ccache():
    """a link to ccache is not kept, because it would run Debian's compiler afterwards"""
    with tempfile.TemporaryDirectory() as room:
        for name in "ccache", "cc":
            pathlib.Path(room, name).touch(0o755)
        os.mkdir(f"{room}/links")
        os.symlink("../ccache", f"{room}/links/cc")
        chosen = subprocess.check_output(
            ["bash", "-c", '. "$0"; use_debian; echo "$CC"', f"{TOP}/deploy/toolchain.sh"],
            env={"PATH": f"{room}/links:{room}:/usr/bin:/bin"}, text=True)
        assert chosen.split() == [f"{room}/ccache", f"{room}/cc"], chosen


@case
def changed_compiler():
    """a build that is configured again for another compiler keeps the user's options"""
    cases.needs("meson")
    with tempfile.TemporaryDirectory() as room:
        pathlib.Path(room, "meson.build").write_text("project('p')\n")
        subprocess.run(["bash", "-ec", """. "$0"; meson setup build --prefix '/opt/my own'
CC=other dependencies_reset_build build; [ ! -e build/build.ninja ]
meson setup build "${KEPT_OPTIONS[@]}"; meson configure build | grep -F '/opt/my own'""",
                        f"{TOP}/deploy/dependencies.sh"], cwd=room, capture_output=True, check=True)


@case
def old_compiler():
    """without a current compiler, one is installed, or the message names those that serve"""
    assert " clang-22" in choose(OLD_COMPILERS, terminal=True)[1]
    calls = choose(OLD_COMPILERS)[1]
    assert calls.count("conda create") == 1 and calls.endswith(" gcc=16\n"), calls
    _, calls, said = choose(OLD_COMPILERS, install="")
    assert calls == "" and "GCC 16 or clang 22, or a later version (Debian" in said, said
    assert "in place of CC=gcc (Debian" in choose(OLD_COMPILERS, install="", CC="gcc")[2]
