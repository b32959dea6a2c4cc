"""usage: fence_scripts.py OUT.c SCRIPT...

Turns the scripts of deploy/fencing into the strings that fence.h declares.
"""
import pathlib
import sys


def with_delimiters(script: bytes) -> bytes:
    """Unquotes compound statements, because older MariaDB servers cannot prepare all of them."""
    script = script.replace(b'\nEXECUTE IMMEDIATE "\n', b"\nDELIMITER //\n")
    return script.replace(b'\nEND";\n', b"\nEND //\nDELIMITER ;\n")


def main(out: str, *scripts: str) -> None:
    lines = ['#include "fence/fence.h"']
    texts = {script.stem: script.read_bytes() for script in map(pathlib.Path, scripts)}
    texts["mariadb_client"] = with_delimiters(texts["mariadb"])
    for name, text in texts.items():
        lines.append(f"const char fence_script_{name}[] =")
        for line in text.splitlines(keepends=True):
            lines.append('\t"' + "".join(f"\\{byte:03o}" for byte in line) + '"')
        lines.append("\t;")
    pathlib.Path(out).write_text("\n".join(lines) + "\n", encoding="ascii")


if __name__ == "__main__":
    main(*sys.argv[1:])
