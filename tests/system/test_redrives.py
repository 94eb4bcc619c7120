"""A redrive follows one that was interrupted or still runs, and the function returns other results by then."""
import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from old_programs import programs_of
from test_late_keys import PARTITIONED, RECORDS, Delivery

from delivery_trouble import Rig
from harness import wait_for
from harness.postgres import Postgres

pytestmark = pytest.mark.cluster(controllers=1, deliveries=2)

PLAIN = "--prefix", "data/"
QUIET, WARNED = (0, False), (2, True)


@pytest.fixture(scope="module")
def rig(cluster):
    cluster.local("term", "delivery-2")
    return Rig(cluster)


@pytest.fixture
def delivery(rig, subscribers):
    made = Delivery(rig, subscribers)
    yield made
    rig.ctl("delete", made.name)


@contextlib.contextmanager
def release_1_0(cluster):
    cluster.local("restart", "delivery-1", "--bin", programs_of("2ec14c71"))
    yield
    cluster.local("restart", "delivery-1")


def reject(delivery, *options):
    delivery.keys = {1: None, 2: None}
    delivery.rig.deliver(delivery.name, RECORDS, *delivery.options, *options)
    delivery.rig.wait(delivery.name, delivery.failed_ids, {1, 2})


def interrupt(delivery, keys):
    delivery.keys = keys
    wait_for("an upload", 60, lambda: "InternalError" in delivery.rig.ctl("redrive", delivery.name, check=False).stderr)
    delivery.keys, delivery.stuck = {1: "a", 2: "b"}, None


def data_keys(delivery):
    return [key for key in list(delivery.store.objects) if key.startswith("raw/data/")]


def test_errors_of_1_0_raise_no_alarm(delivery, cluster):
    with release_1_0(cluster):
        reject(delivery, *PLAIN)
    delivery.keys, delivery.stuck = {1: "a", 2: "b"}, None
    assert (delivery.redrive(), delivery.ids()) == (QUIET, [1, 2])


@pytest.mark.parametrize("options, stuck", [(PLAIN, "data"), (PARTITIONED, "data"), (PLAIN, "{}-errors")], ids=["plain", "partitioned", "errors"])
def test_leftovers_of_1_0_are_replaced(delivery, cluster, options, stuck):
    reject(delivery, *options)
    delivery.stuck = "raw/" + stuck.format(delivery.name)
    with release_1_0(cluster):
        interrupt(delivery, {1: "c/%", 2: None})
    assert (delivery.redrive(), delivery.redrive(), delivery.ids()) == (QUIET, QUIET, [1, 2])


def test_errors_from_before_the_function(delivery, rig, cluster):
    """The third record's object has the same time and partition as the leftover, and must stay."""
    with release_1_0(cluster):
        delivery.stuck = None
        rig.deliver(delivery.name, [*RECORDS, {"id": 3, "p": "c"}], "--target", delivery.name, "--bucket", "raw",
                    "--partition", "p=.p", "--prefix", "data/!{partitionKeyFromQuery:p}/")
        rig.wait(delivery.name, delivery.failed_ids, {1, 2})
        rig.ctl("update", delivery.name, *delivery.options, *PARTITIONED)
        delivery.stuck = "raw/data/"
        interrupt(delivery, {1: "c", 2: "c"})
    assert (delivery.redrive(), delivery.ids()) == (QUIET, [1, 2, 3])


def test_an_equal_object_of_1_0_is_kept(delivery, cluster):
    reject(delivery, *PLAIN)
    with release_1_0(cluster):
        interrupt(delivery, {1: "a", 2: "b"})
    before = data_keys(delivery)
    assert (delivery.redrive(), data_keys(delivery)) == (QUIET, before)


def test_a_late_upload_of_1_0_is_deleted(delivery, cluster):
    reject(delivery, *PLAIN)
    with release_1_0(cluster):
        interrupt(delivery, {1: "a", 2: None})
    late = {key: delivery.store.objects.pop(key) for key in data_keys(delivery)}
    assert delivery.redrive() == QUIET
    delivery.store.objects.update(late)
    wait_for("the second search", 25, lambda: delivery.ids() == [1, 2])


def test_names_that_hide_a_key_are_reported(delivery):
    reject(delivery, "--partition", "p=,id=.id", *PARTITIONED[2:])
    delivery.keys, delivery.stuck = {1: "a", 2: "b"}, None
    assert delivery.redrive() == WARNED
    delivery.health_says("cannot tell")


def test_an_update_in_between_is_reported(delivery, rig):
    reject(delivery, *PLAIN)
    interrupt(delivery, {1: "a", 2: "b"})
    rig.ctl("update", delivery.name, "--prefix", "other/")
    assert delivery.redrive() == WARNED


def test_a_directory(delivery, rig, cluster):
    name, delivery.keys = delivery.name, {1: None, 2: None}
    rig.deliver(name, RECORDS, "--target", "lake", "--through", f"{name}-f", *PARTITIONED)
    delivery.counted("rejected")
    (rig.lake / "data").mkdir(exist_ok=True)
    (rig.lake / "data" / "blocked").touch()
    delivery.keys = {1: "c", 2: "blocked"}
    with release_1_0(cluster):
        wait_for("a file", 60, lambda: rig.ctl("redrive", name, check=False).returncode and rig.lines("data"))
    delivery.keys = {1: "a", 2: "b"}
    assert (delivery.redrive(), len(rig.lines("data"))) == (QUIET, 2)


def test_a_table_gets_no_row_of_1_0_again(delivery, rig, cluster):
    """The number of that release's mark depends on whether the first record has failed."""
    name, delivery.keys = delivery.name, {1: None, 2: None}
    with contextlib.closing(Postgres()) as database:
        database.run("CREATE TABLE t (id int)")
        rig.ctl("target", "create", "db", "--postgres", database.url)
        rig.deliver(name, RECORDS, "--target", "db", "--table", "t", "--columns", "id int", "--through", f"{name}-f",
                    "--backup", name, "--backup-bucket", "raw")
        delivery.counted("rejected")
        before, delivery.stuck = dict(delivery.store.objects), "raw/"
        with release_1_0(cluster):
            interrupt(delivery, {1: None, 2: "b"})
        delivery.store.objects = before
        assert (delivery.redrive(), database.rows("TABLE t")) == (WARNED, [{"id": 2}])


def test_two_redrives_at_once(delivery, rig, cluster):
    """The first one's results arrive after the second has sent some of its own."""
    def hold_first_results(key):
        if key.endswith(".results") and not is_held.is_set():
            is_held.set()
            may_arrive.wait(90)
        return code_of(key)

    reject(delivery, *PARTITIONED)
    is_held, may_arrive, code_of = threading.Event(), threading.Event(), delivery.store.code_of
    delivery.keys, delivery.store.code_of = {1: "c", 2: "c"}, hold_first_results
    with ThreadPoolExecutor() as pool:
        pool.submit(rig.ctl, "redrive", delivery.name, "--timeout", "3s", check=False)
        assert is_held.wait(60)
        cluster.local("stop", "delivery-1")
    try:
        cluster.local("start", "delivery-2")
        interrupt(delivery, {1: "a", 2: "b"})
        before = dict(delivery.store.objects)
        may_arrive.set()
        wait_for("the late results", 10, lambda: delivery.store.objects != before)
    finally:
        cluster.local("cont", "delivery-1")
        cluster.local("term", "delivery-2")
    assert (delivery.redrive(), delivery.ids()) == (QUIET, [1, 2])
