"""The audit trail tells who used which key from where, who was refused and what changed, and says what it lacks."""
import http.client
import json
import pathlib
import shutil
import time

import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from harness import ACCOUNT, Caller, attempt, error_of, policy, unique, wait_for
from harness.flows import crash, finding, poll

pytestmark = pytest.mark.cluster(controllers=1, cleartext=True, settings=["audit-stdout=true", "audit-bytes=1MiB", "limit-operations=aws"])


def audit(cluster, *options):
    return [json.loads(line) for line in cluster.run("weirctl", "audit", "--json", "--count", "10000", *options, check=False).stdout.splitlines()]


def logged(cluster, *options, count=1):
    return wait_for(f"{count} records for {options}", 20, lambda: len(found := audit(cluster, *options)) >= count and found)


def call(cluster, key, operation, body, source="127.0.0.1"):
    """The status of a Kinesis call from that loopback address."""
    url = cluster.env["WEIR_KINESIS_CLEARTEXT_ENDPOINT"]
    request = AWSRequest("POST", url + "/", data=json.dumps(body).encode(),
                         headers={"X-Amz-Target": f"Kinesis_20131202.{operation}", "Content-Type": "application/x-amz-json-1.1"})
    SigV4Auth(Credentials(*key), "kinesis", cluster.env["AWS_REGION"]).add_auth(request)
    connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=60, source_address=(source, 0))
    connection.request("POST", "/", request.data, dict(request.headers.items()))
    status = connection.getresponse().status
    connection.close()
    return status


def log_10_kib(cluster, user):
    call(cluster, user.key, "AddTagsToStream", {"StreamName": "missing", "Tags": {f"tag{i}": "x" * 250 for i in range(40)}})


def last_use(admin, user):
    return admin.iam.get_access_key_last_used(AccessKeyId=user.key[0])["AccessKeyLastUsed"]


@pytest.fixture(scope="module")
def stream(cluster):
    cluster.create("orders", 1)
    return "orders"


@pytest.mark.main
def test_each_key_and_address_has_a_record(cluster, admin, stream):
    user = admin.user(policy("kinesis:PutRecord*"))
    made = admin.iam.create_access_key(UserName=user.name)["AccessKey"]
    second = made["AccessKeyId"], made["SecretAccessKey"]
    uses = [(user.key, "127.0.0.11"), (user.key, "127.0.0.77"), (second, "127.0.0.11")]
    for key, source in uses * 2:
        assert call(cluster, key, "PutRecord", {"StreamName": stream, "Data": "eA==", "PartitionKey": "k"}, source) == 200
    records = logged(cluster, "--name", user.name, count=3)
    assert {(r["userIdentity"]["accessKeyId"], r["sourceIPAddress"]) for r in records} == {(key[0], source) for key, source in uses}
    assert {r["requestParameters"] for r in records} == {None}
    assert {r["sourceIPAddress"] for r in audit(cluster, "--key", second[0])} == {"127.0.0.11"}
    assert {r["userIdentity"]["accessKeyId"] for r in audit(cluster, "--address", "127.0.0.77")} == {user.key[0]}
    printed = [json.loads(line) for line in cluster.log("broker-1").splitlines() if line.startswith('{"eventVersion"')]
    assert all(record in printed for record in records)
    assert "one record a day" in cluster.run("weirctl", "audit", "--key", second[0], "--from", "2100-01-01T12:00:00Z").stderr
    Caller(cluster, user.name, second).run("weir", "put", stream, stdin="x\n")
    logged(cluster, "--key", second[0], "--action", "PutRecords")


@pytest.mark.main
def test_wrong_secrets_and_disabled_keys_are_logged(cluster, admin):
    user, native, disabled = (admin.user(policy("kinesis:*")) for _ in range(3))
    admin.iam.update_access_key(UserName=disabled.name, AccessKeyId=disabled.key[0], Status="Inactive")
    assert call(cluster, (user.key[0], "wrong"), "ListStreams", {}, "127.0.0.12") != 200
    assert Caller(cluster, native.name, (native.key[0], "w" * 40)).run("weirctl", "stream", "list", check=False).returncode != 0
    error_of(disabled.iam.get_user)
    assert call(cluster, (user.key[1].replace("/", ""), user.key[0]), "ListStreams", {}, "127.0.0.13") != 200  # swapped
    for who in user, native, disabled:
        record = logged(cluster, "--refused", "--key", who.key[0])[0]
        assert record["eventName"] == "Authenticate" and record["userIdentity"]["type"] == "Unknown"
        assert "LastUsedDate" not in last_use(admin, who)
    assert user.key[1].replace("/", "") not in json.dumps(logged(cluster, "--address", "127.0.0.13"))
    assert "refused (InvalidSignatureException)" in cluster.run("weirctl", "audit", "--address", "127.0.0.12").stdout


