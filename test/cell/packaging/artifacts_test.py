"""deploy/artifacts: its checks, checksums and SBOM. Other tests cover the scripts that it runs."""
import hashlib
import json
import pathlib
import subprocess
import tempfile
import zipfile

from lib.cases import case
from lib.cell import CHUBBY, TOP
from roots import run


def artifacts(out, *words, status=0):
    r = subprocess.run([f"{TOP}/deploy/artifacts", "--allow-dirty", f"--out={out}", *words],
                       capture_output=True, text=True, check=False)
    assert r.returncode == status, r
    return r.stderr if status else r.stdout.splitlines()


def python_stem():
    return "chubby_lock-" + run(CHUBBY, "--version").split()[1]


@case
def checksums_and_sbom():
    """checksums and the SBOM cover new and earlier parts; the wheel without a library is omitted"""
    with tempfile.TemporaryDirectory(suffix=" dist") as room:
        out = pathlib.Path(room)
        wheel = out / f"{python_stem()}-py3-none-manylinux_2_28_x86_64.whl"
        with zipfile.ZipFile(wheel, "w") as packed:
            packed.writestr("chubby/THIRD-PARTY-NOTICES", "==== openssl 3.6.5, of conda-forge\n"
                            "==== zlib 1:1.2+dfsg-1, of Debian\n")
        printed = artifacts(out, "sdist")
        assert artifacts(out, "sdist") == printed
        sums, sbom, *files = map(pathlib.Path, printed)
        assert files == [wheel, out / f"{python_stem()}.tar.gz"], files
        assert sums.read_text() == "".join(
            f"{hashlib.sha256(f.read_bytes()).hexdigest()}  {f.name}\n" for f in (sbom, *files))
        bill = json.loads(sbom.read_text())
        parts = {part["bom-ref"]: part for part in bill["components"]}
        contents = {row["ref"]: row["dependsOn"] for row in bill["dependencies"]}
        assert contents["chubby"] == [file.name for file in files], contents
        openssl, zlib = (parts[name] for name in contents[wheel.name])
        assert openssl["cpe"] == "cpe:2.3:a:openssl:openssl:3.6.5:*:*:*:*:*:*:*", openssl
        assert "/zlib@1%3A1.2%2Bdfsg-1?" in zlib["purl"], zlib

        wheel.write_bytes(b"truncated")
        assert wheel.name in artifacts(out, "sdist", status=1)
        assert not sums.exists()


@case
def refusals():
    """wrong arguments, and files that must not be published, are refused before any build"""
    with tempfile.TemporaryDirectory() as room:
        out = pathlib.Path(room)
        assert "unknown part 'rpm'" in artifacts(out, "sdist", "rpm", status=64)
        assert "outside" in artifacts(out, "sdist", "--work", out / "work", status=64)
        for name in "ca.key", "chubby-0.1.0.tar.gz", f"{python_stem()}-py3-none-any.whl":
            (out / name).touch()
            assert name in artifacts(out, "sdist", status=1)
            (out / name).unlink()
        assert not list(out.iterdir())
