"""The client, the producer and the reader."""
import array
import concurrent.futures
import contextlib
import datetime
import gc
import itertools
import logging
import os
import pickle
import sys
import threading

import pytest
import weir
from numbered import by_key, frozen_brokers, numbers, put, stored

from harness import patient, policy, wait_for
from harness.oidc import Provider


@pytest.mark.main
def test_streams(client, cluster):
    assert weir.__version__ in cluster.run("weir", "--version").stdout
    client.create_stream("made", 2, retention_hours=48)
    client.create_stream("made", exist_ok=True)
    with pytest.raises(weir.ExistsError, match="made"):
        client.create_stream("made")
    described = client.describe_stream("made")
    assert (described.state, described.retention_hours) == ("ACTIVE", 48) and "made" in client.list_streams()
    assert [shard.hash_keys for shard in described.shards] == [range(2**127), range(2**127, 2**128)]
    producer, reader = client.producer("made"), client.reader("made", start="latest")
    assert [producer.put(b"", hash_key=key).result().shard for key in (2**127 - 1, 2**127)] == [0, 1]
    assert {future.result().shard for future in [producer.put(b"") for _ in range(60)]} == {0, 1}
    client.delete_stream("made")
    client.delete_stream("made", missing_ok=True)
    for call in client.delete_stream, client.producer, client.reader, lambda name: client.consumer(name, application="a"), lambda _: list(reader):
        with pytest.raises(weir.NotFoundError) as caught:
            call("made")
        assert pickle.loads(pickle.dumps(caught.value)).code == "NOT_FOUND"


@pytest.mark.main
@pytest.mark.parametrize("options", [{}, {"compression": "zstd"}, {"compression": "lz4", "aggregate": True, "linger": 1}], ids=str)
def test_records_arrive_as_they_were_put(client, stream, options):
    given = [(b"", "k"), ("größe", "ключ"), (bytearray(b"\0\xff"), b"a\0b"), (memoryview(b"abcd")[::2], "k"), (array.array("B", b"xy"), "k"),
             (bytes(900_000), "k")]
    with client.producer(stream, **options) as producer:
        futures = [producer.put(*record) for record in given]
        producer.flush()
        stats = producer.stats()
    assert (stats.acknowledged, stats.pending, stats.bytes_sent < 900_000) == (6, 0, bool(options))
    records = list(client.reader(stream, follow=False))
    assert [(record.data, record.key) for record in records] == [
        (b"", "k"), ("größe".encode(), "ключ"), (b"\0\xff", "a\0b"), (b"ac", "k"), (b"xy", "k"), (bytes(900_000), "k")]
    for name in "shard", "sequence_number", "subsequence_number", "timestamp":
        assert [getattr(record, name) for record in records] == [getattr(future.result(0), name) for future in futures]
    assert any(record.subsequence_number for record in records) == ("aggregate" in options)
    assert pickle.loads(pickle.dumps(records)) == records


