#!/usr/bin/env python3
"""weirctl topic, and topics in weirctl health and weirctl iam.

usage: topic_commands.py --bin DIR [--only NAME]"""
import http.server
import json
import os
import sys
import threading
import uuid

from cluster import Cluster, alone, arguments_of, expect, run_all, wait_for, with_modules
from harness.retries import sdk_client
from queue_commands import Queue, same


def client(c, **key):
    return sdk_client("sns", endpoint_url=c.env["AWS_ENDPOINT_URL"], **key)


class Topic:
    def __init__(self, cluster, name):
        self.cluster, self.name, self.sns = cluster, name, client(cluster)
        self.arn = self.sns.create_topic(Name=name)["TopicArn"]

    def subscribe(self, protocol, endpoint, **attributes):
        return self.sns.subscribe(TopicArn=self.arn, Protocol=protocol, Endpoint=endpoint, ReturnSubscriptionArn=True,
                                  Attributes={"RawMessageDelivery": "true", **attributes})["SubscriptionArn"]

    def subscribe_queue(self):
        return Queue(self.cluster, self.name), self.subscribe("sqs", self.arn.replace(":sns:", ":sqs:"))

    def publish(self, message):
        self.sns.publish(TopicArn=self.arn, Message=message)

    def __call__(self, verb, *options):
        return self.cluster.json("weirctl", "topic", verb, self.name, *options)


def take(queue, count):
    return queue("receive", "-n", str(count), "--wait", "1m")


def messages_are_replayed(c):
    topic = Topic(c, "replayed")
    topic.publish("before")
    queue, arn = topic.subscribe_queue()
    topic.publish("after")
    same(take(queue, 1), ["after"])
    shown, = topic("describe")["subscriptions"]
    same((shown["id"], shown["protocol"]), (arn.split(":")[-1], "sqs"))
    topic("replay", queue.name, "--from", "trim-horizon")
    same(take(queue, 2), ["before", "after"])
    wait_for("the end of the replay", 60, lambda: "replay completed" in c.run("weirctl", "topic", "describe", topic.arn).stdout)
    same(json.loads(topic.sns.get_subscription_attributes(SubscriptionArn=arn)["Attributes"]["ReplayPolicy"])["PointType"], "Timestamp")
    for name in (arn, shown["id"], shown["endpoint"]):
        topic("replay", name, "--cancel")
    for code, *words in ((3, "describe", "missing"), (2, "replay", "replayed", arn), (3, "replay", "replayed", "x" * 36, "--from", "1h"),
                         (3, "replay", "replayed", str(uuid.uuid4()), "--from", "1h"), (2, "replay", "replayed", arn, "--from", "latest")):
        same((words, c.run("weirctl", "topic", *words, check=False).returncode), (words, code))


def lists_have_all_pages(c):
    topic = Topic(c, "wide")
    ids = {topic.subscribe("sqs", f"arn:aws:sqs:us-east-1:000000000000:q{i}").split(":")[-1] for i in range(1010)}
    same({shown["id"] for shown in topic("describe")["subscriptions"]}, ids)
    same(len(topic("describe", "-n", "3")["subscriptions"]), 3)
    same([(t["name"], t["confirmed"]) for t in c.json("weirctl", "topic", "list", "--prefix", "wi")["topics"]], [("wide", 1010)])


def isolation_and_key_rotation(c):
    topic = Topic(c, "busy")
    queue, _ = topic.subscribe_queue()
    topic("isolate", "--slices", "2")
    own, = [stream for stream in c.json("weirctl", "topic", "streams")["streams"] if stream["dedicated"]]
    same(own["slices"], 2)
    topic.publish("moved")
    same(take(queue, 1), ["moved"])
    same(len({c.json("weirctl", "topic", "rotate-key")["certificate_id"] for _ in range(2)}), 2)
    c.wait_in_sync(own["stream"])


def a_failing_local_subscriber_is_shown(c):
    topic, bodies, status = Topic(c, "hooks"), [], [200]

    class Request(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.send_response(status[0])
            bodies.append(self.rfile.read(int(self.headers["Content-Length"])))
            self.end_headers()

        def log_message(self, *_):
            pass
    server = http.server.HTTPServer(("127.0.0.1", 0), Request)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    retries = {"healthyRetryPolicy": {"minDelayTarget": 1, "maxDelayTarget": 1, "numRetries": 1}}
    topic.subscribe("http", f"http://127.0.0.1:{server.server_port}/", DeliveryPolicy=json.dumps(retries))
    token = json.loads(wait_for("the confirmation", 60, lambda: bodies)[0])["Token"]
    same(topic("describe")["subscriptions"][0]["state"], "pending")
    topic.sns.confirm_subscription(TopicArn=topic.arn, Token=token)
    status[0] = 503
    topic.publish("late")
    wait_for("its error", 60, lambda: any("503" in shown["last_error"] for shown in topic("describe", "--behind")["subscriptions"]))
    status[0] = 200
    wait_for("it catches up", 60, lambda: not topic("describe", "--behind")["subscriptions"])


def permissions_are_granted_by_verbs(c):
    mine, theirs = Topic(c, "mine"), Topic(c, "theirs")
    key = c.json("weirctl", "key", "create", "--name", "app", "--no-policy")
    sns = client(c, aws_access_key_id=key["access_key_id"], aws_secret_access_key=key["secret_access_key"])

    def allowed(call, topic, arguments):
        try:
            return bool(call(TopicArn=topic.arn, **arguments))
        except sns.exceptions.AuthorizationErrorException:
            return False
    for verb, call, arguments in (("publish", sns.publish, {"Message": "x"}),
                                  ("subscribe", sns.subscribe, {"Protocol": "sqs", "Endpoint": mine.arn.replace(":sns:", ":sqs:")}),
                                  ("manage-topic", sns.set_topic_attributes, {"AttributeName": "DisplayName", "AttributeValue": "x"})):
        expect(not allowed(call, mine, arguments), f"{verb} is allowed too early")
        c.run("weirctl", "iam", "allow", "app", verb, "mine")
        same((verb, allowed(call, mine, arguments), allowed(call, theirs, arguments)), (verb, True, False))
        same(c.run("weirctl", "iam", "explain", "app", verb, "mine").stdout.split()[0], "allowed")


def health_misses_the_worker(c):
    def findings():
        return [f["what"] for f in json.loads(c.run("weirctl", "health", "--json", check=False).stdout)["findings"] if "topics" in f["what"]]
    topic = Topic(c, "waiting")
    queue, _ = topic.subscribe_queue()
    c.local("term", "delivery-1")
    topic.publish("kept")
    found = wait_for("a finding", 60, findings)
    c.local("start", "delivery-1")
    expect(all("no worker" in what for what in found), found)
    same(take(queue, 1), ["kept"])
    wait_for("no finding", 60, lambda: not findings())


TESTS = [messages_are_replayed, lists_have_all_pages, isolation_and_key_rotation, a_failing_local_subscriber_is_shown,
         permissions_are_granted_by_verbs, health_misses_the_worker]


def main():
    options = arguments_of(__doc__, "--only")
    with_modules(["boto3"], ["boto3"])
    alone()
    with Cluster(options.bin, controllers=1) as cluster:
        os.environ.update({name: value for name, value in cluster.env.items() if name.startswith("AWS_")})
        return run_all([(test.__name__, lambda test=test: test(cluster)) for test in TESTS], options.only)


if __name__ == "__main__":
    sys.exit(main())
