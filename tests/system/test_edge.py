"""Deliveries from edges into a stream of another cluster, the centre."""
import collections
import contextlib
import json
import os
import re
import signal
from unittest import mock

import pytest

from archive_restore import fetch_state, lose, restore, wait_safe
from archived import archived
from harness import Administrator, Cluster, wait_for
from harness.base import FAKETIME, Failed, wait_until
from harness.clients import unique
from harness.feeder import Feeder
from harness.flows import counts_of, crash, expect_counts, finding
from harness.kafka_clients import Kafka
from harness.kafka_partition import Partition
from harness.network import HUB
from markdown import blocks
from old_programs import programs_of, releases

KEYS = 23
BURST = 3000  # records; more than a producer has on its way
TWICE = "may have stored records twice"


def small_cluster(bin_dir, deliveries, kafka=False):
    return Cluster(bin_dir, controllers=1, deliveries=deliveries, analysts=0, archivists=0, kafka=kafka, controller_settings=["lease-term=3s"])


@pytest.fixture(scope="module")
def centre(bin_dir):
    with small_cluster(bin_dir, 0, kafka=True) as running:
        yield running


@pytest.fixture(scope="module")
def edge(bin_dir):
    with small_cluster(bin_dir, 2, kafka=True) as running:
        yield running


@contextlib.contextmanager
def frozen(cluster, names):
    pids = [cluster.pid(name) for name in names]
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def bytes_read(pid):
    """From its sockets and files."""
    with open(f"/proc/{pid}/io", encoding="ascii") as file:
        return int(re.search(r"rchar: (\d+)", file.read())[1])


class Link:
    """A stream at the edge and its delivery, all of one name, into the stream `into` of the centre."""

    def __init__(self, edge, centre, *options, into=None, shards=2, starts=True):
        self.edge, self.centre, self.name, self.count = edge, centre, unique("up"), 0
        self.into = into or self.name
        edge.create(self.name, shards)
        if not into:
            centre.create(self.into, shards)
        self.key = centre.json("weirctl", "key", "create", self.name, "--no-policy")
        centre.run("weirctl", "iam", "allow", self.name, "put", self.into)
        self.target("create")
        if starts:
            self.create(*options)

    def target(self, verb, address=None, ca=None, secret=None, check=True):
        secret = self.key["secret_access_key"] if secret is None else secret
        return self.edge.run("weirctl", "delivery", "target", verb, self.name, "--weir", address or self.centre.env["WEIR_BOOTSTRAP"],
                             "--ca-file", ca or self.centre.env["WEIR_CA"], "--user", self.key["access_key_id"],
                             env=self.edge.env | {"WEIR_ENDPOINT_KEY": secret}, check=check)

    def delivery(self, verb, *words, check=True):
        return self.edge.run("weirctl", "delivery", verb, self.name, *words, check=check)

    def create(self, *options, check=True):
        return self.delivery("create", "--stream", self.name, "--target", self.name, "--into", self.into, *options, check=check)

    def line(self, number, pad=0):
        return json.dumps({"key": f"{self.name}-{number % KEYS}", "n": number, "pad": "x" * pad})

    def put(self, count, pad=0):
        lines = "".join(self.line(number, pad) + "\n" for number in range(self.count, self.count + count))
        self.edge.run("weir", "put", self.name, "--key-field", "key", stdin=lines)
        self.count += count

    def arrived(self):
        """The numbers of each partition key, in the order of the centre's stream."""
        found = collections.defaultdict(list)
        for line in self.centre.run("weir", "get", self.into, "--from", "oldest", "--quiet").stdout.splitlines():
            row = json.loads(line)
            if row["key"].startswith(self.name + "-"):
                found[row["key"]].append(row["n"])
        return found

    def total(self):
        return sum(map(len, self.arrived().values()))

    def expect_all(self, times=1):
        wanted = {f"{self.name}-{key}": list(range(key, self.count, KEYS)) * times for key in range(KEYS)}
        wait_until(lambda: self.total() >= self.count * times, 90, lambda: f"{self.total()} of {self.count}: {self.problem()}", every=1)
        assert self.arrived() == wanted

    @contextlib.contextmanager
    def unacknowledged(self):
        """Meanwhile the centre, with one shard, has records that it cannot commit. It commits them afterwards."""
        self.put(KEYS)
        self.expect_all()
        leader = self.centre.shards(self.into)[0]["leader"]
        before = bytes_read(self.centre.pid(leader))
        with frozen(self.centre, [name for name in self.centre.names() if name != leader]):
            self.put(BURST, pad=2000)
            wait_for("the leader has some", 30, lambda: bytes_read(self.centre.pid(leader)) > before + 500_000)
            yield

    def kill_worker_within_a_window(self):
        """On a busy machine the centre's leader may resign before it has appended anything. Then this begins again."""
        for _ in range(5):
            with self.unacknowledged():
                self.edge.local("kill", "delivery-1")
            with contextlib.suppress(Failed):
                return wait_for("a part is stored", 20, lambda: self.total() > self.count - BURST)
            self.edge.local("start", "delivery-1")
        raise Failed("the centre never stored a part of a window")

    def problem(self):
        found = re.search(r"problem +(.*)", self.delivery("describe").stdout)
        return found[1] if found else ""

    def expect_test(self, pattern):
        def said():
            result = self.delivery("test", check=False)
            return f"{result.returncode} {result.stdout}{result.stderr}"
        wait_until(lambda: re.search(pattern, said(), re.S), 30, said, every=1)


