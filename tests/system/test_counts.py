"""Every record of a flow is counted with one outcome, alike in all tools and across restarts."""
import base64
import datetime
import json
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from console_client import Browser
from harness import ACCOUNT, error_of, policy, unique, wait_for, wait_until
from harness.clients import client
from harness.flows import OUTCOMES, counts_of, crash, expect_counts, finding, poll, put

pytestmark = pytest.mark.cluster(deliveries=1, analysts=1, controllers=1, console=True)


def subscribe_queues(admin, rows):
    """Each row has a topic, a queue and attributes. Concurrent calls share the controller's commits."""
    def subscribe(topic, queue, attributes):
        sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=f"arn:aws:sqs:us-east-1:{ACCOUNT}:{queue}", Attributes=attributes)

    sns = admin.sns
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda row: subscribe(*row), rows))


def firehose_sum(admin, name, metric):
    now, hour = datetime.datetime.now(datetime.UTC), datetime.timedelta(hours=1)
    points = admin.client("cloudwatch").get_metric_statistics(
        Namespace="AWS/Firehose", MetricName=metric, Dimensions=[{"Name": "DeliveryStreamName", "Value": name}],
        StartTime=now - hour, EndTime=now + hour, Period=60, Statistics=["Sum"])["Datapoints"]
    return sum(point["Sum"] for point in points)


@pytest.fixture
def name(cluster, tmp_path):
    """Of a new stream, and of a target that is a directory."""
    name = unique("flow")
    cluster.create(name, 2)
    cluster.run("weirctl", "delivery", "target", "create", name, "--folder", str(tmp_path))
    yield name
    cluster.run("weirctl", "delivery", "delete", name, check=False)  # if there is one, it would run beside all later tests


@pytest.fixture
def console(cluster, admin):
    return Browser(cluster.env["WEIR_CONSOLE_URL"], admin.key)


def test_iceberg_has_its_metrics(cluster, admin, name, tmp_path):
    put(cluster, name, [{"id": 1}] * 3 + [{"id": "A-1"}])
    cluster.run("weirctl", "delivery", "target", "create", f"{name}-lake", "--iceberg", tmp_path)
    cluster.run("weirctl", "delivery", "create", name, "--stream", name, "--target", f"{name}-lake", "--table", "db.t", "--columns", "id int",
                "--backup", name, "--interval", "1s")
    expect_counts(cluster, f"delivery/{name}", delivered=3, rejected=1)
    assert [firehose_sum(admin, name, f"DeliveryToIceberg.{kind}RowCount") for kind in ("Incoming", "Successful", "Failed")] == [4, 3, 1]


@pytest.mark.main
def test_rejected_records_are_not_delivered(cluster, admin, console, name):
    flow, create = f"delivery/{name}", ("weirctl", "delivery", "create", name, "--stream", name, "--target", name, "--interval", "1s")
    put(cluster, name, [{"id": 1}] * 7 + [{"id": "A-1"}] * 20)
    cluster.run("weir", "put", name, stdin='{"id": "x"} {"id": 2} {"id": "y"}\n')
    cluster.run(*create, "--columns", "id int")
    expect_counts(cluster, flow, delivered=7, rejected=21)
    assert console("GET /deliveries/:name", name=name)["counts"] == counts_of(cluster, flow)
    sums = {"IncomingRecords": 28, "DeliveryToS3.Records": 7, "FailedConversion.Records": 21, "DeliveryToSplunk.Records": 0}
    assert {metric: firehose_sum(admin, name, metric) for metric in sums} == sums
    listed = admin.client("cloudwatch").list_metrics(Dimensions=[{"Name": "DeliveryStreamName", "Value": name}])["Metrics"]
    assert {metric["MetricName"] for metric in listed} > set(sums)
    assert re.search(r"rejected 2\d records that nobody has .*id", finding(cluster, "flow_rejecting", name)["what"])

    assert admin.user(policy("firehose:*")).run("weirctl", "acknowledge", flow, check=False).returncode != 0
    assert cluster.run("weirctl", "acknowledge", flow, check=False).returncode != 0 and finding(cluster, "flow_rejecting", name)
    cluster.run("weirctl", "rejected", "dismiss", "--delivery", name)
    assert not finding(cluster, "flow_rejecting", name)
    expect_counts(cluster, flow, delivered=7, rejected=21)

    cluster.run("weirctl", "delivery", "delete", name)
    cluster.run(*create)
    expect_counts(cluster, flow, delivered=28)
    cluster.run("weirctl", "delivery", "rewind", name, "--from", "trim-horizon")
    expect_counts(cluster, flow, delivered=56)


