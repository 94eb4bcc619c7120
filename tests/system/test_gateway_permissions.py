"""What AWS's APIs require of the further resources of a request, and of requests that wait."""
import contextlib
import json

import pytest
from botocore.exceptions import EventStreamError
from harness import ACCOUNT, error_of, policy, unique, wait_until

pytestmark = pytest.mark.cluster(analysts=1, controllers=1)
ROLE = f"arn:aws:iam::{ACCOUNT}:role/lake"

DELIVERING = ["firehose:*", "weir:UseTarget", "iam:PassRole"]


def new_stream(admin):
    name = unique("stream")
    admin.cluster.create(name, 1)
    return admin.kinesis.describe_stream_summary(StreamName=name)["StreamDescriptionSummary"]["StreamARN"]


def new_queue(admin, **attributes):
    url = admin.sqs.create_queue(QueueName=unique("queue"), Attributes=attributes)["QueueUrl"]
    return admin.sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]


@pytest.fixture(scope="module")
def lake(cluster, tmp_path_factory):
    cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", str(tmp_path_factory.mktemp("lake")))
    return {"RoleARN": ROLE, "BucketARN": "arn:aws:s3:::raw"}


@pytest.fixture(scope="module")
def topic(admin):
    return admin.sns.create_topic(Name="news")["TopicArn"]


@pytest.mark.usefixtures("topic")
def test_sql_cannot_read_the_stream_of_topics(cluster, admin):
    def application(stream):
        schema = {"RecordFormat": {"RecordFormatType": "JSON"}, "RecordColumns": [{"Name": "N", "SqlType": "INTEGER", "Mapping": "$.n"}]}
        return {"ApplicationName": unique("sql"),
                "ApplicationCode": "CREATE STREAM T (N INTEGER); CREATE PUMP P AS INSERT INTO T SELECT STREAM N FROM SRC_001;",
                "Inputs": [{"NamePrefix": "SRC", "KinesisStreamsInput": {"ResourceARN": stream, "RoleARN": ROLE}, "InputSchema": schema}]}

    ordinary = new_stream(admin)
    hidden = ordinary.split("/")[0] + "/" + cluster.json("weirctl", "topic", "streams")["streams"][0]["stream"]
    admin.kinesisanalytics.create_application(**application(ordinary))
    assert error_of(admin.kinesisanalytics.create_application, **application(hidden)) == "AccessDeniedException"
    assert error_of(admin.kinesisanalytics.discover_input_schema, ResourceARN=hidden) == "AccessDeniedException"


def test_metrics_list_no_internal_stream(cluster, admin):
    cluster.create("_weir_example", 1)
    name = new_stream(admin).split("/")[1]
    listed = {metric["Dimensions"][0]["Value"] for metric in admin.cloudwatch.list_metrics(MetricName="IncomingBytes")["Metrics"]}
    assert name in listed
    assert [stream for stream in listed if stream.startswith("_weir_")] == []


@pytest.mark.parametrize("action", ["weir:UseTarget", "iam:PassRole"])
def test_a_target_needs_an_allow(admin, lake, action):
    name = unique("hose")
    denied = admin.user(policy([one for one in DELIVERING if one != action])).firehose
    assert error_of(denied.create_delivery_stream, DeliveryStreamName=name, S3DestinationConfiguration=lake) == "AccessDeniedException"
    admin.user(policy(DELIVERING)).firehose.create_delivery_stream(DeliveryStreamName=name, S3DestinationConfiguration=lake)
    assert error_of(denied.update_destination, DeliveryStreamName=name, CurrentDeliveryStreamVersionId="1",
                    DestinationId="destinationId-000000000001", S3DestinationUpdate={"Prefix": "x/"}) == "AccessDeniedException"


def test_a_queue_that_denies_sends_cannot_become_a_dead_letter_queue(admin):
    def redrive(arn):
        return {"RedrivePolicy": json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 1})}

    closed = redrive(new_queue(admin, Policy=policy("sqs:SendMessage", effect="Deny", Principal="*")))
    sqs = admin.user(policy("sqs:*", "arn:aws:sqs:*:*:mine"), policy("sqs:SendMessage")).sqs
    assert error_of(sqs.create_queue, QueueName="mine", Attributes=closed).startswith("AccessDenied")
    url = sqs.create_queue(QueueName="mine", Attributes=redrive(new_queue(admin)))["QueueUrl"]
    assert error_of(sqs.set_queue_attributes, QueueUrl=url, Attributes=closed).startswith("AccessDenied")


def test_a_queue_with_a_denied_key_cannot_be_subscribed(admin, topic):
    locked = new_queue(admin, KmsMasterKeyId=admin.kms.create_key()["KeyMetadata"]["KeyId"])
    sns = admin.user(policy(["sns:*", "sqs:*"]), policy("kms:*", effect="Deny")).sns
    assert error_of(sns.subscribe, TopicArn=topic, Protocol="sqs", Endpoint=locked) == "KMSAccessDenied"
    made = sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=new_queue(admin))["SubscriptionArn"]
    assert error_of(sns.set_subscription_attributes, SubscriptionArn=made, AttributeName="RedrivePolicy",
                    AttributeValue=json.dumps({"deadLetterTargetArn": locked})) == "KMSAccessDenied"
    admin.user(policy(["sns:*", "kms:GenerateDataKey"])).sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=locked)


