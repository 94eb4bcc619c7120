"""What a team's resources cause is charged to the team and counts against its quotas, and a full team frees its space by itself."""
import json
import os
import time

import pytest
from botocore.exceptions import ClientError
from harness import attempt, policy, tenants, unique, wait_for, wait_until
from harness.base import expect_throughout

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, analysts=1, settings=["limit-operations=off"])
KIB, MIB, HOUR_MS = 1 << 10, 1 << 20, 3600_000
GROUPING = """CREATE TABLE visits (visit INT, detail STRING, pt AS PROCTIME()) WITH ('stream' = '{input}');
CREATE STREAM counts WITH ('stream' = '{team}-counts') AS
SELECT visit, COUNT(*) AS n, MAX(detail) AS detail FROM visits GROUP BY visit, TUMBLE(pt, INTERVAL '1' HOUR);"""


def new_team(cluster, *quotas):
    cluster.run("weirctl", "team", "set", team := unique("team"), "--prefix", f"{team}-", *quotas)
    return team


def use_of(cluster, team):
    return cluster.json("weirctl", "team", "describe", team)


def rejection(call, **arguments):
    try:
        call(**arguments)
    except ClientError as error:
        return error.response["Error"]["Message"]
    return None


def usage_of(cluster, team):
    """The rows by resource, and the time up to which they count."""
    usage = cluster.json("weirctl", "usage", "--from", "1d", "--team", team)
    return {f"{row['kind']}/{row['name']}": row for row in usage["rows"]}, usage["recorded_until_ms"]


def expect_amounts(cluster, team, wanted):
    def found():
        rows, _ = usage_of(cluster, team)
        return {name: {unit: rows.get(name, {}).get(unit) for unit in amounts} for name, amounts in wanted.items()}
    wait_until(lambda: found() == wanted, 60, lambda: f"{found()} instead of {wanted}", every=0.5)


def expect_levels(cluster, team, wanted):
    """`wanted` has the level of each resource and unit."""
    def measure():
        old, old_ms = usage_of(cluster, team)
        time.sleep(3)
        new, new_ms = usage_of(cluster, team)
        return {(name, unit): (new.get(name, {}).get(unit, 0) - old.get(name, {}).get(unit, 0)) * HOUR_MS / (new_ms - old_ms) for name, unit in wanted}
    wait_until(lambda: measure() == pytest.approx(wanted, rel=0.01), 60, lambda: f"{measure()} instead of {wanted}")


def start_grouping(cluster, team, tasks):
    """Returns its input, which is not the team's."""
    cluster.create(source := unique("visits"), 2)
    cluster.create(f"{team}-counts", 1)
    cluster.run("weirctl", "sql", "create", f"{team}-count", "-", "--from", "trim-horizon", "--tasks", tasks,
                stdin=GROUPING.format(input=source, team=team))
    return source


def put_visits(cluster, stream, first, count):
    cluster.run("weir", "put", stream, stdin="".join(json.dumps({"visit": n, "detail": os.urandom(2000).hex()}) + "\n" for n in range(first, first + count)))


def task_count(cluster, team):
    return len(cluster.json("weirctl", "sql", "describe", f"{team}-count")["tasks"])


def test_messages_count_with_their_attributes_and_notifications(admin, subscribers):
    cluster, team = admin.cluster, new_team(admin.cluster)
    queue, topic = admin.sqs.create_queue(QueueName=f"{team}-jobs")["QueueUrl"], admin.sns.create_topic(Name=f"{team}-news")["TopicArn"]
    attributes, size = {"a": {"DataType": "String", "StringValue": "y" * 70_000}}, 1 + len("aString") + 70_000
    admin.sqs.send_message(QueueUrl=queue, MessageBody="x", MessageAttributes=attributes)
    assert admin.sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=20)["Messages"]
    admin.sqs.create_queue(QueueName=(inbox := unique("inbox")))
    tenants.subscribe(admin, topic, inbox)
    for _ in range(2):
        subscribers().subscribe(admin.sns, topic)
    admin.sns.publish(TopicArn=topic, Message="x", MessageAttributes=attributes)
    admin.sns.publish(TopicArn=topic, Message="small")
    expect_amounts(cluster, team, {
        f"queue/{team}-jobs": {"put_bytes": size, "read_bytes": size, "requests": 4},
        f"topic/{team}-news": {"put_bytes": size + 5, "notifications": 3 * 3, "http_notifications": 2 * 3, "notified_bytes": 3 * (size + 5),
                               "delivered_bytes": 0}})


