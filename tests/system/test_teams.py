"""Teams, and their quotas on every protocol."""
import contextlib
import functools
import json
import os
import pathlib
import re
import time
import uuid

import pytest
from bad_input import certificate
from botocore.exceptions import ClientError
from wire import CREATE_STREAM, Wire, field

from harness import ACCOUNT, attempt, error_of, policy, tenants, unique, wait_for
from harness.base import expect_throughout
from harness.feeder import AckedFeeder

pytestmark = pytest.mark.cluster(deliveries=1, analysts=1, settings=["loops=2", "limit-operations=off"],
                                 controller_settings=["scaling-window=1s", "scaling-cooldown=1s"])
KIB = 1024
THROTTLED = {"kinesis": "ProvisionedThroughputExceededException", "sqs": "RequestThrottled", "fifo": "RequestThrottled", "sns": "Throttled",
             "fifo topic": "Throttled", "firehose": "ServiceUnavailableException"}


class Team:
    """Its resources' names begin with its own and a hyphen, or they have the tag team=NAME."""

    def __init__(self, admin, *quotas):
        self.admin, self.name = admin, unique("team")
        self.set("--prefix", f"{self.name}-", "--tag", f"team={self.name}", *quotas)

    def set(self, *options):
        self.admin.run("weirctl", "team", "set", self.name, *options)

    def use(self):
        return self.admin.json("weirctl", "team", "describe", self.name)

    def stream(self, shards=1):
        self.admin.cluster.create(name := unique(f"{self.name}-s"), shards)
        return name

    def findings(self):
        health = json.loads(self.admin.run("weirctl", "health", "--json", check=False).stdout)
        return {finding["code"] for finding in health["findings"] if finding["subject"]["name"] == self.name}


@pytest.fixture(scope="module")
def lake(admin, tmp_path_factory):
    admin.run("weirctl", "delivery", "target", "create", "lake", "--folder", str(tmp_path_factory.mktemp("lake")), "--buckets", "*")
    return {"RoleARN": f"arn:aws:iam::{ACCOUNT}:role/r", "BucketARN": "arn:aws:s3:::lake"}


def becomes_active(admin, stream):
    """Returns its open shards."""
    def summary():
        return admin.kinesis.describe_stream_summary(StreamName=stream)["StreamDescriptionSummary"]

    return wait_for(f"{stream} is active", 30, lambda: (now := summary())["StreamStatus"] == "ACTIVE" and now["OpenShardCount"])


def writers(admin, lake, name, team_tag=""):
    """Creates a resource of each kind. Returns, by kind, a function that writes a text to it without retries."""
    tags = {"team": team_tag}
    listed = [{"Key": "team", "Value": team_tag}]
    admin.kinesis.create_stream(StreamName=name, ShardCount=1, Tags=tags)
    admin.sqs.create_queue(QueueName=name, tags=tags)
    admin.sqs.create_queue(QueueName=f"{name}.fifo", Attributes={"FifoQueue": "true"}, tags=tags)
    topic = admin.sns.create_topic(Name=name, Tags=listed)["TopicArn"]
    admin.sns.create_topic(Name=f"{name}.fifo", Attributes={"FifoTopic": "true"}, Tags=listed)
    admin.firehose.create_delivery_stream(DeliveryStreamName=name, S3DestinationConfiguration=lake, Tags=listed)
    kinesis, sqs, sns, firehose = (admin.client(service, attempts=1) for service in ("kinesis", "sqs", "sns", "firehose"))
    made = {
        "kinesis": lambda text: kinesis.put_record(StreamName=name, PartitionKey="k", Data=text),
        "sqs": lambda text: sqs.send_message(QueueUrl=name, MessageBody=text),
        "fifo": lambda text: sqs.send_message(QueueUrl=f"{name}.fifo", MessageBody=text, MessageGroupId="g", MessageDeduplicationId=unique("d")),
        "sns": lambda text: sns.publish(TopicArn=topic, Message=text),
        "fifo topic": lambda text: sns.publish(TopicArn=f"{topic}.fifo", Message=text, MessageGroupId="g", MessageDeduplicationId=unique("d")),
        "firehose": lambda text: firehose.put_record(DeliveryStreamName=name, Record={"Data": text})}
    becomes_active(admin, name)
    for kind, write in made.items():
        wait_for(f"{kind} takes writes", 30, functools.partial(attempt, write, text="first"))
    return made


