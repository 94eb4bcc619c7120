#!/usr/bin/env python3
"""The SNS API through boto3: topics, subscriptions, what subscribers get, bad input and permissions.

usage: sns.py --bin DIR [--main] [--only NAME]"""
import base64
import http.client
import json
import pathlib
import ssl
import sys
import time
import urllib.parse

from cluster import expect, patient, wait_until
from harness.subscriber import Subscriber
from iam import World
from neighbours import client, main, refused
from sqs import AWKWARD, NUMBERS, Queue, allow, bodies, policy, prepare, same, text

INVALID, DENIED = "InvalidParameter", "AuthorizationError"
NO_ID = "00000000-0000-4000-8000-000000000000"


class Topic:
    """A new topic. Its methods are boto3's, with the ARN filled in; each call goes to the next broker."""
    clients = []

    def __init__(self, cluster, suffix="", **attributes):
        Topic.clients = Topic.clients or [client(cluster, "sns", endpoint=broker) for broker in range(3)]
        self.name, self.sns = f"t{next(NUMBERS)}{suffix}", Topic.clients[0]
        self.arn = self.sns.create_topic(Name=self.name, Attributes=attributes)["TopicArn"]

    def __getattr__(self, operation):
        return lambda **more: getattr(self.clients[next(NUMBERS) % 3], operation)(TopicArn=self.arn, **more)

    def add(self, q, **attributes):
        """Subscribes a queue, with raw delivery unless told otherwise, and returns it."""
        q.subscription = self.subscribe(Protocol="sqs", Endpoint=q.arn, Attributes={"RawMessageDelivery": "true", **attributes})["SubscriptionArn"]
        return q

    def arn_of(self, service, resource):
        return self.arn.replace(":sns:", f":{service}:").removesuffix(self.name) + resource


def take(q, count):
    """Receives and deletes until there are that many."""
    got = []

    def is_enough():
        for message in q.receive(WaitTimeSeconds=1):
            got.append(message)
            q.delete_message(ReceiptHandle=message["ReceiptHandle"])
        return len(got) >= count

    wait_until(is_enough, 30, f"{q.name} does not get {count} messages")
    return got


def connect(cluster):
    return http.client.HTTPSConnection(urllib.parse.urlsplit(World(cluster).endpoints[0]).netloc, timeout=patient(30),
                                       context=ssl.create_default_context(cafile=cluster.env["AWS_CA_BUNDLE"]))


def get(cluster, url, headers=(), connection=None):
    """Status and body of an unsigned GET of the URL's path and query, at the first broker."""
    connection = connection or connect(cluster)
    connection.request("GET", urllib.parse.urlsplit(url)._replace(scheme="", netloc="").geturl(), headers=dict(headers))
    response = connection.getresponse()
    return response.status, response.read()


def verify(cluster, envelope):
    names = "Message", "MessageId", "Subject", "SubscribeURL", "Timestamp", "Token", "TopicArn", "Type"
    key, signature, signed = (pathlib.Path(cluster.dir, name) for name in ("sns.key", "sns.signature", "sns.signed"))
    key.write_text(cluster.run("openssl", "x509", "-pubkey", "-noout", stdin=get(cluster, envelope["SigningCertURL"])[1].decode()).stdout)
    signature.write_bytes(base64.b64decode(envelope["Signature"]))
    signed.write_bytes("".join(f"{name}\n{envelope[name]}\n" for name in names if name in envelope).encode())
    cluster.run("openssl", "dgst", {"1": "-sha1", "2": "-sha256"}[envelope["SignatureVersion"]], "-verify", str(key), "-signature", str(signature), str(signed))


def user_with(cluster, name, *documents):
    world = World(cluster)
    sns = world.client("sns", world.user(name))
    for document in documents:
        allow(cluster, name, document)
    return sns


