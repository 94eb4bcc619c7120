#!/usr/bin/env python3
"""`weir dev`: any key and region for every API, its workers, its life cycle, and the examples of docs/using/dev.md.

usage: dev.py --bin DIR [--only NAME]"""
import contextlib
import glob
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request

from cluster import TREE, alone, arguments_of, expect, patient, run_all, wait_for, with_modules
from harness.retries import sdk_client
from markdown import blocks, section

PAGE = "docs/using/dev.md"
REGION, ACCOUNT = "eu-central-1", "000000000000"


def run(*command, code=0):
    result = subprocess.run(command, capture_output=True, text=True, timeout=patient(90), check=False)
    expect(result.returncode == code, f"{command} exited with {result.returncode}: {result.stdout}{result.stderr}")
    return result.stdout + result.stderr


def client(endpoint, service, region=REGION, key="test", token=None):
    import botocore.config
    return sdk_client(service, endpoint_url=endpoint, region_name=region, aws_access_key_id=key, aws_secret_access_key="anything",
                      aws_session_token=token, config=botocore.config.Config(retries={"mode": "standard", "max_attempts": 10}))


def error_code(call, **arguments):
    import botocore.exceptions
    try:
        call(**arguments)
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"]
    return None


@contextlib.contextmanager
def dev(*options, port=0, wait=True, env=None):
    with subprocess.Popen(["weir", "dev", "--port", str(port), *options], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          start_new_session=True, env=dict(os.environ, **(env or {}))) as process:
        try:
            if wait:
                line = process.stdout.readline()
                expect(line.startswith("Weir is ready at http://"), line or process.stderr.read())
                process.endpoint = line.split()[-1]
            yield process
        finally:
            process.terminate()


def shell(weir, script):
    return run("bash", "-ec", f'eval "$(weir dev env --port {weir.endpoint.rsplit(":", 1)[1]})"\n{script}')


def children(weir):
    return [int(pid) for pid in run("pgrep", "-P", str(weir.pid)).split()]


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rsplit(") ", 1)[1][0] != "Z"
    except OSError:
        return False


def is_open(host, port):
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


def temporary_files():
    return glob.glob(os.path.join(os.environ["TMPDIR"], "weir-dev-*"))


def read(kinesis, stream):
    start = kinesis.get_shard_iterator(StreamName=stream, ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")
    return [record["Data"] for record in kinesis.get_records(ShardIterator=start["ShardIterator"])["Records"]]


def any_key_and_region():
    with dev("--stream", "orders", "--stream", "clicks:3") as weir:
        for region, key, token in ((REGION, "test", None), ("local", "x", None), ("us-west-2", "ASIAIOSFODNN7EXAMPLE", "a token")):
            kinesis, arn = client(weir.endpoint, "kinesis", region, key, token), f"arn:aws:kinesis:{region}:{ACCOUNT}:stream/clicks"
            summary = kinesis.describe_stream_summary(StreamARN=arn)["StreamDescriptionSummary"]
            expect((summary["StreamARN"], summary["OpenShardCount"]) == (arn, 3), str(summary))
        kinesis, kms = client(weir.endpoint, "kinesis"), client(weir.endpoint, "kms")
        key = kms.create_key()["KeyMetadata"]["Arn"]
        expect(key.startswith(f"arn:aws:kms:{REGION}:{ACCOUNT}:") and kms.describe_key(KeyId=key)["KeyMetadata"]["Arn"] == key, key)
        kinesis.start_stream_encryption(StreamName="orders", EncryptionType="KMS", KeyId=key)
        wait_for("encryption", 20, lambda: kinesis.put_record(StreamName="orders", PartitionKey="a", Data=b"x").get("EncryptionType") == "KMS")
        expect(set(read(kinesis, "orders")) == {b"x"}, "the encrypted stream has other records")
        table = client(weir.endpoint, "dynamodb").create_table(
            TableName="leases", BillingMode="PAY_PER_REQUEST", KeySchema=[{"AttributeName": "k", "KeyType": "HASH"}],
            AttributeDefinitions=[{"AttributeName": "k", "AttributeType": "S"}])["TableDescription"]["TableArn"]
        expect(table == f"arn:aws:dynamodb:{REGION}:{ACCOUNT}:table/leases", table)
        client(weir.endpoint, "cloudwatch").put_metric_data(Namespace="app", MetricData=[{"MetricName": "m", "Value": 1}])
        sqs = client(weir.endpoint, "sqs")
        url = sqs.create_queue(QueueName="jobs")["QueueUrl"]
        queue = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
        expect((url, queue) == (f"{weir.endpoint}/{ACCOUNT}/jobs", f"arn:aws:sqs:{REGION}:{ACCOUNT}:jobs"), f"{url} {queue}")
        sqs.create_queue(QueueName="source", Attributes={"RedrivePolicy": json.dumps({"deadLetterTargetArn": queue, "maxReceiveCount": 3})})
        sqs.send_message(QueueUrl=url, MessageBody=queue)
        messages = sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20)["Messages"]
        expect([message["Body"] for message in messages] == [queue], str(messages))
        session = client(weir.endpoint, "sts").get_session_token()["Credentials"]
        caller = client(weir.endpoint, "sts", key=session["AccessKeyId"], token=session["SessionToken"]).get_caller_identity()
        expect(caller["Arn"] == f"arn:aws:iam::{ACCOUNT}:user/dev", str(caller))


