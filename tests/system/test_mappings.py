"""Lambda's event source mappings, through boto3 and Terraform. tests/access has their permissions."""
import base64
import json
import pathlib
import socket

import pytest
from botocore.exceptions import ClientError
from harness import ACCOUNT, error_of, policy, unique, wait_for, wait_until
from tools import PREFIXES, tool

pytestmark = pytest.mark.cluster(deliveries=1, controllers=1)


@pytest.fixture
def api(cluster, admin, subscriber):
    cluster.run("weirctl", "delivery", "target", "create", "functions", "--function", subscriber.url + "/{name}", "--functions", "app-*")
    client = admin.client("lambda")
    yield client
    cluster.run("weirctl", "delivery", "target", "delete", "functions")
    for row in client.list_event_source_mappings()["EventSourceMappings"]:
        assert client.update_event_source_mapping(UUID=row["UUID"], Enabled=False)["State"] == "Disabled"
        client.delete_event_source_mapping(UUID=row["UUID"])
        assert error_of(client.get_event_source_mapping, UUID=row["UUID"]) == "ResourceNotFoundException"


@pytest.fixture
def stream(cluster):
    name = unique("stream")
    cluster.create(name, 1)
    return f"arn:aws:kinesis:us-east-1:{ACCOUNT}:stream/{name}"


def new_queue(admin):
    name = unique("queue")
    return admin.sqs.create_queue(QueueName=name, Attributes={"VisibilityTimeout": "0"})["QueueUrl"], f"arn:aws:sqs:us-east-1:{ACCOUNT}:{name}"


def batches(subscriber, function):
    return [[record.get("body") or base64.b64decode(record["kinesis"]["data"]).decode() for record in request.json()["Records"]]
            for request in subscriber.requests if request.path == f"/hook/{function}" and request.body]


def expect_batches(subscriber, function, *expected):
    wait_until(lambda: batches(subscriber, function) == list(expected), 30, lambda: f"{function} got {batches(subscriber, function)}")


def filters(*patterns):
    return {"Filters": [{"Pattern": json.dumps(pattern)} for pattern in patterns]}


@pytest.mark.main
def test_a_stream_is_filtered_and_batched(admin, api, stream, subscriber):
    records = [json.dumps({"n": n}) for n in range(4)]
    admin.kinesis.put_records(StreamARN=stream, Records=[{"PartitionKey": "k", "Data": data} for data in records])
    made = api.create_event_source_mapping(EventSourceArn=stream, FunctionName="app-old", StartingPosition="TRIM_HORIZON", Enabled=False, BatchSize=1,
                                           FilterCriteria=filters({"data": {"n": [1]}}, {"data": {"n": [3]}}))
    assert made["State"] == "Disabled"
    assert api.update_event_source_mapping(UUID=made["UUID"], FunctionName="app-new", Enabled=True)["State"] == "Enabled"
    expect_batches(subscriber, "app-new", [records[1]], [records[3]])
    assert not batches(subscriber, "app-old")


@pytest.mark.main
def test_a_deny_holds_for_the_delivery_of_a_mapping(admin, api, stream):
    name = "mapping." + api.create_event_source_mapping(EventSourceArn=stream, FunctionName="app-own", StartingPosition="LATEST")["UUID"]
    user = admin.user(policy("*"), policy(["lambda:Update*", "lambda:Delete*"], effect="Deny"))
    for command in "pause", "delete":
        assert "EventSourceMapping" in user.run("weirctl", "delivery", command, name, check=False).stderr
    assert user.json("weirctl", "delivery", "describe", name)["state"] != "paused"


def test_latest_is_the_time_of_creation(admin, api, stream, subscriber):
    admin.kinesis.put_record(StreamARN=stream, PartitionKey="k", Data="before")
    api.create_event_source_mapping(EventSourceArn=stream, FunctionName="app-all", StartingPosition="AT_TIMESTAMP", StartingPositionTimestamp=1)
    expect_batches(subscriber, "app-all", ["before"])
    made = api.create_event_source_mapping(EventSourceArn=stream, FunctionName="app-late", StartingPosition="LATEST", Enabled=False)
    assert "UpdateEventSourceMapping" in admin.run("weirctl", "delivery", "update", "mapping." + made["UUID"], "--batch", "2", check=False).stderr
    admin.kinesis.put_record(StreamARN=stream, PartitionKey="k", Data="after")
    api.update_event_source_mapping(UUID=made["UUID"], Enabled=True)
    expect_batches(subscriber, "app-late", ["after"])


