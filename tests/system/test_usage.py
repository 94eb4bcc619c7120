"""`weirctl usage` agrees with the test's own count, whatever is killed, restarted or deleted."""
import collections
import contextlib
import csv
import datetime
import io
import json
import pathlib
import sqlite3
import time

import pytest
from harness import ACCOUNT, attempt, patient, policy, wait_for, wait_until
from harness.flows import crash
from harness.load import Load
from harness.sql import start_later
from harness.store import Store

HOUR_MS, KIB, GB = 3600_000, 1 << 10, 1 << 30
SQL = """CREATE INPUT s ("n" INTEGER) FROM STREAM 'ads-clicks' FORMAT JSON;
CREATE STREAM o WITH ('stream' = 'results') AS SELECT STREAM "n" FROM s;"""


def report(cluster, *options):
    return wait_for("a report", 60, lambda: attempt(lambda: cluster.json("weirctl", "usage", "--from", "1d", *options)))


def by_resource(usage):
    return {(row["team"], f"{row['kind']}/{row['name']}"): row for row in usage["rows"]}


def expect_usage(cluster, wanted, tolerance=0):
    """`wanted` has amounts by team and resource. Returns the report."""
    last = {}

    def differences():
        last.update(report(cluster))
        rows = by_resource(last)
        return {(*key, unit): (found, amount) for key, amounts in wanted.items() for unit, amount in amounts.items()
                if abs((found := rows.get(key, {}).get(unit, 0)) - amount) > tolerance * amount}
    wait_until(lambda: not differences(), 20, lambda: f"reported and counted: {differences()}", every=0.3)
    return last


def records(count, size):
    """Their bytes are `size` with the key."""
    return [{"PartitionKey": f"{n:04}", "Data": json.dumps({"n": n}).ljust(size - 4).encode()} for n in range(count)]


def put(kinesis, stream, batch):
    """Returns how many were stored."""
    return len(batch) - kinesis.put_records(StreamName=stream, Records=batch)["FailedRecordCount"]


@pytest.mark.main
@pytest.mark.cluster(controllers=1)
def test_counts_forms_and_prices(own_cluster, own_admin, tmp_path):
    cluster, admin = own_cluster, own_admin
    cluster.run("weirctl", "team", "set", "ads", "--prefix", "ads-")
    cluster.run("weirctl", "team", "set", "--tag", "team=x", "--", "-1")
    cluster.create("ads-clicks", 2)
    cluster.create("007", 1)
    assert put(admin.kinesis, "ads-clicks", records(100, 200)) == 100
    cluster.run("weir", "put", "007", "--key", "k", "--compression", "zstd", stdin=("x" * 999 + "\n") * 50)
    cluster.run("weir", "get", "007")
    for shard in admin.kinesis.list_shards(StreamName="ads-clicks")["Shards"]:
        start = admin.kinesis.get_shard_iterator(StreamName="ads-clicks", ShardId=shard["ShardId"], ShardIteratorType="TRIM_HORIZON")
        assert len(admin.kinesis.get_records(ShardIterator=start["ShardIterator"], Limit=30)["Records"]) == 30
    queue = admin.sqs.create_queue(QueueName="mail", tags={"team": "x"})["QueueUrl"]
    admin.sqs.send_message(QueueUrl=queue, MessageBody="m" * 65 * KIB)
    admin.sqs.delete_message(QueueUrl=queue, ReceiptHandle=admin.sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=20)["Messages"][0]["ReceiptHandle"])
    admin.sns.publish(TopicArn=admin.sns.create_topic(Name="ads-news")["TopicArn"], Message="hello")
    wanted = {("ads", "stream/ads-clicks"): {"put_bytes": 20_000, "put_records": 100, "read_bytes": 12_000},
              (None, "stream/007"): {"put_bytes": 50_000, "put_records": 50, "read_bytes": 50_000},
              ("-1", "queue/mail"): {"put_bytes": 65 * KIB, "read_bytes": 65 * KIB, "requests": 5},
              ("ads", "topic/ads-news"): {"put_bytes": 5, "put_records": 1, "requests": 1}}
    assert by_resource(expect_usage(cluster, wanted)).keys() == wanted.keys()

    prices = tmp_path / "prices.csv"
    prices.write_text(f"item,price\ncurrency,EUR\ngb_put,{GB}\ntopic.gb_put,0\nmillion_requests,2000000\n")
    priced = "--prices", str(prices)
    teams = report(cluster, "--by", "team", *priced)
    assert [(row["team"], row["cost"]) for row in teams["rows"]] == [(None, 50_000), ("-1", 65 * KIB + 10), ("ads", 20_002)]
    assert (teams["total"]["cost"], teams["currency"]) == (70_012 + 65 * KIB, "EUR") and "shard_hour" in teams["unpriced"]
    assert sum(row["put_bytes"] for row in report(cluster, "--every", "hour", "--team", "ads")["rows"]) == 20_005

    sheet = cluster.run("weirctl", "usage", "--from", "1d", "--csv", *priced)
    assert [(row["team"], row["resource"], row["put_records"]) for row in csv.DictReader(io.StringIO(sheet.stdout))] == [
        ("", "stream/007", "50"), ("'-1", "queue/mail", "1"), ("ads", "stream/ads-clicks", "100"), ("ads", "topic/ads-news", "1")]
    assert ",task_hours,cost,currency,payload_units," in sheet.stdout
    assert "has no price: shard_hour" in sheet.stderr and "is not recorded" in sheet.stderr
    table = [line.split() for line in cluster.run("weirctl", "usage", "--from", "1d", "--by", "team", *priced).stdout.splitlines()]
    assert (table[1][-2:], table[-1][0], table[-1][-1]) == (["COST", "EUR"], "(total)", f"{70_012 + 65 * KIB}.00")
    assert cluster.run("weirctl", "usage", "--month", "last").stdout.startswith("no usage from")
    assert cluster.run("weirctl", "usage", "--month", "last", "--team", "ads").stdout.startswith("no usage from")
    typo = cluster.run("weirctl", "usage", "--team", "adds", check=False)
    assert typo.returncode != 0 and "there is no team adds" in typo.stderr, typo

    prices.write_text("gb_put,cheap\n")
    for options, cause in ((priced, "line 1"), (("--prices", "none.csv"), "No such file"), (("--month", "2027-13"), "YEAR-MONTH"),
                           (("--by", "user"), "resource or team"), (("--from", "1h", "--until", "2h"), "must be before"),
                           (("--from", "30d", "--every", "hour"), "by day")):
        result = cluster.run("weirctl", "usage", *options, check=False)
        assert result.returncode == 2 and cause in result.stderr, result
    assert "weir:ReadUsage" in admin.user(policy("weir:DescribeCluster")).run("weirctl", "usage", check=False).stderr


