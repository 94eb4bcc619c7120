"""`weir dev` in place of LocalStack and others (docs/using/localstack.md), and that a production cluster does none of it."""
import contextlib
import http.client
import io
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import urllib.parse

import botocore
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError
from delivery import KEY, SECRET, start_store
from harness import ACCOUNT, Subscriber, error_of, patient, policy, unique, wait_for
from harness.retries import sdk_client
from harness.store import Store
from markdown import section

pytestmark = pytest.mark.cluster(controllers=1, cleartext=True)
main = pytest.mark.main
OTHER = "123456789012"
LACKING = {"logs": "describe_log_groups", "s3": "list_buckets", "cloudformation": "list_stacks", "ec2": "describe_regions",
           "route53": "list_hosted_zones", "scheduler": "list_schedules", "dynamodbstreams": "list_streams"}


def fetch(url, method="GET", body=None, headers=None):
    parts = urllib.parse.urlsplit(url)
    with contextlib.closing(http.client.HTTPConnection(parts.netloc, timeout=patient(30))) as connection:
        connection.request(method, url.partition(parts.netloc)[2] or "/", body, headers or {})
        response = connection.getresponse()
        return response.status, response.read().decode()


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


class Dev:
    def __init__(self, process, directory, url):
        self.process, self.dir, self.url = process, directory, url

    def client(self, service, tls=False, key=("test", "test", None), **config):
        url = self.url.replace("http://127.0.0.1", "https://localhost") if tls else self.url
        return sdk_client(service, "eu-west-1" if service != "s3" else "us-east-1", endpoint_url=url, verify=str(self.dir / "ca.crt"),
                          aws_access_key_id=key[0], aws_secret_access_key=key[1], aws_session_token=key[2],
                          config=Config(**{"retries": {"mode": "standard", "total_max_attempts": 5}} | config))

    def deliver(self, bucket):
        firehose, name = self.client("firehose"), unique("logs")
        firehose.create_delivery_stream(DeliveryStreamName=name, ExtendedS3DestinationConfiguration={
            "RoleARN": f"arn:aws:iam::{OTHER}:role/any", "BucketARN": f"arn:aws:s3:::{bucket}"})
        firehose.put_record(DeliveryStreamName=name, Record={"Data": b"hello\n"})


@pytest.fixture(scope="module")
def env(request, tmp_path_factory):
    path = os.pathsep.join([os.path.abspath(request.config.getoption("--bin")), os.path.dirname(sys.executable), os.environ["PATH"]])
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "WEIR_"))}
    return kept | {"PATH": path, "HOME": str(tmp_path_factory.mktemp("home")), "AWS_EC2_METADATA_DISABLED": "true"}


@pytest.fixture(scope="module")
def start(env, tmp_path_factory):
    """With a `port`, it does not wait."""
    @contextlib.contextmanager
    def started(*options, port=0, directory=None, **variables):
        directory = directory or tmp_path_factory.mktemp("dev")
        with subprocess.Popen(["weir", "dev", "--port", str(port), "--dir", directory, *options], env=env | variables, text=True,
                              stdout=subprocess.PIPE) as process:
            try:
                yield Dev(process, directory, f"http://127.0.0.1:{port}" if port else process.stdout.readline().split()[-1])
            finally:
                process.terminate()
        assert process.returncode == 0
        log = (directory / "broker-1.log").read_text()
        assert "Sanitizer" not in log and "CHECK" not in log
    return started


@pytest.fixture(scope="module")
def dev(start):
    with start(KINESIS_INITIALIZE_STREAMS="orders:2,clicks:1:eu-west-1, plain") as started:
        yield started


def queue_requiring_tls(sqs):
    url = sqs.create_queue(QueueName=unique("tls"))["QueueUrl"]
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"Policy": policy(
        "sqs:*", effect="Deny", Principal="*", Condition={"Bool": {"aws:SecureTransport": "false"}})})
    return url


