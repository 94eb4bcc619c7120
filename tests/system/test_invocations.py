"""One table of a function's responses for topics, streams and queues, and what mappings do around their invocations."""
import base64
import collections
import json
import pathlib
import re
import threading
import time
import uuid

import pytest
from harness import ACCOUNT, unique, wait_for, wait_until
from wire import Wire, field

pytestmark = pytest.mark.cluster(deliveries=1, controllers=1)
KINDS = "topic", "stream", "queue"
PARTIAL = {"FunctionResponseTypes": ["ReportBatchItemFailures"]}
RESPONSES = {
    "success": [204, (200, {"statusCode": 400, "errorMessage": "skipped"}), (200, {"batchItemFailures": [{"itemIdentifier": "not asked for"}]})],
    "failure": [500, 400, (200, {"errorType": "KeyError", "errorMessage": "x"}), (200, b"Task timed out after 3.00 seconds")],
    "outage": [503, 302, 401, 403, 404, 429, 502, 504, None],
}


def arn(service, resource):
    return f"arn:aws:{service}:us-east-1:{ACCOUNT}:{resource}"


def text_of(record):
    return record["Sns"]["Message"] if "Sns" in record else record.get("body") or base64.b64decode(record["kinesis"]["data"]).decode()


class Flow:
    """A source, its function, and a queue for what has failed twice. handler(texts, records) returns the response."""

    def __init__(self, admin, kind, handler):
        self.admin, self.kind, self.handler, self.name, self.api = admin, kind, handler, unique("fn"), admin.client("lambda")
        self.function, self.seen, self.headers = arn("lambda", f"function:{self.name}:live"), [], {}
        self.dead_url, self.dead = admin.sqs.create_queue(QueueName=self.name + "-dead")["QueueUrl"], arn("sqs", self.name + "-dead")
        if kind == "topic":
            self.source = admin.sns.create_topic(Name=self.name)["TopicArn"]
        elif kind == "stream":
            self.source = arn("kinesis", f"stream/{self.name}")
        else:
            attributes = {"VisibilityTimeout": "1", "RedrivePolicy": json.dumps({"deadLetterTargetArn": self.dead, "maxReceiveCount": 2})}
            self.source, self.url = arn("sqs", self.name), admin.sqs.create_queue(QueueName=self.name, Attributes=attributes)["QueueUrl"]

    def start(self, **settings):
        if self.kind == "topic":
            retries = {"healthyRetryPolicy": {"numRetries": 1, "minDelayTarget": 1, "maxDelayTarget": 1}}
            self.admin.sns.subscribe(TopicArn=self.source, Protocol="lambda", Endpoint=self.function,
                                     Attributes={"DeliveryPolicy": json.dumps(retries), "RedrivePolicy": json.dumps({"deadLetterTargetArn": self.dead})})
            return self
        usual = {"EventSourceArn": self.source, "FunctionName": self.function, "BatchSize": 1}
        if self.kind == "stream":
            usual |= {"StartingPosition": "TRIM_HORIZON", "MaximumRetryAttempts": 1, "DestinationConfig": {"OnFailure": {"Destination": self.dead}}}
        self.mapping = self.api.create_event_source_mapping(**usual | settings)
        return self

    def update(self, **settings):
        self.api.update_event_source_mapping(UUID=self.mapping["UUID"], **settings)

    def send(self, *texts):
        if self.kind == "stream":
            self.admin.kinesis.put_records(StreamARN=self.source, Records=[{"PartitionKey": text.split()[0], "Data": text} for text in texts])
        for text in texts:
            if self.kind == "topic":
                self.admin.sns.publish(TopicArn=self.source, Message=text)
            elif self.kind == "queue":
                self.admin.sqs.send_message(QueueUrl=self.url, MessageBody=text)
        return self

    def respond(self, request):
        records, self.headers = request.json()["Records"], request.headers
        texts = [text_of(record) for record in records]
        self.seen.extend(texts)
        return self.handler(texts, records)

    def wait(self, text, times=1):
        wait_until(lambda: self.seen.count(text) >= times, 60, lambda: f"the {self.kind}'s function has only got {self.seen}")

    def given_up(self):
        return int(self.admin.sqs.get_queue_attributes(QueueUrl=self.dead_url, AttributeNames=["All"])["Attributes"]["ApproximateNumberOfMessages"])


