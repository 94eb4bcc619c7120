"""Health names the flows that stand still or lose data, and no others. Each test has many flows, so that they share the waiting."""
import glob
import json
import os
import re
import subprocess
import threading
import time

import pytest
from console_client import Browser
from health import make_kcl_application

from harness import ACCOUNT, policy, wait_for, wait_until
from harness.base import FAKETIME


def states_in(report):
    """By "KIND/NAME", without the ids of hidden streams."""
    return {f"{f['kind']}/{f['name']}".split("/_weir")[0]: "dropping" if f["dropping"] else f["state"] for f in report["flows"]}


class Rig:
    def __init__(self, cluster, admin):
        self.cluster, self.admin = cluster, admin
        self.lake = self.folder("lake")

    def ctl(self, words, **options):
        return self.cluster.run("weirctl", *words.split(), **options).stdout

    def folder(self, target):
        path = os.path.join(self.cluster.dir, target)
        os.mkdir(path)
        self.ctl(f"delivery target create {target} --folder {path}")
        return path

    def put(self, stream, count=1):
        self.cluster.run("weir", "put", stream, stdin='{"n": 1}\n' * count)

    def consume(self, app, stream, count=1):
        return self.cluster.run("weir", "consume", app, stream, "--count", str(count), "--quiet").stdout

    def safe_time(self):
        """Of the stream orders."""
        [stream] = [one for one in self.cluster.json("weirctl", "archive", "status")["streams"] if one["name"] == "orders"]
        return time.time() - stream["lag_ms"] / 1000

    def sql(self, name, stream):
        """Copies a stream that has records into the stream `name`."""
        self.cluster.create(name, 1)
        self.ctl(f"sql create {name} - --from trim-horizon",
                 stdin=f"CREATE TABLE {stream} (n INT); CREATE STREAM c WITH ('stream' = '{name}') AS SELECT n FROM {stream};")
        wait_for("a row", 60, lambda: self.cluster.run("weir", "get", name).stdout)

    def queue(self, name, messages=1, **attributes):
        url = self.admin.sqs.create_queue(QueueName=name, Attributes=attributes)["QueueUrl"]
        for _ in range(messages):
            self.admin.sqs.send_message(QueueUrl=url, MessageBody="hello")
        return url

    def queue_arn(self, name):
        return f"arn:aws:sqs:{self.cluster.env['AWS_REGION']}:{ACCOUNT}:{name}"

    def topic(self, name, queue=None):
        arn = self.admin.sns.create_topic(Name=name)["TopicArn"]
        if queue:
            self.admin.sns.subscribe(TopicArn=arn, Protocol="sqs", Endpoint=self.queue_arn(queue))
        return arn

    def health(self, caller=None):
        result = (caller or self.cluster).run("weirctl", "health", "--json", "--timeout", "30s", check=False)
        report = json.loads(result.stdout)
        assert result.returncode == bool(report["findings"]) >= bool(report["flows"])
        return report

    def states(self):
        """None while no controller is active."""
        report = self.health()
        return states_in(report) if report["flows_checked"] else None

    def wait_states(self, wanted, meanwhile=lambda: None):
        wait_until(lambda: (meanwhile(), self.states())[1] == wanted, 90, lambda: f"not {wanted}: {self.ctl('health', check=False)}", every=1)
        print(self.ctl("health", check=False))
        for command in {finding["command"] for finding in self.health()["findings"]}:
            if command and command.startswith("weir"):
                self.cluster.run(*command.split())

    def lag(self):
        return {app["application"]: app["records_behind"] for app in self.cluster.json("weirctl", "app", "list")["applications"]}


@pytest.fixture
def rig(own_cluster, own_admin):
    own_cluster.create("orders", 2)
    made = Rig(own_cluster, own_admin)
    made.put("orders")
    return made