def rejection(call, *arguments, **named):
    """The error's code and message, or None if the call succeeds."""
    try:
        call(*arguments, **named)
    except ClientError as error:
        return f"{error.response['Error']['Code']}: {error.response['Error']['Message']}"
    return None


def fails(caller, *command, **options):
    result = caller.run(*command, check=False, **options)
    assert result.returncode != 0, result.stdout
    return result.stderr


def lines_of(admin, stream):
    return admin.run("weir", "get", stream, "--from", "trim-horizon").stdout.splitlines()


@pytest.mark.main
def test_only_an_operator_sets_and_deletes_teams(admin):
    team, owner = Team(admin, "--shards", "3", "--stored-bytes", "1GiB"), admin.user(policy(["kinesis:*", "sqs:*", "sns:*", "firehose:*"]))
    team.stream(2)
    team.set("--write-bytes", "1MiB", "--stored-bytes", "none")
    use = team.use()
    assert (use["prefixes"], use["tags"]) == ([f"{team.name}-"], [{"key": "team", "value": team.name}])
    assert (use["shards"], use["stored_bytes"]["quota"], use["write_bytes"]["quota"]) == ({"used": 2, "quota": 3}, None, KIB * KIB)
    assert "2 of 3" in admin.run("weirctl", "team", "list").stdout
    for command in ("set", team.name, "--shards", "none"), ("delete", team.name):
        assert "weir:OperateCluster" in fails(owner, "weirctl", "team", *command)
    assert "weir:DescribeCluster" in fails(owner, "weirctl", "team", "list")
    assert f"team {team.name} has the prefix" in fails(admin, "weirctl", "team", "set", "other", "--prefix", f"{team.name}-*")
    assert "needs a prefix or a tag" in fails(admin, "weirctl", "team", "set", "other", "--shards", "1")
    assert "a team's name has" in fails(admin, "weirctl", "team", "set", "a\nb", "--prefix", "a")
    assert not admin.run("weirctl", "team", "set", team.name, "--prefix", f"{team.name}-", "--tag", f"team={team.name}").stderr
    warnings = admin.run("weirctl", "team", "set", team.name, "--prefix", f"{team.name}-s").stderr
    assert f"no longer has the prefix {team.name}-*" in warnings and f"no longer has the tag team={team.name}" in warnings
    admin.run("weirctl", "team", "delete", team.name)
    assert "there is no team" in fails(admin, "weirctl", "team", "describe", team.name)
    team.stream(2)


@pytest.mark.main
def test_a_user_sets_limits_unless_an_operators_limit_or_a_quota_is_in_the_way(admin):
    team, owner = Team(admin), admin.user(policy("kinesis:*"))
    limits = "weirctl", "stream", "limits", team.stream()
    for size in "4MiB", "8MiB":
        owner.run(*limits, "--write-bytes", size)
    admin.run(*limits, "--write-records", "10", "--write-bytes", "cluster", "--iterator-calls", "none")
    for value in "11", "9", "none", "cluster":
        assert "write_records was set by an operator" in fails(owner, *limits, "--write-records", value)
    for size in "2MiB", "3MiB":
        owner.run(*limits, "--write-bytes", size, "--iterator-calls", "7", "--write-records", "10")
    assert "by an operator" in fails(owner, *limits, "--write-records", "11")
    admin.run(*limits, "--write-bytes", "3MiB")  # it keeps the value, and takes it over
    assert "write_bytes was set by an operator" in fails(owner, *limits, "--write-bytes", "4MiB")
    admin.run(*limits, "--write-records", "cluster")
    assert owner.json(*limits, "--write-records", "11")["write_records"] == 11
    team.set("--shards", "4")
    assert f"team {team.name}, which has a quota" in fails(owner, *limits, "--write-records", "12")
    assert "kinesis:UpdateStreamMode" in fails(admin.user(policy("kinesis:List*")), *limits, "--read-calls", "1")


