"""Policies that fence something off: by a path, by a tag, or in the resource's own policy."""
import datetime
import json

import pytest

from harness import error_of, policy, unique, wait_for

from .entries import Route, is_denied
from .resources import TABLE, TRUST, Scene, arn
from .site import CLUSTER, document

pytestmark = pytest.mark.cluster(**CLUSTER)


@pytest.fixture
def scene(site):
    with Scene(site) as made:
        yield made


def all_but(scene, action, resource="*", **more):
    return scene.admin.user(policy("*"), policy(action, resource, "Deny", **more))


def equals(key, value):
    return {"StringEquals": {key: value}}


# ---- paths ----

def test_a_role_is_passed_with_its_path(scene):
    role = scene.admin.iam.create_role(RoleName=scene.target.name, Path="/finance/", AssumeRolePolicyDocument=TRUST)["Role"]["Arn"]

    def create(user, named=role):
        user.firehose.create_delivery_stream(DeliveryStreamName=unique("d"), ExtendedS3DestinationConfiguration=scene.s3 | {"RoleARN": named})

    def explain(user):
        return scene.admin.run("weirctl", "iam", "explain", user.name, "iam:PassRole", scene.target.name, check=False).stdout

    create(all_but(scene, "iam:PassRole", arn("iam", "role/sales/*")))
    for resource in arn("iam", "role/finance/*"), scene.target_role.arn:
        user = all_but(scene, "iam:PassRole", resource)
        assert is_denied(create, user) and is_denied(create, user, scene.target_role.arn)
        assert explain(user).startswith("denied")
    for exempt in role, scene.target_role.arn, arn("iam", "role/sales/*"):
        user = scene.admin.user(policy("*"), document([{"Effect": "Deny", "Action": "iam:PassRole", "NotResource": exempt}]))
        assert is_denied(create, user) == ("sales" in exempt)
    for resource in role, scene.target_role.arn:
        user = scene.admin.user(policy(["firehose:*", "weir:*"]), policy("iam:PassRole", resource))
        create(user)
        assert explain(user).startswith("allowed")


@pytest.mark.parametrize("kind", ["user", "group"])
def test_a_move_needs_the_new_path_too(scene, kind):
    name = {f"{kind.title()}Name": unique(kind)}
    getattr(scene.admin.iam, f"create_{kind}")(Path="/dev/", **name)
    update = getattr(scene.admin.user(policy("iam:Update*", arn("iam", f"{kind}/dev/*"))).iam, f"update_{kind}")
    update(NewPath="/dev/web/", **name)
    assert is_denied(lambda: update(NewPath="/admins/", **name))


def test_users_ask_about_themselves_only(scene):
    user = scene.admin.user(policy("iam:*", arn("iam", "user/${aws:username}")))
    barred = all_but(scene, "iam:*", user.arn)
    for ask in (lambda who, about: who.iam.get_access_key_last_used(AccessKeyId=about.key[0]),
                lambda who, about: who.iam.simulate_principal_policy(PolicySourceArn=about.arn, ActionNames=["sqs:ListQueues"])):
        ask(barred, barred)
        assert [is_denied(ask, *pair) for pair in ((user, user), (user, barred), (barred, user))] == [False, True, True]


def test_the_console_leaves_out_identities_that_are_denied(scene):
    call, hidden = Route("GET /streams/{stream}/access", ""), scene.admin.user(policy("*"))
    for user in hidden, all_but(scene, "iam:*", [hidden.arn, arn("iam", "group/*")]):
        page = json.loads(scene.site.send_as(user, call, call.request(scene))[1])
        names = {row["who"] for row in page["identities"]}
        assert user.name in names and page["complete"] == (hidden.name in names) == (user is hidden)


# ---- tags ----

def test_a_tag_in_another_case_hides_no_tag(scene):
    scene.admin.kinesis.add_tags_to_stream(StreamName=scene.stream.name, Tags={"Env": "dev", "env": "prod"})
    scene.admin.sqs.tag_queue(QueueUrl=scene.queue.url, Tags={"Env": "dev", "env": "prod"})
    for use in lambda who: who.kinesis.list_shards(StreamName=scene.stream.name), lambda who: who.sqs.list_queue_tags(QueueUrl=scene.queue.url):
        use(all_but(scene, "*", Condition=equals("aws:ResourceTag/env", "test")))
        for key in "env", "Env", "ENV":
            assert is_denied(use, all_but(scene, "*", Condition=equals(f"aws:ResourceTag/{key}", "prod")))
        assert is_denied(use, scene.admin.user(policy("*", Condition=equals("aws:ResourceTag/env", "dev"))))
        use(scene.admin.user(policy("*", Condition=equals("aws:ResourceTag/env", "prod"))))
    user = all_but(scene, "*", Condition=equals("aws:RequestTag/env", "prod"))
    assert is_denied(lambda: user.sqs.create_queue(QueueName=unique("q"), tags={"Env": "dev", "env": "prod"}))