@pytest.fixture
def new_flow(cluster, admin, subscriber):
    def create(kind, handler=lambda *_: 200):
        flow = Flow(admin, kind, handler)
        if kind == "stream":
            cluster.create(flow.name, 1)
        return flows.setdefault(flow.name, flow)

    flows, api = {}, admin.client("lambda")
    subscriber.respond = lambda request: flows[request.path.split("/")[-1]].respond(request) if request.body else 200
    cluster.run("weirctl", "delivery", "target", "create", "functions", "--function", subscriber.url + "/{name}", "--functions", "fn*")
    yield create
    for row in api.list_event_source_mappings()["EventSourceMappings"]:
        api.delete_event_source_mapping(UUID=row["UUID"])
    cluster.run("weirctl", "delivery", "target", "delete", "functions")


def three_times(response):
    responses = iter([response] * 3)
    return lambda texts, _: next(responses, 200) if texts == ["first"] else 200


@pytest.mark.parametrize("rows", [pytest.param(slice(1), marks=pytest.mark.main, id="usual"), pytest.param(slice(1, None), id="others")])
def test_a_response_means_the_same_for_every_source(new_flow, rows):
    expected = {"success": (1, 0), "failure": (2, 1), "outage": (4, 0)}
    cases = [(response, *expected[meaning], new_flow(kind, three_times(response)).start().send("first"))
             for meaning, responses in RESPONSES.items() for response in responses[rows] for kind in KINDS]
    for _, calls, given_up, flow in cases:
        flow.wait("first", calls)
        wait_for("the dead letter", 30, lambda flow=flow, given_up=given_up: flow.given_up() == given_up)
        flow.send("last")
    for response, calls, given_up, flow in cases:
        flow.wait("last")
        assert (flow.seen.count("first"), flow.given_up()) == (calls, given_up), (flow.kind, response)
        assert flow.headers["Lambda-Runtime-Invoked-Function-Arn"] == flow.function


def test_a_crash_at_one_record_is_told_from_a_long_outage(new_flow):
    is_over = threading.Event()
    down = [new_flow(kind, lambda *_: 200 if is_over.is_set() else 502).start().send("waits") for kind in KINDS]
    crashing = [new_flow(kind, lambda texts, _, status=status: status if "bad" in texts else 200).start().send("bad")
                for status in (502, None) for kind in KINDS]

    def all_have_given_up():
        time.sleep(1)
        for flow in crashing:
            if flow.kind == "topic":
                flow.send("good")
        return all(flow.given_up() for flow in crashing)
    wait_for("the dead letters", 150, all_have_given_up)
    calls = [len(flow.seen) for flow in down]
    is_over.set()
    for flow, count in zip(down, calls):
        flow.wait("waits", count + 1)
        assert not flow.given_up()


def test_a_declined_record_is_told_from_a_long_outage(new_flow):
    is_over = threading.Event()
    down = [new_flow("stream", lambda texts, _, status=status: 200 if is_over.is_set() or (status == 429 and not texts) else status).start().send("waits")
            for status in (404, 503, 429)]
    declining = [new_flow("stream", lambda texts, _, status=status: status if "bad" in texts else 200).send("bad", "good").start(**settings)
                 for status, settings in ((404, {}), (403, {"BatchSize": 2, "BisectBatchOnFunctionError": True}))]
    for flow in declining:
        wait_for("the dead letter", 150, flow.given_up)
        wait_for("the next record", 30, lambda flow=flow: flow.seen[-1] == "good")
    for flow in down:
        wait_for("further tries", 150, lambda flow=flow: flow.seen.count("waits") >= 15)
    is_over.set()
    for flow in down:
        flow.send("next").wait("next")
    assert [flow.given_up() for flow in down + declining] == [0, 0, 0, 1, 1]


