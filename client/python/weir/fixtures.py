"""The pytest plugin of the wheel (docs/using/dev.md)."""
import importlib
from collections.abc import Iterator
from typing import Any

import pytest  # type: ignore[import]

from . import Cluster, dev


class _ClusterAndPackage(Cluster):
    """In a test, the fixture hides the package of the same name. So it stands for that too, as in weir.Client()."""

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") and name != "__version__":
            raise AttributeError(name)
        return importlib.import_module("weir.aio") if name == "aio" else getattr(importlib.import_module("weir"), name)


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "weir(*options): options of `weir dev` for the fixture weir")


def pytest_runtest_setup(item: pytest.Item) -> None:
    fixtures = getattr(item, "fixturenames", ())
    if item.get_closest_marker("weir") and "weir_session" in fixtures and "weir" not in fixtures:
        pytest.fail("weir_session takes no options: use the fixture weir, or `with weir.dev(OPTION...)` in a session fixture", pytrace=False)


@pytest.fixture
def weir(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """An empty Weir cluster for this test. AWS_ENDPOINT_URL and test keys are set while it runs."""
    with dev(*(str(option) for marker in request.node.iter_markers("weir") for option in marker.args)) as cluster:
        yield _ClusterAndPackage(*cluster)


@pytest.fixture(scope="session")
def weir_session() -> Iterator[Cluster]:
    """Like weir, but one cluster for all tests."""
    with dev() as cluster:
        yield cluster


@pytest.fixture
def weir_empty(weir_session: Cluster) -> Cluster:
    """The cluster of weir_session, emptied for this test. That is quicker than starting one, and clients can be shared."""
    weir_session.reset()
    return weir_session
