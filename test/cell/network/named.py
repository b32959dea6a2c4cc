"""Cells in a network of their own (lib/names_world.py), at fixed ports."""
from lib import cell as cells

CLIENTS, PEERS = 7401, 7501
BEYOND_LOOPBACK = "--insecure-plaintext-beyond-loopback", "yes"


def by_name(i):
    return f"lock{i}.test:{CLIENTS}", f"lock{i}.test:{PEERS}"


def three(addresses, *options, **more):
    """Three replicas, which the test starts."""
    return cells.Cell(3, options, addresses=addresses, started=False, **more)


def lock(c, servers=None):
    c.chubby("lock", "--timeout", "40s", "/ls/local/job", "--", "true", servers=servers)