@pytest.mark.main
@pytest.mark.cluster(controllers=1, deliveries=1)
def test_what_a_subscription_sends_is_charged_to_the_queue(own_cluster):
    cluster, lines = own_cluster, "".join(f"{n:0100}\n" for n in range(30)) + "m" * 65 * KIB + "\n"
    cluster.run("weirctl", "team", "set", "ads", "--prefix", "ads-")
    cluster.run("weir", "topic", "create", "news")
    cluster.run("weir", "queue", "create", "ads-inbox")
    cluster.run("weir", "topic", "subscribe", "news", "ads-inbox", "--raw")
    cluster.run("weir", "topic", "publish", "news", stdin=lines)
    messages = {"put_bytes": 3000 + 65 * KIB, "put_records": 31}
    expect_usage(cluster, {(None, "topic/news"): messages, ("ads", "queue/ads-inbox"): messages | {"requests": 32}})


class Clients:
    """They use broker-1, and count what is acknowledged."""

    def __init__(self, admin):
        self.kinesis, self.sqs, self.sns = (admin.client(service, attempts=20) for service in ("kinesis", "sqs", "sns"))
        self.queue = self.sqs.create_queue(QueueName="ads-jobs")["QueueUrl"]
        self.topic = self.sns.create_topic(Name="ads-news")["TopicArn"]
        self.counts = collections.defaultdict(collections.Counter)

    def stream(self, name, turn):
        size = 100 + turn % 7 * 50
        count = put(self.kinesis, name, records(20, size))
        self.counts["ads", f"stream/{name}"].update(put_bytes=count * size, put_records=count)
        return count

    def messages(self, _):
        self.sqs.send_message(QueueUrl=self.queue, MessageBody="q" * 300)
        got = self.sqs.receive_message(QueueUrl=self.queue).get("Messages", [])
        for message in got:
            self.sqs.delete_message(QueueUrl=self.queue, ReceiptHandle=message["ReceiptHandle"])
        self.counts["ads", "queue/ads-jobs"].update(put_bytes=300, read_bytes=300 * len(got), requests=2 + len(got))
        self.sns.publish(TopicArn=self.topic, Message="t" * 70)
        self.counts["ads", "topic/ads-news"].update(put_bytes=70, requests=1)


def kill_and_replace(cluster, name, load):
    cluster.local("kill", name)
    load.wait_for_more(100)
    cluster.local("start", name)
    load.wait_for_more(100)


