"""The pytest plugin of the chubby package: the fixtures `chubby_cell` and `chubby_client`.

pytest loads this module in every project that has the package installed. It therefore imports
chubby only when a test uses a fixture, because that import fails without the C library.
"""
from __future__ import annotations

from typing import TYPE_CHECKING, Iterator

import pytest

if TYPE_CHECKING:
    import chubby.testing


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "chubby_cell(replicas=1, name=None, tls=False): options for the test's cell")


@pytest.fixture
def chubby_cell(request: pytest.FixtureRequest,
                monkeypatch: pytest.MonkeyPatch) -> Iterator[chubby.testing.Cell]:
    """A new cell for this test. The environment variables of chubby point to it."""
    import multiprocessing

    from chubby.testing import Cell

    marker = request.node.get_closest_marker("chubby_cell")
    with Cell(*marker.args, **marker.kwargs) if marker else Cell() as cell:
        for name, value in cell.env.items():
            monkeypatch.setenv(name, value)
        # A fork server would give its workers the variables of the test that first used it.
        method = multiprocessing.get_start_method(allow_none=True)
        if method is None:  # The test may still call set_start_method(), which works only once.
            monkeypatch.setattr("multiprocessing.context._default_context._default_context",
                                multiprocessing.get_context("spawn"))
        elif method == "forkserver":
            multiprocessing.set_start_method("spawn", force=True)
        yield cell
        multiprocessing.set_start_method(method, force=True)


@pytest.fixture
def chubby_client(chubby_cell: chubby.testing.Cell) -> chubby.Client:
    """A client of the test's cell, which is closed after the test."""
    return chubby_cell.client()