def role_trusting_another_account(iam):
    trust = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": [OTHER]},
                                                     "Condition": {"StringEquals": {"sts:ExternalId": OTHER}}}]}
    return iam.create_role(RoleName="idle", AssumeRolePolicyDocument=json.dumps(trust))["Role"]["Arn"]


# ---- calls ----

@main
def test_https_and_policies_that_require_it(dev):
    with socket.create_connection(("127.0.0.1", urllib.parse.urlsplit(dev.url).port)):  # a silent client holds up nobody
        assert dev.client("kinesis", tls=True).list_streams()["StreamNames"] == ["clicks", "orders", "plain"]
    url = queue_requiring_tls(dev.client("sqs", tls=True))
    assert url.startswith("https://localhost:")
    dev.client("sqs").send_message(QueueUrl=url, MessageBody="x")


@main
@pytest.mark.parametrize(("service", "operation"), [
    ("kinesis", "list_streams"), ("sqs", "list_queues"), ("sns", "list_topics"), ("firehose", "list_delivery_streams"), ("kms", "list_keys"),
    ("dynamodb", "list_tables"), ("cloudwatch", "list_metrics"), ("iam", "list_users"), ("sts", "get_caller_identity"),
    ("kinesisanalytics", "list_applications")])
def test_unsigned_calls(dev, service, operation):
    assert getattr(dev.client(service, signature_version=botocore.UNSIGNED), operation)()["ResponseMetadata"]["HTTPStatusCode"] == 200


@main
def test_urls(dev):
    assert fetch(dev.url, "POST", "Action=CreateQueue&QueueName=curl", {"Content-Type": "application/x-www-form-urlencoded"})[0] == 200
    assert fetch(f"{dev.url}/queue/curl?Action=SendMessage&MessageBody=a%26b")[0] == 200
    assert "a&amp;b" in fetch(f"{dev.url}/{OTHER}/curl?Action=ReceiveMessage&WaitTimeSeconds=20")[1]
    presigned = dev.client("sns").generate_presigned_url("create_topic", {"Name": "presigned"}, HttpMethod="GET")
    assert f"eu-west-1:{ACCOUNT}:presigned" in fetch(presigned)[1]


@main
def test_a_presigned_call_keeps_its_identity(dev):
    role_trusting_another_account(dev.client("iam"))
    session = dev.client("sts").assume_role(RoleArn=f"arn:aws:iam::{OTHER}:role/idle", RoleSessionName="test", ExternalId=OTHER)["Credentials"]
    key = session["AccessKeyId"], session["SecretAccessKey"], session["SessionToken"]
    assert "assumed-role/idle" in fetch(dev.client("sts", key=key).generate_presigned_url("get_caller_identity", HttpMethod="GET"))[1]
    assert "AuthorizationError" in fetch(dev.client("sns", key=key).generate_presigned_url("list_topics", HttpMethod="GET"))[1]


@main
@pytest.mark.parametrize(("headers", "is_allowed"), [
    ({"Origin": "https://pages.example"}, False), ({"Origin": "null"}, False), ({"Referer": "http://localhost.example/"}, False),
    ({"Sec-Fetch-Site": "cross-site"}, False), ({"User-Agent": "Mozilla/5.0"}, False),
    ({"Host": "pages.example:4566", "Accept-Language": "en"}, False),
    ({"Origin": "http://localhost:3000", "User-Agent": "Mozilla/5.0"}, True),
    ({"Referer": "http://localhost/", "User-Agent": "Mozilla/5.0", "Sec-Fetch-Site": "cross-site"}, True),
    ({"Host": "weir:4566", "Accept-Language": "*", "Sec-Fetch-Mode": "cors", "User-Agent": "node"}, True)])