@pytest.mark.cluster(deliveries=1, analysts=1)
def test_within_one_percent_under_faults(own_cluster, own_admin, tmp_path):
    cluster, admin = own_cluster, own_admin
    cluster.run("weirctl", "team", "set", "ads", "--prefix", "ads-")
    for name, shards in ("ads-clicks", 6), ("ads-kept", 3), ("results", 1):
        cluster.create(name, shards)
    cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", str(tmp_path))
    for name, options in ("ads-raw", ()), ("ads-parquet", ("--columns", "n int")):
        cluster.run("weirctl", "delivery", "create", name, "--stream", "ads-clicks", "--target", "lake", "--prefix", f"{name}/",
                    "--from", "trim-horizon", "--interval", "2s", *options)
    cluster.run("weirctl", "sql", "create", "ads-sql", "-", "--tasks", "2", stdin=SQL)
    cluster.run("weir", "put", "ads-kept", "--key", "k", "--compression", "zstd", stdin=("x" * 9999 + "\n") * 400)
    backlog = admin.sqs.create_queue(QueueName="ads-backlog")["QueueUrl"]
    for _ in range(20):
        admin.sqs.send_message(QueueUrl=backlog, MessageBody="b" * 200_000)
    wait_for("the tasks run", 60, lambda: sum(bool(task["worker"]) for task in cluster.json("weirctl", "sql", "describe", "ads-sql")["tasks"]) == 2)
    clients = Clients(admin)

    creating = time.time()
    admin.kinesis.create_stream(StreamName="ads-gone", ShardCount=3)
    created = time.time()
    admin.kinesis.get_waiter("stream_exists").wait(StreamName="ads-gone", WaiterConfig={"Delay": 0.2, "MaxAttempts": 300})
    with Load(clients.stream, ("ads-clicks", "ads-gone"), pause=0.05) as load:
        load.repeat(0.05, clients.messages)
        load.wait_for_more(200)
        before = report(cluster)
        assert any(shard["leader"] in (3, "broker-3") for shard in cluster.shards("ads-gone"))
        kill_and_replace(cluster, "broker-3", load)
        kill_and_replace(cluster, cluster.active_controller(), load)
        crash(cluster, "delivery-1")
        load.wait_for_more(200)
    deleting = time.time()
    admin.kinesis.delete_stream(StreamName="ads-gone")
    deleted = time.time()
    admin.sqs.delete_queue(QueueUrl=clients.queue)
    assert len(cluster.run("weir", "get", "ads-kept").stdout.splitlines()) == 400

    wanted = clients.counts
    clicks = wanted["ads", "stream/ads-clicks"]
    data_bytes = clicks["put_bytes"] - 4 * clicks["put_records"]
    wait_for("all is delivered", 90, lambda: all(cluster.json("weirctl", "delivery", "describe", name)["counts"]["delivered"] >= clicks["put_records"]
                                                 for name in ("ads-raw", "ads-parquet")))
    wanted["ads", "delivery/ads-raw"] = {"delivered_bytes": data_bytes, "converted_bytes": 0}
    wanted["ads", "delivery/ads-parquet"] = {"delivered_bytes": data_bytes, "converted_bytes": data_bytes}
    wanted["ads", "stream/ads-kept"] = {"put_bytes": 4_000_000, "read_bytes": 4_000_000}
    after = expect_usage(cluster, wanted, tolerance=0.01)

    old, new = by_resource(before), by_resource(after)
    hours = (after["recorded_until_ms"] - before["recorded_until_ms"]) / HOUR_MS
    levels = {("stream/ads-kept", "shard_hours"): 3, ("stream/ads-kept", "stored_byte_hours"): 4_000_000,
              ("queue/ads-backlog", "stored_byte_hours"): 4_000_000, ("sql/ads-sql", "task_hours"): 2}
    measured = {(name, unit): (new["ads", name][unit] - old["ads", name][unit]) / hours for name, unit in levels}
    print({(*key, unit): f"{new[key][unit] / amount - 1:.3%}" for key in wanted for unit, amount in wanted[key].items() if amount}, measured)
    assert measured == pytest.approx(levels, rel=0.01)
    assert 0.99 * (deleting - created) <= new["ads", "stream/ads-gone"]["shard_hours"] * 3600 / 3 <= 1.01 * (deleted - creating)


