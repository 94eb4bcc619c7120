"""The pytest plugin, which pyproject.toml loads for every folder of tests/."""
import contextlib
import os

import pytest

from . import Administrator, Cluster, Subscriber, crashes
from .base import TREE
from .iceberg import Lakehouse
from .kafka_clients import Kafka
from .site import enter_namespaces, running_site

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


def pytest_addoption(parser):
    parser.addoption("--bin", default=os.path.join(TREE, "build", "release", "bin"), help="the directory of the programs under test")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call():
    try:
        with crashes.failing(Cluster.up_now):
            return (yield)
    except Exception:
        for running in Cluster.up_now:
            running.show_logs()
        raise


def cluster_for(node, bin_dir):
    marker = node.get_closest_marker("cluster")
    made = Cluster(bin_dir, **{"deliveries": 0, "analysts": 0, "archivists": 0, **(marker.kwargs if marker else {})})
    made.may_exit = set()
    return made


@pytest.fixture(scope="session")
def bin_dir(request):
    return os.path.abspath(request.config.getoption("--bin"))


@pytest.fixture(scope="module")
def cluster(request, bin_dir):
    """The cluster that a module's tests share. It has only the workers that the module's marker `cluster` asks for."""
    with cluster_for(request.node, bin_dir) as running:
        yield running


@pytest.fixture
def own_cluster(request, bin_dir):
    """A cluster for one test."""
    with cluster_for(request.node, bin_dir) as running:
        yield running


@pytest.fixture
def site(request, bin_dir):
    """Machines with links and disks that can be made slow, for one test. The marker `site` takes the arguments of Site."""
    if not enter_namespaces():
        pytest.skip("needs root to make network namespaces")
    marker = request.node.get_closest_marker("site")
    with running_site(bin_dir, **(marker.kwargs if marker else {})) as running:
        yield running


@pytest.fixture(scope="module")
def admin(cluster):
    return Administrator(cluster)


@pytest.fixture
def own_admin(own_cluster):
    return Administrator(own_cluster)


@pytest.fixture
def kafka(cluster, admin):
    """Kafka's clients of the administrator, for a cluster with kafka=True. They are closed after the test."""
    with Kafka.of(cluster, admin.key) as clients:
        yield clients


@pytest.fixture
def own_kafka(own_cluster, own_admin):
    with Kafka.of(own_cluster, own_admin.key) as clients:
        yield clients


@pytest.fixture
def subscribers():
    """subscribers(respond) starts a Subscriber, which ends with the test."""
    with contextlib.ExitStack() as stack:
        yield lambda *respond: stack.enter_context(Subscriber(*respond))


@pytest.fixture
def subscriber(subscribers):
    return subscribers()


@pytest.fixture(scope="session")
def lakehouse():
    with Lakehouse() as running:
        yield running
