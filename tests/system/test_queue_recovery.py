"""Queues and topics through the procedures of docs/operating/failures.md, and after the loss of a former key."""
import functools
import os
import pathlib
import re
import shutil
import struct
import time

import pytest
from harness import ACCOUNT, attempt, error_of, patient, policy, wait_for, wait_until
from harness.base import FAKETIME
from harness.running import Running

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, settings=["journal-files=3", "ring-bytes=16MiB"])

BROKERS = "broker-1", "broker-2", "broker-3"


class Site:
    def __init__(self, admin):
        self.admin, self.cluster = admin, admin.cluster
        self.dir = pathlib.Path(self.cluster.dir)
        self.ctl = functools.partial(self.cluster.run, "weirctl")
        self.queue = functools.partial(self.cluster.run, "weir", "queue")

    def each(self, action, *names):
        for name in names:
            self.cluster.local(action, name)

    def send(self, queue, *bodies):
        self.queue("send", queue, *(["--group", "g"] if queue.endswith(".fifo") else []), stdin="".join(f"{body}\n" for body in bodies))

    def expect(self, queue, *bodies):
        """Receives and deletes exactly these, from a FIFO queue in order."""
        got = []

        def has_all():
            messages = (attempt(self.admin.sqs.receive_message, QueueUrl=queue, MaxNumberOfMessages=10) or {}).get("Messages", [])
            for message in messages:
                got.append(message["Body"])
                self.admin.sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
            return not messages and len(got) >= len(bodies)

        wait_until(has_all, 90, lambda: f"{queue} gave {got}, not {bodies}")
        order = list if queue.endswith(".fifo") else sorted
        assert order(got) == order(bodies)

    def topic(self, name, **attributes):
        """Its subscriber is a queue of the same name."""
        fifo = {"FifoTopic": "true", "ContentBasedDeduplication": "true"} if name.endswith(".fifo") else {}
        self.queue("create", name)
        self.admin.sns.create_topic(Name=name, Attributes=fifo | attributes)
        self.admin.sns.subscribe(TopicArn=self.arn("sns", name), Protocol="sqs", Endpoint=self.arn("sqs", name), Attributes={"RawMessageDelivery": "true"})

    def arn(self, service, name):
        return f"arn:aws:{service}:{self.cluster.env['AWS_REGION']}:{ACCOUNT}:{name}"

    def set_topic(self, name, attribute, value):
        self.admin.sns.set_topic_attributes(TopicArn=self.arn("sns", name), AttributeName=attribute, AttributeValue=value)

    def publish(self, name, body):
        wait_for(f"{name} takes {body}", 60, lambda: attempt(self.admin.sns.publish, TopicArn=self.arn("sns", name), Message=body, MessageGroupId="g"))

    def ledgers(self):
        return self.cluster.json("weirctl", "queue", "ledgers")["ledgers"]

    def health(self):
        return self.ctl("health", check=False).stdout

    def wait_healthy(self):
        wait_until(lambda: self.health().startswith("healthy"), 120, self.health, every=1)

    def back_up(self):
        self.ctl("controller", "backup", "--out", str(self.dir / "backup"))

    def restore(self, meanwhile=lambda: None):
        controllers = [name for name in self.cluster.names() if name.startswith("controller")]
        self.each("kill", *controllers)
        meanwhile()
        for name in controllers:
            shutil.rmtree(self.dir / name / "data")
            config = self.dir / name / "config"
            if "restore-file" not in config.read_text():
                config.write_text(f"{config.read_text()}restore-file = {self.dir}/backup\n")
        self.each("start", *controllers)

    def restart_later(self, monkeypatch, days, *names):
        """So many days later. Then skips most of the minute until the controller checks what has expired."""
        def set_clock(seconds):
            (self.dir / "clock.new").write_text(f"+{days * 86400 + seconds}\n")
            (self.dir / "clock.new").replace(self.dir / "clock")

        assert os.path.exists(FAKETIME)
        self.each("term", *names)
        set_clock(0)
        for key, value in {"LD_PRELOAD": FAKETIME, "FAKETIME_TIMESTAMP_FILE": str(self.dir / "clock"), "FAKETIME_CACHE_DURATION": "1"}.items():
            monkeypatch.setenv(key, value)
        for name in names:
            monkeypatch.setenv("FAKETIME_DONT_FAKE_MONOTONIC", "0" if name.startswith("controller") else "1")
            self.each("start", name)
        self.wait_restored()
        set_clock(50)

    def wait_restored(self):
        wait_for("queues are served", 60, lambda: attempt(lambda: self.ctl("queue", "ledgers")))

    def damage(self, ledger, size):
        """Flips a bit in the first batch with about so many bytes, on all replicas."""
        self.queue("create", "filler")  # so that no journal has the batch
        self.queue("bench", "filler", "--receivers", "0", "--count", "700", "--size", "100KiB", "--batch", "1")
        self.each("term", *BROKERS)
        for broker in BROKERS:
            path = min(path for path in map(pathlib.Path, self.cluster.paths(broker, "shards/*/*.log")) if int(path.parent.name.split("-")[0]) == ledger["id"])
            data, at = bytearray(path.read_bytes()), 0
            while not size <= (length := struct.unpack_from("<I", data, at + 12)[0]) < size + 500:
                at += 128 + length
            data[at + 200] ^= 1
            path.write_bytes(data)
        self.each("start", *BROKERS)

    def give_up(self, ledger, *options):
        """{queue: (lost, kept)}, which the dry run must have foretold."""
        dry, real = (self.cluster.json("weirctl", "queue", "give-up", ledger["name"], *options, way) for way in ("--dry-run", "--accept-loss"))
        assert dry == real | {"dry_run": True}
        return {part["queue"]: (part["lost"], part["kept"]) for part in real["parts"]}


