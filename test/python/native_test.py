"""Compares the tables of chubby/_native.py with the baselines in test/abi.

test/abi/check compares those baselines with the library, so a change of the library arrives here.
"""
import ctypes as c
import glob
import json
import re
import xml.etree.ElementTree as xml
from unittest import mock

import world
from chubby import Code, _native as n

from lib.cases import case

ABI = xml.parse(f"{world.ROOT}/test/abi/libchubby.abi").getroot()
TYPES = {e.get("id"): e for e in ABI.iter() if e.get("id")}
with open(f"{world.ROOT}/test/abi/header.json", encoding="utf-8") as f:
    NUMBERS = json.load(f)
STRUCTS = {"chubby" + re.sub("[A-Z]", lambda m: "_" + m[0].lower(), name): kind
           for name, kind in vars(n).items()
           if isinstance(kind, type) and issubclass(kind, c.Structure)}
SCALARS = {"void": None, "bool": c.c_bool, "_Bool": c.c_bool, "char": c.c_char, "int": c.c_int,
           "unsigned int": c.c_uint, "long int": c.c_int64, "unsigned long int": c.c_uint64}


def signature(e):
    return [ctype(x.get("type-id")) for x in (e.find("return"), *e.findall("parameter"))]


def ctype(identity):
    """Returns the type of ctypes for a type of the library. An opaque struct counts as void."""
    e = TYPES[identity]
    if e.tag in ("typedef-decl", "qualified-type-def"):
        return ctype(e.get("type-id"))
    if e.tag == "pointer-type-def":
        target = ctype(e.get("type-id"))
        if target in (None, c.c_char):
            return c.c_void_p if target is None else c.c_char_p
        return target if issubclass(target, c._CFuncPtr) else c.POINTER(target)
    if e.tag == "function-type":
        return c.CFUNCTYPE(*signature(e))
    if e.tag == "enum-decl":
        return c.c_uint
    if e.tag == "class-decl":
        return STRUCTS.get(e.get("name"))
    if e.tag == "array-type-def":
        return ctype(e.get("type-id")) * int(e.find("subrange").get("length"))
    return SCALARS[e.get("name")]


def number(name):
    """Returns a constant of chubby.h, which is a number or `1 << NAME`."""
    if name not in NUMBERS:
        return None
    first, _, shift = NUMBERS[name].strip("()").partition(" << ")
    return int(first) << (number(shift) if shift else 0)


def differences():
    mine = {name: value for name, value in vars(n).items()
            if name.isupper() and isinstance(value, int)}
    mine.update({code.name: code.value for code in Code})
    for name, value in mine.items():
        if number("CHUBBY_" + name) != value:
            yield f"CHUBBY_{name} is {number('CHUBBY_' + name)}, not {value}"
    codes = next(e for e in ABI.iter("enum-decl") if e.get("name") == "chubby_code")
    yield from (f"Code lacks {e.get('name')}" for e in codes.findall("enumerator")
                if e.get("name")[len("CHUBBY_"):] not in mine)
    functions = {e.get("name"): e for e in ABI.iter("function-decl")}
    for name, types in n.FUNCTIONS.items():
        e = functions.get("chubby_" + name)
        if e is None or signature(e) != list(types):
            yield f"chubby_{name}() is {None if e is None else signature(e)}, not {types}"
    for name, kind in STRUCTS.items():
        e = next(e for e in ABI.iter("class-decl")
                 if e.get("name") == name and e.get("size-in-bits"))
        theirs = [(m.find("var-decl").get("name"), int(m.get("layout-offset-in-bits")),
                   ctype(m.find("var-decl").get("type-id"))) for m in e.findall("data-member")]
        ours = [(field, getattr(kind, field).offset * 8, of) for field, of in kind._fields_]
        if theirs != ours or int(e.get("size-in-bits")) != c.sizeof(kind) * 8:
            yield f"struct {name} is {theirs}, not {ours}"


@case
def alike():
    """every function, struct and number of the package is that of the library"""
    found = list(differences())
    assert not found, "\n".join(found)


@case
def planted():
    """a wrong type, a missing parameter, a wrong member and a wrong number are each found"""
    class Contents(c.Structure):
        _fields_ = [("data", c.c_void_p), ("size_bytes", c.c_uint32)]

    for mistake in (mock.patch.dict(n.FUNCTIONS, token=(n.i64, n.pointer)),
                    mock.patch.dict(n.FUNCTIONS, call_wait=(n.flag, n.pointer)),
                    mock.patch.dict(n.FUNCTIONS, dir_free=(None, n.to(n.Changes))),
                    mock.patch.dict(STRUCTS, chubby_contents=Contents),
                    mock.patch.object(n, "WRITE", 4)):
        with mistake:
            assert list(differences())


@case
def declared():
    """the package calls no function that its table lacks"""
    for name in glob.glob(f"{world.PACKAGE}/chubby/*.py"):
        with open(name, encoding="utf-8") as source:
            text = source.read()
        used = set(re.findall(r"lib\.chubby_(\w+)", text))
        for call in re.findall(r'\.ask\((?:a, )?"(\w+)"', text):
            used |= {call + "_start", call + "_finish"}
        assert used <= set(n.FUNCTIONS), f"{name}: {used - set(n.FUNCTIONS)}"
