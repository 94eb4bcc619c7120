"""Examples from the guides of IAM, KMS and Lambda, least privilege, and what `iam check` and health say."""
import json

import pytest

from harness import ACCOUNT, Caller, error_of, policy, unique, wait_for
from harness.clients import assume_role, create_role

from .entries import is_denied
from .resources import Scene, arn
from .site import CLUSTER, document

pytestmark = pytest.mark.cluster(**CLUSTER | {"console": False, "analysts": 0})


@pytest.fixture
def scene(site):
    with Scene(site) as made:
        yield made


def grant(principal, action, resource="*"):
    return {"Effect": "Allow", "Principal": {"AWS": principal}, "Action": action, "Resource": resource}


def findings(admin):
    return [f"{row['Where']}: {row['Finding']}" for row in admin.json("weirctl", "iam", "check")["Findings"]]


# ---- principals ----

def share_everything(s, principal):
    """Returns a use of each kind of resource."""
    s.stream.set_policy(document([grant(principal, "kinesis:ListShards", s.stream.arn)]))
    s.consumer.set_policy(document([grant([ACCOUNT, principal], "kinesis:DescribeStreamConsumer", s.consumer.arn)]))
    s.queue.set_policy(document([grant(principal, "sqs:ListQueueTags", s.queue.arn)]).replace("/", "\\/"))
    s.topic.set_policy(document([grant(principal, "sns:GetTopicAttributes", s.topic.arn)]))
    s.admin.kms.put_key_policy(KeyId=s.key.arn, Policy=document([grant(ACCOUNT, "kms:*"), grant(principal, "kms:DescribeKey")]))
    s.admin.kms.create_grant(KeyId=s.other_key.arn, Name="same", GranteePrincipal=principal, Operations=["DescribeKey"])
    s.admin.iam.update_assume_role_policy(RoleName=s.role.name, PolicyDocument=document([grant(principal, "sts:AssumeRole")]))
    return [lambda who: who.kinesis.list_shards(StreamARN=s.stream.arn),
            lambda who: who.kinesis.describe_stream_consumer(ConsumerARN=s.consumer.arn),
            lambda who: who.sqs.list_queue_tags(QueueUrl=s.queue.url),
            lambda who: who.sns.get_topic_attributes(TopicArn=s.topic.arn),
            lambda who: who.kms.describe_key(KeyId=s.key.arn),
            lambda who: who.kms.describe_key(KeyId=s.other_key.arn),
            lambda who: who.sts.assume_role(RoleArn=s.role.arn, RoleSessionName="job")]


@pytest.mark.main
@pytest.mark.parametrize("kind", ["user", "role"])
def test_a_namesake_inherits_nothing(scene, kind):
    admin, name = scene.admin, unique("deploy")

    def create():
        if kind == "user":
            return admin.user(name=name)
        create_role(admin.iam, name, policy("s3:GetObject"))
        return Caller(admin.cluster, name, assume_role(admin.cluster, name)[0])

    first, uses = create(), share_everything(scene, arn("iam", f"{kind}/{name}"))
    assert not any(is_denied(use, first) for use in uses)
    admin.run("weirctl", "iam", "delete", f"{kind}/{name}", "--force")
    second = create()
    assert [is_denied(use, second) for use in uses] == [True] * len(uses)
    assert [text for text in findings(admin) if scene.queue.arn in text and "deleted user or role" in text]
    assert not any(is_denied(use, second) for use in share_everything(scene, arn("iam", f"{kind}/{name}")))


def test_policies_follow_a_user_to_another_path(scene):
    user = scene.admin.user(policy("sqs:*"))
    uses = share_everything(scene, user.arn)
    scene.dead.set_policy(document([grant(user.arn, "sqs:*") | {"Effect": "Deny"}]))
    scene.admin.iam.update_user(UserName=user.name, NewPath="/team/")
    wait_for("the policies follow", 20, lambda: not any(is_denied(use, user) for use in uses)
             and is_denied(lambda: user.sqs.list_queue_tags(QueueUrl=scene.dead.url)))


def test_a_user_that_comes_with_its_key_has_a_new_id(scene):
    ids = set()
    for _ in range(2):
        scene.run("weirctl key create {unused}")
        ids.add(scene.admin.iam.get_user(UserName=scene.unused)["User"]["UserId"])
        scene.run("weirctl iam delete {unused} --force")
    assert len(ids) == 2


def test_a_key_policy_has_32_kib_and_its_unknown_users_are_reported(scene):
    user = scene.admin.user()
    text = document([grant(ACCOUNT, "kms:*") | {"Sid": "s" * 32000}, grant([user.arn, arn("iam", "user/ghost")], "kms:DescribeKey")])
    scene.admin.kms.put_key_policy(KeyId=scene.key.arn, Policy=text)
    user.kms.describe_key(KeyId=scene.key.arn)
    assert [text for text in findings(scene.admin) if "there is no user ghost" in text]


# ---- conditions ----

@pytest.mark.parametrize("condition", [{"Bool": {"aws:ViaAWSService": "false"}}, {"StringNotEquals": {"kms:ViaService": "sqs.us-east-1.amazonaws.com"}},
                                       {"StringNotEquals": {"aws:CalledViaLast": "sqs.amazonaws.com"}}], ids=str)
