"""Provokes each error of docs/errors.md with real clients. They must print its heading, and each text in the line "Also ..." below it."""
import contextlib
import datetime
import os
import re
import socket
import subprocess
from pathlib import Path
from unittest import mock

import botocore.auth
import kafka_programs
import npm
import pytest
from botocore.config import Config
from tools import tool

from harness import patient, policy, unique, wait_for
from harness.clients import endpoint
from harness.kafka_clients import Kafka
from harness.retries import sdk_client

pytestmark = pytest.mark.cluster(controllers=1, kafka=True, cleartext=True)

PAGE = Path(__file__).parents[2] / "docs" / "errors.md"
PROVOKERS = {}


def texts_of_page():
    """For each heading, itself and its other texts."""
    sections = re.findall(r"^### `(.*)`\n\n(Also .*(?:\n.+)*)?", PAGE.read_text(), re.M)
    return {heading: [heading, *re.findall(r"`([^`]+)`", also.replace("\n", " "))] for heading, also in sections}


def provokes(heading, *marks):
    """The function yields what the clients print."""
    def register(function):
        PROVOKERS[heading] = pytest.param(heading, function, id=function.__name__, marks=marks)
    return register


def failure(call, **arguments):
    with pytest.raises(Exception) as raised:
        call(**arguments)
    return f"{type(raised.value).__name__}: {raised.value}"


def printed(*command, env=None, stdin=""):
    done = subprocess.run(command, env=env, input=stdin, capture_output=True, text=True, timeout=patient(90), check=False)
    return done.stdout + done.stderr


def boto(admin, service="kinesis", **changes):
    usual = {"endpoint_url": endpoint(admin.cluster, 0), "region_name": admin.cluster.env["AWS_REGION"], "verify": admin.cluster.env["AWS_CA_BUNDLE"],
             "aws_access_key_id": admin.key[0], "aws_secret_access_key": admin.key[1], "config": Config(retries={"total_max_attempts": 1})}
    return sdk_client(service, **usual | changes)


def javascript(admin, **variables):
    assert npm.sdk() is None
    program = 'const k = require("@aws-sdk/client-kinesis"); new k.KinesisClient({maxAttempts: 1}).send(new k.ListStreamsCommand({}))' \
              '.catch(e => console.log(`${e}`, e.cause ?? "")).finally(() => process.exit())'
    env = admin.env | {"NODE_PATH": f"{npm.FOLDER}/node_modules", "AWS_ENDPOINT_URL_KINESIS": endpoint(admin.cluster, 0)} | variables
    return printed(tool("node"), "-e", program, env=env)


def kcat(kafka, *arguments, stdin="", **settings):
    chosen = kafka.librdkafka({name.replace("_", "."): value for name, value in settings.items()})
    return printed("kcat", "-m", "3", *(word for name, value in chosen.items() for word in ("-X", f"{name}={value}")), *arguments, stdin=stdin)


def java(kafka, command, *options):
    brief = [f"-Dkafka.{name}.ms={patient(10_000):.0f}" for name in ("default.api.timeout", "request.timeout", "max.block")]
    return printed(*kafka_programs.java(*brief, *options), "obey", env=os.environ | kafka.environment(), stdin=command + "\n")


def new_stream(admin):
    name = unique("stream")
    admin.cluster.create(name, 1)
    return name


@contextlib.contextmanager
def port_without_server():
    with socket.socket() as ours:
        ours.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{ours.getsockname()[1]}"


# ---- AWS's SDKs ----

@provokes("CERTIFICATE_VERIFY_FAILED")
def an_unknown_ca(admin, _):
    yield failure(boto(admin, verify=True).list_streams)
    yield javascript(admin, NODE_EXTRA_CA_CERTS="")


@provokes("hostname … doesn't match")
def another_name(admin, _):
    yield failure(boto(admin, endpoint_url=endpoint(admin.cluster, 0).replace("127.0.0.1", "127.1")).list_streams)


@provokes("This port needs TLS", pytest.mark.main)
def http_at_the_tls_port(admin, _):
    url = endpoint(admin.cluster, 0).replace("https:", "http:")
    for text in (failure(boto(admin, endpoint_url=url).list_streams), failure(boto(admin, "sns", endpoint_url=url).list_topics),
                 failure(boto(admin, endpoint_url=url).put_record, StreamName="s", PartitionKey="k", Data=b"x" * 1_000_000)):
        assert text.startswith("ClientError") and "use https://" in text
        yield text


