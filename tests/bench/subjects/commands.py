"""Commands that search, decode, list and set up. There is a resource of each kind for each 250 records of the other subjects."""
import functools
import json

from harness.clients import policy, unique

from . import data
from .world import ALL, Row, World

world = functools.partial(World, console=True)


def searches(w, records):
    floor = w.command("get", w.scans(records), "--match", "no such text", lines=0)
    yield Row("`weir get --match` with classes", "command", w.command("get", w.scans(records), "--match", r"\w+-\d{5}", lines=0), "a fixed text", floor)


def encodings(w, records):
    text, stream = data.table(records), w.stream()
    floor = w.command("put", stream, "--rows", stdin=w.file(text.encode()))
    for name in "windows-1250", "utf-16le":
        cost = w.command("put", stream, "--rows", "--encoding", name, stdin=w.file(text.encode(name)))
        yield Row(f"`weir put --rows` in {name}", "command", cost, "UTF-8", floor)


def setup_files(w, records):
    def by_aws():
        for name in (f"{other}{n}" for n in numbers):
            w.aws.kinesis.create_stream(StreamName=name, ShardCount=1)
            w.aws.sqs.create_queue(QueueName=name, Attributes={"VisibilityTimeout": "120"})
            w.aws.iam.create_user(UserName=name)
            w.aws.iam.put_user_policy(UserName=name, PolicyName="p", PolicyDocument=policy("kinesis:PutRecord"))

    def describe():
        for name in names:
            w.aws.kinesis.describe_stream_summary(StreamName=name)
            w.aws.sqs.get_queue_attributes(QueueUrl=name, AttributeNames=["All"])
            w.aws.iam.get_user(UserName=name)

    numbers, prefix, other = range(max(records // 250, 1)), unique("file") + "-", unique("api") + "-"
    names = [f"{prefix}{n}" for n in numbers]
    path = w.dir / "weir.yaml"
    path.write_text(json.dumps({"streams": {name: {"shards": 1} for name in names}, "queues": {name: {"visibility": "2m"} for name in names},
                                "users": {name: {"allow": [f"put {name}"]} for name in names}}))
    applied, floor = w.cost(lambda: w.run("apply", path, "--yes"), ALL), w.least(describe, ALL)
    yield Row("`plan` without a difference", "command", w.command("plan", path, kinds=ALL), "describing each by AWS's APIs", floor)
    yield Row("`export`", "command", w.command("export", kinds=ALL), "describing each by AWS's APIs", floor)
    yield Row("`apply` of streams, queues and users", "command", applied, "creating them by AWS's APIs", w.cost(by_aws, ALL))


def lists(w, records):
    """A stream for each 50 records."""
    for _ in range(records // 50 - len(w.cluster.json("weir", "stream", "list")["streams"])):
        w.aws.kinesis.create_stream(StreamName=unique("listed"), ShardCount=1)
    floor = w.command("metrics", "controller-1")
    yield Row("`weirctl stream list`", "command", w.command("stream", "list"), "`weirctl metrics`", floor)


def credentials(w, records):
    """One of each kind for each 1,000 records."""
    def each(*words):
        return w.cost(lambda: [w.run(*(word.format(name) for word in words)) for name in names], ALL)

    names = [unique("person") for _ in range(max(records // 1000, 1))]
    floor = each("key", "create", "plain-{}")
    yield Row("`key create --allow`", "command", each("key", "create", "{}", "--allow", "put:orders"), "without a grant", floor)
    yield Row("`certificate issue`", "command", each("certificate", "issue", "{}", "--ca-dir", f"{w.cluster.dir}/certs"), "`key create`", floor)
    yield Row("`certificate revoke`", "command", each("certificate", "revoke", "{}"), "`key create`", floor)
    yield Row("`certificate list`", "command", w.command("certificate", "list", kinds=ALL), "`key list`", w.command("key", "list", kinds=ALL))


FUNCTIONS = searches, encodings, credentials, setup_files, lists
