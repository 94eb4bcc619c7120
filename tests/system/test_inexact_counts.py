"""Every interface marks a count that is only an upper bound or an estimate (docs/reference/counts.md)."""
import json
import re
import time
import urllib.request
from datetime import UTC, datetime, timedelta

import pytest
from archive_restore import Delivery
from archived import archived
from console_client import Browser
from delivery_invoke import Function
from harness.bridged import setting
from harness.clients import Administrator
from harness.queue_load import metric
from queue_storage import BROKERS, Queues, batches, flip

from harness import wait_for


@pytest.fixture
def archive(bin_dir):
    with archived(bin_dir, keep="24h", console=True, deliveries=1) as made:
        yield made


def console_of(admin):
    return Browser(admin.cluster.env["WEIR_CONSOLE_URL"].rstrip("/"), admin.key)


def is_marked(response):
    return response["ResponseMetadata"]["HTTPHeaders"].get("x-weir-counts") == "inexact"


def archive_thirty(archive):
    """With roll batches between them."""
    records = archive.create("orders")
    for _ in range(3):
        records.put(10)
        records.wait_dropped()
    return records


def test_lags_that_reach_into_the_archive(archive):
    def figures():
        [app] = cluster.json("weirctl", "app", "list")["applications"]
        page = console("GET /apps/:app", app="billing")
        rows = [*cluster.json("weirctl", "app", "describe", "billing")["leases"], page, *page["leases"], *console("GET /apps")["applications"]]
        return {(app["records_behind"], app.get("behind_is_upper_bound")), *((row["lag_records"], row.get("lag_is_upper_bound")) for row in rows)}

    def flow():
        flows = json.loads(cluster.run("weirctl", "health", "--json", check=False).stdout)["flows"]
        return next((flow for flow in flows if flow["name"] == "billing"), None)

    cluster, records = archive.cluster, archive_thirty(archive)
    console = console_of(Administrator(cluster))
    cluster.run("weir", "consume", "billing", "orders", "--count", "1")
    [lease] = cluster.json("weirctl", "app", "describe", "billing")["leases"]
    assert lease["lag_records"] == 29 or lease.get("lag_is_upper_bound")
    console.until(lambda reply: reply["applications"], "GET /apps")
    archive.wait("all mark the lag", lambda: figures() == {(lease["lag_records"], True)})
    for command in ("app", "list"), ("app", "describe", "billing"), ("stream", "list"):
        assert "<=" in cluster.run("weirctl", *command).stdout
    assert console("GET /streams/:stream", stream="orders")["records_is_upper_bound"]
    assert console("GET /streams/:stream/shards/:shard", stream="orders", shard=0)["records_is_upper_bound"]
    assert console("GET /apps/:app/reset", app="billing", from_="latest")["is_upper_bound"]
    assert not console("GET /streams/:stream/timeline", stream="orders")["complete"]
    archive.wait("the history marks it", lambda: console("GET /history", of="app/billing", range="3h")["incomplete"], seconds=90)
    assert wait_for("a finding", 120, flow)["waiting_is_upper_bound"]

    cluster.run("weir", "consume", "billing", "orders", "--count", "29")
    archive.wait("no lag", lambda: figures() == {(0, False)})
    cluster.run("weirctl", "stream", "archive", "orders", "--local", "24h", "--allow-clear")
    records.put(4)
    archive.wait("an exact lag", lambda: figures() == {(4, False)})


def test_records_that_are_pending_in_the_archive(archive):
    def counts():
        return cluster.json("weirctl", "delivery", "describe", "raw")["counts"] or {}

    cluster, records = archive.cluster, archive_thirty(archive)
    cluster.local("term", "archivist-1")
    Delivery(records)
    archive.wait("records are pending", lambda: counts().get("pending"))
    assert counts()["pending"] == 30 or counts().get("pending_is_inexact")
    assert re.search(r"~\d+ pending", cluster.run("weirctl", "delivery", "describe", "raw").stdout)
    assert 'weir_flow_waiting_inexact{flow="delivery/raw"' in cluster.run("weirctl", "metrics", "controller-1").stdout
    cluster.local("start", "archivist-1")
    archive.wait("all are delivered", lambda: counts().items() >= {"read": 30, "pending_is_inexact": False}.items())