@pytest.mark.main
def test_the_guide(edge, centre, tmp_path):
    at_centre, at_edge, read, output = (block.text for block in blocks("docs/using/edge.md"))

    def typed(cluster, text):
        return cluster.run("bash", "-ec", f"cd {tmp_path}\n" + text.replace("centre.example:7301", centre.env["WEIR_BOOTSTRAP"])).stdout
    typed(centre, at_centre)
    key = edge.run("weirctl", "key", "create", "operator", "--policy", "AdministratorAccess", "--export").stdout
    operator = "unset WEIR_CERT WEIR_KEY\n" + key
    wait_until(lambda: edge.run("bash", "-c", operator + "weirctl stream list", check=False).returncode == 0, 30, "the key is unknown", every=0.5)
    typed(edge, operator + at_edge)  # the centre's key must not replace the operator's own
    wait_until(lambda: typed(centre, read) == output, 30, lambda: typed(centre, read), every=0.5)
    expect_counts(edge, "delivery/up", delivered=1)
    assert "into        all-readings" in edge.run("weirctl", "delivery", "describe", "up").stdout


def test_kills_and_reshards_on_both_sides(edge, centre):
    link = Link(edge, centre, "--interval", "0ms", "--compression", "zstd")
    faults = [lambda: crash(edge, "delivery-1", "delivery-2"),
              lambda: centre.run("weirctl", "stream", "reshard", link.into, "4"),
              lambda: crash(centre, "broker-1", "broker-2"),
              lambda: edge.run("weirctl", "stream", "reshard", link.name, "3"),
              lambda: crash(edge, "delivery-1", "broker-1"),
              lambda: (centre.run("weirctl", "stream", "reshard", link.into, "2"), crash(edge, "delivery-1", "delivery-2")),
              lambda: crash(centre, "controller-1", "broker-3"),
              lambda: edge.run("weirctl", "stream", "reshard", link.name, "2")]
    with Feeder(edge, link.name, 300, lambda number: link.line(number, 300), "--key-field", "key") as feeder:
        for fault in faults:
            before = link.total()
            wait_until(lambda before=before: link.total() > before + 300, 90, link.problem, every=0.5)
            fault()
    link.count = feeder.count
    link.expect_all()
    expect_counts(edge, f"delivery/{link.name}", delivered=link.count)
    assert link.total() == link.count