def test_a_queues_policy_sees_its_tags_when_a_topic_sends(scene):
    admin, queue = scene.admin, scene.queue
    queue.set_policy(policy("sqs:SendMessage", queue.arn, Principal={"Service": "sns.amazonaws.com"}, Condition=equals("aws:ResourceTag/name", queue.tag)))
    admin.sns.subscribe(TopicArn=scene.topic.arn, Protocol="sqs", Endpoint=queue.arn)
    admin.sns.publish(TopicArn=scene.topic.arn, Message="tagged")
    wait_for("it arrives", 10, lambda: "tagged" in str(admin.sqs.receive_message(QueueUrl=queue.url, WaitTimeSeconds=1)))


def test_metrics_follow_the_tags_of_a_table(scene):
    name = scene.kcl_app.name
    tagged = equals("aws:ResourceTag/name", name)
    owner = scene.admin.user(policy("weir:DescribeCluster"), policy("dynamodb:*", Condition=tagged))
    metrics = "weirctl", "metrics", "controller-1"
    wait_for("it has metrics", 20, lambda: name in scene.admin.run(*metrics).stdout)
    assert [name in user.run(*metrics).stdout for user in (all_but(scene, "*", Condition=tagged), owner)] == [False, True]


# ---- a stream's own policy ----

def test_a_streams_deny_of_everything_protects_its_records(scene):
    user, stream = scene.admin.user(policy("*")), scene.stream
    guest = scene.admin.user()
    stream.set_policy(document([{"Effect": effect, "Principal": {"AWS": who.arn}, "Action": "kinesis:*", "Resource": stream.arn}
                                for effect, who in (("Deny", user), ("Allow", guest))]))
    assert f"{stream.arn}\n    a Deny covers changes" in scene.run("weirctl iam check")
    guest.kinesis.list_shards(StreamARN=stream.arn)
    scene.admin.kinesis.increase_stream_retention_period(StreamARN=stream.arn, RetentionPeriodHours=99)
    for who in user, guest:
        assert is_denied(lambda who=who: who.kinesis.stop_stream_encryption(StreamARN=stream.arn, EncryptionType="KMS", KeyId=stream.key))
        assert is_denied(lambda who=who: who.kinesis.decrease_stream_retention_period(StreamARN=stream.arn, RetentionPeriodHours=24))
        assert is_denied(lambda who=who: who.kinesis.delete_stream(StreamARN=stream.arn))
        assert who.run("weirctl", "stream", "delete", stream.name, check=False).returncode in (3, 6)
        assert scene.admin.run("weirctl", "iam", "explain", who.name, "kinesis:DeleteStream", stream.name, check=False).stdout.startswith("denied")
    scene.admin.kinesis.delete_resource_policy(ResourceARN=stream.arn)
    scene.settled(stream)
    user.kinesis.decrease_stream_retention_period(StreamARN=stream.arn, RetentionPeriodHours=24)


def test_a_streams_deny_holds_for_every_change(scene):
    user, stream, consumer = scene.admin.user(policy("*")), scene.stream, scene.consumer
    kinesis, named = user.kinesis, {"StreamARN": stream.arn}
    stream.set_policy(policy("kinesis:*", stream.arn, "Deny", Principal={"AWS": user.arn}))
    consumer.set_policy(policy("kinesis:Deregister*", consumer.arn, "Deny", Principal={"AWS": user.arn}))
    for call, arguments in ((kinesis.start_stream_encryption, named | {"EncryptionType": "KMS", "KeyId": "alias/aws/kinesis"}),
                            (kinesis.update_shard_count, named | {"TargetShardCount": 2, "ScalingType": "UNIFORM_SCALING"}),
                            (kinesis.remove_tags_from_stream, named | {"TagKeys": ["name"]}),
                            (kinesis.register_stream_consumer, named | {"ConsumerName": "other"}),
                            (kinesis.deregister_stream_consumer, {"ConsumerARN": consumer.arn}),
                            (kinesis.delete_resource_policy, {"ResourceARN": stream.arn})):
        assert error_of(call, **arguments) == "AccessDeniedException", call


