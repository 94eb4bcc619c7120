"""`weir topic`, and the metrics of queues and topics in CloudWatch."""
import datetime
import json
import re
import urllib.request

import pytest
from harness import error_of, policy, unique, wait_for, wait_until

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, cleartext=True)

VISIBLE = "ApproximateNumberOfMessagesVisible"


def subject(kind, name):
    return {"Namespace": "AWS/SQS" if kind == "Queue" else "AWS/SNS", "Dimensions": [{"Name": f"{kind}Name", "Value": name}]}


def span():
    now = datetime.datetime.now(datetime.timezone.utc)
    return {"StartTime": now - datetime.timedelta(minutes=30), "EndTime": now + datetime.timedelta(minutes=1)}


def reaches(cloudwatch, of, **wanted):
    """Counters by their total, gauges by the Sum of their last minute."""
    def figures():
        queries = [{"Id": f"m{name}", "MetricStat": {"Metric": {**of, "MetricName": name}, "Period": 60, "Stat": "Sum"}} for name in wanted]
        results = cloudwatch.get_metric_data(MetricDataQueries=queries, **span())["MetricDataResults"]
        return {name: one["Values"][0] if name.startswith("Approx") else sum(one["Values"]) for name, one in zip(wanted, results) if one["Values"]}
    wait_until(lambda: figures() == wanted, 80, lambda: f"{figures()} instead of {wanted}", every=0.5)


def failure(cluster, *words, stdin=""):
    result = cluster.run("weir", "topic", *words, stdin=stdin, check=False)
    assert result.returncode != 0
    return result.stderr


@pytest.mark.main
def test_a_topic_from_its_creation_to_its_deletion_and_its_metrics(cluster, admin):
    topic, queue, missing, dead = (unique(name) for name in ("news", "jobs", "missing", "dead"))
    cloudwatch = admin.client("cloudwatch", broker=1)
    for name in queue, missing, dead:
        cluster.run("weir", "queue", "create", name)
    arn = cluster.json("weir", "topic", "create", topic, "--archive-days", "7")["arn"]
    cluster.run("weir", "topic", "subscribe", topic, queue, "--raw", "--filter", '{"to": ["eu"]}')
    admin.run("weirctl", "topic", "subscribe", arn, missing, "--dead-letter", dead)
    cluster.run("weir", "queue", "delete", missing)
    cluster.run("weir", "topic", "publish", topic, stdin="other\n")
    printed = admin.run("weir", "topic", "publish", topic, "--attribute", "to=eu", "--json", stdin='é "1"\n\n' + "same\n" * 21).stdout
    assert [json.loads(line)["line"] for line in printed.splitlines()] == [1, *range(3, 24)]
    assert cluster.run("weir", "queue", "receive", queue, "--count", "1", "--wait", "60s").stdout == 'é "1"\n'
    reaches(cloudwatch, subject("Topic", topic), NumberOfMessagesPublished=23, NumberOfNotificationsDelivered=22, NumberOfNotificationsFilteredOut=1,
            NumberOfNotificationsFailed=23, NumberOfNotificationsRedrivenToDlq=23)
    reaches(cloudwatch, subject("Queue", queue), **{VISIBLE: 21}, NumberOfMessagesSent=22, NumberOfMessagesReceived=1, NumberOfMessagesDeleted=1,
            SentMessageSize=6 + 4 * 21)
    cluster.run("weir", "topic", "unsubscribe", topic, queue)
    assert cluster.json("weir", "topic", "describe", topic)["confirmed"] == 1
    assert error_of(admin.sns.delete_topic, TopicArn=arn) == "InvalidState"
    assert "--with-archive" in failure(cluster, "delete", topic)
    assert len(cloudwatch.list_metrics(**subject("Topic", topic))["Metrics"]) == 6
    cluster.run("weir", "topic", "delete", topic, "--with-archive")
    assert "does not exist" in failure(cluster, "delete", topic)


def test_a_deleted_fifo_topic_leaves_no_metric_series_and_no_long_poll(cluster, admin):
    def hidden_queues():
        pages = "".join(cluster.run("weirctl", "metrics", f"broker-{b + 1}").stdout for b in range(cluster.brokers))
        return set(re.findall(r'queue="(topic@[^"]+)"', pages))
    others = hidden_queues()
    topic = admin.sns.create_topic(Name=unique("news") + ".fifo", Attributes={"FifoTopic": "true"})["TopicArn"]
    admin.sns.publish(TopicArn=topic, Message="paid", MessageGroupId="ann", MessageDeduplicationId="1")
    own, = hidden_queues() - others
    admin.sns.delete_topic(TopicArn=topic)
    wait_until(lambda: own not in hidden_queues(), 60, lambda: f"{own} still has series", every=1)


def test_a_fifo_dead_letter_queue_keeps_all_messages_with_one_deduplication_id(admin):
    url = admin.sqs.create_queue(QueueName=unique("dead") + ".fifo", Attributes={"FifoQueue": "true"})["QueueUrl"]
    dead = admin.sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    attributes = {"RawMessageDelivery": "true", "RedrivePolicy": json.dumps({"deadLetterTargetArn": dead})}
    for event in "paid", "shipped":
        topic = admin.sns.create_topic(Name=unique(event) + ".fifo", Attributes={"FifoTopic": "true"})["TopicArn"]
        for missing in "-a.fifo", "-b.fifo":
            admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=dead.replace(".fifo", missing), Attributes=attributes)
        admin.sns.publish(TopicArn=topic, Message=event, MessageGroupId="ann", MessageDeduplicationId="order-7")
    bodies = []

    def has_all():
        for message in admin.sqs.receive_message(QueueUrl=url, WaitTimeSeconds=1).get("Messages", []):
            bodies.append(message["Body"])
            admin.sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
        return len(bodies) >= 4
    wait_until(has_all, 60, lambda: f"only {bodies} arrived")
    assert sorted(bodies) == ["paid", "paid", "shipped", "shipped"]


