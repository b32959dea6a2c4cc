"""The pytest fixtures of the package, and chubby.testing.Cell behind them."""
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import zipfile

from lib import cases, processes
from lib import cell as cells
from lib.cases import case

TESTS = """
import chubby, pytest

def test_client(chubby_client):
    with chubby_client.lock("/ls/local/job") as hold:
        assert hold.token > 0
    chubby_client.create("/ls/local/left")

def test_new_cell(chubby_cell):
    with chubby.Client() as client, pytest.raises(chubby.NotFound):
        client.get("/ls/local/left")

@pytest.mark.chubby_cell(replicas=3, name="berlin", tls=True)
def test_options(chubby_cell):
    assert chubby_cell.env["CHUBBY_TLS"] and chubby_cell.env["CHUBBY_SERVERS"].count(",") == 2
    with chubby.Client() as client, client.lock("/ls/berlin/job"):
        pass
"""
WORKERS = """
import chubby, concurrent.futures, multiprocessing, pytest

def work():
    with chubby.Client() as client, client.lock("/ls/local/job") as hold:
        return hold.fence_name

@pytest.mark.parametrize("name", [pytest.param(name, marks=pytest.mark.chubby_cell(name=name))
                                  for name in ("berlin", "tokyo")])
def test_worker(chubby_cell, name):
    with concurrent.futures.ProcessPoolExecutor(1) as pool:
        assert pool.submit(work).result() == f"/ls/{name}/job"

def test_own_method(chubby_cell):
    multiprocessing.set_start_method("fork")
"""
KILLED = """
import chubby.testing, os, threading
cells = []
thread = threading.Thread(target=lambda: cells.append(chubby.testing.Cell()))
thread.start()
thread.join()
cells[0].client().create("/ls/local/a")
print((cells[0].directory / "1/pid").read_text(), flush=True)
os.kill(os.getpid(), 9)
"""


def run(room, *words, **variables):
    """Runs Python with the unpacked wheel, so that pytest finds the plugin by its entry point."""
    subprocess.run([sys.executable, "-B", "-m", "hatchling", "build", "-t", "wheel", "-d", room],
                   cwd=f"{cells.TOP}/libchubby/python", capture_output=True, check=True,
                   env={**os.environ, "CC": "no-such-compiler"})
    with zipfile.ZipFile(*pathlib.Path(room).glob("*.whl")) as archive:
        archive.extractall(f"{room}/packages")
    os.makedirs(f"{room}/tmp", exist_ok=True)
    env = {**os.environ, "PYTHONPATH": f"{room}/packages", "CHUBBYD": cells.CHUBBYD,
           "CHUBBY_LIBRARY": f"{cells.BUILD}/libchubby/libchubby.so", "TMPDIR": f"{room}/tmp",
           "CHUBBY_SERVERS": "127.0.0.1:1", "CHUBBY_CELL": "production", **variables}
    return subprocess.run([sys.executable, *words], env=env, cwd=room, capture_output=True,
                          text=True, timeout=4 * cases.HANG_S, check=False)


def pytest(room, tests, **variables):
    pathlib.Path(room, "test_app.py").write_text(tests)
    return run(room, "-m", "pytest", "-q", "--strict-markers", "test_app.py", **variables).stdout


@case
def fixtures():
    """each test gets a new cell, whatever the environment names, and leaves no files behind"""
    with tempfile.TemporaryDirectory() as room:
        said = pytest(room, TESTS)
        assert "3 passed" in said, said
        assert not [name for name in os.listdir(f"{room}/tmp") if name.startswith("chubby")]


@case
def workers():
    """the workers of multiprocessing reach the cell of their own test"""
    with tempfile.TemporaryDirectory() as room:
        said = pytest(room, WORKERS)
        assert "3 passed" in said, said


@case
def missing_parts():
    """a missing server is named, and a missing C library does not affect unrelated tests"""
    with tempfile.TemporaryDirectory() as room:
        said = pytest(room, TESTS, CHUBBYD="/nonexistent")
        assert "3 errors" in said and "set CHUBBYD" in said, said
        said = pytest(room, "def test_other(): pass", CHUBBY_LIBRARY="/nonexistent")
        assert "1 passed" in said, said


@case
def ends_with_process():
    """a cell outlives the thread that started it, but not a killed process"""
    with tempfile.TemporaryDirectory() as room:
        r = run(room, "-c", KILLED)
        assert r.returncode == -signal.SIGKILL, r
        cells.wait_for("the replica to exit", lambda: processes.has_ended(int(r.stdout)))
