"""weir rejected: searching the records that flows could not use, trying them again, and dismissing them."""
import gzip
import json

import pytest
from harness import policy, unique, wait_for, wait_until
from harness.flows import finding, poll, put
from harness.registry import Registry, avro, avro_record, confluent_header

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, analysts=1)
ORDERS = [{"id": 16, "day": "mon", "total": 20}, {"id": 17, "total": 19}, {"id": 18, "day": "tue", "total": "n/a"}, {"id": 19, "note": "a\nb"}]


def rejected(cluster, *words, code=0):
    result = cluster.run("weir", "rejected", *words, check=False)
    assert result.returncode == code, result
    return result


def listed(cluster, *options):
    return [json.loads(line) for line in rejected(cluster, "list", "--json", *options).stdout.splitlines()]


def ids(cluster, *options):
    return sorted(json.loads(record["data"])["id"] for record in listed(cluster, *options))


def wait_until_kept(cluster, count, *options):
    wait_until(lambda: len(listed(cluster, *options)) == count, 40, lambda: f"not {count}: {listed(cluster, *options)}", every=0.5)


def deliver(cluster, folder, stream, *options):
    """The delivery rejects records without a day."""
    name = unique("daily")
    cluster.run("weir", "delivery", "target", "create", name, "--folder", str(folder))
    cluster.run("weir", "delivery", "create", name, "--stream", stream, "--target", name, "--interval", "0ms", "--partition", "day=.day",
                "--prefix", "rows/!{partitionKeyFromQuery:day}/", *options)
    return name


def delivered(folder):
    return sorted(json.loads(line)["id"] for path in folder.glob("rows/*/*") for line in path.read_text().splitlines())


def new_stream(cluster):
    name = unique("orders")
    cluster.create(name, 1)
    return name


@pytest.mark.main
def test_a_missing_order_is_found_retried_and_dismissed(cluster, tmp_path):
    stream = new_stream(cluster)
    put(cluster, stream, ORDERS)
    cluster.run("weir", "put", stream, stdin='{"id": 20, "day"\n')
    name = deliver(cluster, tmp_path, stream)
    flow = "--delivery", name
    wait_until_kept(cluster, 3, *flow)

    answer = rejected(cluster, "list", "--stream", stream, "--where", "id = 17")
    record, = listed(cluster, *flow, "--where", "id = 17")
    source = json.loads(cluster.run("weir", "get", stream, "--where", "id = 17", "--json").stdout)
    assert record.items() >= source.items() | {("kind", "delivery"), ("flow", name), ("stream", stream)}
    for text in record["id"], f"delivery {name}", record["reason"], f"offset {record['offset']}", json.dumps(ORDERS[1]):
        assert text in answer.stdout
    assert "1 of 3 rejected" in answer.stderr and "1 record that is not JSON" in answer.stderr
    assert [found["data"] for found in listed(cluster, *flow, "--match", '"id": 20')] == ['{"id": 20, "day"']
    assert listed(cluster, "--id", record["id"]) == listed(cluster, *flow, "--key", record["partition_key"], "--where", "id = 17") == [record]
    assert len(listed(cluster, *flow, "--count", "2")) == 2 and not listed(cluster, *flow, "--code", "other")
    assert f"rejected list --delivery {name}" in str(poll("health reports them", 60, lambda: finding(cluster, "flow_rejecting", name)))

    again = rejected(cluster, "retry", "--id", record["id"], code=1)
    assert again.stdout == "0 accepted, 1 rejected again, 0 refused\n" and f"list --delivery {name}" in again.stderr
    assert "new ID" in rejected(cluster, "dismiss", "--id", record["id"], code=3).stderr
    cluster.run("weir", "delivery", "update", name, "--partition", 'day=.day // "none"')
    assert cluster.json("weir", "rejected", "retry", *flow, "--where", "id = 17") == {"ordered": 1, "accepted": 1, "rejected_again": 0, "refused": 0}
    assert rejected(cluster, "retry", *flow, "--where", "id = 17").stdout.startswith("0 accepted")
    assert delivered(tmp_path) == [16, 17, 18]

    assert rejected(cluster, "dismiss", *flow, "--where", "id = 19").stdout == "1 dismissed\n"
    assert finding(cluster, "flow_rejecting", name)
    assert cluster.json("weir", "rejected", "dismiss", "--stream", stream) == {"dismissed": 1}
    assert not listed(cluster, *flow) and delivered(tmp_path) == [16, 17, 18]
    poll("health is green", 60, lambda: not finding(cluster, "flow_rejecting", name))