def test_one_publish_reaches_each_matching_queue(cluster):
    t = Topic(cluster, SignatureVersion="2")
    red, wrapped = t.add(Queue(cluster), FilterPolicy='{"colour": ["red"]}'), t.add(Queue(cluster), RawMessageDelivery="false")
    sent = t.publish_batch(PublishBatchRequestEntries=[
        {"Id": "a", "Message": '{"default": "d", "sqs": "for queues"}', "MessageStructure": "json"},
        {"Id": "b", "Message": AWKWARD, "Subject": "s", "MessageAttributes": {"colour": text("red")}}])["Successful"]
    same([(one["Body"], one["MessageAttributes"]) for one in take(red, 1)], [(AWKWARD, {"colour": text("red")})])
    envelopes = [json.loads(body) for body in bodies(take(wrapped, 2))]
    same([(one["MessageId"], one["Message"]) for one in envelopes], [(sent[0]["MessageId"], "for queues"), (sent[1]["MessageId"], AWKWARD)])
    verify(cluster, envelopes[1])


def test_an_http_subscriber_confirms_leaves_and_returns(cluster):
    t, s = Topic(cluster), Subscriber()
    same(t.subscribe(Protocol="http", Endpoint=s.url.replace("//", "//ann:p%40ss@"))["SubscriptionArn"], "pending confirmation")
    same([one["Endpoint"] for one in t.list_subscriptions_by_topic()["Subscriptions"]], [s.url.replace("//", "//ann:****@")])
    asked = s.next("SubscriptionConfirmation")
    verify(cluster, asked)
    t.publish(Message="too early")
    same(get(cluster, asked["SubscribeURL"])[0], 200)
    t.publish(Message="hello")
    got = s.next("Notification")
    same((got["Message"], got["headers"]["Authorization"]), ("hello", "Basic " + base64.b64encode(b"ann:p@ss").decode()))
    same(get(cluster, got["UnsubscribeURL"])[0], 200)
    same((t.list_subscriptions_by_topic()["Subscriptions"], get(cluster, asked["SubscribeURL"])[0]), ([], 404))
    same(get(cluster, s.next("UnsubscribeConfirmation")["SubscribeURL"])[0], 200)
    t.publish(Message="again")
    same(s.next("Notification")["Message"], "again")


def test_a_fifo_topic_deduplicates_and_keeps_order(cluster):
    t = Topic(cluster, ".fifo", FifoTopic="true", ContentBasedDeduplication="true")
    q = t.add(Queue(cluster, ".fifo", FifoQueue="true"), RawMessageDelivery="false")
    sent = [t.publish(Message=one, MessageGroupId="g") for one in "abac"]
    same(sent.pop(2)["MessageId"], sent[0]["MessageId"])
    same(*[[(one["MessageId"], one["SequenceNumber"]) for one in side] for side in (map(json.loads, bodies(take(q, 3))), sent)])
    t.set_topic_attributes(AttributeName="FifoThroughputScope", AttributeValue="MessageGroup")
    same(len({t.publish(Message="z", MessageGroupId=group)["MessageId"] for group in "ghg"}), 2)


def test_the_largest_names_and_messages(cluster):
    for suffix, attributes in (("x" * 250, {}), ("x" * 245 + ".fifo", {"FifoTopic": "true", "ContentBasedDeduplication": "true"})):
        t = Topic(cluster, suffix, MaximumMessageSize=str(2**20), **attributes)
        raw, wrapped = t.add(Queue(cluster)), t.add(Queue(cluster), RawMessageDelivery="false")
        t.publish(Message="é" * 2**19, Subject="s" * 100, MessageGroupId="g" * 128)  # its envelope fits no queue
        t.publish(Message="m", MessageGroupId="g", MessageAttributes={f"k{i}": text("v") for i in range(100)})
        same(len(take(raw, 1)[0]["Body"]), 2**19)
        envelope = json.loads(take(wrapped, 1)[0]["Body"])
        same((envelope["TopicArn"], len(envelope["MessageAttributes"])), (t.arn, 100))