def test_a_window_counts_once_through_crashes(cluster, admin, name, subscriber):
    subscriber.respond = lambda request: (200, {})
    cluster.run("weirctl", "delivery", "target", "create", name + "-f", "--function", subscriber.url)
    put(cluster, name, [{"n": n % 3} for n in range(1500)])
    cluster.run("weirctl", "delivery", "create", name, "--stream", name, "--invoke", name + "-f", "--batch", "2", "--filter", '{"n": [1, 2]}')
    for victim, requests in ("delivery-1", 20), ("controller-1", 200), ("delivery-1", 400):
        wait_for("invocations", 60, lambda n=requests: len(subscriber.requests) >= n)
        crash(cluster, victim)
    expect_counts(cluster, f"delivery/{name}", delivered=1000, filtered=500)
    assert firehose_sum(admin, name, "Filtered.Records") == 500


def test_messages_of_a_queue(cluster, admin, name, subscriber):
    subscriber.respond = lambda request: (200, {})
    cluster.run("weirctl", "delivery", "target", "create", name + "-f", "--function", subscriber.url)
    url = admin.sqs.create_queue(QueueName=name)["QueueUrl"]
    admin.sqs.send_message_batch(QueueUrl=url, Entries=[{"Id": str(n), "MessageBody": json.dumps({"n": n % 3})} for n in range(9)])
    cluster.run("weirctl", "delivery", "create", name, "--queue", name, "--invoke", name + "-f", "--filter", '{"n": [1, 2]}')
    expect_counts(cluster, f"delivery/{name}", delivered=6, filtered=3)


def test_a_message_that_cannot_be_deleted_hides_no_other_of_its_batch(cluster, admin, name, subscriber):
    def release_last(request):
        if request.body and len(records := request.json()["Records"]) == 3:
            released.append(admin.sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=records[-1]["receiptHandle"], VisibilityTimeout=0))
        return 200, {}

    subscriber.respond, released = release_last, []
    cluster.run("weirctl", "delivery", "target", "create", name + "-f", "--function", subscriber.url)
    url = admin.sqs.create_queue(QueueName=name + ".fifo", Attributes={"FifoQueue": "true", "ContentBasedDeduplication": "true"})["QueueUrl"]
    admin.sqs.send_message_batch(QueueUrl=url, Entries=[{"Id": body, "MessageBody": body, "MessageGroupId": "g"} for body in "abc"])
    cluster.run("weirctl", "delivery", "create", name, "--queue", name + ".fifo", "--invoke", name + "-f")
    expect_counts(cluster, f"delivery/{name}", delivered=4)  # the function has got the last one twice
    assert released


def test_no_message_is_deleted_before_its_count_is_stored(cluster, admin, name, subscriber):
    def respond(request):
        if request.body and not is_invoked.is_set():
            cluster.local("kill", "controller-1")
            is_invoked.set()
        return 200, {}

    subscriber.respond, is_invoked = respond, threading.Event()
    cluster.run("weirctl", "delivery", "target", "create", name + "-f", "--function", subscriber.url)
    url = admin.sqs.create_queue(QueueName=name)["QueueUrl"]
    cluster.run("weirctl", "delivery", "create", name, "--queue", name, "--invoke", name + "-f")
    admin.sqs.send_message(QueueUrl=url, MessageBody="m")
    assert is_invoked.wait(60)
    time.sleep(1)  # time for a delete that does not wait
    cluster.local("kill", "delivery-1")
    cluster.local("start", "controller-1")
    cluster.local("start", "delivery-1")
    poll("the count", 90, lambda: (counts_of(cluster, f"delivery/{name}") or {}).get("delivered"))
    expect_counts(cluster, f"delivery/{name}", delivered=1)