@pytest.mark.parametrize("types", [[], ["ReportBatchItemFailures"]])
def test_item_failures_count_if_asked_for(admin, api, stream, subscriber, types):
    def fail_once(request):
        is_first = request.body and not batches(subscriber, request.path.split("/")[-1])
        failed = request.json()["Records"] if is_first else []
        return 200, {"batchItemFailures": [{"itemIdentifier": item.get("messageId") or item["kinesis"]["sequenceNumber"]} for item in failed]}

    subscriber.respond, (url, queue), expected = fail_once, new_queue(admin), [["a"]] * len(types)
    api.create_event_source_mapping(EventSourceArn=queue, FunctionName="app-queue", FunctionResponseTypes=types)
    api.create_event_source_mapping(EventSourceArn=stream, FunctionName="app-stream", FunctionResponseTypes=types, StartingPosition="TRIM_HORIZON")
    for text in "ab":
        admin.sqs.send_message(QueueUrl=url, MessageBody=text)
        admin.kinesis.put_record(StreamARN=stream, PartitionKey="k", Data=text)
        expected.append([text])
        expect_batches(subscriber, "app-queue", *expected)
        expect_batches(subscriber, "app-stream", *expected)


def on_failure(arn):
    return {"OnFailure": {"Destination": arn}}


def put_letters(admin, stream, letters):
    put = admin.kinesis.put_records(StreamARN=stream, Records=[{"PartitionKey": "k", "Data": data} for data in letters])
    return [record["SequenceNumber"] for record in put["Records"]]


def fail_at_b(request):
    records = request.json()["Records"] if request.body else []
    failed = [{"itemIdentifier": item["kinesis"]["sequenceNumber"]} for item in records if base64.b64decode(item["kinesis"]["data"]) == b"b"]
    return 500 if failed and "items" not in request.path else 200, {"batchItemFailures": failed}


def notice(admin, url, seconds=30):
    message = wait_for("a notice", seconds, lambda: admin.sqs.receive_message(QueueUrl=url, WaitTimeSeconds=5).get("Messages"))[0]
    body = json.loads(message["Body"])
    return body["requestContext"] | body["KinesisBatchInfo"]


@pytest.mark.main
def test_a_batch_is_given_up_after_its_retries(admin, api, stream, subscriber):
    subscriber.respond, numbers = fail_at_b, put_letters(admin, stream, "abcd")
    cases = {"app-whole": ({}, "abc abc d", 0, 2), "app-halves": ({"BisectBatchOnFunctionError": True, "BatchSize": 4}, "abcd ab a bcd b b cd", 1, 1),
             "app-items": ({"FunctionResponseTypes": ["ReportBatchItemFailures"]}, "abc bc d", 1, 2)}
    queues = {name: new_queue(admin) for name in cases}
    for name, (settings, *_) in cases.items():
        api.create_event_source_mapping(EventSourceArn=stream, FunctionName=name, StartingPosition="TRIM_HORIZON", MaximumRetryAttempts=1,
                                        DestinationConfig=on_failure(queues[name][1]), **{"BatchSize": 3} | settings)
    for name, (_, calls, first, last) in cases.items():
        expect_batches(subscriber, name, *map(list, calls.split()))
        assert notice(admin, queues[name][0]).items() >= {
            "condition": "RetryAttemptsExhausted", "approximateInvokeCount": 2, "streamArn": stream, "shardId": "shardId-000000000000",
            "startSequenceNumber": numbers[first], "endSequenceNumber": numbers[last], "batchSize": last - first + 1}.items()
    with pytest.raises(ClientError, match="RedrivePolicy"):
        api.create_event_source_mapping(EventSourceArn=queues["app-whole"][1], FunctionName="app-queue", MaximumRetryAttempts=0)


def test_nothing_is_given_up_unnoticed(cluster, admin, api, stream, subscriber, tmp_path):
    def create(function, destination):
        return "mapping." + api.create_event_source_mapping(EventSourceArn=stream, FunctionName=function, StartingPosition="TRIM_HORIZON", BatchSize=1,
                                                            MaximumRetryAttempts=0, DestinationConfig=on_failure(destination))["UUID"]

    subscriber.respond, (url, queue) = fail_at_b, new_queue(admin)
    cluster.run("weirctl", "delivery", "target", "create", "failed", "--folder", str(tmp_path), "--buckets", "failed")
    dropping, stored, waiting = create("app-drop", ""), create("app-store", "arn:aws:s3:::failed"), create("app-wait", queue)
    admin.sqs.delete_queue(QueueUrl=url)
    put_letters(admin, stream, "bc")
    expect_batches(subscriber, "app-drop", ["b"], ["c"])
    wait_for("a finding", 30, lambda: f"rejected list --delivery {dropping}" in cluster.run("weirctl", "health", check=False).stdout)

    wait_for("its trouble", 30, lambda: "OnFailure queue" in cluster.run("weirctl", "delivery", "describe", waiting).stdout)
    assert batches(subscriber, "app-wait") == [["b"]]
    assert notice(admin, admin.sqs.create_queue(QueueName=queue.split(":")[-1])["QueueUrl"])["batchSize"] == 1
    expect_batches(subscriber, "app-wait", ["b"], ["c"])

    wait_for("an object", 30, lambda: list((tmp_path / "failed").rglob("mapping*")))
    subscriber.respond = lambda request: 200
    cluster.run("weirctl", "delivery", "redrive", stored)
    expect_batches(subscriber, "app-store", ["b"], ["c"], ["b"])