def test_web_pages(dev, headers, is_allowed):
    for signature in ("", "&X-Amz-Credential=a/20200101/b/sqs/aws4_request"):
        name = unique("page")
        assert ("pages on localhost" in fetch(f"{dev.url}/?Action=CreateQueue&QueueName={name}{signature}", headers=headers)[1]) != is_allowed
        assert (fetch(f"{dev.url}/?Action=GetQueueUrl&QueueName={name}")[0] == 200) == is_allowed


@main
def test_any_region_and_account(dev):
    def arn(service, name, region="ap-south-1"):
        return f"arn:aws:{service}:{region}:{OTHER}:{name}"

    sqs, sns, kms = dev.client("sqs"), dev.client("sns"), dev.client("kms")
    assert len(dev.client("kinesis").list_shards(StreamARN=arn("kinesis", "stream/orders"))["Shards"]) == 2
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    assert kms.describe_key(KeyId=arn("kms", f"key/{key}"))["KeyMetadata"]["KeyId"] == key
    sqs.create_queue(QueueName="dead", Attributes={
        "RedriveAllowPolicy": json.dumps({"redrivePermission": "byQueue", "sourceQueueArns": [arn("sqs", "jobs")]})})
    redrive = {"RedrivePolicy": json.dumps({"deadLetterTargetArn": arn("sqs", "dead"), "maxReceiveCount": 3})}
    assert error_of(sqs.create_queue, QueueName="obs", Attributes=redrive)
    from_topic = policy("sqs:SendMessage", arn("sqs", "jobs"), Principal={"Service": "sns.amazonaws.com"},
                        Condition={"StringEquals": {"aws:SourceArn": arn("sns", "news", "eu-west-1"), "aws:SourceAccount": OTHER}})
    url = sqs.create_queue(QueueName="jobs", Attributes=redrive | {"Policy": from_topic})["QueueUrl"]
    assert json.loads(sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["Policy"])["Attributes"]["Policy"]) == json.loads(from_topic)
    sns.create_topic(Name="news")
    sns.subscribe(TopicArn=arn("sns", "news"), Protocol="sqs", Endpoint=arn("sqs", "jobs"), Attributes={"RawMessageDelivery": "true"})
    sns.publish(TopicArn=arn("sns", "news"), Message=arn("iam", "data"))
    messages = wait_for("a message", 60, lambda: sqs.receive_message(QueueUrl=f"{dev.url}/{OTHER}/jobs", WaitTimeSeconds=5).get("Messages"))
    assert messages[0]["Body"] == arn("iam", "data")


@pytest.mark.parametrize("service", LACKING)
def test_a_missing_service_is_named(dev, admin, service):
    for caller in (dev, admin):
        with pytest.raises(ClientError, match=f"UnknownOperationException.*service '{service}'"):
            getattr(caller.client(service), LACKING[service])()


