"""A System loses all of its machines under load, and is restored from an archive that has everything."""
import contextlib
import os
import shutil
import socket
import subprocess
import tempfile
import time

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from .base import expect, need_program, wait_for, wait_until
from .network import HUB
from .retries import attempt
from .workloads import create_queue

BACKLOG_S = 8  # for so long no consumer of a queue runs before the loss
RECEIVERS = "jobs", "steps.fifo", "dead-jobs", "dead-steps.fifo", "from-news", "from-prices.fifo", "stream-queue"
HELD = {"ApproximateNumberOfMessages": "1", "ApproximateNumberOfMessagesNotVisible": "1", "ApproximateNumberOfMessagesDelayed": "1"}


class Minio(contextlib.AbstractContextManager):
    """In place of a System's mock store. It takes the key of the site's administrator, which targets get from the environment."""

    def __init__(self, env):
        with socket.create_server((HUB, 0)) as free:
            self.server_port = free.getsockname()[1]
        key, secret, self.home = env["AWS_ACCESS_KEY_ID"], env["AWS_SECRET_ACCESS_KEY"], tempfile.mkdtemp(prefix="weir-store-")
        self.process = subprocess.Popen([need_program("minio"), "server", "--quiet", "--address", f"{HUB}:{self.server_port}", self.home],
                                        env=os.environ | {"MINIO_ROOT_USER": key, "MINIO_ROOT_PASSWORD": secret, "MINIO_BROWSER": "off",
                                                          "MINIO_UPDATE": "off"})
        self.s3 = boto3.client("s3", endpoint_url=f"http://{HUB}:{self.server_port}", aws_access_key_id=key, aws_secret_access_key=secret,
                               region_name="us-east-1", config=Config(s3={"addressing_style": "path"}))
        self.known = {}

    def __enter__(self):
        def has_bucket(name):
            with contextlib.suppress(BotoCoreError, ClientError):
                return self.s3.create_bucket(Bucket=name)
        for name in "cold", "lake":
            wait_for("MinIO serves", 60, lambda name=name: has_bucket(name))
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.home, ignore_errors=True)

    def named_bodies(self, bucket):
        """Of the objects with records, in the order of their uploads."""
        rows = [row for page in self.s3.get_paginator("list_objects_v2").paginate(Bucket=bucket) for row in page.get("Contents", ())
                if row["Size"] and "/state/" not in row["Key"]]
        names = [(bucket, row["Key"]) for row in sorted(rows, key=lambda row: row["LastModified"])]
        for name in names:
            if name not in self.known:
                with contextlib.suppress(self.s3.exceptions.NoSuchKey):
                    self.known[name] = self.s3.get_object(Bucket=bucket, Key=name[1])["Body"].read()
        return {name[1]: self.known[name] for name in names if name in self.known}

    def bodies(self, bucket):
        return list(self.named_bodies(bucket).values())


def use_minio(s):
    """Before the workloads start."""
    s.store = s.servers["store"] = s.enter_context(Minio(s.site.env))


def _hold_messages(s):
    """One is deleted, one waits, one is in flight and one is delayed."""
    create_queue(s, "held")
    sqs, url = s.admin.sqs, s.queues["held"]
    for body in "deleted", "in flight":
        sqs.send_message(QueueUrl=url, MessageBody=body)
        message, = sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20, VisibilityTimeout=3600)["Messages"]
        if body == "deleted":
            sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
    sqs.send_message(QueueUrl=url, MessageBody="delayed", DelaySeconds=900)
    sqs.send_message(QueueUrl=url, MessageBody="waits")


def _expect_held(s):
    sqs, url = s.admin.sqs, s.queues["held"]
    counts = wait_for("the queue is loaded", 60, lambda: attempt(sqs.get_queue_attributes, QueueUrl=url, AttributeNames=list(HELD)))["Attributes"]
    expect(counts == HELD, f"the restored queue has {counts}")
    bodies = [message["Body"] for message in sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20, MaxNumberOfMessages=10).get("Messages", [])]
    expect(bodies == ["waits"], f"the restored queue hands out {bodies}")


