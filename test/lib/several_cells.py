"""Two cells of one replica each, berlin and tokyo, and a table of cells that lists them."""
from __future__ import annotations

import contextlib
import os
import subprocess
from typing import Any, Iterator

from lib import cell as cells


class Pair:
    def __init__(self, berlin: cells.Cell, tokyo: cells.Cell) -> None:
        self.berlin, self.tokyo = berlin, tokyo
        self.file = berlin.path("chubby-cells.conf")
        self.env = {name: value for name, value in os.environ.items()
                    if name not in ("CHUBBY_SERVERS", "CHUBBY_CELL", "CHUBBY_TLS")}
        self.env.update(CHUBBY_CELLS=self.file, XDG_CONFIG_HOME=berlin.data)
        self.list_both()

    def list(self, text: str) -> None:
        with open(self.file, "w", encoding="utf-8") as f:
            f.write(text)

    def entry(self, c: cells.Cell, **changed: str) -> str:
        settings = {"servers": c.servers, "tls": c.env.get("CHUBBY_TLS", "none"),
                    "id": c.status()["cell_id"], **changed}
        return f"[{c.name}]\n" + "".join(f"{name} = {value}\n" for name, value in settings.items()
                                         if value)

    def list_both(self) -> None:
        self.list(self.entry(self.berlin) + self.entry(self.tokyo))

    def run(self, *words: str, status: int = 0, says: str = "", stdin: str = "",
            program: str = cells.CHUBBY, **env: Any) -> str:
        r = subprocess.run([program, *words], env=dict(self.env, **env), input=stdin, text=True,
                           capture_output=True, timeout=60, check=False)
        assert r.returncode == status and says in r.stderr, r
        return r.stdout


@contextlib.contextmanager
def pair(tokyo_tls: bool = True) -> Iterator[Pair]:
    quick: dict[str, Any] = {"by_hand": True, "lease_ms": cells.SHORT_LEASE_MS}
    with cells.Cell(1, name="berlin", **quick) as berlin, \
            cells.Cell(1, name="tokyo", tls=tokyo_tls, **quick) as tokyo:
        yield Pair(berlin, tokyo)
