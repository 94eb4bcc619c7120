"""Data needs the key that it was written under, and a receive that waits is decided again."""
import concurrent.futures
import functools
import json
import time
import urllib.request

import pytest
from botocore.exceptions import ClientError
from harness import ACCOUNT, attempt, error_of, policy, unique, wait_for
from harness.base import FAKETIME
from harness.clients import Caller

pytestmark = pytest.mark.cluster(deliveries=1)

SERVICES = policy(["sqs:*", "sns:*", "kinesis:*", "firehose:*", "weir:*", "lambda:InvokeFunction"])
KEY_DENIED = "KMS.AccessDeniedException"
REPLAY = json.dumps({"PointType": "Timestamp", "StartingPoint": "2020-01-01T00:00:00Z"})


def succeeds(call, **arguments):
    """False if a key or a permission is lacking."""
    return bool(attempt(lambda: [call(**arguments)], "(KMS", "AccessDenied", "InvalidClientTokenId", "UnrecognizedClient", "ExpiredToken"))


def lacks_key(user, *command):
    result = user.run(*command, check=False)
    return result.returncode != 0 and "kms:Decrypt" in result.stderr and "secret" not in result.stdout


class Keys:
    """Two keys. One user may use both, by their aliases; the other only the new one."""

    def __init__(self, admin):
        self.old, self.new = unique("alias/old"), unique("alias/new")
        self.old_arn, self.new_arn = (admin.kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
        admin.kms.create_alias(AliasName=self.old, TargetKeyId=self.old_arn)
        admin.kms.create_alias(AliasName=self.new, TargetKeyId=self.new_arn)
        self.holder = admin.user(SERVICES, policy("kms:*", Condition={"ForAnyValue:StringEquals": {"kms:ResourceAliases": [self.old, self.new]}}))
        self.newcomer = admin.user(SERVICES, policy("kms:*", self.new_arn))


class Queue:
    def __init__(self, admin, fifo=False, dead=None, **attributes):
        self.admin, self.fifo, self.name = admin, fifo, unique("queue") + ".fifo" * fifo
        self.arn = f"arn:aws:sqs:{admin.sqs.meta.region_name}:{ACCOUNT}:{self.name}"
        if fifo:
            attributes |= {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
        if dead:
            attributes["RedrivePolicy"] = json.dumps({"deadLetterTargetArn": dead.arn, "maxReceiveCount": 1})
        admin.sqs.create_queue(QueueName=self.name, Attributes=attributes)

    def set_key(self, key):
        self.admin.sqs.set_queue_attributes(QueueUrl=self.name, Attributes={"KmsMasterKeyId": key})

    def send(self, body, **more):
        self.admin.sqs.send_message(QueueUrl=self.name, MessageBody=body, **more, **({"MessageGroupId": "g"} if self.fifo else {}))

    def receive(self, user, **more):
        return user.sqs.receive_message(QueueUrl=self.name, AttributeNames=["All"], MessageAttributeNames=["All"], **more).get("Messages", [])

    def take(self, user, body):
        message, = wait_for(body, 30, lambda: self.receive(user, WaitTimeSeconds=1))
        assert message["Body"] == body
        user.sqs.delete_message(QueueUrl=self.name, ReceiptHandle=message["ReceiptHandle"])
        return message

    def count(self):
        return int(self.admin.sqs.get_queue_attributes(QueueUrl=self.name, AttributeNames=["All"])["Attributes"]["ApproximateNumberOfMessages"])

    def fail_into(self, dead):
        wait_for("a dead letter", 30, lambda: not self.receive(self.admin, VisibilityTimeout=0) and dead.count() == 1)


class Stream:
    def __init__(self, admin):
        self.kinesis, self.name = admin.kinesis, unique("stream")
        admin.cluster.create(self.name, 1)
        self.arn = self.summary()["StreamARN"]

    def summary(self):
        return self.kinesis.describe_stream_summary(StreamName=self.name)["StreamDescriptionSummary"]

    def set_key(self, key):
        change = self.kinesis.start_stream_encryption if key else self.kinesis.stop_stream_encryption
        change(StreamName=self.name, EncryptionType="KMS", KeyId=key or self.summary()["KeyId"])
        wait_for("the stream is active", 30, lambda: self.summary()["StreamStatus"] == "ACTIVE")

    def send(self, body):
        return self.kinesis.put_record(StreamName=self.name, PartitionKey="a", Data=body)["SequenceNumber"]

    def read(self, user, start):
        iterator = user.kinesis.get_shard_iterator(StreamName=self.name, ShardId="shardId-000000000000", ShardIteratorType="AT_SEQUENCE_NUMBER",
                                                   StartingSequenceNumber=start)["ShardIterator"]
        return [record["Data"] for record in user.kinesis.get_records(ShardIterator=iterator)["Records"]]

    def add_queue(self):
        source = [{"StreamARN": self.arn, "StartingPosition": {"Type": "TRIM_HORIZON"}}]
        return self.kinesis.create_queue(QueueName=unique("over"), StreamConfigurationList=source)["QueueDescription"]["QueueARN"]


@pytest.fixture
def keys(admin):
    return Keys(admin)


@pytest.fixture
def deliver(cluster, subscriber):
    """The command that delivers a queue or stream to a function."""
    target = unique("function")
    cluster.run("weirctl", "delivery", "target", "create", target, "--function", subscriber.url)
    return lambda *source: ("weirctl", "delivery", "create", unique("delivery"), *source, "--invoke", target)


# ---- conditions ----

@pytest.mark.parametrize("by", [pytest.param("tag", marks=pytest.mark.main), "alias"])
def test_a_deny_follows_the_tags_and_aliases_of_a_key(admin, keys, by):
    alias = unique("alias/pii")
    condition = {"StringEquals": {"aws:ResourceTag/class": "pii"}} if by == "tag" else {"ForAnyValue:StringEquals": {"kms:ResourceAliases": alias}}
    denied = admin.user(SERVICES, policy("kms:*"), policy("kms:*", effect="Deny", Condition=condition))
    allowed = admin.user(SERVICES, policy("kms:*", Condition=condition))
    queue = Queue(admin, KmsMasterKeyId=keys.old_arn)
    queue.send("open")
    queue.take(denied, "open")
    assert error_of(queue.receive, user=allowed) == KEY_DENIED
    if by == "tag":
        admin.kms.tag_resource(KeyId=keys.old_arn, Tags=[{"TagKey": "class", "TagValue": "pii"}])
    else:
        admin.kms.create_alias(AliasName=alias, TargetKeyId=keys.old_arn)
    assert error_of(denied.kms.describe_key, KeyId=keys.old_arn) == "AccessDeniedException"
    wait_for("the denial", 30, lambda: not succeeds(queue.receive, user=denied) and lacks_key(denied, "weir", "queue", "peek", queue.name))
    queue.send("secret")
    queue.take(allowed, "secret")


# ---- queues ----

@pytest.mark.parametrize("cleared", [pytest.param(True, marks=pytest.mark.main), False])
def test_a_backlog_needs_its_former_key(admin, keys, deliver, cleared):
    queue, other = Queue(admin, KmsMasterKeyId=keys.old), Queue(admin)
    Queue(admin, dead=queue)
    queue.send("secret")
    queue.set_key("" if cleared else keys.new)
    for wait in 0, 5:
        assert error_of(queue.receive, user=keys.newcomer, WaitTimeSeconds=wait) == KEY_DENIED
        queue.send("later")
        assert [message["Body"] for message in queue.receive(keys.newcomer, WaitTimeSeconds=wait, VisibilityTimeout=600)] == ["later"]
    assert error_of(keys.newcomer.sqs.start_message_move_task, SourceArn=queue.arn, DestinationArn=other.arn) == KEY_DENIED
    message_id = json.loads(keys.holder.run("weir", "queue", "peek", queue.name, "--json").stdout.splitlines()[0])["id"]
    for command, *more in ["receive", "--delete"], ["peek"], ["show", message_id], ["redrive", "--to", other.name]:
        assert lacks_key(keys.newcomer, "weir", "queue", command, queue.name, *more), command
    assert lacks_key(keys.newcomer, *deliver("--queue", queue.name))
    assert queue.take(keys.holder, "secret")["Attributes"]["ApproximateReceiveCount"] == "1"

    replay = "weir", "queue", "replay", queue.name, "--since", "10m", "--dry-run"
    assert lacks_key(keys.newcomer, *replay)
    assert "secret" in keys.holder.run(*replay).stdout
    assert queue.receive(keys.newcomer) == []
    assert "later" in keys.newcomer.run("weir", "queue", "peek", queue.name).stdout
    wait_for("the new key is enough", 30, lambda: attempt(lambda: keys.newcomer.run(*deliver("--queue", queue.name)), "kms:Decrypt"))


def test_a_repeated_attempt_needs_the_key(admin, keys):
    queue = Queue(admin, fifo=True, KmsMasterKeyId=keys.old)
    queue.send("secret")
    queue.set_key("")
    first, = queue.receive(keys.holder, ReceiveRequestAttemptId="a")
    assert error_of(queue.receive, user=keys.newcomer, ReceiveRequestAttemptId="a") == KEY_DENIED
    assert queue.receive(keys.holder, ReceiveRequestAttemptId="a") == [first]


def test_a_denied_receive_makes_no_dead_letter(admin, keys):
    queue = Queue(admin, dead=Queue(admin), KmsMasterKeyId=keys.old)
    queue.send("secret")
    assert queue.receive(admin, VisibilityTimeout=0)
    queue.set_key("")
    assert error_of(queue.receive, user=keys.newcomer) == KEY_DENIED
    assert queue.count() == 1


@pytest.mark.parametrize("fifo", [pytest.param(False, marks=pytest.mark.main), True])
def test_a_dead_letter_keeps_its_key(admin, keys, deliver, fifo):
    last, plain = Queue(admin, fifo), Queue(admin, fifo)
    dead = Queue(admin, fifo, last, KmsMasterKeyId=keys.new)
    source = Queue(admin, fifo, dead, KmsMasterKeyId=keys.old)
    attributes = {"kind": {"DataType": "String", "StringValue": "card"}}
    source.send("secret", MessageAttributes=attributes)
    source.fail_into(dead)
    admin.sqs.delete_queue(QueueUrl=source.name)
    assert error_of(dead.receive, user=keys.newcomer) == KEY_DENIED
    dead.fail_into(last)
    assert error_of(last.receive, user=keys.newcomer) == KEY_DENIED
    assert lacks_key(keys.newcomer, "weir", "queue", "peek", last.name)
    assert last.receive(keys.holder, VisibilityTimeout=0)[0]["MessageAttributes"] == attributes

    wait_for("the row lists the key", 30, lambda: lacks_key(keys.newcomer, "weir", "queue", "redrive", last.name, "--to", "missing"))
    assert lacks_key(keys.newcomer, *deliver("--queue", last.name))
    if fifo:
        keys.holder.run("weir", "queue", "redrive", last.name, "--to", plain.name)
    else:
        keys.holder.sqs.start_message_move_task(SourceArn=last.arn, DestinationArn=plain.arn)
    assert plain.take(keys.newcomer, "secret")["MessageAttributes"] == attributes
    wait_for("the key is not needed", 30, lambda: attempt(lambda: keys.newcomer.run(*deliver("--queue", last.name)), "kms:Decrypt"))


@pytest.mark.parametrize("fifo", [False, True])
def test_a_former_key_without_messages_can_be_disabled(admin, keys, fifo):
    queue, witness = Queue(admin, fifo, KmsMasterKeyId=keys.old), Queue(admin, KmsMasterKeyId=keys.old)
    source = Queue(admin, fifo, queue)
    for each in queue, witness:
        each.send("one")
        each.set_key(keys.new)
    queue.take(admin, "one")
    wait_for("the row knows", 30, lambda: not lacks_key(keys.newcomer, "weir", "queue", "redrive", queue.name, "--to", "missing"))
    admin.kms.disable_key(KeyId=keys.old_arn)
    wait_for("a backlog under the key is blocked", 30, lambda: not succeeds(witness.count))
    queue.send("two")
    queue.take(keys.newcomer, "two")
    source.send("three")
    source.fail_into(queue)
    admin.sqs.purge_queue(QueueUrl=queue.name)
    assert queue.receive(keys.newcomer) == []
    admin.kms.enable_key(KeyId=keys.old_arn)
    wait_for("the key is back", 30, lambda: succeeds(witness.count))
    witness.take(admin, "one")


# ---- topics and streams ----

def test_the_replay_of_a_topic_needs_its_former_key(admin, keys):
    name, queue, sns = unique("topic"), Queue(admin), keys.newcomer.sns
    topic = admin.sns.create_topic(Name=name, Attributes={"KmsMasterKeyId": keys.old})["TopicArn"]
    admin.sns.publish(TopicArn=topic, Message="secret")
    admin.sns.set_topic_attributes(TopicArn=topic, AttributeName="KmsMasterKeyId", AttributeValue="")
    subscription = {"TopicArn": topic, "Protocol": "sqs", "Endpoint": queue.arn}
    assert error_of(sns.subscribe, **subscription, Attributes={"ReplayPolicy": REPLAY}) == "KMSAccessDenied"
    arn = sns.subscribe(**subscription, Attributes={"RawMessageDelivery": "true"})["SubscriptionArn"]
    replay = {"SubscriptionArn": arn, "AttributeName": "ReplayPolicy", "AttributeValue": REPLAY}
    assert error_of(sns.set_subscription_attributes, **replay) == "KMSAccessDenied"
    assert lacks_key(keys.newcomer, "weirctl", "topic", "replay", name, queue.name, "--from", "trim-horizon")
    keys.holder.sns.set_subscription_attributes(**replay)
    queue.take(admin, "secret")


@pytest.mark.parametrize("stopped", [pytest.param(True, marks=pytest.mark.main), False])
def test_records_need_their_former_key(admin, keys, deliver, stopped):
    stream = Stream(admin)
    stream.set_key(keys.old)
    first = stream.send("secret")
    stream.set_key("" if stopped else keys.new)
    second = stream.send("later")
    assert error_of(stream.read, user=keys.newcomer, start=first) == "KMSAccessDeniedException"
    assert stream.read(keys.newcomer, second) == [b"later"]
    assert stream.read(keys.holder, first) == [b"secret", b"later"]
    assert lacks_key(keys.newcomer, "weir", "get", stream.name)
    assert "secret" in keys.holder.run("weir", "get", stream.name).stdout
    assert "later" in keys.newcomer.run("weir", "get", stream.name, "--from", second).stdout
    assert lacks_key(keys.newcomer, "weir", "consume", unique("app"), stream.name, "--push", "--count", "1")
    assert lacks_key(keys.newcomer, *deliver("--stream", stream.name))

    consumer = admin.kinesis.register_stream_consumer(StreamARN=stream.arn, ConsumerName="c")["Consumer"]["ConsumerARN"]
    wait_for("the consumer", 30, lambda: admin.kinesis.describe_stream_consumer(ConsumerARN=consumer)["ConsumerDescription"]["ConsumerStatus"] == "ACTIVE")
    with pytest.raises(ClientError, match="kms:Decrypt"):
        for event in keys.newcomer.kinesis.subscribe_to_shard(ConsumerARN=consumer, ShardId="shardId-000000000000",
                                                              StartingPosition={"Type": "TRIM_HORIZON"})["EventStream"]:
            assert not event["SubscribeToShardEvent"]["Records"]

    poll = {"QueueARN": stream.add_queue(), "Limit": 1, "VisibilityTimeoutSeconds": 600}
    assert error_of(keys.newcomer.kinesis.receive_queue_records, **poll) == "KMSAccessDeniedException"
    for user, data in (keys.holder, b"secret"), (keys.newcomer, b"later"):
        record, = user.kinesis.receive_queue_records(**poll)["QueueRecords"]
        assert (record["Data"], record["ReceiveCount"]) == (data, 1)


def test_the_first_record_after_a_change_is_under_the_new_key(admin, keys):
    stream = Stream(admin)
    for _ in range(8):
        stream.set_key(keys.old)
        stream.send("secret")
        stream.set_key(keys.new)
        assert stream.read(keys.newcomer, stream.send("later")) == [b"later"]


def test_a_former_built_in_key_needs_no_permission(admin, keys):
    stream, queue = Stream(admin), Queue(admin)
    stream.set_key("alias/aws/kinesis")
    first = stream.send("one")
    queue.send("one")
    stream.set_key(keys.new)
    queue.set_key(keys.new)
    assert stream.read(keys.newcomer, first) == [b"one"]
    queue.take(keys.newcomer, "one")


@pytest.mark.parametrize("fifo", [False, True])
def test_new_data_follows_an_alias(admin, keys, fifo):
    stream, queue, user = Stream(admin), Queue(admin, fifo, KmsMasterKeyId=keys.old), keys.newcomer
    attributes = {"FifoTopic": "true", "ContentBasedDeduplication": "true"} if fifo else {}
    topic = admin.sns.create_topic(Name=unique("topic") + ".fifo" * fifo, Attributes={"KmsMasterKeyId": keys.old, **attributes})["TopicArn"]
    admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue.arn, Attributes={"RawMessageDelivery": "true"})
    publish = functools.partial(user.sns.publish, TopicArn=topic, **({"MessageGroupId": "g"} if fifo else {}))
    stream.set_key(keys.old)
    first = stream.send("secret")
    admin.kms.update_alias(AliasName=keys.old, TargetKeyId=keys.new_arn)
    wait_for("the stream follows", 30, lambda: succeeds(lambda: stream.read(user, stream.send("later"))))
    wait_for("the queue follows", 30, lambda: not lacks_key(user, "weir", "queue", "redrive", queue.name, "--to", "missing"))
    wait_for("the topic follows", 30, lambda: succeeds(publish, Message="one"))
    queue.take(user, "one")
    assert stream.read(keys.holder, first)[0] == b"secret"
    time.sleep(3)  # nothing shows when the hidden queue of a FIFO topic has been reported empty
    admin.kms.disable_key(KeyId=keys.old_arn)
    wait_for("the key is disabled", 30, lambda: not succeeds(stream.read, user=admin, start=first))
    assert stream.read(user, stream.send("last")) == [b"last"]
    publish(Message="two")
    queue.take(user, "two")


# ---- what is under a key ----

def uses(cluster, key, verb="describe"):
    return {use["kind"]: use["current"] for use in cluster.json("weirctl", "keyring", verb, key)["uses"]}


def test_a_key_names_what_is_under_it(cluster, admin, keys, tmp_path):
    stream, queue, delivery = Stream(admin), Queue(admin, KmsMasterKeyId=keys.old), unique("delivery")
    stream.set_key(keys.old)
    queue.send("secret")
    admin.sns.create_topic(Name=unique("topic"), Attributes={"KmsMasterKeyId": keys.old})
    cluster.run("weirctl", "delivery", "target", "create", delivery, "--folder", str(tmp_path))
    admin.firehose.create_delivery_stream(
        DeliveryStreamName=delivery,
        DeliveryStreamEncryptionConfigurationInput={"KeyType": "CUSTOMER_MANAGED_CMK", "KeyARN": keys.old_arn.partition("key/")[0] + keys.old},
        ExtendedS3DestinationConfiguration={"RoleARN": f"arn:aws:iam::{ACCOUNT}:role/{delivery}", "BucketARN": "arn:aws:s3:::lake"})
    kinds = "stream", "delivery stream", "queue", "topic"
    wait_for("all use the key", 30, lambda: uses(cluster, keys.old) == dict.fromkeys(kinds, True))
    assert uses(cluster, keys.new) == {}
    admin.kms.update_alias(AliasName=keys.old, TargetKeyId=keys.new_arn)
    wait_for("all follow", 30, lambda: uses(cluster, keys.new) == dict.fromkeys(kinds, True))
    assert uses(cluster, keys.old_arn) == dict.fromkeys(kinds, False)
    queue.take(admin, "secret")
    wait_for("the queue is done with it", 30, lambda: "queue" not in uses(cluster, keys.old_arn))
    admin.kms.disable_key(KeyId=keys.old_arn)
    wait_for("the event", 30, lambda: f"needed by stream {stream.name}" in cluster.run("weirctl", "events").stdout)
    said = cluster.run("weirctl", "keyring", "delete", keys.old_arn).stdout
    assert f"stream {stream.name}: earlier data, until" in said and "cancel-deletion" in said
    admin.firehose.put_record(DeliveryStreamName=delivery, Record={"Data": b"later"})
    admin.firehose.delete_delivery_stream(DeliveryStreamName=delivery)


def test_health_names_only_current_users_of_a_disabled_key(cluster, admin, keys):
    def named():
        return {flow["name"] for flow in json.loads(cluster.run("weirctl", "health", "--json", check=False).stdout)["flows"] if flow["kind"] == "worker"}
    queue, streams = Queue(admin, KmsMasterKeyId=keys.old), [Stream(admin), Stream(admin)]
    queue.set_key(keys.new)
    for stream in streams:
        stream.set_key(keys.old)
    admin.kms.disable_key(KeyId=keys.old_arn)
    wait_for("both streams are named", 30, lambda: named() == {stream.name for stream in streams})
    admin.kms.enable_key(KeyId=keys.old_arn)
    wait_for("the findings end", 30, lambda: not named())


def test_health_names_what_cannot_follow_an_alias(cluster, admin, keys):
    def health():
        return cluster.run("weirctl", "health", check=False).stdout
    stream, queue, topic = Stream(admin), Queue(admin, KmsMasterKeyId=keys.old), unique("topic")
    stream.set_key(keys.old)
    admin.sns.create_topic(Name=topic, Attributes={"KmsMasterKeyId": keys.old})
    admin.kms.disable_key(KeyId=keys.new_arn)
    admin.kms.update_alias(AliasName=keys.old, TargetKeyId=keys.new_arn)
    cause = f"still writes under the former key of {keys.old}: the new key is not enabled"
    left = {f"stream {stream.name}": lambda: admin.kinesis.delete_stream(StreamName=stream.name),
            f"queue {queue.name}": lambda: queue.set_key(keys.old_arn),
            f"topic {topic}": lambda: admin.sns.delete_topic(TopicArn=f"arn:aws:sns:{admin.sns.meta.region_name}:{ACCOUNT}:{topic}")}
    while left:
        left.pop(wait_for("the next finding", 60, lambda: [name for name in left if f"{name} {cause}" in health()])[0])()
    wait_for("the findings end", 60, lambda: cause not in health())


def test_a_key_can_be_changed_hundreds_of_times(cluster, admin, keys):
    stream, queue, inbox = Stream(admin), Queue(admin, KmsMasterKeyId=keys.old), Queue(admin)
    topic = admin.sns.create_topic(Name=unique("topic"), Attributes={"KmsMasterKeyId": keys.old})["TopicArn"]
    admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=inbox.arn, Attributes={"RawMessageDelivery": "true"})
    stream.set_key(keys.old)
    first = stream.send("first")
    queue.send("first")
    for key in [keys.new_arn, keys.old_arn] * 100:
        admin.kms.rotate_key_on_demand(KeyId=key)
        admin.kms.update_alias(AliasName=keys.old, TargetKeyId=key)
        wait_for("all follow", 30, lambda key=key: sum(uses(cluster, key).values()) == 3)
    stream.send("last")
    assert stream.read(admin, first) == [b"first", b"last"]
    queue.take(admin, "first")
    queue.send("last")
    queue.take(admin, "last")
    admin.sns.publish(TopicArn=topic, Message="last")
    inbox.take(admin, "last")