@pytest.fixture
def site(own_admin):
    return Site(own_admin)


# ---- restoring the controllers ----

def test_a_broker_that_missed_a_restore_gets_the_access_keys(site):
    def is_known(user):
        return error_of(user.client("sqs", broker=2).list_queues).startswith("AccessDenied")

    first, second = site.admin.user(), site.admin.user()
    site.back_up()
    site.ctl("key", "delete", first.key[0])
    wait_for("only the second key is left", 20, lambda: is_known(second) and not is_known(first))
    site.restore(lambda: site.each("stop", "broker-3"))
    site.wait_restored()
    site.ctl("key", "delete", second.key[0])  # as many changes since the backup as that broker has seen
    site.each("cont", "broker-3")
    site.wait_healthy()
    wait_for("the second key is rejected", 20, lambda: not is_known(second))


@pytest.mark.parametrize("restarted", [(), BROKERS])
def test_a_restore_gives_back_no_permission(site, restarted, tmp_path):
    def may_put(env):
        return cluster.run("weir", "put", "orders", "--give-up", "5s", stdin="x\n", env=env, check=False).returncode == 0

    admin, cluster, iam = site.admin, site.cluster, site.admin.iam
    cluster.create("orders", 1)
    stream = site.arn("kinesis", "stream/orders")
    kept, deleted, disabled, demoted, removed = (admin.user(policy("kinesis:*")) for _ in range(5))
    guest = admin.user()
    admin.kinesis.put_resource_policy(ResourceARN=stream, Policy=policy("kinesis:*", stream, Principal={"AWS": guest.arn}))
    site.ctl("certificate", "issue", "ann", "--role", "admin", "--ca-dir", str(site.dir / "certs"), "--out", str(tmp_path))
    ann = cluster.env | {"WEIR_CERT": str(tmp_path / "ann.crt"), "WEIR_KEY": str(tmp_path / "ann.key")}
    barred = {"deleted": deleted.env, "disabled": disabled.env, "demoted": demoted.env, "removed": removed.env, "guest": guest.env, "ann": ann}
    assert all(map(may_put, barred.values()))
    site.back_up()

    for user in deleted, removed:
        site.ctl("key", "delete", user.key[0])
    iam.update_access_key(UserName=disabled.name, AccessKeyId=disabled.key[0], Status="Inactive")
    if restarted:  # a new active controller continues the copies
        site.each("term", "controller-1")
        site.each("start", "controller-1")
    for user in demoted, removed:
        iam.delete_user_policy(UserName=user.name, PolicyName="p0")
    iam.delete_user(UserName=removed.name)
    admin.kinesis.delete_resource_policy(ResourceARN=stream)
    site.ctl("certificate", "revoke", "ann")
    later = admin.user(policy("kinesis:*"))
    cluster.create("the-last-change", 1)
    wait_for("the copies are current", 20, lambda: all(b"the-last-change" in (site.dir / name / "data/escrow").read_bytes() for name in BROKERS))

    with Running(kept.env, "weir", "put", "orders") as producer:
        producer.stdin.write("before\n")
        wait_for("it is connected", 20, lambda: "before" in cluster.run("weir", "get", "orders").stdout)
        site.restore(lambda: site.each("term", *restarted))
        producer.stdin.write("meanwhile\n")
        if restarted:
            assert "start the missing brokers" in deleted.run("weir", "stream", "list", "--timeout", "5s", check=False).stderr
            site.each("start", *restarted)
        producer.stdin.close()
        assert producer.wait(patient(60)) == 0
    site.wait_healthy()
    assert [name for name, env in barred.items() if may_put(env)] == []
    assert may_put(later.env)
    assert error_of(iam.get_user, UserName=removed.name) == "NoSuchEntity"
    assert "as in the backup" not in site.ctl("events").stdout