@main
def test_production_is_not_loosened(cluster, admin):
    url = cluster.env["WEIR_KINESIS_CLEARTEXT_ENDPOINT"]

    def plain(service, at=url, **config):
        return sdk_client(service, cluster.env["AWS_REGION"], endpoint_url=at, aws_access_key_id=admin.key[0], verify=cluster.env["AWS_CA_BUNDLE"],
                          aws_secret_access_key=admin.key[1], config=Config(retries={"total_max_attempts": 1}, **config))

    for path in ("/", "/health", "/_localstack/health", "/_localstack/info", "/_localstack/init/ready", "/?Action=ListQueues"):
        assert fetch(url + path)[0] == 403
    assert fetch(plain("sns").generate_presigned_url("list_topics", HttpMethod="GET"))[0] == 403
    assert "MissingAuthenticationToken" in error_of(plain("kinesis", signature_version=botocore.UNSIGNED).list_streams)
    assert error_of(plain("sqs", signature_version=botocore.UNSIGNED).list_queues)
    assert error_of(plain("logs").describe_log_groups) == "UnknownOperationException"
    assert fetch(url, "POST", headers={"Content-Length": str(16 << 20)})[0] == 413
    with pytest.raises(botocore.exceptions.BotoCoreError):
        plain("kinesis", url.replace("http:", "https:")).list_streams()
    queue = queue_requiring_tls(admin.sqs)
    assert "AccessDenied" in error_of(plain("sqs").send_message, QueueUrl=queue, MessageBody="x")
    assert "NonExistentQueue" in error_of(admin.sqs.send_message, QueueUrl=queue.replace(ACCOUNT, OTHER), MessageBody="x")
    assert error_of(admin.kms.describe_key, KeyId=admin.kms.create_key()["KeyMetadata"]["Arn"].replace(ACCOUNT, OTHER)) == "NotFoundException"
    assert error_of(admin.sns.publish, TopicArn=admin.sns.create_topic(Name="t")["TopicArn"].replace(ACCOUNT, OTHER), Message="x")
    role = role_trusting_another_account(admin.iam)
    assert error_of(admin.sts.assume_role, RoleArn=role, RoleSessionName="test", ExternalId=OTHER) == "AccessDenied"
    cluster.create("orders", 1)
    stream = f"arn:aws:kinesis:{cluster.env['AWS_REGION']}:{OTHER}:stream/orders"
    assert error_of(admin.kinesis.list_shards, StreamARN=stream) == "ResourceNotFoundException"


def test_production_does_not_forward(cluster):
    cluster.local("term", "broker-3")
    result = cluster.run("weir-broker", "--config", os.path.join(cluster.dir, "broker-3", "config"), "--dev-forward=127.0.0.1:1", check=False)
    cluster.local("start", "broker-3")
    assert result.returncode != 0 and "only weir dev" in result.stderr


# ---- the start ----

@main
def test_hooks(start, tmp_path, capfd):
    (tmp_path / "0").mkdir()
    scripts = {"1.sh": f"echo noise; weirctl stream create early --shards 1; cd {tmp_path}; touch began; until [[ -e go ]]; do sleep 0.02; done",
               "2.py": "raise SystemExit(1)", "0/3.sh": "echo x | weir put early", "notes.txt": "exit 1"}
    for name, text in scripts.items():
        (tmp_path / name).write_text(text)
    with start("--hooks", tmp_path, port=free_port(), WEIR_ACCESS_KEY_ID="other", AWS_ENDPOINT_URL_SQS="http://127.0.0.1:1") as dev:
        wait_for("the first hook", 60, (tmp_path / "began").exists)
        assert fetch(f"{dev.url}/_localstack/health", "HEAD") == (200, "")
        assert '"sqs": "running"' in fetch(f"{dev.url}/_localstack/health?reload")[1]
        assert json.loads(fetch(f"{dev.url}/_localstack/info")[1])["edition"] == "weir"
        assert '"completed": false' in fetch(f"{dev.url}/_localstack/init/ready")[1]
        (tmp_path / "go").touch()
        assert dev.process.stdout.readline().startswith("Weir is ready") and "Ready.\n" in dev.process.stdout
        state = json.loads(fetch(f"{dev.url}/_localstack/init")[1])
        assert state["completed"]["READY"]
        assert [(one["name"], one["state"]) for one in state["scripts"]] == [("1.sh", "SUCCESSFUL"), ("2.py", "ERROR"), ("3.sh", "SUCCESSFUL")]
    assert "AWS_ENDPOINT_URL_SQS is set" in capfd.readouterr().err
    for name in ("go", "began"):
        (tmp_path / name).unlink()
    with start("--hooks", tmp_path, port=free_port(), directory=dev.dir) as dev:  # and is stopped during the hook
        wait_for("the first hook", 60, (tmp_path / "began").exists)
        assert '"completed": false' in fetch(f"{dev.url}/_localstack/init/ready")[1]