def test_invocations_go_on_while_counts_are_being_stored(cluster, admin, name, subscriber):
    def respond(request):
        if request.body:
            if not calls:
                cluster.local("kill", "controller-1")
            calls.append(request)
        return 200, {}

    subscriber.respond, calls = respond, []
    cluster.run("weirctl", "delivery", "target", "create", name + "-f", "--function", subscriber.url)
    url = admin.sqs.create_queue(QueueName=name)["QueueUrl"]
    cluster.run("weirctl", "delivery", "create", name, "--queue", name, "--invoke", name + "-f", "--batch", "1", "--concurrency", "1")
    admin.sqs.send_message_batch(QueueUrl=url, Entries=[{"Id": body, "MessageBody": body} for body in "abcdef"])
    try:
        wait_for("four invocations", 60, lambda: len(calls) >= 4)
        time.sleep(1)  # time for one too many
        assert len(calls) == 4
    finally:
        cluster.local("start", "controller-1")
    expect_counts(cluster, f"delivery/{name}", delivered=6)


def test_a_worker_without_controllers_releases_its_messages(cluster, admin, name, subscriber):
    def respond(request):
        if request.body:
            if not calls:
                cluster.local("kill", "controller-1")
            calls.append(request)
        return 200, {}

    subscriber.respond, calls = respond, []
    cluster.run("weirctl", "delivery", "target", "create", name + "-f", "--function", subscriber.url)
    url = admin.sqs.create_queue(QueueName=name)["QueueUrl"]
    cluster.run("weirctl", "delivery", "create", name, "--queue", name, "--invoke", name + "-f")
    admin.sqs.send_message(QueueUrl=url, MessageBody="m")
    wait_for("the invocation", 60, lambda: calls)
    try:
        message, = wait_for("the release", 60, lambda: admin.sqs.receive_message(
            QueueUrl=url, WaitTimeSeconds=5, VisibilityTimeout=0, AttributeNames=["All"]).get("Messages"))
        assert (message["Attributes"]["ApproximateReceiveCount"], len(calls)) == ("1", 1)
    finally:
        cluster.local("start", "controller-1")
    wait_for("the repetition", 60, lambda: len(calls) == 2)
    expect_counts(cluster, f"delivery/{name}", delivered=2)


@pytest.mark.parametrize("subscriptions", [1000, 1500])  # counted singly, and by bucket
def test_no_checkpoint_passes_the_filtered_counts_of_many_subscriptions(cluster, admin, name, subscriptions):
    def least():
        return min(row["counts"]["filtered"] for row in cluster.json("weirctl", "topic", "describe", name)["subscriptions"])

    topic = admin.sns.create_topic(Name=name)["TopicArn"]
    subscribe_queues(admin, [(topic, f"{name}-{n}", {"FilterPolicy": '{"n": [1]}'}) for n in range(subscriptions)])
    admin.sns.publish(TopicArn=topic, Message="m")
    poll("the first counts", 90, least)  # the worker has its leases and the topic
    admin.sns.publish(TopicArn=topic, Message="m")
    time.sleep(3)  # past two sweeps, and before these counts are taken
    crash(cluster, "delivery-1")
    poll("every count", 90, lambda: least() >= 2)

    small = admin.sns.create_topic(Name=name + "-small")["TopicArn"]  # it keeps its metric beside the large one
    arn = admin.sns.subscribe(TopicArn=small, Protocol="sqs", Endpoint=f"arn:aws:sqs:us-east-1:{ACCOUNT}:{name}",
                              Attributes={"FilterPolicy": '{"n": [1]}'})["SubscriptionArn"]
    admin.sns.publish(TopicArn=small, Message="m")
    expect_counts(cluster, f"subscription/{name}-small/{arn.split(':')[-1]}", filtered=1)
    cluster.run("weirctl", "delivery", "create", name, "--stream", name, "--target", name)  # it takes none of their room
    expect_counts(cluster, f"delivery/{name}")
    page = cluster.run("weirctl", "metrics", "all").stdout
    assert page.count('weir_flow_records_total{flow="subscription/') == 500 * len(OUTCOMES)
    assert page.count(f'weir_flow_records_total{{flow="subscription/{name}/') > 400 * len(OUTCOMES)
    assert re.search(r"^weir_metrics_left_out\S* [1-9]", page, re.MULTILINE)
    admin.sns.delete_topic(TopicArn=topic)