def test_what_an_sdk_repeats_is_published_once(cluster):
    t = Topic(cluster)
    q = t.add(Queue(cluster))
    for call in ("shared", "isolated"):
        ids = set()
        for broker in range(3):
            def mark(request, call=call, attempt=broker + 1, **_):
                request.headers.update({"amz-sdk-invocation-id": call, "amz-sdk-request": f"attempt={attempt}"})

            sns = client(cluster, "sns", endpoint=broker)
            sns.meta.events.register("before-send", mark)
            ids.add(sns.publish(TopicArn=t.arn, Message=call)["MessageId"])
        same((len(ids), bodies(take(q, 1))), (1, [call]))
        cluster.run("weirctl", "topic", "isolate", t.name, "--slices", "2")


def test_attributes_tags_and_lists(cluster):
    given = {"DisplayName": "A & <b>", "TracingConfig": "Active", "SQSSuccessFeedbackSampleRate": "5", "WeirSignForQueues": "false",
             "ArchivePolicy": '{"MessageRetentionPeriod":"7"}', "KmsMasterKeyId": "alias/aws/sns"}
    t = Topic(cluster, **given)
    q = t.add(Queue(cluster), FilterPolicyScope="MessageBody", FilterPolicy='{"a": {"b": [1]}}')
    same({**given, "SubscriptionsConfirmed": "1"}.items() - t.get_topic_attributes()["Attributes"].items(), set())
    same(t.sns.create_topic(Name=t.name, Attributes={**given, "SignatureVersion": "1"})["TopicArn"], t.arn)
    same(refused(t.sns.create_topic, Name=t.name, Attributes={"SignatureVersion": "2"})[0], INVALID)

    def change(name, value):
        return refused(t.sns.set_subscription_attributes, SubscriptionArn=q.subscription, AttributeName=name, AttributeValue=value)[0]

    same([change("FilterPolicyScope", "MessageAttributes"), change("FilterPolicy", "{ }"), change("FilterPolicyScope", "MessageAttributes")], [INVALID, "", ""])
    expect("FilterPolicy" not in t.sns.get_subscription_attributes(SubscriptionArn=q.subscription)["Attributes"], "{} did not remove the filter")
    t.sns.tag_resource(ResourceArn=t.arn, Tags=[{"Key": "a", "Value": "1"}, {"Key": "b", "Value": ""}])
    t.sns.untag_resource(ResourceArn=t.arn, TagKeys=["a"])
    same(t.sns.list_tags_for_resource(ResourceArn=t.arn)["Tags"], [{"Key": "b", "Value": ""}])
    many = [Topic(cluster, "-page") for _ in range(101)]
    for one in many:
        one.add(q)
    for operation, member in (("list_topics", "Topics"), ("list_subscriptions", "Subscriptions")):
        listed = [one["TopicArn"] for page in t.sns.get_paginator(operation).paginate() for one in page[member]]
        same(sorted(arn for arn in listed if arn.endswith("-page")), sorted(one.arn for one in many))


def test_a_replay(cluster):
    t = Topic(cluster)
    t.publish(Message="before")
    q = t.add(Queue(cluster), ReplayPolicy='{"PointType": "Timestamp", "StartingPoint": "2020-01-01T00:00:00Z"}')
    same(bodies(take(q, 1)), ["before"])
    wait_until(lambda: t.sns.get_subscription_attributes(SubscriptionArn=q.subscription)["Attributes"]["ReplayStatus"] == "Completed", 30,
               "the replay does not complete")


def test_a_replay_from_now_by_a_clock_that_is_ahead(cluster):
    t, now = Topic(cluster), time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 120))
    q = t.add(Queue(cluster), ReplayPolicy=json.dumps({"PointType": "Timestamp", "StartingPoint": now}))
    t.publish(Message="after")
    same(bodies(take(q, 1)), ["after"])
    wait_until(lambda: t.sns.get_subscription_attributes(SubscriptionArn=q.subscription)["Attributes"]["ReplayStatus"] == "Completed", 30,
               "the replay does not complete")