def test_errors_name_their_cause(cluster):
    topic = unique("small")
    cluster.run("weir", "topic", "create", topic, "--attribute", "MaximumMessageSize=1024")
    printed = failure(cluster, "publish", topic, stdin=f"{'a' * 900}\n{'b' * 900}\n{'c' * 2000}\nd\n")
    assert "line 3" in printed and "1024" in printed and "2 published" in printed
    assert "does not exist" in failure(cluster, "publish", "none", stdin="a\n")
    assert "queue none does not exist" in failure(cluster, "subscribe", topic, "none")
    assert "there is no stream" in failure(cluster, "subscribe", topic, "stream:none")
    assert "Topic Name" in failure(cluster, "create", "a b")
    assert "--group" in failure(cluster, "publish", "a.fifo")


def test_a_service_can_confirm_a_subscription_of_the_command(cluster, subscriber):
    topic = unique("hook")
    cluster.run("weir", "topic", "create", topic)
    cluster.run("weir", "topic", "subscribe", topic, subscriber.url)
    urllib.request.urlopen(subscriber.next("SubscriptionConfirmation")["SubscribeURL"]).close()
    cluster.run("weir", "topic", "publish", topic, "--subject", "hello", stdin="m\n")
    assert subscriber.next("Notification")["Subject"] == "hello"


def test_a_queue_in_several_parts_has_one_sample_a_minute(cluster, admin):
    queue = unique("wide")
    of = subject("Queue", queue)
    cluster.run("weir", "queue", "create", queue)
    assert not admin.sqs.receive_message(QueueUrl=queue).get("Messages")
    cloudwatch = admin.user(policy("cloudwatch:Get*")).client("cloudwatch")
    reaches(cloudwatch, of, **{VISIBLE: 0}, NumberOfMessagesSent=0, NumberOfEmptyReceives=1)
    cluster.run("weir", "queue", "send", queue, stdin="m\n" * 10)
    cluster.run("weirctl", "queue", "parts", queue, "2")
    for delay in 0, 0, 0, 900:
        admin.sqs.send_message(QueueUrl=queue, MessageBody="m", DelaySeconds=delay)
    admin.sqs.receive_message(QueueUrl=queue, VisibilityTimeout=900, WaitTimeSeconds=20)
    reaches(cloudwatch, of, **{VISIBLE: 12}, ApproximateNumberOfMessagesNotVisible=1, ApproximateNumberOfMessagesDelayed=1)
    ages = {**of, "MetricName": "ApproximateAgeOfOldestMessage", "Period": 60, "Statistics": ["SampleCount", "Maximum"], "Unit": "Seconds"}
    wait_for("an age", 30, lambda: cloudwatch.get_metric_statistics(**ages, **span())["Datapoints"][-1]["Maximum"] > 0)
    assert {point["SampleCount"] for point in cloudwatch.get_metric_statistics(**ages, **span())["Datapoints"]} == {1}
    search = {"Id": "all", "Expression": f"SEARCH('{{AWS/SQS,QueueName}} MetricName=\"{VISIBLE}\" QueueName=\"{queue}\"', 'Maximum', 60)"}
    assert cloudwatch.get_metric_data(MetricDataQueries=[search], **span())["MetricDataResults"][0]["Values"][0] == 12
    assert "AccessDenied" in error_of(cloudwatch.list_metrics, **of)


def test_the_backlog_of_an_idle_queue_follows_its_retention(admin):
    queue = unique("idle")
    of = subject("Queue", queue)
    admin.sqs.create_queue(QueueName=queue, Attributes={"MessageRetentionPeriod": "100"})
    admin.sqs.send_message(QueueUrl=queue, MessageBody="m")
    cloudwatch = admin.user(policy("cloudwatch:Get*")).client("cloudwatch")

    def sums(metric):
        return [point["Sum"] for point in cloudwatch.get_metric_statistics(**of, **span(), MetricName=metric, Period=60, Statistics=["Sum"])["Datapoints"]]

    wait_for("a growing age", 120, lambda: max(sums("ApproximateAgeOfOldestMessage"), default=0) > 80)
    wait_for("the expiry", 60, lambda: sums(VISIBLE)[-1] == 0)
    assert set(sums(VISIBLE)) == {0, 1}


def test_publishing_goes_on_without_a_broker(cluster):
    name = unique("ordered") + ".fifo"
    for kind in "topic", "queue":
        cluster.run("weir", kind, "create", name)
    cluster.run("weir", "topic", "subscribe", name, name, "--raw")
    lines = "".join(f"{i // 2}\n" for i in range(100))
    cluster.local("kill", "broker-2")
    cluster.run("weir", "topic", "publish", name, "--group", "g", stdin=lines)
    cluster.local("start", "broker-2")
    assert cluster.run("weir", "queue", "receive", name, "--count", "100", "--wait", "60s").stdout == lines


def test_unsubscribe_takes_the_endpoint_as_subscribe_did(admin):
    name = unique("short")
    topic = admin.sns.create_topic(Name=name)["TopicArn"]
    admin.cluster.create(name, 1)
    for verb, count in (("subscribe", 2), ("unsubscribe", 0)):
        for kind in ("stream", "function"):
            admin.run("weir", "topic", verb, name, f"{kind}:{name}")
        assert len(admin.sns.list_subscriptions_by_topic(TopicArn=topic)["Subscriptions"]) == count
