"""Checks that a CA rotation locks out the old certificates."""
from __future__ import annotations

import os
import shutil
import socket
import ssl

from lib.authorities import Authorities

from deployment import Deployment
from timeline import PATIENCE_S


class Rotation(Authorities):
    def __init__(self, c: Deployment) -> None:
        super().__init__(c)
        self.c = c
        # These are never renewed. They trust both CAs, so only the replica can refuse.
        self.old_client, self.old_replica = c.path("old-client"), c.path("old-replica")
        c.pki("issue", "client", "forgotten", "--pki", self.ca, "--out", self.old_client)
        shutil.copytree(c.tls_of(min(c.ids)), self.old_replica)
        c.pki("renew", self.old_replica, "--pki", self.ca)

    def peer_port_accepts(self, i: int, replica: str) -> bool:
        """A server that accepts the certificate sends its HTTP/2 settings."""
        context = ssl.create_default_context(cafile=f"{replica}/peer-port/ca.crt")
        context.check_hostname = False
        context.load_cert_chain(f"{replica}/peer-port/tls.crt", f"{replica}/peer-port/tls.key")
        context.set_alpn_protocols(["h2"])
        host, _, port = self.c.peers_at(i).partition(":")
        with socket.create_connection((host, int(port)), PATIENCE_S) as plain:
            try:
                with context.wrap_socket(plain) as connection:
                    return bool(connection.recv(1))
            except ssl.SSLCertVerificationError:
                raise
            except (ssl.SSLError, ConnectionError):
                return False

    def check_old_accepted(self) -> None:
        self.c.chubby("ls", "/ls/local", "--timeout", "50s", tls=self.old_client)
        for i in self.c.ids:
            assert self.peer_port_accepts(i, self.old_replica), \
                f"machine {i} refuses a peer certificate of the old CA before the third round"

    def check_old_refused(self) -> int:
        """Tries both ports of every replica, and returns the number of refusals."""
        for i in self.c.ids:
            self.c.refuses(os.EX_NOPERM, "it refuses the certificate in tls.crt", "ls",
                           "/ls/local", tls=self.old_client, servers=self.c.clients_at(i))
            assert not self.peer_port_accepts(i, self.old_replica), \
                f"machine {i} still accepts a peer certificate of the old CA"
        return 2 * len(self.c.ids)

    def finish(self) -> None:
        super().finish()
        for directory in self.old_client, self.old_replica:
            shutil.rmtree(directory)