def test_a_setup_file(start, env, tmp_path):
    (file := tmp_path / "weir.yaml").write_text("streams: {orders: {archive: 6h, retention: 2y}}\nqueues: [jobs]\nusers: [ann]\n"
                                                "targets: {lake: {folder: /srv/lake}}\narchive: {target: lake}\n")
    with start("--apply", file, WEIR_BOOTSTRAP="127.0.0.1:1") as dev:
        def typed(command):
            port = dev.url.rpartition(":")[2]
            return subprocess.run(["bash", "-ec", f'eval "$(weir dev env --port {port})"; {command}'], env=env,
                                  capture_output=True, text=True, check=True).stdout

        first = typed("weirctl export")
        assert first == ("targets:\n  lake:\n    folder: /srv/lake\nstreams:\n  orders:\n    shards: 1\n    retention: 365d\n"
                         "queues:\n  jobs: {}\nusers:\n  ann: {}\n")
        assert typed(f"weirctl plan {file} --prune") == "No changes.\n"
        typed("weir queue create other; weir topic create news; weir topic subscribe news jobs --dead-letter other")
        assert "dead-letter: other" in typed("weirctl export")  # only one of its brokers serves SNS
        assert "delete queue other, which subscription jobs of topic news" in typed(f"! weirctl plan {file} --prune 2>&1")
        typed("weir dev reset")
        assert typed("weirctl export") == first
    for settings, said in ("wait: 1, dely: 2", "weir.yaml:2: queue jobs: unknown key 'dely'"), ("retention: 1h", "! loses the messages beyond"):
        file.write_text(f"queues:\n  jobs: {{{settings}}}\n")
        failed = subprocess.run(["weir", "dev", "--port", "0", "--queue", "jobs", "--apply", file], env=env, capture_output=True, text=True,
                                timeout=patient(60), check=False)
        assert failed.returncode == 2 and said in failed.stderr and not failed.stdout


@main
@pytest.mark.parametrize("options", ["--forward localhost:1", "--forward https://localhost:1", "--forward http://localhost:1/b",
                                     "--forward http://localhost:x", "--hooks missing", "--buckets b --forward http://localhost:1",
                                     "--buckets /dev/null"])
def test_bad_options(env, options):
    result = subprocess.run(["weir", "dev", "--port", "0", *options.split()], env=env, capture_output=True, text=True, timeout=patient(60), check=False)
    assert result.returncode != 0 and options.split()[0] in result.stderr


@pytest.mark.parametrize(("heading", "output"), [("Hooks and Firehose without a container", "buckets/raw/"), ("kinesalite", '"orders"'),
                                                 ("ElasticMQ", "<Body>hello</Body>")])
def test_the_page(env, tmp_path, heading, output):
    script = section("docs/using/localstack.md", heading)[0].text
    with subprocess.Popen(["bash", "-ec", script], env=env, cwd=tmp_path, stdout=subprocess.PIPE, text=True, start_new_session=True) as shell:
        try:
            assert output in shell.communicate(timeout=patient(60))[0] and shell.returncode == 0
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGTERM)


# ---- buckets ----

def read_delivered(s3, bucket):
    key = wait_for("an object", 60, lambda: s3.list_objects_v2(Bucket=bucket, Prefix="2").get("Contents"))[0]["Key"]
    return s3.get_object(Bucket=bucket, Key=key)["Body"].read()


@main
def test_firehose_delivers_to_a_directory(dev):
    dev.deliver("raw")
    assert wait_for("an object", 60, lambda: list(dev.dir.glob("buckets/raw/2*/**/logs*")))[0].read_bytes() == b"hello\n"


def test_firehose_follows_the_options_of_each_start(start):
    with start() as first:
        first.deliver("old")
    with Subscriber(Store().respond) as store, start("--forward", store.url.removesuffix("hook"), directory=first.dir) as dev:
        dev.deliver("raw")
        assert read_delivered(dev.client("s3"), "raw") == b"hello\n"
    with start(directory=first.dir) as dev:
        test_firehose_delivers_to_a_directory(dev)


