"""Deliveries to mocks of Splunk and Redshift, which follow the rules in harness/splunk.py and harness/redshift.py."""
import base64
import itertools
import json
import os

import pytest
from harness import ACCOUNT, unique, wait_for, wait_until
from harness.base import FAKETIME, expect_throughout
from harness.redshift import Redshift
from harness.results import lose_results
from harness.splunk import Indexer
from harness.store import Store

pytestmark = pytest.mark.cluster(deliveries=1, controllers=1)
THREE_REQUESTS = [f"{n:03}" + "x" * 10000 for n in range(300)]
ONE_WINDOW = "--size", str(sum(map(len, THREE_REQUESTS)))


class Delivery:
    """Its stream and its target have its name. The backup is `store`."""

    def __init__(self, cluster, subscribers):
        self.cluster, self.name, self.store = cluster, unique("flow"), Store()
        self.serve = lambda respond: subscribers(respond).url.removesuffix("/hook")
        self.backup = "--backup", f"{self.name}-store", "--backup-bucket", "lake"
        self.ctl("target", "create", self.backup[1], "--s3", self.serve(self.store.respond))

    def ctl(self, *words, key="sesame"):
        keys = {"WEIR_ENDPOINT_KEY": key, "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": ""}
        return self.cluster.run("weirctl", "delivery", *words, env=self.cluster.env | keys)

    def put(self, lines):
        self.cluster.run("weir", "put", self.name, "--quiet", stdin="".join(f"{line}\n" for line in lines))

    def start(self, lines, *options, shards=1, interval="500ms"):
        self.cluster.create(self.name, shards=shards)
        self.put(lines)
        self.ctl("create", self.name, "--stream", self.name, "--target", self.name, "--interval", interval, *options)

    def to_splunk(self, respond, path="", **key):
        self.url = self.serve(respond) + path
        self.ctl("target", "create", self.name, "--splunk", self.url, **key)

    def load(self, lines, *options):
        """In one window."""
        self.start(lines, "--table", "facts", *self.backup, "--size", str(sum(map(len, lines))), *options, interval="1h")

    def errors(self):
        return [json.loads(line) for name, body in dict(self.store.objects).items() if "-failed" in name for line in body.splitlines()]

    def rejected(self):
        return sorted(base64.b64decode(error["rawData"]).decode() for error in self.errors())

    def report(self):
        return self.cluster.json("weirctl", "delivery", "describe", self.name).get("report") or {}

    def ends_with(self, what, wanted):
        wait_until(lambda: what() == wanted and self.report().get("behind_records") == 0, 30, lambda: f"{str(what())[:300]}: {self.report()}")
        assert what() == wanted

    def waits_because(self, reason):
        wait_until(lambda: reason in self.report().get("trouble", ""), 30, lambda: str(self.report()), every=0.5)


@pytest.fixture
def delivery(cluster, subscribers):
    made = Delivery(cluster, subscribers)
    yield made
    made.ctl("delete", made.name)


@pytest.fixture
def indexer():
    return Indexer()


@pytest.fixture
def redshift(delivery):
    with Redshift(delivery.store) as server:
        delivery.ctl("target", "create", delivery.name, "--redshift", f"postgresql://{server.address}/dev", "--user", "weir")
        yield server


# ---- Splunk ----


@pytest.mark.parametrize("restarts,status", [([1], 200), ([2], 200), ([1, 3], 200), ([1], 504)])
def test_an_indexer_restarts(delivery, indexer, restarts, status):
    """After so many requests. With 504, a proxy loses the response that has the repeated ID."""
    def respond(request):
        if "/ack" in request.path or indexer.posts not in restarts:
            return indexer.respond(request)
        indexer.restart()
        response = indexer.respond(request)
        return response if status == 200 else status
    delivery.to_splunk(respond)
    delivery.start(THREE_REQUESTS, *ONE_WINDOW, interval="1h")
    delivery.ends_with(lambda: sorted(indexer.indexed), THREE_REQUESTS)


def test_a_balancer_without_sticky_sessions(delivery):
    indexers = Indexer(), Indexer()
    turns = itertools.cycle(indexers)
    delivery.to_splunk(lambda request: next(turns).respond(request))
    delivery.start(THREE_REQUESTS, *ONE_WINDOW, interval="1h")
    delivery.ends_with(lambda: sorted(indexers[0].indexed + indexers[1].indexed), THREE_REQUESTS)


def test_failures_of_the_collector_reject_nothing(delivery, indexer):
    """Afterwards, all requests are sent before any is acknowledged."""
    failures, indexer.hold = [(503, {"text": "Server is busy", "code": 9}), (400, {"text": "Incorrect index", "code": 7})], 3
    delivery.to_splunk(lambda request: failures[0] if failures and "/raw" in request.path else indexer.respond(request), key="wrong")
    delivery.start(THREE_REQUESTS, *ONE_WINDOW, *delivery.backup, interval="1h")
    while failures:
        delivery.waits_because(failures[0][1]["text"])
        failures.pop(0)
    delivery.waits_because("Invalid token")
    delivery.ctl("target", "update", delivery.name, "--splunk", delivery.url)
    delivery.ends_with(lambda: (indexer.indexed, indexer.posts, delivery.rejected()), (THREE_REQUESTS, 3, []))