def test_a_window_that_is_half_stored_follows_a_split_and_a_merge(edge, centre):
    link = Link(edge, centre, shards=1)
    with link.unacknowledged():
        for name in edge.workers("delivery"):
            edge.local("kill", name)
    wait_for("a part is stored", 60, lambda: link.total() > KEYS)
    for shards in "3", "2":
        centre.run("weirctl", "stream", "reshard", link.into, shards)
    assert link.total() < link.count
    for name in edge.workers("delivery"):
        edge.local("start", name)
    link.expect_all()
    expect_counts(edge, f"delivery/{link.name}", delivered=link.count)
    assert link.total() == link.count


def test_equal_offsets_are_no_repeats(bin_dir, edge, centre):
    """Of another edge, of a rewind, and of a delivery that is created again."""
    link = Link(edge, centre)
    with small_cluster(bin_dir, 1) as other_edge:
        other = Link(other_edge, centre, into=link.into)
        for each in link, other:
            each.put(500)
        for each in link, other:
            each.expect_all()
    expect_counts(edge, f"delivery/{link.name}", delivered=500)
    link.delivery("rewind", "--from", "trim-horizon", "--yes")
    link.expect_all(times=2)
    link.delivery("delete", "--yes")
    link.create()
    link.expect_all(times=3)


def test_a_restored_edge_loses_no_new_record(bin_dir, centre):
    """The centre has more records than the edge's archive, so their offsets are behind the restored end."""
    with archived(bin_dir, keep="24h", deliveries=1, controller_settings=["lease-term=3s"]) as archive:
        edge = archive.cluster
        link = Link(edge, centre, shards=1)
        edge.run("weirctl", "stream", "archive", link.name, "--allow-clear")
        link.put(100)
        expect_counts(edge, f"delivery/{link.name}", delivered=100)
        wait_safe(archive)
        for name in edge.workers("archivist"):
            edge.local("kill", name)
        link.put(500)
        link.expect_all()
        lose(edge)()
        fetch_state(archive)
        restore(archive)
        link.put(100)
        wait_for("the delivery is resumed", 90, lambda: link.delivery("resume", check=False).returncode == 0)
        wait_until(lambda: {n for numbers in link.arrived().values() for n in numbers} == set(range(link.count)), 90, link.problem, every=1)


def kafka_batch(*records):
    """Each is its create time, key, value and headers."""
    from kafka.record.default_records import DefaultRecordBatchBuilder
    builder = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 2**31 - 1)
    for delta, record in enumerate(records):
        builder.append(delta, *record)
    return bytes(builder.build())


@pytest.mark.parametrize(("is_topic", "compression"), [pytest.param(True, "zstd", marks=pytest.mark.main), (True, "none"), (False, "zstd")])
def test_kafkas_records_arrive_whole(edge, centre, is_topic, compression):
    link = Link(edge, centre, shards=1, starts=False)
    for cluster in (edge, centre) if is_topic else (edge,):
        cluster.run("weirctl", "stream", "kafka", link.name, "on")
    records = [(5000, b"boiler", b"21.5" * 500, [("unit", b"celsius"), ("unit", b""), ("none", None)]), (7, b"pump", None, []), (9000, None, b"", []),
               (1, b"", b"empty key", []), (2, b"\xff\x00", b"binary key", []), (3, b"k" * 2000, os.urandom(300_000), [("h", b"v" * 9000)])]
    with Kafka.of(edge) as kafka:
        Partition(kafka, kafka.wait_for_topic(link.name)).produce(kafka_batch(*records))
    edge.run("weir", "put", link.name, "--key", "native", stdin="1\n2\n")
    link.create("--compression", compression)

    def whole(cluster):
        rows = map(json.loads, cluster.run("weir", "get", link.name, "--from", "oldest", "--details", "--quiet").stdout.splitlines())
        return [(row.get("partition_key"), row.get("data"), row.get("data_base64"), row["details"] | {"offset": None}) for row in rows]
    wait_until(lambda: len(whole(centre)) == 8, 30, link.problem, every=0.5)
    assert whole(centre) == whole(edge)
    crash(centre, "broker-1", "broker-2", "broker-3")
    edge.run("weir", "put", link.name, "--key", "native", stdin="3\n")
    wait_until(lambda: len(whole(centre)) >= 9, 60, link.problem, every=0.5)
    assert whole(centre) == whole(edge)
    if is_topic:
        with Kafka.of(centre) as kafka:
            fetched = Partition(kafka, link.name).read()
        assert [(record.timestamp, record.key, record.value, record.headers) for record in fetched[:6]] == records
        assert [record.offset for record in fetched] == list(range(9))