def test_payload_units_and_the_hours_of_consumers_on_demand_streams_and_archives(admin):
    cluster, team = admin.cluster, new_team(admin.cluster)
    cluster.create(stream := f"{team}-orders", 3)
    records = [{"PartitionKey": "k", "Data": "x" * size} for size in (1, 25 * KIB - 1, 25 * KIB, 100 * KIB)]
    assert admin.kinesis.put_records(StreamName=stream, Records=records)["FailedRecordCount"] == 0
    for consumer in "a", "b":
        wait_for("it is registered", 30, lambda name=consumer: attempt(
            admin.kinesis.register_stream_consumer, StreamARN=tenants.arn("kinesis", f"stream/{stream}"), ConsumerName=name))
    admin.kinesis.create_stream(StreamName=f"{team}-bursts", StreamModeDetails={"StreamMode": "ON_DEMAND"})
    for name, days in ("week", 7), ("day", 1), ("plain", 0):
        settings = {"ArchivePolicy": json.dumps({"MessageRetentionPeriod": days})} if days else {}
        topic = admin.sns.create_topic(Name=f"{team}-{name}", Attributes=settings)["TopicArn"]
        for _ in range(5):
            admin.sns.publish(TopicArn=topic, Message="x" * 200_000)
    expect_amounts(cluster, team, {f"stream/{stream}": {"payload_units": 1 + 1 + 2 + 5, "on_demand_hours": 0}})
    expect_levels(cluster, team, {(f"stream/{stream}", "consumer_shard_hours"): 6, (f"stream/{team}-bursts", "on_demand_hours"): 1,
                                  (f"topic/{team}-week", "stored_byte_hours"): 1e6, (f"topic/{team}-day", "stored_byte_hours"): 1e6,
                                  (f"topic/{team}-plain", "stored_byte_hours"): 0})


def test_a_mapping_has_the_team_of_its_source(admin, subscribers):
    cluster, team = admin.cluster, new_team(admin.cluster)
    queue = admin.sqs.create_queue(QueueName=f"{team}-jobs")["QueueUrl"]
    cluster.run("weirctl", "delivery", "target", "create", function := unique("resize"), "--function", subscribers(lambda request: (200, {})).url)
    mapping = admin.client("lambda").create_event_source_mapping(EventSourceArn=tenants.arn("sqs", f"{team}-jobs"), FunctionName=function)
    admin.sqs.send_message(QueueUrl=queue, MessageBody="x" * 1000)
    expect_amounts(cluster, team, {f"delivery/mapping.{mapping['UUID']}": {"delivered_bytes": 1000}})


def test_tags_take_no_application_or_mapping_out_of_a_team_with_quotas(admin, subscribers):
    cluster, team, free = admin.cluster, unique("team"), unique("team")
    cluster.run("weirctl", "team", "set", team, "--tag", f"team={team}", "--stored-bytes", "1GiB")
    cluster.run("weirctl", "team", "set", free, "--tag", f"team={free}")
    sql, functions, name = admin.client("kinesisanalytics"), admin.client("lambda"), unique("tagged")
    application = sql.create_application(ApplicationName=name, Tags=[{"Key": "team", "Value": team}])["ApplicationSummary"]["ApplicationARN"]
    admin.sqs.create_queue(QueueName=name, tags={"team": team})
    cluster.run("weirctl", "delivery", "target", "create", name, "--function", subscribers(lambda request: (200, {})).url)
    mapping = functions.create_event_source_mapping(EventSourceArn=tenants.arn("sqs", name), FunctionName=name)["EventSourceMappingArn"]
    changes = (lambda: sql.tag_resource(ResourceARN=application, Tags=[{"Key": "team", "Value": free}]),
               lambda: sql.untag_resource(ResourceARN=application, TagKeys=["team"]),
               lambda: functions.tag_resource(Resource=mapping, Tags={"team": free}))
    for change in changes:
        assert f"out of team {team}" in str(rejection(change))
    sql.tag_resource(ResourceARN=application, Tags=[{"Key": "colour", "Value": "red"}])
    functions.tag_resource(Resource=mapping, Tags={"colour": "red"})
    cluster.run("weirctl", "team", "set", team, "--stored-bytes", "none")
    for change in changes:
        change()


