"""A Go client that openapi-generator creates from the OpenAPI document works with the gateway.

The test fetches the generator with Maven. The client needs only Go's standard library.
"""
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from lib import cases, go, java
from lib.cases import case
from lib.cell import TOP, Cell
from lib.http_gateway import HttpGateway

GENERATOR, VERSION = "openapi-generator-cli", "7.27.0"
COPY = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy"
SECRET = "0123456789abcdef"


def run(*words, cwd):
    r = subprocess.run(words, cwd=cwd, capture_output=True, text=True, check=False)
    assert r.returncode == 0, r.stdout[-4000:] + r.stderr[-4000:]


def client_build(room):
    """Returns the program openapi_user.go, built with a newly generated client."""
    with java.alone():
        run("mvn", "-B", "-q", COPY, f"-Dartifact=org.openapitools:{GENERATOR}:{VERSION}",
            f"-DoutputDirectory={room}", cwd=room)
    run("java", *java.FLAGS, "-jar", f"{GENERATOR}-{VERSION}.jar", "generate", "-g", "go",
        "-i", os.path.join(TOP, "proto/chubby/v1/openapi.json"), "-o", "claims",
        "--additional-properties", "packageName=claims,withGoMod=false", cwd=room)
    Path(room, "go.mod").write_text("module generated\n\ngo 1.27.0\n", encoding="ascii")
    shutil.copy(Path(__file__).with_name("openapi_user.go"), room)
    go.run("go", "build", "-o", "user", ".", cwd=room)
    return os.path.join(room, "user")


@case
def go_client():
    """the client claims a lock, lists its holder, extends and releases it, and decodes an error"""
    cases.needs("go")
    with tempfile.TemporaryDirectory() as room:
        program, secrets = client_build(room), Path(room, "secrets")
        secrets.write_text(f"generated /ls/local {SECRET}\n", encoding="ascii")
        with Cell(1) as c, HttpGateway(c, "--http-secrets", str(secrets)) as g:
            run(program, f"http://{g.address}", SECRET, cwd=room)