@pytest.mark.main
def test_changes_have_parameters_but_no_secrets(cluster, admin):
    name = unique("news")
    url = admin.sqs.create_queue(QueueName=name)["QueueUrl"]
    admin.sqs.set_queue_attributes(QueueUrl=url, Attributes={"VisibilityTimeout": "77"})
    admin.sqs.send_message(QueueUrl=url, MessageBody="secretMSG")
    admin.sns.subscribe(TopicArn=admin.sns.create_topic(Name=name)["TopicArn"], Protocol="https", Endpoint="https://ann:secretPW@hooks.example/a?k=secretQ")
    changes = {r["eventName"]: r["requestParameters"] for r in logged(cluster, "--changes", "--resource", name, count=4)}
    assert changes.keys() == {"CreateQueue", "SetQueueAttributes", "CreateTopic", "Subscribe"}
    assert changes["SetQueueAttributes"]["Attributes"] == {"VisibilityTimeout": "77"}
    assert changes["Subscribe"]["Endpoint"] == "https://***@hooks.example/a?***"
    assert "secret" not in json.dumps(audit(cluster, "--resource", name))


@pytest.mark.main
def test_an_admin_certificate_leaves_records(cluster, tmp_path):
    name = unique("gone")
    cluster.create(name, 1)
    cluster.run("weirctl", "stream", "delete", name)
    secret = cluster.json("weirctl", "key", "create", name)["secret_access_key"]
    cluster.run("weirctl", "controller", "backup", "--out", tmp_path / "backup")
    cluster.run("weir", "queue", "create", name)
    cluster.run("weir", "queue", "purge", name)
    wanted = {"CreateStream", "DeleteStream", "CreateAccessKey", "CreateQueue", "PurgeQueue"}
    wait_for("its changes", 20, lambda: wanted <= {r["eventName"] for r in audit(cluster, "--changes", "--resource", name)})
    assert logged(cluster, "--action", "CreateBackup")[0]["userIdentity"]["certificate"]
    assert secret not in json.dumps(audit(cluster))


@pytest.mark.main
def test_a_role_and_its_sessions_are_found(cluster, admin):
    role, user = unique("loader").ljust(64, "r"), admin.user(policy("sts:AssumeRole"))
    arn = admin.iam.create_role(RoleName=role, AssumeRolePolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": {
        "Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": f"arn:aws:iam::{ACCOUNT}:root"}}}))["Role"]["Arn"]
    cluster.run("weirctl", "iam", "allow", f"role/{role}", "put", "other")
    for session in "ann@example.com", "ann@example.com.au":
        given = wait_for("a session", 20, lambda name=session: attempt(user.sts.assume_role, RoleArn=arn, RoleSessionName=name))["Credentials"]
        assert call(cluster, (given["AccessKeyId"], given["SecretAccessKey"], given["SessionToken"]), "ListStreams", {}) != 200
    logged(cluster, "--name", f"role/{role}", count=2)
    assert [r["userIdentity"]["sessionName"] for r in audit(cluster, "--name", f"role/{role}/ann@example.com")] == ["ann@example.com"]
    for command in ("audit", "--name"), ("iam", "denied", "--name"), ("iam", "suggest"):
        assert "was taken for a user" in cluster.run("weirctl", *command, role, check=False).stderr
    assert logged(cluster, "--action", "ShowPolicies") and not audit(cluster, "--changes", "--action", "ShowPolicies")