# ---- receives that wait ----

def has_waiters(cluster, *prefixes):
    pages = ""
    for name, url in zip(cluster.names(), cluster.env["WEIR_METRICS"].split(",")):
        if name.startswith("broker"):
            with urllib.request.urlopen(url, timeout=30) as page:
                pages += page.read().decode()
    return all('weir_queue_waiters{queue="' + prefix in pages for prefix in prefixes)


def expiring_session(user):
    """It has ten of its 900 seconds left."""
    session = user.json("env", f"LD_PRELOAD={FAKETIME}", "FAKETIME=-890", "weirctl", "key", "session", "--duration", "15m")
    return Caller(user.cluster, user.name, tuple(session[name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")))


@pytest.mark.parametrize("loss", ["disabled", "deleted", pytest.param("policy", marks=pytest.mark.main), "kms", "expired"])
def test_a_receive_that_waits_is_decided_again(cluster, admin, keys, loss):
    queue, stream = Queue(admin, dead=Queue(admin), KmsMasterKeyId=keys.new), Stream(admin)
    stream.set_key(keys.new)
    over = stream.add_queue()
    native, idle = Queue(admin, KmsMasterKeyId=keys.new), Queue(admin, KmsMasterKeyId=keys.new)
    user = expiring_session(keys.newcomer) if loss == "expired" else keys.newcomer
    sqs, kinesis = user.client("sqs", attempts=1), user.client("kinesis", attempts=1)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        polls = [pool.submit(error_of, sqs.receive_message, QueueUrl=queue.name, WaitTimeSeconds=20),
                 pool.submit(error_of, kinesis.receive_queue_records, QueueARN=over, WaitTimeSeconds=20)]
        command = pool.submit(user.run, "weir", "queue", "receive", native.name, "--delete", "--wait", "20s", check=False)
        wait_for("the polls wait", 15, lambda: has_waiters(cluster, queue.name + '"', native.name + '"', stream.name + "/"))
        next_in_line = pool.submit(queue.take, admin, "secret")
        if loss == "disabled":
            admin.iam.update_access_key(UserName=user.name, AccessKeyId=user.key[0], Status="Inactive")
        elif loss == "deleted":
            admin.iam.delete_access_key(UserName=user.name, AccessKeyId=user.key[0])
        elif loss != "expired":
            admin.iam.delete_user_policy(UserName=user.name, PolicyName="p0" if loss == "policy" else "p1")
        for broker in range(3):
            receive = user.client("sqs", broker=broker, attempts=1).receive_message
            wait_for("new receives fail", 15, lambda receive=receive: not succeeds(receive, QueueUrl=idle.name))
        time.sleep(0.1)  # a decision holds for so long
        for each in queue, stream, native:
            each.send("secret")
        for poll in polls:
            assert ("ServiceUnavailable" if loss == "expired" else "AccessDenied") in poll.result()
        assert (command.result().returncode, command.result().stdout) == (6, "")
        for message in next_in_line.result(), native.take(admin, "secret"):
            assert message["Attributes"]["ApproximateReceiveCount"] == "1"
    assert admin.kinesis.receive_queue_records(QueueARN=over)["QueueRecords"][0]["ReceiveCount"] == 1


@pytest.mark.cluster(controllers=1, archivists=1)
def test_a_key_names_a_deleted_stream_that_can_come_back(own_cluster, tmp_path):
    key = own_cluster.json("weirctl", "keyring", "create")["id"]
    for command in (f"delivery target create store --folder {tmp_path}", "archive set --target store --lag 1s", "stream create cards",
                    f"stream encrypt cards --key {key}", "stream archive cards", "stream delete cards"):
        own_cluster.run("weirctl", *command.split())
    assert "deleted stream" in own_cluster.run("weirctl", "keyring", "describe", key).stdout


@pytest.mark.cluster(controllers=1, archivists=1)
def test_the_dry_run_of_an_older_state_names_streams_with_a_later_key(own_cluster, tmp_path):
    def fetch(*options):
        result = own_cluster.run("weir-archivist", "fetch-state", "--folder", str(tmp_path), "--dry-run", "--json", *options,
                                 "--cluster-key-file", f"{own_cluster.dir}/cluster-key", check=False)
        return json.loads(result.stdout or "{}")

    key = own_cluster.json("weirctl", "keyring", "create")["id"]
    for command in (f"delivery target create store --folder {tmp_path}", "archive set --target store --lag 1s", "stream create plain",
                    "stream archive plain --allow-clear", "stream create cards", f"stream encrypt cards --key {key}", "stream archive cards"):
        own_cluster.run("weirctl", *command.split())
    now_ms = time.time() * 1000
    wait_for("a state has both streams", 30, lambda: fetch().get("time_ms", 0) > now_ms)
    older = fetch()["state"]
    own_cluster.run("weirctl", "keyring", "rotate", key)
    wait_for("the stream is named", 30, lambda: fetch("--state", older).get("lacks_keys_of") == ["cards"])
