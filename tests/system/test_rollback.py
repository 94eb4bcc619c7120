"""Kinesis readers, SQL applications, queues and subscriptions after a start from snapshots."""
import contextlib
import json
import shutil
import time

import pytest
from test_identity import BROKERS, SERVERS, data, each, snapshot, swap

from harness import wait_for, wait_until
from harness.clients import client, unique
from harness.flows import crash, finding

RESTART_S = 2  # machines take longer than this to start from snapshots


def put(c, stream, name, count):
    records = [json.dumps({"v": f"{name}-{i}"}) for i in range(count)]
    c.run("weir", "put", stream, stdin="".join(f"{record}\n" for record in records))
    return records


def copy_by_sql(c):
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon",
          stdin="CREATE TABLE e (v STRING); CREATE STREAM o WITH ('stream' = 'o') AS SELECT v FROM e;")


def wait_rows(c, records):
    wanted = {json.loads(record)["v"] for record in records}
    wait_for(f"the output has {wanted}", 60, lambda: wanted <= {json.loads(line)["v"] for line in c.run("weir", "get", "o").stdout.splitlines()})


def roll_back(c):
    time.sleep(RESTART_S)
    swap(c, SERVERS, "true", "copy")


@pytest.mark.cluster(controllers=1, analysts=1)
@pytest.mark.parametrize("outage", ["noticed", "short", "suspended"])
def test_a_running_application_skips_nothing(own_cluster, outage):
    c = own_cluster
    for name in "eo":
        c.create(name, 1)
    copy_by_sql(c)
    wait_rows(c, put(c, "e", "before", 1))
    c.local("stop", "analyst-1")
    backlog = put(c, "e", "backlog", 5)  # the snapshots have these records, but not their rows
    snapshot(c, SERVERS)
    c.local("cont", "analyst-1")
    wait_rows(c, backlog + put(c, "e", "undone", 10))
    time.sleep(RESTART_S)  # for a checkpoint
    each(c, "stop", SERVERS)
    seen = len(c.log("analyst-1"))
    if outage == "noticed":
        wait_for("the worker notices the outage", 60, lambda: "the log of tasks is unavailable" in c.log("analyst-1")[seen:])
    elif outage == "suspended":
        c.local("stop", "analyst-1")
    roll_back(c)
    c.local("cont", "analyst-1")
    wait_rows(c, backlog)
    wait_rows(c, put(c, "e", "after", 30))


@pytest.mark.cluster(controllers=1)
@pytest.mark.parametrize("count", [2, 30])  # the new log ends below the old positions, or above them
def test_kinesis_positions_skip_nothing(own_cluster, count):
    def iterator(kind, **more):
        return kinesis.get_shard_iterator(StreamName="e", ShardId="shardId-000000000000", ShardIteratorType=kind, **more)["ShardIterator"]

    def after(number):
        return iterator("AFTER_SEQUENCE_NUMBER", StartingSequenceNumber=number)

    def push(**position):
        """What a new subscription sends until it has caught up, and its continuation number."""
        stream = kinesis.describe_stream_summary(StreamName="e")["StreamDescriptionSummary"]["StreamARN"]
        arn = kinesis.register_stream_consumer(StreamARN=stream, ConsumerName=unique("reader"))["Consumer"]["ConsumerARN"]
        wait_for("the consumer is active", 30, lambda: kinesis.describe_stream_consumer(ConsumerARN=arn)["ConsumerDescription"]["ConsumerStatus"] == "ACTIVE")
        response, records = kinesis.subscribe_to_shard(ConsumerARN=arn, ShardId="shardId-000000000000", StartingPosition=position), []
        with contextlib.closing(response["EventStream"]) as events:
            for event in (event["SubscribeToShardEvent"] for event in events):
                records += [record["Data"].decode() for record in event["Records"]]
                if not event["MillisBehindLatest"]:
                    break
        return records, event["ContinuationSequenceNumber"]

    def expect(records):
        c.wait_in_sync("e")
        for position in page["NextShardIterator"], latest, after(last):
            assert [record["Data"].decode() for record in kinesis.get_records(ShardIterator=position)["Records"]] == records
        assert push(Type="AFTER_SEQUENCE_NUMBER", SequenceNumber=continuation)[0] == records

    c, kinesis = own_cluster, client(own_cluster, "kinesis")
    c.create("e", 1)
    put(c, "e", "before", 1)
    iterator("LATEST")  # the snapshots have the key of iterators
    time.sleep(RESTART_S)  # leaves the second of the shard's creation
    snapshot(c, SERVERS)
    put(c, "e", "undone", 10)
    page, latest = kinesis.get_records(ShardIterator=iterator("TRIM_HORIZON")), iterator("LATEST")
    last = page["Records"][10]["SequenceNumber"]
    _, continuation = push(Type="TRIM_HORIZON")
    crash(c, *BROKERS)  # which is no rollback
    expect(put(c, "e", "restarted", 1))
    roll_back(c)
    expect(put(c, "e", "after", count))
    first = kinesis.list_shards(StreamName="e")["Shards"][0]["SequenceNumberRange"]["StartingSequenceNumber"]
    with pytest.raises(kinesis.exceptions.InvalidArgumentException, match="beyond the end"):
        after(str(int(first) + (1000 << 80)))  # offset 1000, without a time