def test_a_function_that_is_missing_or_locked_uses_no_attempt(admin, api, stream, subscriber):
    statuses = iter([401, 403, 404])
    subscriber.respond = lambda request: next(statuses, 200) if request.body else 200
    put_letters(admin, stream, "a")
    api.create_event_source_mapping(EventSourceArn=stream, FunctionName="app-late", StartingPosition="TRIM_HORIZON", MaximumRetryAttempts=0)
    expect_batches(subscriber, "app-late", *[["a"]] * 4)


def test_only_their_age_limits_records_that_reach_no_function(cluster, admin, api, stream, subscriber):
    subscriber.respond, queues = lambda request: 429, {name: new_queue(admin) for name in ("app-busy", "down")}
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        cluster.run("weirctl", "delivery", "target", "create", "down", "--function", f"http://127.0.0.1:{closed.getsockname()[1]}/")
        put_letters(admin, stream, "ab")
        for name, (_, queue) in queues.items():
            api.create_event_source_mapping(EventSourceArn=stream, FunctionName=name, StartingPosition="TRIM_HORIZON", MaximumRetryAttempts=0,
                                            MaximumRecordAgeInSeconds=60, DestinationConfig=on_failure(queue))
        for url, _ in queues.values():
            assert notice(admin, url, 120).items() >= {"condition": "RecordAgeExceeded", "batchSize": 2}.items()


def test_a_queue_waits_for_its_batch_or_window(admin, api, subscriber):
    (long_url, long), (short_url, short) = new_queue(admin), new_queue(admin)
    api.create_event_source_mapping(EventSourceArn=long, FunctionName="app-long", BatchSize=2, MaximumBatchingWindowInSeconds=300)
    api.create_event_source_mapping(EventSourceArn=short, FunctionName="app-short", BatchSize=2, MaximumBatchingWindowInSeconds=2)
    for url in long_url, short_url:
        admin.sqs.send_message(QueueUrl=url, MessageBody="m")
    expect_batches(subscriber, "app-short", ["m"])
    admin.sqs.send_message(QueueUrl=long_url, MessageBody="m")
    expect_batches(subscriber, "app-long", ["m", "m"])


def test_nothing_expires_while_it_waits_for_a_batch(admin, api, stream, subscriber):
    url, queue = new_queue(admin)
    admin.sqs.set_queue_attributes(QueueUrl=url, Attributes={"MessageRetentionPeriod": "60"})
    api.create_event_source_mapping(EventSourceArn=queue, FunctionName="app-queue", MaximumBatchingWindowInSeconds=300)
    api.create_event_source_mapping(EventSourceArn=stream, FunctionName="app-stream", StartingPosition="TRIM_HORIZON",
                                    MaximumBatchingWindowInSeconds=60, MaximumRecordAgeInSeconds=60)
    for text in "ab":
        admin.sqs.send_message(QueueUrl=url, MessageBody="m")
        put_letters(admin, stream, text)
    wait_for("an invocation", 70, lambda: batches(subscriber, "app-stream"))
    expect_batches(subscriber, "app-stream", ["a", "b"])
    expect_batches(subscriber, "app-queue", ["m", "m"])


