"""Reads the public calls from the headers for C and C++, and builds their driver."""
import glob
import os
import re

from callers import DRIVERS, Driver, compiled
from lib.cell import BUILD, TOP

INCLUDE = f"{TOP}/libchubby"
HEADERS = "chubby.h", "chubby_hold.h", "chubby_hold.hpp"
# A parameter that matches a pattern stands for all members of the type.
OPTION_TYPES = {
    r"chubby_acquire_options": "struct chubby_acquire_options",
    r"chubby_hold_options|\boptions &": "struct chubby_hold_options",
    r"chubby_op\b(?!_)": "struct chubby_op",
    r"chubby_op_kind": "enum chubby_op_kind",
    r"wait_flags.*flags$|wait_flags$": "enum chubby_wait_flag",
}


def text_of(header):
    with open(f"{INCLUDE}/{header}", encoding="utf-8") as f:
        return re.sub(r"(?ms)/\*.*?\*/|^#[^\n]*", "", f.read())


def names_in(declarations, call=""):
    """Yields the names that these parameters or members declare, except for results."""
    for declaration in map(str.strip, declarations):
        declaration = declaration.partition("=")[0].strip()
        found = next((t for p, t in OPTION_TYPES.items() if re.search(
            p, f"{call} {declaration}" if "flags" in p else declaration)), None)
        if found:
            body = re.search(rf"{found} {{(.*?)}}", text_of("chubby.h") + text_of("chubby_hold.h"),
                             re.S)[1]
            yield from names_in(re.split("[;,]", body))
        elif (name := re.search(r"(\w+)(\[.*\])?$", declaration)) and \
                name[1] != "void" and not name[1].startswith("ret_"):
            yield name[1]


def functions_of(header):
    found = re.findall(r"CHUBBY_(?:API|START)\b[^;(]*?(\w+)\(([^;]*)\);", text_of(header))
    return {name: list(names_in(parameters.split(","), name)) for name, parameters in found}


def methods_of(header):
    """Has the public methods as CLASS::NAME, with (stop) behind an overload with a stop token."""
    calls, text = {}, re.sub(r"(?s)namespace detail.*?// namespace detail", "", text_of(header))
    classes = re.findall(r"(?ms)^class (?:\[\[\w+\]\] )?(\w+)\n{(.*?)^};", text)
    sections = [(f"{name}::", section.partition("private:")[0]) for name, body in classes
                for section in body.split("public:")[1:]]
    for prefix, section in [("", text), *sections]:
        indent = "\t" if prefix else ""
        definition = rf"(?m)^{indent}(?=\S)[^(;\n]*?(\w+)\(([^;]*?)\)[^;()]*?(?:\n{indent}{{| : )"
        for name, parameters in re.findall(definition, section):
            parameters = re.sub(r"\([^()]*\)|<[^<>]*>", "", parameters)
            name = prefix + name + ("(stop)" if "stop_token" in parameters else "")
            calls.setdefault(name, []).extend(names_in(parameters.split(",")))
    return calls


def driver(*variables):
    sources = sorted(glob.glob(f"{glob.escape(DRIVERS)}/*.cc"))
    as_one_unit = [*(f"-include{source}" for source in sources[1:]), sources[0]]  # for speed
    library = f"{BUILD}/libchubby"
    room = compiled(
        [*sources, f"{DRIVERS}/scene.hpp", *(f"{INCLUDE}/{header}" for header in HEADERS)],
        ["c++", "-std=c++20", "-pthread", f"-I{INCLUDE}", *as_one_unit, f"-L{library}", "-lchubby",
         "-Wl,--allow-shlib-undefined", "-o", "driver"])
    path = ":".join(filter(None, (library, os.environ.get("LD_LIBRARY_PATH"))))
    return Driver(["env", f"LD_LIBRARY_PATH={path}", *variables, f"{room}/driver"])