def test_no_call_exceeds_the_quota_of_shards(admin, lake):
    team, kinesis = Team(admin, "--shards", "4"), admin.client("kinesis", attempts=1)
    firehose = admin.client("firehose", attempts=1)
    stream, outside = team.stream(2), unique("outside")
    kinesis.update_shard_count(StreamName=stream, TargetShardCount=4, ScalingType="UNIFORM_SCALING")
    assert "quota of 4" in fails(admin, "weirctl", "stream", "create", f"{team.name}-more", "--shards", "1")  # while that is under way
    assert becomes_active(admin, stream) == 4
    admin.cluster.create(outside, 1)
    shard = kinesis.list_shards(StreamName=stream, ShardFilter={"Type": "AT_LATEST"})["Shards"][0]
    for call, arguments in (
            (kinesis.create_stream, {"StreamName": f"{team.name}-more", "ShardCount": 1}),
            (kinesis.create_stream, {"StreamName": f"{team.name}-more", "StreamModeDetails": {"StreamMode": "ON_DEMAND"}}),
            (kinesis.create_stream, {"StreamName": "tagged", "ShardCount": 1, "Tags": {"team": team.name}}),
            (kinesis.add_tags_to_stream, {"StreamName": outside, "Tags": {"team": team.name}}),
            (kinesis.update_shard_count, {"StreamName": stream, "TargetShardCount": 5, "ScalingType": "UNIFORM_SCALING"}),
            (kinesis.split_shard, {"StreamName": stream, "ShardToSplit": shard["ShardId"],
                                   "NewStartingHashKey": str(int(shard["HashKeyRange"]["StartingHashKey"]) + 9)}),
            (firehose.create_delivery_stream, {"DeliveryStreamName": f"{team.name}-hose", "S3DestinationConfiguration": lake}),
            (firehose.create_delivery_stream, {"DeliveryStreamName": "hose", "S3DestinationConfiguration": lake,
                                               "Tags": [{"Key": "team", "Value": team.name}]})):
        assert str(rejection(call, **arguments)).startswith(f"LimitExceededException: Team {team.name} has 4 open shards"), arguments
    assert not {"hose", f"{team.name}-hose"} & set(admin.firehose.list_delivery_streams(Limit=100)["DeliveryStreamNames"])
    wait_for("they leave no stream", 30, lambda: not {"firehose.hose", f"firehose.{team.name}-hose"} & set(kinesis.list_streams()["StreamNames"]))
    assert "quota of 4" in fails(admin, "weirctl", "stream", "reshard", stream, "8")
    wait_for("health warns", 30, lambda: team.findings() == {"team_quota_near"})
    kinesis.delete_stream(StreamName=stream)
    team.stream(4)


def test_an_on_demand_stream_grows_up_to_the_quota(admin):
    team = Team(admin, "--shards", "3")
    stream = team.stream()
    admin.run("weirctl", "stream", "mode", stream, "on-demand")
    becomes_active(admin, stream)
    admin.run("weirctl", "stream", "limits", stream, "--write-records", "10")
    with AckedFeeder(admin.cluster, stream, 200, lambda number: f"k{number} 0", pause=0.05) as feeder:
        wait_for("it is split", 60, lambda: team.use()["shards"]["used"] == 3)
        expect_throughout(6, lambda: becomes_active(admin, stream) == 3, "it has more shards than its quota")
        team.set("--shards", "5")
        wait_for("it is split again", 60, lambda: becomes_active(admin, stream) == 5)
    feeder.check_stored()


def test_warm_throughput_needs_room_and_merges_make_it(admin):
    team = Team(admin, "--shards", "4")
    stream = team.stream(4)
    admin.run("weirctl", "stream", "reshard", stream, "2")
    admin.run("weirctl", "stream", "mode", warm := team.stream(2), "on-demand")
    becomes_active(admin, warm)
    admin.kinesis.update_account_settings(MinimumThroughputBillingCommitment={"Status": "ENABLED"})
    assert "quota of 4" in rejection(admin.client("kinesis", attempts=1).update_stream_warm_throughput, StreamName=warm, WarmThroughputMiBps=20)


