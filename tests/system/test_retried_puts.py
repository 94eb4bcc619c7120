"""Writes whose responses are lost, so that the SDK retries them, are stored once."""
import json
import os
import random

import pytest
from botocore.exceptions import ConnectionClosedError
from botocore.httpsession import URLLib3Session
from harness import attempt
from harness.base import wait_for
from harness.clients import administrator, error_of, unique
from harness.queue_load import metric

pytestmark = pytest.mark.cluster(deliveries=1, settings=("limit-operations=off", "limit-read-calls=0", "limit-read-bytes=0"))
FIRST_SEED = int(os.environ.get("WEIR_TEST_SEED", 1))


def lossy(admin, service, losses, broker=0, arrives=True):
    """A client that loses one response for each function in the list `losses`, and calls that before it retries.
    Unless `arrives`, it loses the request instead."""
    client, session = admin.client(service, broker=broker, attempts=8), URLLib3Session(verify=admin.cluster.env["AWS_CA_BUNDLE"])

    def send(request, **_):
        if losses:
            assert not arrives or session.send(request).status_code in (200, 503)
            losses.pop()()
            raise ConnectionClosedError(endpoint_url=request.url)

    client.meta.events.register("before-send", send)
    client.meta.events.register_first(f"needs-retry.{service}", lambda caught_exception, **_:  # without a pause
                                      0.001 if isinstance(caught_exception, ConnectionClosedError) else None)
    return client


def wait_active(kinesis, name):
    wait_for("the stream is ACTIVE", 60, lambda: kinesis.describe_stream(StreamName=name)["StreamDescription"]["StreamStatus"] == "ACTIVE")