def test_bad_input_names_its_cause(cluster):
    t = Topic(cluster)
    cases = [(t.publish, {"Message": "m", **more}, word) for more, word in (
        ({"Message": ""}, "Empty"), ({"Message": "x" * (2**18 + 1)}, "too long"), ({"Subject": "a\r\nb: c"}, "Subject"), ({"PhoneNumber": "+1"}, "no SMS"),
        ({"MessageStructure": "json"}, "default"), ({"MessageGroupId": "a b"}, "MessageGroupId"), ({"MessageDeduplicationId": "d"}, "FIFO"),
        ({"MessageAttributes": {f"k{i}": text("v") for i in range(101)}}, "100"))]
    cases += [(t.set_topic_attributes, {"AttributeName": name, "AttributeValue": value}, name) for name, value in (
        ("Owner", "x"), ("SignatureVersion", "3"), ("Policy", '{"Statement": 1}'), ("DeliveryPolicy", "["), ("ContentBasedDeduplication", "true"),
        ("ArchivePolicy", '{"MessageRetentionPeriod": 366}'), ("DisplayName", "a\0b"))]
    cases += [(t.subscribe, {"Protocol": protocol, "Endpoint": endpoint}, word) for protocol, endpoint, word in (
        ("email", "a", "no e-mail"), ("https", Subscriber().url, "protocol"), ("sqs", t.arn, "expected arn:aws:sqs"),
        ("kinesis", t.arn_of("kinesis", "stream/absent"), "no stream"), ("firehose", t.arn_of("firehose", "deliverystream/absent"), "no DirectPut"))]
    cases += [(t.sns.unsubscribe, {"SubscriptionArn": "PendingConfirmation"}, "SubscriptionArn"), (t.sns.list_subscriptions, {"NextToken": "?"}, "NextToken")]
    for call, arguments, word in cases:
        code, said = refused(call, **arguments)
        expect(code == INVALID and word in said, f"{word}: {code}: {said}")


def test_the_default_policy_allows_nobody_anything(cluster):
    t, s, sns = Topic(cluster), Subscriber(), user_with(cluster, "nobody")
    t.add_permission(Label="stored", AWSAccountId=["111122223333"], ActionName=["Publish"])  # now the default statement is evaluated
    t.subscribe(Protocol="http", Endpoint=s.url)
    values = {"TopicArn": t.arn, "ResourceArn": t.arn, "SubscriptionArn": f"{t.arn}:{NO_ID}", "Protocol": "http", "Endpoint": s.url,
              "Token": s.next("SubscriptionConfirmation")["Token"]}
    codes = []
    for method, operation in sns.meta.method_to_api_mapping.items():
        shape, empty = sns.meta.service_model.operation_model(operation).input_shape, {"string": "12345", "list": [], "map": {}}
        code, said = refused(getattr(sns, method), **{name: values.get(name, empty[member.type_name]) for name, member in shape.members.items()
                                                      if name in values or name in shape.required_members})
        expect((f"sns:{operation.removesuffix('Batch')} " if code == DENIED else "Weir ") in said, f"{operation}: {code}: {said}")
        codes.append(code)
    same((codes.count(DENIED), codes.count(INVALID)), (21, 21))


def test_a_subscriber_needs_permission_on_its_endpoint(cluster):
    t, s, other = Topic(cluster), Subscriber(), Subscriber()
    origin = s.url.removesuffix("/hook")
    sns = user_with(cluster, "ann", policy("Allow", "sns:Subscribe", t.arn, Condition={"StringLike": {"sns:Endpoint": [origin + "*", "arn:*"]}}))
    cluster.create("copies", 1)

    def subscribes(protocol, endpoint):
        return refused(sns.subscribe, TopicArn=t.arn, Protocol=protocol, Endpoint=endpoint)[0]

    same([subscribes("http", url) for url in (s.url, other.url, other.url.replace("http://", origin + "@"))], ["", DENIED, DENIED])
    for protocol, resource in (("kinesis", "stream/copies"), ("firehose", "deliverystream/d"), ("lambda", "function:f")):
        same(subscribes(protocol, t.arn_of(protocol, resource)), DENIED)
    allow(cluster, "ann", policy("Allow", "kinesis:PutRecord", "*"))
    same(subscribes("kinesis", t.arn_of("kinesis", "stream/copies")), "")
    t.publish(Message="copied")
    wait_until(lambda: '"copied"' in cluster.run("weir", "get", "copies").stdout, 30, "the stream does not get the message")


