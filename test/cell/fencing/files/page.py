"""Compiles the C programs of docs/fencing.md."""
import pathlib
import re
import subprocess

from lib.cell import BUILD, TOP


def compiled(name, room):
    """Returns the path of the program that consists of main.c and NAME.c."""
    page = pathlib.Path(TOP, "docs/fencing.md").read_text(encoding="utf-8")
    sources = [pathlib.Path(room, f"{part}.c") for part in ("main", name)]
    for source in sources:
        source.write_text(re.search(rf"(?ms)[Tt]his (?:is )?`{source.name}`.*?^```c\n(.*?)^```",
                                    page)[1], encoding="utf-8")
    libpq = name == "postgresql" and subprocess.check_output(
        ["pkg-config", "--cflags", "--libs", "libpq"], text=True).split()
    program = f"{room}/{name}-counter"
    for compiler in ["c++", "-xc++"], ["cc", "-std=c11"]:
        subprocess.run([*compiler, "-O2", "-Wall", "-Werror", f"-I{TOP}/libchubby", "-o", program,
                        *sources, f"-L{BUILD}/libchubby", f"-Wl,-rpath,{BUILD}/libchubby",
                        "-lchubby", *(libpq or [])], check=True)
    return program
