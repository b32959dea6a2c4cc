"""The Python package as pip installs it into a new virtual environment: from a git URL, from the
sdist, and for editing. Each installation takes a lock in a real cell.

Apart from one download of Hatchling, pip gets no index, and no cache or settings of this machine.
The git repository is made from the working tree, so changes are tested before they are committed.
To save time, pip finds no compiler except in the cases that test the compilation.
"""
import contextlib
import ctypes.util
import os
import re
import shlex
import shutil
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path

from lib import cases
from lib import cell as cells
from lib.cases import case

TOP = Path(cells.TOP)
VERSION = re.search(r'PROJECT_VERSION "(.*)"', (TOP / "libchubby/base/version.h").read_text())[1]
STEM = f"chubby_lock-{VERSION}"
COMPILER = os.environ.get("CC", "cc")
PROGRAM = """import chubby, importlib.metadata
with chubby.Client() as client, client.lock("/ls/local/job") as lock:
    print(chubby.__file__, importlib.metadata.version("chubby-lock"), lock.token > 0, sep="\\n")
"""

# Meson adds the build directory to this path, where its library would count as an installed one.
os.environ["LD_LIBRARY_PATH"] = ":".join(
    directory for directory in os.environ.get("LD_LIBRARY_PATH", "").split(":")
    if directory and not Path(directory).resolve().is_relative_to(Path(cells.BUILD).resolve()))


@cases.share
@contextlib.contextmanager
def virtual_environment():
    global ROOM
    with tempfile.TemporaryDirectory() as room:
        ROOM = Path(room).resolve()
        run(sys.executable, "-m", "venv", "venv")
        subprocess.run([ROOM / "venv/bin/pip", "download", "--quiet", "--dest", ROOM / "backend",
                        "hatchling", "editables"], check=True)
        yield


def run(*words, status=0, cell=None, cwd=None, **variables):
    env = {name: value for name, value in (cell.env if cell else os.environ).items()
           if not name.startswith(("PIP_", "GIT_", "PYTHON"))}
    env.update(PIP_CONFIG_FILE=os.devnull, PIP_NO_INDEX="1", PIP_NO_CACHE_DIR="1",
               PIP_FIND_LINKS=str(ROOM / "backend"), PYTHONDONTWRITEBYTECODE="1",
               PIP_DISABLE_PIP_VERSION_CHECK="1", GIT_CONFIG_GLOBAL=os.devnull,
               CC="no-such-compiler", XDG_DATA_HOME=str(ROOM / "data"),
               CHUBBY_LIBRARY=os.path.abspath(f"{cells.BUILD}/libchubby/libchubby.so.0"))
    env.update(variables)
    r = subprocess.run(words, env=env, cwd=cwd or ROOM, capture_output=True, text=True,
                       timeout=240, check=False)
    assert r.returncode == status, f"status {r.returncode} of {words}\n{r.stdout}{r.stderr}"
    return r.stdout if status == 0 else r.stderr


def checkout(name):
    """Copies the part of the repository that the package is built from."""
    top = ROOM / name
    for folder in "libchubby", "proto", "deploy":
        shutil.copytree(TOP / folder, top / folder, copy_function=shutil.copyfile,
                        ignore=shutil.ignore_patterns("java", "go"))
    for file in "meson.build", "meson_options.txt", "LICENSE":
        shutil.copy(TOP / file, top)
    return top


def build(package, out):
    """Returns the paths of the wheel and of the sdist."""
    run(sys.executable, "-m", "hatchling", "build", "-d", ROOM / out, cwd=package)
    return ROOM / out / f"{STEM}-py3-none-any.whl", ROOM / out / f"{STEM}.tar.gz"


def install(*what, **variables):
    return run(ROOM / "venv/bin/pip", "install", *what, **variables)


def lock_and_uninstall(**variables):
    """Returns the directory from which the package was imported."""
    pip, python = ROOM / "venv/bin/pip", ROOM / "venv/bin/python"
    with cells.Cell(replicas=1) as c:
        file, version, has_token = run(python, "-c", PROGRAM, cell=c,
                                       **variables).splitlines()
    assert (version, has_token) == (VERSION, "True"), (version, has_token)
    assert Path(file).with_name("py.typed").exists()
    run(pip, "uninstall", "-y", "chubby-lock")
    assert "No module named 'chubby'" in run(python, "-c", "import chubby", status=1)
    return Path(file).parent


def import_error():
    return run(ROOM / "venv/bin/python", "-c", "import chubby", status=1, CHUBBY_LIBRARY="")


def advised_command():
    return shlex.split(import_error().splitlines()[-1])


def cache(name):
    """Returns the variables that give pip a cache."""
    return {"PIP_NO_CACHE_DIR": "", "PIP_CACHE_DIR": str(ROOM / name)}