def test_a_queues_policy_decides(cluster):
    t, sns = Topic(cluster), user_with(cluster, "bob", policy("Allow", "sns:*", "*"))

    def admitting(source):
        return Queue(cluster, Policy=policy("Allow", "sqs:SendMessage", "*", Principal={"Service": "sns.amazonaws.com"},
                                            Condition={"ArnEquals": {"aws:SourceArn": source}}))

    dead, good, closed = admitting(t.arn), admitting(t.arn), [admitting(t.arn + "-other"), Queue(cluster)]
    for q in (good, *closed):
        sns.subscribe(TopicArn=t.arn, Protocol="sqs", Endpoint=q.arn, Attributes={"RedrivePolicy": json.dumps({"deadLetterTargetArn": dead.arn})})
    t.publish(Message="m")
    same((len(take(good, 1)), len(take(dead, 2)), [q.counts() for q in closed]), (1, 2, [[0, 0, 0]] * 2))


def test_a_key_of_ones_own(cluster):
    allow(cluster, "admin", policy("Allow", "kms:*", "*"))
    t = Topic(cluster, KmsMasterKeyId=client(cluster, "kms").create_key()["KeyMetadata"]["Arn"])
    q, sns = t.add(Queue(cluster)), user_with(cluster, "keyless", policy("Allow", "sns:*", "*"))
    same(refused(sns.publish, TopicArn=t.arn, Message="m")[0], "KMSAccessDenied")
    same(refused(sns.subscribe, TopicArn=t.arn, Protocol="sqs", Endpoint=q.arn)[0], "KMSAccessDenied")
    allow(cluster, "keyless", policy("Allow", "kms:GenerateDataKey", "*", Condition={"StringEquals": {"kms:EncryptionContext:aws:sns:topicArn": t.arn}}))
    sns.publish(TopicArn=t.arn, Message="secret")
    same(bodies(take(q, 1)), ["secret"])
    same(refused(Topic(cluster, KmsMasterKeyId="alias/absent").publish, Message="m")[0], "KMSNotFound")


def test_unsigned_requests_can_do_nothing_else(cluster):
    t, s = Topic(cluster), Subscriber()
    q = t.add(Queue(cluster))
    t.subscribe(Protocol="http", Endpoint=s.url)
    asked = s.next("SubscriptionConfirmation")
    same(refused(Topic(cluster).confirm_subscription, Token=asked["Token"])[0], "NotFound")
    same(get(cluster, asked["SubscribeURL"].replace(asked["Token"], asked["Token"][::-1]))[0], 400)
    arn = t.confirm_subscription(Token=asked["Token"], AuthenticateOnUnsubscribe="true")["SubscriptionArn"]
    get(cluster, asked["SubscribeURL"])  # does not take the authentication back
    same([get(cluster, f"/?Action=Unsubscribe&SubscriptionArn={one}")[0] for one in (arn, q.subscription)], [403, 403])
    for start in ("/?Action=DeleteTopic", "/?Action=Unsubscribe&Action=DeleteTopic", "/SimpleNotificationService-0.pem?Action=DeleteTopic",
                  "/SimpleNotificationService-0.pem?a=b"):
        expect(get(cluster, f"{start}&TopicArn={t.arn}", {"X-Amz-Target": "SNS.DeleteTopic"})[0] in (400, 403, 404), f"{start} was served")
    same(len(t.list_subscriptions_by_topic()["Subscriptions"]), 2)
    connection = connect(cluster)
    wait_until(lambda: get(cluster, f"/?Action=Unsubscribe&SubscriptionArn={t.arn}:{NO_ID}", connection=connection)[0] == 429, 30,
               "unsigned requests have no limit", every=0)
    same(get(cluster, asked["SigningCertURL"], connection=connection)[0], 200)
    cluster.no_reports()


if __name__ == "__main__":
    sys.exit(main(__doc__, globals(), [test_one_publish_reaches_each_matching_queue, test_an_http_subscriber_confirms_leaves_and_returns,
                                       test_a_fifo_topic_deduplicates_and_keeps_order, test_the_default_policy_allows_nobody_anything], prepare))