def function_mark(cluster):
    """Of the records that it is behind; None while there are none."""
    found = re.search(r"behind +(~?)[1-9]", cluster.run("weirctl", "delivery", "describe", "calls").stdout)
    return found and found[1]


@pytest.mark.cluster(controllers=1, deliveries=1)
def test_a_function_over_a_queue_that_cannot_be_counted(own_cluster):
    c = own_cluster
    c.run("weir", "queue", "create", "jobs")
    c.run("weir", "queue", "send", "jobs", stdin="one\n")
    Function(c, "calls", lambda records: 500, "--queue", "jobs")
    wait_for("an exact count", 30, lambda: function_mark(c) == "")
    for name in BROKERS:
        c.local("kill", name)
    wait_for("a mark", 30, lambda: function_mark(c) == "~")
    for name in BROKERS:
        c.local("start", name)
    wait_for("an exact count", 60, lambda: function_mark(c) == "")


def change_leaders(c, stream, times):
    c.create(stream, 1)
    for i in range(times):
        c.run("weirctl", "leader", "move", stream, "0", BROKERS[i % 2])
        c.run("weir", "put", stream, stdin="one\n")


@pytest.mark.cluster(controllers=1)
def test_more_leader_changes_than_a_status_lists(own_cluster):
    def figures():
        [app] = c.json("weirctl", "app", "list")["applications"]
        [lease] = c.json("weirctl", "app", "describe", "billing")["leases"]
        queue = c.json("weir", "queue", "describe", "orders/tasks")
        return [(app["records_behind"], app["behind_is_upper_bound"]), (lease["lag_records"], lease["lag_is_upper_bound"]),
                (queue["visible"], queue["visible_is_upper_bound"])]

    def take(count):
        c.run("weir", "consume", "billing", "orders", "--count", str(count))
        c.run("weir", "queue", "receive", "orders/tasks", "--count", str(count))

    c = own_cluster
    change_leaders(c, "orders", 530)
    c.run("weir", "queue", "create", "orders/tasks", "--from", "trim-horizon")
    wait_for("an exact size", 30, lambda: [(row["records"], row["records_is_upper_bound"])
                                           for row in c.json("weirctl", "stream", "list")["streams"]] == [(530, False)])
    take(10)
    assert all(count == 520 or (count > 520 and is_bound) for count, is_bound in figures()), figures()
    take(20)
    assert figures() == [(500, False)] * 3


@pytest.mark.cluster(controllers=1)
def test_a_queue_over_a_shard_without_a_leader(own_cluster):
    def gauges():
        with urllib.request.urlopen(f"http://{setting(c, serving, 'metrics-listen')}/metrics", timeout=10) as page:
            return re.findall(r"^weir_queue_(?:visible_messages|upper_bound_parts|estimated_parts){.*} (\S+)", page.read().decode(), re.M)

    c = own_cluster
    c.create("orders", 1)
    c.run("weir", "put", "orders", stdin="one\ntwo\n")
    c.run("weir", "queue", "create", "orders/tasks", "--from", "trim-horizon")
    serving = c.json("weir", "queue", "describe", "orders/tasks")["parts"][0]["leader"]
    other = next(name for name in BROKERS if name != serving)
    c.run("weirctl", "leader", "move", "orders", "0", other)
    wait_for("an exact count", 20, lambda: gauges()[:2] == ["2", "0"] and "1" not in gauges())
    for name in "controller-1", other:
        c.local("kill", name)
    wait_for("a mark", 30, lambda: "1" in gauges()[1:])
    assert gauges()[1:] == ["0", "1"]  # a follower may lack records, so it gives no upper bound
    for name in "controller-1", other:
        c.local("start", name)
    wait_for("an exact count", 30, lambda: gauges() == ["2", "0", "0"])


