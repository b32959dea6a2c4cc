"""SeaweedFS, MongoDB and a faulty S3 proxy for fence_recipes_test.py, all on loopback.

The servers and their drivers are installed in the build directory on first use.
"""
import atexit
import contextlib
import http.client
import http.server
import json
import os
import shutil
import socket
import subprocess
import sys
import threading
from pathlib import Path

from lib import cases, ports
from lib.cell import BUILD, TOP, wait_for

HOME = Path(BUILD, "test", "fence-recipes")
SERVERS = ["seaweedfs=4.18", "mongodb=8.3"]
DRIVERS = ["boto3==1.45.16", "pymongo==4.21.0"]
TRANSACTION_LIMIT_S = 4


def install():
    stamp, wanted = HOME / "installed", repr([SERVERS, DRIVERS, sys.version])
    if stamp.exists() and stamp.read_text() == wanted:
        return
    cases.needs("micromamba")
    shutil.rmtree(HOME, ignore_errors=True)
    for command in (
            ["micromamba", "create", "-q", "-y", "-p", HOME / "servers", "--override-channels",
             "-c", "conda-forge", *SERVERS],
            [sys.executable, "-m", "venv", HOME / "venv"],
            [HOME / "venv/bin/pip", "install", "-q", "--target", HOME / "drivers", *DRIVERS]):
        subprocess.run(command, stdout=sys.stderr, check=True)
    stamp.write_text(wanted)


def set_environment(cell):
    """Makes the drivers importable here and in children, and hides the user's AWS settings."""
    paths = [f"{HOME}/drivers", f"{TOP}/docs/examples", f"{TOP}/libchubby/python"]
    sys.path[:0] = paths
    os.environ.update(cell.env)
    for name in [name for name in os.environ if name.startswith(("AWS_", "WEED_"))]:
        del os.environ[name]
    os.environ.update(
        PYTHONPATH=":".join(paths), PYTHONDONTWRITEBYTECODE="1",
        CHUBBY_LIBRARY=f"{BUILD}/libchubby/libchubby.so", AWS_EC2_METADATA_DISABLED="true",
        AWS_ACCESS_KEY_ID="dummy", AWS_SECRET_ACCESS_KEY="dummy", AWS_DEFAULT_REGION="us-east-1",
        AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)


def start(room, port, program, *arguments):
    """The enclosing Cell stops the server."""
    log = room / "output"
    with log.open("w") as output:
        server = subprocess.Popen([HOME / "servers/bin" / program, *arguments], cwd=room,
                                  env=dict(os.environ, HOME=str(room)), stdout=output,
                                  stderr=output)

    def listens():
        assert server.poll() is None, log.read_text()[-2000:]
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", port)) == 0
    wait_for(f"the port of {program}", listens, 120)


def seaweedfs(room):
    """Returns a client, and sets AWS_ENDPOINT_URL."""
    import boto3
    room.mkdir()
    (room / "s3.json").write_text(json.dumps({"identities": [{
        "name": "test", "actions": ["Admin"],
        "credentials": [{"accessKey": "dummy", "secretKey": "dummy"}]}]}))
    first = ports.free_base(4) + 1
    listeners = []
    for port, part in enumerate(["s3", "master", "volume", "filer"], first):
        listeners += [f"-{part}.port={port}", f"-{part}.port.grpc={port + 100}"]
        # SeaweedFS has no option for the location of these sockets.
        atexit.register(Path(f"/tmp/seaweedfs-{part}-grpc-{port + 100}.sock").unlink, True)
    start(room, first, "weed", "-logtostderr", "server", f"-dir={room}", "-ip=127.0.0.1",
          "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
          "-master.volumeSizeLimitMB=64", "-volume.max=32", "-volume.minFreeSpace=0", "-s3",
          "-s3.config=s3.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock",
          "-filer.localSocket=filer.sock", *listeners)
    os.environ["AWS_ENDPOINT_URL"] = f"http://127.0.0.1:{first}"
    return boto3.client("s3")


def mongodb(room):
    """Returns a client, and sets MONGODB_URL."""
    import pymongo
    room.mkdir()
    port = ports.free_base(1) + 1
    start(room, port, "mongod", f"--dbpath={room}", "--bind_ip=127.0.0.1", f"--port={port}",
          "--nounixsocket", "--replSet=test", "--oplogSize=64", "--wiredTigerCacheSizeGB=0.25",
          "--setParameter=diagnosticDataCollectionEnabled=false",
          f"--setParameter=transactionLifetimeLimitSeconds={TRANSACTION_LIMIT_S}")
    os.environ["MONGODB_URL"] = f"mongodb://127.0.0.1:{port}/?directConnection=true"
    client = pymongo.MongoClient(os.environ["MONGODB_URL"])
    client.admin.command("replSetInitiate",
                         {"_id": "test", "members": [{"_id": 0, "host": f"127.0.0.1:{port}"}]})
    wait_for("a primary", lambda: client.admin.command("hello")["isWritablePrimary"])
    client.close()  # The connection predates the replica set, and does not support sessions.
    return pymongo.MongoClient(os.environ["MONGODB_URL"])


class Forwarder(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def forward(self):
        """Sends the request to the store, and returns the status. It may be called again later."""
        from botocore import auth, awsrequest, credentials
        store = os.environ["AWS_ENDPOINT_URL"]
        conditions = {name: self.headers[name] for name in ("If-Match", "If-None-Match")
                      if name in self.headers and name != self.server.ignored}
        request = awsrequest.AWSRequest(self.command, store + self.path, conditions, self.body)
        auth.S3SigV4Auth(credentials.Credentials("dummy", "dummy"), "s3",
                         "us-east-1").add_auth(request)
        with contextlib.closing(http.client.HTTPConnection(store[len("http://"):])) as link:
            link.request(self.command, self.path, self.body, dict(request.headers))
            self.reply = link.getresponse()
            self.content = self.reply.read()
        return self.reply.status

    def serve(self):
        self.close_connection = True
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.server.is_down:
            return
        if self.command == "PUT" and self.path.startswith("/reports/fences/") and \
                self.server.faults:
            self.server.faults.pop(0)(self.forward)
            return
        self.server.statuses.append(self.forward())
        self.send_response(self.reply.status)
        self.send_header("ETag", self.reply.getheader("ETag", ""))
        self.send_header("Content-Length", len(self.content))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(self.content)

    do_GET = do_PUT = do_DELETE = serve

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def proxy(attempts=2, ignored=None):
    """Yields a proxy that drops the header `ignored`, and whose `s3` is a client of it. Each
    function in `faults` gets the forward() of one PUT of a head object, which is never answered."""
    import boto3
    from botocore.config import Config
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Forwarder) as server:
        server.ignored, server.faults, server.statuses, server.is_down = ignored, [], [], False
        server.s3 = boto3.client("s3", endpoint_url=f"http://127.0.0.1:{server.server_port}",
                                 config=Config(retries={"total_max_attempts": attempts}))
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield server
            assert not server.faults, "a fault was not injected"
        finally:
            server.shutdown()
