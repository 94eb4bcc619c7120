"""Topics push to subscribers that are slow or fail for some messages, and lose nothing on the way to other services."""
import collections
import contextlib
import json
import threading
import time

import pytest
from harness import error_of, policy, unique, wait_until

pytestmark = pytest.mark.cluster(deliveries=1, controller_settings=["lease-term=3s"])
TRACE = "Root=1-6b3a10c2-0123456789abcdef01234567;Sampled=1"


def retries(count, seconds):
    return json.dumps({"healthyRetryPolicy": {"numRetries": count, "minDelayTarget": seconds, "maxDelayTarget": seconds}})


def publish(admin, topic, bodies):
    for at in range(0, len(bodies), 10):
        entries = [{"Id": str(i), "Message": body} for i, body in enumerate(bodies[at:at + 10])]
        admin.sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=entries)


def numbered(prefix, count):
    return [f"{prefix} {number}" for number in range(count)]


def wait_for_all(subscriber, bodies):
    def lacking():
        return set(bodies) - {request.body.decode() for request in subscriber.accepted()}
    wait_until(lambda: not lacking(), 60, lambda: f"{len(lacking())} of {len(bodies)} do not arrive")


def failing(status):
    return lambda request: status if request.body.startswith(b"bad") else 200


def new_queue(admin, **attributes):
    url = admin.sqs.create_queue(QueueName=unique("queue"), Attributes=attributes)["QueueUrl"]
    return url, admin.sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]


def wait_for_count(admin, url, count):
    def waiting():
        with contextlib.suppress(admin.sqs.exceptions.KmsDisabled):  # its key was disabled a moment ago
            return int(admin.sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]["ApproximateNumberOfMessages"])
    wait_until(lambda: waiting() == count, 90, lambda: f"the queue has {waiting()} of {count}")


def new_function(cluster, subscriber):
    name = unique("function")
    cluster.run("weirctl", "delivery", "target", "create", name, "--function", subscriber.url)
    return f"arn:aws:lambda:us-east-1:000000000000:function:{name}"


@pytest.fixture
def topic(admin):
    arn = admin.sns.create_topic(Name=unique("news"))["TopicArn"]
    yield arn
    admin.sns.delete_topic(TopicArn=arn)


@pytest.mark.parametrize("status", [pytest.param(500, marks=pytest.mark.main), 503, None])
def test_failing_messages_hold_up_no_other(admin, topic, subscriber, status):
    subscriber.subscribe(admin.sns, topic, RawMessageDelivery="true", DeliveryPolicy=retries(1, 3000))
    subscriber.respond = failing(status)
    publish(admin, topic, numbered("bad", 800) + numbered("good", 20) + numbered("bad too", 200))
    wait_for_all(subscriber, numbered("good", 20))


@pytest.mark.parametrize("status", [404, 500])
def test_health_counts_the_messages_that_are_retried(cluster, admin, topic, subscriber, status):
    def health():
        return " ".join(cluster.run("weirctl", "health", check=False).stdout.split())

    subscriber.subscribe(admin.sns, topic, RawMessageDelivery="true", DeliveryPolicy=retries(1, 3000))
    subscriber.respond = failing(status)
    publish(admin, topic, [f"{kind} {number}" for number in range(150) for kind in ("bad", "good", "fine")])
    wait_until(lambda: "being retried; up to 150 messages wait" in health(), 90, health)
    assert cluster.json("weirctl", "topic", "describe", topic)["subscriptions"][0]["behind_messages"] == 150


@pytest.mark.parametrize("status", [pytest.param(404, marks=pytest.mark.main), 301, 400, 403, 500])
def test_no_status_costs_a_message(cluster, admin, topic, subscriber, status):
    """At first the subscriber fails for all messages, and then only for some."""
    def attempts():
        return sum(request.body == b"bad 0" for request in subscriber.requests)

    subscriber.subscribe(admin.sns, topic, RawMessageDelivery="true", DeliveryPolicy=retries(0, 1))
    subscriber.respond = lambda request: status
    publish(admin, topic, ["bad 0", "good 0"])
    wait_until(lambda: attempts() >= 2, 60, "the message is not tried again")
    subscriber.respond = failing(status)
    for body in numbered("good", 3):
        before = attempts()
        publish(admin, topic, [body + " later"])
        wait_for_all(subscriber, ["good 0", body + " later"])
        wait_until(lambda before=before: attempts() > before, 60, "the message is given up")
    cluster.local("kill", "delivery-1")
    subscriber.respond = lambda request: 200
    cluster.local("start", "delivery-1")
    wait_for_all(subscriber, ["bad 0"])


