"""Filters of deliveries, and periods that are delivered again."""
import base64
import datetime
import json
import time

import pytest

from harness import unique, wait_for
from harness.registry import Registry, avro, avro_record
from harness.sql import lines

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1)
main = pytest.mark.main


def now():
    time.sleep(0.05)
    text = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds")
    time.sleep(0.05)
    return text


class Delivery:
    def __init__(self, cluster, folder, *options, shards=3, kind="--folder"):
        self.cluster, self.folder, self.name = cluster, folder, unique("d")
        cluster.create(self.name, shards)
        cluster.run("weirctl", "delivery", "target", "create", self.name, kind, str(folder))
        self.ctl("create", "--stream", self.name, "--target", self.name, "--interval", "200ms", *options)

    def ctl(self, verb, *words, check=True):
        return self.cluster.run("weirctl", "delivery", verb, self.name, *words, check=check)

    def refusal(self, verb, *words):
        done = self.ctl(verb, *words, check=False)
        assert done.returncode != 0
        return done.stderr

    def put(self, ids, *options):
        self.cluster.run("weir", "put", self.name, *options, stdin=lines({"id": i, "odd": i % 2 == 1} for i in ids))

    def ids(self, prefix):
        return sorted(json.loads(line)["id"] for path in (self.folder / prefix).rglob(f"{self.name}-*") for line in path.read_text().splitlines())

    def counts(self):
        return self.cluster.json("weirctl", "delivery", "describe", self.name).get("counts") or {}

    def period(self):
        """Of the records 100 to 199, among 300."""
        self.put(range(100))
        start = now()
        self.put(range(100, 200))
        end = now()
        self.put(range(200, 300))
        return "--from", start, "--until", end

    def repeats(self):
        return [row["name"] for row in self.cluster.json("weirctl", "delivery", "list")["deliveries"] if row["name"] == f"{self.name}-repeat"]


@main
def test_a_period_is_repeated_beside_the_running_delivery(cluster, tmp_path):
    d = Delivery(cluster, tmp_path, "--prefix", "raw/")
    period = d.period()
    said = d.ctl("repeat", *period, "--dry-run").stdout
    assert said.startswith("100 records") and "in addition to their first copies" in said
    assert "--prefix" in d.refusal("repeat", *period)
    d.ctl("repeat", *period, "--prefix", "odd/", "--filter", '{"odd": [true]}')
    assert d.ids("odd") == list(range(101, 200, 2)) and not d.repeats()
    d.put([300])
    wait_for("the running delivery", 60, lambda: len(d.ids("raw")) >= 301)
    assert d.ids("raw") == list(range(301))


def test_a_repeat_follows_resharding_and_aggregates_to_the_tip(cluster, tmp_path):
    d = Delivery(cluster, tmp_path, "--prefix", "raw/", shards=1)
    d.put(range(50))
    start = now()
    d.put(range(50, 100))
    cluster.run("weirctl", "stream", "reshard", d.name, "2")
    d.put(range(100, 150), "--aggregate")
    d.ctl("repeat", "--from", start, "--until", now(), "--accept-repeats")
    wait_for("the running delivery", 60, lambda: len(d.ids("raw")) >= 250)
    assert d.ids("raw") == sorted([*range(150), *range(50, 150)])


def test_an_interrupted_repeat_is_waited_for_again(own_cluster, tmp_path):
    d = Delivery(own_cluster, tmp_path, "--prefix", "raw/")
    period = d.period()
    own_cluster.local("kill", "delivery-1")
    own_cluster.run("timeout", "3", f"{own_cluster.bin}/weirctl", "delivery", "repeat", d.name, *period, "--prefix", "again/", check=False)
    assert d.repeats() and "another period" in d.refusal("repeat", *period, "--prefix", "other/")
    own_cluster.local("start", "delivery-1")
    d.ctl("repeat", *period, "--prefix", "again/")
    assert d.ids("again") == list(range(100, 200)) and not d.repeats()


def test_a_keyed_table_is_repeated_only_into_another_table(cluster, tmp_path):
    d = Delivery(cluster, tmp_path, "--table", "a.keyed", "--columns", "id int, odd boolean", "--unique-keys", "id", kind="--iceberg")
    period = d.period()
    assert f"delivery rewind {d.name} --from {period[1][:23]}Z" in d.refusal("repeat", *period, "--accept-repeats")
    assert "out of date" in d.refusal("update", "--filter", '{"odd": [true]}')
    d.ctl("repeat", *period, "--table", "a.period")
    newest = max((tmp_path / "a/period/metadata").glob("*.metadata.json"), key=lambda path: path.stat().st_mtime_ns)
    assert json.loads(newest.read_text())["snapshots"][-1]["summary"]["total-records"] == "100"