def test_a_large_topic_counts_no_match_as_filtered(cluster, admin, name):
    def counts():
        return {(row["counts"]["delivered"], row["counts"]["filtered"]) for row in cluster.json("weirctl", "topic", "describe", name)["subscriptions"]}

    topic = admin.sns.create_topic(Name=name)["TopicArn"]
    for n in range(0, 1500, 5):
        admin.sqs.create_queue(QueueName=f"{name}-{n}")
    subscribe_queues(admin, [(topic, f"{name}-{n}", {"FilterPolicyScope": "MessageBody", "FilterPolicy": json.dumps({"n": [n % 5]})}) for n in range(1500)])
    for n in 0, 9, 9:
        admin.sns.publish(TopicArn=topic, Message=json.dumps({"n": n}))
    wait_until(lambda: counts() == {(1, 2), (0, 3)}, 90, lambda: str(counts()), every=0.5)
    admin.sns.delete_topic(TopicArn=topic)


def test_a_slow_filter_counts_what_it_drops(cluster, admin, name):
    topic, users = admin.sns.create_topic(Name=name)["TopicArn"], [f"u{n}" for n in range(2000)]
    admin.sqs.create_queue(QueueName=name)
    slow = json.dumps({"u": [{"anything-but": {"wildcard": [f"*{user}" for user in users]}}]})
    arn = admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=f"arn:aws:sqs:us-east-1:{ACCOUNT}:{name}",
                              Attributes={"FilterPolicyScope": "MessageBody", "FilterPolicy": slow})["SubscriptionArn"]
    admin.sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=[
        {"Id": str(n), "Message": json.dumps({"u": value})} for n, value in enumerate([users, "u1", [*users, "other"], users, "other"])])
    expect_counts(cluster, f"subscription/{name}/{arn.split(':')[-1]}", delivered=2, filtered=3)


def test_a_slow_filter_that_is_behind_counts_once_after_a_hand_over(cluster, admin, name, subscriber):
    def publish(*messages):
        admin.sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=[{"Id": str(n), "Message": json.dumps(m)} for n, m in enumerate(messages)])

    topic, users, release = admin.sns.create_topic(Name=name)["TopicArn"], [f"u{n}" for n in range(1000)], threading.Event()
    slow = json.dumps({"u": [{"anything-but": {"wildcard": [f"*{user}" for user in users]}}]})
    arn = subscriber.subscribe(admin.sns, topic, FilterPolicyScope="MessageBody", FilterPolicy=slow, RawMessageDelivery="true")
    witness = admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=f"arn:aws:sqs:us-east-1:{ACCOUNT}:{name}",
                                  Attributes={"FilterPolicy": '{"n": [1]}'})["SubscriptionArn"]
    subscriber.respond, match = lambda request: release.wait(300) and 204, {"u": "other"}
    try:
        for _ in range(40):  # more than it has room for
            publish(*[match] * 10)
        publish({}, {}, {"u": users}, {}, match, {}, {})
        expect_counts(cluster, f"subscription/{name}/{witness.split(':')[-1]}", filtered=407)
        cluster.local("term", "delivery-1")
    finally:
        release.set()
    cluster.local("start", "delivery-1")
    expect_counts(cluster, f"subscription/{name}/{arn.split(':')[-1]}", delivered=401, filtered=6)
    publish({"u": users}, {}, {})  # the catch-up does not read the last two
    expect_counts(cluster, f"subscription/{name}/{arn.split(':')[-1]}", delivered=401, filtered=9)


