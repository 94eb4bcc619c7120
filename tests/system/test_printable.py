"""Users' text cannot forge an operator's output. Every kind of name and setting gets line breaks and escape sequences, and every command's
output is read on a terminal."""
import contextlib
import json
import os
import pty
import re
import subprocess
import tty

import pytest
from botocore.exceptions import ClientError
from harness import ACCOUNT, patient, wait_for
from harness.kafka_clients import Kafka
from harness.registry import Registry, avro_record
from test_kafka_positions import Group

pytestmark = pytest.mark.cluster(kafka=True, deliveries=1, analysts=1)

CONTROLS = "evil\x1b[8m\r\nFORGED"
BEYOND_ASCII = "evil\x9b8m\x85\u2028\u202eFORGED"  # passes checks that know only C0
TEXTS = CONTROLS, BEYOND_ASCII
OUR_COLOURS = re.compile(r"\x1b\[(0|1|2|31|32)m|\r\x1b\[K")
UNPRINTABLE = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\udc80-\udcff]|^FORGED", re.MULTILINE)
REPORTS = re.compile(r"(list|status|check|limits|streams|ledgers|denied|export|health|space|usage|events|audit)$")
TRUST = {"Effect": "Allow", "Principal": {"AWS": ACCOUNT}, "Action": "sts:AssumeRole"}


def on_terminal(cluster, *words, cwd=None):
    ours, theirs = pty.openpty()
    tty.setraw(theirs)
    with subprocess.Popen(["timeout", str(patient(60)), "weir", *words], env=cluster.env, cwd=cwd, stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs):
        os.close(theirs)
        shown = b""
        with contextlib.suppress(OSError), open(ours, "rb", buffering=0) as terminal:  # a terminal ends with an error
            while part := terminal.read(65536):
                shown += part
    return shown.decode(errors="surrogateescape")


def forgery(shown, keeps_lines=False):
    """A record or a document may have several lines."""
    plain = OUR_COLOURS.sub("", shown.replace("\r\n", " ") if keeps_lines else shown)
    return (found := UNPRINTABLE.search(plain)) and plain[max(0, found.start() - 80):found.end() + 20]


def commands(cluster):
    """The name and the arguments of each."""
    usages = re.findall(r"^usage: weir ((?:[a-z][a-z-]*(?: |$))+)(.*?)(?: ?\[OPTIONS\].*)?$", cluster.run("weir", "help", "all").stdout, re.MULTILINE)
    assert len(usages) > 200
    return [(name.split(), arguments.split()) for name, arguments in usages]


@pytest.mark.main
def test_a_group_and_a_setting_forge_no_event(cluster, kafka):
    topic = kafka.create_topic(settings={"leader.replication.throttled.replicas": CONTROLS})
    Group(kafka, name := CONTROLS + BEYOND_ASCII).commit(topic, 0)
    escaped = r"evil\u001b[8m\u000d\u000aFORGED"
    for words in ("app", "list"), ("app", "describe", name), ("stream", "describe", topic), ("app", "delete", name), ("events",):
        shown = on_terminal(cluster, *words)
        assert not forgery(shown) and (escaped in shown or words[-1] == name), words
    assert escaped + r"evil\u009b8m\u0085\u2028\u202eFORGED" in shown


def set_everything(cluster, admin, kafka, text, number):
    """To refuse a text is as good as to escape it."""
    name = f"n{number}"
    policy = json.dumps({"Statement": [{"Effect": "Allow", "Action": "kinesis:*", "Resource": f"arn:aws:kinesis:*:*:stream/{text}"}]}, ensure_ascii=False)
    for words in [("stream", "create", text), ("queue", "create", text), ("topic", "create", text), ("key", "create", text), ("team", "set", text),
                  ("consumer", "register", "plain", text), ("stream", "tag", "plain", f"{text}={text}"), ("keyring", "create", "--alias", text),
                  ("stream", "kafka", "plain", "on", "--set", f"leader.replication.throttled.replicas={text}"),
                  ("keyring", "create", "--alias", name, "--description", text), ("broker", "label", "1", f"zone={text}"),
                  ("team", "set", "plain", "--tag", f"{text}={text}"), ("team", "set", "plain", "--prefix", text),
                  ("put", "plain", "--key", text, "--whole"), ("consume", text, "plain", "--count", "1", "--from", "trim-horizon"),
                  ("consume", "plain", "plain", "--worker", text, "--count", "1", "--from", "trim-horizon"),
                  ("queue", "send", "plain", "--attribute", f"a={text}"), ("queue", "send", "plain", "--group", text),
                  ("topic", "subscribe", "plain", "plain", "--filter", json.dumps({text: [text]}, ensure_ascii=False)),
                  ("delivery", "target", "create", text, "--folder", cluster.dir), ("delivery", "target", "create", name, "--folder", f"/{text}"),
                  ("delivery", "schema", "create", name, "--columns", f'"{text}" string'),
                  ("delivery", "create", name, "--stream", "plain", "--target", "plain", "--prefix", text, "--error-prefix", text)]:
        cluster.run("weir", *words, stdin=BEYOND_ASCII if words[0] == "queue" else text, check=False)
    queue, topic = admin.sqs.get_queue_url(QueueName="plain")["QueueUrl"], f"arn:aws:sns:us-east-1:{ACCOUNT}:plain"
    for call, arguments in [(admin.sqs.tag_queue, {"QueueUrl": queue, "Tags": {text: text}}),
                            (admin.sns.set_topic_attributes, {"TopicArn": topic, "AttributeName": "DisplayName", "AttributeValue": text}),
                            (admin.sns.tag_resource, {"ResourceArn": topic, "Tags": [{"Key": text, "Value": text}]}),
                            (admin.iam.put_user_policy, {"UserName": "plain", "PolicyName": name, "PolicyDocument": policy}),
                            (admin.iam.tag_user, {"UserName": "plain", "Tags": [{"Key": text, "Value": text}]}),
                            (admin.iam.create_role, {"RoleName": name, "Description": text, "AssumeRolePolicyDocument": json.dumps({"Statement": [TRUST]})}),
                            (admin.sts.assume_role, {"RoleArn": f"arn:aws:iam::{ACCOUNT}:role/{text}", "RoleSessionName": "job"})]:
        with contextlib.suppress(ClientError):
            call(**arguments)
    Group(kafka, text).commit("plain", 0)
    Group(kafka, text + "2").commit("plain", 0)
    cluster.run("weir", "app", "delete", text + "2")
    sql = f"""CREATE TABLE plain ("{text}" STRING) WITH ('format' = 'json');
              CREATE STREAM o WITH ('stream' = 'results') AS SELECT * FROM plain"""
    cluster.run("weir", "sql", "create", name, "-", "--from", "trim-horizon", stdin=sql, check=False)