@pytest.mark.main
def test_lists_and_tags(api, stream):
    settings = {"EventSourceArn": stream, "StartingPosition": "AT_TIMESTAMP", "StartingPositionTimestamp": 1700000000, "Enabled": False, "Tags": {"z z": "1"}}
    made = [api.create_event_source_mapping(FunctionName=f"app-{n}", **settings) for n in range(3)]
    assert error_of(api.create_event_source_mapping, FunctionName=made[0]["FunctionArn"], **settings) == "ResourceConflictException"
    pages = api.get_paginator("list_event_source_mappings").paginate(EventSourceArn=stream, PaginationConfig={"PageSize": 2})
    assert list(pages.search("EventSourceMappings[].UUID")) == sorted(row["UUID"] for row in made)
    [row] = api.list_event_source_mappings(FunctionName=f"{ACCOUNT}:function:app-1")["EventSourceMappings"]
    assert (row["UUID"], row["BatchSize"], row["StartingPositionTimestamp"].timestamp()) == (made[1]["UUID"], 100, 1700000000)
    api.tag_resource(Resource=row["EventSourceMappingArn"], Tags={"a/ü": "2", "b": ""})
    assert api.list_tags(Resource=row["EventSourceMappingArn"])["Tags"] == {"z z": "1", "a/ü": "2", "b": ""}
    api.untag_resource(Resource=row["EventSourceMappingArn"], TagKeys=["z z", "a/ü"])
    assert api.list_tags(Resource=row["EventSourceMappingArn"])["Tags"] == {"b": ""}


@pytest.mark.main
def test_what_cannot_be_honoured_is_rejected_by_name(api, stream):
    good = {"EventSourceArn": stream, "FunctionName": "app-a", "StartingPosition": "LATEST", "Enabled": False}
    for name, value in [("TumblingWindowInSeconds", 5), ("MaximumRecordAgeInSeconds", 59), ("Topics", ["t"]), ("FunctionName", "app-a:x\ny"),
                        *(("DestinationConfig", on_failure(f"arn:aws:{to}")) for to in ("s3:::b", f"sqs:us-east-1:{ACCOUNT}:q", f"sns:us-east-1:{ACCOUNT}:t")),
                        ("KMSKeyArn", "arn"), ("ScalingConfig", {"MaximumConcurrency": 2}), ("FilterCriteria", filters({"body": ["k"]})),
                        ("FilterCriteria", filters({"data": {"n": 1}})), ("StartingPositionTimestamp", 1), ("EventSourceArn", stream + "x"),
                        ("EventSourceArn", stream + "/consumer/c:1"), ("EventSourceArn", f"arn:aws:sqs:us-east-1:{'1' * 12}:q"), ("FunctionName", stream)]:
        with pytest.raises(ClientError, match=f"InvalidParameterValueException.*{name}"):
            api.create_event_source_mapping(**good | {name: value})
    with pytest.raises(ClientError, match="function other is not there"):
        api.create_event_source_mapping(**good | {"FunctionName": "other"})
    with pytest.raises(ClientError, match="'lambda'"):
        api.list_functions()
    api.create_event_source_mapping(**good, ParallelizationFactor=1, MaximumRetryAttempts=-1, DestinationConfig={"OnFailure": {}}, FilterCriteria={})


def test_terraform_finds_no_drift(cluster, admin, api, stream, tmp_path):
    plugin = next(path for path in pathlib.Path(PREFIXES, "opentofu/plugins").rglob("terraform-provider-aws*") if path.is_file())
    (tmp_path / "settings").write_text(f'provider_installation {{ dev_overrides {{ "hashicorp/aws" = "{plugin.parent}" }} }}\n')
    sources = {"stream": {"event_source_arn": stream, "starting_position": "LATEST"}, "queue": {"event_source_arn": new_queue(admin)[1]}}

    def tofu(*words):
        cluster.run(tool("tofu"), f"-chdir={tmp_path}", *words, "-no-color", timeout=600, env=dict(cluster.env, TF_CLI_CONFIG_FILE=str(tmp_path / "settings")))

    def apply(**settings):
        mappings = {name: source | {"function_name": "app-a"} | settings[name] for name, source in sources.items()}
        (tmp_path / "main.tf.json").write_text(json.dumps({"resource": {"aws_lambda_event_source_mapping": mappings}}))
        tofu("apply", "-auto-approve")
        tofu("plan", "-detailed-exitcode")

    more = {"batch_size": 20, "maximum_batching_window_in_seconds": 1, "function_response_types": ["ReportBatchItemFailures"], "tags": {"a b": "1", "c": "2"}}
    limits = {"maximum_retry_attempts": 0, "maximum_record_age_in_seconds": 60, "bisect_batch_on_function_error": True, "parallelization_factor": 2,
              "destination_config": {"on_failure": {"destination_arn": new_queue(admin)[1]}}}
    apply(stream=limits, queue=more | {"scaling_config": {"maximum_concurrency": 2}, "filter_criteria": {"filter": {"pattern": '{"body": {"n": [1]}}'}}})
    apply(stream=more | {"enabled": False, "function_name": "app-b"}, queue={"batch_size": 10})
    tofu("destroy", "-auto-approve")
    assert not api.list_event_source_mappings()["EventSourceMappings"]