def test_a_real_store_and_firehose_behind_one_port(start):
    """MinIO verifies signatures."""
    with (contextlib.closing(start_store("minio")) as store,
          start("--forward", f"http://localhost:{store.port}", AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET) as dev):
        large, name = os.urandom(20 << 20), "a b/ü+%.bin"
        for bucket, tls in (("plain", False), ("health", True)):
            s3 = dev.client("s3", tls, (KEY, SECRET, None))
            s3.create_bucket(Bucket=bucket)
            s3.upload_fileobj(io.BytesIO(large), bucket, "parts")
            s3.put_object(Bucket=bucket, Key=name, Body=large, Metadata={"colour": "red"})
            head = s3.head_object(Bucket=bucket, Key=name)
            assert (head["ContentLength"], head["Metadata"]) == (len(large), {"colour": "red"})
            assert all(s3.get_object(Bucket=bucket, Key=key)["Body"].read() == large for key in ("parts", name))
            s3.delete_object(Bucket=bucket, Key=name)
            assert error_of(s3.get_object, Bucket=bucket, Key=name) == "NoSuchKey"
        for version in ("s3", "s3v4"):
            signer = dev.client("s3", key=(KEY, SECRET, None), signature_version=version)
            assert fetch(signer.generate_presigned_url("put_object", {"Bucket": "plain", "Key": "k"}), "PUT", version)[0] == 200
            assert fetch(signer.generate_presigned_url("get_object", {"Bucket": "plain", "Key": "k"})) == (200, version)
        assert error_of(dev.client("s3").list_buckets) == "InvalidAccessKeyId"
        dev.deliver("plain")
        assert read_delivered(s3, "plain") == b"hello\n"


@main
def test_responses_of_the_other_server(start):
    def take_request():
        connection = server.accept()[0]
        connection.settimeout(patient(30))
        with connection.makefile("rb") as lines:
            assert b"\r\n" in lines
        return connection

    def respond(response):
        with take_request() as connection:
            connection.sendall(response)

    ok, chunked = b"HTTP/1.1 200 OK\r\n", b"Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n"
    good = [ok + b"\r\nab", ok + chunked + b"1;x\r\nb\r\n0\r\n\r\n", b"HTTP/1.1 100 Continue\r\n\r\n" + ok + b"Content-Length: 2\r\n\r\nab"]
    bad = [b"", b"hello\r\n\r\n", ok, ok + b"a b: c\r\n\r\n", ok + chunked, ok + chunked + b"-1\r\n", ok + b"Content-Length: 3\r\n\r\nab"]
    with socket.create_server(("127.0.0.1", 0)) as server, start("--forward", f"http://127.0.0.1:{server.getsockname()[1]}") as dev:
        server.settimeout(patient(30))
        for response in good + bad:
            threading.Thread(target=respond, args=(response,)).start()
            status, body = fetch(f"{dev.url}/bucket/key")
            assert (status, body) == (200, "ab") if response in good else status == 502, response
        with socket.create_connection(("127.0.0.1", urllib.parse.urlsplit(dev.url).port)) as impatient:
            impatient.sendall(b"GET /bucket/key HTTP/1.1\r\nHost: localhost\r\n\r\n")
            waiting = take_request()
        with waiting:
            assert waiting.recv(1) == b""
        server.close()
        assert "cannot connect" in fetch(f"{dev.url}/bucket/key")[1]
        assert "pages on localhost" in fetch(f"{dev.url}/bucket/key", headers={"Origin": "https://pages.example"})[1]
        assert fetch(f"{dev.url}/?Action=ListQueues")[0] == 200


def test_forwarding_to_itself(start):
    port = free_port()
    with start("--forward", f"http://127.0.0.1:{port}", port=port) as dev:
        dev.process.stdout.readline()
        assert "the other server is Weir" in fetch(f"{dev.url}/bucket/key")[1]