@provokes("WRONG_VERSION_NUMBER")
def https_at_the_cleartext_port(admin, _):
    yield failure(boto(admin, endpoint_url=admin.cluster.env["WEIR_KINESIS_CLEARTEXT_ENDPOINT"].replace("http:", "https:")).list_streams)


@provokes("Could not connect to the endpoint URL")
def nothing_listens(admin, _):
    with port_without_server() as address:
        yield failure(boto(admin, endpoint_url=f"https://{address}").list_streams)
        yield javascript(admin, AWS_ENDPOINT_URL_KINESIS=f"https://{address}")


@provokes("UnrecognizedClientException", pytest.mark.main)
def a_test_key(admin, _):
    for service, call in ("kinesis", "list_streams"), ("sqs", "list_queues"), ("sns", "list_topics"):
        text = failure(getattr(boto(admin, service, aws_access_key_id="test", aws_secret_access_key="test"), call))
        assert "weirctl key create" in text
        yield text


@provokes("InvalidSignatureException")
def a_wrong_secret(admin, _):
    yield failure(boto(admin, aws_secret_access_key="wrong").list_streams)
    yield failure(boto(admin, "sns", aws_secret_access_key="wrong").list_topics)


@provokes("Credential should be scoped to a valid region")
def another_region(admin, _):
    yield failure(boto(admin, region_name="eu-west-1").list_streams)


@provokes("Signature expired")
def a_wrong_clock(admin, _):
    for hours in -1, 1:
        then = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(hours=hours)
        with mock.patch.object(botocore.auth, "get_current_datetime", return_value=then):
            yield failure(boto(admin).list_streams)


@provokes("AccessDeniedException")
def no_permission(admin, _):
    user = admin.user()
    yield failure(user.kinesis.put_record, StreamName=new_stream(admin), PartitionKey="k", Data=b"x")
    yield failure(user.sns.create_topic, Name="news")


@provokes("ResourceNotFoundException")
def no_such_resource(admin, _):
    yield failure(admin.kinesis.put_record, StreamName="missing", PartitionKey="k", Data=b"x")
    yield failure(admin.sqs.get_queue_url, QueueName="missing")


@provokes("ProvisionedThroughputExceededException")
def too_many_writes(admin, _):
    kinesis, name = boto(admin), new_stream(admin)
    admin.cluster.run("weirctl", "stream", "limits", name, "--write-records", "1")
    yield failure(lambda: [kinesis.put_record(StreamName=name, PartitionKey="k", Data=b"x") for _ in range(1000)])


@provokes("Member must have length less than or equal to 1048576")
def a_large_record(admin, _):
    yield failure(admin.kinesis.put_record, StreamName=new_stream(admin), PartitionKey="k", Data=b"x" * 2_000_000)


@provokes("UnknownOperationException")
def another_service(admin, _):
    yield failure(boto(admin, "secretsmanager").list_secrets)
    yield failure(boto(admin, "s3").list_buckets)
    yield failure(admin.dynamodb.list_backups)


# ---- Kafka's clients ----

@provokes("Timed out waiting for a node assignment")
def kafka_without_tls_or_login(_, kafka):
    yield kcat(Kafka(kafka.bootstrap), "-L")
    yield kcat(Kafka(kafka.bootstrap, kafka.ca), "-L")
    yield java(kafka, "count t", "-Dkafka.security.protocol=SSL")


@provokes("SSL handshake failed")
def kafka_with_an_unknown_ca(_, kafka):
    system = Kafka(kafka.bootstrap, "/etc/ssl/certs/ca-certificates.crt", kafka.key)
    yield kcat(system, "-L")
    yield java(system, "count t")


@provokes("SaslAuthenticationException")
def kafka_with_a_wrong_login(_, kafka):
    yield kcat(kafka, "-L", sasl_username="test")
    yield java(Kafka(kafka.bootstrap, kafka.ca, (kafka.key[0], "wrong")), "count t")


@provokes("Unsupported SASL mechanism")
def kafka_with_another_mechanism(_, kafka):
    yield kcat(kafka, "-L", sasl_mechanism="SCRAM-SHA-256")


