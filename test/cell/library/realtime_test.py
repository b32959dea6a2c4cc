"""The library in a real-time thread. That thread takes a processor from all other programs."""
from embedding_test import guest
from lib import cell as cells
from lib.cases import case


@case
def realtime():
    """a real-time thread that never gives way keeps its lock"""
    with cells.Cell(replicas=1) as c:
        guest(c, "realtime")