def begin_reshard(kinesis, name, rng):
    wait_active(kinesis, name)
    shards = sorted((int(s["HashKeyRange"]["StartingHashKey"]), int(s["HashKeyRange"]["EndingHashKey"]), s["ShardId"])
                    for s in kinesis.list_shards(StreamName=name, ShardFilter={"Type": "AT_LATEST"})["Shards"])
    kind, at = rng.choice(("count", "merge", "split")), rng.randrange(len(shards))
    first, last, shard = shards[at]
    if kind == "count":
        target = rng.randint((len(shards) + 1) // 2, max(len(shards), min(2 * len(shards), 7)))
        kinesis.update_shard_count(StreamName=name, TargetShardCount=target, ScalingType="UNIFORM_SCALING")
    elif kind == "merge" and at > 0:
        kinesis.merge_shards(StreamName=name, ShardToMerge=shards[at - 1][2], AdjacentShardToMerge=shard)
    else:
        kinesis.split_shard(StreamName=name, ShardToSplit=shard, NewStartingHashKey=str(rng.randint(first + 2, last - 2)))


def read_all(kinesis, name):
    """Parents before their children."""
    for shard in kinesis.list_shards(StreamName=name)["Shards"]:
        at = kinesis.get_shard_iterator(StreamName=name, ShardId=shard["ShardId"], ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
        while at:
            page = kinesis.get_records(ShardIterator=at)
            yield from page["Records"]
            at = page["MillisBehindLatest"] and page.get("NextShardIterator")


@pytest.mark.parametrize("seed", [pytest.param(FIRST_SEED, marks=pytest.mark.main), *range(FIRST_SEED + 1, FIRST_SEED + 6)])
def test_random_reshards_losses_sizes_and_keys(admin, seed):
    rng, kinesis, name, losses = random.Random(seed), admin.kinesis, unique("mixed"), []
    kinesis.create_stream(StreamName=name, ShardCount=rng.randint(2, 7))
    wait_active(kinesis, name)
    admin.run("weirctl", "stream", "limits", name, "--write-bytes", "64KiB")  # so that some records are throttled, and some are large
    clients = [lossy(admin, "kinesis", losses, broker) for broker in range(3)]

    def disturb():
        if rng.random() < 0.3:
            begin_reshard(kinesis, name, rng)
        if rng.random() < 0.5:
            wait_active(kinesis, name)

    acknowledged, uncertain = {}, set()
    for call in range(12):
        disturb()
        hot_share = rng.choice((0, 0.5, 0.9))
        records = [{"PartitionKey": "hot" if rng.random() < hot_share else f"key{rng.randrange(200)}",
                    "Data": f"{call:03}-{i:03}".encode().ljust(rng.choices((0, 2000, 100_000), (180, 19, 1))[0])}
                   for i in range(rng.choice((1, 30, 100, 500)))]
        losses += [disturb] * rng.choice((0, 1, 1, 2))
        for record, result in zip(records, rng.choice(clients).put_records(StreamName=name, Records=records)["Records"]):
            if "SequenceNumber" in result:
                acknowledged[record["Data"][:7]] = result["SequenceNumber"]
            elif result["ErrorCode"] == "InternalFailure":  # a reshard has outlasted the call
                uncertain.add(record["Data"][:7])
    wait_active(kinesis, name)
    stored, latest = {}, {}
    for record in read_all(kinesis, name):
        label, key = record["Data"][:7], record["PartitionKey"]
        assert label not in stored, "it is stored twice"
        stored[label] = record["SequenceNumber"]
        if label not in uncertain:
            assert label > latest.get(key, b""), "its key is out of order"
            latest[key] = label
    assert len(acknowledged) > len(uncertain)
    assert {label: number for label, number in stored.items() if label not in uncertain} == acknowledged


def test_a_retry_is_recognized_after_its_token_has_left_memory(admin):
    kinesis, name, calls = admin.kinesis, unique("busy"), 60_000
    kinesis.create_stream(StreamName=name, ShardCount=1)
    wait_active(kinesis, name)
    admin.run("weirctl", "stream", "limits", name, "--write-records", "1000000", "--write-bytes", "100MiB")
    access_key, secret = administrator(admin.cluster)

    def put_others():  # on a busy machine, Python would take minutes
        admin.cluster.run("weir_bench_load", "--protocol", "kinesis", "--tls", "true", "--access-key", access_key, "--secret-key", secret,
                          "--ports", kinesis.meta.endpoint_url.rpartition(":")[2], "--leaders", "0", "--stream", name, "--record-bytes", "64",
                          "--connections", "64", "--window", "64", "--records", str(calls), "--warm-up", "0s", "--duration", "4m")

    number = lossy(admin, "kinesis", [put_others]).put_record(StreamName=name, PartitionKey="k", Data=b"once")["SequenceNumber"]
    first, *others = read_all(kinesis, name)
    assert (first["Data"], first["SequenceNumber"]) == (b"once", number)
    assert len(others) >= calls and all(record["Data"] != b"once" for record in others)


def test_firehose_recognizes_a_retry_after_a_reshard(admin, tmp_path):
    name, cluster = unique("hose"), admin.cluster
    cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", str(tmp_path))
    admin.firehose.create_delivery_stream(DeliveryStreamName=name, ExtendedS3DestinationConfiguration={
        "BucketARN": "arn:aws:s3:::lake", "RoleARN": "arn:aws:iam::000000000000:role/lake"})
    admin.firehose.put_record(DeliveryStreamName=name, Record={"Data": b"first"})
    stream = f"firehose.{name}"

    def reshard():
        cluster.run("weirctl", "stream", "reshard", stream, "7")
        wait_active(admin.kinesis, stream)

    lossy(admin, "firehose", [reshard]).put_record(DeliveryStreamName=name, Record={"Data": b"second"})
    assert [record["Data"] for record in read_all(admin.kinesis, stream)] == [b"first", b"second"]


def new_key(admin):
    return admin.kms.create_key()["KeyMetadata"]["KeyId"]


def count_messages(admin, url):
    return int(admin.sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]["ApproximateNumberOfMessages"])


@pytest.mark.parametrize("was_stored", [True, False])
def test_a_retried_publish_is_stored_once_after_its_topic_has_moved(admin, was_stored):
    topic = admin.sns.create_topic(Name=unique("news"))["TopicArn"]
    url = admin.sqs.create_queue(QueueName=unique("news"))["QueueUrl"]
    arn = admin.sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn)

    def move(name, value):
        return lambda: admin.sns.set_topic_attributes(TopicArn=topic, AttributeName=name, AttributeValue=value)

    move("ArchivePolicy", '{"MessageRetentionPeriod": 2}')()
    moves = [move("ArchivePolicy", '{"MessageRetentionPeriod": 3}'), move("KmsMasterKeyId", new_key(admin))]
    response = lossy(admin, "sns", moves, arrives=was_stored).publish(TopicArn=topic, Message="once")
    wait_for("the message is delivered", 60, lambda: count_messages(admin, url))
    messages = admin.sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10)["Messages"]
    messages += admin.sqs.receive_message(QueueUrl=url, WaitTimeSeconds=3).get("Messages", [])
    assert [json.loads(message["Body"])["MessageId"] for message in messages] == [response["MessageId"]]


