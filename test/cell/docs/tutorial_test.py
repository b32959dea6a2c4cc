"""docs/tutorial.md in C and Python. The tests of the Go and Java clients run their versions."""
from lib import cases, tutorial
from lib import cell as cells
from lib.cases import case

cases.side_by_side(2)


@case
def in_c():
    """the fence rejects the write of the paused C leader"""
    cells.needs_plain_build("the tutorial's compiler command does not link")
    tutorial.follow("C")


@case
def in_python():
    """the fence rejects the write of the paused Python leader"""
    cells.needs_plain_build("a plain Python cannot load")
    tutorial.follow("Python")
