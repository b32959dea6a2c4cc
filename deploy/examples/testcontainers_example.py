"""A pytest fixture that starts a development cell with Testcontainers, and a test that uses it.

It needs a container engine with the image, the package chubby-lock (docs/client-packages.md), and
`pip install testcontainers pytest`.
"""
from typing import Iterator

import pytest
from testcontainers.core.container import DockerContainer

import chubby

IMAGE = "chubby:0.9.0"
COMMAND = "dev --data /var/lib/chubby --replicas 1 --insecure-publish"


@pytest.fixture(scope="session")
def servers() -> Iterator[str]:
    """The address of the cell, at the port that the engine has chosen."""
    with DockerContainer(IMAGE).with_command(COMMAND).with_exposed_ports(7401) as container:
        # The engine accepts connections before the cell does, so this waits inside the container.
        status, output = container.exec("chubby ls --timeout 60s /ls/local")
        assert status == 0, output
        yield f"{container.get_container_host_ip()}:{container.get_exposed_port(7401)}"


def test_lock(servers: str) -> None:
    with chubby.Client(servers) as client:
        with client.lock("/ls/local/job") as hold:
            assert hold.token > 0
