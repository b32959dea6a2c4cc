"""The rows of the HTTP API. drivers/gateway.py makes the calls."""
import json

import changes
from drivers.gateway import Gateways
from interfaces import PLUMBING, READS
from kinds import CLAIM
from lib.cell import TOP
from rows import TIMED, TRY, Change, Interface, Take


def inventory():
    with open(f"{TOP}/proto/chubby/v1/openapi.json", encoding="utf-8") as f:
        paths = json.load(f)["paths"].values()
    return {operation["operationId"]: [
        each.get("name") or each["$ref"].rpartition("/")[2]
        for each in (*path.get("parameters", ()), *operation.get("parameters", ()))]
        for path in paths for method, operation in path.items() if method != "parameters"}


CLAIMED = Take("claim", CLAIM, requires="id", waits=(TRY, TIMED))

HTTP = Interface(
    "http", inventory, Gateways,
    [CLAIMED, Change("extend", changes.EXTEND, CLAIMED),
     Change("release", changes.UNCLAIM, CLAIMED)],
    {"id": "id", "for": "ttl", "wait": "wait", "shared": "shared", "ephemeral": "ephemeral",
     "owner": "owner", "token": "claim-token"},
    {READS: "show", PLUMBING: "cell path"}, everywhere="parents")
