"""An automated issuer of short-lived certificates, which takes no notice of faults."""
from __future__ import annotations

import datetime
import pathlib
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from script import SHORT_LIVES, Track

LIFETIME_S = 120


class Issuer(Track):
    name = "issuer"
    pauses_s = LIFETIME_S / 4, LIFETIME_S / 2

    def play(self) -> None:
        self.await_upgrade()
        self.deal([self.renew_all])

    def renew_all(self) -> None:
        with self.span(SHORT_LIVES):
            for file in pathlib.Path(self.c.tls_of("")).rglob("tls.crt"):
                self.renew(file)

    def renew(self, file: pathlib.Path) -> None:
        """Keeps the key, as `step ca renew` does. `chubby pki` issues only for whole days."""
        whose = "peers" if file.parent.name == "peer-port" else "clients"
        signer: Any = serialization.load_pem_private_key(
            pathlib.Path(self.c.tls_of("authority"), f"{whose}-ca.key").read_bytes(), None)
        old = x509.load_pem_x509_certificate(file.read_bytes())
        now = datetime.datetime.now(datetime.UTC)
        new = x509.CertificateBuilder(
            old.issuer, old.subject, old.public_key(), x509.random_serial_number(),
            now - datetime.timedelta(seconds=1), now + datetime.timedelta(seconds=LIFETIME_S),
            list(old.extensions)).sign(signer, hashes.SHA256())
        staged = file.with_suffix(".new")
        staged.write_bytes(new.public_bytes(serialization.Encoding.PEM))
        staged.chmod(0o644)
        staged.replace(file)
