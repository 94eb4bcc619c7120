"""`weir dev reset` and POST /_weir/reset empty a running `weir dev`, and no other cluster."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import subprocess
import urllib.parse
from pathlib import Path

import pytest
from harness import error_of, patient, policy, wait_for
from harness.oidc import Key
from harness.retries import sdk_client

pytestmark = pytest.mark.cluster(controllers=1, cleartext=True)
ROLE = "arn:aws:iam::000000000000:role/app"
TRUST = json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "000000000000"}}]})
SQL = """CREATE INPUT numbers ("n" INTEGER) FROM STREAM 'in' FORMAT JSON;
    CREATE STREAM doubled ("n" INTEGER);
    CREATE PUMP p AS INSERT INTO doubled SELECT STREAM "n" * 2 FROM numbers;
    CREATE OUTPUT FROM doubled TO STREAM 'out' FORMAT JSON;"""


def post(url, headers=None):
    with contextlib.closing(http.client.HTTPConnection(urllib.parse.urlsplit(url).netloc, timeout=patient(90))) as connection:
        connection.request("POST", "/_weir/reset", headers=headers or {})
        response = connection.getresponse()
        return response.status, response.read().decode()


class Dev:
    def __init__(self, url, env):
        self.url, self.env = url, env
        self.env |= json.loads(self.run("weir", "dev", "env", "--json", "--port", url.rpartition(":")[2]))
        self.dir = Path(self.env["WEIR_CA"]).parent

    def __getattr__(self, service):
        setattr(self, service, sdk_client(service.rstrip("_"), endpoint_url=self.url, region_name="us-east-1", aws_access_key_id="test",
                                          aws_secret_access_key="test"))
        return getattr(self, service)

    def run(self, *command, stdin=None):
        result = subprocess.run(command, env=self.env, input=stdin, capture_output=True, text=True, timeout=patient(90))
        assert result.returncode == 0, result
        return result.stdout


@pytest.fixture
def start(bin_dir, tmp_path):
    def started(*options):
        env = {"PATH": f"{os.path.abspath(bin_dir)}:{os.environ['PATH']}", "HOME": str(tmp_path), "TMPDIR": str(tmp_path)}
        process = stack.enter_context(subprocess.Popen(["weir", "dev", "--port", "0", *options], env=env, text=True, stdout=subprocess.PIPE))
        stack.callback(process.terminate)
        processes.append(process)
        return Dev(process.stdout.readline().split()[-1], env)

    processes = []
    with contextlib.ExitStack() as stack:
        yield started
    assert not any(process.returncode for process in processes)


def fill_iam(iam):
    document = policy("sqs:*")
    arn = iam.create_policy(PolicyName="p+1", PolicyDocument=document)["Policy"]["Arn"]
    iam.create_policy_version(PolicyArn=arn, PolicyDocument=policy("sns:*"), SetAsDefault=True)
    iam.create_user(UserName="ann+1", PermissionsBoundary=arn)
    iam.create_group(GroupName="team")
    iam.create_role(RoleName="app", AssumeRolePolicyDocument=TRUST)
    iam.create_instance_profile(InstanceProfileName="machine")
    iam.add_role_to_instance_profile(InstanceProfileName="machine", RoleName="app")
    for user in "ann+1", "dev":
        iam.add_user_to_group(GroupName="team", UserName=user)
        iam.create_access_key(UserName=user)
    for kind, name in ("user", "ann+1"), ("user", "dev"), ("group", "team"), ("role", "app"):
        owner = {f"{kind.title()}Name": name}
        getattr(iam, f"put_{kind}_policy")(PolicyName="own", PolicyDocument=policy("*"), **owner)
        getattr(iam, f"attach_{kind}_policy")(PolicyArn=arn, **owner)


def fill(dev, tmp_path):
    """Something of every kind, in use. Fails if one of them exists."""
    fill_iam(dev.iam)
    keys = tmp_path / "jwks.json"
    keys.write_text(json.dumps({"keys": [Key(tmp_path).public]}))
    dev.run("weirctl", "iam", "provider", "create", "https://login.example", "--audience", "weir", "--keys", keys)
    key = dev.kms.create_key()["KeyMetadata"]["KeyId"]
    dev.kms.create_alias(AliasName="alias/mine", TargetKeyId=key)
    dev.kms.schedule_key_deletion(KeyId=dev.kms.create_key()["KeyMetadata"]["KeyId"])
    for stream in "in", "out":
        dev.run("weirctl", "stream", "create", stream, "--shards", "2")
    dev.kinesis.start_stream_encryption(StreamName="out", EncryptionType="KMS", KeyId=key)
    dev.run("weir", "put", "in", stdin='{"n": 21}')
    dev.run("weir", "queue", "create", "in/work")
    assert dev.run("weir", "consume", "billing", "in", "--count", "1") == '{"n": 21}\n'
    (tmp_path / "app.sql").write_text(SQL)
    dev.run("weirctl", "sql", "create", "double", tmp_path / "app.sql", "--from", "trim-horizon")
    dev.run("weirctl", "delivery", "target", "create", "function", "--function", "http://127.0.0.1:1/{name}", "--functions", "*")
    dev.lambda_.create_event_source_mapping(EventSourceArn="arn:aws:kinesis:us-east-1:000000000000:stream/in", FunctionName="f",
                                            StartingPosition="LATEST", Enabled=False)
    dev.firehose.create_delivery_stream(DeliveryStreamName="logs", ExtendedS3DestinationConfiguration={"RoleARN": ROLE, "BucketARN": "arn:aws:s3:::raw"})
    dev.firehose.put_record(DeliveryStreamName="logs", Record={"Data": b"hello\n"})
    dev.dynamodb.create_table(TableName="leases", KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}], BillingMode="PAY_PER_REQUEST",
                              AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}], DeletionProtectionEnabled=True)
    jobs = dev.sqs.create_queue(QueueName="jobs.fifo", Attributes={"FifoQueue": "true", "KmsMasterKeyId": key})["QueueUrl"]
    dev.sqs.send_message(QueueUrl=jobs, MessageBody="job", MessageGroupId="a", MessageDeduplicationId="same")
    assert [message["Body"] for message in dev.sqs.receive_message(QueueUrl=jobs, WaitTimeSeconds=20)["Messages"]] == ["job"]
    dev.sqs.create_queue(QueueName="mail")
    topic = dev.sns.create_topic(Name="news", Attributes={"KmsMasterKeyId": key})["TopicArn"]
    dev.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint="arn:aws:sqs:us-east-1:000000000000:mail", Attributes={"RawMessageDelivery": "true"})
    dev.sns.publish(TopicArn=topic, Message="hello")
    assert dev.run("weir", "queue", "receive", "mail", "--count", "1", "--wait", "1m") == "hello\n"
    assert wait_for("a row", 60, lambda: dev.run("weir", "get", "out")).replace(" ", "") == '{"n":42}\n'
    wait_for("an object", 60, lambda: list(dev.dir.glob("buckets/raw/**/logs-*")))


def contents(dev):
    lists = [dev.kinesis.list_streams, dev.sqs.list_queues, dev.sns.list_topics, dev.sns.list_subscriptions, dev.firehose.list_delivery_streams,
             dev.kinesisanalytics.list_applications, dev.lambda_.list_event_source_mappings, dev.dynamodb.list_tables, dev.kms.list_keys,
             dev.kms.list_aliases, dev.iam.get_account_authorization_details, dev.iam.list_instance_profiles, dev.iam.list_access_keys,
             dev.iam.list_open_id_connect_providers]
    return ([call() | {"ResponseMetadata": None} for call in lists], list(dev.dir.glob("buckets/*")),
            [dev.run("weirctl", *kind.split(), "list") for kind in ("stream", "app", "delivery", "delivery target", "sql")])


def is_healthy(dev):
    return subprocess.run(["weirctl", "health", "--timeout", "30s"], env=dev.env).returncode == 0


def test_every_kind_of_resource_goes_and_can_be_created_again(start, tmp_path):
    dev = start()
    empty = contents(dev)
    for _ in range(2):
        fill(dev, tmp_path)
        dev.run("weir", "dev", "reset")
        assert contents(dev) == empty
    wait_for("health", 60, lambda: is_healthy(dev))
    assert "#login=" in dev.run("weir", "dev", "console", "--port", dev.url.rpartition(":")[2])


@pytest.mark.main
def test_the_cluster_is_as_after_its_start(start, tmp_path):
    (tmp_path / "hooks").mkdir()
    (tmp_path / "hooks/seed.sh").write_text("echo seed | weir put orders")
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine/notes").write_text("")
    dev = start("--stream", "orders:2", "--queue", "jobs", "--hooks", tmp_path / "hooks", "--buckets", tmp_path / "mine")
    for reset in lambda: dev.run("weir", "dev", "reset"), lambda: post(dev.url):
        dev.kinesis.put_record(StreamName="orders", PartitionKey="a", Data=b"old")
        dev.kinesis.create_stream(StreamName="more", ShardCount=1)
        dev.sqs.send_message(QueueUrl=dev.sqs.get_queue_url(QueueName="jobs")["QueueUrl"], MessageBody="old")
        assert reset() in ("", (200, "{}\n"))
        assert error_of(dev.kinesis.describe_stream, StreamName="more") == "ResourceNotFoundException"
        assert len(dev.kinesis.list_shards(StreamName="orders")["Shards"]) == 2
        assert "Messages" not in dev.sqs.receive_message(QueueUrl=dev.sqs.get_queue_url(QueueName="jobs")["QueueUrl"])
        assert dev.run("weir", "get", "orders") == "seed\n"
    assert (tmp_path / "mine/notes").exists()


def test_nothing_protects_a_resource(start, tmp_path):
    dev = start("--stream", "orders:2")
    own_keys = dev.kms.list_keys()["Keys"]
    deny = policy("*", effect="Deny", Principal="*")
    topic = dev.run("weir", "topic", "create", "payments.fifo", "--archive-days", "30").strip()
    dev.sns.publish(TopicArn=topic, Message="kept", MessageGroupId="a", MessageDeduplicationId="a")
    dev.sns.set_topic_attributes(TopicArn=topic, AttributeName="Policy", AttributeValue=policy(
        ["sns:DeleteTopic", "sns:SetTopicAttributes"], topic, "Deny", Principal="*"))
    dev.sqs.create_queue(QueueName="jobs", Attributes={"Policy": deny})
    dev.kms.create_key(Policy=deny, BypassPolicyLockoutSafetyCheck=True)
    dev.dynamodb.create_table(TableName="leases", KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}], BillingMode="PAY_PER_REQUEST",
                              AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}])
    dev.run("weirctl", "consumer", "register", "orders", "mailer")
    dev.run("weirctl", "delivery", "target", "create", "cold", "--folder", tmp_path)
    dev.run("weirctl", "archive", "set", "--target", "cold")
    dev.run("weirctl", "stream", "archive", "orders", "--allow-clear")
    dev.run("weir", "put", "orders", stdin="old")
    dev.run("weirctl", "team", "set", "all", "--prefix", "*", "--shards", "1")
    dev.iam.put_user_policy(UserName="dev", PolicyName="nothing", PolicyDocument=policy("*", effect="Deny"))
    dev.run("weir", "dev", "reset")
    assert "cold" not in dev.run("weirctl", "delivery", "target", "list") and dev.run("weir", "get", "orders") == ""
    assert not dev.sns.list_topics()["Topics"] and not dev.sqs.list_queues().get("QueueUrls") and not dev.dynamodb.list_tables()["TableNames"]
    assert dev.kms.list_keys()["Keys"] == own_keys and not json.loads(dev.run("weirctl", "team", "list", "--json"))["teams"]


def test_long_lists_and_calls_at_once(start):
    dev = start()
    for number in range(130):
        dev.sqs.create_queue(QueueName=f"q{number}")
        dev.sns.create_topic(Name=f"t{number}")
        dev.iam.create_user(UserName=f"u{number}")
    assert post(dev.url, {"Origin": "https://example.invalid"})[0] == 400 and dev.sqs.list_queues()["QueueUrls"]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert [status for status, _ in pool.map(post, [dev.url] * 3)] == [200] * 3
    assert not dev.sqs.list_queues().get("QueueUrls") and not dev.sns.list_topics()["Topics"]
    assert [user["UserName"] for user in dev.iam.list_users()["Users"]] == ["dev"]


def is_controller_of(dev, cmdline):
    with contextlib.suppress(OSError):
        return b"weir-controller" in cmdline.read_bytes() and cmdline.with_name("cwd").resolve() == dev.dir.resolve()


def test_the_deletions_share_the_writes_of_the_controller(start):
    dev = start()
    [io] = [path.with_name("io") for path in Path("/proc").glob("[0-9]*/cmdline") if is_controller_of(dev, path)]

    def writes(delete):
        urls = [dev.sqs.create_queue(QueueName=f"q{n}")["QueueUrl"] for n in range(48)]
        before = int(re.search(r"syscw: (\d+)", io.read_text())[1])
        delete(urls)
        return int(re.search(r"syscw: (\d+)", io.read_text())[1]) - before

    together, apart = writes(lambda _: dev.run("weir", "dev", "reset")), writes(lambda urls: [dev.sqs.delete_queue(QueueUrl=url) for url in urls])
    assert together < 0.6 * apart


def test_topic_commands_find_the_broker_with_the_aws_apis(start):
    dev = start()
    for number in range(8):
        dev.run("weir", "topic", "create", f"t{number}")
    assert len(dev.sns.list_topics()["Topics"]) == 8


def test_without_dynamodb(start):
    dev = start("--set", "neighbours=false", "--stream", "orders")
    assert post(dev.url)[0] == 200


def test_a_real_cluster_has_no_reset(cluster):
    cluster.create("kept", 1)
    assert post(cluster.env["WEIR_KINESIS_CLEARTEXT_ENDPOINT"])[0] in range(400, 500)
    assert "no weir dev is ready" in cluster.run("weir", "dev", "reset", "--timeout", "1s", check=False).stderr
    for option in ["--profile", "staging"], ["--bootstrap", cluster.env["WEIR_BOOTSTRAP"]]:  # they would empty another cluster than they name
        assert "choose it with --port" in cluster.run("weir", "dev", "reset", "--timeout", "1s", *option, check=False).stderr
    assert "kept" in cluster.run("weirctl", "stream", "list").stdout