def test_a_restore_gives_back_no_destroyed_key(site, monkeypatch):
    def keys():
        return site.ctl("keyring", "list").stdout

    key = site.admin.kms.create_key()["KeyMetadata"]["KeyId"]
    site.back_up()
    site.admin.kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
    site.restart_later(monkeypatch, 8, "controller-1", *BROKERS)
    wait_for("it is destroyed", 90, lambda: key not in keys())
    wait_for("no broker has it", 30, lambda: not any(key.encode() in (site.dir / name / "data/escrow").read_bytes() for name in BROKERS))
    site.restore()
    site.wait_restored()
    assert key not in keys() and "alias/aws/kinesis" in keys()


@pytest.mark.main
def test_a_restore_keeps_what_has_moved_since(site):
    queues = "jobs", "pay.fifo"
    site.queue("create", "deleted")
    site.ctl("queue", "parts", "deleted", "1")
    for queue in queues:
        site.queue("create", queue, *(["--deduplication-scope", "group"] if "." in queue else []))
        site.send(queue, "before")
    leaked = site.admin.user().key[0]
    site.back_up()
    site.queue("delete", "deleted")
    site.ctl("key", "delete", leaked)
    site.ctl("keyring", "create", "--alias", "later")
    for queue in queues:
        site.ctl("queue", "parts", queue, "2")
        site.send(queue, "split")
        site.admin.sqs.set_queue_attributes(QueueUrl=queue, Attributes={"KmsMasterKeyId": "alias/later"})
        site.send(queue, "encrypted")
    ledgers = [(ledger["name"], ledger["parts"]) for ledger in site.ledgers()]
    site.restore()
    site.wait_restored()
    assert [(ledger["name"], ledger["parts"]) for ledger in site.ledgers()] == ledgers
    assert leaked not in site.ctl("key", "list").stdout
    for queue in queues:
        site.send(queue, "after")
        site.expect(queue, "before", "split", "encrypted", "after")


@pytest.mark.cluster(deliveries=1)
def test_a_backup_from_before_the_first_queue_is_restored_twice_with_restarted_brokers(site):
    topics = "news", "orders.fifo"
    site.ctl("keyring", "create", "--alias", "own")
    site.cluster.create("clicks", 1)
    site.back_up()
    site.each("term", "delivery-1")
    site.admin.kinesis.start_stream_encryption(StreamName="clicks", EncryptionType="KMS", KeyId="alias/own")
    site.admin.kinesis.get_waiter("stream_exists").wait(StreamName="clicks", WaiterConfig={"Delay": 1})
    site.queue("create", "clicks/work")
    site.admin.kinesis.put_record(StreamName="clicks", PartitionKey="k", Data=b"click")
    for topic in topics:
        site.topic(topic)
        site.publish(topic, "first")
        site.set_topic(topic, "KmsMasterKeyId", "alias/own")
        site.publish(topic, "moved")
    for body in "once", "twice":
        site.ctl("keyring", "rotate", "alias/own")
        site.restore(lambda: site.each("term", *BROKERS))
        site.each("start", *BROKERS)
        site.wait_restored()
        for topic in topics:
            site.ctl("topic", "isolate", topic, "--slices", "1")
            site.publish(topic, body)
    site.each("start", "delivery-1")
    for topic in topics:
        site.expect(topic, "first", "moved", "once", "twice")
    assert "click" in site.queue("receive", "clicks/work", "--count", "1", "--wait", "20s").stdout
    site.wait_healthy()


def test_a_running_worker_repeats_nothing_after_a_restore(site):
    topics = "news", "orders.fifo"
    for topic in topics:
        site.topic(topic)
    site.back_up()
    site.set_topic("orders.fifo", "ArchivePolicy", '{"MessageRetentionPeriod": "7"}')
    site.ctl("topic", "isolate", "news", "--slices", "2")
    for topic in topics:
        site.publish(topic, "moved")
        site.expect(topic, "moved")
    site.restore()
    site.wait_restored()
    for topic in topics:
        site.publish(topic, "after")
        site.expect(topic, "after")
    site.wait_healthy()


