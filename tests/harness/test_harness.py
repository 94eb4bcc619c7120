"""The fixtures work, and no crash passes."""
import os
import pathlib
import signal
import subprocess

import pytest
from botocore.config import Config

from harness import Cluster, Failed, attempt, crashes, error_of, policy, wait_for
from harness.retries import sdk_client

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, analysts=1, archivists=1, console=True)


def test_a_user_has_only_the_given_policy(admin):
    user = admin.user(policy("kinesis:*", "arn:aws:kinesis:*:*:stream/mine"))
    user.run("weirctl", "stream", "create", "mine", "--shards", "1")
    assert user.run("weirctl", "stream", "create", "other", "--shards", "1", check=False).returncode != 0
    assert error_of(user.kinesis.create_stream, StreamName="other", ShardCount=1) == "AccessDeniedException"


def test_a_subscriber_gets_messages(admin, subscriber):
    topic = admin.sns.create_topic(Name="news")["TopicArn"]
    subscriber.subscribe(admin.sns, topic)
    admin.sns.publish(TopicArn=topic, Message="hello")
    assert subscriber.next("Notification")["Message"] == "hello"


@pytest.mark.parametrize(("status", "code", "text", "requests"), [
    (503, "ServiceUnavailable", "", 2), (500, "InternalFailure", "", 1), (500, "InternalError", "out of memory", 1)])
def test_a_client_retries_only_unavailability(subscribers, status, code, text, requests):
    server = subscribers(lambda _: (status, {"__type": code, "message": text}))
    kinesis = sdk_client("kinesis", "us-east-1", endpoint_url=server.url, aws_access_key_id="key", aws_secret_access_key="secret",
                         config=Config(retries={"mode": "standard", "total_max_attempts": 2}))
    assert error_of(kinesis.list_streams) == code
    assert len(server.requests) == requests


def test_an_attempt_tolerates_only_named_errors(cluster, admin):
    assert attempt(cluster.shards, "absent", stream="absent") is None
    assert attempt(admin.kinesis.list_shards, "ResourceNotFound", StreamName="absent") is None
    with pytest.raises(Failed):
        attempt(cluster.shards, stream="absent")
    with pytest.raises(admin.kinesis.exceptions.ResourceNotFoundException):
        attempt(admin.kinesis.list_shards, StreamName="absent")


def crash(cluster, name):
    os.kill(cluster.pid(name), signal.SIGILL)  # as silent as SIGSEGV, also under a sanitizer
    wait_for("its end", 20, pathlib.Path(cluster.dir, name, "exits").read_text)


@pytest.mark.parametrize("name", ["delivery-1", "analyst-1", "archivist-1", "console-1", "broker-3"])
def test_a_crash_fails_a_case_even_after_a_restart(cluster, name):
    with pytest.raises(Failed, match=f"{name} .* SIGILL"), crashes.failing([cluster]):
        crash(cluster, name)
        cluster.local("start", name)


def test_a_report_in_a_log_fails_a_case(cluster):
    with pytest.raises(Failed, match="runtime error"), crashes.failing([cluster]), open(f"{cluster.dir}/analyst-1/log", "a") as log:
        log.write("planted.c:1:1: runtime error: signed integer overflow\n")


def test_a_crash_of_a_command_fails_a_case():
    with pytest.raises(Failed, match="SIGSEGV"), crashes.failing([]):
        subprocess.run(["sh", "-c", "kill -SEGV $$"], check=False)


def test_leaving_a_cluster_fails_after_a_crash(bin_dir):
    with pytest.raises(Failed, match="broker-1 .* SIGILL"), Cluster(bin_dir, controllers=1, brokers=1) as other:
        crash(other, "broker-1")
