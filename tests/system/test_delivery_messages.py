"""Deliveries into queues and topics."""
import gzip
import hashlib
import json
import os
import signal
import time

import pytest

from harness import patient, policy, unique, wait_for, wait_until
from harness.flows import restart_later
from harness.registry import Registry, avro, avro_record
from harness.sql import lines

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1)
main = pytest.mark.main
KINDS = ["queue", "topic"]
REQUEST = {"queue": 500, "topic": 10}  # messages


class Delivery:
    """A stream, and a target that leads to the queue `self.to`: directly, or through a topic of that name."""

    def __init__(self, admin, kind, fifo=False, shards=1, exists=True):
        self.admin, self.cluster, self.kind, self.fifo, self.name = admin, admin.cluster, kind, fifo, unique("d")
        self.to = self.name + (".fifo" if fifo else "")
        self.cluster.create(self.name, shards)
        self.cluster.run("weirctl", "delivery", "target", "create", self.name, f"--{kind}", self.to)
        if exists:
            self.make()

    def make(self):
        self.admin.sqs.create_queue(QueueName=self.to, Attributes={"FifoQueue": "true"} if self.fifo else {})
        if self.kind == "topic":
            self.topic = self.admin.sns.create_topic(Name=self.to, Attributes={"FifoTopic": "true"} if self.fifo else {})["TopicArn"]
            self.admin.sns.subscribe(TopicArn=self.topic, Protocol="sqs", Endpoint=self.topic.replace(":sns:", ":sqs:"),
                                     Attributes={"RawMessageDelivery": "true"})

    def ctl(self, verb, *words, by=None, check=True):
        return (by or self.cluster).run("weirctl", "delivery", verb, self.name, *words, check=check)

    def create(self, *options, **how):
        return self.ctl("create", "--stream", self.name, "--target", self.name, "--interval", "200ms", *options, **how)

    def put(self, *records, key="k"):
        for data in records:
            self.admin.kinesis.put_record(StreamName=self.name, PartitionKey=key, Data=data)

    def waiting(self):
        return int(self.admin.sqs.get_queue_attributes(QueueUrl=self.to, AttributeNames=["All"])["Attributes"]["ApproximateNumberOfMessages"])

    def described(self):
        return self.cluster.json("weirctl", "delivery", "describe", self.name)

    def counts(self, **wanted):
        wait_until(lambda: (self.described().get("counts") or {}).items() >= wanted.items(), 90, self.described)

    def messages(self, count):
        wait_until(lambda: self.waiting() >= count, 90, self.described)
        return self.received()

    def received(self, *options):
        found = self.cluster.run("weir", "queue", "receive", self.to, "--delete", "--json", *options).stdout
        return [json.loads(line) for line in found.splitlines()]

    def bodies(self, count):
        return [message["body"] for message in self.messages(count)]

    def waits_for(self, text):
        def findings():
            return json.loads(self.cluster.run("weirctl", "health", "--json", "--timeout", "30s", check=False).stdout)["findings"]

        wait_until(lambda: any(self.name in (said := json.dumps(one)) and text in said for one in findings()), 120, findings)


def refusal(done):
    assert done.returncode != 0
    return done.stderr


@main
@pytest.mark.parametrize("kind", KINDS)
def test_the_records_that_match_become_messages(admin, kind):
    d = Delivery(admin, kind, shards=2)
    d.create("--filter", '{"odd": [true]}')
    d.cluster.run("weir", "put", d.name, stdin=lines({"id": i, "odd": i % 2 == 1} for i in range(60)))
    assert sorted(json.loads(body)["id"] for body in d.bodies(30)) == list(range(1, 60, 2))
    d.counts(delivered=30, filtered=30)
    assert "interval    " in d.ctl("describe").stdout