@pytest.mark.cluster(controllers=1, brokers=4, deliveries=1)
def test_a_restore_follows_split_shards_and_moved_replicas(site):
    site.topic("orders.fifo")
    site.each("term", "delivery-1")
    site.publish("orders.fifo", "first")
    site.back_up()
    site.ctl("stream", "reshard", site.cluster.json("weirctl", "topic", "streams")["streams"][0]["stream"], "8")
    site.ctl("broker", "drain", "broker-1")
    site.publish("orders.fifo", "split")
    site.restore(lambda: site.each("term", *BROKERS, "broker-4"))
    site.each("start", *BROKERS, "broker-4", "delivery-1")
    site.publish("orders.fifo", "after")
    site.expect("orders.fifo", "first", "split", "after")
    site.wait_healthy()


def test_a_backup_lists_a_stream_that_has_gone_with_its_topic(site):
    def streams():
        return {stream["stream"] for stream in site.cluster.json("weirctl", "topic", "streams")["streams"]}

    archive = {"ArchivePolicy": '{"MessageRetentionPeriod": "7"}'}
    site.topic("orders.fifo", **archive)
    site.publish("orders.fifo", "first")
    site.expect("orders.fifo", "first")
    own, = streams()
    site.back_up()
    site.set_topic("orders.fifo", "ArchivePolicy", "{}")
    site.admin.sns.delete_topic(TopicArn=site.arn("sns", "orders.fifo"))
    wait_for("its stream is dropped", 90, lambda: own not in streams())
    site.topic("orders.fifo", **archive)
    site.publish("orders.fifo", "anew")
    before = streams()
    site.restore()
    site.wait_restored()
    assert streams() == before
    site.publish("orders.fifo", "after")
    site.expect("orders.fifo", "anew", "after")
    site.wait_healthy()


def test_a_restore_waits_for_more_than_an_old_copy(site):
    site.queue("create", "first")
    site.back_up()
    site.queue("create", "second")
    site.send("second", "two")
    site.each("term", "broker-2")
    wait_for("it is down", 30, lambda: "broker-2" in site.health())
    tags = {str(number): "x" * 250 for number in range(50)}
    for number in range(120):  # several pages, and enough for the copy to be rewritten
        site.admin.sqs.create_queue(QueueName=f"q{number}", tags=tags)
    site.send("q119", "last")
    site.restore(lambda: site.each("term", "broker-1", "broker-3"))
    site.each("start", "broker-2")
    assert "start the missing brokers" in site.ctl("queue", "ledgers", "--timeout", "12s", check=False).stderr
    assert "start the missing brokers" in site.health()
    with open(site.dir / "broker-1/data/escrow", "ab") as file:
        file.write(b"\x20\0\0\0a torn page")
    site.each("start", "broker-1")
    site.wait_restored()
    site.expect("q119", "last")
    assert len(site.admin.sqs.list_queues()["QueueUrls"]) == 122


@pytest.mark.parametrize("restarted", [(), BROKERS])
def test_a_restore_keeps_the_reshards_since(site, restarted):
    def put():
        lines.extend(str(number) for number in range(len(lines), len(lines) + 50))
        site.cluster.run("weir", "put", "clicks", stdin="\n".join(lines[-50:]))

    def shards():
        return (attempt(site.admin.kinesis.list_shards, StreamName="clicks") or {}).get("Shards")

    lines = []
    site.cluster.create("clicks", 2)
    site.queue("create", "clicks/work")
    put()
    site.back_up()
    for count in "5", "3":
        site.ctl("stream", "reshard", "clicks", count)
        put()
        before = shards()
        site.restore(lambda: site.each("term", *restarted))
        site.each("start", *restarted)
        site.wait_restored()
        wait_for("the brokers have reported", 60, lambda: not site.cluster.json("weirctl", "balance", "status")["restored_wait"])
        put()
        assert shards() == before
        assert sorted(site.cluster.run("weir", "get", "clicks").stdout.split()) == sorted(lines)
    assert sorted(site.queue("receive", "clicks/work", "--count", str(len(lines)), "--wait", "20s").stdout.split()) == sorted(lines)
    site.wait_healthy()


@pytest.mark.parametrize("unfinished_in", ["backup", "copy"])
def test_a_restore_finishes_a_reshard(site, unfinished_in):
    def is_done():
        summary = (attempt(site.admin.kinesis.describe_stream_summary, StreamName="clicks") or {}).get("StreamDescriptionSummary", {})
        return (summary.get("StreamStatus"), summary.get("OpenShardCount")) == ("ACTIVE", 3)

    site.cluster.create("clicks", 2)
    site.cluster.run("weir", "put", "clicks", stdin="before\n")
    if unfinished_in == "copy":
        site.back_up()
    site.each("kill", *BROKERS[1:])
    site.ctl("stream", "reshard", "clicks", "3", "--no-wait")
    if unfinished_in == "backup":
        site.back_up()
        site.each("start", *BROKERS[1:])
        wait_for("it is resharded", 60, is_done)
    site.restore(lambda: site.each("start", *BROKERS[1:] if unfinished_in == "copy" else ()))
    site.wait_restored()
    wait_for("it is resharded", 60, is_done)
    site.cluster.run("weir", "put", "clicks", stdin="after\n")
    assert sorted(site.cluster.run("weir", "get", "clicks").stdout.split()) == ["after", "before"]
    site.wait_healthy()