def test_boto3_sees_the_same(client, stream, admin):
    position = put(client, stream, [7])[0].result()
    iterator = admin.kinesis.get_shard_iterator(StreamName=stream, ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")
    record, = admin.kinesis.get_records(ShardIterator=iterator["ShardIterator"])["Records"]
    assert (record["Data"], record["SequenceNumber"], record["ApproximateArrivalTimestamp"]) == (b"7", position.sequence_number, position.timestamp)


def test_bad_arguments(client, stream, monkeypatch):
    producer = client.producer(stream)
    monkeypatch.delenv("WEIR_BOOTSTRAP")
    for kind, text, call in [
        (TypeError, "data must be", lambda: producer.put(5)),
        (TypeError, "data must be", lambda: producer.put([1, 2])),
        (TypeError, "key must be", lambda: producer.put(b"", 5)),
        (ValueError, "empty", lambda: producer.put(b"", "")),
        (ValueError, "hash key", lambda: producer.put(b"", hash_key=-1)),
        (ValueError, "hash key", lambda: producer.put(b"", hash_key=2**128)),
        (ValueError, "10 MiB", lambda: producer.put(bytes(11 << 20))),
        (ValueError, "timeout", lambda: producer.flush(float("nan"))),
        (ValueError, "timeout", lambda: producer.close(-1)),
        (ValueError, "shards", lambda: client.create_stream("x", 2**32 + 1)),
        (ValueError, "letters", lambda: client.create_stream("a b")),
        (ValueError, "compression", lambda: client.producer(stream, compression="gzip")),
        (ValueError, "start", lambda: client.reader(stream, start="earliest")),
        (ValueError, "sequence number", lambda: client.reader(stream, after="x")),
        (LookupError, "no shard 3", lambda: client.reader(stream, shard=3)),
        (ValueError, "streams", lambda: client.consumer([], application="a")),
        (TypeError, "str", lambda: client.consumer([stream, 1], application="a")),
        (ValueError, "WEIR_BOOTSTRAP", weir.Client),
        (ValueError, "missing.pem", lambda: weir.Client("127.0.0.1:1", ca_file="missing.pem")),
    ]:
        with pytest.raises(kind, match=text):
            call()
    producer.put("1").result()
    assert stored(client, stream) == [1]


@pytest.mark.main
def test_futures_are_standard_futures(client, stream, caplog):
    called = []
    with client.producer(stream, linger=60) as producer, client.producer(stream) as other:
        futures = [producer.put(str(number)) for number in range(100)]
        futures[0].label = "an attribute of the program"
        futures[0].add_done_callback(lambda _: 1 / 0)
        futures[0].add_done_callback(lambda _: (other.put("100").result(), other.flush()))
        for future in futures:
            future.add_done_callback(called.append)
        with pytest.raises(concurrent.futures.TimeoutError):
            futures[0].result(0.01)
        assert not futures[1].cancel() and not futures[2].done() and not concurrent.futures.wait(futures[:50], 0).done
        producer.flush()
        assert called == futures and "ZeroDivisionError" in caplog.text
        futures += [other.put("101") for _ in range(100)]
        assert set(concurrent.futures.as_completed(futures, patient(30))) == set(futures)
    futures[-1].add_done_callback(called.append)
    assert called[100:] == futures[-1:] and len(stored(client, stream)) == 201


def test_threads_share_a_small_buffer(client, stream):
    with client.producer(stream, buffer_bytes=10_000) as producer, concurrent.futures.ThreadPoolExecutor(10) as pool:
        list(pool.map(lambda key: [producer.put(str(number), str(key)) for number in range(key, 5000, 10)][-1].result(), range(10)))
    assert by_key(stored(client, stream)) == by_key(range(5000))


def test_small_records_do_not_overtake_a_large_one_that_waits(client, stream, cluster):
    with client.producer(stream, buffer_bytes=10_000) as producer, concurrent.futures.ThreadPoolExecutor() as pool:
        with frozen_brokers(cluster):
            producer.put("1".ljust(4000), "key")
            large = pool.submit(producer.put, "2".ljust(8000), "key")
            wait_for("the large record waits", 30, lambda: producer._turns)
            with pytest.raises(weir.BufferFullError):
                producer.put("0", "key", timeout=0.05)
            small = pool.submit(producer.put, "3", "key")
        assert large.result().result() != small.result().result()
    assert stored(client, stream) == [1, 2, 3]


def test_failures_are_reported(client, stream, cluster, caplog):
    waiting, hasty, unwatched, abandoned = client.producer(stream, buffer_bytes=8), *(client.producer(stream, delivery_timeout=0.3) for _ in range(3))
    with frozen_brokers(cluster):
        pending = waiting.put("1")
        with pytest.raises(weir.BufferFullError):
            waiting.put("2", timeout=0.01)
        with pytest.raises(weir.DeadlineError):
            waiting.flush(0)
        futures = [hasty.put("3"), hasty.put("3")]
        assert all(isinstance(future.exception(), (weir.UncertainError, weir.DeadlineError)) for future in futures)
        with pytest.raises(weir.DeliveryError), concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(hasty.flush).result()  # which must not hide them from this thread
        with pytest.raises(weir.DeliveryError) as caught:
            hasty.flush()
        assert caught.value.failed == 2
        hasty.close()
        with pytest.raises(weir.DeliveryError), unwatched:
            unwatched.put("3")
        with pytest.raises(KeyError), abandoned:
            abandoned.put("3")
            raise KeyError
        assert "closing <weir.Producer" in caplog.text
    pending.result(patient(60))
    assert [number for number in stored(client, stream) if number != 3] == [1]


@pytest.mark.main
def test_starting_points(client, stream):
    positions = [future.result() for future in put(client, stream, range(5))]
    latest = client.reader(stream, start="latest")
    assert latest.read(0.05) == [] and not latest.at_end
    moment = put(client, stream, [5])[0].result().timestamp
    assert numbers(latest.read()) == [5]
    for start in moment, moment.astimezone().replace(tzinfo=None), moment.astimezone(datetime.timezone(datetime.timedelta(hours=5))):
        assert numbers(client.reader(stream, start=start, follow=False)) == [5]
    reader = client.reader(stream, after=positions[1].sequence_number, follow=False)
    assert (numbers(itertools.islice(reader, 1)), numbers(reader), reader.at_end) == ([2], [3, 4, 5], True)


def test_readers_follow_reshards(client, stream, cluster):
    readers = []
    for step, shards in enumerate("321"):
        readers.append(client.reader(stream, start="latest"))
        put(client, stream, range(100 * step, 100 * step + 100))
        cluster.run("weirctl", "stream", "reshard", stream, shards)
    put(client, stream, range(300, 400))
    assert by_key(stored(client, stream)) == by_key(range(400))
    assert numbers(client.reader(stream, shard=0)) == list(range(100))
    for step, reader in enumerate(readers):
        assert by_key(numbers(itertools.islice(reader, 400 - 100 * step))) == by_key(range(100 * step, 400))


def test_a_reader_ends_although_puts_continue(client, stream):
    put(client, stream, range(10))
    with client.producer(stream) as producer:
        seen = []
        for record in itertools.islice(client.reader(stream, follow=False), 500):
            seen += numbers([record])
            producer.put("10").result()
    assert seen == list(range(10))


def test_a_reader_does_not_end_quietly_in_an_outage(client, stream, cluster):
    with client.producer(stream) as producer:
        for _ in range(40):
            producer.put(bytes(900_000))
    with weir.Client(timeout=patient(2)) as hasty, hasty.reader(stream, follow=False) as reader, frozen_brokers(cluster):
        with pytest.raises(weir.UnavailableError, match="shard 0"):
            list(reader)


def test_closing_the_client_ends_all_that_use_it(client, stream):
    other = weir.Client()
    reader, consumer = other.reader(stream), other.consumer(stream, application=stream)
    other.producer(stream, linger=60).put("1")
    gc.collect()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reading = pool.submit(list, reader)
        other.close()
        other.close()
    for call in reading.result, other.list_streams, consumer.pause, lambda: consumer.run(print):
        with pytest.raises(weir.ClosedError):
            call()
    assert stored(client, stream) == [1]


def test_nothing_leaks(stream):
    def work():
        client = weir.Client()  # neither it nor the reader is closed
        reader = client.reader(stream, start="latest")
        with client.producer(stream) as producer:
            futures = [producer.put("1") for _ in range(2000)]
            for future in futures[::2]:
                future.add_done_callback(repr)
        assert len({record.sequence_number for record in itertools.islice(reader, 2000)}) == 2000

    def usage():
        gc.collect()
        return len(os.listdir("/proc/self/fd")), sys.getallocatedblocks()

    work()
    descriptors, blocks = usage()
    for _ in range(5):
        work()
    wait_for("all is freed", 10, lambda: usage()[0] <= descriptors + 3 and usage()[1] < blocks + 2000)


@pytest.mark.parametrize("in_a_cycle", [False, True])
def test_dropped_clients_flush_and_free_their_threads(client, stream, admin, in_a_cycle):
    def usage():
        gc.collect()
        return len(os.listdir("/proc/self/task")), len(os.listdir("/proc/self/fd"))

    key = weir.Credentials(*admin.user(policy(["kinesis:*", "weir:*"])).key)
    before = usage()
    for number in range(10):
        own = weir.Client(credentials=lambda: key)
        kept = [own.producer(stream, linger=60), own.consumer(stream, application=stream)]
        kept.append(kept if in_a_cycle else None)
        kept[0].put(str(number))
    del own, kept
    wait_for("all is freed", 30, lambda: all(now <= then for now, then in zip(usage(), before)))
    assert sorted(stored(client, stream)) == list(range(10))


def test_a_dropped_producer_reports_its_failures(stream, admin, caplog):
    with pytest.raises(weir.DeliveryError), weir.Client(credentials=weir.Credentials(*admin.user(policy("kinesis:PutRecord")).key)) as client:
        client.producer(stream).put("1")
        wait_for("the error", 30, lambda: "which was dropped" in caplog.text and client._failure_of_dropped)


def test_stats_outlive_the_close(client, stream):
    with client.producer(stream, linger=60) as producer:
        producer.put("1")
    with client.consumer(stream, application=stream, follow=False) as consumer:
        consumer.run(len)
    assert (producer.stats().acknowledged, producer.stats().pending) == (1, 0)
    assert (consumer.stats().records, consumer.stats().leases, consumer.stats().records_behind) == (1, 0, 0)


def test_a_producer_follows_its_stream_when_that_is_created_again(client, stream):
    producer = client.producer(stream, linger=60)
    producer.put("1")
    producer.flush()
    lost = producer.put("2")
    client.delete_stream(stream)
    assert isinstance(lost.exception(patient(60)), weir.NotFoundError)
    with pytest.raises(weir.NotFoundError):
        producer.put("3")
    client.create_stream(stream)
    threads = [threading.Thread(target=producer.put, args=(str(number),)) for number in range(4, 8)]
    for step in threading.Thread.start, threading.Thread.join:
        for thread in threads:
            step(thread)
    with pytest.raises(weir.DeliveryError):
        producer.flush()
    producer.close()
    assert sorted(stored(client, stream)) == [4, 5, 6, 7] and (producer.stats().acknowledged, producer.stats().failed) == (5, 1)


def test_a_token_file_stands_for_a_key(cluster, stream, admin, monkeypatch, tmp_path):
    with Provider(tmp_path) as provider:
        provider.register(cluster, "--keys", provider.key_file())
    role = admin.iam.create_role(RoleName="pod", AssumeRolePolicyDocument=provider.trust({"StringEquals": {"sub": "ann"}}))["Role"]["Arn"]
    cluster.run("weirctl", "iam", "allow", "role/pod", "put", stream)
    for name in "WEIR_CERT", "WEIR_KEY", "AWS_ACCESS_KEY_ID":
        monkeypatch.delenv(name)
    monkeypatch.setenv("AWS_ROLE_ARN", role)
    monkeypatch.setenv("AWS_WEB_IDENTITY_TOKEN_FILE", str(token := tmp_path / "token"))
    token.write_text(provider.token(sub="bob"))
    with weir.Client() as client:
        with pytest.raises(weir.DeniedError, match="does not trust"):
            client.describe_stream(stream)
        token.write_text(provider.token())

        def is_admitted():
            with contextlib.suppress(weir.DeniedError):
                return client.describe_stream(stream)
        wait_for("the new token counts", 40, is_admitted)
        with client.producer(stream) as producer:
            assert producer.put(b"x").result().shard == 0


def test_credentials_are_renewed(stream, admin, monkeypatch, caplog):
    monkeypatch.setattr("weir._client._RENEW_SECONDS", 0.05)
    caplog.set_level(logging.INFO, "weir")
    user = admin.user(policy("kinesis:*"))
    keys = [weir.Credentials(*user.key)]
    assert user.key[1] not in repr(keys)
    with weir.Client(credentials=lambda: keys[-1]) as client, client.producer(stream) as producer:
        producer.put("1").result()
        new = admin.iam.create_access_key(UserName=user.name)["AccessKey"]
        keys.append(weir.Credentials(new["AccessKeyId"], new["SecretAccessKey"]))
        wait_for("libweir logs the renewal", 10, lambda: new["AccessKeyId"] in caplog.text)
        admin.iam.delete_access_key(UserName=user.name, AccessKeyId=user.key[0])
        with pytest.raises(weir.DeniedError), weir.Client(credentials=keys[0]) as old:
            old.list_streams()
        producer.put("2").result()
        assert stored(client, stream) == [1, 2]


def test_credentials_are_renewed_while_the_client_closes(stream, admin, monkeypatch):
    def credentials():
        calls.append(None)
        return key

    def delay_the_flush(_):
        before = len(calls)
        wait_for("further renewals", 5, lambda: len(calls) > before + 2)
        renewed.append(True)

    monkeypatch.setattr("weir._client._RENEW_SECONDS", 0.05)
    key, calls, renewed = weir.Credentials(*admin.user(policy("kinesis:*")).key), [], []
    with weir.Client(credentials=credentials) as client:
        client.producer(stream, linger=60).put("1").add_done_callback(delay_the_flush)
    assert renewed


def test_a_refusal_names_the_stream(stream, admin):
    with weir.Client(credentials=weir.Credentials(*admin.user(policy("kinesis:PutRecord")).key)) as client:
        with pytest.raises(weir.DeliveryError, match=f"stream/{stream}"):
            put(client, stream, [1])


def test_an_aggregate_with_keys_of_other_shards_is_logged(client, stream, admin, caplog):
    put(client, stream, range(10), aggregate=True, linger=60)
    iterator = admin.kinesis.get_shard_iterator(StreamName=stream, ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")
    client.create_stream("mixed", 2)
    for record in admin.kinesis.get_records(ShardIterator=iterator["ShardIterator"])["Records"]:
        admin.kinesis.put_record(StreamName="mixed", Data=record["Data"], PartitionKey="a")
    skipped = 10 - len(stored(client, "mixed"))
    wait_for("the warning", 5, lambda: f"mixed, shard 0: skipped {skipped} " in caplog.text)