@pytest.mark.parametrize("was_stored", [True, False])
def test_a_retried_send_is_stored_once_after_its_queue_has_moved(admin, was_stored):
    name = unique("jobs")
    url = admin.sqs.create_queue(QueueName=name)["QueueUrl"]
    admin.cluster.run("weirctl", "queue", "parts", name, "2")
    moves = [lambda: admin.sqs.set_queue_attributes(QueueUrl=url, Attributes={"KmsMasterKeyId": new_key(admin)}),
             lambda: admin.cluster.run("weirctl", "queue", "parts", name, "1")]
    lossy(admin, "sqs", moves, arrives=was_stored).send_message(QueueUrl=url, MessageBody="once")
    assert count_messages(admin, url) == 1


def test_a_disabled_former_key_stops_no_retried_send(admin):
    former = new_key(admin)
    url = admin.sqs.create_queue(QueueName=unique("jobs"), Attributes={"KmsMasterKeyId": former})["QueueUrl"]
    admin.sqs.send_message(QueueUrl=url, MessageBody="old")
    admin.sqs.set_queue_attributes(QueueUrl=url, Attributes={"KmsMasterKeyId": new_key(admin)})
    admin.kms.disable_key(KeyId=former)
    wait_for("the key is disabled", 30, lambda: not attempt(admin.sqs.receive_message, "Disabled", QueueUrl=url, VisibilityTimeout=0))
    assert lossy(admin, "sqs", [lambda: None], arrives=False).send_message(QueueUrl=url, MessageBody="new")["MessageId"]


@pytest.fixture
def lease(admin):
    name = unique("leases")
    admin.dynamodb.create_table(TableName=name, BillingMode="PAY_PER_REQUEST", KeySchema=[{"AttributeName": "k", "KeyType": "HASH"}],
                                AttributeDefinitions=[{"AttributeName": "k", "AttributeType": "S"}])
    return {"TableName": name, "Key": {"k": {"S": "shard"}}}


def adding(amount):
    return {"UpdateExpression": "ADD n :n", "ExpressionAttributeValues": {":n": {"N": str(amount)}}}


@pytest.mark.parametrize("returned", ["NONE", "ALL_NEW", "UPDATED_NEW"])
@pytest.mark.parametrize("condition", [{}, {"ConditionExpression": "attribute_not_exists(n)"}])
def test_a_lease_recognizes_a_retry_after_other_writes(admin, lease, condition, returned):
    client = lossy(admin, "dynamodb", [lambda: [admin.dynamodb.update_item(**lease, **adding(10)) for _ in range(31)]])
    response = client.update_item(**lease, **adding(1), **condition, ReturnValues=returned)
    assert response.get("Attributes", {}).get("n") == (None if returned == "NONE" else {"N": "1"})
    assert admin.dynamodb.get_item(**lease)["Item"]["n"] == {"N": "311"}


def test_a_client_request_token_stands_for_one_transaction(admin, lease):
    transact, token = admin.dynamodb.transact_write_items, unique("token")
    transact(TransactItems=[{"Update": lease | adding(1)}], ClientRequestToken=token)
    transact(ClientRequestToken=token, TransactItems=[{"Update": adding(1) | lease}])
    assert error_of(transact, TransactItems=[{"Update": lease | adding(2)}], ClientRequestToken=token) == "IdempotentParameterMismatchException"
    assert admin.dynamodb.get_item(**lease)["Item"]["n"] == {"N": "1"}


@pytest.mark.main
def test_a_call_is_forwarded_in_one_request_for_each_broker(admin):
    kinesis, name, shards = admin.kinesis, unique("wide"), 48
    kinesis.create_stream(StreamName=name, ShardCount=shards)
    wait_active(kinesis, name)
    records = [{"PartitionKey": "k", "Data": b"%d" % i, "ExplicitHashKey": str((2 * i + 1) * 2 ** 127 // shards)} for i in range(shards)]

    def requests():
        return sum(metric(admin.cluster, 'weir_rpc_calls_total{method="PUT_MANY"}'))

    first = kinesis.put_records(StreamName=name, Records=records)["Records"]  # waits for all leaders
    before = requests()
    second = lossy(admin, "kinesis", [lambda: None]).put_records(StreamName=name, Records=records)["Records"]
    assert requests() - before == 2 * 2  # two attempts, two other brokers
    assert ({stored["SequenceNumber"]: stored["Data"] for stored in read_all(kinesis, name)} ==
            {result["SequenceNumber"]: record["Data"] for result, record in zip(first + second, 2 * records, strict=True)})
