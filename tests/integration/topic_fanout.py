#!/usr/bin/env python3
"""Subscribers that hang, are away or reject messages hold up no other and lose nothing; replays; streams and functions as subscribers.

usage: topic_fanout.py --bin DIR [--main] [--only CASE]"""
import datetime
import json
import os
import re
import subprocess
import sys
import time
from unittest import mock

from cluster import FAKETIME, Cluster, alone, arguments_of, expect, not_installed, run_all, wait_for
from harness.queue_load import metric
from topic_subscribers import HANG, RAW, WORKER, Topics, retries


def expect_once(got, bodies):
    expect(sorted(got) == sorted(bodies), f"{len(got)} messages, {len(set(got))} different ones, in place of {len(bodies)}")


def reshard(t, name, shards):
    stream = re.findall(r"_weir_topics@\d+", t.cluster.run("weirctl", "topic", "describe", name, "--json").stdout)[-1]
    t.cluster.run("weirctl", "stream", "reshard", stream, str(shards))


def away_and_hanging(t):
    topic, hanging = t.create("news"), [f"hangs-{number}" for number in range(5)]
    t.subscribe_http(topic, ["answers", "away", *hanging], RAW | retries(1))
    t.subscribe(topic, "sqs", t.queue("news"), RAW)
    t.http.status |= dict.fromkeys(hanging, HANG) | {"away": 503}
    bodies = t.publish(topic, "first", 600, 1024)
    t.http.wait("answers", bodies)
    expect_once(t.drain("news", len(bodies)), bodies)
    t.wait_for_metric("cursors", 1 + len(hanging))
    wait_for("the lag is shown", 30, lambda: t.metric("subscriber_behind_seconds") >= 4)
    expect("503" in t.cluster.run("weirctl", "topic", "describe", "news").stdout, "weirctl does not show the trouble")
    expect(t.http.requests["away"] < len(bodies) + 500, f"{t.http.requests['away']} requests while it was away")
    later = t.publish(topic, "later", 50)
    t.cluster.local("kill", WORKER)
    t.http.status.clear()
    t.cluster.local("start", WORKER)
    for name in ("answers", "away", *hanging):
        t.http.wait(name, bodies + later)
    expect_once(t.drain("news", len(later)), later)


def bad_messages(t):
    topic, dropped = t.create("mixed"), t.metric("dropped_total")
    redrive = {"RedrivePolicy": json.dumps({"deadLetterTargetArn": t.queue("dead")})}
    for name, attributes in (("keeps", {}), ("redrives", redrive), ("drops", {"WeirKeepUndelivered": "false"})):
        t.subscribe_http(topic, [name], RAW | retries(1) | attributes)
        t.http.status[name] = lambda body: 500 if body.startswith("bad") else 200
    bad = t.publish(topic, "bad", 1)
    expect_once(t.drain("dead", 1), bad)
    wait_for("it is tried beyond its retries", 30, lambda: t.http.requests["keeps"] >= 4)
    t.wait_for_metric("dropped_total", dropped + 1)
    expect(t.http.requests["drops"] == t.http.requests["redrives"] == 2, f"requests: {t.http.requests}")
    good = t.publish(topic, "good", 3)
    t.http.wait("keeps", good)
    requests = t.http.requests["keeps"]
    wait_for("it is tried after others were accepted", 30, lambda: t.http.requests["keeps"] >= requests + 2)
    t.http.status["keeps"] = lambda body: 200
    t.http.wait("keeps", good + bad)
    expect(t.metric("dropped_total") == dropped + 1, "a kept message is given up")
    expect("gave up message" in t.cluster.log(WORKER), "the log does not name the message")


def away_over_resharding_and_changes(t):
    topic = t.create("moving")
    away, leaves, _ = t.subscribe_http(topic, ["moves", "leaves", "stays"], RAW | retries(0))
    t.http.status |= {"moves": 503, "leaves": 503}
    bodies = []
    for shards in (8, 4):
        bodies += t.publish(topic, f"before-{shards}", 150)
        reshard(t, "moving", shards)
    bodies += t.publish(topic, "after", 150)
    t.sns("SetSubscriptionAttributes", SubscriptionArn=away, AttributeName="FilterPolicy", AttributeValue='{"no": ["match"]}')
    t.http.wait("stays", bodies + t.publish(topic, "filtered", 10))
    t.sns("Unsubscribe", SubscriptionArn=leaves)
    t.restart("term")
    del t.http.status["moves"]
    t.http.wait("moves", bodies)


