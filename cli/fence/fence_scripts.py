"""usage: fence_scripts.py OUT.c SCRIPT...

Turns the scripts of deploy/fencing into the strings that fence.h declares.
"""
import pathlib
import sys


def main(out: str, *scripts: str) -> None:
    lines = ['#include "fence/fence.h"']
    for script in map(pathlib.Path, scripts):
        lines.append(f"const char fence_script_{script.stem}[] =")
        for line in script.read_bytes().splitlines(keepends=True):
            lines.append('\t"' + "".join(f"\\{byte:03o}" for byte in line) + '"')
        lines.append("\t;")
    pathlib.Path(out).write_text("\n".join(lines) + "\n", encoding="ascii")


if __name__ == "__main__":
    main(*sys.argv[1:])
