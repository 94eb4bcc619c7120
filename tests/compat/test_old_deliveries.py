"""A worker of release 1.0 stored no results of its function. What it left unfinished loses no record, and repeats are reported."""
import pytest
from old_programs import programs_of
from test_late_keys import PARTITIONED, Delivery
from test_redrives import PLAIN, QUIET, WARNED, expect_report, interrupt, reject, reject_rows

from delivery_trouble import Rig
from harness import Cluster


@pytest.fixture
def delivery(subscribers):
    with Cluster(programs_of("2ec14c71"), controllers=1, deliveries=1, analysts=0, archivists=0) as cluster:
        yield Delivery(Rig(cluster), subscribers)


def test_an_unfinished_batch_is_stored_again_and_reported(delivery, bin_dir):
    delivery.keys[2] = None
    delivery.start(*PLAIN)
    delivery.rig.cluster.local("kill", "delivery-1")
    delivery.keys[2], delivery.stuck = "b", None
    delivery.rig.cluster.upgrade(bin_dir)
    delivery.counted()
    assert sorted(delivery.ids()) == [1, 1, 2]
    delivery.health_says("1.0 left the batch unfinished")


def test_error_objects_are_redriven_without_an_alarm(delivery, bin_dir):
    reject(delivery, *PLAIN)
    delivery.rig.cluster.upgrade(bin_dir)
    delivery.keys, delivery.stuck = {1: "a", 2: "b"}, None
    assert (delivery.redrive(), delivery.ids()) == (QUIET, [1, 2])


@pytest.mark.parametrize("options", [PLAIN, PARTITIONED], ids=["plain", "partitioned"])
def test_the_objects_of_an_interrupted_redrive_are_reported(delivery, bin_dir, options):
    reject(delivery, *options)
    before = set(delivery.store.objects)
    interrupt(delivery, {1: "c/%", 2: None})
    leftovers = set(delivery.store.objects) - before
    delivery.rig.cluster.upgrade(bin_dir)
    expect_report(delivery, leftovers)


def test_a_search_that_cannot_be_complete_is_reported(delivery, bin_dir):
    reject(delivery, "--partition", "p=,id=.id", *PARTITIONED[2:])
    delivery.rig.cluster.upgrade(bin_dir)
    delivery.keys, delivery.stuck = {1: "a", 2: "b"}, None
    assert delivery.redrive() == WARNED
    delivery.health_says("cannot tell")


def test_a_table_gets_no_row_again(delivery, bin_dir):
    """The number of that release's mark depends on whether the first record has failed."""
    with reject_rows(delivery, delivery.rig) as database:
        before, delivery.stuck = dict(delivery.store.objects), "raw/"
        interrupt(delivery, {1: None, 2: "b"})
        delivery.rig.cluster.upgrade(bin_dir)
        delivery.store.objects = before
        assert (delivery.redrive(fails_again=True), database.rows("TABLE t")) == (WARNED, [{"id": 2}])