def test_a_key_only_through_a_service(scene, condition):
    user = scene.admin.user(policy("*"), policy("kms:*", effect="Deny", Condition=condition))
    user.sqs.send_message(QueueUrl=scene.queue.url, MessageBody="m")
    assert error_of(user.kms.generate_data_key, KeyId=scene.queue.key, KeySpec="AES_256") == "AccessDeniedException"


@pytest.mark.parametrize("key", ["aws:ResourceTag/name", "lambda:FunctionArn"])
def test_a_deny_of_a_mapping_holds_for_its_delivery(scene, key):
    for values, code in ([scene.mapping.tag, scene.function.arn], 6), ("other", 0):
        user = scene.admin.user(policy("*"), policy("lambda:*", effect="Deny", Condition={"StringEquals": {key: values}}))
        assert user.run("weirctl", "delivery", "delete", f"mapping.{scene.mapping}", check=False).returncode == code


def test_a_deny_of_a_channel_holds_for_its_delivery(scene):
    user = scene.admin.user(policy("*"), policy("kinesis:DeleteChannel", scene.channel.arn, "Deny"))
    assert user.run("weirctl", "delivery", "delete", "channel." + scene.channel.arn.split("/")[-1], check=False).returncode == 6


def test_a_deny_of_a_delivery_holds_for_its_application(scene):
    user = scene.admin.user(policy("*"), policy("firehose:*", effect="Deny"))
    assert user.run(*scene.fill("weir consume delivery.{delivery} {stream} -n 1").split(), check=False, timeout=20).returncode == 6


@pytest.mark.parametrize("key", ["kms:ViaService", "kms:EncryptionContext:aws:kinesis:arn", "kms:EncryptionContextKeys"])
def test_a_key_only_for_kinesis_admits_firehose_unless_that_is_denied(scene, key):
    def put(*conditions):
        user = scene.admin.user(policy("firehose:*"), *(policy("kms:*", effect="Deny", Condition=condition) for condition in conditions))
        user.firehose.put_record(DeliveryStreamName=scene.encrypted_firehose.name, Record={"Data": "{}"})
    only_kinesis = {"StringNotLike": {key: "*kinesis*"}}
    put(only_kinesis)
    assert is_denied(put, only_kinesis, {"StringLike": {"kms:ViaService": "firehose.*"}})
    assert is_denied(put, {"StringNotLike": {key: "*:sqs:*"}})


def test_a_deny_by_a_tag_on_both_streams_keeps_firehoses_records(scene):
    name, stream = scene.encrypted_firehose.name, scene.firehose_stream.name
    user = scene.admin.user(policy("*"), policy("*", effect="Deny", Condition={"StringEquals": {"aws:ResourceTag/class": "secret"}}))
    scene.admin.firehose.put_record(DeliveryStreamName=name, Record={"Data": "salary"})
    assert "salary" in user.run("weir", "get", stream).stdout
    scene.admin.firehose.tag_delivery_stream(DeliveryStreamName=name, Tags=[{"Key": "class", "Value": "secret"}])
    assert is_denied(lambda: user.firehose.describe_delivery_stream(DeliveryStreamName=name))
    scene.admin.kinesis.add_tags_to_stream(StreamName=stream, Tags={"class": "secret"})
    wait_for("the denial", 20, lambda: user.run("weir", "get", stream, check=False).returncode in (3, 6))


# ---- least privilege ----

@pytest.mark.main
def test_least_privilege(scene):
    admin, user = scene.admin, scene.admin.user(policy("firehose:*"))
    processing = {"Enabled": True, "Processors": [{"Type": "Lambda", "Parameters": [{"ParameterName": "LambdaArn", "ParameterValue": scene.function.arn}]}]}

    def create():
        user.firehose.create_delivery_stream(DeliveryStreamName=unique("d"),
                                             ExtendedS3DestinationConfiguration=scene.s3 | {"ProcessingConfiguration": processing})

    def losses(who):
        return {row["Action"]: row["Allowed"] for row in admin.json("weirctl", "iam", "least-privilege", "status")["Losses"] if row["Who"] == who.name}

    for number in range(100):  # the user is on a later page
        admin.iam.create_user(UserName=f"a{number}")
    create()
    assert losses(user)["lambda:InvokeFunction"] == losses(user)["weir:UseTarget"] == "nowhere" and not losses(admin)
    scene.run("weirctl iam least-privilege on")
    scene.remove_later("weirctl iam least-privilege off")
    assert "is on" in scene.run("weirctl iam least-privilege status")
    for verb in "use {target}", "invoke {function}":
        assert is_denied(create)
        scene.run(f"weirctl iam allow {user.name} {verb}")
        assert scene.run(f"weirctl iam explain {user.name} {verb}").startswith("allowed")
    create()
    assert losses(user)["lambda:InvokeFunction"] == "partly"
    scene.run(f"weirctl iam revoke {user.name} invoke {{function}}")
    scene.run("weirctl iam least-privilege off")
    create()


# ---- health ----

def test_health_says_what_it_could_not_see(scene):
    monitor, health = scene.admin.user(policy(["weir:DescribeCluster", "weir:DescribeApplication"])), ("weirctl", "health", "--timeout", "30s")
    said = monitor.run(*health, check=False).stdout
    assert all(f"{what} were not checked" in said for what in ("deliveries", "SQL applications", "topics", "queues", "streams")), said
    assert not json.loads(monitor.run(*health, "--json", check=False).stdout)["deliveries_checked"]
    scene.run(f"weirctl iam attach {monitor.name} WeirViewer")
    assert "not checked" not in monitor.run(*health, check=False).stdout
