"""A killed worker's upload arrives after its successor's, for which the function has returned other results."""
import base64
import json
import time

import pytest
from old_programs import programs_of

from delivery_trouble import Rig, Store
from harness import unique, wait_for

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1)

RECORDS = [{"id": 1}, {"id": 2}]
PARTITIONED = "--partition", "p=", "--prefix", "data/!{partitionKeyFromLambda:p}/"


class Delivery:
    """Until repeat(), the store takes the objects below `stuck`, but reports an error. A record whose key is None fails."""

    def __init__(self, rig, subscribers):
        self.rig, self.name, self.keys, self.change, self.stuck = rig, unique("late"), {1: "a", 2: "b"}, lambda row: row, "raw/data/"
        rig.ctl("target", "create", f"{self.name}-f", "--function", subscribers(self.respond).url)
        self.store = Store(rig, self.name)
        self.store.code_of = lambda key: 500 if self.stuck and key.startswith(self.stuck) else 200
        self.options = "--target", self.name, "--bucket", "raw", "--through", f"{self.name}-f"

    def respond(self, request):
        def result(record):
            row = json.loads(base64.b64decode(record["data"]))
            key, data = self.keys[row["id"]], base64.b64encode(json.dumps(self.change(row)).encode()).decode()
            return record | {"result": "Ok" if key else "ProcessingFailed", "data": data, "metadata": {"partitionKeys": {"p": key or ""}}}
        return 200, {"records": [result(record) for record in request.json()["records"]]}

    def start(self, *options, records=RECORDS):
        self.rig.deliver(self.name, records, *self.options, *options)
        self.rig.waits(self.name, "InternalError")

    def repeat(self, is_late=True):
        self.rig.cluster.local("kill", "delivery-1")
        late, self.stuck = dict(self.store.objects), None
        self.rig.cluster.local("start", "delivery-1")
        wait_for("the repetition", 60, lambda: json.loads(self.rig.ctl("describe", self.name, "--json").stdout)["counts"]["delivered"])
        self.store.objects.update(late if is_late else {})

    def ids(self):
        return [json.loads(line)["id"] for line in self.store.lines("raw/data/")]

    def failed_ids(self):
        return {json.loads(base64.b64decode(json.loads(line)["rawData"]))["id"] for line in self.store.lines(f"raw/{self.name}-errors/")}


@pytest.fixture(scope="module")
def rig(cluster):
    return Rig(cluster)


@pytest.fixture
def delivery(rig, subscribers):
    made = Delivery(rig, subscribers)
    yield made
    rig.ctl("delete", made.name)


def test_a_changed_key_loses_no_record(delivery):
    delivery.start(*PARTITIONED)
    delivery.keys[2] = "a"
    delivery.repeat()
    assert set(delivery.ids()) == {1, 2}


def test_parts_of_one_record_swap_their_keys(delivery):
    delivery.start(*PARTITIONED, "--split", "json", records=['{"id": 1}{"id": 2}'])
    delivery.keys = {1: "b", 2: "a"}
    delivery.repeat()
    assert set(delivery.ids()) == {1, 2}


def test_changed_data_with_the_same_keys_is_stored_once(delivery):
    delivery.start(*PARTITIONED)
    delivery.change = lambda row: row | {"again": True}
    delivery.repeat()
    assert delivery.ids() == [1, 2]


@pytest.mark.parametrize("stuck", ["data", "{}-errors"], ids=["data", "errors"])
def test_another_record_fails_its_conversion(delivery, stuck):
    delivery.stuck = "raw/" + stuck.format(delivery.name)
    delivery.change = lambda row: row | {"n": "bad" if row["id"] == 1 else 0}
    delivery.start("--prefix", "data/", "--columns", "id int, n int")
    delivery.change = lambda row: row | {"n": "bad" if row["id"] == 2 else 0}
    delivery.repeat()
    assert delivery.failed_ids() == {1, 2}


@pytest.mark.parametrize("directory", ["!{timestamp:yyyy}/", "!{timestamp:HH/mm/ss}/"], ids=["one_directory", "two_directories"])
def test_a_repaired_function_repeats_no_unpartitioned_object(delivery, rig, directory):
    name, delivery.keys[1] = delivery.name, None
    rig.cluster.create(name, shards=1)
    rig.put(name, RECORDS[:1])
    time.sleep(1.1)  # names have seconds
    rig.put(name, RECORDS[1:])
    rig.ctl("create", name, "--stream", name, *delivery.options, "--interval", "3s", "--prefix", f"data/{directory}",
            "--error-prefix", "errors/!{firehose:error-output-type}/")
    rig.waits(name, "InternalError")
    delivery.keys[1] = "a"
    delivery.repeat(is_late=False)
    assert delivery.ids() == [1, 2]


def test_a_target_that_becomes_an_iceberg_catalog_waits(delivery, rig):
    rig.ctl("target", "update", delivery.name, "--folder", str(rig.lake))
    rig.deliver(delivery.name, [], "--target", delivery.name, "--through", f"{delivery.name}-f", "--table", "db.t", "--columns", "id int", *PARTITIONED)
    rig.ctl("target", "update", delivery.name, "--iceberg", str(rig.lake))
    rig.kill_worker()  # the next one knows only the catalog
    rig.put(delivery.name, RECORDS)
    rig.waits(delivery.name, "both a function and partition keys")
    rig.ctl("update", delivery.name, "--partition", "", "--prefix", "")
    wait_for("the commit", 60, lambda: json.loads(rig.ctl("describe", delivery.name, "--json").stdout)["counts"]["delivered"] == 2)


@pytest.mark.parametrize("key, ids", [("b", [1, 2]), ("a", [1, 1, 2])], ids=["stable", "changed"])
def test_release_1_0_has_begun(delivery, cluster, key, ids):
    cluster.local("restart", "delivery-1", "--bin", programs_of("2ec14c71"))
    delivery.start(*PARTITIONED)
    delivery.keys[2] = key
    delivery.repeat()
    assert delivery.ids() == ids


def test_release_1_0_does_not_take_over(delivery, cluster):
    delivery.start(*PARTITIONED)
    cluster.local("restart", "delivery-1", "--bin", programs_of("2ec14c71"))
    delivery.rig.waits(delivery.name, "upgrade this one")
    delivery.repeat()
    assert delivery.ids() == [1, 2]