def habits_from_other_emulators():
    with dev("--queue", "jobs", "--queue", "jobs.fifo") as weir:
        for path in ("/health", "/_localstack/health"):
            with urllib.request.urlopen(weir.endpoint + path, timeout=patient(20)) as response:
                services = json.load(response)["services"]
            expect({services[name] for name in ("kinesis", "sqs", "sts", "cloudwatch")} == {"running"}, str(services))
        sqs = client(weir.endpoint, "sqs")
        expect(len(sqs.list_queues()["QueueUrls"]) == 2, "--queue did not create both")
        sqs.send_message(QueueUrl=f"{weir.endpoint}/queue/jobs", MessageBody="x")


def issued_keys_have_their_policies():
    def policy(**statement):
        return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement}]})

    with dev("--stream", "orders", "--stream", "clicks") as weir:
        iam = client(weir.endpoint, "iam")
        put_orders = policy(Action="kinesis:PutRecord", Resource=f"arn:aws:kinesis:{REGION}:{ACCOUNT}:stream/orders")
        iam.create_user(UserName="ann")
        iam.put_user_policy(UserName="ann", PolicyName="put", PolicyDocument=put_orders)
        trust = policy(Action="sts:AssumeRole", Principal={"AWS": f"arn:aws:iam::{ACCOUNT}:root"})
        role = iam.create_role(RoleName="writer", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
        iam.put_role_policy(RoleName="writer", PolicyName="put", PolicyDocument=put_orders)
        for issued in (iam.create_access_key(UserName="ann")["AccessKey"],
                       client(weir.endpoint, "sts").assume_role(RoleArn=role, RoleSessionName="test")["Credentials"]):
            kinesis = client(weir.endpoint, "kinesis", key=issued["AccessKeyId"], token=issued.get("SessionToken"))
            codes = [error_code(kinesis.put_record, StreamName=name, PartitionKey="a", Data=b"x") for name in ("orders", "clicks")]
            expect(codes == [None, "AccessDeniedException"], str(codes))


def frozen_clocks_and_browsers():
    def status(endpoint, **headers):
        request = urllib.request.Request(endpoint, b"{}", {
            "Authorization": f"AWS4-HMAC-SHA256 Credential=a/20120114/b/kinesis/aws4_request, SignedHeaders=host, Signature={'0' * 64}",
            "X-Amz-Date": "20120114T000000Z", "X-Amz-Target": "Kinesis_20131202.ListStreams", "Content-Type": "application/x-amz-json-1.1",
            **headers})
        try:
            with urllib.request.urlopen(request, timeout=patient(20)) as response:
                return response.status
        except urllib.error.HTTPError as error:
            return error.headers["x-amzn-ErrorType"]

    with dev() as weir:
        results = [status(weir.endpoint), *(status(weir.endpoint, Origin=o) for o in ("http://localhost:3000", "http://localhost.example"))]
        expect(results == [200, 200, "AccessDeniedException"], str(results))


def workers():
    pathlib.Path("app.sql").write_text("""CREATE INPUT numbers ("n" INTEGER) FROM STREAM 'in' FORMAT JSON;
        CREATE STREAM doubled ("n" INTEGER);
        CREATE PUMP p AS INSERT INTO doubled SELECT STREAM "n" * 2 FROM numbers;
        CREATE OUTPUT FROM doubled TO STREAM 'out' FORMAT JSON;""", encoding="utf-8")
    with dev("--stream", "in", "--stream", "out") as weir:
        shell(weir, 'mkdir lake; weirctl delivery target create lake --folder "$PWD/lake"')
        role = f"arn:aws:iam::{ACCOUNT}:role/lake"
        arn = client(weir.endpoint, "firehose").create_delivery_stream(
            DeliveryStreamName="archive", DeliveryStreamType="KinesisStreamAsSource",
            KinesisStreamSourceConfiguration={"KinesisStreamARN": f"arn:aws:kinesis:{REGION}:{ACCOUNT}:stream/out", "RoleARN": role},
            ExtendedS3DestinationConfiguration={"RoleARN": role, "BucketARN": "arn:aws:s3:::raw",
                                                "BufferingHints": {"IntervalInSeconds": 0, "SizeInMBs": 1}})["DeliveryStreamARN"]
        expect(arn == f"arn:aws:firehose:{REGION}:{ACCOUNT}:deliverystream/archive", arn)
        shell(weir, """echo '{"n": 21}' | weir put in; weirctl sql create double app.sql --from trim-horizon""")
        objects = wait_for("an object", 60, lambda: glob.glob("lake/**/archive-*", recursive=True))
        expect(json.loads(pathlib.Path(objects[0]).read_bytes()) == {"n": 42}, f"{objects} has another row")


def largest_records():
    """More of them than the small journal holds."""
    data = os.urandom(10 * 1024 * 1024 - 1)
    with dev() as weir:
        kinesis = client(weir.endpoint, "kinesis")
        kinesis.create_stream(StreamName="large", ShardCount=1, MaxRecordSizeInKiB=10240)
        kinesis.get_waiter("stream_exists").wait(StreamName="large", WaiterConfig={"Delay": 0.1, "MaxAttempts": 600})
        for _ in range(6):
            kinesis.put_record(StreamName="large", PartitionKey="a", Data=data)
        expect(read(kinesis, "large")[0] == data, "the record differs")


def side_by_side():
    with dev("--stream", "one") as first, dev("--stream", "two", env={"WEIR_DATA_DIR": os.path.abspath("other")}) as second:
        names = [client(weir.endpoint, "kinesis").list_streams()["StreamNames"] for weir in (first, second)]
        expect(names == [["one"], ["two"]] and "two" in shell(second, "weirctl stream list"), str(names))
        expect(not os.path.exists("other"), "a server used WEIR_DATA_DIR")
        expect("already in use" in run("weir", "dev", "--port", first.endpoint.rsplit(":", 1)[1], code=1), "no reason is given")
        kibibytes = int(run("du", "-sk", temporary_files()[0]).split()[0])
        expect(kibibytes < 50 * 1024, f"a new cluster takes {kibibytes} KiB")


def default_port():
    with dev("--stream", "orders:20", port=4566, wait=False) as weir:
        kinesis = client("http://127.0.0.1:4566", "kinesis")
        while not is_open("127.0.0.1", 4566):
            expect(weir.poll() is None, "it exited")
        kinesis.put_record(StreamName="orders", PartitionKey="a", Data=b"early")
        expect("early" in run("weir", "get", "orders"), "weir does not find the cluster")
        expect(not is_open("127.0.0.2", 4566), "it listens on other addresses")
        weir.terminate()
        expect(weir.stderr.read() == "", "it printed a warning")
    with dev("--host", "0.0.0.0", port=4566) as weir:
        expect(is_open("127.0.0.2", 4566), "--host has no effect")
        weir.terminate()
        expect("without authentication" in weir.stderr.read(), "there is no warning")


def sign_in(link):
    origin, code = link.strip().split("/#login=")
    request = urllib.request.Request(f"{origin}/api/v1/session", json.dumps({"code": code}).encode(),
                                     {"Origin": origin, "Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=patient(20)) as response:
        expect(b":user/dev" in response.read(), "it is not the user dev")


def links_sign_in():
    for options in ((), ("--host", "0.0.0.0", "--console-port", "7380")):
        with dev("--dir", "with a console", *options, port=4566) as weir:
            line = weir.stdout.readline()
            expect(line.startswith("Console: http://127.0.0.1:" + "".join(options[3:])), line)
            sign_in(line.split()[1])
            sign_in(run("weir", "dev", "console"))
            expect(len(client(weir.endpoint, "iam").list_access_keys()["AccessKeyMetadata"]) == 1, "keys pile up")


def leaves_nothing():
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGKILL):
        with dev() as weir:
            shell(weir, "true")  # the child that prints the link has exited
            pids = children(weir)
            expect(len(pids) == 9 and temporary_files(), f"children: {pids}")
            os.killpg(weir.pid, number)
            code = weir.wait(patient(20))
            if number == signal.SIGKILL:
                wait_for("the children exit", 20, lambda pids=pids: not any(map(is_running, pids)))
            expect(code in (0, -signal.SIGKILL) and not any(map(is_running, pids)) and not temporary_files(), f"after {number.name}: {code}")
    with dev(wait=False) as weir:
        wait_for("the start", 20, temporary_files)
    expect(weir.returncode == 0 and not temporary_files(), "stopped while it started")
    with dev() as weir:
        os.kill(int(run("pgrep", "-P", str(weir.pid), "weir-analyst")), signal.SIGKILL)
        expect(weir.wait(patient(20)) == 1 and "analyst-1 was killed" in weir.stderr.read() and not temporary_files(), "a dead server")


def keeps_its_directory():
    path, records = "it's my/data", []
    for number in (signal.SIGTERM, signal.SIGKILL, signal.SIGTERM):
        with dev("--dir", path, "--stream", "orders") as weir:
            records.append(str(len(records)).encode())
            shell(weir, f"echo {len(records) - 1} | weir put orders; until weirctl health; do sleep 0.1; done")
            expect(read(client(weir.endpoint, "kinesis"), "orders") == records, "records are missing")
            expect("in use" in run("weir", "dev", "--port", "0", "--dir", path, code=1), "two clusters share a directory")
            pids = children(weir)
            weir.send_signal(number)
            weir.wait(patient(30))
            run("flock", path, "true")
            wait_for("the servers exit", 20, lambda pids=pids: not any(map(is_running, pids)))


def bad_options():
    os.makedirs("mine/photos")
    for options, code, text in ((["--stream", "a:0"], 2, "shard count"), (["--stream", ":1"], 2, "name"), (["--stream", "a b"], 1, "name"),
                                (["--host", "nowhere"], 2, "not an IP address"), (["--dir", "mine"], 2, "not empty"),
                                (["--queue", "a b"], 1, "name"), (["--set", "colour"], 2, "KEY=VALUE"), (["--set", "colour=red"], 1, "colour")):
        output = run("weir", "dev", "--port", "0", *options, code=code)
        expect(text in output, f"{options}: {output}")
    expect("install the package weir-controller" in run(shutil.copy(shutil.which("weir"), "."), "dev", "--port", "0", code=1), "no servers")
    expect("no weir dev" in run("weir", "dev", "env", "--timeout", "50ms", code=4), "env without a cluster")
    expect(os.listdir("mine") == ["photos"] and not temporary_files(), "files are left")


def replaces_other_settings():
    pathlib.Path("aws-config").write_text("[default]\nignore_configured_endpoint_urls = true\n", encoding="utf-8")
    closed = "http://127.0.0.1:1"
    with dev("--stream", "here") as weir:
        output = run("bash", "-ec", f"""
            export AWS_CONFIG_FILE=aws-config AWS_ENDPOINT_URL_KINESIS={closed} AWS_ENDPOINT_URL={closed}
            export AWS_ENDPOINT_URL_SQS={closed}/own AWS_ENDPOINT_URL_STS={closed} http_proxy={closed}
            export NO_PROXY=example AWS_SESSION_TOKEN=old AWS_CREDENTIAL_EXPIRATION=2020-01-01T00:00:00Z WEIR_ACCESS_KEY_ID=old
            eval "$(weir dev env --port {weir.endpoint.rsplit(":", 1)[1]})"
            python3 -c 'import boto3; print(*boto3.client("kinesis").list_streams()["StreamNames"])'
            env -u WEIR_ACCESS_KEY_ID weir stream describe here >/dev/null
            echo $no_proxy $AWS_ENDPOINT_URL_SQS $AWS_ENDPOINT_URL_STS $WEIR_ACCESS_KEY_ID""")
    expect(output.splitlines() == ["here", f"example,127.0.0.1 {closed}/own {closed} old",
                                   *(f"weir: warning: AWS_ENDPOINT_URL_{name} is set, and overrides this cluster" for name in ("SQS", "STS"))], output)


def documented_examples():
    output = run("bash", "-ec", blocks(PAGE)[0].text)
    expect('"orders"' in output and "\nhello\n" in output, output)
    pathlib.Path("test_example.py").write_text(section(PAGE, "pytest")[1].text, encoding="utf-8")
    shutil.copytree(os.path.join(TREE, "client/python/weir"), "site/weir")  # as the wheel has it
    os.symlink(os.path.dirname(shutil.which("weir")), "site/weir/bin")
    expect("1 passed" in run("env", "PYTHONPATH=site", sys.executable, "-m", "pytest", "-q", "-p", "weir.fixtures", "test_example.py"), "pytest ran nothing")


def main():
    options = arguments_of(__doc__, "--only")
    with_modules(["boto3", "pytest"], ["boto3", "pytest"])
    alone()
    for name in [name for name in os.environ if name.startswith(("AWS_", "WEIR_")) and not name.startswith("WEIR_TEST_")]:
        del os.environ[name]
    path = os.pathsep.join([os.path.abspath(options.bin), os.path.dirname(sys.executable), os.environ["PATH"]])
    tests = (any_key_and_region, issued_keys_have_their_policies, frozen_clocks_and_browsers, workers, largest_records, side_by_side,
             default_port, links_sign_in, leaves_nothing, keeps_its_directory, bad_options, habits_from_other_emulators,
             replaces_other_settings, documented_examples)
    with tempfile.TemporaryDirectory() as home, contextlib.chdir(home):
        os.environ.update(PATH=path, HOME=home, TMPDIR=home, AWS_EC2_METADATA_DISABLED="true")
        return run_all([(test.__name__.replace("_", " "), test) for test in tests], options.only)


if __name__ == "__main__":
    sys.exit(main())
