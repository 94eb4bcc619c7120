"""Examples from the guides of IAM, KMS and Lambda, least privilege, and what `iam check` and health say."""
import contextlib
import json
import re
import time

import pytest
from bad_input import certificate
from wire import CALL, REPLY, frame

from harness import ACCOUNT, Caller, error_of, patient, policy, unique, wait_for
from harness.clients import assume_role, create_role

from .entries import Command, Route, encode, is_denied
from .native_calls import frames
from .resources import Scene, arn
from .rules import METHODS
from .site import CLUSTER, document

pytestmark = pytest.mark.cluster(**CLUSTER)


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
        user = scene.admin.user(policy(["firehose:*", "kms:*"]), *(policy("kms:*", effect="Deny", Condition=condition) for condition in conditions))
        user.firehose.put_record(DeliveryStreamName=scene.encrypted_firehose.name, Record={"Data": "{}"})
    only_kinesis = {"StringNotLike": {key: "*kinesis*"}}
    put(only_kinesis)
    assert is_denied(put, only_kinesis, {"StringLike": {"kms:ViaService": "firehose.*"}})
    assert is_denied(put, {"StringNotLike": {key: "*:sqs:*"}})


def by_tag(effect, key, value):
    return policy("*", effect=effect, Condition={"StringEquals": {f"aws:ResourceTag/{key}": value}})


def test_a_deny_by_a_firehose_streams_tag_holds_for_its_records(scene):
    admin, name, stream = scene.admin, scene.firehose.name, f"firehose.{scene.firehose}"
    user = admin.user(policy("*"), by_tag("Deny", "class", "secret"))
    iterator = scene.first(stream)

    def classify(value):
        admin.firehose.tag_delivery_stream(DeliveryStreamName=name, Tags=[{"Key": "class", "Value": value}])
        wait_for("the broker knows", 20, lambda: is_denied(lambda: user.kinesis.get_records(ShardIterator=iterator)) == (value == "secret"))

    admin.firehose.put_record(DeliveryStreamName=name, Record={"Data": "salary"})
    admin.kinesis.add_tags_to_stream(StreamName=stream, Tags={"class": "public"})
    scene.run(f"weir queue create {stream}/q")
    classify("secret")
    for line in (f"weir get {stream}", f"weir consume app {stream} -n 1", f"weirctl stream delete {stream}", f"weir queue delete {stream}/q",
                 f"weirctl app describe delivery.{name}", f"weirctl delivery create copy --stream {stream} --target {scene.target}"):
        assert user.run(*line.split(), check=False, timeout=20).returncode in (3, 6), line
    assert is_denied(lambda: admin.user(by_tag("Allow", "class", "secret")).kinesis.get_records(ShardIterator=iterator))
    classify("public")
    assert "salary" in user.run("weir", "get", stream).stdout
    classify("secret")
    scene.run("weirctl delivery delete {firehose}")  # its stream stays
    assert "salary" in admin.run("weir", "get", stream).stdout
    assert user.run("weir", "get", stream, check=False).returncode in (3, 6)


def test_a_deny_of_a_lease_table_holds_for_its_application(scene):
    name = scene.kcl_app.name
    for denial in by_tag("Deny", "name", name), policy("dynamodb:*", scene.table.arn, "Deny"):
        user = scene.admin.user(policy("*"), denial)
        for words in ("delete", name, "--force"), ("reset", name, "--from", "latest"):
            assert user.run("weirctl", "app", *words, check=False).returncode == 6
    scene.admin.user(policy(["weir:*", "dynamodb:DeleteTable"])).run("weirctl", "app", "delete", name, "--force")


# ---- what descriptions carry ----

METADATA = [call for method in ("GET_METADATA", "WATCH", "BROKER_METADATA") for call in frames(method, "")]


def response(scene, user, call):
    return scene.site.send_as(user, call, call.request(scene))[1]