@pytest.mark.main
def test_tags_take_nothing_out_of_a_team_with_quotas(admin, lake):
    team, free, name = Team(admin, "--write-bytes", "1MiB"), Team(admin), unique("tagged")
    writers(admin, lake, name, team.name)
    topic, other = tenants.arn("sns", name), [{"Key": "team", "Value": free.name}]
    changes = (
        functools.partial(admin.kinesis.add_tags_to_stream, StreamName=name, Tags={"team": free.name}),
        functools.partial(admin.kinesis.remove_tags_from_stream, StreamName=name, TagKeys=["team"]),
        functools.partial(admin.sqs.tag_queue, QueueUrl=name, Tags={"team": free.name}),
        functools.partial(admin.sqs.untag_queue, QueueUrl=name, TagKeys=["team"]),
        functools.partial(admin.sns.tag_resource, ResourceArn=topic, Tags=other),
        functools.partial(admin.sns.untag_resource, ResourceArn=topic, TagKeys=["team"]),
        functools.partial(admin.firehose.tag_delivery_stream, DeliveryStreamName=name, Tags=other),
        functools.partial(admin.firehose.untag_delivery_stream, DeliveryStreamName=name, TagKeys=["team"]))
    for change in changes:
        assert re.match(f"Invalid.*out of team {team.name}", str(rejection(change))), change
    admin.sqs.tag_queue(QueueUrl=name, Tags={"colour": "red"})
    team.set("--write-bytes", "none")
    for change in changes:
        change()
    assert team.use()["shards"]["used"] == 0


def test_the_manuals_grants_keep_a_team_within_its_quotas(admin):
    team, free, owner, outside = Team(admin, "--shards", "1"), Team(admin), admin.user(), unique("outside")
    for verb in "manage", "manage-queue", "manage-topic":
        admin.run("weirctl", "iam", "allow", owner.name, verb, f"{team.name}-*")
    own, create_stream = f"{team.name}-own", owner.client("kinesis", attempts=1).create_stream
    for name in outside, f"{own}-dead":
        admin.sqs.create_queue(QueueName=name)

    def redrive_to(queue):
        redrive = json.dumps({"deadLetterTargetArn": tenants.arn("sqs", queue), "maxReceiveCount": 1})
        return rejection(owner.sqs.set_queue_attributes, QueueUrl=own, Attributes={"RedrivePolicy": redrive})

    wait_for("the grants hold", 30, lambda: not rejection(owner.sns.create_topic, Name=own))
    owner.sqs.create_queue(QueueName=own)
    owner.kinesis.create_stream(StreamName=own, ShardCount=1, Tags={"team": free.name})
    assert "quota of 1" in rejection(create_stream, StreamName=f"{own}-more", ShardCount=1, Tags={"team": free.name})
    for call, arguments in ((create_stream, {"StreamName": outside, "ShardCount": 1}),
                            (owner.sqs.create_queue, {"QueueName": f"{outside}-more"}), (owner.sns.create_topic, {"Name": outside})):
        assert "not authorized" in rejection(call, **arguments)
    assert not redrive_to(f"{own}-dead") and "not authorized" in str(redrive_to(outside))


def test_a_client_cannot_pass_its_stream_off_as_one_of_firehose(admin, tmp_path):
    team, cluster = Team(admin, "--shards", "1"), admin.cluster
    cluster_id = uuid.UUID(cluster.json("weirctl", "cluster", "status")["cluster"])
    cluster.run("weirctl", "iam", "allow", "certificates", "manage", "firehose.mine")
    cert, key = certificate(str(tmp_path), f"{cluster.dir}/certs", "ann", f"spiffe://{cluster_id}/user/ann")
    port = re.search(r"^listen-port = (\d+)$", pathlib.Path(cluster.dir, cluster.active_controller(), "config").read_text(), re.M)[1]
    tag, for_firehose = field(44, field(1, "team") + field(2, team.name)), field(280, 1)
    with contextlib.closing(Wire(int(port), cluster.env, cert=cert, key=key, name="ann", cluster=cluster_id.bytes)) as wire:
        assert b"quota of 1" in wire.call(CREATE_STREAM, field(1, "firehose.mine") + field(2, 2) + tag + for_firehose, number=2)[1]