def test_a_refusal_is_final_with_a_dead_letter_queue_or_on_request(admin, topic, subscribers):
    (url, arn), redriving, dropping = new_queue(admin), subscribers(), subscribers()
    redriving.subscribe(admin.sns, topic, RawMessageDelivery="true", RedrivePolicy=json.dumps({"deadLetterTargetArn": arn}))
    dropping.subscribe(admin.sns, topic, RawMessageDelivery="true", WeirKeepUndelivered="false")
    redriving.respond = dropping.respond = failing(404)
    publish(admin, topic, ["bad"])
    wait_for_count(admin, url, 1)
    publish(admin, topic, ["good"])
    for subscriber in redriving, dropping:
        wait_for_all(subscriber, ["good"])
        assert sum(request.body == b"bad" for request in subscriber.requests) == 1


def test_a_rejected_confirmation_is_no_lost_message(cluster, admin, topic, subscriber):
    def described():
        return cluster.run("weirctl", "topic", "describe", topic, "--json").stdout

    subscriber.respond = lambda request: 404
    admin.sns.subscribe(TopicArn=topic, Protocol="http", Endpoint=subscriber.url)
    wait_until(lambda: "status 404" in described(), 60, described)
    assert "dropped a message" not in described()


@pytest.mark.cluster(controllers=1, deliveries=1)
def test_a_user_with_many_topics_leaves_connections_to_others(own_cluster, own_admin, subscribers):
    own_cluster.configure("delivery-1", "topic-connections = 16")
    over, hanging = threading.Event(), []
    slow, quick = subscribers(lambda request: hanging.append(request) or (over.wait(300) and 200)), subscribers()

    def invoke(sns, function):
        arn = sns.create_topic(Name=unique("news"))["TopicArn"]
        sns.subscribe(TopicArn=arn, Protocol="lambda", Endpoint=function)
        sns.publish(TopicArn=arn, Message="x")

    noisy, function = own_admin.user(policy("*")), new_function(own_cluster, slow)
    try:
        for _ in range(20):
            invoke(noisy.sns, function)
        wait_until(lambda: len(hanging) >= 9, 60, "the slow function is not invoked")
        invoke(own_admin.sns, new_function(own_cluster, quick))
        wait_until(quick.accepted, 60, "the other user's message waits")
    finally:
        over.set()


def test_hanging_messages_hold_up_no_other(cluster, admin, topic, subscriber):
    over = threading.Event()
    subscriber.respond = lambda request: 200 if b"good 0" in request.body or over.wait(300) else 500
    admin.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=new_function(cluster, subscriber),
                        Attributes={"DeliveryPolicy": retries(3, 1)})
    publish(admin, topic, [*numbered("bad", 20), "good 0"])
    wait_until(subscriber.accepted, 60, "the last message waits")
    over.set()


def test_slow_functions_with_large_messages_hold_up_no_queue(cluster, admin, topic, subscriber):
    over, (url, arn) = threading.Event(), new_queue(admin)
    subscriber.respond = lambda request: 200 if over.wait(300) else 500
    function = new_function(cluster, subscriber)
    for version in range(80):
        admin.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=f"{function}:{version}")
    admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn)
    try:
        for count in range(1, 5):
            admin.sns.publish(TopicArn=topic, Message="x" * 250_000)
            wait_for_count(admin, url, count)
    finally:
        over.set()


def test_each_message_gets_its_own_retries(admin, topic, subscriber):
    url, arn = new_queue(admin)
    subscriber.subscribe(admin.sns, topic, RawMessageDelivery="true", DeliveryPolicy=retries(2, 1),
                         RedrivePolicy=json.dumps({"deadLetterTargetArn": arn}))
    subscriber.respond = failing(500)
    bodies = [f"{kind} {number}" for number in range(400) for kind in ("good", "bad")]
    publish(admin, topic, bodies)
    wait_for_count(admin, url, 400)
    assert collections.Counter(r.body.decode() for r in subscriber.requests[1:]) == {body: 3 if "bad" in body else 1 for body in bodies}


def test_the_next_worker_knows_which_messages_have_failed(cluster, admin, topic, subscriber):
    subscriber.subscribe(admin.sns, topic, RawMessageDelivery="true", DeliveryPolicy=retries(100, 5))
    subscriber.respond = failing(500)
    bodies = [f"{kind} {number}" for number in range(500) for kind in ("good", "bad")]
    publish(admin, topic, bodies)
    wait_for_all(subscriber, numbered("good", 500))
    for signal in ("term", "kill"):
        cluster.local(signal, "delivery-1")
        cluster.local("start", "delivery-1")
        publish(admin, topic, [signal])
        wait_for_all(subscriber, [signal])
    subscriber.respond = lambda request: 200
    wait_for_all(subscriber, bodies)
    assert sum(request.body.startswith(b"good") for request in subscriber.requests) < 700


