"""The daemon builds and works with the newest gRPC, which comes from conda-forge.

The installation stays in build/test/grpc_versions. Delete that directory to get a newer gRPC.
"""
import os
import pathlib
import re
import subprocess

from lib import cases, release
from lib import cell as cells
from lib.cases import case, long_case

ROOM = pathlib.Path(cells.BUILD, "test", "grpc_versions")
NEWEST = "libgrpc>=1.83"
# An empty value selects gRPC's defaults, under which it names connections by address.
DEFAULT_THREADS = {"GRPC_EXPERIMENTS": ""}


def quietly(*command, **how):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=False, **how)
    assert done.returncode == 0, f"{command} failed:\n{done.stdout[-6000:]}"
    return done.stdout


def configured(package, *options):
    """Installs that gRPC, and returns a build directory for it."""
    cases.needs("micromamba")
    prefix = ROOM / package.replace(">=", "-since-").replace("=", "-")
    build = prefix / ("build" + "".join(options).replace("=", "-"))
    if not (prefix / "include/grpc/grpc.h").exists():
        quietly("micromamba", "create", "-q", "-y", "-p", prefix, "--override-channels", "-c",
                "conda-forge", package)
    if not (build / "build.ninja").exists():
        quietly("meson", "setup", f"-Dgrpc_prefix={prefix}", "-Dwerror=true", "-Ddebug=false",
                *options, build, cells.TOP)
    return build


def with_daemon_for(package):
    """Returns a build directory with a new daemon, and with this build's tool and test programs."""
    build = configured(package, "-Dtests=false", "-Doptimization=0")
    quietly("ninja", "-C", build, "daemon/chubbyd")
    for borrowed in "cli/chubby", "test":
        if not (build / borrowed).is_symlink():
            (build / borrowed).symlink_to(pathlib.Path(cells.BUILD, borrowed))
    return build


def run_test(build, *words, **variables):
    quietly(os.path.join(cells.TOP, "test/cell/run"), *words,
            env={**os.environ, "CHUBBY_BUILD": str(build), **variables})


@case
def newest():
    """the newest gRPC keeps identities under both threading models, and times out links"""
    build = with_daemon_for(NEWEST)
    run_test(build, "identity")
    run_test(build, "handshake")
    run_test(build, "identity", "own_identity", "bound_client", "beside_plaintext",
             **DEFAULT_THREADS)
    run_test(build, "tls", "replaced")
    run_test(build, "slow_handshakes")


@case
def reported():
    """`chubbyd version --verbose` names the libraries"""
    for daemon in cells.CHUBBYD, with_daemon_for(NEWEST) / "daemon/chubbyd":
        said = subprocess.check_output([daemon, "version", "--verbose"], text=True)
        assert re.fullmatch(r"chubbyd \S+\ngRPC .+ \(core [\d.]+\)\nOpenSSL \d\S+\nSQLite 3\S+\n",
                            said), said


@case
def mixed():
    """the previous release and replicas with the system's and the newest gRPC form one TLS cell"""
    older = os.path.join(release.built(), "daemon/chubbyd")
    with cells.Cell(3, tls=True, maker=older, started=False) as c:
        c.programs = {1: older, 3: str(with_daemon_for(NEWEST) / "daemon/chubbyd")}
        c.start()
        holder = c.hold_lock("/ls/local/job")
        token = c.locks()[0]["holders"][0]["token"]
        # Each pair of replicas is the only quorum once.
        for i in 1, 2, 3:
            c.stop(i)
            c.chubby("put", f"/ls/local/without-{i}", stdin="written")
            c.start(i)
            c.wait_whole()
        for i in 1, 2, 3:
            assert c.chubby("cat", f"/ls/local/without-{i}").stdout == "written"
        assert c.locks()[0]["holders"][0]["token"] == token and holder.poll() is None


@long_case
def whole():
    """the network, TLS, access and gray-failure tests pass with the newest gRPC"""
    build = configured(NEWEST)
    # The variable that selects this case would also select the long cases of these tests.
    quietly("env", "-u", "CHUBBY_TEST_LONG",
            "meson", "test", "-C", build, "--print-errorlogs", "--num-processes", "4", "net",
            "net_backlog", "net_flood", "net_lane", "net_peer", "net_stream", "net_tls", "tls",
            "access", "security", "standard", "bad_master", "slow_disks", "slow_handshakes",
            "thin_links")