@pytest.mark.parametrize("selector", [pytest.param("tag", marks=pytest.mark.main), "prefix"])
def test_a_forgotten_queue_stops_its_own_team_on_every_protocol(admin, lake, selector):
    team = Team(admin, "--stored-bytes", "1MiB")
    name, forgotten = unique("tagged" if selector == "tag" else f"{team.name}-all"), f"{team.name}-forgotten"
    own, others = writers(admin, lake, name, team.name if selector == "tag" else ""), writers(admin, lake, unique("others"))
    admin.sqs.create_queue(QueueName=forgotten)
    admin.sqs.send_message(QueueUrl=forgotten, MessageBody="x" * 860 * KIB)
    wait_for("a warning before", 30, lambda: team.findings() == {"team_quota_near"})
    admin.sqs.send_message(QueueUrl=forgotten, MessageBody="x" * 200 * KIB)
    for kind, write in own.items():
        error = wait_for(f"{kind} is rejected", 30, functools.partial(rejection, write, "x"))
        assert THROTTLED[kind] in error and f"Team {team.name} has reached its quota of 1048576 stored bytes" in error
    record, = admin.kinesis.put_records(StreamName=name, Records=[{"PartitionKey": "k", "Data": "x"}])["Records"]
    assert record["ErrorCode"] == THROTTLED["kinesis"] and team.name in record["ErrorMessage"]
    assert "stored bytes" in fails(admin, "weir", "put", name, "--give-up", "1s", stdin=("x" * KIB + "\n") * 3000)
    assert "stored bytes" in fails(admin, "weir", "queue", "send", name, "--timeout", "1s", stdin="x\n")
    for write in others.values():
        write("x")
    assert team.findings() == {"team_storage_full"}
    assert lines_of(admin, name)[0] == "first"
    tenants.take(admin, name, "first")
    admin.sqs.purge_queue(QueueUrl=forgotten)
    for kind, write in own.items():
        wait_for(f"{kind} goes on", 30, functools.partial(attempt, write, "stored bytes", text="x"))
    assert team.findings() == set()


def test_streams_and_topics_count_as_stored_bytes(admin, lake):
    name = unique("early")
    write = writers(admin, lake, name)
    team = Team(admin)
    team.set("--prefix", name, "--stored-bytes", "1GiB")
    for topic in name, f"{name}.fifo":
        admin.sns.set_topic_attributes(TopicArn=tenants.arn("sns", topic), AttributeName="ArchivePolicy", AttributeValue='{"MessageRetentionPeriod": 1}')

    def stored(kind):
        return team.use()["stored_bytes"][kind] // (100 * KIB)

    write["kinesis"](os.urandom(100 * KIB))
    write["firehose"](os.urandom(100 * KIB))
    wait_for("both streams count", 30, lambda: stored("streams") == 2)
    for kind in "sns", "fifo topic":
        before = stored("topics")
        wait_for(f"{kind} counts", 30, lambda kind=kind, before=before: stored("topics") > before or not write[kind]("x" * 200 * KIB))
    admin.kinesis.delete_stream(StreamName=name)
    wait_for("a deleted stream does not", 30, lambda: stored("streams") == 1)


def test_sql_and_subscriptions_wait_for_a_full_team_and_lose_nothing(admin):
    team, topic, other = Team(admin), admin.sns.create_topic(Name=unique("news"))["TopicArn"], unique("other")
    application, queue, stream = tenants.application(admin, "SELECT m FROM s"), f"{team.name}-inbox", team.stream()
    for name in queue, other:
        admin.sqs.create_queue(QueueName=name)
        tenants.subscribe(admin, topic, name)
    admin.run("weir", "put", stream, stdin="filler\n")
    team.set("--prefix", f"{team.name}-", "--prefix", f"{application}-out", "--stored-bytes", "1")
    for broker in range(3):
        sqs = admin.client("sqs", attempts=1, broker=broker)
        wait_for("the team is full", 30, lambda sqs=sqs: rejection(sqs.send_message, QueueUrl=queue, MessageBody="probe"))
    expect_throughout(2, lambda: team.findings() == {"team_storage_full"}, "the team is not full")  # until every loop has heard
    tenants.put(admin, application, [{"m": f"row{n}", "n": n} for n in range(100)])
    admin.sns.publish(TopicArn=topic, Message="waits")
    tenants.take(admin, other, "waits")
    expect_throughout(3, lambda: not lines_of(admin, f"{application}-out"), "SQL has written beyond the quota")
    assert "waits" not in admin.run("weir", "queue", "peek", queue).stdout
    team.set("--stored-bytes", "none")
    tenants.take(admin, queue, "waits")
    wait_for("all rows arrive", 60, lambda: len(lines_of(admin, f"{application}-out")) >= 100)
    assert sorted(json.loads(line)["v"] for line in lines_of(admin, f"{application}-out")) == sorted(f"row{n}" for n in range(100))