def _wait_saved(s):
    """Until the cluster says that a restore would have all that was done before this call."""
    def is_saved():
        asked, status = time.monotonic(), s.site.json("weirctl", "archive", "status")
        return max(status["lag_ms"], status["state_lag_ms"]) < (asked - began) * 1000
    began = time.monotonic()
    wait_until(is_saved, 90, lambda: s.ctl("archive", "status").stdout, every=0.25)


def _restore(s, line):
    """The steps of docs/reference/archive.md, on the same machines with empty disks."""
    site, state = s.site, f"{s.site.work}/state.bak"
    controllers, brokers = site.names_of("controller"), site.names_of("broker")
    site.run(f"{site.real_bin}/weir-archivist", "fetch-state", *s.store_options, "--bucket", "cold", "--line", line, "--out", state)
    for name in *controllers, *brokers:
        site.wipe(name)
    for name in controllers:
        site.edit(name, {"restore-file": state, "restore-from-archive": "true"})
    site.start(*controllers, *brokers)
    wait_for("all brokers are there", 90, lambda: attempt(
        lambda: sum(bool(broker["session"]) for broker in site.json("weirctl", "broker", "list")["brokers"]) == len(brokers)))
    site.start(*site.all_names)
    wait_for("all shards are restored", 120, lambda: "all are restored" in s.ctl("archive", "restore", "status", check=False).stdout)
    for name in controllers:
        site.edit(name, {"restore-file": None, "restore-from-archive": None})
    for name in "lake", "stream-function", "queue-function":
        s.ctl("delivery", "resume", name)
    s.ctl("sql", "start", "totals")
    s.ctl("archive", "adopt", "--yes")


def lose_site(s):
    """What the cluster had called safe is there exactly once, and what was deleted by then stays deleted. The machines go while
    consumers turn a backlog into dead letters. Such a message is safe, so it must be in one of its two queues."""
    checkpoints = s.marks()
    s.catch_up()
    _hold_messages(s)
    s.paused.update(RECEIVERS)
    wait_until(lambda: not s.calling & set(RECEIVERS), 60, "a consumer does not pause")
    deleted = {name: set(s.flows[name].arrived) for name in RECEIVERS}
    time.sleep(BACKLOG_S)
    safe = {name: source.acknowledged.copy() for name, source in s.sources.items()}
    line = s.site.json("weirctl", "archive", "status")["line"]
    _wait_saved(s)
    s.paused.difference_update(name for name in RECEIVERS if not name.startswith("dead-"))
    time.sleep(s.rng.uniform(1, 4))
    s.site.kill(*s.site.all_names)
    s.note("the site is lost")
    s.pause_all()
    s.restart_clients()
    wait_until(lambda: not s.calling & set(RECEIVERS), 60, "a consumer does not pause")
    for name, flow in s.flows.items():
        unsafe = set(range(flow.source.sent)) - safe[flow.source.name]
        flow.may_lose |= unsafe
        flow.may_repeat |= set(flow.arrived) - deleted[name] if name in RECEIVERS else set()
    s.may_deliver_again(checkpoints)
    last = {name: source.acknowledged - safe[name] for name, source in s.sources.items()}
    _restore(s, line)
    s.note("it is restored")
    s.paused.clear()
    _expect_held(s)
    s.catch_up()
    for name, source in s.sources.items():
        gone = [n for n in last[name] if not any(n in flow.arrived for flow in s.flows.values() if flow.source is source)]
        s.note(f"{name}: {len(gone)} of its last {len(last[name])} items are lost")
    wait_until(lambda: s.ctl("acknowledge", "all", check=False) and s.health()["healthy"], 120,
               lambda: s.describe("all flows, but health is not green", {}), every=3)