@pytest.mark.parametrize("returns", ["before", "after"])
def test_a_broker_that_missed_a_creation_gets_its_replicas_after_a_restore(site, returns):
    site.cluster.create("clicks", 1)
    site.each("kill", "broker-3")
    site.ctl("shard", "split", "clicks", "0")
    site.cluster.run("weir", "put", "clicks", stdin="before\n")
    site.back_up()
    site.restore(lambda: site.each("start", *["broker-3"] if returns == "before" else ()))
    site.wait_restored()
    wait_for("the shards have leaders", 60, lambda: all(shard["leader"] for shard in site.cluster.shards("clicks")))
    if returns == "after":
        site.each("start", "broker-3")
    site.cluster.wait_in_sync("clicks")
    site.each("kill", "broker-1")
    site.cluster.run("weir", "put", "clicks", stdin="after\n")
    assert sorted(site.cluster.run("weir", "get", "clicks").stdout.split()) == ["after", "before"]


def test_a_restore_passes_shards_that_have_expired_since(site, monkeypatch):
    site.cluster.create("clicks", 1)
    site.back_up()
    for shard in "0", "1":
        site.ctl("shard", "split", "clicks", shard)
    site.restart_later(monkeypatch, 2, *site.cluster.names())
    wait_for("the parents are deleted", 120, lambda: len(site.cluster.paths("broker-1", "shards/[0-9]*")) == 3)
    for action in "term", "start":  # one whose clock jumped before the controller's would be unfit for five minutes
        site.each(action, *BROKERS)
    lines = [str(number) for number in range(10, 60)]
    site.cluster.run("weir", "put", "clicks", stdin="\n".join(lines))
    site.restore()
    site.wait_restored()
    assert sorted(site.cluster.run("weir", "get", "clicks").stdout.split()) == lines
    site.wait_healthy()


def test_a_restore_keeps_a_retention_that_was_raised_since(site, monkeypatch):
    site.cluster.create("clicks", 1)
    site.back_up()
    site.ctl("stream", "retention", "clicks", "168h")
    site.cluster.run("weir", "put", "clicks", stdin="old\n")
    site.each("term", *site.cluster.names())
    for name, value in {"LD_PRELOAD": FAKETIME, "FAKETIME": "+2d", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}.items():
        monkeypatch.setenv(name, value)
    site.each("start", *site.cluster.names())
    site.restore()
    site.wait_restored()
    assert site.cluster.run("weir", "get", "clicks").stdout == "old\n"


def test_no_shard_is_split_until_every_broker_has_reported(site):
    site.cluster.create("clicks", 1)
    site.back_up()
    site.ctl("shard", "split", "clicks", "0")
    site.cluster.run("weir", "put", "clicks", stdin="child\n")
    site.restore(lambda: site.each("kill", "broker-3"))
    site.wait_restored()
    assert "broker-3 must first report" in site.ctl("shard", "split", "clicks", "1", check=False).stderr
    assert site.cluster.run("weir", "get", "clicks").stdout == "child\n"


def test_the_copy_moves_to_a_disk_that_takes_it(site):
    def wait_stored(disk, queue):
        site.queue("create", queue)
        wait_for(f"{disk} has {queue}", 60, lambda: (disk / "escrow").is_file() and queue.encode() in (disk / "escrow").read_bytes())

    first, second = site.dir / "broker-1/data", site.dir / "broker-1/second"
    site.back_up()
    site.cluster.configure("broker-1", f"data-dir = {first}, {second}\ngroups-per-dir = 1")
    wait_stored(first, "earliest")
    for disk in first, second:
        (disk / "escrow.new").mkdir()
    (first / "escrow").unlink()
    site.queue("create", "unstored")
    wait_until(lambda: "broker-1 cannot store its copy" in site.health(), 60, site.health, every=1)
    (first / "escrow.new").rmdir()
    wait_stored(first, "earlier")
    site.wait_healthy()
    (second / "escrow.new").rmdir()
    first.rename(site.dir / "dead")
    wait_stored(second, "later")

    def leave_only_that_copy():
        site.each("term", *BROKERS)
        for broker in BROKERS[1:]:
            (site.dir / broker / "data/escrow").unlink()

    site.restore(leave_only_that_copy)
    site.each("start", *BROKERS)
    site.wait_restored()
    assert "later" in site.queue("list").stdout


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return crc ^ 0xffffffff


