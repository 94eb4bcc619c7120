"""A record on which the handler always fails: it is found, named, skipped or sent away."""
import json
import threading

import pytest
import weir

from harness import Administrator, unique, wait_for

COUNT, BAD = 300, 137
OFFSET = BAD + 1  # the first leader's marker has offset 0
GOOD = [number for number in range(COUNT) if number != BAD]


def fill(client, stream, aggregate=False, bad=b"bad"):
    with client.producer(stream, aggregate=aggregate) as producer:
        for number in range(COUNT):
            producer.put(bad if number == BAD else str(number), key="k")


class Handler:
    def __init__(self):
        self.done = []

    def __call__(self, batch):
        self.done += [int(record.data) for record in batch]


def stuck(cluster, application):
    return cluster.json("weirctl", "app", "describe", application)["leases"][0]["stuck"] or ""


def has_failure(cluster, stream):
    return f"its callback fails in shard 0 of {stream}" in cluster.run("weirctl", "health", "--json", check=False).stdout


@pytest.mark.parametrize("aggregate", [False, pytest.param(True, marks=pytest.mark.main)])
def test_a_skip_drops_exactly_the_bad_record(cluster, client, stream, aggregate):
    fill(client, stream, aggregate)
    handler = Handler()
    with client.consumer(stream, application=stream) as consumer:
        thread = threading.Thread(target=consumer.run, args=(handler,), kwargs={"retry_on": ValueError})
        thread.start()
        wait_for("the record is named", 60, lambda: "fails at offset" in stuck(cluster, stream))
        assert "ValueError: invalid literal for int() with base 10: b'bad'" in stuck(cluster, stream)
        assert (", user record " if aggregate else f"at offset {OFFSET}:") in stuck(cluster, stream)
        if not aggregate:
            wait_for("health names it", 60, lambda: f"at offset {OFFSET}: ValueError" in cluster.run("weirctl", "health", check=False).stdout)
        assert "warning" not in cluster.run("weirctl", "app", "skip", stream).stderr
        wait_for("the rest is processed", 60, lambda: len(handler.done) >= len(GOOD))
    thread.join()
    assert handler.done == GOOD


def test_workers_that_end_at_the_exception_narrow_it_down_together(cluster, client, stream):
    fill(client, stream)
    handler = Handler()
    for _ in range(12):
        with pytest.raises(ValueError):
            client.consumer(stream, application=stream).run(handler)
    assert f"its last worker's callback failed at offset {OFFSET}: ValueError" in stuck(cluster, stream)
    wait_for("health names it", 60, lambda: f"at offset {OFFSET}: ValueError" in cluster.run("weirctl", "health", "--json", check=False).stdout)
    cluster.run("weirctl", "app", "skip", stream)
    client.consumer(stream, application=stream, follow=False).run(handler)
    assert handler.done == GOOD and "failed" not in stuck(cluster, stream)


def test_a_failure_is_forgotten_while_a_mended_worker_reads_again(cluster, client, stream):
    fill(client, stream)
    for _ in range(12):
        with pytest.raises(ValueError):
            client.consumer(stream, application=stream).run(Handler())
    wait_for("health names it", 60, lambda: has_failure(cluster, stream))
    cluster.run("weirctl", "app", "reset", stream, "--from", "trim-horizon")
    with client.consumer(stream, application=stream, max_records=1) as consumer:
        thread = threading.Thread(target=consumer.run, args=(lambda batch: batch.lease.pause(),))
        thread.start()
        wait_for("health no longer blames the callback", 30, lambda: consumer.stats().records == 1 and not has_failure(cluster, stream))
    thread.join()


@pytest.mark.parametrize("suffix, aggregate, bad", [("", True, b"bad"), (".fifo", False, b"bad"), ("", False, b""), ("", False, b"x" * 2**21)],
                         ids=["aggregated", "fifo", "empty", "large"])
def test_a_queue_gets_the_bad_record(cluster, client, stream, suffix, aggregate, bad):
    sqs, name = Administrator(cluster).sqs, unique("letters") + suffix
    url = sqs.create_queue(QueueName=name, Attributes={"FifoQueue": "true"} if suffix else {})["QueueUrl"]
    if len(bad) > 2**20:
        Administrator(cluster).kinesis.update_max_record_size(StreamARN=f"arn:aws:kinesis:us-east-1:000000000000:stream/{stream}", MaxRecordSizeInKiB=4096)
    fill(client, stream, aggregate, bad)
    handler, consumer = Handler(), client.consumer(stream, application=stream, follow=False, dead_letter_queue=name)
    consumer.run(handler, retry_on=ValueError)
    assert handler.done == GOOD and consumer.stats().dead_letters == 1
    [message] = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10, MessageAttributeNames=["All"], WaitTimeSeconds=10)["Messages"]
    attributes = {key: value["StringValue"] for key, value in message["MessageAttributes"].items()}
    assert (attributes["Stream"], attributes["PartitionKey"], attributes["Error"][:10]) == (stream, "k", "ValueError")
    assert (message["Body"], attributes.get("DataOmitted")) == (("bad", None) if bad == b"bad" else (attributes["SequenceNumber"], "true"))
    found = cluster.run("weir", "get", stream, "--from", attributes["SequenceNumber"], "--count", "1", "--deaggregate", "--quiet").stdout
    assert found == bad.decode() + "\n"


def test_a_stream_gets_the_bad_record(cluster, client, stream):
    letters, handler = unique("letters"), Handler()
    client.create_stream(letters)
    fill(client, stream)
    client.consumer(stream, application=stream, follow=False, dead_letter_stream=letters, attempts=2).run(handler, retry_on=ValueError)
    assert handler.done == GOOD
    [line] = cluster.run("weir", "get", letters, "--from", "oldest", "--json").stdout.splitlines()
    assert {"k", "bad"} <= {str(value) for value in json.loads(line).values()}


def test_options_that_would_have_no_effect_are_refused(client, stream):
    for options in {"attempts": 2}, {"dead_letter_queue": "q", "auto_checkpoint": False}, {"dead_letter_queue": "q", "dead_letter_stream": "s"}:
        with pytest.raises(weir.InvalidError):
            client.consumer(stream, application=stream, **options)
    with client.consumer(stream, application=stream, dead_letter_queue="q") as consumer, pytest.raises(weir.InvalidError, match="retry_on"):
        consumer.run(print)