def test_a_retention_by_size_frees_a_full_team(admin):
    team, kinesis = new_team(admin.cluster, "--stored-bytes", "2MiB"), admin.client("kinesis", attempts=1)
    admin.cluster.create(stream := f"{team}-logs", 1)

    def put():
        return rejection(kinesis.put_record, StreamName=stream, PartitionKey="k", Data=os.urandom(50 * KIB))
    wait_for("the team is full", 60, lambda: "retention-size" in str(put()))
    wait_for("health gives the same advice", 30, lambda: "retention-size" in admin.cluster.run("weirctl", "health", check=False).stdout)
    expect_throughout(2, put, "a full team has written")  # until every loop has heard
    said = admin.run("weir", "put", stream, "--give-up", "9s", stdin="late\n", check=False).stderr
    assert said.index("are holding records back") < said.index("the delivery timeout passed")
    admin.run("weirctl", "stream", "retention-size", stream, "1MiB")
    wait_for("the team writes again", 60, lambda: not put())


def test_sql_fills_its_teams_quota_waits_and_is_deleted(admin):
    cluster, team = admin.cluster, new_team(admin.cluster, "--stored-bytes", "1MiB", "--shards", "3")
    source = start_grouping(cluster, team, "2+2")
    wait_for("it says why it has one task", 60, lambda: f"Team {team} has 1 open shards" in cluster.run("weirctl", "sql", "describe", f"{team}-count").stdout)
    cluster.run("weirctl", "team", "set", team, "--shards", "5")
    wait_for("it has its tasks", 60, lambda: task_count(cluster, team) == 4)
    assert use_of(cluster, team)["shards"]["used"] == 5
    assert "quota of 5" in cluster.run("weirctl", "stream", "create", f"{team}-more", check=False).stderr
    expect_levels(cluster, team, {(f"sql/{team}-count", "shard_hours"): 4})

    put_visits(cluster, source, 0, 1000)
    kinesis, record = admin.client("kinesis", attempts=1), {"StreamName": f"{team}-counts", "PartitionKey": "k", "Data": "{}"}
    wait_for("the team is full", 60, lambda: "SQL applications" in str(rejection(kinesis.put_record, **record)))
    expect_throughout(2, lambda: rejection(kinesis.put_record, **record), "a full team has written")  # until every loop has heard

    def exchanged():
        return sum(s["bytes"] or 0 for s in cluster.json("weirctl", "stream", "list", "--all")["streams"] if s["name"].startswith("_weir_sql_rows"))
    before = exchanged()
    put_visits(cluster, source, 1000, 2000)
    expect_throughout(5, lambda: exchanged() < before + 3 * MIB, "the application goes on storing rows")
    cluster.run("weirctl", "team", "set", team, "--stored-bytes", "1GiB")
    wait_for("it goes on", 90, lambda: exchanged() > before + 3 * MIB)
    assert usage_of(cluster, team)[0][f"sql/{team}-count"]["stored_byte_hours"] > 0

    cluster.run("weirctl", "team", "set", team, "--stored-bytes", "1MiB")
    wait_for("it is full again", 30, lambda: rejection(kinesis.put_record, **record))
    cluster.run("weirctl", "sql", "delete", f"{team}-count", "--yes")
    wait_for("the team writes again", 30, lambda: not rejection(kinesis.put_record, **record))