@pytest.fixture(scope="module", name="poisoned")
def fixture_poisoned(cluster, admin, tmp_path_factory):
    for words in [("stream", "create", "results"), ("stream", "create", "users"), ("queue", "create", "plain"), ("topic", "create", "plain"),
                  ("key", "create", "plain"), ("delivery", "target", "create", "plain", "--folder", str(tmp_path_factory.mktemp("objects"))),
                  ("delivery", "target", "create", "tables", "--iceberg", str(tmp_path_factory.mktemp("tables")))]:
        cluster.run("weir", *words)
    with Registry() as registry, Kafka.of(cluster, admin.key) as kafka:
        kafka.create_topic(name="plain")
        registry.define(cluster)
        admin.kinesis.put_record(StreamName="users", PartitionKey="k", Data=registry.add(avro_record("User", a=CONTROLS)) + b"\2")
        cluster.run("weir", "delivery", "create", "plain", "--stream", "users", "--registry", "schemas", "--target", "tables", "--table", "n.t",
                    "--interval", "1s")
        for number, text in enumerate(TEXTS):
            set_everything(cluster, admin, kafka, text, number)
        wait_for("health quotes the schema", 90, lambda: "evil" in cluster.run("weir", "health", check=False).stdout)
        yield


@pytest.mark.usefixtures("poisoned")
def test_reports_show_users_text_escaped(cluster):
    reports = [name for name, arguments in commands(cluster) if not arguments and REPORTS.fullmatch(name[-1])]
    reports += [[*name, one] for name, arguments in commands(cluster) if name[-1] in ("describe", "show", "errors", "list") and len(arguments) == 1
                for one in ("plain", "n0", "n1", *TEXTS)]
    reports += [["top", "--once"], ["metrics", "all"], ["usage", "--csv"], ["health", "--all"], ["keyring", "describe", "alias/n0"],
                ["get", "plain"], ["get", "plain", "--format", r"%k %v\n"], ["queue", "peek", "plain"], ["sql", "discover", "plain"],
                ["iam", "explain", "plain", "put", BEYOND_ASCII],
                ["sql", "-c", "CREATE TABLE plain (v STRING) WITH ('format' = 'raw'); SELECT v FROM plain", "--until-now"]]
    quoting = set()
    for words in reports:
        for form in [], ["--json"]:
            shown = on_terminal(cluster, *words, *form)
            assert "\\u000a" not in shown or "evil" in shown, f"{words} escapes a line break of its own"
            assert not forgery(shown, keeps_lines=not form and (words == ["get", "plain"] or words[:2] == ["sql", "describe"])), words
            if "evil" in shown and not form and words[-1] not in TEXTS:
                quoting.add(" ".join(words[:2]))
    assert quoting >= {"health", "events", "app list", "stream describe", "delivery describe", "sql describe", "keyring describe", "get plain",
                       "queue peek", "sql -c"}


@pytest.mark.usefixtures("poisoned")
def test_errors_show_arguments_escaped(cluster, tmp_path):
    text = f"{CONTROLS}:{BEYOND_ASCII}\udc9b"
    for name, arguments in commands(cluster):
        if any(argument[0].isupper() for argument in arguments):
            words = [*name, *(word if word.startswith("--") else text for word in arguments)]
            assert not forgery(on_terminal(cluster, *words, cwd=tmp_path)), name


@pytest.mark.usefixtures("poisoned")
def test_programs_get_the_text_as_it_was_given(cluster):
    assert set(TEXTS) <= {row["application"] for row in cluster.json("weir", "app", "list")["applications"]}
    findings = json.loads(cluster.run("weir", "health", "--json", check=False).stdout)["findings"]
    assert any(CONTROLS.splitlines()[0] in finding["what"] for finding in findings)  # a reason has one line
    piped = subprocess.run(["weir", "get", "plain"], env=cluster.env, capture_output=True, check=True).stdout
    assert piped == "".join(text + "\n" for text in TEXTS).encode()


@pytest.mark.usefixtures("poisoned")
def test_logs_have_no_forged_line(cluster, tmp_path):
    cluster.run("weir", "delivery", "target", "create", "missing", "--folder", str(tmp_path / BEYOND_ASCII))
    cluster.run("weir", "delivery", "create", "missing", "--stream", "plain", "--target", "missing", "--interval", "0ms", "--from", "trim-horizon")
    wait_for("the worker logs the folder", 60, lambda: "evil" in cluster.log("delivery-1"))
    texts = [cluster.log(name) for name in cluster.names() + cluster.workers("delivery") + cluster.workers("analyst")]
    assert not any(map(forgery, texts))