@pytest.mark.parametrize("is_idle", [True, False])
def test_a_restored_centre_gets_again_what_it_has_lost(bin_dir, edge, is_idle):
    """The lost records were sent by several leases, and by a shard that is split since."""
    with archived(bin_dir, keep="24h") as archive:
        centre = archive.cluster
        link = Link(edge, centre)
        if is_idle:
            edge.run("weirctl", "stream", "kafka", link.name, "on")
        centre.run("weirctl", "stream", "archive", link.into, "--allow-clear")
        link.put(100)
        link.expect_all()
        wait_safe(archive)
        for name in centre.workers("archivist"):
            centre.local("kill", name)
        for fault in lambda: crash(edge, "delivery-1", "delivery-2"), lambda: edge.run("weirctl", "stream", "reshard", link.name, "4"), lambda: None:
            link.put(100)
            link.expect_all()
            fault()
        expect_counts(edge, f"delivery/{link.name}", delivered=link.count)
        lose(centre)()
        if is_idle:
            crash(edge, "delivery-1", "delivery-2")
        else:
            link.put(100)
        fetch_state(archive)
        restore(archive)
        link.expect_all()
        link.put(100)
        link.expect_all()
        expect_counts(edge, f"delivery/{link.name}", delivered=link.count)
        assert "was recovered" in edge.log("delivery-1") + edge.log("delivery-2")


def test_a_loss_from_before_a_merge_is_reported(bin_dir, edge):
    with archived(bin_dir, keep="24h") as archive:
        centre = archive.cluster
        link = Link(edge, centre)
        centre.run("weirctl", "stream", "archive", link.into, "--allow-clear")
        wait_safe(archive)
        for name in centre.workers("archivist"):
            centre.local("kill", name)
        for step in lambda: edge.run("weirctl", "stream", "reshard", link.name, "1"), lambda: None:
            link.put(100)
            link.expect_all()
            step()
        expect_counts(edge, f"delivery/{link.name}", delivered=link.count)
        lose(centre)()
        fetch_state(archive)
        restore(archive)
        wait_until(lambda: finding(edge, "flow_dropping", link.name), 90, link.problem, every=1)


def test_only_a_record_that_is_too_large_is_rejected(edge, centre):
    """The largest record has no room for a topic's details."""
    link = Link(edge, centre, shards=1, starts=False)
    edge.run("weirctl", "stream", "kafka", link.name, "on")
    link.put(KEYS)
    edge.run("weir", "put", link.name, "--key", "k", stdin="x" * (10 * 1024 * 1024 - 1) + "\n")
    link.put(KEYS)
    link.create("--size", "64MiB")
    expect_counts(edge, f"delivery/{link.name}", delivered=link.count, rejected=1)
    link.expect_all()


