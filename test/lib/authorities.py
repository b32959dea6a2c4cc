"""The CA directories of the procedure "Authorities" in docs/security.md."""
from __future__ import annotations

import os
import pathlib
import shutil

from lib.cell import Cell


class Authorities:
    """`ca`, `next` and `alone` issue the certificates of the three rounds of a CA rotation."""

    def __init__(self, c: Cell) -> None:
        self.ca, self.next, self.alone = c.tls_of("authority"), c.path("next"), c.path("alone")
        c.pki("init", self.next, "--cell", c.name)
        shutil.copytree(self.next, self.alone)
        for name in "clients-ca.crt", "peers-ca.crt":
            for source, target in (self.ca, self.next), (self.alone, self.ca):
                with open(f"{target}/{name}", "ab") as file:
                    file.write(pathlib.Path(source, name).read_bytes())

    def finish(self) -> None:
        for directory in self.ca, self.next:
            shutil.rmtree(directory)
        os.rename(self.alone, self.ca)