def test_the_query_of_a_url_is_shown_to_those_who_can_set_it(admin, lake, topic, subscriber):
    address = f"https://127.0.0.1:{subscriber.server_port}/hook?"
    url = address + "code=secret"
    author = admin.user(policy([*DELIVERING, "sns:Get*", "sns:List*"]), policy("sns:Subscribe", Condition={"StringEquals": {"sns:Endpoint": url}}))
    viewer = admin.user(policy(["firehose:Describe*", "sns:Get*", "sns:List*"]))
    made = author.sns.subscribe(TopicArn=topic, Protocol="https", Endpoint=url, ReturnSubscriptionArn=True)["SubscriptionArn"]
    author.firehose.create_delivery_stream(
        DeliveryStreamName="hook", HttpEndpointDestinationConfiguration={"EndpointConfiguration": {"Url": url}, "S3Configuration": lake})
    for caller, shown in (author, url), (viewer, address + "****"):
        destination, = caller.firehose.describe_delivery_stream(DeliveryStreamName="hook")["DeliveryStreamDescription"]["Destinations"]
        assert destination["HttpEndpointDestinationDescription"]["EndpointConfiguration"]["Url"] == shown
        assert caller.sns.get_subscription_attributes(SubscriptionArn=made)["Attributes"]["Endpoint"] == shown
        assert shown in [row["Endpoint"] for row in caller.sns.list_subscriptions()["Subscriptions"]]


@pytest.mark.parametrize("revoked_by", ["access key", "stream policy"])
def test_a_subscription_gets_no_record_after_a_revocation(admin, revoked_by):
    stream, user = new_stream(admin), admin.user(policy("kinesis:*"))
    consumer = admin.kinesis.register_stream_consumer(StreamARN=stream, ConsumerName="c")["Consumer"]["ConsumerARN"]
    wait_until(lambda: admin.kinesis.describe_stream_consumer(ConsumerARN=consumer)["ConsumerDescription"]["ConsumerStatus"] == "ACTIVE",
               30, "the consumer is active")
    request = {"ConsumerARN": consumer, "ShardId": "shardId-000000000000", "StartingPosition": {"Type": "LATEST"}}
    records = (record["Data"] for event in user.kinesis.subscribe_to_shard(**request)["EventStream"]
               for record in event["SubscribeToShardEvent"]["Records"])
    admin.kinesis.put_record(StreamARN=stream, PartitionKey="k", Data=b"before")
    assert next(records) == b"before"
    if revoked_by == "access key":
        admin.iam.update_access_key(UserName=user.name, AccessKeyId=user.key[0], Status="Inactive")
    else:
        admin.kinesis.put_resource_policy(ResourceARN=stream, Policy=policy("kinesis:SubscribeToShard", stream, "Deny", Principal={"AWS": user.arn}))
    wait_until(lambda: error_of(user.kinesis.subscribe_to_shard, **request | {"ShardId": "shardId-000000000009"}) != "ResourceNotFoundException",
               30, "the broker knows of the revocation")
    admin.kinesis.put_record(StreamARN=stream, PartitionKey="k", Data=b"after")
    with contextlib.suppress(EventStreamError):
        assert next(records, None) is None


def test_the_stream_of_a_direct_put_follows_the_permissions_of_its_delivery(admin, lake):
    name, owner = unique("direct"), admin.user(policy(DELIVERING))
    owner.firehose.create_delivery_stream(DeliveryStreamName=name, ExtendedS3DestinationConfiguration=lake)
    for verb in ("pause", "resume"):
        owner.run("weirctl", "delivery", verb, name)
    record = {"StreamName": f"firehose.{name}", "PartitionKey": "k", "Data": b"x"}
    admin.user(policy(["kinesis:*", "firehose:PutRecord"])).kinesis.put_record(**record)
    denied = admin.user(policy("kinesis:*"), policy("firehose:*", effect="Deny"))
    assert error_of(denied.kinesis.put_record, **record) == "AccessDeniedException"
    assert error_of(denied.kinesis.delete_stream, StreamName=record["StreamName"]) == "AccessDeniedException"
    assert "firehose:PutRecord" in denied.run("weir", "put", record["StreamName"], stdin="x", check=False).stderr


def test_a_deny_on_an_alias_of_a_function_holds(cluster, admin, subscriber):
    name = unique("function")
    cluster.run("weirctl", "delivery", "target", "create", name, "--function", subscriber.url)
    function, topic = f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:{name}", admin.sns.create_topic(Name=name)["TopicArn"]
    user = admin.user(policy("*"), policy("lambda:InvokeFunction", f"{function}:live", "Deny"))
    assert error_of(user.sns.subscribe, TopicArn=topic, Protocol="lambda", Endpoint=f"{function}:live") == "AuthorizationError"
    user.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=f"{function}:test")


@pytest.mark.cluster(controllers=1)
def test_a_revocation_does_not_wait_for_a_broker_that_nobody_reaches(own_cluster, own_admin):
    user = own_admin.user(policy("kinesis:*"))
    own_cluster.local("term", "broker-3")

    def waits():
        before = len(own_cluster.log("controller-1"))
        own_admin.iam.put_user_policy(UserName=user.name, PolicyName="p0", PolicyDocument=policy("kinesis:*", f"arn:aws:kinesis:*:*:stream/{unique('s')}"))
        return "has not confirmed a permission change" in own_cluster.log("controller-1")[before:]

    wait_until(lambda: not waits(), 60, "changes no longer wait for broker-3")
    assert error_of(user.kinesis.list_streams) == "AccessDeniedException"
