"""No two sessions believe in one lock, whatever threads do with their handles."""
import os
import subprocess

from lib import cases
from lib import cell as cells
from lib.cases import case

BELIEFS = os.path.join(cells.BUILD, "test", "cell", "beliefs")
ROUNDS = int(os.environ.get("CHUBBY_BELIEFS", "12000"))


@case
def threads():
    """while masters fail; and nothing is left held when all handles are closed"""
    with cells.Cell(3, lease_ms=cells.SHORT_LEASE_MS) as cell:
        seed = cases.seed()
        with subprocess.Popen([BELIEFS, str(ROUNDS), str(seed)], env=cell.env, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as playing:
            while playing.poll() is None:
                cell.kill(cell.wait_master())
                try:
                    playing.wait(3)
                except subprocess.TimeoutExpired:
                    pass
            said = playing.stdout.read()
        print(f"     seed {seed}: {said.splitlines()[-1]}")
        assert playing.returncode == 0, f"seed {seed}: {said}"
