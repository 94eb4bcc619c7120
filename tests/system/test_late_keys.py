"""A killed worker's upload arrives after its successor's, and the function returns other results by then."""
import base64
import json
import time

import pytest
from old_programs import programs_of

from delivery_trouble import Rig, Store
from harness import unique, wait_for
from harness.results import lose_results, result_streams

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1)

RECORDS = [{"id": 1}, {"id": 2}]
PARTITIONED = "--partition", "p=", "--prefix", "data/!{partitionKeyFromLambda:p}/"


class Delivery:
    """Until repeat(), the store takes the objects below `stuck`, but reports an error. A record whose key is None fails."""

    failure = "ProcessingFailed"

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
            return record | {"result": "Ok" if key else self.failure, "data": data, "metadata": {"partitionKeys": {"p": key or ""}}}
        return 200, {"records": [result(record) for record in request.json()["records"]]}

    def start(self, *options, records=RECORDS):
        self.rig.deliver(self.name, records, *self.options, *options)
        self.rig.waits(self.name, "InternalError")

    def restart(self, is_lost=False):
        self.rig.cluster.local("kill", "delivery-1")
        late, self.stuck = dict(self.store.objects), None
        if is_lost:
            lose_results(self.rig.cluster)
        self.rig.cluster.local("start", "delivery-1")
        return late

    def counted(self, outcome="delivered"):
        return wait_for("the batch", 120, lambda: json.loads(self.rig.ctl("describe", self.name, "--json").stdout)["counts"][outcome])

    def repeat(self, is_lost=False):
        late = self.restart(is_lost)
        self.counted()
        self.store.objects.update(late)

    def health_says(self, text):
        wait_for(text, 90, lambda: any(self.name in finding and text in finding for finding in map(
            str, json.loads(self.rig.cluster.run("weirctl", "health", "--json", check=False).stdout)["findings"])))

    def redrive(self, fails_again=False):
        """Returns the count of possible repeats, and whether the command warns of them."""
        def attempt():
            result = self.rig.ctl("redrive", self.name, "--json", check=False)
            return result if result.returncode == 0 or (fails_again and "possibly_repeated" in result.stdout) else None
        result = wait_for("the redrive", 60, attempt)
        assert (result.returncode != 0) == fails_again
        return json.loads(result.stdout).get("possibly_repeated"), "stored twice" in result.stderr

    def has_warned(self):
        return f"{self.name}: it goes on, but may have" in self.rig.cluster.log("delivery-1")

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


@pytest.mark.parametrize("options", [(*PARTITIONED, "--split", "json"), ("--prefix", "data/")], ids=["partitioned", "plain"])
def test_stored_results_are_repeated(delivery, options):
    """Keys, data and failures all change, and the store allows only writes."""
    delivery.keys[3], delivery.store.read_error = None, (403, "AccessDenied")
    delivery.start(*options, "--backup", "lake", "--backup-all", "--backup-prefix", f"{delivery.name}-all/",
                   records=[{"id": n, "pad": "x" * 200000} for n in (1, 2, 3)])
    delivery.keys, delivery.change = {1: "b", 2: None, 3: "a"}, lambda row: row | {"again": True}
    delivery.repeat()
    assert (delivery.ids(), delivery.failed_ids(), delivery.counted()) == ([1, 2], {3}, 2)
    assert len(delivery.rig.lines(f"{delivery.name}-all")) == 3


def test_stored_results_follow_a_correction(delivery, rig):
    rig.deliver(delivery.name, RECORDS, *[word.replace("raw", "rwa") for word in delivery.options], *PARTITIONED)
    rig.waits(delivery.name, "no bucket rwa")
    rig.ctl("update", delivery.name, "--bucket", "raw")
    rig.waits(delivery.name, "InternalError")
    delivery.keys[1] = "b"
    delivery.repeat()
    assert delivery.ids() == [1, 2]