def kill_within_a_window(d):
    """Each record has many equal parts. Returns the messages by group."""
    parts, keys = {"queue": 330, "topic": 33}[d.kind], ["a", "b", "with a space", "é" * 100]
    sent = {key: [json.dumps({"n": n // 2}) for n in range(3 * parts)] for key in keys}
    d.put(b"\xff")
    for turn in range(3):
        for key in keys:
            d.put("\n".join(sent[key][turn * parts:(turn + 1) * parts]), key=key)
    pid, end = d.cluster.pid("delivery-1"), time.monotonic() + patient(60)
    os.kill(pid, signal.SIGSTOP)
    try:
        d.create("--split", "json")
        while d.waiting() < 2 * REQUEST[d.kind]:  # it runs only in short turns, so that it cannot finish unseen
            os.kill(pid, signal.SIGCONT)
            time.sleep(0.005)
            os.kill(pid, signal.SIGSTOP)
            assert time.monotonic() < end
    finally:
        d.cluster.local("kill", "delivery-1")
    assert d.waiting() < 12 * parts
    return {key if len(key) == 1 else hashlib.sha256(key.encode()).hexdigest(): sent[key] for key in keys}


def by_group(messages):
    groups = {}
    for message in messages:
        groups.setdefault(message["group"], []).append(message["body"])
    return groups


@pytest.mark.parametrize("kind", KINDS)
def test_fifo_repeats_nothing_after_a_kill_and_keeps_each_key_in_order(admin, kind):
    d = Delivery(admin, kind, fifo=True)
    try:
        sent = kill_within_a_window(d)
    finally:
        d.cluster.local("start", "delivery-1")
    d.counts(delivered=(total := sum(map(len, sent.values()))), rejected=1)
    assert by_group(d.messages(total)) == sent
    assert "twice" not in json.dumps(d.described())


@pytest.mark.parametrize("kind", KINDS)
def test_a_long_outage_repeats_one_request_at_most_and_health_says_so(own_admin, monkeypatch, kind):
    d = Delivery(own_admin, kind, fifo=True)
    sent = kill_within_a_window(d)
    restart_later(d.cluster, monkeypatch, 0.11)
    d.counts(delivered=(total := sum(map(len, sent.values()))), rejected=1)
    d.waits_for("may have stored records twice")
    found = by_group(d.received("--wait", "5s"))
    assert sum(map(len, found.values())) - total <= REQUEST[kind]
    for key, bodies in sent.items():  # all of them in order, with one step back at most
        same = len(os.path.commonprefix([bodies, found[key]]))
        assert len(found[key]) >= len(bodies) and found[key][len(found[key]) - len(bodies) + same:] == bodies[same:]


@pytest.mark.parametrize("kind", KINDS)
def test_records_are_decoded_and_unpacked_first(admin, kind):
    decoded, unpacked, rows = (Delivery(admin, kind, fifo=True) for _ in range(3))
    with Registry() as registry:
        registry.define(admin.cluster, schemas := unique("r"))
        first, second = (registry.add(schema) for schema in (avro_record("N", id="long"), avro_record("N", id="long", note="string")))
        decoded.put(first + avro(1), second + avro(2, "two"), '{"id": 3}', first + avro(4), second + avro(5, "five"))
        decoded.create("--registry", schemas, "--filter", '{"id": [{"anything-but": 4}]}')
        assert [json.loads(body) for body in decoded.bodies(4)] == [{"id": 1}, {"id": 2, "note": "two"}, {"id": 3}, {"id": 5, "note": "five"}]
    unpacked.put(gzip.compress(b'{"id":1}\n{"id":2}'), key="z")
    unpacked.create("--unpack", "gzip", "--split", "json")
    assert by_group(unpacked.messages(2)) == {"z": ['{"id":1}', '{"id":2}']}
    rows.put('[{"id":1},{"id":2}]', key="r")
    rows.create("--input-format", "json")
    assert by_group(rows.messages(2)) == {"r": ['{"id":1}', '{"id":2}']}


@pytest.mark.parametrize("kind", KINDS)
def test_it_waits_for_a_disabled_key_and_needs_the_permission_to_use_it(admin, kind):
    d, key = Delivery(admin, kind), admin.kms.create_key()["KeyMetadata"]["Arn"]
    if kind == "queue":
        admin.sqs.set_queue_attributes(QueueUrl=d.to, Attributes={"KmsMasterKeyId": key})
    else:
        admin.sns.set_topic_attributes(TopicArn=d.topic, AttributeName="KmsMasterKeyId", AttributeValue=key)
    keyless = admin.user(policy(["firehose:*", "kinesis:*", "weir:*", "sqs:*", "sns:*"]))
    assert "its key" in refusal(d.create(by=keyless, check=False))
    admin.kms.disable_key(KeyId=key)
    d.put("one")
    d.create()
    d.waits_for(f"{kind} {d.to}")
    admin.kms.enable_key(KeyId=key)
    assert d.bodies(1) == ["one"]
    d.counts(delivered=1, rejected=0)


def test_a_team_writes_only_under_its_prefix(admin):
    admin.run("weirctl", "team", "set", team := unique("team"), "--prefix", f"{team}-")
    member, own, other = admin.user(), f"{team}-a", Delivery(admin, "queue")
    admin.run("weirctl", "iam", "allow", member.name, "team", team)
    admin.run("weirctl", "delivery", "target", "create", own, "--queue", own)
    admin.run("weirctl", "delivery", "target", "create", f"{team}-b", "--queue", other.to)
    wait_for("the grant", 30, lambda: member.run("weir", "queue", "create", own, check=False).returncode == 0)
    member.run("weirctl", "stream", "create", own)
    create = "weirctl", "delivery", "create", own, "--stream", own, "--target"
    assert "sqs:SendMessage" in refusal(member.run(*create, f"{team}-b", check=False))
    member.run(*create, own)
    admin.kinesis.put_record(StreamName=own, PartitionKey="k", Data="one")
    assert member.run("weir", "queue", "receive", own, "--count", "1", "--wait", "1m").stdout == "one\n"


def test_a_rewind_sends_again_and_a_split_keeps_the_order(admin):
    d = Delivery(admin, "queue", fifo=True)
    d.put("1", "2")
    admin.kinesis.update_shard_count(StreamName=d.name, TargetShardCount=2, ScalingType="UNIFORM_SCALING")
    wait_for("the split", 60, lambda: len(d.cluster.shards(d.name)) > 1)
    d.put("3", "3")
    d.create()
    assert d.bodies(4) == ["1", "2", "3", "3"]
    d.ctl("rewind", "--from", "trim-horizon", "--yes")
    assert d.bodies(4) == ["1", "2", "3", "3"]


@pytest.mark.parametrize("kind", KINDS)
def test_what_cannot_be_a_message_is_rejected_and_kept(admin, kind):
    d = Delivery(admin, kind, fifo=True)

    def limit(size):
        if kind == "queue":
            admin.sqs.set_queue_attributes(QueueUrl=d.to, Attributes={"MaximumMessageSize": str(size)})

    limit(1024)
    d.put("first", b"\xff\xfe", b"a\x00b", "x" * 300_000, "last")
    d.create()
    d.counts(delivered=2, rejected=3)
    assert d.bodies(2) == ["first", "last"]
    kept = d.cluster.run("weirctl", "rejected", "list", "--delivery", d.name, "--json").stdout.splitlines()
    assert len(kept) == 3 and sum("UTF-8" in line for line in kept) == 2
    if kind == "queue":
        limit(1024 * 1024)
        retry = "weirctl", "rejected", "retry", "--delivery", d.name
        other = admin.user(policy(["firehose:*", "kinesis:*", "weir:*"]))
        wait_until(lambda: "sqs:SendMessage" in other.run(*retry, check=False).stderr, 30, lambda: other.run(*retry, check=False))
        wait_for("the retry", 60, lambda: "1 accepted" in d.cluster.run(*retry, check=False).stdout)
        assert [(message["group"], len(message["body"])) for message in d.messages(1)] == [("k", 300_000)]


def test_a_message_that_a_topic_denies_holds_up_no_other(admin):
    d = Delivery(admin, "topic")
    admin.sns.put_data_protection_policy(ResourceArn=d.topic, DataProtectionPolicy=json.dumps({
        "Name": "p", "Version": "2021-06-01", "Statement": [{
            "DataDirection": "Inbound", "Principal": ["*"], "Operation": {"Deny": {}},
            "DataIdentifier": ["arn:aws:dataprotection::aws:data-identifier/EmailAddress"]}]}))
    d.put("first", "from ann@example.com", "last")
    d.create()
    d.counts(delivered=2, rejected=1)
    assert sorted(d.bodies(2)) == ["first", "last"]


def test_it_waits_for_what_is_missing_and_at_a_loop(admin):
    queue, topic, loop = Delivery(admin, "queue", exists=False), Delivery(admin, "topic", exists=False), Delivery(admin, "topic")
    stream = admin.kinesis.describe_stream_summary(StreamName=loop.name)["StreamDescriptionSummary"]["StreamARN"]
    back = admin.sns.subscribe(TopicArn=loop.topic, Protocol="kinesis", Endpoint=stream)["SubscriptionArn"]
    for d in queue, topic, loop:
        d.put("one")
        d.create()
    queue.waits_for(f"queue {queue.to}")
    topic.waits_for(f"topic {topic.to}")
    loop.waits_for("without end")
    assert loop.waiting() == 0
    assert f"queue {queue.to}" in (done := queue.ctl("test", check=False)).stdout + refusal(done)
    queue.make()
    admin.sns.create_topic(Name=topic.to)
    admin.sns.unsubscribe(SubscriptionArn=back)
    assert queue.bodies(1) == loop.bodies(1) == ["one"]
    topic.counts(delivered=1)
    queue.ctl("test")
    loop.ctl("test")


@pytest.mark.parametrize("kind", KINDS)
def test_nobody_writes_where_they_could_not_themselves(admin, kind):
    own, other = Delivery(admin, kind), Delivery(admin, kind)
    action = {"queue": "sqs:SendMessage", "topic": "sns:Publish"}[kind]
    user = admin.user(policy(["firehose:*", "kinesis:*", "weir:*"]), policy(action, f"arn:aws:{action[:3]}:*:*:{own.to}"))
    wait_for("the user creates its own", 30, lambda: own.create(by=user, check=False).returncode == 0)
    own.put("one")
    assert own.bodies(1) == ["one"]

    def target(*words):
        return user.run("weirctl", "delivery", "target", *words, check=False)

    assert action in refusal(other.create(by=user, check=False))
    assert action in refusal(own.ctl("update", "--target", other.name, by=user, check=False))
    assert action in refusal(target("update", own.name, f"--{kind}", other.to))
    assert action in refusal(target("create", unique("t"), f"--{kind}", other.to))
    assert target("create", unique("t"), f"--{kind}", own.to).returncode == 0
    other.create()
    other.ctl("pause", by=user)
    for words in ("resume",), ("rewind", "--from", "trim-horizon", "--yes"), ("update", "--stream", own.name):
        assert action in refusal(other.ctl(*words, by=user, check=False))
    if kind == "queue":
        denial = json.loads(policy(action, effect="Deny", Principal={"AWS": user.arn}))
        admin.sqs.set_queue_attributes(QueueUrl=own.to, Attributes={"Policy": json.dumps(denial)})
        assert action in refusal(own.ctl("update", "--interval", "1s", by=user, check=False))


def test_options_that_do_not_apply_are_refused(admin, tmp_path):
    d = Delivery(admin, "queue")
    for option in (("--prefix", "a/"), ("--compression", "gzip"), ("--columns", "id int"), ("--table", "t"), ("--into", "s"), ("--retry", "1m"),
                   ("--backup", d.name), ("--through", d.name), ("--metadata", "k=key"), ("--unique-keys", "id"), ("--delimiter", "none")):
        assert option[0] in refusal(d.create(*option, check=False))
    for words in ("--queue", "stream/queue"), ("--topic", "a b"), ("--queue", "q", "--user", "u"), ("--topic", "t", "--region", "r"):
        assert words[-2] in refusal(d.cluster.run("weirctl", "delivery", "target", "create", unique("t"), *words, check=False))
    d.cluster.run("weirctl", "delivery", "target", "create", folder := unique("t"), "--folder", str(tmp_path))
    d.ctl("create", "--stream", d.name, "--target", folder)
    assert "create a new delivery" in refusal(d.ctl("update", "--target", d.name, check=False))