@pytest.mark.parametrize("path", ["/services/collector", "/services/collector/raw?index=web"])
def test_spellings_of_splunks_manual(delivery, indexer, path):
    def respond(request):
        status, reply = indexer.respond(request) if request.path.endswith(path.partition("?")[2]) else (404, {})
        return status, {"ackID": str(reply["ackId"])} if "ackId" in reply else reply
    delivery.to_splunk(respond, path)
    delivery.start(["one"])
    delivery.ends_with(lambda: indexer.indexed, ["one"])


@pytest.mark.parametrize("errors_have_ids", [True, False])
def test_bad_events(delivery, indexer, errors_have_ids):
    """No other event is indexed twice."""
    def respond(request):
        status, reply = indexer.respond(request)
        return status, {name: value for name, value in reply.items() if name != "ackId" or status == 200 or errors_have_ids}
    bad = ['{"event": ""}', '{"event": "cut', '{"event": 0, "index": "other"}', "plain", '{"event": 0, "level": 1}']
    good = [json.dumps({"event": n, "index": "main"}) for n in range(1, 9)]
    delivery.to_splunk(respond)
    delivery.start([bad[0], *good[:2], bad[1], *good[2:4], "", bad[2], *good[4:6], bad[3], good[6], bad[4], good[7]], "--hec-events",
                   *delivery.backup)
    delivery.ends_with(lambda: (indexer.indexed, delivery.rejected()), (list(range(1, 9)), sorted(bad)))
    delivery.put(['{"event": 9}{"event": ""} {"event": 10}'])
    delivery.ends_with(lambda: (indexer.indexed[8:], delivery.rejected()), ([9, 10], sorted([*bad, bad[0]])))


# ---- Redshift ----


def rows(count, every):
    """Lines of which one in `every` is bad, and what the table and the backup should get."""
    lines = [f"{'' if n % every else 'bad'}{n}|{'x' * 30}" for n in range(count)]
    return lines, ([n for n in range(count) if n % every], sorted(lines[::every]))


def test_each_row_is_loaded_once(cluster, delivery, redshift):
    """Eight shards load at once, responses to COMMIT are lost, and the worker is killed."""
    commits = itertools.count()

    def after(statement):
        if statement == "COMMIT" and next(commits) % 4 == 0:
            raise ConnectionResetError
    redshift.after = after
    delivery.start(range(100), "--table", "facts", "--table-columns", "n, name", "--copy-options", "DELIMITER '|'", *delivery.backup, shards=8)
    for first in 100, 200:
        wait_until(lambda first=first: len(redshift.rows) > first - 100, 60, "nothing is loaded")
        delivery.put(range(first, first + 100))
        cluster.local("kill", "delivery-1")
        cluster.local("start", "delivery-1")
    delivery.ends_with(lambda: sorted(redshift.rows), list(range(300)))


def test_a_late_file_does_not_replace_that_of_a_repaired_function(cluster, delivery, redshift):
    def transform(request):
        first, second = request.json()["records"]
        return 200, {"records": [first | {"result": "Ok"}, second | {"result": "Ok" if late else "ProcessingFailed"}]}

    def after(statement):
        if statement.startswith("LOCK") and not late:
            late.update(delivery.store.objects)
            cluster.local("kill", "delivery-1")
            killed.append(True)
        delivery.store.objects.update(late)
    redshift.after, late, killed = after, {}, []
    delivery.ctl("target", "create", f"{delivery.name}-f", "--function", delivery.serve(transform), "--user", "weir")
    delivery.start([1, 2], "--table", "facts", "--copy-options", "DELIMITER '|'", "--through", f"{delivery.name}-f", *delivery.backup)
    wait_until(lambda: killed, 30, "nothing is staged")
    lose_results(cluster)
    cluster.local("start", "delivery-1")
    assert wait_for("the load", 60, lambda: sorted(redshift.rows)) == [1, 2]


def test_rejected_rows_count_when_the_response_to_their_commit_is_lost(cluster, delivery, redshift):
    def after(statement):
        if statement == "COMMIT" and len(redshift.rows) not in committed:
            committed.add(len(redshift.rows))
            raise ConnectionResetError

    def counts():
        found = cluster.json("weirctl", "delivery", "describe", delivery.name)["counts"]
        return found["delivered"], found["rejected"]
    redshift.after, committed = after, {0}
    delivery.start(rows(30, 10)[0], "--table", "facts", "--copy-options", "DELIMITER '|'", *delivery.backup)
    delivery.ends_with(counts, (27, 3))
    delivery.put(range(100, 110))
    delivery.ends_with(counts, (37, 3))


def test_rows_that_may_be_committed_do_not_go_to_the_backup(delivery, redshift):
    """The response to COMMIT is lost in an outage that outlasts --retry."""
    def after(statement):
        if redshift.rows and len(failed) < 5:
            failed.append(statement)
            raise ConnectionResetError
    redshift.after, failed = after, []
    delivery.start([1, 2], "--table", "facts", "--copy-options", "DELIMITER '|'", "--retry", "1ms", *delivery.backup)
    wait_until(lambda: len(failed) == 5 or delivery.errors(), 60, "the outage has not ended")
    delivery.ends_with(lambda: len(redshift.rows), 2)
    assert not delivery.errors() and "the table may have this batch" in delivery.cluster.log("delivery-1")