def test_stored_results_serve_a_second_redrive(delivery, rig):
    delivery.keys = {1: None, 2: None}
    rig.deliver(delivery.name, RECORDS, *delivery.options, *PARTITIONED)
    delivery.counted("rejected")
    delivery.keys = {1: "a", 2: "b"}
    assert rig.ctl("redrive", delivery.name, check=False).returncode != 0
    delivery.keys[1], delivery.stuck = "b", None
    assert (delivery.redrive(), delivery.ids(), delivery.has_warned()) == ((0, False), [1, 2], False)
    assert not [key for key in delivery.store.objects if key.endswith(".results")]


def test_streams_end_with_their_shard_or_delivery(rig, cluster, subscribers):
    delivery, others = Delivery(rig, subscribers), result_streams(cluster)
    delivery.start(*PARTITIONED)
    [first] = result_streams(cluster) - others
    delivery.repeat()
    cluster.run("weirctl", "stream", "reshard", delivery.name, "2")
    rig.put(delivery.name, RECORDS)
    wait_for("the child's records", 60, lambda: len(delivery.ids()) == 4)
    wait_for("the parent's stream goes", 60, lambda: first not in result_streams(cluster))
    assert result_streams(cluster) - others
    rig.ctl("delete", delivery.name)
    wait_for("all streams go", 60, lambda: not result_streams(cluster))


def test_results_are_encrypted_like_their_source(delivery, rig, cluster):
    others = result_streams(cluster)
    rig.deliver(delivery.name, [], *delivery.options, *PARTITIONED)
    created = cluster.run("weirctl", "keyring", "create", "--alias", "alias/source").stdout
    cluster.run("weirctl", "stream", "encrypt", delivery.name, "--key", "alias/source")
    rig.put(delivery.name, RECORDS)
    rig.waits(delivery.name, "InternalError")
    [results] = result_streams(cluster) - others
    key = cluster.json("weirctl", "stream", "describe", results)["encryption_key"]
    assert key and key in created
    delivery.keys[1] = "b"
    delivery.repeat()
    assert delivery.ids() == [1, 2]


def test_a_full_stream_is_replaced(delivery, rig, cluster):
    others, delivery.stuck = result_streams(cluster), None
    delivery.change = lambda row: row | {"pad": "x" * 22_000_000}
    rig.deliver(delivery.name, [], *delivery.options)
    for count in range(1, 8):
        rig.put(delivery.name, RECORDS[:1])
        wait_for("the object", 60, lambda count=count: len(delivery.store.objects) == count)
    delivery.change = lambda row: row
    rig.put(delivery.name, RECORDS[:1])
    wait_for("the second stream alone", 60, lambda: [name[-2:] for name in result_streams(cluster) - others] == ["_2"])


def test_delivery_goes_on_if_no_stream_can_be_created(delivery, rig, cluster):
    delivery.stuck = None
    cluster.create(delivery.name, shards=1)
    cluster.wait_in_sync(delivery.name)
    cluster.configure("broker-3", "disk-reserve = 1000TiB")
    try:
        wait_for("the full disk", 60, lambda: "is full" in cluster.run("weirctl", "stream", "create", unique("probe"), "--no-wait", check=False).stderr)
        rig.put(delivery.name, RECORDS)
        rig.ctl("create", delivery.name, "--stream", delivery.name, "--interval", "500ms", "--error-prefix", "errors/", *delivery.options, *PARTITIONED)
        rig.waits(delivery.name, "cannot store the function's results")
        assert (delivery.counted(), delivery.ids()) == (2, [1, 2])
        delivery.health_says("without storing")
    finally:
        cluster.configure("broker-3", "disk-reserve = 64MiB")
    wait_for("the broker", 60, lambda: not cluster.run("weirctl", "stream", "create", unique("probe"), check=False).returncode)


def test_a_changed_key_loses_no_record(delivery):
    delivery.start(*PARTITIONED)
    delivery.keys[2] = "a"
    delivery.repeat(is_lost=True)
    assert set(delivery.ids()) == {1, 2}


