"""Threads call the functions of chubby_hold.h in random orders, with losses and forks.

usage: test/cell/run hold_orders [--rounds N] [--seed N]
"""
import hold_cell
from lib import cell as cells
from lib import cases
from lib.cases import case

ROUNDS = cases.option("rounds", 4, release=30, nightly=200)


@case
def orders():
    """no order crashes, leaks, revives a hold, or leaves a lock, handle or session behind"""
    with cells.Cell(1, tls=True) as c:
        hold_cell.play(c, "hold_orders", cases.seed(), ROUNDS)
