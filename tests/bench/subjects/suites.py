"""What test suites do with boto3, against `weir dev` and its peers. A suite waits for them, so these are elapsed times.
A test has one message or resource for each 2,500 records of the other subjects."""
import contextlib
import json
import time
import types

from cluster import expect

from harness.clients import unique

from . import data
from .emulators import PEERS, WeirDev
from .world import Row

TURNS = 5  # in each round


@contextlib.contextmanager
def world(bin_dir, rounds):
    with contextlib.ExitStack() as stack:
        yield types.SimpleNamespace(rounds=rounds, weir=stack.enter_context(WeirDev(bin_dir)),
                                    peers={peer.name: stack.enter_context(peer()) for peer in PEERS if peer.is_installed()})


def compare(w, name, test, peers=("moto",), prepare=lambda server: None, turns=TURNS):
    """The servers take turns, and each figure is the least, after a turn that warms up."""
    times = {server: [] for server in (w.weir, *(w.peers[peer] for peer in peers if peer in w.peers))}
    for _ in range(1 + turns * w.rounds):
        for server, spent in times.items():
            prepare(server)
            began = time.monotonic()
            test(server)
            spent.append(time.monotonic() - began)
    for peer in peers:
        yield Row(f"{name} (elapsed)", "AWS", min(times[w.weir][1:]), peer, min(times[w.peers[peer]][1:]) if peer in w.peers else None)


def bodies(records):
    return [line.decode() for line in data.scan_lines(200)[1:1 + max(records // 2500, 1)]]


def use_stream(server, sent):
    kinesis, name = server.client("kinesis"), unique("stream")
    kinesis.create_stream(StreamName=name, ShardCount=1)
    kinesis.get_waiter("stream_exists").wait(StreamName=name)
    shard = [kinesis.put_record(StreamName=name, PartitionKey="k", Data=body)["ShardId"] for body in sent][0]
    start = kinesis.get_shard_iterator(StreamName=name, ShardId=shard, ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
    expect([record["Data"].decode() for record in kinesis.get_records(ShardIterator=start)["Records"]] == sent, f"{server.name} gives other records")
    kinesis.delete_stream(StreamName=name)
    kinesis.get_waiter("stream_not_exists").wait(StreamName=name)


def drain_and_delete(server, url, wanted):
    sqs, got = server.client("sqs"), []
    while len(got) < len(wanted):
        messages = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=20).get("Messages")
        expect(messages, f"{server.name} gives only {len(got)} of {len(wanted)} messages")
        for message in messages:
            got.append(message["Body"])
            sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
    expect(sorted(got) == sorted(wanted), f"{server.name} gives other messages")
    sqs.delete_queue(QueueUrl=url)


def use_queue(server, sent):
    url = server.client("sqs").create_queue(QueueName=unique("queue"))["QueueUrl"]
    for body in sent:
        server.client("sqs").send_message(QueueUrl=url, MessageBody=body)
    drain_and_delete(server, url, sent)


def use_topic(server, sent):
    sqs, sns = server.client("sqs"), server.client("sns")
    url, topic = sqs.create_queue(QueueName=unique("queue"))["QueueUrl"], sns.create_topic(Name=unique("topic"))["TopicArn"]
    arn = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    allowed = {"Effect": "Allow", "Principal": {"Service": "sns.amazonaws.com"}, "Action": "sqs:SendMessage", "Resource": arn}
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"Policy": json.dumps({"Version": "2012-10-17", "Statement": [allowed]})})
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn, Attributes={"RawMessageDelivery": "true"})
    for body in sent:
        sns.publish(TopicArn=topic, Message=body)
    drain_and_delete(server, url, sent)
    sns.delete_topic(TopicArn=topic)


def small_tests(w, records):
    sent = bodies(records)
    yield from compare(w, "a test with a stream and a queue", lambda server: (use_stream(server, sent), use_queue(server, sent)))
    yield from compare(w, "a test with a queue", lambda server: use_queue(server, sent), ("moto", "ElasticMQ"))
    yield from compare(w, "a test with a topic and a queue", lambda server: use_topic(server, sent))


def deletions(w, records):
    names = [f"fixture{n}" for n in range(len(bodies(records)))]

    def create(server):
        for name in names:
            server.client("kinesis").create_stream(StreamName=name, ShardCount=1)

    def delete(server):
        for name in names:
            server.client("kinesis").delete_stream(StreamName=name)
            server.client("kinesis").get_waiter("stream_not_exists").wait(StreamName=name)

    def fill(server):
        create(server)
        for name in names:
            server.client("sqs").create_queue(QueueName=name)

    yield from compare(w, "DeleteStream with its waiter", delete, prepare=create, turns=1)
    yield from compare(w, "a reset of streams and queues", lambda server: server.reset(), prepare=fill, turns=1)


FUNCTIONS = small_tests, deletions