def test_a_topic_counts_only_what_is_owed_or_archived(admin, subscribers):
    cluster, team = admin.cluster, new_team(admin.cluster, "--stored-bytes", "1MiB")
    owner = admin.user(policy(["sns:*", "sqs:*"]))
    topic = wait_for("the grants hold", 30, lambda: attempt(owner.sns.create_topic, Name=f"{team}-news"))["TopicArn"]
    sns, stuck = owner.client("sns", attempts=1), subscribers()

    def publish(to=topic):
        return rejection(sns.publish, TopicArn=to, Message=os.urandom(100 * KIB).hex())

    def topic_bytes():
        return use_of(cluster, team)["stored_bytes"]["topics"]

    def fill(to):
        wait_for("the team is full", 60, lambda: "archives or failing subscriptions" in str(publish(to)))

    for _ in range(15):
        wait_for("it is published", 30, lambda: not publish())
    wait_for("delivered messages do not count", 60, lambda: topic_bytes() == 0)

    subscription = stuck.subscribe(owner.sns, topic)
    stuck.respond = lambda request: 503
    fill(topic)
    expect_throughout(8, lambda: topic_bytes() > 0, "messages that a subscriber lacks do not count")
    owner.sns.unsubscribe(SubscriptionArn=subscription)
    wait_for("nothing is owed", 90, lambda: topic_bytes() == 0)

    kept = owner.sns.create_topic(Name=f"{team}-kept", Attributes={"ArchivePolicy": '{"MessageRetentionPeriod": 1}'})["TopicArn"]
    wait_for("the team has room", 30, lambda: not publish(kept))
    fill(kept)
    expect_throughout(12, lambda: topic_bytes() >= MIB, "an archive was trimmed, or does not count")
    owner.sns.set_topic_attributes(TopicArn=kept, AttributeName="ArchivePolicy", AttributeValue="{}")
    wait_for("the team writes again", 60, lambda: not publish())


def test_a_team_that_is_full_of_undelivered_messages_gets_them(admin):
    cluster, team = admin.cluster, new_team(admin.cluster, "--stored-bytes", "1GiB")
    topic, queue = admin.sns.create_topic(Name=f"{team}-news")["TopicArn"], admin.sqs.create_queue(QueueName=f"{team}-inbox")["QueueUrl"]
    tenants.subscribe(admin, topic, f"{team}-inbox")
    sqs, missing = admin.client("sqs", attempts=1), {os.urandom(100 * KIB).hex() for _ in range(15)}
    cluster.local("term", "delivery-1")
    for body in missing:
        admin.sns.publish(TopicArn=topic, Message=body)
    cluster.run("weirctl", "team", "set", team, "--stored-bytes", "1MiB")
    wait_for("the team is full", 30, lambda: rejection(sqs.send_message, QueueUrl=queue, MessageBody="probe"))
    cluster.local("start", "delivery-1")

    def consume():
        for message in admin.sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=1, MaxNumberOfMessages=10).get("Messages", []):
            admin.sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
            missing.discard(message["Body"])
        return not missing
    wait_for("all arrive", 90, consume)
    wait_for("the team writes again", 60, lambda: not rejection(sqs.send_message, QueueUrl=queue, MessageBody="probe"))
    name = cluster.json("weirctl", "topic", "describe", f"{team}-news")["streams"][-1]["stream"]
    wait_for("the disks are freed", 90, lambda: next(log["bytes"] for log in cluster.json("weirctl", "space")["logs"] if log["name"] == name) < 100 * KIB)
    assert "dropped" not in cluster.run("weirctl", "health", check=False).stdout


def test_a_team_that_is_full_of_undelivered_messages_gets_them_into_a_stream(admin):
    cluster, team = admin.cluster, new_team(admin.cluster, "--stored-bytes", "1GiB")
    topic, kinesis = admin.sns.create_topic(Name=f"{team}-news")["TopicArn"], admin.client("kinesis", attempts=1)
    cluster.create(stream := f"{team}-copies", 1)
    admin.run("weir", "topic", "subscribe", f"{team}-news", f"stream:{stream}", "--raw", "--filter", '{"wanted": ["yes"]}')
    cluster.local("term", "delivery-1")
    admin.sns.publish(TopicArn=topic, Message="the first", MessageAttributes={"wanted": {"DataType": "String", "StringValue": "yes"}})
    for _ in range(15):
        admin.sns.publish(TopicArn=topic, Message=os.urandom(100 * KIB).hex())
    cluster.run("weirctl", "team", "set", team, "--stored-bytes", "1MiB")
    wait_for("the team is full", 30, lambda: rejection(kinesis.put_record, StreamName=stream, PartitionKey="k", Data="probe"))
    cluster.local("start", "delivery-1")
    wait_for("it arrives", 90, lambda: "the first" in cluster.run("weir", "get", stream, "--from", "trim-horizon").stdout)