def test_a_backlog_in_an_absent_archive(archive):
    def this_minute():
        now = datetime.now(UTC)
        return {"StartTime": now, "EndTime": now + timedelta(minutes=1)}

    def sample(span):
        query = {"Id": "a", "MetricStat": {"Metric": visible, "Period": 60, "Stat": "Maximum"}}
        [result] = admin.cloudwatch.get_metric_data(MetricDataQueries=[query], **span)["MetricDataResults"]
        return result["Values"] and (result["Values"][0], result["StatusCode"])

    def is_bound_in_console():
        return [row["visible_is_upper_bound"] for row in (*console("GET /queues")["queues"], console("GET /queues/:queue", queue="orders/tasks"))]

    cluster, admin = archive.cluster, Administrator(archive.cluster)
    visible = {"Namespace": "AWS/SQS", "MetricName": "ApproximateNumberOfMessagesVisible", "Dimensions": [{"Name": "QueueName", "Value": "orders/tasks"}]}
    console = console_of(admin)
    archive_thirty(archive)
    cluster.local("term", "archivist-1")
    cluster.run("weir", "queue", "create", "orders/tasks", "--from", "trim-horizon")
    with pytest.raises(admin.sqs.exceptions.QueueDoesNotExist):  # so SQS returns no upper bounds
        admin.sqs.get_queue_url(QueueName="orders/tasks")
    count, status = wait_for("a sample", 90, lambda: sample(this_minute()))
    assert (count > 30, status) == (True, "PartialData"), count
    lately = this_minute() | {"StartTime": datetime.now(UTC) - timedelta(minutes=2)}
    assert is_marked(admin.cloudwatch.get_metric_statistics(**visible, **lately, Period=60, Statistics=["Maximum"]))
    assert sum(metric(cluster, "weir_queue_upper_bound_parts")) == 1
    archive.wait("the console marks it", lambda: is_bound_in_console() == [True, True])

    cluster.local("start", "archivist-1")
    archive.wait("an exact sample", lambda: sample(this_minute()) == (30, "Complete"))
    archive.wait("no marks", lambda: is_bound_in_console() == [False, False] and sum(metric(cluster, "weir_queue_upper_bound_parts")) == 0)


def test_a_damaged_page_that_has_partly_expired(bin_dir):
    def attributes():
        return admin.sqs.get_queue_attributes(QueueUrl="long", AttributeNames=["All"])

    c = Queues(bin_dir)
    c.console, c.deliveries = True, 1
    with c:
        admin = Administrator(c)
        c.queue("long")
        c.send("long", 1, size=100)
        first = time.monotonic()
        time.sleep(50)
        c.send("long", 219, size=100)  # the rest of one page
        c.send("long", 10, size=30000)  # the last snapshot is far behind it
        with c.brokers_down("term"):
            for name in BROKERS:
                for at, size in batches(c.segments(name)[0]):
                    if 16000 < size < 200000:
                        flip(c.segments(name)[0], at + size // 2)
        assert attributes()["Attributes"]["ApproximateNumberOfMessages"] == "2300" and not is_marked(attributes())
        time.sleep(max(0, first + 63 - time.monotonic()))
        admin.sqs.set_queue_attributes(QueueUrl="long", Attributes={"MessageRetentionPeriod": str(int(time.monotonic() - first) - 2)})
        wait_for("ten have expired", 10, lambda: attributes()["Attributes"]["ApproximateNumberOfMessages"] != "2300")
        assert is_marked(attributes()), attributes()["Attributes"]["ApproximateNumberOfMessages"]
        facts = c.json("weir", "queue", "describe", "long")
        assert facts["counts_are_estimates"] and not facts["visible_is_upper_bound"]
        assert " about " in c.run("weir", "queue", "describe", "long").stdout
        assert "~" in c.run("weir", "queue", "list", "--counts").stdout
        assert sum(metric(c, "weir_queue_estimated_parts")) == 1
        console_of(admin).until(lambda reply: reply["queues"][0]["counts_are_estimates"], "GET /queues")
        wait_for("health marks it", 20, lambda: any(
            flow["waiting_is_estimate"] for flow in json.loads(c.run("weirctl", "health", "--json", check=False).stdout)["flows"]))
        Function(c, "calls", lambda records: 500, "--queue", "long")
        wait_for("a function's backlog is marked", 20, lambda: function_mark(c) == "~")