@pytest.mark.cluster(controllers=1)
def test_a_past_month_keeps_its_teams(own_cluster, own_admin, monkeypatch):
    cluster, kinesis = own_cluster, own_admin.kinesis
    cluster.run("weirctl", "team", "set", "old", "--prefix", "orders")
    cluster.create("orders", 3)
    assert put(kinesis, "orders", records(10, 100)) == 10
    expect_usage(cluster, {("old", "stream/orders"): {"put_bytes": 1000}})
    cluster.run("weirctl", "team", "delete", "old")
    cluster.run("weirctl", "team", "set", "new", "--prefix", "orders")
    wait_for("its shards are the new team's", 30, lambda: ("new", "stream/orders") in by_resource(report(cluster)))
    assert put(kinesis, "orders", records(20, 100)) == 20
    for broker in range(1, 4):  # they hand in their last counts
        cluster.local("term", f"broker-{broker}")
    now = datetime.datetime.now(datetime.timezone.utc)
    start_later(cluster, monkeypatch, "+70d")

    def put_bytes(*period):
        return {row["team"]: row["put_bytes"] for row in cluster.json("weirctl", "usage", "--by", "team", *period)["rows"] if row["put_bytes"]}
    assert put_bytes("--from", "365d") == {"old": 1000, "new": 2000}
    assert put_bytes("--from", "60d") == put_bytes("--month", "this") == {}
    if now.day > 1 or now.hour > 0:
        assert put_bytes("--month", f"{now:%Y-%m}") == {"old": 1000, "new": 2000}
    assert cluster.json("weirctl", "usage", "--from", "365d")["total"]["shard_hours"] < 3 * 0.5, "the outage is charged"


@pytest.mark.cluster(controllers=1, deliveries=1, settings=["loops=2"])
def test_a_firehose_stream_is_one_resource(own_cluster, own_admin, subscribers):
    cluster, firehose = own_cluster, own_admin.firehose
    cluster.run("weirctl", "team", "set", "web", "--tag", "team=web")
    cluster.run("weirctl", "delivery", "target", "create", "store", "--s3", subscribers(Store().respond).url.removesuffix("/hook"), "--buckets", "*")
    firehose.create_delivery_stream(DeliveryStreamName="logs", Tags=[{"Key": "team", "Value": "web"}], ExtendedS3DestinationConfiguration={
        "RoleARN": f"arn:aws:iam::{ACCOUNT}:role/any", "BucketARN": "arn:aws:s3:::bucket", "BufferingHints": {"IntervalInSeconds": 0, "SizeInMBs": 1}})
    assert firehose.put_record_batch(DeliveryStreamName="logs", Records=[{"Data": "x" * 100}] * 500)["FailedPutCount"] == 0
    firehose.put_record(DeliveryStreamName="logs", Record={"Data": "x" * 10 * KIB})
    wanted = {("web", "delivery/logs"): {"put_bytes": 50_000 + 10 * KIB, "delivered_bytes": 50_000 + 10 * KIB, "read_bytes": 0, "shard_hours": 0,
                                         "payload_units": 502}}
    assert by_resource(expect_usage(cluster, wanted)).keys() == wanted.keys()


@pytest.mark.cluster(controllers=1)
def test_a_year_comes_in_pages(own_cluster):
    """The year is written into the database, as rows of days."""
    cluster, names, today = own_cluster, range(1, 121), int(time.time()) // 86400
    state = pathlib.Path(cluster.dir, "controller-1", "data", "state.db")
    cluster.local("term", "controller-1")
    with contextlib.closing(sqlite3.connect(state)) as db, db:
        db.executemany("INSERT INTO usage_resources VALUES (?, 0, ?, ?, 0)", [(n, f"s{n}", f"t{n % 3}") for n in names])
        db.executemany("INSERT INTO usage_rows VALUES (?, 24, ?, 86400000, 1e11, 1e8, 2e11, 24e11, 0, 0, 0, 0)",
                       [(n, (today - age) * 24) for n in names for age in range(1, 420)])
    cluster.local("start", "controller-1")

    def year(*options):
        return cluster.json("weirctl", "usage", "--from", str((today - 365) * 86400), "--until", str(today * 86400), *options)["rows"]
    assert report(cluster)["recorded_until_ms"] > 0
    assert {row["name"]: row["shard_hours"] for row in year()} == {f"s{n}": 365 * 24 for n in names}
    assert [(row["team"], row["put_bytes"]) for row in year("--by", "team", "--every", "day")] == [(f"t{n}", 40 * 10**11) for n in range(3)] * 365
    assert cluster.json("weirctl", "usage", "--from", "500d")["total"]["shard_hours"] == len(names) * 400 * 24


def test_a_deleted_stream_is_charged_once_across_a_failover(own_cluster):
    creating = time.time()
    own_cluster.create("gone", 2)
    created = time.time()
    report(own_cluster)  # the next commit of all levels is minutes away
    time.sleep(10)
    deleting = time.time()
    own_cluster.run("weirctl", "stream", "delete", "gone")
    deleted = time.time()
    time.sleep(patient(2))
    crash(own_cluster, own_cluster.active_controller())
    row, = (row for row in report(own_cluster)["rows"] if row["name"] == "gone")
    assert 0.99 * (deleting - created) <= row["shard_hours"] * 3600 / 2 <= 1.01 * (deleted - creating)