def test_one_search_covers_all_flows_of_a_stream(cluster, tmp_path, subscribers):
    stream, other, results, app, function = new_stream(cluster), new_stream(cluster), new_stream(cluster), unique("sums"), unique("mail")
    for name in stream, other:
        put(cluster, name, ORDERS)
    daily, elsewhere = deliver(cluster, tmp_path, stream), deliver(cluster, tmp_path, other)
    cluster.run("weir", "sql", "create", app, "-", "--from", "trim-horizon", stdin=f"""
        CREATE INPUT orders ("id" INTEGER, "total" INTEGER) FROM STREAM '{stream}' FORMAT JSON;
        CREATE STREAM copies (id INTEGER, total INTEGER);
        CREATE PUMP p AS INSERT INTO copies SELECT STREAM "id", "total" FROM orders;
        CREATE OUTPUT FROM copies TO STREAM '{results}' FORMAT JSON;""")
    cluster.run("weir", "delivery", "target", "create", function, "--function", subscribers(lambda request: 500).url)
    cluster.run("weir", "delivery", "create", function, "--stream", stream, "--invoke", function, "--retry", "1s")
    wait_until_kept(cluster, 2 + 1 + 4, "--stream", stream)
    assert sorted((found["kind"], found["flow"]) for found in listed(cluster, "--stream", stream, "--where", "id = 18")) == [
        ("delivery", function), ("sql", app)]
    assert ids(cluster, "--sql", app) == [18] and ids(cluster, "--delivery", daily) == [17, 19]
    assert rejected(cluster, "dismiss", "--stream", stream, "--where", "id = 17").stdout == "2 dismissed\n"
    assert ids(cluster, "--stream", stream) == [16, 18, 18, 19, 19]
    wait_for("the other stream's records stay", 60, lambda: ids(cluster, "--delivery", elsewhere) == [17, 19])
    assert rejected(cluster, "retry", "--sql", app, code=1).stdout.startswith("0 accepted")
    assert ids(cluster, "--sql", app) == [18]


def test_the_messages_that_a_function_gave_up(cluster, subscribers):
    queue, dead, function = unique("jobs"), unique("dead"), subscribers(lambda request: 500 if b"17" in request.body else 200)
    cluster.run("weir", "queue", "create", dead)
    cluster.run("weir", "queue", "create", queue, "--dead-letter", dead, "--receives", "1")
    cluster.run("weir", "queue", "send", queue, "--attribute", "shop=north", stdin='{"id": 17}\n')
    cluster.run("weir", "delivery", "target", "create", queue, "--function", function.url)
    cluster.run("weir", "delivery", "create", queue, "--queue", queue, "--invoke", queue, "--retry-delay", "1s")
    wait_until_kept(cluster, 1, "--queue", queue)
    message, = listed(cluster, "--queue", queue, "--where", "id = 17")
    assert (message["queue"], message["data"], message["attributes"]["shop"]["value"]) == (queue, '{"id": 17}', "north")
    assert f"queue {queue}, message {message['message_id']}" in rejected(cluster, "list", "--delivery", queue).stdout
    assert rejected(cluster, "dismiss", "--queue", queue).stdout == "1 dismissed\n"


