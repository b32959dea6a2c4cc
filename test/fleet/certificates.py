"""Issues thousands of client certificates, much faster than `chubby pki issue` could."""
from __future__ import annotations

import pathlib
from typing import Any

from lib import cases


def issue(c: Any, count: int) -> str:
    """Returns a directory with the subdirectories 0 to count - 1. Their certificates are copies of
    one from `chubby pki`, each with its own serial number and principal."""
    try:
        from cryptography import x509
        from cryptography.hazmat.primitives import hashes, serialization
    except ImportError:
        raise cases.Skipped("this needs the package python3-cryptography") from None
    source, top = pathlib.Path(c.certificate("model")), pathlib.Path(c.tls_of("fleet"))
    signer: Any = serialization.load_pem_private_key(
        pathlib.Path(c.tls_of("authority"), "clients-ca.key").read_bytes(), None)
    model = x509.load_pem_x509_certificate((source / "tls.crt").read_bytes())
    builder = x509.CertificateBuilder(
        model.issuer, model.subject, model.public_key(), None, model.not_valid_before,
        model.not_valid_after,
        [e for e in model.extensions if not isinstance(e.value, x509.SubjectAlternativeName)])
    for i in range(count):
        name = x509.UniformResourceIdentifier(f"spiffe://{c.name}/client/host-{i}")
        certificate = builder.serial_number(i + 1).add_extension(
            x509.SubjectAlternativeName([name]), False).sign(signer, hashes.SHA256())
        directory = top / str(i)
        directory.mkdir(parents=True)
        (directory / "tls.crt").write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
        for shared in "tls.key", "ca.crt":
            (directory / shared).symlink_to(source / shared)
    return str(top)