@pytest.mark.main
def test_names_stay_text(cluster, admin):
    user = admin.user()
    error_of(user.sts.assume_role, RoleArn=f"arn:aws:iam::{ACCOUNT}:role/x\nFORGED \x1b[2K\x9b\"", RoleSessionName="job")
    assert logged(cluster, "--name", user.name)[0]["resources"][0]["ARN"].endswith("x\nFORGED \x1b[2K\x9b\"")
    for command in ("iam", "denied"), ("audit",), ("audit", "--json"), ("iam", "denied", "--json"):
        said = cluster.run("weirctl", *command, "--name", user.name).stdout
        assert "FORGED" in said and not any(text in said for text in ("\nFORGED", "\x1b", "\x9b")), command


@pytest.mark.main
def test_denied_calls_use_up_no_rate(cluster, admin):
    """All callers share one DescribeLimits and ten DescribeStream a second."""
    nobody, team = admin.user(), admin.user(policy("kinesis:*"))
    for operation, body in ("DescribeLimits", {}), ("DescribeStream", {"StreamName": "orders"}):
        kinesis = nobody.client("kinesis", attempts=1)
        method = kinesis.describe_stream if body else kinesis.describe_limits
        assert {error_of(method, **body) for _ in range(30)} == {"AccessDeniedException"}, operation
    assert call(cluster, team.key, "DescribeLimits", {}) == 200
    wait_for("allowed calls are throttled", 20, lambda: {call(cluster, team.key, "DescribeLimits", {}) for _ in range(5)} != {200})


@pytest.mark.main
def test_the_verbs_leave_the_quota_of_inline_policies(cluster, admin):
    user = admin.user()
    for grant in "read orders --app billing", "read clicks --app counting", "put invoices", "send mail", "deliver logs":
        cluster.run("weirctl", "iam", "allow", user.name, *grant.split())
    large = policy("s3:GetObject", "arn:aws:s3:::" + "x" * 1500)
    admin.iam.put_user_policy(UserName=user.name, PolicyName="first", PolicyDocument=large)
    for name in "second", "put-second":
        assert error_of(admin.iam.put_user_policy, UserName=user.name, PolicyName=name, PolicyDocument=large) == "LimitExceeded"
    cluster.run("weirctl", "iam", "allow", user.name, "put", "more")
    for name, code in ("logs", "ResourceNotFoundException"), ("other", "AccessDeniedException"):
        assert error_of(user.firehose.put_record_batch, DeliveryStreamName=name, Records=[{"Data": b"x"}]) == code
    assert "the verb deliver" in cluster.run("weirctl", "iam", "allow", user.name, "put", "firehose.logs").stderr


def test_the_last_use_of_a_key_outlives_a_restart(cluster, admin, stream):
    idle, by_sdk, native, of_iam, issuer = (admin.user(policy(["kinesis:*", "iam:GetUser"])) for _ in range(5))
    by_sdk.kinesis.put_record(StreamName=stream, Data=b"x", PartitionKey="k")
    native.run("weir", "put", stream, stdin="x\n")
    of_iam.iam.get_user()
    issuer.sts.get_session_token()
    wanted = {idle: "N/A", by_sdk: "kinesis", native: "weir", of_iam: "iam", issuer: "sts"}
    wait_for("the uses are known", 30, lambda: all(last_use(admin, user)["ServiceName"] == service for user, service in wanted.items()))
    before = [last_use(admin, user) for user in wanted]
    assert ["LastUsedDate" in use for use in before] == [False, True, True, True, True]
    crash(cluster, "controller-1")
    wait_for("the same uses", 30, lambda: attempt(lambda: [last_use(admin, user) for user in wanted] == before, "ServiceUnavailable"))


def test_a_definition_shows_no_token(cluster, admin, stream, tmp_path):
    cluster.run("weirctl", "delivery", "target", "create", "files", "--folder", tmp_path)
    admin.firehose.create_delivery_stream(DeliveryStreamName="splunk", SplunkDestinationConfiguration={
        "HECEndpoint": "https://splunk.example", "HECEndpointType": "Raw", "HECToken": "secretHEC",
        "S3Configuration": {"RoleARN": f"arn:aws:iam::{ACCOUNT}:role/files", "BucketARN": "arn:aws:s3:::raw"}})
    cluster.run("weirctl", "delivery", "create", "splunk-copy", "--stream", stream, "--target", "files", "--interval", "7s")
    changes = json.dumps(logged(cluster, "--changes", "--action", "CreateDeliveryStream", count=2))
    assert "splunk.example" in changes and "7000" in changes and "secretHEC" not in changes