def test_503_discards_nothing_and_holds_only_what_follows(cluster, admin, new_flow):
    def handler(texts, _):
        if "waits" in texts and not is_over.is_set():
            return 503
        done.extend(texts)
        return 200

    def health():
        admin.sqs.send_message(QueueUrl=url, MessageBody="other", MessageGroupId="other", MessageDeduplicationId=str(uuid.uuid4()))
        return cluster.run("weirctl", "health", "--json", check=False).stdout

    is_over, done = threading.Event(), []
    stream = new_flow("stream", handler).send("before", "waits", "after").start(BatchSize=3, MaximumRetryAttempts=0, MaximumBatchingWindowInSeconds=1)
    queue = new_flow("queue", lambda texts, _: 503 if "waits" in texts and not is_over.is_set() else 200)
    url = admin.sqs.create_queue(QueueName=queue.name + ".fifo", Attributes={"FifoQueue": "true"})["QueueUrl"]
    queue.start(EventSourceArn=queue.source + ".fifo")
    held = admin.sqs.send_message(QueueUrl=url, MessageBody="waits", MessageGroupId="g", MessageDeduplicationId="1")["MessageId"]
    wait_until(lambda: f"503 to {held}, so its message group waits" in health(), 300, health, every=1)
    wait_for("further tries", 150, lambda: stream.seen.count("waits") >= 26 or stream.given_up())
    assert done == ["before"] and "other" in queue.seen and "so its shard waits" in health()
    is_over.set()
    wait_for("the held records", 90, lambda: done == ["before", "waits", "after"])
    assert not stream.given_up()


def test_health_names_the_command_that_frees_a_shard(cluster, new_flow):
    def advice():
        return re.search(rf"503 to (\S+), so its shard waits;[^;]*weirctl delivery reject (mapping\.{flow.mapping['UUID']}) ID",
                         cluster.run("weirctl", "health", "--json", check=False).stdout)

    done = []
    flow = new_flow("stream", lambda texts, _: 503 if "bad" in texts else done.extend(texts) or 200).send("one", "bad", "two").start(BatchSize=3)
    record, name = wait_until(advice, 180, "health names no record", every=1).groups()
    assert done == ["one"] and cluster.run("weirctl", "delivery", "reject", name, "ID", check=False).returncode != 0
    cluster.run("weirctl", "delivery", "reject", name, record)
    wait_for("the good records", 90, lambda: done == ["one", "two"] and flow.given_up() == 1)