def archive_orders(rig):
    store = rig.folder("cold")
    rig.ctl("archive set --target cold --lag 2s")
    rig.ctl("stream archive orders --local 1h --allow-clear")
    wait_for("a saved state", 60, lambda: rig.cluster.json("weirctl", "archive", "status")["state_bytes"])
    return store


@pytest.mark.cluster(controllers=1, deliveries=1, analysts=1, archivists=1, console=True)
def test_stuck_flows_are_named_to_those_who_may_see_them(rig, subscribers):
    cluster, sns, released = rig.cluster, rig.admin.sns, threading.Event()
    function, hook = subscribers(lambda _: released.wait(600) and (200, {})), subscribers()
    rig.ctl(f"delivery target create hanging --function {function.url}")
    rig.queue("jobs")
    rig.ctl("delivery create of-queue --queue jobs --invoke hanging --retry-delay 1s")
    rig.ctl("delivery create of-stream --stream orders --invoke hanging --interval 1s")
    rig.ctl("delivery create files --stream orders --target lake --interval 1s")
    store = archive_orders(rig)
    rig.sql("revenue", "orders")
    rig.consume("stopped", "orders")
    news, typo = rig.topic("news"), rig.topic("typo", "missing")
    hook.subscribe(sns, news)
    hook.respond = lambda _: 204 if released.is_set() else 503
    for folder in (rig.lake, store):
        os.rename(folder, folder + ".away")
    rig.ctl("stream delete revenue")
    rig.put("orders", 20000)
    sns.publish(TopicArn=news, Message="hello")
    with subprocess.Popen(["weir", "consume", "blocked", "orders", "--quiet"], env=cluster.env, stdout=subprocess.PIPE) as blocked:
        try:
            wanted = {"app/stopped": "unattended", "app/blocked": "stalled", "delivery/files": "failing", "delivery/of-queue": "stalled",
                      "delivery/of-stream": "stalled", "sql/revenue": "failing", "subscription/news": "stalled",
                      "subscription/typo": "dropping", "archive/": "failing"}
            rig.wait_states(wanted, lambda: sns.publish(TopicArn=typo, Message="lost"))
            user = rig.admin.user(policy("weir:DescribeCluster"), policy("firehose:Describe*", "arn:aws:firehose:*:*:deliverystream/files"))
            for caller, visible in ((rig.admin, set(wanted)), (user, {"delivery/files", "archive/"})):
                report, metrics = rig.health(caller), caller.run("weirctl", "metrics", "all").stdout
                assert (set(states_in(report)), report["flows_checked"]) == (visible, caller is rig.admin)
                assert set(re.findall(r'weir_flow_unhealthy\{flow="(.*?)"', metrics)) == {flow["id"] for flow in report["flows"]}
                shown = sorted((f["code"], f["subject"]["name"]) for f in report["findings"])
                Browser(cluster.env["WEIR_CONSOLE_URL"], caller.key).until(
                    lambda reply, shown=shown: sorted((f["code"], f["subject"]["name"]) for f in reply["findings"]) == shown, "GET /health")
        finally:
            released.set()
            blocked.kill()
    for folder in (rig.lake, store):
        os.rename(folder + ".away", folder)
    cluster.create("revenue", 1)
    rig.consume("stopped", "orders", 20000)
    rig.ctl("app reset blocked --from latest")
    rig.wait_states({"subscription/typo": "dropping"})
    rig.ctl("acknowledge subscription/typo")
    rig.wait_states({})


@pytest.mark.cluster(controllers=1, archivists=2)
def test_the_lag_of_a_resting_archive_does_not_jump_at_a_handover(rig):
    archive_orders(rig)
    rig.put("orders")
    quiet = time.time() + 5
    wait_for("a quiet stream", 60, lambda: rig.safe_time() > quiet + 3)
    for action, number in ("term", 1), ("start", 1), ("kill", 2), ("restart", 1):
        rig.cluster.local(action, f"archivist-{number}")
        until = time.time() + 4
        while time.time() < until:
            assert rig.safe_time() > quiet, action


