"""Deliveries that find many records waiting, and targets or functions that cannot take them at once."""
import base64
import gzip
import json
import time

import pytest
from harness import unique, wait_for

pytestmark = pytest.mark.cluster(deliveries=1, controllers=1)


class Delivery:
    """A stream of one shard, a directory target and a delivery, all of one name."""

    def __init__(self, admin, folder):
        self.admin, self.folder = admin, folder
        self.name = self.target("--folder", folder)
        admin.cluster.create(self.name, 1)

    def control(self, *arguments):
        return self.admin.cluster.run("weirctl", "delivery", *map(str, arguments))

    def target(self, *options):
        name = unique("target")
        self.control("target", "create", name, *options)
        return name

    def put(self, *records):
        self.admin.kinesis.put_records(StreamName=self.name, Records=[{"PartitionKey": "k", "Data": data} for data in records])

    def create(self, *options, target=None):
        self.control("create", self.name, "--stream", self.name, "--target", target or self.name, "--interval", "1s", *options)

    def files(self, count, under=""):
        """Waits for so many lines, and returns the lines of each file."""
        def read():
            return {path: path.read_text().splitlines() for path in (self.folder / under).rglob(self.name + "-*")}

        wait_for(f"{count} lines under /{under}", 30, lambda: sum(map(len, read().values())) >= count)
        return read()

    def lines(self, count, under=""):
        return sorted(line for lines in self.files(count, under).values() for line in lines)


@pytest.fixture
def delivery(admin, tmp_path):
    made = Delivery(admin, tmp_path)
    yield made
    made.control("delete", made.name)


def test_a_backlog_is_filed_by_arrival(delivery):
    delivery.put("early")
    next_minute = (time.time() // 60 + 1) * 60
    wait_for("the next minute", 70, lambda: time.time() > next_minute + 2)
    delivery.put("late", "too")
    delivery.create("--prefix", "!{timestamp:yyyyMMddHHmm}/")
    files = delivery.files(3)
    assert [files[path] for path in sorted(files)] == [["early"], ["late", "too"]] and len({path.parent for path in files}) == 2


def test_the_size_is_that_of_unpacked_records(delivery):
    delivery.put(*[gzip.compress(b"x" * 600_000)] * 6)
    delivery.create("--unpack", "gzip", "--size", "1MiB")
    assert max(map(len, delivery.files(6).values())) == 2


def test_documents_that_are_given_up_keep_their_ids(delivery, subscriber):
    def store(request):
        ids = [json.loads(line)["create"]["_id"] for line in request.body.splitlines()[::2]]
        stored.update(ids)
        return status, {"items": [{"create": {"status": 201}} for _ in ids]}

    stored, status, subscriber.respond = set(), 504, store
    delivery.put('{"n": 1}{"n": 2}', '{"n": 3}')
    delivery.create("--index", "logs", "--split", "json", "--retry", "1s", "--backup", delivery.name, target=delivery.target("--search", subscriber.url))
    delivery.lines(3)
    status = 200
    delivery.control("redrive", delivery.name)
    assert subscriber.accepted() and len(stored) == 3


def test_a_date_of_digits_is_no_unix_time(delivery):
    delivery.put('{"day": "20260201"}')
    delivery.create("--partition", 'day=.day|strftime("%F")', "--prefix", "!{partitionKeyFromQuery:day}/")
    assert [path.parent.name for path in delivery.files(1)] == ["2026-02-01"]


def through(delivery, subscriber, change, body_max=2**30):
    def transform(request):
        if len(request.body) > body_max:
            return 413
        return 200, {"records": [{**record, "result": "Ok", "data": base64.b64encode(change(base64.b64decode(record["data"]))).decode()}
                                 for record in request.json()["records"]]}

    subscriber.respond = transform
    return "--through", delivery.target("--function", subscriber.url)


def rejected(delivery):
    return [base64.b64decode(json.loads(line)["rawData"]).decode() for line in delivery.lines(1, "errors")]


def test_a_call_that_is_too_large_is_halved(delivery, subscriber):
    records = [f"record {n:03}" for n in range(300)]
    delivery.put("x" * 20_000, *records)
    delivery.create("--prefix", "data/", *through(delivery, subscriber, bytes.upper, body_max=20_000))
    assert delivery.lines(300, "data") == [record.upper() for record in records]
    assert rejected(delivery) == ["x" * 20_000] and len(subscriber.requests) < 60


def test_a_result_that_is_too_large_fails_alone(delivery, subscriber):
    delivery.put("1", str(2**25), "2")
    delivery.create("--prefix", "data/", *through(delivery, subscriber, lambda data: b"x" * int(data)))
    assert delivery.lines(2, "data") == ["x", "xx"] and rejected(delivery) == [str(2**25)]


@pytest.mark.parametrize("key", [".level", '.level // "none"'])
def test_each_line_of_a_result_has_its_own_keys(delivery, subscriber, key):
    info, warn = '{"level": "info"}', '{"level": "warn"}'
    delivery.put(gzip.compress("\n".join([info] * 5000 + ["broken", warn]).encode()), gzip.compress(warn.encode()))
    delivery.create("--partition", f"level={key}", "--prefix", "!{partitionKeyFromQuery:level}/", *through(delivery, subscriber, gzip.decompress))
    assert rejected(delivery) == ["broken\n"]
    assert delivery.lines(5000, "info") == [info] * 5000 and delivery.lines(2, "warn") == [warn] * 2


def test_a_batch_of_messages_that_is_too_large_uses_no_attempt(cluster, delivery, subscriber):
    def processed():
        return [message["body"] for request in subscriber.accepted() if request.body for message in request.json()["Records"]]

    subscriber.respond = lambda request: 413 if len(request.body) > 3000 else 200
    cluster.run("weir", "queue", "create", "dead.fifo")
    cluster.run("weir", "queue", "create", "jobs.fifo", "--dead-letter", "dead.fifo", "--receives", "1")
    cluster.run("weir", "queue", "send", "jobs.fifo", "--group", "g", stdin="\n".join([*"abcde", "x" * 3000, *"fghi"]))
    delivery.control("create", delivery.name, "--queue", "jobs.fifo", "--invoke", delivery.target("--function", subscriber.url), "--retry-delay", "1s")
    assert wait_for("a dead letter", 30, lambda: cluster.run("weir", "queue", "peek", "dead.fifo").stdout.split()) == ["x" * 3000]
    wait_for("the others, in order", 30, lambda: processed() == list("abcdefghi"))