@pytest.mark.parametrize("is_negated", [False, True])
def test_a_broad_deny_stops_no_routine_change(scene, is_negated):
    user, stream = scene.admin.user(policy("*")), scene.stream
    broad = {"NotAction": "kinesis:Get*", "Principal": {"AWS": user.arn}} if is_negated else {"Action": "kinesis:*", "Principal": "*"}
    stream.set_policy(json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Resource": stream.arn, **broad}]}))
    assert is_denied(lambda: user.kinesis.list_shards(StreamARN=stream.arn))
    user.kinesis.register_stream_consumer(StreamARN=stream.arn, ConsumerName="kcl")
    user.kinesis.delete_resource_policy(ResourceARN=stream.arn)


def test_a_streams_deny_covers_no_change_of_a_consumer(scene):
    user, stream, consumer = scene.admin.user(policy("*")), scene.stream, scene.consumer
    stream.set_policy(policy("kinesis:*", stream.arn, "Deny", Principal={"AWS": user.arn}))
    user.kinesis.deregister_stream_consumer(ConsumerARN=consumer.arn)


def test_a_streams_deny_can_name_a_change(scene):
    user, stream = scene.admin.user(policy("*")), scene.stream
    stream.set_policy(policy("kinesis:AddTagsToStream", stream.arn, "Deny", Principal="*"))
    assert is_denied(lambda: user.kinesis.add_tags_to_stream(StreamARN=stream.arn, Tags={"a": "b"}))
    assert user.run("weirctl", "stream", "tag", stream.name, "a=b", check=False).returncode == 6
    assert scene.admin.run("weirctl", "iam", "explain", user.name, "kinesis:AddTagsToStream", stream.name, check=False).stdout.startswith("denied")
    user.kinesis.remove_tags_from_stream(StreamARN=stream.arn, TagKeys=["name"])


def test_a_streams_policy_cannot_lock_everybody_out(scene):
    stream = scene.stream
    assert error_of(stream.set_policy, text=policy("kinesis:DeleteResourcePolicy", stream.arn, "Deny", Principal="*")) == "InvalidArgumentException"
    stream.set_policy(policy("kinesis:*", stream.arn, "Deny", Principal="*"))
    scene.admin.kinesis.delete_resource_policy(ResourceARN=stream.arn)


def test_a_deny_protects_a_queue_over_a_stream(scene):
    user, queue = scene.admin.user(policy("*")), scene.stream_queue
    queue.set_policy(policy("kinesis:Delete*", queue.arn, "Deny", Principal={"AWS": user.arn}))
    assert is_denied(lambda: user.kinesis.delete_queue(QueueARN=queue.arn))
    for verb in "purge", "delete":
        assert user.run("weir", "queue", verb, queue.name, check=False).returncode == 6


# ---- applications and consumers ----

@pytest.mark.parametrize("ending", ["CoordinatorState", "WorkerMetricStats"])
def test_deleting_an_application_of_kcl_needs_all_its_tables(scene, ending):
    tables, name = scene.admin.dynamodb, f"{scene.kcl_app}-{ending}"
    table = tables.create_table(TableName=name, Tags=[{"Key": "keep", "Value": "yes"}], **TABLE)["TableDescription"]["TableArn"]
    delete = "weirctl", "app", "delete", scene.kcl_app.name, "--force"
    for user in all_but(scene, "dynamodb:DeleteTable", table), all_but(scene, "dynamodb:*", Condition=equals("aws:ResourceTag/keep", "yes")):
        assert name in user.run(*delete, check=False).stderr
    assert {name, scene.kcl_app.name} <= set(tables.list_tables()["TableNames"])
    scene.admin.user(policy(["weir:*", "dynamodb:DeleteTable"])).run(*delete)
    wait_for("it is deleted", 20, lambda: name not in tables.list_tables()["TableNames"])


def test_events_and_metrics_name_no_consumers_that_are_denied(scene):
    name, now = scene.consumer.name, datetime.datetime.now(datetime.UTC)
    scene.consumer.set_policy(policy("kinesis:SubscribeToShard", scene.consumer.arn, Principal={"AWS": scene.admin.arn}))
    allowed = scene.admin.user(policy(["kinesis:DescribeStream", "kinesis:ListStreamConsumers", "cloudwatch:*"]))
    denied = all_but(scene, "kinesis:ListStreamConsumers")
    search = {"Id": "a", "Expression": "SEARCH('{AWS/Kinesis,StreamName,ConsumerName}', 'Sum', 60)", "Label": "${PROP('Dim.ConsumerName')}"}
    for look in (lambda who: who.run("weirctl", "events").stdout,
                 lambda who: who.cloudwatch.list_metrics(Dimensions=[{"Name": "StreamName", "Value": scene.stream.name}]),
                 lambda who: who.cloudwatch.get_metric_data(MetricDataQueries=[search], StartTime=now - datetime.timedelta(minutes=5), EndTime=now)):
        assert name in str(look(allowed))
        assert name not in str(look(denied))


def test_events_name_no_applications_of_others(scene):
    scene.run("weirctl app reset {app} --stream {stream} --from trim-horizon")
    for more, is_shown in ("weir:DescribeApplication", True), ("weir:ListEvents", True), ("kinesis:GetRecords", False):
        assert (scene.app.name in scene.admin.user(policy(["kinesis:DescribeStream", more])).run("weirctl", "events").stdout) == is_shown
