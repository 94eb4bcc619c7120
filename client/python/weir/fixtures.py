"""The pytest plugin of the wheel (docs/using/dev.md)."""
from collections.abc import Iterator

import pytest  # type: ignore[import]

from . import Cluster, dev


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
        yield cluster


@pytest.fixture(scope="session")
def weir_session() -> Iterator[Cluster]:
    """Like weir, but one cluster for all tests."""
    with dev() as cluster:
        yield cluster