def test_wrong_periods_are_refused(cluster, tmp_path):
    d = Delivery(cluster, tmp_path)
    assert "needs --from TIME and --until TIME" in d.refusal("repeat", "--from", "1h")
    assert "before --until" in d.refusal("repeat", "--from", "1h", "--until", "2h")
    assert "future" in d.refusal("repeat", "--from", "1h", "--until", "2099-01-01")
    assert "--table applies" in d.refusal("repeat", "--from", "2h", "--until", "1h", "--table", "t")
    assert "--filter" in d.refusal("repeat", "--from", "2h", "--until", "1h", "--filter", "{")
    assert d.ctl("repeat", "--from", "2h", "--until", "1h", "--prefix", "x/").stdout.startswith("0 records")


@main
def test_a_filter_judges_each_row_and_rejects_what_it_cannot_read(cluster, tmp_path):
    d = Delivery(cluster, tmp_path, "--prefix", "raw/", "--filter", '{"odd": [true]}', shards=1)
    d.put(range(10))
    cluster.run("weir", "put", d.name, stdin="not JSON\n" + lines([{"id": 11, "odd": True, "n\u00e4me": 'a "quote"\n'}]))
    wait_for("the counts", 60, lambda: [d.counts().get(name) for name in ("delivered", "filtered", "rejected")] == [6, 5, 1])
    assert d.ids("raw") == [1, 3, 5, 7, 9, 11]
    assert "except for 1 rejected" in d.refusal("repeat", "--from", "1h", "--until", now(), "--prefix", "again/") and d.repeats()


def test_a_filter_sees_split_records_and_may_leave_a_table_nothing(cluster, tmp_path):
    d = Delivery(cluster, tmp_path, "--table", "a.odd", "--columns", "id int", "--split", "json", "--filter", '{"odd": [true]}', shards=1, kind="--iceberg")
    d.put([0, 2])
    wait_for("an empty window", 60, lambda: d.counts().get("filtered") == 2)
    cluster.run("weir", "put", d.name, stdin='{"id": 4, "odd": false} {"id": 5, "odd": true}\n')
    wait_for("the row", 60, lambda: d.counts().get("delivered") == 1)
    newest = max((tmp_path / "a/odd/metadata").glob("*.metadata.json"), key=lambda path: path.stat().st_mtime_ns)
    assert json.loads(newest.read_text())["snapshots"][-1]["summary"]["total-records"] == "1"


def test_a_filter_sees_the_fields_of_avro(cluster, admin, tmp_path):
    with Registry() as registry:
        registry.define(cluster)
        header = registry.add(avro_record("R", id="int", odd="boolean"))
        d = Delivery(cluster, tmp_path, "--registry", "schemas", "--columns", "id int", "--filter", '{"odd": [true]}', shards=1)
        for i in range(5):
            admin.kinesis.put_record(StreamName=d.name, PartitionKey="k", Data=header + avro(i, i % 2 == 1))
        wait_for("the counts", 60, lambda: [d.counts().get(name) for name in ("delivered", "filtered", "rejected")] == [2, 3, 0])


def test_a_function_is_invoked_again_with_consent(cluster, subscriber):
    name = unique("f")
    cluster.create(name, 1)
    cluster.run("weirctl", "delivery", "target", "create", name, "--function", subscriber.url)
    cluster.run("weirctl", "delivery", "create", name, "--stream", name, "--invoke", name, "--from", "2099-01-01")
    cluster.run("weir", "put", name, stdin=lines({"id": i} for i in range(4)))
    repeat = "weirctl", "delivery", "repeat", name, "--from", "1h", "--until", now(), "--filter", '{"id": [2, 4]}'
    cluster.run("weir", "put", name, stdin=lines([{"id": 4}]))
    assert "--accept-repeats" in cluster.run(*repeat, check=False).stderr
    cluster.run(*repeat, "--accept-repeats")
    assert [json.loads(base64.b64decode(r["kinesis"]["data"])) for request in subscriber.requests for r in json.loads(request.body)["Records"]] == [{"id": 2}]