def test_records_keep_their_bytes_and_keys(edge, centre):
    link = Link(edge, centre, shards=1)
    records = [("empty", b""), ("schlüssel", bytes(range(256))), ("line", b"a\n"), ("large", os.urandom(1000 * 1000))]
    kinesis = Administrator(edge).kinesis
    for key, data in records:
        kinesis.put_record(StreamName=link.name, PartitionKey=key, Data=data)
    edge.run("weir", "put", link.name, "--key", "many", "--aggregate", stdin="1\n2\n3\n")
    expect_counts(edge, f"delivery/{link.name}", delivered=7)
    kinesis = Administrator(centre).kinesis
    iterator = kinesis.get_shard_iterator(StreamName=link.into, ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
    found = [(record["PartitionKey"], record["Data"]) for record in kinesis.get_records(ShardIterator=iterator)["Records"]]
    assert found == records + [("many", data) for data in (b"1", b"2", b"3")]


def test_each_mistake_is_named_and_loses_nothing(edge, centre):
    link = Link(edge, centre, starts=False)
    for options, said in [(("--split", "json"), "--split does not apply"), (("--retry", "1m"), "--retry does not apply"),
                          (("--delimiter", "none"), "--delimiter does not apply"), (("--no-ids",), "--no-ids does not apply"),
                          (("--error-prefix", "bad/"), "--error-prefix does not apply"), (("--metadata", "k=key"), "--metadata does not apply"),
                          (("--compression", "gzip"), "zstd or none")]:
        assert said in link.create(*options, check=False).stderr
    assert "--into STREAM" in link.delivery("create", "--stream", link.name, "--target", link.name, check=False).stderr
    assert "WEIR_ENDPOINT_KEY" in link.target("update", secret="two words", check=False).stderr
    assert "--ca-file" in link.target("update", ca=os.devnull, check=False).stderr
    assert "--weir" in link.target("update", address="https://centre.example", check=False).stderr

    link.target("update", secret="wrong")
    link.create()
    link.put(100)
    link.expect_test(r"^[^0].*(signature|access key)")
    link.target("update", ca=edge.env["WEIR_CA"])
    link.expect_test(r"^[^0].*certificate")
    centre.run("weirctl", "iam", "revoke", link.name, "put", link.into)
    centre.run("weirctl", "iam", "allow", link.name, "read", link.into)
    link.target("update")
    link.expect_test(r"^[^0].*kinesis:PutRecords")
    wait_until(lambda: "kinesis:PutRecords" in link.problem(), 30, link.problem, every=1)
    assert link.total() == 0
    centre.run("weirctl", "iam", "allow", link.name, "put", link.into)
    link.expect_test(r"^0")
    link.expect_all()


def test_waiting_records_follow_a_corrected_name_with_their_keys(edge, centre):
    link = Link(edge, centre, starts=False)
    link.delivery("create", "--stream", link.name, "--target", link.name, "--into", "typo")
    link.put(100)
    wait_until(lambda: "typo" in link.problem(), 30, link.problem, every=1)
    link.delivery("update", "--into", link.into)
    link.expect_all()
    assert len(centre.run("weir", "get", link.into, "--from", "oldest", "--key", f"{link.name}-0").stdout.splitlines()) == 5


def test_a_worker_connects_to_its_own_host_only_if_the_target_has_that_address(bin_dir, centre):
    with small_cluster(bin_dir, 1) as edge:
        edge.configure("delivery-1", "allow = ::1")
        link = Link(edge, centre)
        link.expect_test(r"^0")
        link.target("update", address=centre.env["WEIR_BOOTSTRAP"].replace("127.0.0.1", "127.1"))  # resolves to the same centre
        link.expect_test(r"^[^0].*may not connect to")


def test_a_stream_is_not_delivered_into_itself(edge):
    name = unique("circle")
    edge.create(name, 1)
    link = Link(edge, edge, into=name, starts=False)
    link.delivery("create", "--stream", name, "--target", link.name, "--into", name)
    link.expect_test(r"^[^0].*own source")


def test_health_names_a_silent_centre(edge, centre):
    link = Link(edge, centre)
    link.put(100)
    link.expect_all()
    with frozen(centre, centre.names()):
        link.put(100)
        wait_until(lambda: f"the cluster of target {link.name}" in edge.run("weirctl", "health", check=False).stdout, 120,
                   lambda: edge.run("weirctl", "health", check=False).stdout, every=2)
    link.expect_all()


def test_a_full_centre_is_named(edge, centre):
    link = Link(edge, centre)
    link.put(100, pad=100)
    link.expect_all()
    centre.run("weirctl", "team", "set", "full", "--prefix", link.into, "--stored-bytes", "1KiB")

    def is_named():
        link.put(1)
        return "quota" in link.problem()
    wait_until(is_named, 90, link.problem, every=2)
    centre.run("weirctl", "team", "delete", "full")
    link.expect_all()


@pytest.mark.parametrize("hours", [5, 25])
def test_an_outage_in_the_middle_of_a_window(bin_dir, hours):
    with small_cluster(bin_dir, 0) as centre, small_cluster(bin_dir, 1) as edge:
        link = Link(edge, centre, shards=1)
        for cluster in edge, centre:
            cluster.run("weirctl", "stream", "retention", link.name, "7d")
        link.kill_worker_within_a_window()
        assert link.total() < link.count
        with mock.patch.dict(os.environ, LD_PRELOAD=FAKETIME, FAKETIME=f"+{hours}h", FAKETIME_DONT_FAKE_MONOTONIC="1", FAKETIME_FORCE_MONOTONIC_FIX="0"):
            for cluster in centre, edge:
                cluster.local("down")
                cluster.local("up", "--bin", cluster.bin)
        if hours < 24:
            link.expect_all()
            assert TWICE not in edge.log("delivery-1")
        else:
            wait_until(lambda: TWICE in edge.run("weirctl", "health", check=False).stdout, 60, link.problem, every=1)
            wait_for("nothing is missing", 60, lambda: len({n for numbers in link.arrived().values() for n in numbers}) == link.count)


def test_what_changes_at_the_end_of_an_upgrade(bin_dir):
    old = programs_of(releases()[-1])
    with small_cluster(old, 0) as centre, small_cluster(old, 1, kafka=True) as edge:
        topic, with_metadata = Link(edge, centre), Link(edge, centre, "--metadata", "k=key")
        edge.run("weirctl", "stream", "kafka", topic.name, "on")
        edge.env["PATH"] = bin_dir + os.pathsep + edge.env["PATH"]
        for name in *reversed(edge.names()), *edge.workers("delivery"):
            edge.local("restart", name, "--bin", bin_dir)
        for link in topic, with_metadata:
            link.put(KEYS)
            link.expect_all()
        said = edge.run("weirctl", "upgrade", "check", check=False).stdout
        assert all(re.search(rf"\b{link.name}\b", said) for link in (topic, with_metadata)), said
        wait_for("the upgrade is finished", 60, lambda: edge.run("weirctl", "upgrade", "finish", check=False).returncode == 0)
        for link, cause in (topic, "finish its upgrade"), (with_metadata, "--metadata does not apply"):
            link.put(KEYS)
            wait_until(lambda link=link, cause=cause: cause in link.problem(), 30, link.problem, every=1)
        centre.upgrade(bin_dir)
        with_metadata.delivery("update", "--metadata", "")
        for link in topic, with_metadata:
            link.expect_all()


@pytest.mark.site
def test_a_far_link_with_loss_that_breaks(bin_dir, site):
    with mock.patch.dict(os.environ, WEIR_TEST_BASE_PORT="7600"), small_cluster(bin_dir, 1) as edge:
        link = Link(edge, site)
        site.far_clients(80, loss=0.01)
        with Feeder(edge, link.name, 200, link.line, "--key-field", "key") as feeder:
            wait_for("records arrive", 60, link.total)
            for name in site.names():
                site.network.deafen(name, HUB)
            wait_for("the delivery says that it waits", 90, link.problem)
            site.network.heal()
        link.count = feeder.count
        link.expect_all()


@pytest.mark.site
def test_a_slow_link_is_no_failure(bin_dir, site):
    """The record needs about half a minute."""
    with mock.patch.dict(os.environ, WEIR_TEST_BASE_PORT="7600"), small_cluster(bin_dir, 1) as edge:
        link = Link(edge, site, shards=1)
        site.far_clients(80, mbit=0.25)
        link.put(1, pad=900_000)
        wait_until(lambda: counts_of(edge, f"delivery/{link.name}")["delivered"] == 1, 90, link.problem, every=1)
        assert "the cluster of target" not in edge.log("delivery-1")