def test_copies_with_a_wrong_signature_are_not_used(site):
    copies = [site.dir / broker / "data/escrow" for broker in BROKERS]
    site.queue("create", "jobs")
    site.back_up()
    site.queue("create", "later")
    site.send("jobs", "kept")
    site.restore(lambda: site.each("term", *BROKERS))
    for path in copies:
        data = bytearray(path.read_bytes())
        end = 8 + struct.unpack_from("<I", data)[0]
        data[end - 1] ^= 1
        struct.pack_into("<I", data, 4, crc32c(data[8:end]))
        path.write_bytes(data)
    site.each("start", *BROKERS)
    wait_for("all are rejected", 60, lambda: site.cluster.log("controller-1").count("cannot be used") == 3)
    site.each("term", *BROKERS)
    for path in copies:
        path.unlink()
    site.each("start", *BROKERS)
    site.expect("jobs", "kept")
    assert len(site.admin.sqs.list_queues()["QueueUrls"]) == 1
    assert "no broker had a copy of the permissions" in site.ctl("events").stdout


# ---- giving up ----

def test_a_ledger_that_cannot_be_loaded_gives_up_its_damage(site):
    for queue in "emptied", "neighbour.fifo":
        site.queue("create", queue, "--keep", "0")
    ledger, = site.ledgers()
    site.send("neighbour.fifo", "before")
    site.send("emptied", "x" * 3000)
    site.expect("emptied", "x" * 3000)
    site.send("neighbour.fifo", "behind")
    site.damage(ledger, 3000)
    wait_until(lambda: ledger["name"] in site.health() and "neighbour.fifo" in site.health(), 90, site.health, every=1)
    wait_for("its queues are named", 30, lambda: "neighbour.fifo" in site.ledgers()[0]["error"])
    site.queue("create", "new", "--keep", "0")
    site.send("new", "works")
    assert "--accept-loss" in site.ctl("queue", "give-up", ledger["name"], "--damage", check=False).stderr
    assert site.give_up(ledger, "--damage") == {"emptied": (0, 0), "neighbour.fifo": (0, 2)}
    site.each("kill", *BROKERS)
    site.each("start", *BROKERS)
    site.send("neighbour.fifo", "after")
    site.expect("neighbour.fifo", "before", "behind", "after")
    site.wait_healthy()


def test_a_damaged_body_blocks_no_other(site):
    for queue in "jobs", "busy":
        site.queue("create", queue, "--keep", "0")
    ledger, = site.ledgers()
    site.send("jobs", "before")
    site.send("jobs", "x" * 3000)
    site.send("jobs", "behind")
    site.queue("bench", "busy", "--receivers", "0", "--count", "60", "--size", "100KiB", "--batch", "1")  # up to a snapshot
    site.damage(ledger, 3000)
    wait_for("a peek passes it", 90, lambda: "behind" in site.queue("peek", "jobs", check=False).stdout)
    site.expect("jobs", "before", "behind")
    wait_until(lambda: "messages are damaged" in site.health(), 90, site.health, every=1)
    assert site.give_up(ledger, "--damage") == {"jobs": (1, 0), "busy": (0, 60)}
    site.wait_healthy()


def test_parts_are_given_up(site):
    for queue in "pay.fifo", "neighbour":
        site.queue("create", queue, "--keep", "0", *(["--deduplication-scope", "group"] if "." in queue else []))
        site.send(queue, "one", "two")
    shared, = site.ledgers()
    site.ctl("queue", "parts", "pay.fifo", "2")
    site.send("pay.fifo", "three")
    assert site.give_up(shared, "--queue", "pay.fifo") == {"pay.fifo": (2, 0)}
    site.expect("neighbour", "one", "two")
    unused = next(ledger for ledger in site.ledgers()[1:]
                  if site.cluster.json("weirctl", "queue", "give-up", ledger["name"], "--all", "--dry-run")["parts"][0]["lost"] == 0)
    site.give_up(unused, "--all")
    site.send("pay.fifo", "four")
    site.expect("pay.fifo", "three", "four")

    site.each("kill", *BROKERS)
    wait_for("no leader", 60, lambda: "broker-1" in site.health())
    for broker in BROKERS:
        shutil.rmtree(site.dir / broker / "data")
    site.each("start", *BROKERS)
    wait_for("the brokers are back", 60, lambda: attempt(lambda: site.ctl("stream", "create", "probe")))
    for ledger in site.ledgers():
        assert set(site.give_up(ledger, "--all").values()) == {(None, 0)}
    for queue in "pay.fifo", "neighbour":
        site.send(queue, "anew")
        site.expect(queue, "anew")
    site.wait_healthy()


