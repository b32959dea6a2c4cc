"""Fills a cell with many locks (test/bench/fill.c), and reads what its replicas count."""
import contextlib
import os
import subprocess
from collections.abc import Iterator

from lib import cell as cells
from lib.browser import metrics

FILL = os.path.join(cells.BUILD, "test", "bench", "fill")
TURNS = "chubby_loop_turn_seconds_count"


@contextlib.contextmanager
def locks(c: cells.Cell, directory: str, count: int, held: int,
          text_bytes: int = 0) -> Iterator[None]:
    """Takes `count` locks below the directory, and holds the first `held` during the block."""
    with subprocess.Popen([FILL, c.servers, directory, str(count), str(held), str(text_bytes)],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=c.env) as fill:
        try:
            assert fill.stdout and fill.stdout.readline(), "the cell was not filled"
            yield
        finally:
            fill.kill()


def fresh_metrics(c: cells.Cell, replica: int) -> dict[str, float]:
    """Returns figures that the replica has published after this call began."""
    now = metrics(c, replica)
    for _ in range(2):
        now = cells.wait_for("new figures", lambda old=now[TURNS]: next(
            (m for m in [metrics(c, replica)] if m[TURNS] != old), None), interval=0.1)
    return now
