"""Disk comes back from topics and queues, and `weirctl space` shows who has it."""
import contextlib
import time

import pytest
from cluster import Skipped
from harness import Administrator, Cluster, error_of, policy, unique, wait_for
from harness.queue_load import metric
from harness.retries import DISK_FULL, attempt
from queue_storage import MIB, SETTINGS, small_disks

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, settings=SETTINGS)

LINES_PER_MIB = 16
BODY = "x" * (MIB // LINES_PER_MIB)


def lines(mib):
    return f"{BODY}\n" * LINES_PER_MIB * mib


def logs(cluster):
    return {log["name"]: log for log in cluster.json("weirctl", "space")["logs"]}


def log_with(cluster, name, mib):
    """The name of the log in which this queue or topic is the largest, with so much."""
    def find():
        return [log["name"] for log in logs(cluster).values() for user in log["largest"][:1] if user["name"] == name and user["bytes"] > mib * MIB * 0.9]
    return wait_for(f"space shows {name}", 30, find)[0]


def shrinks(cluster, log, mib):
    wait_for(f"{log} has under {mib} MiB", 60, lambda: logs(cluster).get(log, {"bytes": 0})["bytes"] < mib * MIB)


def subscribed_topic(cluster, name, *options):
    """With a queue of the same name."""
    cluster.run("weir", "topic", "create", name, *options)
    cluster.run("weir", "queue", "create", name)
    cluster.run("weir", "topic", "subscribe", name, name, "--raw")
    return name


def publish(cluster, topic, mib):
    cluster.run("weir", "topic", "publish", topic, "--group", "g", stdin=lines(mib))


def receives(cluster, queue, mib):
    count = LINES_PER_MIB * mib
    assert len(cluster.run("weir", "queue", "receive", queue, "--count", str(count), "--wait", "90s").stdout.split()) == count


@contextlib.contextmanager
def without_worker(cluster):
    cluster.local("term", "delivery-1")
    try:
        yield
    finally:
        cluster.local("start", "delivery-1")


def test_a_deleted_topic_keeps_only_what_it_owes_and_then_gives_its_stream_back(cluster):
    gone, stays = (subscribed_topic(cluster, unique("archived") + ".fifo", "--archive-days", "365") for _ in range(2))
    for topic, mib in (gone, 6), (stays, 1):
        publish(cluster, topic, mib)
        receives(cluster, topic, mib)
    isolated = unique("isolated")
    cluster.run("weir", "topic", "create", isolated)
    cluster.run("weirctl", "topic", "isolate", isolated, "--slices", "1")
    with without_worker(cluster):
        publish(cluster, gone, 2)
        publish(cluster, isolated, 1)
        log, own = log_with(cluster, gone, 8), log_with(cluster, isolated, 1)
        cluster.run("weir", "topic", "delete", gone, "--with-archive")
        shrinks(cluster, log, 5)
        cluster.run("weir", "topic", "delete", isolated)
        wait_for("a stream without subscribers goes", 60, lambda: own not in logs(cluster))
        assert logs(cluster)[log]["largest"][0]["deleted"]
    receives(cluster, gone, 2)
    wait_for("the stream goes", 60, lambda: log not in logs(cluster))
    cluster.run("weirctl", "topic", "replay", stays, stays, "--from", "trim-horizon")
    receives(cluster, stays, 1)
    wait_for("health", 30, lambda: cluster.run("weirctl", "health", check=False).returncode == 0)


def test_a_trim_spares_what_a_subscriber_lacks_unless_told_otherwise(cluster, admin, subscribers):
    topic, _ = (subscribed_topic(cluster, unique("shared")) for _ in range(2))
    publish(cluster, topic, 6)
    receives(cluster, topic, 6)
    status = 204
    hook = subscribers(lambda _: status)
    hook.subscribe(admin.sns, admin.sns.create_topic(Name=topic)["TopicArn"], RawMessageDelivery="true")
    status = 503
    publish(cluster, topic, 2)
    receives(cluster, topic, 2)
    wait_for("a cursor", 60, lambda: cluster.json("weirctl", "topic", "describe", topic, "--behind")["subscriptions"])
    log = log_with(cluster, topic, 8)
    assert topic not in admin.user(policy("weir:DescribeCluster")).run("weirctl", "space").stdout
    with without_worker(cluster):
        cluster.run("weirctl", "topic", "trim", log, "--keep", "0")
        shrinks(cluster, log, 5)
        status = 204
    wait_for("the subscriber catches up", 90, lambda: len(hook.accepted()) > 2 * LINES_PER_MIB)
    with without_worker(cluster):
        publish(cluster, topic, 5)
        log_with(cluster, topic, 7)
        cluster.run("weirctl", "topic", "trim", log, "--keep", "0", "--undelivered")
        shrinks(cluster, log, 2)
    cluster.run("weir", "topic", "publish", topic, stdin="later\n")
    wait_for("later messages arrive", 60, lambda: "later" in cluster.run("weir", "queue", "receive", topic, "--delete").stdout)
    assert "not a stream of topics" in cluster.run("weirctl", "topic", "trim", topic, "--keep", "0", check=False).stderr


def test_a_deleted_queues_space_has_its_name_and_can_be_freed(cluster):
    for name in "big", "neighbour":
        cluster.run("weir", "queue", "create", name, "--keep", "3h")
    cluster.run("weir", "queue", "send", "neighbour", stdin="consumed\n")
    cluster.run("weir", "queue", "receive", "neighbour", "--delete")
    cluster.run("weir", "queue", "send", "neighbour", stdin="alive\n")
    cluster.run("weir", "queue", "send", "big", stdin=lines(12))
    log = log_with(cluster, "big", 12)
    cluster.run("weir", "queue", "purge", "big")
    cluster.run("weir", "queue", "delete", "big")
    wait_for("its former owner", 30, lambda: "big (deleted messages)" in cluster.run("weirctl", "space").stdout)
    cluster.run("weirctl", "queue", "trim", log, "--keep", "0")
    shrinks(cluster, log, 6)
    assert cluster.run("weir", "queue", "receive", "neighbour", "--delete").stdout == "alive\n"
    for wrong in "neighbour", "_weir_ledger@999":
        assert "not a ledger" in cluster.run("weirctl", "queue", "trim", wrong, "--keep", "0", check=False).stderr


@pytest.fixture
def small(bin_dir):
    try:
        with small_disks((150, 150, 150)) as directory, Cluster(bin_dir, controllers=1, deliveries=1, analysts=0, archivists=0, cleartext=True,
                                                                settings=[*SETTINGS, "disk-reserve=96MiB"], directory=directory) as cluster:
            yield cluster
    except Skipped as why:
        pytest.skip(str(why))


def fill(cluster, send):
    while metric(cluster, "weir_disk_full").count(1) == 0:
        while attempt(send, *DISK_FULL):
            time.sleep(0.02)  # a broker looks at its disk once a second
    wait_for("health's advice", 30, lambda: "weirctl space" in cluster.run("weirctl", "health", check=False).stdout)


def has_room(cluster):
    wait_for("no disk is full", 90, lambda: metric(cluster, "weir_disk_full") == [0, 0, 0])


def test_full_disks_get_back_a_deleted_queues_share_of_a_ledger(small):
    sqs = Administrator(small).client("sqs", attempts=1)
    for name in "major", "minor":
        small.run("weir", "queue", "create", name, "--keep", "2h")
    fill(small, lambda: [sqs.send_message(QueueUrl=name, MessageBody=BODY * share) for name, share in (("major", 3), ("minor", 2))])
    log_with(small, "major", 10)
    before = small.json("weir", "queue", "describe", "major")["visible"]
    small.run("weir", "queue", "delete", "minor")
    has_room(small)
    # Compaction copies before it frees, so a disk that is just above its reserve can be full once more.
    wait_for("a send is accepted", 60, lambda: attempt(lambda: small.run("weir", "queue", "send", "major", stdin="last\n"), *DISK_FULL))
    assert len(small.run("weir", "queue", "receive", "major", "--delete").stdout.split()) == before + 1


def test_full_disks_get_back_the_archive_of_a_deleted_topic(small):
    sns = Administrator(small).client("sns", attempts=1)
    arn = small.json("weir", "topic", "create", "events", "--archive-days", "365")["arn"]
    fill(small, lambda: sns.publish(TopicArn=arn, Message=BODY * 4))
    log_with(small, "events", 10)
    assert error_of(sns.delete_topic, TopicArn=arn) == "InvalidState"
    small.run("weir", "topic", "delete", "events", "--with-archive")
    has_room(small)