@pytest.mark.skipif(not os.path.exists(FAKETIME), reason="libfaketime is not installed")
def test_rows_that_may_be_committed_wait_for_half_of_the_retention(cluster, delivery, redshift, monkeypatch):
    def after(_):
        if redshift.rows:
            failed.append(True)
            raise ConnectionResetError

    def restart_at(offset):
        cluster.local("kill", "delivery-1")
        failed.clear()
        with monkeypatch.context() as patch:
            for key, value in {"LD_PRELOAD": FAKETIME, "FAKETIME": offset, "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0"}.items():
                patch.setenv(key, value)
            cluster.local("start", "delivery-1")
        wait_for("an attempt", 60, lambda: failed)

    redshift.after, failed = after, []
    delivery.start([1, 2], "--table", "facts", "--copy-options", "DELIMITER '|'", "--retry", "1ms", *delivery.backup)
    delivery.waits_because("the table may have this batch")
    try:
        restart_at("+11h")
        expect_throughout(3, lambda: not delivery.errors(), "the batch does not wait")
        restart_at("+13h")
        delivery.ends_with(delivery.rejected, ["1", "2"])
        assert all("before a redrive" in str(error) for error in delivery.errors())
        wait_for("the warning", 30, lambda: "before a redrive" in cluster.run("weirctl", "health", "--json", check=False).stdout)
        redshift.after = lambda _: None
        delivery.put([3])
        delivery.ends_with(lambda: len(redshift.rows), 3)
    finally:
        cluster.local("restart", "delivery-1")


@pytest.mark.parametrize("log,logged_max,options,count,copies", [
    ("stl_load_errors", 1000, "", 5000, 3), ("sys_load_error_detail", 1000, "", 60000, 4), ("sys_load_error_detail", 20, "", 5000, 7),
    ("stl_load_errors", 1000, "MAXERROR 51", 5000, 1), ("stl_load_errors", 1000, "maxerror as 50", 5000, 3)])
def test_the_log_names_bad_rows(delivery, redshift, log, logged_max, options, count, copies):
    redshift.log, redshift.logged_max = log, logged_max
    lines, wanted = rows(count, 100)
    delivery.load(lines, "--copy-options", f"DELIMITER '|' {options}")
    delivery.ends_with(lambda: (redshift.rows, delivery.rejected()), wanted)
    assert redshift.copies() == copies
    assert all("Redshift rejects the row, in column n: Invalid digit" in error.values() for error in delivery.errors())


def test_without_a_log_halves_are_tried(delivery, redshift):
    redshift.logged_max = 0
    lines, wanted = rows(100, 40)
    delivery.load(lines)
    delivery.ends_with(lambda: (redshift.rows, delivery.rejected()), wanted)


def test_many_bad_rows_wait_for_the_log(delivery, redshift):
    redshift.logged_max = 0
    lines, wanted = rows(1000, 20)
    delivery.load(lines)
    delivery.waits_because("log does not name them")
    redshift.logged_max = 1000
    delivery.ends_with(lambda: (redshift.rows, delivery.rejected()), wanted)


def test_wrong_options_reject_nothing(delivery, redshift):
    delivery.load([json.dumps({"n": n}) for n in range(200)])
    delivery.waits_because("--copy-options is wrong: Redshift rejects the row, in column n")
    delivery.ctl("update", delivery.name, "--copy-options", "JSON 'auto'")
    delivery.ends_with(lambda: (redshift.rows, delivery.rejected()), (list(range(200)), []))


def test_firehose_buffers_by_its_hints_and_joins_json(cluster, admin, subscribers):
    delivery = Delivery(cluster, subscribers)
    cluster.configure("delivery-1", "allow = 127.0.0.1")
    role = {"RoleARN": f"arn:aws:iam::{ACCOUNT}:role/{delivery.backup[1]}"}
    records = [json.dumps({"n": n if n % 5 else "bad"}, indent=n % 3 or None) for n in range(20)]
    with Redshift(delivery.store) as redshift:
        admin.firehose.create_delivery_stream(DeliveryStreamName=delivery.name, RedshiftDestinationConfiguration={
            **role, "ClusterJDBCURL": f"jdbc:redshift://{redshift.address}/dev", "Username": "weir", "Password": "sesame",
            "CopyCommand": {"DataTableName": "facts", "CopyOptions": "json 'auto'"},
            "S3Configuration": {**role, "BucketARN": "arn:aws:s3:::lake", "BufferingHints": {"SizeInMBs": 1, "IntervalInSeconds": 1}}})
        admin.firehose.put_record_batch(DeliveryStreamName=delivery.name, Records=[{"Data": record} for record in records])
        delivery.ends_with(lambda: (sorted(redshift.rows), delivery.rejected()), ([n for n in range(20) if n % 5], sorted(records[::5])))