def roll_back_brokers(c, brokers):
    """The controller keeps its state. Without stamps, it accepts the copies as if they were only seconds older."""
    each(c, "kill", ["controller-1", *brokers])
    (data(c, "controller-1") / "stamps").unlink(missing_ok=True)
    for name in brokers:
        shutil.rmtree(data(c, name))
        data(c, name, "copy").rename(data(c, name))
    each(c, "start", ["controller-1", *brokers])


def wait_loss(c, name):
    return str(wait_until(lambda: finding(c, "flow_dropping", name), 30, f"health reports no loss of {name}", every=1))


def brokers_of(c, stream):
    return {replica["broker"] for replica in c.shards(stream)[0]["replicas"]}


@pytest.mark.cluster(controllers=1, brokers=6, analysts=1)
def test_a_stream_that_went_back_alone(own_cluster):
    def receive(records):
        assert sorted(c.run("weir", "queue", "receive", "e/q", "--count", str(len(records)), "--wait", "1m").stdout.splitlines()) == sorted(records)

    c = own_cluster
    c.create("e", 1)
    c.run("weir", "queue", "create", "e/q", "--from", "trim-horizon")
    c.create("o", 1)
    copy_by_sql(c)
    brokers = brokers_of(c, "e")
    assert not any(brokers & brokers_of(c, ledger["name"]) for ledger in c.json("weirctl", "queue", "ledgers")["ledgers"])
    receive(before := put(c, "e", "before", 1))
    wait_rows(c, before)
    crash(c, *brokers)  # which is no rollback
    c.wait_in_sync("e")
    snapshot(c, brokers)
    receive(undone := put(c, "e", "undone", 20))
    wait_rows(c, undone)
    assert not finding(c, "flow_dropping", "e/q")
    roll_back_brokers(c, brokers)
    assert "create the queue again" in wait_loss(c, "e/q")
    c.run("weirctl", "acknowledge", "queue/e/q")
    assert not finding(c, "flow_dropping", "e/q")
    after = put(c, "e", "after", 30)
    wait_loss(c, "e/q")
    c.run("weir", "queue", "delete", "e/q")
    c.run("weir", "queue", "create", "e/q", "--from", "1h")
    receive(before + after)
    wait_rows(c, after)


@pytest.mark.cluster(controllers=1, deliveries=1)
@pytest.mark.parametrize("count", [0, 80])  # the shard ends below the cursor, or has grown past it
def test_a_subscriber_from_before_a_rollback(own_cluster, own_admin, subscriber, count):
    def publish(*messages):
        for message in messages:
            own_admin.sns.publish(TopicArn=topic, Message=message)
        wait_for("the requests", 30, lambda: set(messages) <= {request.body.decode() for request in subscriber.requests})

    c, topic = own_cluster, own_admin.sns.create_topic(Name="news")["TopicArn"]
    subscriber.subscribe(own_admin.sns, topic, RawMessageDelivery="true")
    subscriber.respond = lambda request: 503 if request.body.startswith(b"undone-1") else 204  # the cursor passes the others
    publish("before")
    snapshot(c, BROKERS)
    publish(*(f"undone-{i}" for i in range(60)))
    c.local("term", "delivery-1")  # which stores the cursors
    roll_back_brokers(c, BROKERS)
    early = {f"early-{i}" for i in range(count)}
    for message in early:
        own_admin.sns.publish(TopicArn=topic, Message=message)
    c.local("start", "delivery-1")
    wait_for("the early messages", 60, lambda: early <= {request.body.decode() for request in subscriber.requests})
    loss = wait_loss(c, "news")
    assert "rolled back" in loss and "weirctl topic replay" in loss
    publish(*(f"after-{i}" for i in range(10)))
    c.local("term", "delivery-1")
    crash(c, "controller-1")
    wait_loss(c, "news")
    c.run("weirctl", "acknowledge", "all")
    c.local("start", "delivery-1")
    publish("last")
    assert not finding(c, "flow_dropping", "news")