def test_blocked_queues_hold_up_nothing_and_get_everything_later(cluster, admin, topic, subscriber):
    cluster.run("weirctl", "keyring", "create", "--alias", "blocked")
    (dead_url, dead_arn), (url, arn) = (new_queue(admin, KmsMasterKeyId="alias/blocked") for _ in range(2))
    subscriber.subscribe(admin.sns, topic, RawMessageDelivery="true", RedrivePolicy=json.dumps({"deadLetterTargetArn": dead_arn}))
    admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn)
    cluster.run("weirctl", "keyring", "disable", "alias/blocked")
    subscriber.respond = failing(400)
    publish(admin, topic, [*numbered("bad".ljust(5000), 300), "good"])
    wait_for_all(subscriber, ["good"])
    cluster.run("weirctl", "keyring", "enable", "alias/blocked")
    wait_for_count(admin, url, 301)
    wait_for_count(admin, dead_url, 300)


@pytest.mark.main
def test_concurrency_grows_up_to_its_setting(admin, topic, subscriber):
    running, peaks = set(), []

    def respond(request):
        running.add(request.body)
        peaks.append(len(running))
        time.sleep(0.1)
        running.remove(request.body)
        return 200

    arn = subscriber.subscribe(admin.sns, topic, RawMessageDelivery="true")
    subscriber.respond = respond
    for most, count in ((12, 100), (1, 5)):
        admin.sns.set_subscription_attributes(SubscriptionArn=arn, AttributeName="DeliveryPolicy",
                                              AttributeValue=json.dumps({"throttlePolicy": {"maxConcurrency": most}}))
        peaks.clear()
        publish(admin, topic, numbered(most, count))
        wait_for_all(subscriber, numbered(most, count))
        assert most // 2 < max(peaks) <= most


def test_a_function_is_retried_until_it_succeeds(cluster, admin, topic, subscriber):
    responses = [(200, b"Task timed out after 3.00 seconds"), 404, (200, {"errorMessage": "x"}), (200, b"null")]
    subscriber.respond = lambda request: responses.pop(0)
    arn = new_function(cluster, subscriber)
    denied = admin.user(policy("*"), policy("lambda:InvokeFunction", arn, "Deny"))
    assert error_of(denied.sns.subscribe, TopicArn=topic, Protocol="lambda", Endpoint=arn + ":live") == "AuthorizationError"
    assert error_of(admin.sns.subscribe, TopicArn=topic, Protocol="lambda", Endpoint=arn + ":a:b") == "InvalidParameter"
    admin.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=arn + ":$LATEST", Attributes={"DeliveryPolicy": retries(20, 1)})
    publish(admin, topic, ["one"])
    wait_until(lambda: not responses, 60, "a failure counted as a success")
    assert subscriber.requests[0].headers["Lambda-Runtime-Invoked-Function-Arn"] == arn + ":$LATEST"


def test_the_trace_header_reaches_every_subscriber(cluster, admin, topic, subscribers):
    hook, function, poller, (_, queue) = subscribers(), subscribers(), subscribers(), new_queue(admin)
    fifo = admin.sns.create_topic(Name=unique("news") + ".fifo", Attributes={"FifoTopic": "true"})["TopicArn"]
    hook.subscribe(admin.sns, topic)
    admin.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=new_function(cluster, function))
    admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue)
    admin.sns.subscribe(TopicArn=fifo, Protocol="sqs", Endpoint=queue, Attributes={"RawMessageDelivery": "true"})
    cluster.run("weirctl", "delivery", "create", unique("poll"), "--queue", queue.split(":")[-1], "--batch", "1",
                "--invoke", new_function(cluster, poller).split(":")[-1])
    sns = admin.user(policy("sns:Publish")).sns
    sns.meta.events.register("before-sign.sns", lambda request, **_: request.headers.add_header("X-Amzn-Trace-Id", TRACE))
    sns.publish(TopicArn=topic, Message="x")
    sns.publish(TopicArn=fifo, Message="x", MessageGroupId="g", MessageDeduplicationId="1")
    wait_until(lambda: function.requests and len(poller.requests) == 2, 60, "the functions are not invoked")
    assert hook.next("Notification")["headers"]["X-Amzn-Trace-Id"] == function.requests[0].headers["X-Amzn-Trace-Id"] == TRACE
    assert {request.json()["Records"][0]["attributes"]["AWSTraceHeader"] for request in poller.requests} == {TRACE}


def test_firehose_gets_a_line_for_each_notification(cluster, admin, topic, tmp_path):
    role = "arn:aws:iam::000000000000:role/lake"
    cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", str(tmp_path))
    stream = admin.firehose.create_delivery_stream(DeliveryStreamName="lake", ExtendedS3DestinationConfiguration={
        "RoleARN": role, "BucketARN": "arn:aws:s3:::raw", "BufferingHints": {"SizeInMBs": 1, "IntervalInSeconds": 1}})
    admin.sns.subscribe(TopicArn=topic, Protocol="firehose", Endpoint=stream["DeliveryStreamARN"], Attributes={"SubscriptionRoleArn": role})
    publish(admin, topic, numbered("ticket", 10))

    def messages():
        return sorted(json.loads(line)["Message"] for path in tmp_path.rglob("lake-*") for line in path.read_text().splitlines())
    wait_until(lambda: messages() == numbered("ticket", 10), 60, lambda: f"the objects have {messages()}")
