"""The clients that the suite judges.

A row has a function that returns the words that start the client's driver. It is called once in a
run, and may build the driver, below the build directory. Its argument is the top of the source
tree, or of a copy of it in which a bug was planted.
"""
import collections
import filecmp
import json
import os
import re
import shlex
import subprocess
import sys

from lib import cases, go, java
from lib.cell import BUILD, TOP

DRIVERS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "drivers")

# driver.md explains the fields that follow the command.
Client = collections.namedtuple(
    "Client", "command sleeps_itself dies_when_exhausted small_heap", defaults=[False, False, None])


def link_again(top, target, output, parts=("libchubby/",), objects=()):
    """Links a target again, with the C files that differ in the copy ahead of the built ones."""
    build = os.path.dirname(os.path.realpath(f"{BUILD}/libchubby"))
    objects = list(objects)
    with open(f"{build}/compile_commands.json", encoding="utf-8") as f:
        for unit in json.load(f):
            file = os.path.relpath(os.path.join(build, unit["file"]), TOP)
            if unit["output"].startswith(parts) and file.startswith(parts) and \
                    not filecmp.cmp(f"{TOP}/{file}", f"{top}/{file}", shallow=False):
                words = shlex.split(unit["command"])
                objects.append(f"{top}/{len(objects)}.o")
                subprocess.run([*words[:words.index("-MD")], "-w", "-o", objects[-1], "-c",
                                f"{top}/{file}"], cwd=build, check=True)
    target = os.path.relpath(os.path.realpath(f"{build}/{target}"), build)
    link = shlex.split(subprocess.run(["ninja", "-t", "commands", "-s", target], cwd=build,
                                      check=True, capture_output=True, text=True).stdout)
    at = link.index("-o") + 1
    link[at:at + 1] = [output, *objects, "-Wl,--allow-multiple-definition"]
    subprocess.run(link, cwd=build, check=True)


def library_of(top):
    link_again(top, "libchubby/libchubby.so", f"{top}/libchubby.so.0")
    return f"{top}/libchubby.so.0"


def c(top):
    driver = f"{BUILD}/test/conformance/c_driver"
    if top == TOP:
        return [driver]
    return ["env", f"LD_LIBRARY_PATH={os.path.dirname(library_of(top))}", driver]


def python(top):
    return ["env", f"PYTHONPATH={top}/libchubby/python", "PYTHONDONTWRITEBYTECODE=1",
            f"CHUBBY_LIBRARY={BUILD}/libchubby/libchubby.so", sys.executable,
            f"{DRIVERS}/python_driver.py"]


def python_example(top):
    return ["env", f"PYTHONPATH={top}/docs/examples", "PYTHONDONTWRITEBYTECODE=1", sys.executable,
            f"{DRIVERS}/example_driver.py"]


def node_example(top):
    """Installs the packages as the manual says."""
    cases.needs("npm")
    room = f"{BUILD}/test/conformance/node"
    os.makedirs(room, exist_ok=True)
    with open(f"{top}/docs/node.md", encoding="utf-8") as f:
        install = re.search(r"(?m)^npm install .*$", f.read()).group().split()
    if subprocess.run(["flock", ".", *install, "--silent", "--no-audit", "--no-fund",
                       "--ignore-scripts", "--prefer-offline", "--no-package-lock", "--save-exact"],
                      cwd=room, timeout=240, check=False).returncode != 0:
        raise cases.Skipped("npm reaches no packages")
    return ["node", f"{DRIVERS}/example_driver.mjs", top, room]


CLIENTS = {
    "c": Client(c),
    "python": Client(python),
    "java": Client(lambda top: java.command("chubby.programs.Driver", top=top),
                   small_heap={"JAVA_TOOL_OPTIONS": "-Xmx32m"}),
    "python-example": Client(python_example),
    "node-example": Client(node_example),
    "go": Client(go.driver, sleeps_itself=True, dies_when_exhausted=True),
}