def test_a_period_is_found_or_said_to_be_gone(own_cluster, own_admin):
    cluster, user = own_cluster, own_admin.user(policy("kinesis:*"))
    folder = pathlib.Path(cluster.dir, "broker-1", "data", "audit")

    def fill(is_done):
        while not is_done():
            log_10_kib(cluster, user)

    cluster.create("payroll", 1)
    assert call(cluster, user.key, "IncreaseStreamRetentionPeriod", {"StreamName": "payroll", "RetentionPeriodHours": 48}) == 200
    fill((folder / "audit.2.log").exists)
    search = "weirctl", "audit", "--from", "1d", "--name", user.name
    assert "IncreaseStreamRetentionPeriod" in cluster.run(*search, "--stream", "payroll", "--count", "1").stdout
    assert "there are older events" in cluster.run(*search, "--count", "1").stderr
    fill((folder / "audit.3.log").exists)
    fill(lambda: "payroll" not in (folder / "audit.3.log").read_text())
    late = cluster.run(*search, "--stream", "payroll", check=False)
    assert late.returncode != 0 and "broker-1 no longer retains" in late.stderr


@pytest.mark.cluster(brokers=4)
def test_a_log_that_went_with_a_disk_or_a_process_is_missed(own_cluster, own_admin):
    cluster = own_cluster
    cluster.may_exit.add("broker-4")

    def search(*options):
        return cluster.run("weirctl", "audit", "--action", "DeleteStream", *options, check=False)

    def misses(name):
        wait_for(f"{name}'s records are missed", 60, lambda: "this is incomplete\n" in (said := search("--from", "1d").stderr)
                 and f"records of {name} from before" in said)
        time.sleep(1.1)  # the latest loss is named, by its second

    whole = search("--from", "90d")
    assert (whole.returncode, whole.stderr) == (0, "")
    auditor = own_admin.user(policy(["weir:ReadAudit", "weir:DescribeCluster"]))
    assert "cannot tell" in auditor.run("weirctl", "audit", "--from", "1d").stderr
    for name in "broker-2", next(name for name in cluster.names()[:3] if name != cluster.active_controller()):
        cluster.local("term", name)
        shutil.rmtree(pathlib.Path(cluster.dir, name, "data"))
        cluster.local("start", name)
        misses(name)
    cluster.run("weirctl", "broker", "drain", "broker-4")
    cluster.run("weirctl", "broker", "remove", "broker-4")
    misses("broker-4")
    later = search("--from", str(int(time.time())))
    assert (later.returncode, later.stderr) == (0, "")


def test_a_flood_of_refusals_hides_nobody_else(own_cluster, own_admin):
    noisy, other = own_admin.user(), own_admin.user()
    for number in range(250):  # more than the 100 of each of two minutes
        call(own_cluster, noisy.key, "DescribeStream", {"StreamName": f"s{number}"})
    call(own_cluster, other.key, "DescribeStream", {"StreamName": "s"})
    logged(own_cluster, "--refused", "--name", other.name)
    said = own_cluster.run("weirctl", "audit", "--refused", "--from", "1h", "--count", "1000", check=False)
    assert said.returncode != 0 and "left out records" in said.stderr


def test_a_log_that_cannot_be_written_shows_in_health_and_in_answers(own_cluster, own_admin):
    cluster, user = own_cluster, own_admin.user(policy("kinesis:*"))
    folder = pathlib.Path(cluster.dir, "broker-1", "data", "audit")
    moved = folder.rename(folder.with_name("moved"))
    for _ in range(30):  # the open file fills, and the next cannot be made
        log_10_kib(cluster, user)
    poll("health warns", 20, lambda: finding(cluster, "audit_failing", "broker-1"))
    moved.rename(folder)
    poll("the warning ends", 20, lambda: not finding(cluster, "audit_failing", "broker-1"))
    assert "RecordsLost" in (folder / "audit.log").read_text()
    said = cluster.run("weirctl", "audit", "--from", "1h", check=False)
    assert said.returncode != 0 and "broker-1 left out records" in said.stderr