def test_descriptions_have_no_tags_that_are_denied(scene):
    admin, tags, pairs = scene.admin, {"owner": "hush"}, [{"Key": "owner", "Value": "hush"}]
    for item in scene.stream, scene.consumer:
        admin.kinesis.tag_resource(ResourceARN=item.arn, Tags=tags)
    admin.sqs.tag_queue(QueueUrl=scene.queue.url, Tags=tags)
    admin.sns.tag_resource(ResourceArn=scene.topic.arn, Tags=pairs)
    admin.firehose.tag_delivery_stream(DeliveryStreamName=scene.firehose.name, Tags=pairs)
    admin.kinesisanalytics.tag_resource(ResourceARN=scene.analytics.arn, Tags=pairs)
    getattr(admin, "lambda").tag_resource(Resource=scene.mapping.arn, Tags=tags)
    listing = ["kinesis:ListTags*", "firehose:ListTags*", "kinesisanalytics:ListTags*", "lambda:ListTags", "sqs:ListQueueTags", "sns:ListTags*"]
    denied = admin.user(policy("*"), policy(listing, effect="Deny"))
    unlisted = admin.user(policy(["kinesis:ListShards", "firehose:Describe*", "kinesisanalytics:Describe*"]))
    allowed = admin.user(policy(["kinesis:ListShards", "kinesis:ListStreamConsumers", "firehose:Describe*", "kinesisanalytics:Describe*", *listing]))
    definitions = [call for kind in ("delivery", "sql") for call in frames("DEFINITION_CONTROL", "", {1: 6, 3: {1: kind}, 8: 1})]
    rows = frames("QUEUE_CONTROL", "", {1: 9, 2: "{queue}"}) + frames("TOPIC_CONTROL", "", {1: 11, 2: "{topic}"})
    for call in METADATA + definitions + rows:
        text = response(scene, denied, call)
        assert text.startswith("OK") and "hush" not in text, call
        assert call in rows or "hush" in response(scene, allowed, call), call
    for more in [], ["sqs:ListQueueTags"]:
        exporter = admin.user(policy(["sqs:GetQueueAttributes", *more], scene.queue.arn))
        text = response(scene, exporter, rows[0])
        assert text.startswith("OK") and ("hush" in text) == bool(more), text
    admin.kinesisanalytics.create_application(ApplicationName=scene.new_sql.name, ApplicationDescription='"[kept]"', Tags=pairs)
    assert "[kept]" in response(scene, denied, definitions[-1])
    for line in "delivery describe {firehose}", "delivery describe mapping.{mapping}", "sql describe {analytics}", "sql describe {new_sql}":
        denied.run("weirctl", *scene.fill(line).split())
    assert "ListTagsForResource" in denied.run("weirctl", "sql", "scale", scene.analytics.name, "2", check=False).stderr
    assert not [call for call in METADATA + definitions if "hush" in response(scene, unlisted, call)]


def test_descriptions_have_no_consumers_that_are_denied(scene):
    name, listing = scene.consumer.name, scene.admin.user(policy(["kinesis:ListShards", "kinesis:ListStreamConsumers"]))
    denied = scene.admin.user(policy("*"), policy("kinesis:ListStreamConsumers", effect="Deny"))
    for call in *METADATA, Command("weirctl consumer list", ""), Route("GET /apps", ""):
        wait_for(f"{call} shows it", 30, lambda call=call: name in response(scene, listing, call))
        assert name not in response(scene, denied, call), call
    assert denied.run("weirctl", "consumer", "list", "--stream", scene.stream.name, check=False).returncode == 6
    denied.run("weirctl", "consumer", "register", scene.stream.name, "new")
    assert "ACTIVE" in str(scene.admin.kinesis.describe_stream_consumer(StreamARN=scene.stream.arn, ConsumerName="new"))


# ---- least privilege ----

@pytest.mark.main
def test_a_firehose_stream_needs_its_target_and_function(scene):
    user = scene.admin.user(policy("firehose:*"))
    processing = {"Enabled": True, "Processors": [{"Type": "Lambda", "Parameters": [{"ParameterName": "LambdaArn", "ParameterValue": scene.function.arn}]}]}

    def create():
        user.firehose.create_delivery_stream(DeliveryStreamName=unique("d"),
                                             ExtendedS3DestinationConfiguration=scene.s3 | {"ProcessingConfiguration": processing})

    for verb in "use {target}", "invoke {function}":
        assert is_denied(create)
        scene.run(f"weirctl iam allow {user.name} {verb}")
        assert scene.run(f"weirctl iam explain {user.name} {verb}").startswith("allowed")
    create()
    scene.run(f"weirctl iam revoke {user.name} invoke {{function}}")
    assert is_denied(create)


# ---- health ----

