"""The stamps by which controllers recognize recent copies of brokers' disks."""
import os

import pytest

from harness import wait_for
from test_identity import data, wait_finding, wait_whole

pytestmark = pytest.mark.cluster(controllers=1)


@pytest.fixture
def c(own_cluster):
    own_cluster.create("kept", 1)
    own_cluster.run("weir", "put", "kept", stdin="record\n")
    wait_whole(own_cluster)
    return own_cluster


def test_health_reports_a_write_of_the_stamps_that_hangs(c):
    pipe = data(c, "controller-1") / "stamps.new"
    wait_for("no write is under way", 30, lambda: c.run("mkfifo", pipe, check=False).returncode == 0)
    c.create("change", 1)
    wait_finding(c, "stamps_not_stored")
    with open(os.open(pipe, os.O_RDWR), "rb"):
        pipe.unlink()
        wait_whole(c)