def test_a_part_is_given_up_at_the_limit_of_parts(site):
    site.queue("create", "jobs")
    site.send("jobs", "kept")
    for parts in "32", "16", "8", "4", "1", "2":
        site.ctl("queue", "parts", "jobs", parts)
    assert "at most 64 parts" in site.ctl("queue", "parts", "jobs", "1", check=False).stderr
    site.ctl("queue", "give-up", site.ledgers()[-1]["name"], "--all", "--accept-loss")
    site.send("jobs", "after")
    site.expect("jobs", "kept", "after")


def test_shards_without_a_survivor_start_empty(site):
    def carry(body):
        site.cluster.run("weir", "put", "plain", stdin=f"{body}\n")
        for name in topics:
            site.publish(name, body)
            site.expect(name, body)

    def rejection(*options, stream="plain"):
        return site.ctl("shard", "force-recover", stream, "0", *options, check=False).stderr

    def advice(command):
        return [found.split() for found in re.findall(rf"weirctl ({command} \S+ (?:\d+ )?--\S+) --dry-run", " ".join(site.health().split()))]

    topics = "news", "orders.fifo"
    site.cluster.create("plain", 1)
    for name in topics:
        site.topic(name)
    carry("before")
    assert "needs no forced recovery" in rejection("--empty", "--accept-loss", "--insist")
    site.each("kill", *BROKERS)
    wait_for("no leader", 60, lambda: "broker-1" in site.health())
    assert not advice("shard force-recover")
    for broker in BROKERS:
        shutil.rmtree(site.dir / broker / "data")
    site.each("start", *BROKERS)
    wait_until(lambda: len(advice("shard force-recover")) == 2, 30, site.health, every=1)
    assert "start the brokers" not in site.health()
    assert "--accept-loss" in rejection("--empty")
    assert "no archive" in rejection("--from-archive", "--accept-loss")
    assert "give-up" in rejection("--empty", "--accept-loss", stream=site.ledgers()[0]["name"])

    for command in advice("queue give-up"):
        site.ctl(*command, "--accept-loss")
    site.publish("orders.fifo", "meanwhile")
    while commands := advice("shard force-recover"):
        for command in commands:
            assert "Nothing was changed" in site.ctl(*command, "--dry-run").stdout
            site.ctl(*command, "--accept-loss")
    site.expect("orders.fifo", "meanwhile")
    carry("after")
    site.each("kill", "delivery-1", "controller-1", *BROKERS)
    site.each("start", "controller-1", *BROKERS, "delivery-1")
    site.cluster.wait_in_sync("plain")
    assert site.cluster.run("weir", "get", "plain").stdout.split() == ["after"]


@pytest.mark.cluster(controllers=1, brokers=6, deliveries=1, settings=["journal-files=3", "ring-bytes=16MiB"])
def test_a_fifo_topic_does_not_wait_for_a_former_stream_that_was_lost(site):
    def last_place():
        stream = re.findall(r"_weir_topics@\d+", site.ctl("topic", "describe", "t.fifo", "--json").stdout)[-1]
        shard, = site.cluster.shards(stream)
        return stream, {replica["broker"] for replica in shard["replicas"]}

    site.each("kill", "delivery-1")
    site.topic("t.fifo", ArchivePolicy='{"MessageRetentionPeriod": "10"}')
    site.publish("t.fifo", "lost")
    former, lost = last_place()
    wait_until(lambda: (site.cluster.shards(former)[0]["commit"] or 0) > 1, 30, lambda: f"not relayed: {site.cluster.shards(former)}")
    site.set_topic("t.fifo", "ArchivePolicy", '{"MessageRetentionPeriod": "11"}')
    present, kept = last_place()
    assert not lost & kept, "a new stream goes to the brokers with the fewest replicas"
    site.publish("t.fifo", "kept")
    wait_until(lambda: (site.cluster.shards(present)[0]["commit"] or 0) > 1, 30, lambda: f"not relayed: {site.cluster.shards(present)}")
    site.each("kill", *lost)

    def failed_over():
        site.ctl("cluster", "consent-failover", check=False)
        return not any(replica["alive"] for replica in site.cluster.shards(former)[0]["replicas"])

    wait_for("the brokers count as dead", 60, failed_over)
    recover = "shard", "force-recover", former, "0", "--empty", "--accept-loss"
    assert "--insist" in site.ctl(*recover, check=False).stderr
    site.ctl(*recover, "--insist")
    site.each("start", *lost, "delivery-1")
    site.expect("t.fifo", "kept")