@case
def from_git():
    """pip installs the package from a git URL, also with the command in the import error"""
    top = checkout("repository")
    git = ("git", "-C", top, "-c", "user.name=Test", "-c", "user.email=test@chubby.example")
    for words in ("init",), ("add", "."), ("commit", "-m", "Add the package"):
        run(*git, *words)
    install(f"git+{top.as_uri()}#subdirectory=libchubby/python")
    if not ctypes.util.find_library("chubby"):
        assert "Successfully installed" in run(*advised_command())
    found = lock_and_uninstall()
    assert ROOM / "venv" in found.parents, found


@case
def from_sdist():
    """pip installs the package from the sdist, which needs nothing of the repository"""
    top = checkout("gone")
    _, sdist = build(top / "libchubby/python", "sdist")
    shutil.rmtree(top)
    install(sdist)
    assert ROOM / "venv" in lock_and_uninstall().parents


def needs_no_system_library():
    if ctypes.util.find_library("chubby"):
        raise cases.Skipped("libchubby is installed on this machine")


@case
def compiles_library():
    """pip compiles the library even if CHUBBY_LIBRARY is set, so its cached wheel works anywhere"""
    needs_no_system_library()
    wheel, sdist = build(TOP / "libchubby/python", "compiled")
    wanted = "--find-links", sdist.parent, "chubby-lock"
    wheel.unlink()
    install(*wanted, CC=COMPILER, **cache("full-cache"))
    install("--force-reinstall", *wanted, CHUBBY_LIBRARY="", **cache("full-cache"))
    lock_and_uninstall(CHUBBY_LIBRARY="")


@case
def private_environment():
    """once the quickstart's environment exists, the advised command replaces a cached failure"""
    needs_no_system_library()
    wheel, sdist = build(TOP / "libchubby/python", "private-out")
    wheel.unlink()
    machine = {"CC": COMPILER, "PKG_CONFIG": "no-such-program", **cache("stale-cache"),
               "XDG_DATA_HOME": str(ROOM / "private"),
               "PIP_FIND_LINKS": f"{sdist.parent} {ROOM}/backend"}
    install("chubby-lock", **machine)
    environment = ROOM / "private/chubby/environment"
    (environment / "bin").mkdir(parents=True)
    (environment / "bin/pkg-config").symlink_to(shutil.which("pkg-config"))
    (environment / ".complete").write_text("the packages of another version\n")
    install("--force-reinstall", "chubby-lock", **machine)
    assert "missing:\npkg-config" in import_error()
    run(*advised_command(), **machine)
    lock_and_uninstall(CHUBBY_LIBRARY="")


@case
def failed_compilation():
    """if the compiler fails or the sources are unreadable, the package uses CHUBBY_LIBRARY"""
    top = checkout("broken")
    install(top / "libchubby/python", CC="false")
    lock_and_uninstall()
    (top / "libchubby/directory.c").mkdir()
    install(top / "libchubby/python")
    lock_and_uninstall()


@case
def without_compiler():
    """without a compiler, pip installs the package: it says what is missing, or uses a library
    that is named later"""
    needs_no_system_library()
    _, sdist = build(TOP / "libchubby/python", "not-compiled")
    install(sdist, CHUBBY_LIBRARY="")
    said = import_error()
    assert re.search(r"missing:\nGCC 16 .* \(Debian package: clang-22\)\n\n", said), said
    lock_and_uninstall()


@case
def editable():
    """an installation for editing imports the files of the checkout"""
    package = checkout("edited") / "libchubby/python"
    install("-e", package)
    assert lock_and_uninstall() == package / "chubby"


@case
def reproducible():
    """the sdist builds the same bytes as the checkout, whatever times and modes its files have"""
    package = checkout("first") / "libchubby/python"
    (package / "chubby/notes.txt").write_text("This file is no part of the package.")
    wheel, sdist = build(package, "first-out")
    with zipfile.ZipFile(wheel) as archive:
        assert archive.read(f"{STEM}.dist-info/LICENSE") == (TOP / "LICENSE").read_bytes()
        assert "chubby/notes.txt" not in archive.namelist()
    with tarfile.open(sdist) as archive:
        assert {entry.name.split("/")[0] for entry in archive} == {STEM}
    run("tar", "-xf", sdist)
    (ROOM / STEM / "chubby/__init__.py").chmod(0o600)
    for first, second in zip((wheel, sdist), build(ROOM / STEM, "second-out")):
        assert first.read_bytes() == second.read_bytes(), first.name


@case
def torn_out():
    """without the rest of the repository, the backend says what it lacks"""
    top = checkout("torn")
    (top / "meson.build").unlink()
    said = install(top / "libchubby/python", status=1)
    assert "file does not exist: ../../meson.build" in said, said