def test_records_are_decoded_with_their_flows_registry(cluster, admin, tmp_path):
    stream, schemas = new_stream(cluster), unique("schemas")
    with Registry() as registry, Registry() as second:
        registry.define(cluster, schemas, "--unknown-ids", "reject")
        second.define(cluster, unique("schemas"))
        framed = registry.add(avro_record("Order", id="long", note="string")) + avro(17, "tea")
        for data in framed, confluent_header(99) + avro(18), gzip.compress(b'{"id": 19}'), b"\xff\x00\x1b[2J\nforged":
            admin.kinesis.put_record(StreamName=stream, PartitionKey="k", Data=data)
        flow = "--delivery", deliver(cluster, tmp_path, stream, "--registry", schemas)
        wait_until_kept(cluster, 4, *flow)
        answer = rejected(cluster, "list", *flow, "--where", "note = tea")
        assert '{"id":17,"note":"tea"}' in answer.stdout and "1 record was compared only as stored" in answer.stderr
        assert ids(cluster, *flow, "--where", "id > 0") == [17, 19]
        assert ["decoding_problem" in record for record in listed(cluster, *flow)].count(True) == 1
        assert listed(cluster, *flow, "--raw", "--where", "id = 17")[0]["data"].encode() == framed
        text = rejected(cluster, "list", *flow).stdout
        assert "forged" in text and "\nforged" not in text and "\x1b" not in text


def test_only_a_reader_of_the_source_sees_them(cluster, admin, tmp_path):
    stream = new_stream(cluster)
    put(cluster, stream, ORDERS)
    flow = "--delivery", deliver(cluster, tmp_path, stream)
    wait_until_kept(cluster, 2, *flow)
    viewer = admin.user(policy(["firehose:Describe*", "kinesis:Describe*", "kinesis:List*"]))
    stranger = admin.user(policy("sqs:*"))
    reader = admin.user(policy(["kinesis:GetRecords", "firehose:Describe*"]))
    for user in viewer, stranger:
        for choice in flow, ("--stream", stream):
            denied = user.run("weir", "rejected", "list", *choice, check=False)
            assert (denied.returncode, denied.stdout) == (6, ""), denied
    for choice in flow, ("--stream", stream):
        assert '"id": 17' in reader.run("weir", "rejected", "list", *choice).stdout
    for user in viewer, reader:
        for verb in "retry", "dismiss":
            assert user.run("weir", "rejected", verb, *flow, check=False).returncode == 6
    assert ids(cluster, *flow) == [17, 19]


def test_a_mistake_is_no_answer_and_changes_nothing(cluster, tmp_path):
    stream = new_stream(cluster)
    assert rejected(cluster, "list", "--stream", stream).stderr == "0 of 0 rejected records\n"
    put(cluster, stream, ORDERS)
    flow = "--delivery", deliver(cluster, tmp_path, stream)
    wait_until_kept(cluster, 2, *flow)
    for option in "--delivery", "--sql", "--stream", "--queue":
        rejected(cluster, "list", option, "misspelt", code=3)
        rejected(cluster, "dismiss", option, "", code=2)
    for options in (), (*flow, "--where", " "), (*flow, "--match", ""), (*flow, "--where", "id = 1 or id = 17"), ("--id", "7"), (*flow, "--sql", "a"):
        rejected(cluster, "dismiss", *options, code=2)
    rejected(cluster, "dismiss", "--id", listed(cluster, *flow)[0]["id"], "--id", "1-1", code=3)
    assert ids(cluster, *flow) == [17, 19]


def test_a_retry_waits_for_its_flow(cluster, tmp_path):
    stream = new_stream(cluster)
    put(cluster, stream, ORDERS)
    name = deliver(cluster, tmp_path, stream)
    wait_until_kept(cluster, 2, "--delivery", name)
    cluster.run("weir", "delivery", "update", name, "--partition", 'day=.day // "none"')
    cluster.local("term", "delivery-1")
    try:
        assert "has not tried 2 yet" in rejected(cluster, "retry", "--delivery", name, "--timeout", "3s", code=4).stderr
    finally:
        cluster.local("start", "delivery-1")
    wait_until_kept(cluster, 0, "--delivery", name)
    assert delivered(tmp_path) == [16, 17, 18, 19]