def large_messages_stay_in_the_log(t):
    topics = {name: t.create(name) for name in (f"large-{number}" for number in range(8))}
    for name, topic in topics.items():
        t.subscribe_http(topic, [name], RAW | retries(0))
        t.http.status[name] = 503
    bodies = {name: t.publish(topic, name, 20, 250_000) for name, topic in topics.items()}
    t.wait_for_metric("cursors", len(topics))
    expect(t.metric("buffered_bytes") < 16 << 20, f"{t.metric('buffered_bytes')} bytes are buffered")
    t.http.status.clear()
    for name in topics:
        t.http.wait(name, bodies[name])


def fifo_queue_is_blocked(t):
    """Its key is disabled while the topic's shard is split, and while the topic moves to another stream and back."""
    topic, key = t.create("orders.fifo"), "alias/orders"
    t.cluster.run("weirctl", "keyring", "create", "--alias", "orders")
    t.subscribe(topic, "sqs", t.queue("blocked.fifo", KmsMasterKeyId=key), RAW)
    t.subscribe(topic, "sqs", t.queue("free.fifo"), RAW)
    t.cluster.run("weirctl", "keyring", "disable", key)
    wait_for("its ledger stops", 30, lambda: 0 in metric(t.cluster, "weir_ledger_serving"))
    bodies = t.publish(topic, "parent", 300)
    reshard(t, "orders.fifo", 8)
    bodies += t.publish(topic, "child", 30)
    for step, policy in enumerate(('{"MessageRetentionPeriod": "30"}', "{}")):
        wait_for("the other queue has all", 90, lambda bodies=bodies: t.client.counts("free.fifo")[0] == len(bodies))
        t.sns("SetTopicAttributes", TopicArn=topic, AttributeName="ArchivePolicy", AttributeValue=policy)
        bodies += t.publish(topic, f"moved-{step}", 30)
    expect(t.drain("free.fifo", len(bodies)) == bodies, "free.fifo is out of order")
    t.wait_for_metric("cursors", 3)
    t.restart("kill")
    t.cluster.run("weirctl", "keyring", "enable", key)
    wait_for("its ledger serves again", 30, lambda: 0 not in metric(t.cluster, "weir_ledger_serving"))
    expect(t.drain("blocked.fifo", len(bodies)) == bodies, "blocked.fifo is out of order")
    t.subscribe(topic, "sqs", t.queue("again.fifo"), RAW)
    t.cluster.run("weirctl", "topic", "replay", "orders.fifo", "again.fifo", "--from", "trim-horizon")
    expect(t.drain("again.fifo", len(bodies)) == bodies, "the replay is out of order")


def replay(t):
    def now():
        time.sleep(0.05)
        moment = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        time.sleep(0.05)
        return moment

    def start(subscription, **points):
        t.sns("SetSubscriptionAttributes", SubscriptionArn=subscription, AttributeName="ReplayPolicy",
              AttributeValue=json.dumps({"PointType": "Timestamp", **points}))

    topic, fifo = t.create("past"), t.create("past.fifo")
    t.publish(topic, "early", 5)
    begin, wanted, ordered, end = now(), t.publish(topic, "wanted", 250), t.publish(fifo, "old", 300), now()
    late = t.publish(topic, "late", 5)
    start(t.subscribe_http(topic, ["replays"], RAW)[0], StartingPoint=begin)
    start(t.subscribe(topic, "sqs", t.queue("past"), {}), StartingPoint=begin, EndingPoint=end)
    t.http.wait("replays", wanted + late)
    envelopes = [json.loads(body) for body in t.drain("past", len(wanted))]
    expect_once([e["Message"] for e in envelopes if "Replayed" in e["MessageAttributes"] and begin < e["Timestamp"] < end], wanted)
    start(t.subscribe(fifo, "sqs", t.queue("past.fifo"), RAW), StartingPoint=begin)
    ordered += t.publish(fifo, "new", 10)
    expect(t.drain("past.fifo", len(ordered)) == ordered, "new messages have overtaken the replay")