@pytest.mark.cluster(controllers=1, brokers=4)
def test_an_iterator_by_number_needs_no_replica(own_cluster):
    c, kinesis = own_cluster, client(own_cluster, "kinesis")
    for name in "abcdefgh":
        c.create(name, 1)
    name = next(name for name in "abcdefgh" if "broker-1" not in brokers_of(c, name))
    brokers, stored = brokers_of(c, name), kinesis.put_record(StreamName=name, PartitionKey="k", Data=b"kept")
    each(c, "kill", brokers)
    iterator = kinesis.get_shard_iterator(StreamName=name, ShardId=stored["ShardId"], ShardIteratorType="AT_SEQUENCE_NUMBER",
                                          StartingSequenceNumber=stored["SequenceNumber"])["ShardIterator"]
    each(c, "start", brokers)
    c.wait_in_sync(name)
    assert [record["Data"] for record in kinesis.get_records(ShardIterator=iterator)["Records"]] == [b"kept"]


@pytest.mark.cluster(controllers=1, brokers=6)
def test_a_stream_that_has_grown_past_the_cursor_of_a_queue(own_cluster):
    c = own_cluster
    c.create("e", 1)
    c.run("weir", "queue", "create", "e/q", "--from", "trim-horizon")
    brokers = brokers_of(c, "e")
    others = {f"broker-{i}" for i in range(1, 7)} - brokers
    assert all(brokers_of(c, ledger["name"]) == others for ledger in c.json("weirctl", "queue", "ledgers")["ledgers"])
    put(c, "e", "before", 1)
    snapshot(c, brokers)
    put(c, "e", "undone", 20)
    c.run("weir", "queue", "receive", "e/q", "--count", "21", "--wait", "1m")
    each(c, "kill", others)
    roll_back_brokers(c, brokers)
    put(c, "e", "after", 30)
    each(c, "start", others)
    assert "create the queue again" in wait_loss(c, "e/q")


@pytest.mark.cluster(controllers=1, brokers=6, deliveries=1)
def test_a_subscribed_stream_that_is_ahead_of_its_topic(own_cluster, own_admin):
    def publish(*messages):
        for message in messages:
            sns.publish(TopicArn=topic, Message=message)

    def wait_stored(*messages):
        wait_for(f"the stream has {messages}", 60, lambda: sorted(c.run("weir", "get", "sink").stdout.split()) == sorted(messages))

    def subscribe():
        return sns.subscribe(TopicArn=topic, Protocol="kinesis", Endpoint=arn, Attributes={"RawMessageDelivery": "true"})["SubscriptionArn"]

    def has_failed_over():
        c.run("weirctl", "cluster", "consent-failover")  # three of six exceed the limit
        return not any(replica["alive"] for replica in c.shards("sink")[0]["replicas"])

    c, sns = own_cluster, own_admin.sns
    c.create("sink", 1)
    sns.create_topic(Name="first")  # which needs all brokers
    ahead = brokers_of(c, "sink")
    others = {f"broker-{i}" for i in range(1, 7)} - ahead
    each(c, "term", ahead)  # so that the topic's stream is placed on the others
    wait_until(has_failed_over, 60, "the brokers count as alive", every=1)
    topic = client(c, "sns", broker=int(min(others)[-1]) - 1).create_topic(
        Name="news", Attributes={"ArchivePolicy": '{"MessageRetentionPeriod": 2}'})["TopicArn"]  # with a stream of its own
    each(c, "start", ahead)
    c.wait_in_sync("sink")
    arn = client(c, "kinesis").describe_stream_summary(StreamName="sink")["StreamDescriptionSummary"]["StreamARN"]
    subscription, undone = subscribe(), [f"undone-{i}" for i in range(60)]
    publish("before")
    snapshot(c, others)
    publish(*undone)
    wait_stored("before", *undone)
    crash(c, "delivery-1")  # what it sends again is no loss
    publish("restarted")
    wait_stored("before", *undone, "restarted")
    c.local("term", "delivery-1")
    assert not finding(c, "flow_dropping", "news")
    time.sleep(RESTART_S)
    roll_back_brokers(c, others)
    c.local("start", "delivery-1")
    publish("hidden")
    assert "subscribe again" in wait_loss(c, "news")
    sns.unsubscribe(SubscriptionArn=subscription)
    subscribe()
    publish("after")
    wait_stored("before", *undone, "restarted", "after")
