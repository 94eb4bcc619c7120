import pytest

from harness import Subscriber
from harness.oidc import Provider

from .site import Site


@pytest.fixture(scope="module")
def site(cluster, tmp_path_factory):
    with Subscriber() as server, Provider(tmp_path_factory.mktemp("oidc")) as provider:
        yield Site(cluster, server, provider)