def test_no_checkpoint_passes_the_deliveries_of_many_subscriptions(cluster, admin, name):
    def are_counted():
        return all(row["counts"]["delivered"] for topic in topics for row in cluster.json("weirctl", "topic", "describe", topic)["subscriptions"])

    topics = {f"{name}-{n}": admin.sns.create_topic(Name=f"{name}-{n}")["TopicArn"] for n in range(60)}
    for n in range(80):
        url = admin.sqs.create_queue(QueueName=f"{name}-{n}")["QueueUrl"]
    subscribe_queues(admin, [(topic, f"{name}-{n}", {}) for n in range(80) for topic in topics.values()])
    for topic in topics.values():
        admin.sns.publish(TopicArn=topic, Message="m")
    wait_for("the messages", 60, lambda: admin.sqs.get_queue_attributes(
        QueueUrl=url, AttributeNames=["All"])["Attributes"]["ApproximateNumberOfMessages"] == str(len(topics)))
    time.sleep(1.2)  # likely past a checkpoint
    crash(cluster, "delivery-1")
    poll("every count", 90, are_counted)
    for topic in topics.values():
        admin.sns.delete_topic(TopicArn=topic)


def test_a_delivered_last_receive_is_not_rejected_when_its_delete_fails(cluster, admin, name, subscriber):
    def respond(request):
        if request.body and request.json()["Records"]:
            admin.sqs.delete_queue(QueueUrl=url)
        return 200, {}

    subscriber.respond = respond
    cluster.run("weirctl", "delivery", "target", "create", name + "-f", "--function", subscriber.url)
    admin.sqs.create_queue(QueueName=name + "-dead")
    redrive = {"deadLetterTargetArn": f"arn:aws:sqs:us-east-1:{ACCOUNT}:{name}-dead", "maxReceiveCount": 1}
    url = admin.sqs.create_queue(QueueName=name, Attributes={"RedrivePolicy": json.dumps(redrive)})["QueueUrl"]
    cluster.run("weirctl", "delivery", "create", name, "--queue", name, "--invoke", name + "-f")
    admin.sqs.send_message(QueueUrl=url, MessageBody="m")
    poll("the count", 60, lambda: counts_of(cluster, f"delivery/{name}")["delivered"])
    cluster.local("restart", "delivery-1")  # it settles the batch and sends its counts first
    assert counts_of(cluster, f"delivery/{name}").items() >= {"delivered": 1, "rejected": 0}.items()
    cluster.run("weirctl", "delivery", "delete", name)


def test_a_crash_during_the_last_receive_counts_as_rejected(cluster, admin, name, subscriber):
    def respond(request):
        bodies = [record["body"] for record in request.json()["Records"]] if request.body else []
        seen.extend(bodies)
        if bodies in (["killed"], ["slow"]):
            release.wait(300)
        return 500 if bodies == ["bad"] else 200, {}

    def invoke(body):
        admin.sqs.send_message(QueueUrl=url, MessageBody=body)
        wait_for(body, 60, lambda: body in seen)

    subscriber.respond, seen, release, flow = respond, [], threading.Event(), f"delivery/{name}"
    cluster.run("weirctl", "delivery", "target", "create", name + "-f", "--function", subscriber.url)
    dead = admin.sqs.create_queue(QueueName=name + "-dead")["QueueUrl"]
    redrive = {"deadLetterTargetArn": f"arn:aws:sqs:us-east-1:{ACCOUNT}:{name}-dead", "maxReceiveCount": 1}
    url = admin.sqs.create_queue(QueueName=name, Attributes={"RedrivePolicy": json.dumps(redrive)})["QueueUrl"]
    cluster.run("weirctl", "delivery", "create", name, "--queue", name, "--invoke", name + "-f", "--concurrency", "2")
    try:
        invoke("good")
        invoke("bad")
        poll("both counts", 40, lambda: counts_of(cluster, flow).items() >= {"delivered": 1, "rejected": 1}.items())
        invoke("killed")
        crash(cluster, "delivery-1", "controller-1")
        invoke("slow")  # its worker lives, so it must not count as rejected
        wait_until(lambda: counts_of(cluster, flow)["rejected"] > 1, 90, lambda: str(counts_of(cluster, flow)), every=1)
    finally:
        release.set()
    expect_counts(cluster, flow, delivered=2, rejected=2)
    assert "last receive" in counts_of(cluster, flow)["reason"]
    wait_for("the dead letters", 40, lambda: admin.sqs.get_queue_attributes(
        QueueUrl=dead, AttributeNames=["All"])["Attributes"]["ApproximateNumberOfMessages"] == "2")