def test_the_rate_holds_on_every_protocol(admin, lake):
    team = Team(admin)
    own, others = writers(admin, lake, f"{team.name}-all"), writers(admin, lake, unique("others"))
    for number, (kind, write) in enumerate(own.items()):
        team.set("--write-bytes", str(10000 + number))  # which forgives the last one's debt
        error = wait_for(f"{kind} is throttled", 30, functools.partial(rejection, write, "x" * 50 * KIB))
        assert THROTTLED[kind] in error and "bytes a second" in error
        others[kind]("x" * 50 * KIB)
    wait_for("health says so", 30, lambda: team.findings() == {"team_throttled"})
    assert team.use()["rejected_writes"] > 0


def test_denied_calls_use_none_of_the_rate(admin):
    team, stranger = Team(admin, "--write-bytes", "1KiB"), admin.user()
    record = {"StreamName": team.stream(), "PartitionKey": "k", "Data": "x" * 100 * KIB}
    for _ in range(5):
        assert error_of(stranger.kinesis.put_record, **record) == "AccessDeniedException"
    admin.client("kinesis", attempts=1).put_record(**record)


@pytest.mark.cluster()
def test_quotas_hold_through_failovers_and_without_controllers(own_admin):
    admin, cluster, rate = own_admin, own_admin.cluster, 100 * KIB
    slow, full, other = Team(admin, "--write-bytes", str(rate)), Team(admin, "--stored-bytes", "10KiB", "--shards", "1"), unique("other")
    flooded, filled, kinesis = slow.stream(3), full.stream(), admin.client("kinesis", attempts=1)
    cluster.create(other, 1)

    def put(stream):
        return rejection(kinesis.put_record, StreamName=stream, PartitionKey="k", Data=os.urandom(20 * KIB))

    def stays_full():
        expect_throughout(4, lambda: put(filled), "a full team has written")
        wait_for("a put is rejected for the quota", 30, lambda: "stored bytes" in put(filled))
        wait_for("others write", 30, lambda: not put(other))

    wait_for("the team is full", 30, lambda: put(filled))
    expect_throughout(2, lambda: put(filled), "a full team has written")
    began = time.monotonic()
    with AckedFeeder(cluster, flooded, 500, lambda number: f"k{number} 0 {'x' * 1000}", pause=0.05, limit=3000) as feeder:
        cluster.local("kill", active := cluster.active_controller())
        stays_full()
        cluster.local("start", active)
        leader = cluster.shards(filled)[0]["leader"]
        kinesis = admin.client("kinesis", attempts=1, broker=int(leader[-1]) % 3)
        cluster.local("kill", leader)
        stays_full()
        cluster.local("start", leader)
        wait_for("all are offered", 30, lambda: feeder.count == 3000)
    # Each of three loops and the restarted one may be a second and a batch ahead; shares overlap for some seconds after a failover.
    assert 3000 * 1000 < rate * (max(feeder.last.values()) - began + 4 + 4) + 4 * 130 * KIB
    feeder.check_stored()
    assert "quota of 1" in fails(admin, "weirctl", "stream", "create", f"{full.name}-more", "--shards", "1")
    for name in cluster.names()[:cluster.controllers]:
        cluster.local("kill", name)
    stays_full()
    wait_for("a team within its quotas writes", 30, lambda: not put(flooded))