def test_health_says_what_it_could_not_see(scene):
    monitor, health = scene.admin.user(policy(["weir:DescribeCluster", "weir:DescribeApplication"])), ("weirctl", "health", "--timeout", "30s")
    said = monitor.run(*health, check=False).stdout
    assert all(f"{what} were not checked" in said for what in ("deliveries", "SQL applications", "topics", "queues", "streams")), said
    assert not json.loads(monitor.run(*health, "--json", check=False).stdout)["deliveries_checked"]
    scene.run(f"weirctl iam attach {monitor.name} WeirViewer")
    assert "not checked" not in monitor.run(*health, check=False).stdout


# ---- deletions and imports lift no restriction ----

@pytest.fixture
def wide_certificates(site):
    site.admin.run("weirctl", "iam", "attach", "certificates", "WeirFullAccess")
    yield
    site.admin.run("weirctl", "iam", "detach", "certificates", "WeirFullAccess", check=False)


def narrow_certificate(site, directory):
    """The name of a user whose certificate cannot create streams, and a function that tries it."""
    cluster, name = site.cluster, site.admin.user(policy("kinesis:ListShards")).name
    cert, key = certificate(str(directory), f"{cluster.dir}/certs", name, f"spiffe://{site.id}/user/{name}")

    def creates():
        code = cluster.run("weirctl", "stream", "create", unique("made"), "--shards", "1", check=False,
                           env=cluster.env | {"WEIR_CERT": cert, "WEIR_KEY": key}).returncode
        assert code in (0, 6)
        return code == 0

    assert creates()
    cluster.run("weirctl", "iam", "certificates", name, "on")
    assert not creates()
    return name, creates


def export_user(admin, name, directory):
    rows = [row for row in admin.json("weirctl", "iam", "export")["UserDetailList"] if row["UserName"] == name]
    (directory / "iam.json").write_text(json.dumps({"UserDetailList": rows}))
    return str(directory / "iam.json")


@pytest.mark.main
def test_a_certificate_gains_nothing_by_the_deletion_of_its_user(site, wide_certificates, tmp_path):
    admin, (name, creates) = site.admin, narrow_certificate(site, tmp_path)
    said = admin.run("weirctl", "iam", "delete", name, "--force", check=False)
    assert not creates()
    assert said.returncode != 0 and f"weirctl iam certificates {name} off" in said.stderr
    assert error_of(admin.iam.delete_user, UserName=name) == "DeleteConflict"
    admin.run("weirctl", "iam", "detach", "certificates", "WeirFullAccess")
    admin.iam.delete_user(UserName=name)
    assert not creates()


def test_an_imported_user_keeps_its_certificates(site, wide_certificates, tmp_path):
    admin, (name, creates) = site.admin, narrow_certificate(site, tmp_path)
    file = export_user(admin, name, tmp_path)
    admin.run("weirctl", "iam", "certificates", name, "off")
    admin.run("weirctl", "iam", "delete", name, "--force")
    admin.run("weirctl", "iam", "import", file)
    assert not creates()
    again = admin.run("weirctl", "iam", "import", file)
    assert (again.stdout, again.stderr) == ("0 changes\n", "")


def test_an_import_keeps_a_boundary_and_names_what_differs(site, tmp_path):
    admin, user = site.admin, site.admin.user(policy("sqs:ListQueues"))
    file = export_user(admin, user.name, tmp_path)
    admin.iam.put_user_permissions_boundary(UserName=user.name, PermissionsBoundary="arn:aws:iam::aws:policy/AmazonKinesisFullAccess")
    admin.iam.update_user(UserName=user.name, NewPath="/team/")
    admin.run("weirctl", "iam", "attach", user.name, "WeirFullAccess")
    said = admin.run("weirctl", "iam", "import", file).stderr
    assert "AccessDenied" in error_of(user.sqs.list_queues)
    assert all(f"keeps the {what}" in said for what in ("permissions boundary", "policy WeirFullAccess", "path /team/")), said


# ---- clients that are already connected ----