def streams_and_functions(t):
    topic = t.create("wide")
    arn = topic.removesuffix("wide").replace(":sns:", ":{}:").format
    t.cluster.create("copies", 2)
    t.cluster.run("weirctl", "delivery", "target", "create", "resize", "--function", t.http.url("function"))
    t.subscribe(topic, "kinesis", arn("kinesis") + "stream/copies", RAW)
    t.subscribe(topic, "lambda", arn("lambda") + "function:resize", {})

    def records():
        return t.cluster.run("weir", "get", "copies").stdout.split()

    bodies = []
    for step in range(3):  # each kill comes before the checkpoint, or soon after it
        bodies += t.publish(topic, f"step-{step}", 40)
        wait_for("the stream has all", 60, lambda bodies=bodies: len(records()) >= len(bodies))
        t.restart("kill")
    bodies += t.publish(topic, "last", 1)
    wait_for("the function has all", 60,
             lambda: {json.loads(event)["Records"][0]["Sns"]["Message"] for event in t.http.accepted["function"]} == set(bodies))
    wait_for("the stream has the last", 60, lambda: bodies[-1] in records())
    expect_once(records(), bodies)


def slices(t):
    topic, names = t.create("large"), [f"sliced-{number}" for number in range(60)]
    t.subscribe_http(topic, names, RAW)
    bodies = t.publish(topic, "shared", 5)
    t.cluster.run("weirctl", "topic", "isolate", "large", "--slices", "4")
    t.subscribe_http(topic, ["newcomer"], RAW)
    later = t.publish(topic, "own", 30)
    t.http.wait("newcomer", later)
    for name in names:
        t.http.wait(name, bodies + later)


def retention_ends(t):
    """All clocks are set a day ahead, so that the messages have some seconds left."""
    topic = t.create("brief")
    t.subscribe_http(topic, ["expires"], RAW | retries(0))
    t.subscribe_http(topic, ["rescued"], RAW | retries(100) | {"RedrivePolicy": json.dumps({"deadLetterTargetArn": t.queue("expired")})})
    t.http.status |= {"expires": 503, "rescued": 503}
    bodies = t.publish(topic, "old", 250)
    t.wait_for_metric("cursors", 2)
    t.cluster.local("term", WORKER)
    ahead = datetime.timedelta(days=1, seconds=-12)
    clock = {"LD_PRELOAD": FAKETIME, "FAKETIME": f"+{ahead.seconds}", "FAKETIME_DONT_FAKE_MONOTONIC": "1",
             "FAKETIME_FORCE_MONOTONIC_FIX": "0"}
    expect(os.path.exists(clock["LD_PRELOAD"]), not_installed("faketime", "--tests"))
    with mock.patch.dict(os.environ, clock):
        for verb in ("kill", "start"):
            for name in t.cluster.names():
                t.cluster.local(verb, name)
    signing_time = mock.patch("botocore.auth.get_current_datetime", lambda: datetime.datetime.now(datetime.UTC) + ahead)
    with subprocess.Popen(["weir-delivery", "--config", f"{t.cluster.dir}/{WORKER}/config"], env=t.cluster.env | clock,
                          stderr=subprocess.PIPE, text=True) as worker, signing_time:
        try:
            t.wait_for_metric("expired_total", len(bodies))
            expect_once(t.drain("expired", len(bodies)), bodies)
            t.wait_for_metric("cursors", 0)
        finally:
            worker.terminate()
        expect("ALARM: gave up message" in worker.stderr.read(), "there is no alarm")
    t.cluster.local("start", WORKER)


def main():
    options = arguments_of(__doc__, "--only", main=[away_and_hanging])
    alone()
    with Cluster(options.bin, cleartext=True, deliveries=1, analysts=0, controller_settings=["lease-term=3s"]) as cluster:
        t = Topics(cluster, memory="16MiB")

        def run(case):
            case(t)
            t.wait_for_metric("buffered_bytes", 0)
            t.wait_for_metric("cursors", 0)
            t.restart("term")
            report = re.search(r".*(ALARM|cannot read the topics|CHECK|Sanitizer|runtime error).*", cluster.log(WORKER))
            expect(not report, report and report[0])

        cases = (away_and_hanging, bad_messages, away_over_resharding_and_changes, large_messages_stay_in_the_log, fifo_queue_is_blocked,
                 replay, streams_and_functions, slices, retention_ends)
        return run_all([(case.__name__, lambda case=case: run(case)) for case in cases], options.only)


if __name__ == "__main__":
    sys.exit(main())