def test_a_dead_letter_of_a_lowered_limit_counts_as_rejected(cluster, admin, name, subscriber):
    def limit(receives):
        return {"RedrivePolicy": json.dumps({"deadLetterTargetArn": f"arn:aws:sqs:us-east-1:{ACCOUNT}:{name}-dead", "maxReceiveCount": receives})}

    subscriber.respond = lambda request: (500 if request.body else 200, {})
    cluster.run("weirctl", "delivery", "target", "create", name + "-f", "--function", subscriber.url)
    dead = admin.sqs.create_queue(QueueName=name + "-dead")["QueueUrl"]
    url = admin.sqs.create_queue(QueueName=name, Attributes=limit(100))["QueueUrl"]
    cluster.run("weirctl", "delivery", "create", name, "--queue", name, "--invoke", name + "-f", "--retry-delay", "4s")
    admin.sqs.send_message(QueueUrl=url, MessageBody="bad")
    wait_for("two failures", 60, lambda: sum(bool(request.body) for request in subscriber.requests) >= 2)
    time.sleep(1)  # between two receives
    admin.sqs.set_queue_attributes(QueueUrl=url, Attributes=limit(1))
    wait_for("the dead letter", 60, lambda: admin.sqs.receive_message(QueueUrl=dead, WaitTimeSeconds=1).get("Messages"))
    expect_counts(cluster, f"delivery/{name}", rejected=1)


def test_a_failed_last_receive_is_not_rejected_if_the_limit_is_raised(cluster, admin, name, subscriber):
    def limit(receives):
        return {"RedrivePolicy": json.dumps({"deadLetterTargetArn": f"arn:aws:sqs:us-east-1:{ACCOUNT}:{name}-dead", "maxReceiveCount": receives})}

    def respond(request):
        records.extend(request.json()["Records"] if request.body else [])
        return 500 if len(records) == 1 else 200, {}

    subscriber.respond, records = respond, []
    cluster.run("weirctl", "delivery", "target", "create", name + "-f", "--function", subscriber.url)
    admin.sqs.create_queue(QueueName=name + "-dead")
    url = admin.sqs.create_queue(QueueName=name, Attributes=limit(1))["QueueUrl"]
    cluster.run("weirctl", "delivery", "create", name, "--queue", name, "--invoke", name + "-f", "--retry-delay", "10m")
    admin.sqs.send_message(QueueUrl=url, MessageBody="m")
    wait_for("the failure", 60, lambda: records)
    cluster.local("restart", "delivery-1")  # it settles the batch and sends its counts first
    admin.sqs.set_queue_attributes(QueueUrl=url, Attributes=limit(2))
    admin.sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=records[0]["receiptHandle"], VisibilityTimeout=2)
    expect_counts(cluster, f"delivery/{name}", delivered=1)


def test_503_with_retry_after_uses_no_attempt(cluster, admin, name, subscriber):
    def respond(request):
        if request.body and request.json()["Records"] and len(declined) < 7:
            declined.append(request)
            return 503, {}, {"Retry-After": "1"}
        return 200, {}

    subscriber.respond, declined = respond, []
    cluster.run("weirctl", "delivery", "target", "create", name + "-f", "--function", subscriber.url)
    put(cluster, name, [{}])
    mapping = admin.client("lambda").create_event_source_mapping(
        EventSourceArn=f"arn:aws:kinesis:us-east-1:{ACCOUNT}:stream/{name}", FunctionName=name + "-f", StartingPosition="TRIM_HORIZON",
        MaximumRetryAttempts=0)["UUID"]
    wait_for("the retries", 90, lambda: len(declined) == 7)
    expect_counts(cluster, f"delivery/mapping.{mapping}", delivered=1)