@pytest.mark.parametrize("way", [pytest.param("tag", marks=pytest.mark.main), "policy"])
def test_an_open_session_gains_and_loses_a_stream(site, scene, way):
    stream, kinesis = scene.stream, site.admin.kinesis
    site.grant([{"Effect": "Allow", "Action": "kinesis:*", "Resource": stream.arn, "Condition": {"StringEquals": {"aws:ResourceTag/team": "user"}}},
                {"Effect": "Allow", "Action": "kms:GenerateDataKey", "Resource": "*"}])

    def give_to(who):
        if way == "tag":
            kinesis.add_tags_to_stream(StreamName=stream.name, Tags={"team": who.name})
        else:
            stream.set_policy(document([grant(who.arn, "kinesis:PutRecords", stream.arn)]))

    with site.browser() as browser:
        def is_listed():
            return stream.name in [row["name"] for row in browser("GET /streams")["streams"]]

        assert not is_listed()
        for turn in "first", "second":
            give_to(site.user)
            wait_for("the stream is listed", 5, is_listed)
            browser("POST /streams/:stream/records", stream=stream.name, id=turn, partition_key="k", data="x")
            give_to(site.admin)
            wait_for("the stream is hidden", 5, lambda: not is_listed())


def test_an_open_session_gains_a_stream_with_time(site, scene):
    site.grant([{"Effect": "Allow", "Action": "kinesis:*", "Resource": scene.stream.arn,
                 "Condition": {"NumericGreaterThan": {"aws:EpochTime": str(int(time.time()) + 8)}}}])
    with site.browser() as browser:
        wait_for("the stream is listed", 20, lambda: scene.stream.name in [row["name"] for row in browser("GET /streams")["streams"]])


@contextlib.contextmanager
def watch(site, from_version):
    """Yields the user's updates as (full, version, body)."""
    def parse(body):
        full, version = re.match(rb"(\x08\x01)?(?:\x10[\x80-\xff]*.)?\x18([\x80-\xff]*.)", body, re.S).groups()
        return bool(full), sum((byte & 127) << 7 * i for i, byte in enumerate(version)), body
    with contextlib.closing(site.wire("controller")) as wire:
        wire.socket.settimeout(patient(10))
        wire.send(frame(CALL, 2, METHODS["WATCH"].number, encode({1: from_version})))
        yield (parse(reply[4]) for reply in iter(wire.read_frame, None) if reply[:2] == (REPLY, 2))


def test_a_user_who_reconnects_gets_an_image_only_after_a_change_of_access(site, scene):
    def first_update(from_version):
        with watch(site, from_version) as updates:
            return next(updates)
    stream = scene.stream
    site.grant([{"Effect": "Allow", "Action": "kinesis:*", "Resource": stream.arn, "Condition": {"StringEquals": {"aws:ResourceTag/team": "user"}}}])
    _, before, body = first_update(0)
    assert stream.name.encode() not in body
    with watch(site, before) as updates:
        assert not next(updates)[0]
        site.admin.kinesis.add_tags_to_stream(StreamName=stream.name, Tags={"team": site.user.name})
        assert next(full for full, _, body in updates if stream.name.encode() in body)
    full, tagged, _ = first_update(before)
    assert full
    site.grant([{"Effect": "Allow", "Action": "sqs:ListQueues", "Resource": "*"}])
    assert first_update(tagged)[0]


# ---- what commands say ----

def test_a_mistyped_policy_leaves_no_user(site):
    create = "weirctl", "key", "create", unique("viewer"), "--policy"
    for typo in "WeirVeiwer", "arn:aws:iam::aws:policy/WeirVeiwer":
        assert "there is no policy" in site.admin.run(*create, typo, check=False).stderr
    site.admin.run(*create, "WeirViewer")
    site.admin.run("weirctl", "key", "create", unique("viewer"), "--policy", "arn:aws:iam::aws:policy/WeirViewer")


def test_explain_and_the_audit_log_know_who_assumes_a_role(site):
    admin, role, stranger = site.admin, unique("role"), site.admin.user(policy("sts:AssumeRole"))
    create_role(admin.iam, role, policy("s3:GetObject"))
    assert [admin.run("weirctl", "iam", "explain", who.name, "sts:AssumeRole", role).stdout.split()[0] for who in (admin, stranger)] == ["allowed", "denied"]
    admin.sts.assume_role(RoleArn=f"arn:aws:iam::{ACCOUNT}:role/{role}", RoleSessionName="night-shift")
    wait_for("the session is in the audit log", 10, lambda: "night-shift" in admin.run("weirctl", "audit", "--json").stdout)
