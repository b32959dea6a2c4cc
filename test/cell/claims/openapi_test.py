"""Schemathesis generates requests from the OpenAPI document, and checks the gateway's responses.

The test installs Schemathesis with pip, unless CHUBBY_TEST_SCHEMATHESIS names the program.
"""
import contextlib
import functools
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.http_gateway import HttpGateway

EXAMPLES = cases.option("examples", 200)
DOCUMENT = Path(cells.TOP, "proto/chubby/v1/openapi.json")
SECRET = "0123456789abcdef0123456789abcdef"
# A schema cannot express the range of a duration or a length in bytes, so 400 is a correct response
# to some generated requests. 410 is correct for an id that holds no lock, and 414 or 431 for a
# long URL.
CONFIG = """
[checks.positive_data_acceptance]
expected-statuses = [200, 400, 403, 404, 409, 410, 414, 431]
[checks.negative_data_rejection]
expected-statuses = [400, 401, 404, 405, 414, 431]
"""


@cases.share
@contextlib.contextmanager
def scratch():
    global VENV
    with tempfile.TemporaryDirectory() as VENV:
        yield


@functools.lru_cache(maxsize=None)
def schemathesis():
    """Returns the program. It is installed on first use, because not every case needs it."""
    if program := os.environ.get("CHUBBY_TEST_SCHEMATHESIS"):
        return program
    subprocess.run([sys.executable, "-m", "venv", VENV], check=True)
    subprocess.run([f"{VENV}/bin/pip", "install", "-q", "schemathesis==4.32.5"], check=True)
    return f"{VENV}/bin/schemathesis"


def check(c, g, config, *options):
    """Returns the pairs of method and status that occurred."""
    Path(c.path("schemathesis.toml")).write_text(CONFIG + config)
    result = subprocess.run(
        [schemathesis(), "run", DOCUMENT, "--url", f"http://{g.address}", "--checks", "all",
         "--no-color", "--max-examples", str(EXAMPLES), "--seed", str(cases.seed()),
         "--request-timeout", "90", "--suppress-health-check", "all", "--report", "har",
         "--report-har-path", "har.json", *options],
        cwd=c.data, env=dict(os.environ, no_proxy="*"), capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    entries = json.loads(Path(c.path("har.json")).read_text())["log"]["entries"]
    print(f"{len(entries)} requests")
    return {(e["request"]["method"], e["response"]["status"]) for e in entries}


def objects_in(value):
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    for item in value if isinstance(value, list) else []:
        yield from objects_in(item)


@case
def integer_formats():
    """every integer is declared as int64, because generators otherwise give it 32 bits"""
    integers = [schema for schema in objects_in(json.loads(DOCUMENT.read_bytes()))
                if schema.get("type") == "integer"]
    assert integers and all(schema.get("format") == "int64" for schema in integers), integers


@case
def generated_parameters():
    """responses to valid and invalid parameters match the document"""
    with cells.Cell(1) as c, HttpGateway(c) as g:
        seen = check(c, g, "")
        # Few generated cell names and durations are valid, so a second run supplies them.
        seen |= check(c, g, '[parameters]\n"path.cell" = "local"\nfor = "5s"\nwait = "10ms"\n')
        assert {("PUT", 200), ("PUT", 400), ("PATCH", 410), ("DELETE", 200)} <= seen, seen


@case
def held_lock():
    """responses about a held lock match the document, with a bearer secret"""
    with cells.Cell(1) as c:
        Path(c.path("secrets")).write_text(f"test /ls/local {SECRET}\n")
        with HttpGateway(c, "--http-secrets", c.path("secrets")) as g:
            seen = check(c, g, '[parameters]\n"path.cell" = "local"\n"path.path" = "job"\n'
                         'id = "one"\nfor = "1h"\n', "--header", f"Authorization: Bearer {SECRET}")
        assert {(method, 200) for method in ("PUT", "PATCH", "GET", "DELETE")} <= seen, seen