def test_a_new_archive_makes_no_messages_of_other_topics_count(admin):
    cluster, team = admin.cluster, new_team(admin.cluster, "--stored-bytes", "1GiB")
    busy, kept = (admin.sns.create_topic(Name=f"{team}-{name}")["TopicArn"] for name in ("busy", "kept"))
    admin.sns.publish(TopicArn=busy, Message=os.urandom(100 * KIB).hex())
    name = cluster.json("weirctl", "topic", "describe", f"{team}-busy")["streams"][-1]["stream"]
    wait_for("its size is known", 30, lambda: next(log["bytes"] or 0 for log in cluster.json("weirctl", "space")["logs"] if log["name"] == name) > 100 * KIB)
    wait_for("it is delivered", 60, lambda: use_of(cluster, team)["stored_bytes"]["topics"] == 0)
    for days in 1, 7:
        admin.sns.set_topic_attributes(TopicArn=kept, AttributeName="ArchivePolicy", AttributeValue=json.dumps({"MessageRetentionPeriod": days}))
        assert use_of(cluster, team)["stored_bytes"]["topics"] == 0


def test_fan_out_by_http_holds_publishes_back(admin, subscribers):
    team = new_team(admin.cluster, "--write-bytes", "10KiB")
    topic, sns = admin.sns.create_topic(Name=f"{team}-hooks")["TopicArn"], admin.client("sns", attempts=1)
    for _ in range(10):
        subscribers().subscribe(admin.sns, topic)
    admin.sqs.create_queue(QueueName=f"{team}-jobs")
    sns.publish(TopicArn=topic, Message="x" * 30 * KIB)
    wait_for("publishes wait", 30, lambda: "HTTP subscribers" in str(rejection(sns.publish, TopicArn=topic, Message="x")))
    admin.sqs.send_message(QueueUrl=f"{team}-jobs", MessageBody="x")
    wait_for("they go on", 90, lambda: not rejection(sns.publish, TopicArn=topic, Message="x"))


@pytest.mark.cluster(controllers=1, settings=["limit-operations=off"], controller_settings=["queues-max=10", "topics-max=10", "topics-bytes=64KiB"])
def test_no_team_uses_up_a_limit_of_the_cluster(own_cluster, own_admin):
    cluster, admin = own_cluster, own_admin
    first, second = new_team(cluster), new_team(cluster)
    cluster.run("weirctl", "cluster", "limits", "--on-demand-streams", "10", "--creating-streams", "100")
    sqs, sns, kinesis = (admin.client(service, attempts=1) for service in ("sqs", "sns", "kinesis"))
    for noun, create in (("queues", lambda name: rejection(sqs.create_queue, QueueName=name)),
                         ("topics", lambda name: rejection(sns.create_topic, Name=name)),
                         ("on-demand streams", lambda name: rejection(kinesis.create_stream, StreamName=name, StreamModeDetails={"StreamMode": "ON_DEMAND"}))):
        assert not any(create(f"{first}-{n}") for n in range(8))
        assert f"Team {first} may have 8 of the cluster's 10 {noun}" in create(f"{first}-more")
        assert not create(f"{second}-one")

    def subscribe(topic, number):
        return rejection(sns.subscribe, TopicArn=tenants.arn("sns", topic), Protocol="sqs", Endpoint=tenants.arn("sqs", f"inbox{number}"))
    assert f"Team {first} may have" in next(filter(None, (subscribe(f"{first}-0", n) for n in range(1000))))
    assert not subscribe(f"{second}-one", 0)