@pytest.mark.cluster(controllers=1, archivists=1)
def test_a_resting_archive_is_not_safe_by_packs_that_no_worker_checks(rig):
    store = archive_orders(rig)
    rig.put("orders")
    written = time.time()
    wait_for("a quiet stream", 60, lambda: rig.safe_time() > written + 5)
    rig.cluster.local("term", "archivist-1")
    for pack in glob.glob(f"{store}/*/*/packs/*"):
        os.remove(pack)
    for number in 1, 2, 3:  # so that the next worker cannot upload the records again
        rig.cluster.local("kill", f"broker-{number}")
    rig.cluster.local("start", "archivist-1")
    wait_for("a lag that includes the records", 30, lambda: rig.safe_time() < written)


@pytest.mark.cluster(deliveries=1, analysts=1, archivists=1)
def test_restarts_and_resting_flows_raise_no_alarm_but_missing_workers_do(rig):
    cluster, workers = rig.cluster, ["delivery-1", "analyst-1", "archivist-1"]
    archive_orders(rig)
    for name, interval in (("buffering", "1h"), ("paused", "1s"), ("running", "1s")):
        rig.ctl(f"delivery create {name} --stream orders --target lake --interval {interval}")
    rig.ctl("delivery pause paused")
    rig.sql("copied", "orders")
    rig.sql("resting", "orders")
    rig.ctl("sql stop resting")
    rig.consume("done", "resting")
    rig.ctl("shard split orders 0")
    rig.queue("unread")
    cluster.run("weir", "queue", "create", "orders/tasks")
    ordered = rig.admin.sns.create_topic(Name="ordered.fifo", Attributes={"FifoTopic": "true"})["TopicArn"]
    busy, news = rig.queue("busy", VisibilityTimeout="3600"), rig.topic("news", "unread")

    def stays_green(rounds):
        for _ in range(rounds):
            rig.admin.sqs.receive_message(QueueUrl=busy, WaitTimeSeconds=1)
            cluster.run("weir", "queue", "receive", "orders/tasks", "--delete")
            assert not rig.states(), rig.ctl("health", check=False)

    for name in cluster.names() + workers:
        cluster.local("term", name)
        cluster.local("start", name)
        rig.put("orders")
        rig.admin.sns.publish(TopicArn=news, Message="hello")
        rig.admin.sns.publish(TopicArn=ordered, Message="hello", MessageGroupId="g", MessageDeduplicationId=name)
        stays_green(3)
    stays_green(45)
    for _ in range(5):  # some shards have now been quiet for longer than the archive may lag
        cluster.local("restart", "archivist-1")
        stays_green(3)
    assert rig.states() == {} and "weir-sql" not in rig.lag()
    for name in workers:
        cluster.local("kill", name)
    rig.admin.sns.publish(TopicArn=news, Message="hello")
    rig.wait_states(dict.fromkeys(("delivery/buffering", "delivery/running", "sql/copied", "topics", "archive/"), "unattended"))
    for name in workers:
        cluster.local("start", name)
    rig.wait_states({})