@provokes("UNKNOWN_TOPIC_OR_PARTITION")
def a_stream_that_is_no_topic(admin, kafka):
    name = new_stream(admin)
    yield kcat(kafka, "-C", "-e", "-t", name)
    yield java(kafka, f"write {name} none k v")


@provokes("TopicAuthorizationException")
def kafka_without_permission(admin, kafka):
    topic, user = kafka.create_topic(), kafka.as_user(admin.user())
    yield kcat(user, "-C", "-e", "-t", topic)
    yield java(user, f"count {topic}")


@provokes("GroupAuthorizationException")
def a_group_without_permission(admin, kafka):
    topic, user = kafka.create_topic(), kafka.as_user(admin.user(policy("kinesis:*")))
    yield kcat(user, "-G", "audit", "-e", topic)
    yield java(user, "offsets audit")


@provokes("Transactional Id authorization failed")
def a_transaction(_, kafka):
    yield java(kafka, "transact t")


@provokes("RecordTooLargeException")
def a_large_message(_, kafka):
    topic = kafka.create_topic()
    yield kcat(kafka, "-P", "-t", topic, stdin="x" * 2_000_000, message_max_bytes=5_000_000)
    yield java(kafka, f"write {topic} none k {'x' * 2_000_000}", "-Dkafka.max.request.size=5000000")


# ---- the commands ----

@provokes("WEIR_BOOTSTRAP is not set")
def no_settings(admin, _):
    yield printed("weir", "stream", "list", env={"PATH": admin.env["PATH"], "HOME": admin.cluster.dir})


@provokes("no controller answered at")
def no_controller(admin, _):
    with port_without_server() as address:
        yield printed("weir", "stream", "list", "--timeout", "1s", env=admin.env | {"WEIR_BOOTSTRAP": address})
    text = printed("weir", "stream", "list", "--timeout", "1s", env=admin.env | {"WEIR_BOOTSTRAP": endpoint(admin.cluster, 0).removeprefix("https://")})
    assert "no controller answered at" in text


@provokes("there is no stream")
def a_hidden_stream(admin, _):
    yield printed("weir", "get", new_stream(admin), env=admin.user().env)


@provokes("the access key or its secret is wrong")
def a_command_with_a_test_key(admin, _):
    yield printed("weir", "stream", "list", env=admin.env | {"WEIR_ACCESS_KEY_ID": "test"})


@provokes("has a certificate that we do not accept")
def a_command_with_another_ca(admin, _):
    yield printed("weir", "stream", "list", "--timeout", "2s", env=admin.env | {"WEIR_CA": "/etc/ssl/certs/ca-certificates.crt"})


# ---- without a majority ----

@contextlib.contextmanager
def two_brokers_down(cluster, stream):
    for broker in "broker-2", "broker-3":
        cluster.local("kill", broker)
    try:
        yield
    finally:
        for broker in "broker-2", "broker-3":
            cluster.local("start", broker)
        cluster.wait_in_sync(stream)


@provokes("ServiceUnavailableException")
def a_put_without_a_majority(admin, _):
    name = new_stream(admin)
    with two_brokers_down(admin.cluster, name):
        yield wait_for("the refusal", 90, lambda: "ServiceUnavailable" in (
            text := failure(boto(admin).put_record, StreamName=name, PartitionKey="k", Data=b"x")) and text)


@provokes("3 replicas need 3 brokers")
def a_stream_without_three_brokers(admin, _):
    with two_brokers_down(admin.cluster, new_stream(admin)):
        wait_for("a broker is down", 60, lambda: " down " in printed("weirctl", "broker", "list", env=admin.cluster.env))
        yield printed("weirctl", "stream", "create", "late", env=admin.cluster.env)


@pytest.mark.parametrize(("heading", "provoke"), PROVOKERS.values())
def test_clients_print_the_texts(admin, kafka, heading, provoke):
    output = "\n".join(provoke(admin, kafka))
    for text in texts_of_page()[heading]:
        assert re.search(".*".join(map(re.escape, text.split("…"))), output), f"{text} is not in: {output[-3000:]}"


def test_http_2_is_told_to_use_tls(admin):
    assert "use https://" in javascript(admin, AWS_ENDPOINT_URL_KINESIS=endpoint(admin.cluster, 0).replace("https:", "http:"))


@pytest.mark.main
def test_each_heading_is_provoked():
    assert texts_of_page().keys() == PROVOKERS.keys() and len(PROVOKERS) == PAGE.read_text().count("\n### ")
