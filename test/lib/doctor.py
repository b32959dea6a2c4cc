"""What `chubby doctor` finds."""
import json


def doctor(cell, *options, tls=None):
    r = cell.chubby("doctor", "--json", *options, check=False, tls=tls)
    said = json.loads(r.stdout)
    return r.returncode, said["verdict"], said["findings"]


def found(findings, about, verdict):
    return [x for x in findings if x["about"] == about and x["verdict"] == verdict]


def has_advice(findings):
    for x in findings:
        assert x["verdict"] == "ok" or x.get("advice"), x