@pytest.mark.cluster(controllers=1)
def test_transfers_between_queues_and_silent_ledgers(rig):
    sqs, kms = rig.admin.sqs, rig.admin.kms
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    locked = rig.queue("locked", KmsMasterKeyId=key)
    redrive = {"RedrivePolicy": json.dumps({"deadLetterTargetArn": rig.queue_arn("locked"), "maxReceiveCount": 1})}
    rekeyed = rig.queue("rekeyed", 0, KmsMasterKeyId=key)  # no longer needs that key, so it has no finding
    sqs.set_queue_attributes(QueueUrl=rekeyed, Attributes={"SqsManagedSseEnabled": "true"})
    source = rig.queue("source", VisibilityTimeout="0", **redrive)
    rig.queue("dead", 30)
    rig.queue("other", 0, RedrivePolicy=redrive["RedrivePolicy"].replace("locked", "dead"))
    sqs.start_message_move_task(SourceArn=rig.queue_arn("dead"), DestinationArn=rig.queue_arn("locked"), MaxNumberOfMessagesPerSecond=1)
    wait_for("the redrive is under way", 60, lambda: sqs.list_message_move_tasks(
        SourceArn=rig.queue_arn("dead"))["Results"][0]["ApproximateNumberOfMessagesMoved"] >= 10)
    kms.disable_key(KeyId=key)
    wait_for("the key is unusable", 30, lambda: rig.cluster.run("weir", "queue", "send", "locked", stdin="x\n", check=False).returncode)
    rig.wait_states({"dead_letters/source": "stalled", "redrive/dead": "stalled", "queue/locked": "failing", "ledger": "failing",
                     "worker/locked": "failing"},
                    lambda: sqs.receive_message(QueueUrl=source))
    kms.enable_key(KeyId=key)
    rig.wait_states({})
    assert sqs.receive_message(QueueUrl=locked)["Messages"]
    for name in ("broker-1", "broker-2", "broker-3"):
        rig.cluster.local("kill", name)
    wait_until(lambda: rig.states().get("queue/other") == "unreported", 90, "the queues are not named", every=1)


@pytest.mark.cluster(controllers=1, deliveries=1, analysts=1)
def test_data_that_expires_unread(rig, monkeypatch):
    cluster = rig.cluster
    rig.ctl("delivery create files --stream orders --target lake --interval 1s")
    rig.sql("copied", "orders")
    wait_for("a checkpoint", 60, lambda: rig.lag().get("delivery.files") == 0 and os.listdir(rig.lake))
    rig.ctl("stream retention copied 30h")
    rig.consume("nightly", "copied")
    rig.ctl("delivery pause files")
    for name in ("delivery-1", "analyst-1"):
        cluster.local("term", name)
    rig.ctl("sql stop copied")
    rig.put("orders", 50)
    rig.put("copied")
    rig.queue("short", MessageRetentionPeriod="3600")
    rig.queue("long", MessageRetentionPeriod=str(30 * 3600))
    cluster.local("down")
    for name, value in {"LD_PRELOAD": FAKETIME, "FAKETIME": "+26h",
                        "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0"}.items():
        monkeypatch.setenv(name, value)
    cluster.local("up")
    cluster.load_env()
    wait_for("the records expire", 60, lambda: not cluster.run("weir", "get", "orders").stdout)
    rig.put("orders", 50)
    rig.ctl("delivery resume files")
    rig.ctl("sql start copied")
    rig.wait_states({"delivery/files": "dropping", "sql/copied": "dropping", "queue/short": "dropping", "queue/long": "expiring",
                     "app/nightly": "expiring"})
    assert cluster.json("weirctl", "sql", "describe", "copied")["gaps"] > 0


@pytest.mark.cluster(controllers=1)
def test_resets_take_their_position_at_once(rig):
    cluster = rig.cluster
    rig.ctl("stream delete orders")  # a KCL checkpoint does not tell streams of the same second apart
    cluster.create("jobs", 1)
    rig.put("jobs", 5)
    rig.consume("native", "jobs", 5)
    make_kcl_application(cluster, "kcl", json.loads(cluster.run("weir", "get", "jobs", "--json").stdout.splitlines()[0])["sequence_number"])
    for place, waiting in (("10m", 5), ("latest", 0)):
        for app in ("native", "kcl"):
            rig.ctl(f"app reset {app} --from {place}")
        wait_until(lambda n=waiting: rig.lag() == {"native": n, "kcl": n}, 30, lambda: str(rig.lag()))
    cluster.run("weir", "put", "jobs", stdin="after the reset\n")
    wait_until(lambda: rig.lag() == {"native": 1, "kcl": 1}, 30, lambda: str(rig.lag()))
    assert rig.consume("native", "jobs") == "after the reset\n"