@pytest.mark.parametrize("restarts", [False, True])
def test_a_skipped_record_is_pending_while_its_window_waits(cluster, admin, name, subscriber, restarts):
    def respond(request):
        records = request.json()["Records"] if request.body else []
        return statuses.get(b"".join(base64.b64decode(record["kinesis"]["data"]) for record in records), 200), {}

    subscriber.respond, statuses = respond, {b"ab": 500, b"a": 500, b"b": 429}
    cluster.run("weirctl", "delivery", "target", "create", name + "-f", "--function", subscriber.url)
    admin.kinesis.put_records(StreamName=name, Records=[{"PartitionKey": "k", "Data": data} for data in "ab"])
    mapping = "mapping." + admin.client("lambda").create_event_source_mapping(
        EventSourceArn=f"arn:aws:kinesis:us-east-1:{ACCOUNT}:stream/{name}", FunctionName=name + "-f", StartingPosition="TRIM_HORIZON",
        BatchSize=2, MaximumBatchingWindowInSeconds=60, MaximumRetryAttempts=0, BisectBatchOnFunctionError=True)["UUID"]
    flow = f"delivery/{mapping}"
    poll("the second record", 40, lambda: any(request.status == 429 for request in subscriber.requests))
    poll("both are pending", 40, lambda: counts_of(cluster, flow).items() >= {"read": 2, "pending": 2}.items())
    if restarts:
        cluster.local("kill", "delivery-1")
        statuses.clear()
        cluster.local("start", "delivery-1")
        expect_counts(cluster, flow, delivered=2)
    else:
        statuses.clear()
        expect_counts(cluster, flow, delivered=1, rejected=1)


def test_other_metrics_are_listed_without_a_controller(cluster, admin, name):
    def namespaces():
        return {metric["Namespace"] for page in api.get_paginator("list_metrics").paginate() for metric in page["Metrics"]}

    api, now = client(cluster, "cloudwatch", attempts=1), datetime.datetime.now(datetime.UTC)
    cluster.run("weirctl", "delivery", "create", name, "--stream", name, "--target", name)
    assert namespaces() >= {"AWS/Kinesis", "AWS/Firehose"}
    cluster.local("kill", "controller-1")
    try:
        assert "AWS/Kinesis" in namespaces()
        found = api.get_metric_data(StartTime=now, EndTime=now + datetime.timedelta(hours=1), MetricDataQueries=[
            {"Id": "all", "Expression": """SEARCH('MetricName="IncomingRecords"', 'Sum', 60)"""}])
        assert any(message["Code"] == "PartialData" and "AWS/Firehose" in message["Value"] for message in found["Messages"])
        for only_deliveries in {"Namespace": "AWS/Firehose"}, {"Dimensions": [{"Name": "DeliveryStreamName"}]}, {"MetricName": "Rejected.Records"}:
            assert "Unavailable" in error_of(api.list_metrics, **only_deliveries)
    finally:
        cluster.local("start", "controller-1")