@pytest.mark.parametrize("asks_health", [False, True])
def test_a_rejected_message_frees_its_fifo_group(cluster, admin, new_flow, asks_health):
    def advice():
        return re.search(rf"503 to ({'|'.join(ids)}), so", cluster.run("weirctl", "health", "--json", check=False).stdout)

    done, fifo = [], {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
    flow = new_flow("queue", lambda texts, _: 503 if "bad" in texts else done.extend(texts) or 200)
    flow.dead_url = admin.sqs.create_queue(QueueName=flow.name + "-dead.fifo", Attributes=fifo)["QueueUrl"]
    redrive = json.dumps({"deadLetterTargetArn": flow.dead + ".fifo", "maxReceiveCount": 1})
    url = admin.sqs.create_queue(QueueName=flow.name + ".fifo", Attributes=fifo | {"VisibilityTimeout": "1", "RedrivePolicy": redrive})["QueueUrl"]
    ids = [admin.sqs.send_message(QueueUrl=url, MessageBody=text, MessageGroupId="g")["MessageId"] for text in ("one", "bad", "two")]
    flow.start(EventSourceArn=flow.source + ".fifo", BatchSize=3).wait("bad", 2)
    if asks_health:
        assert (wait_until(advice, 300, "health names no message", every=1)[1], done) == (ids[1], ["one"])
    cluster.run("weirctl", "delivery", "reject", "mapping." + flow.mapping["UUID"], ids[1])
    wait_for("the good messages", 90, lambda: done == ["one", "two"] and flow.given_up() == 1)


def test_a_declined_message_does_not_block_its_fifo_group(admin, new_flow):
    flow, fifo = new_flow("queue", lambda texts, _: 404 if "bad" in texts else 200), {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
    flow.dead_url = admin.sqs.create_queue(QueueName=flow.name + "-dead.fifo", Attributes=fifo)["QueueUrl"]
    redrive = json.dumps({"deadLetterTargetArn": flow.dead + ".fifo", "maxReceiveCount": 1})
    url = admin.sqs.create_queue(QueueName=flow.name + ".fifo", Attributes=fifo | {"VisibilityTimeout": "1", "RedrivePolicy": redrive})["QueueUrl"]
    flow.start(EventSourceArn=flow.source + ".fifo")
    for text in "bad", "good":
        admin.sqs.send_message(QueueUrl=url, MessageBody=text, MessageGroupId="g")
    wait_for("the dead letter", 420, flow.given_up)
    flow.wait("good")
    assert flow.seen == ["bad"] * 13 + ["good"]


@pytest.mark.parametrize("status", [500, 502, 503])
def test_bad_messages_hold_up_no_good_one(new_flow, status):
    flows = [new_flow(kind, lambda texts, _: status if "bad" in texts else 200).start().send("first") for kind in ("topic", "queue")]
    for flow in flows:
        flow.wait("first")  # until the worker knows this test's target, every message meets an outage
        flow.send(*["bad"] * 40, "good").wait("good")


def test_dead_letters_count_as_rejected(cluster, new_flow):
    def counts():
        found = cluster.json("weirctl", "delivery", "describe", "mapping." + flow.mapping["UUID"])["counts"]
        return found["delivered"], found["rejected"], found["pending"]

    flow = new_flow("queue", lambda texts, _: 500 if "bad" in texts else 200).start().send("bad", "good", "bad")
    wait_until(lambda: counts() == (1, 2, 0) and flow.given_up() == 2, 60, lambda: f"the counts are {counts()}")


def test_running_jobs_outlast_changes_of_their_mapping(new_flow):
    ends = threading.Event()
    flows = [new_flow(kind, lambda *_: ends.wait(300) and 200).start().send("job") for kind in ("stream", "queue") * 2]
    for flow, enabled in zip(flows, (True, True, False, False)):
        flow.wait("job")
        flow.api.tag_resource(Resource=flow.mapping["EventSourceMappingArn"], Tags={"a": "b"})
        flow.update(BatchSize=2, Enabled=enabled)
    time.sleep(35)  # beyond the time for a hand-over, and the worker's own visibility timeout
    for flow in flows:
        flow.update(Enabled=True)
    ends.set()
    for flow in flows:
        flow.send("next").wait("next")
        assert flow.seen == ["job", "next"]


def test_failed_messages_have_the_timeout_of_their_handler_or_queue(cluster, admin, new_flow):
    def handler(texts, records):
        if texts[0].isdigit():
            admin.sqs.change_message_visibility(QueueUrl=flow.url, ReceiptHandle=records[0]["receiptHandle"], VisibilityTimeout=int(texts[0]))
        time.sleep(13 if texts == ["1200"] else 0)  # a renewal comes meanwhile
        return 200, {"batchItemFailures": [{"itemIdentifier": records[0]["messageId"]}]}

    def hidden():
        lines = cluster.run("weir", "queue", "peek", flow.name, "--state", "in-flight", "--json").stdout.splitlines()
        return sorted(round((row["state_ms"] / 1000 - time.time()) / 600) for row in map(json.loads, lines))

    flow = new_flow("queue", handler).start(**PARTIAL)
    admin.sqs.set_queue_attributes(QueueUrl=flow.url, Attributes={"VisibilityTimeout": "3000"})
    flow.send("1200", "plain", "20").wait("20", 2)
    assert hidden()[-2:] == [2, 5]


def test_a_queue_scales_out_unless_it_is_limited(new_flow):
    ends = threading.Event()
    free, limited = (new_flow("queue", lambda *_: ends.wait(300) and 200).start(**more).send(*["job"] * 20)
                     for more in ({}, {"ScalingConfig": {"MaximumConcurrency": 2}}))
    free.wait("job", 20)
    limited.wait("job", 2)
    assert len(limited.seen) == 2
    limited.update(ScalingConfig={"MaximumConcurrency": 7})
    limited.wait("job", 7)
    ends.set()


def test_parallel_invocations_keep_the_order_of_each_key(new_flow):
    texts, done, together = [f"k{number % 16} {number}" for number in range(200)], [], threading.Barrier(4)
    first = iter(range(4))

    def handler(batch, _):
        if next(first, None) is not None:
            together.wait(60)
        if "k6 70" in batch and flow.headers["Lambda-Runtime-Invoked-Function-Arn"] == flow.function:
            return 500
        done.extend(batch)
        return 200

    def by_key(lines):
        keys = collections.defaultdict(list)
        for line in lines:
            keys[line.split()[0]].append(line)
        return keys

    flow = new_flow("stream", handler).send(*texts).start(ParallelizationFactor=4, BatchSize=5, MaximumRetryAttempts=-1)
    flow.wait("k6 70", 3)
    flow.update(ParallelizationFactor=3, FunctionName=flow.name + ":corrected")
    wait_for("all records", 60, lambda: len(done) >= len(texts))
    assert not together.broken
    assert by_key(done) == by_key(texts)


def test_a_consumer_reports_its_failures_to_a_topic(admin, new_flow):
    def wait_for_result(text):
        wait_for(text, 30, lambda: flow.api.get_event_source_mapping(UUID=flow.mapping["UUID"])["LastProcessingResult"] == text)
        assert flow.api.list_event_source_mappings(EventSourceArn=consumer)["EventSourceMappings"][0]["LastProcessingResult"] == text

    flow, notices = new_flow("stream", lambda texts, records: 200 if (texts, records[0]["eventSourceARN"]) == (["good"], consumer) else 500), new_flow("topic")
    consumer = admin.kinesis.register_stream_consumer(StreamARN=flow.source, ConsumerName="c")["Consumer"]["ConsumerARN"]
    flow.start(EventSourceArn=consumer, DestinationConfig={"OnFailure": {"Destination": notices.start().source}})
    wait_for_result("No records processed")
    flow.send("bad")
    assert json.loads(wait_for("the notice", 30, lambda: notices.seen)[0])["KinesisBatchInfo"]["streamArn"] == flow.source
    wait_for_result("PROBLEM: Function call failed")
    flow.send("good")
    wait_for_result("OK")


def test_a_mapping_stops_when_its_consumer_is_deregistered(cluster, admin, new_flow):
    flow, witness = new_flow("stream"), new_flow("stream")
    consumer = admin.kinesis.register_stream_consumer(StreamARN=flow.source, ConsumerName="c")["Consumer"]["ConsumerARN"]
    flow.start(EventSourceArn=consumer).send("before").wait("before")
    admin.kinesis.deregister_stream_consumer(ConsumerARN=consumer)
    wait_for("the problem", 30, lambda: flow.api.get_event_source_mapping(UUID=flow.mapping["UUID"])["LastProcessingResult"] ==
             "PROBLEM: The stream consumer is deregistered")
    admin.kinesis.register_stream_consumer(StreamARN=flow.source, ConsumerName="c")
    flow.send("after")
    witness.start(EventSourceArn=flow.source).wait("after")

    def health():
        return " ".join(cluster.run("weirctl", "health", check=False).stdout.split())

    wait_until(lambda: "consumer is deregistered" in health(), 90, health)
    assert flow.seen == ["before"]


def test_filters_see_metadata_and_can_be_removed(admin, new_flow):
    def criteria(*patterns):
        return {"Filters": [{"Pattern": json.dumps(pattern)} for pattern in patterns]}

    stream = new_flow("stream").start(FilterCriteria=criteria({"partitionKey": ["yes"]})).send("no 1", "yes 2")
    queue = new_flow("queue").start(FilterCriteria=criteria({"body": [{"prefix": "yes"}]}, {"messageAttributes": {"a": {"stringValue": ["b"]}}}))
    queue.send("no 1", "yes 2")
    admin.sqs.send_message(QueueUrl=queue.url, MessageBody="marked", MessageAttributes={"a": {"DataType": "String", "StringValue": "b"}})
    queue.wait("marked")
    for flow in stream, queue:
        flow.wait("yes 2")
        assert "no 1" not in flow.seen
        flow.update(FilterCriteria={})
        wait_for("an unfiltered record", 30, lambda flow=flow: "no 3" in flow.send("no 3").seen)


def test_a_message_that_is_turned_away_does_not_keep_its_batch(new_flow):
    flow = new_flow("queue", lambda texts, _: 404 if "bad" in texts else accepted.extend(texts) or 200)
    accepted = []
    flow.send("bad", "one", "two").start(BatchSize=10)
    wait_for("the good messages", 90, lambda: sorted(accepted) == ["one", "two"])
    assert flow.given_up() == 0


def test_event_counts_are_in_cloudwatch_if_asked_for(admin, new_flow):
    def sums(flow):
        listed = api.list_metrics(Namespace="AWS/Lambda", Dimensions=[{"Name": "EventSourceMappingUUID", "Value": flow.mapping["UUID"]}])["Metrics"]
        return {metric["MetricName"].removesuffix("EventCount"): sum(point["Sum"] for point in api.get_metric_statistics(
            **metric, StartTime=time.time() - 3600, EndTime=time.time() + 3600, Period=60, Statistics=["Sum"])["Datapoints"]) for metric in listed}

    api, common = admin.client("cloudwatch"), {"Polled": 3, "FilteredOut": 0, "Invoked": 3, "FailedInvoke": 1}
    for kind, own in ("stream", {"Dropped": 1, "OnFailureDestinationDelivered": 1}), ("queue", {"Deleted": 2}):
        flow = new_flow(kind, lambda texts, _: 500 if "bad" in texts else 200).send("bad", "one", "two").start(MetricsConfig={"Metrics": ["EventCount"]})
        wait_until(lambda flow=flow, own=own: sums(flow) == common | own, 40, lambda flow=flow: str(sums(flow)), every=1)
        flow.update(MetricsConfig={"Metrics": []})
        assert sums(flow) == {}


def test_a_worker_may_only_publish(cluster, new_flow):
    def call(operation, **members):
        return wire.call(346, field(1, operation) + field(2, json.dumps(members)) + field(3, str(uuid.uuid4())))[0]  # SNS_CALL

    flow, home = new_flow("topic").start(), pathlib.Path(cluster.dir)
    port = re.search(r"^listen-port = (\d+)$", (home / "broker-1/config").read_text(), re.M)[1]
    identity = uuid.UUID(re.search(r"uuid=(.*)", (home / "cluster").read_text())[1])
    wire = Wire(int(port), cluster.env, cert=home / "certs/delivery-1.crt", key=home / "certs/delivery-1.key", name="delivery-1", cluster=identity.bytes)
    with wire.socket:
        assert {call("CreateTopic", Name="other"), call("DeleteTopic", TopicArn=flow.source), call("ListTopics")} == {"DENIED"}
        assert call("Publish", TopicArn=flow.source, Message="notice") == "OK"
    flow.wait("notice")