def test_parts_of_one_record_swap_their_keys(delivery):
    delivery.start(*PARTITIONED, "--split", "json", records=['{"id": 1}{"id": 2}'])
    delivery.keys = {1: "b", 2: "a"}
    delivery.repeat(is_lost=True)
    assert set(delivery.ids()) == {1, 2}


def test_changed_data_with_the_same_keys_is_stored_once(delivery):
    delivery.start(*PARTITIONED)
    delivery.change = lambda row: row | {"again": True}
    delivery.repeat(is_lost=True)
    assert delivery.ids() == [1, 2]


@pytest.mark.parametrize("stuck", ["data", "{}-errors"], ids=["data", "errors"])
def test_another_record_fails_its_conversion(delivery, stuck):
    delivery.stuck = "raw/" + stuck.format(delivery.name)
    delivery.change = lambda row: row | {"n": "bad" if row["id"] == 1 else 0}
    delivery.start("--prefix", "data/", "--columns", "id int, n int")
    delivery.change = lambda row: row | {"n": "bad" if row["id"] == 2 else 0}
    delivery.repeat(is_lost=True)
    assert delivery.failed_ids() == {1, 2}


@pytest.mark.parametrize("directory, read_error",
                         [("!{timestamp:yyyy}/", None), ("!{timestamp:HH/mm/ss}/", None), ("!{timestamp:yyyy}/", (500, "InternalError"))],
                         ids=["one_directory", "two_directories", "failed_listing"])
def test_a_repaired_function_repeats_no_unpartitioned_object(delivery, rig, directory, read_error):
    name, delivery.keys[1] = delivery.name, None
    rig.cluster.create(name, shards=1)
    rig.put(name, RECORDS[:1])
    time.sleep(1.1)  # names have seconds
    rig.put(name, RECORDS[1:])
    rig.ctl("create", name, "--stream", name, *delivery.options, "--interval", "3s", "--prefix", f"data/{directory}",
            "--error-prefix", "errors/!{firehose:error-output-type}/")
    rig.waits(name, "InternalError")
    delivery.keys[1], delivery.store.read_error = "a", read_error
    delivery.restart(is_lost=True)
    if read_error:
        wait_for("the listing", 60, lambda: 1 in delivery.ids() or "earlier attempt's object" in rig.ctl("describe", name, "--json").stdout)
        delivery.store.read_error = None
    delivery.counted()
    assert delivery.ids() == [1, 2]


def test_a_target_that_becomes_an_iceberg_catalog_waits(delivery, rig):
    """Release 1.3 let a delivery into a directory have a table."""
    rig.ctl("target", "update", delivery.name, "--folder", str(rig.lake))
    rig.cluster.create(delivery.name, shards=1)
    rig.cluster.run(f"{programs_of('38eb943d6')}/weirctl", "delivery", "create", delivery.name, "--stream", delivery.name, "--interval", "500ms",
                    "--target", delivery.name, "--through", f"{delivery.name}-f", "--table", "db.t", "--columns", "id int", *PARTITIONED)
    rig.ctl("target", "update", delivery.name, "--iceberg", str(rig.lake))
    rig.kill_worker()  # the next one knows only the catalog
    rig.put(delivery.name, RECORDS)
    rig.waits(delivery.name, "both a function and partition keys")
    rig.ctl("update", delivery.name, "--partition", "", "--prefix", "")
    wait_for("the commit", 60, lambda: json.loads(rig.ctl("describe", delivery.name, "--json").stdout)["counts"]["delivered"] == 2)


def test_a_move_to_a_function_is_not_taken_for_1_0(delivery, rig, subscribers):
    rig.ctl("target", "update", f"{delivery.name}-f", "--function", subscribers(lambda r: 503 if delivery.stuck else delivery.respond(r)).url)
    rig.deliver(delivery.name, RECORDS, "--target", delivery.name, "--bucket", "rwa", "--prefix", "data/")
    rig.waits(delivery.name, "no bucket rwa")
    rig.ctl("update", delivery.name, *delivery.options)
    rig.waits(delivery.name, "503")
    delivery.repeat()
    assert (delivery.ids(), delivery.has_warned()) == ([1, 2], False)