def test_a_loss_stays_until_it_is_acknowledged(cluster, admin, console, name):
    def publish():
        admin.sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=[{"Id": str(n), "Message": json.dumps({"n": n % 3})} for n in range(9)])

    def subscribe(queue, **attributes):
        arn = admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queues + queue, Attributes=attributes)["SubscriptionArn"]
        return f"subscription/{name}/{arn.split(':')[-1]}"

    def has_lost(count):
        return f"has lost {count} messages" in (finding(cluster, "flow_dropping", name) or {"what": ""})["what"]

    topic, queues = admin.sns.create_topic(Name=name)["TopicArn"], f"arn:aws:sqs:us-east-1:{ACCOUNT}:"
    admin.sqs.create_queue(QueueName=name)
    choosy = subscribe(name, FilterPolicy='{"n": [1]}', FilterPolicyScope="MessageBody")
    losing = subscribe("missing")
    publish()
    rejecting = subscribe("absent", RedrivePolicy=json.dumps({"deadLetterTargetArn": queues + name}))
    publish()
    for is_restarted in False, True:
        if is_restarted:
            cluster.local("term", "delivery-1")
            crash(cluster, "controller-1")
            cluster.local("start", "delivery-1")
        expect_counts(cluster, choosy, delivered=6, filtered=12)
        expect_counts(cluster, losing, given_up=18)
        expect_counts(cluster, rejecting, rejected=9)
        assert has_lost(18) and finding(cluster, "flow_rejecting", name)
    for row in console("GET /topics/:topic", topic=name)["subscriptions"]:
        assert row["counts"] == counts_of(cluster, f"subscription/{name}/{row['id']}")
    assert sorted(cluster.json("weirctl", "acknowledge", f"subscription/{name}")["acknowledged"]) == sorted([losing, rejecting])
    crash(cluster, "controller-1")
    expect_counts(cluster, losing, given_up=18)
    assert not finding(cluster, "flow_dropping", name) and not finding(cluster, "flow_rejecting", name)
    publish()
    poll("the new loss", 30, lambda: has_lost(9))


def test_no_checkpoint_passes_an_uncounted_message(cluster, admin, name):
    def subscribe(queue, **attributes):
        admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=f"arn:aws:sqs:us-east-1:{ACCOUNT}:{queue}", Attributes=attributes)

    def totals():
        rows = cluster.json("weirctl", "topic", "describe", name)["subscriptions"]
        return [sum(row["counts"][outcome] for outcome in OUTCOMES) for row in rows]

    topic, sent = admin.sns.create_topic(Name=name)["TopicArn"], 0
    url = admin.sqs.create_queue(QueueName=name)["QueueUrl"]
    subscribe(name)
    subscribe("missing")
    for number in range(90):  # the more there are, the longer filtered messages wait to be counted
        subscribe(f"choosy-{number}", FilterPolicy='{"n": [1]}')
    for _ in range(3):
        admin.sns.publish(TopicArn=topic, Message="m")
        sent += 1
        wait_for("the messages", 60, lambda n=sent: admin.sqs.get_queue_attributes(
            QueueUrl=url, AttributeNames=["All"])["Attributes"]["ApproximateNumberOfMessages"] == str(n))
        time.sleep(0.9)  # likely past a checkpoint
        crash(cluster, "delivery-1")
    wait_until(lambda: min(totals()) >= sent, 60, lambda: f"{totals()} of {sent}", every=0.5)


def test_an_aggregate_with_keys_of_other_shards_is_a_loss(cluster, admin, name):
    def losses():
        return [finding(cluster, "flow_dropping", f"{noun} {name}") for noun in ("delivery", "SQL application")]

    for stream in "one", "out":
        cluster.create(f"{name}-{stream}", 1)
    cluster.run("weir", "put", f"{name}-one", "--aggregate", "--gather", "10s", "--key-field", "k",
                stdin="".join(f'{{"k": {k}}}\n' for k in range(40)))
    whole = cluster.json("weir", "get", f"{name}-one")
    admin.kinesis.put_record(StreamName=name, Data=base64.b64decode(whole["data_base64"]), PartitionKey="a")
    assert not cluster.run("weir", "get", f"{name}-one", "--deaggregate").stderr
    assert "keys of other shards" in cluster.run("weir", "get", name, "--deaggregate").stderr
    assert "keys of other shards" in cluster.run("weir", "consume", name, name, "--count", "1").stderr
    assert "the results lack records" in cluster.run("weir", "sql", "--until-now", "-c", f"SELECT k FROM \"{name}\"").stderr
    cluster.run("weirctl", "delivery", "create", name, "--stream", name, "--target", name, "--interval", "1s")
    cluster.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon",
                stdin=f"CREATE TABLE t (k INT) WITH ('stream' = '{name}'); CREATE STREAM c WITH ('stream' = '{name}-out') AS SELECT k FROM t;")
    wait_for("health names both", 60, lambda: all(losses()))
    assert all("aggregates" in loss["what_to_do"] for loss in losses())