# ---- former keys ----

@pytest.mark.cluster(deliveries=1)
def test_a_former_cluster_key_is_retired(site, subscriber):
    def restart(*names):
        site.each("term", *names)
        site.each("start", *names)

    def health():
        return " ".join(site.health().split())

    sns, path, new = site.admin.sns, site.dir / "cluster-key", "ab" * 32 + "\n"
    site.queue("create", "jobs")
    site.send("jobs", "encrypted")
    site.ctl("delivery", "target", "create", "store", "--s3", subscriber.url.removesuffix("/hook"),
             env=site.cluster.env | {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret"})
    subscriber.url = subscriber.url.replace("//", "//name:word@")
    subscriber.subscribe(sns, sns.create_topic(Name="news")["TopicArn"])

    path.write_text(new + path.read_text())
    site.each("term", "controller-3")
    restart("controller-1", "controller-2")
    wait_until(lambda: "controller-3 does not run with the same first key" in health(), 60, health, every=1)
    for kind in "access keys", "token keys", "ring keys", "definitions", "topic signing keys", "subscriber passwords":
        assert f"of {kind}" in health()
    site.each("start", "controller-3")
    wait_for("all is sealed anew", 60, lambda: "no secret needs a former cluster key" in site.ctl("events").stdout)
    site.back_up()
    site.queue("create", "later")
    site.send("later", "from the copy")

    path.write_text(new)
    site.restore(lambda: site.each("term", *BROKERS, "delivery-1"))
    site.each("start", *BROKERS, "delivery-1")
    site.expect("jobs", "encrypted")
    site.expect("later", "from the copy")
    site.publish("news", "signed")
    assert "bmFtZTp3b3Jk" in str(subscriber.next("Notification")["headers"])
    site.wait_healthy()


def test_nothing_needs_a_former_key_without_messages(site, monkeypatch):
    names = "news", "orders.fifo"
    for alias in "former", "next":
        site.ctl("keyring", "create", "--alias", alias)

    def carry(body):
        for name in names:
            site.publish(name, body)
            site.expect(name, body)
            site.send(name, f"{body}, sent")
            site.expect(name, f"{body}, sent")
            site.admin.sqs.get_queue_attributes(QueueUrl=name, AttributeNames=["All"])

    for name in names:
        site.topic(name, KmsMasterKeyId="alias/former")
        site.admin.sqs.set_queue_attributes(QueueUrl=name, Attributes={"KmsMasterKeyId": "alias/former"})
    carry("first")
    for name in names:
        site.set_topic(name, "KmsMasterKeyId", "alias/next")
        site.admin.sqs.set_queue_attributes(QueueUrl=name, Attributes={"KmsMasterKeyId": "alias/next"})
    former = next(ledger for ledger in site.ledgers() if ledger["key"])
    for _ in range(3):  # each takes a report of its leader
        site.ctl("queue", "give-up", former["name"], "--all", "--dry-run")
    site.ctl("keyring", "disable", "alias/former")
    wait_for("the key is out of use", 30, lambda: any(ledger["error"] for ledger in site.ledgers()))
    carry("disabled")
    site.each("kill", "delivery-1", *BROKERS)
    site.each("start", *BROKERS, "delivery-1")
    carry("restarted")
    site.wait_healthy()

    site.admin.kms.schedule_key_deletion(KeyId=former["key"], PendingWindowInDays=7)
    site.restart_later(monkeypatch, 8, *site.cluster.names(), "delivery-1")
    wait_for("its parts are dropped", 120, lambda: not any(ledger["parts"] for ledger in site.ledgers() if ledger["key"] == former["key"]))
    for name in names:
        site.send(name, "destroyed")
        assert "destroyed" in site.queue("receive", name, "--count", "1", "--wait", "20s").stdout


# ---- retention ----

def test_a_raised_retention_brings_nothing_back_after_a_failover(site):
    site.admin.sqs.create_queue(QueueName="jobs", Attributes={"MessageRetentionPeriod": "60"})
    site.send("jobs", "old")
    time.sleep(45)
    site.send("jobs", "young")
    leader, = {ledger["leader"] for ledger in site.ledgers() if ledger["parts"]}
    majority = leader, next(name for name in BROKERS if name != leader)
    site.each("kill", *majority)  # so that no leader sees the messages expire
    time.sleep(18)
    site.queue("set", "jobs", "--retention", "1h")
    site.each("start", *majority)
    site.expect("jobs", "young")
