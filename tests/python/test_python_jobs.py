"""What consumers usually want: full batches, an end, positions of their own, their lag, and unit tests."""
import datetime
import itertools
import pickle
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import weir
from numbered import by_key, frozen_brokers, next_line, numbers, put, run, running

from harness import patient, policy, unique, wait_for


def backlog(client, stream, on_assign=None, **options):
    """What one worker that does not follow gets."""
    seen = []
    run(client.consumer(stream, application=stream, follow=False, **options), lambda batch: seen.extend(numbers(batch)), on_assign=on_assign)
    return seen


# ---- linger ----

@pytest.mark.main
def test_batches_wait_until_they_are_full(client, stream):
    batches = []
    with running(client.consumer(stream, application=stream, max_records=4, linger=3600), lambda batch: batches.append(numbers(batch))) as consumer:
        with client.producer(stream) as producer:
            for number in range(10):
                producer.put(str(number)).result()
        wait_for("two records are left", 60, lambda: len(batches) == 2 and consumer.stats().records_behind == 2)
    assert batches == [[0, 1, 2, 3], [4, 5, 6, 7]] and backlog(client, stream, linger=3600) == [8, 9]


def test_hundreds_of_single_puts_make_one_batch(client, stream):
    sizes = []
    with running(client.consumer(stream, application=stream, max_records=200, linger=3600), lambda batch: sizes.append(len(batch))) as consumer:
        wait_for("the lease", 60, lambda: consumer.stats().leases)
        with client.producer(stream) as producer:
            for number in range(200):
                producer.put(str(number)).result()
        wait_for("the batch", 60, lambda: sizes)
    assert sizes == [200]


def test_a_small_batch_comes_after_its_time_and_again_after_a_failure(client, stream):
    def handle(batch):
        if not failed:
            failed.append(True)
            raise weir.Redeliver
        seen.extend(numbers(batch))

    seen, failed = [], []
    with running(client.consumer(stream, application=stream, max_records=200, linger=0.5), handle):
        for number in range(3):
            put(client, stream, [number])
        wait_for("the records", 60, lambda: seen == [0, 1, 2])


def test_neither_full_memory_nor_the_end_of_a_shard_waits(client, stream, cluster):
    seen = []
    with client.producer(stream) as producer:
        for number in range(30):
            producer.put(str(number).ljust(100_000))
    with running(client.consumer(stream, application=stream, max_records=200, linger=3600, prefetch_bytes=2**20),
                 lambda batch: seen.extend(numbers(batch))):
        wait_for("the first records", 60, lambda: seen)
        cluster.run("weirctl", "stream", "reshard", stream, "2")
        wait_for("all records", 60, lambda: seen == list(range(30)))


def test_records_that_linger_are_not_called_stuck(client, stream, cluster):
    """A paused worker, which begins later, shows that the time for that verdict has passed."""
    def stuck(application):
        return cluster.json("weirctl", "app", "describe", application)["leases"][0].get("stuck")

    put(client, stream, [0])
    with running(client.consumer(stream, application=stream, linger=3600), len) as lingering:
        wait_for("the record waits", 60, lambda: lingering.stats().records_behind)
        paused = client.consumer(stream, application=f"{stream}-paused")
        paused.pause()
        with running(paused, len):
            wait_for("the verdict", 150, lambda: "checkpointed nothing" in str(stuck(paused.application)))
            assert not stuck(stream)


def test_leaving_a_batch_at_a_stop_is_no_trouble(client, stream, caplog):
    def handle(_):
        consumer.stop()
        raise weir.Redeliver

    put(client, stream, [0])
    caplog.set_level("INFO", "weir")
    consumer = client.consumer(stream, application=stream)
    run(consumer, handle)
    wait_for("libweir's log", 60, lambda: "handing it over" in caplog.text)
    assert consumer.stats().failures == 1 and "callback has failed" not in caplog.text


# ---- follow=False ----

@pytest.mark.main
def test_a_backlog_ends_after_the_children_of_its_shards(client, stream, cluster):
    put(client, stream, range(50))
    cluster.run("weirctl", "stream", "reshard", stream, "2")
    put(client, stream, range(50, 100))
    assert by_key(backlog(client, stream)) == by_key(range(100))


def test_each_run_gets_what_is_new(client, stream, cluster, admin):
    """A change of leader leaves offsets without records at the tip."""
    rights = policy(["kinesis:GetRecords", "kinesis:GetShardIterator", "weir:ConsumeApplication"])
    with weir.Client(credentials=weir.Credentials(*admin.user(rights).key)) as least:
        assert backlog(least, stream, start="latest") == []
        for step in range(2):
            put(client, stream, [step])
            cluster.run("weirctl", "leader", "move", stream, "0", f"broker-{1 + step}")
            assert backlog(least, stream) == [step]
        assert backlog(least, stream) == []


def test_a_backlog_ends_although_puts_outrun_the_handler(client, stream):
    def handle(batch):
        seen.extend(numbers(batch))
        put(client, stream, itertools.islice(more, 2 * len(batch)))

    seen, more = [], itertools.count(20)
    put(client, stream, range(20))
    run(client.consumer(stream, application=stream, follow=False, max_records=5), handle)
    assert len(seen) >= 20 and seen == list(range(len(seen)))


def test_workers_share_a_backlog(client, cluster):
    def work(consumer):
        run(consumer, lambda batch: seen.extend(numbers(batch)))

    seen, stream = [], unique("shared")
    client.create_stream(stream, 4)
    for step, shards in enumerate("25"):
        put(client, stream, range(300 * step, 300 * step + 300))
        cluster.run("weirctl", "stream", "reshard", stream, shards)
    put(client, stream, range(600, 900))
    with ThreadPoolExecutor() as pool:
        list(pool.map(work, [client.consumer(stream, application=stream, follow=False, max_records=10) for _ in range(3)]))
    assert by_key(seen) == by_key(range(900))


def test_a_backlog_includes_the_shards_of_a_killed_worker(client, stream, program):
    put(client, stream, range(5))
    killed = program("""
        import sys, weir
        weir.Client().consumer(sys.argv[1], application=sys.argv[1]).run(lambda _: input("busy\\n"))
        """, stream)
    next_line(killed)
    killed.kill()
    killed.wait()
    assert backlog(client, stream) == list(range(5))


def test_an_outage_is_not_the_end_of_a_backlog(client, stream, cluster):
    seen = []
    put(client, stream, range(5))
    with ThreadPoolExecutor() as pool:
        with frozen_brokers(cluster):
            consumer = client.consumer(stream, application=stream, follow=False)
            result = pool.submit(consumer.run, lambda batch: seen.extend(numbers(batch)))
            wait_for("the trouble", 60, lambda: consumer.stats().trouble)
        result.result(patient(60))
    assert seen == list(range(5))


# ---- seek ----

@pytest.mark.parametrize("aggregate", [False, True])
def test_a_shard_begins_where_the_program_says(client, stream, aggregate):
    def after(number):
        return lambda lease: (starts.append(lease.start_offset), lease.seek(positions[number].extended_sequence_number))

    starts, positions = [], [future.result() for future in put(client, stream, range(6), aggregate=aggregate, linger=60)]
    assert backlog(client, stream, after(5)) == []
    assert backlog(client, stream) == []
    assert backlog(client, stream, after(1), max_records=1) == [2, 3, 4, 5]
    put(client, stream, [6])
    seen = []
    run(client.consumer(stream, application=stream, follow=False, auto_checkpoint=False, max_records=1),
        lambda batch: (seen.extend(numbers(batch)), batch.checkpoint()), on_assign=after(3))
    assert seen == [4, 5, 6] and backlog(client, stream) == []
    assert starts[:2] == [None, positions[5].offset + (not aggregate)]


def test_a_seek_that_takes_back_a_skip_is_logged(client, stream, cluster, caplog):
    stored = put(client, stream, range(3))[0].result().sequence_number
    cluster.run("weir", "consume", stream, stream, "--count", "1")
    cluster.run("weirctl", "app", "skip", stream)
    assert backlog(client, stream, lambda lease: lease.seek(stored)) == [1, 2]
    wait_for("libweir's log", 30, lambda: "do not move a position that it keeps itself" in caplog.text)


def test_a_failure_ends_when_its_records_are_not_due_again(client, stream, cluster):
    def stuck():
        return cluster.json("weirctl", "app", "describe", stream)["leases"][0]["stuck"]

    def handle(_):
        raise weir.Redeliver

    stored = []
    last = put(client, stream, [0])[0].result().sequence_number
    with running(client.consumer(stream, application=stream), handle, on_assign=lambda lease: stored and lease.seek(stored[0])):
        wait_for("the failure", 60, lambda: "callback fails" in str(stuck()))
        stored.append(last)
        wait_for("its end", 40, lambda: not stuck())


def test_a_foreign_position_is_refused(client, stream):
    def on_assign(lease):
        for text, position in ("not an extended", "x"), ("another shard", weir.Record(shard=1)), ("another stream", weir.Record()):
            with pytest.raises(weir.InvalidError, match=text):
                lease.seek(getattr(position, "extended_sequence_number", position))

    put(client, stream, [0])
    with pytest.raises(weir.InvalidError, match="only while it is being assigned"):
        run(client.consumer(stream, application=stream), lambda batch: batch.lease.seek(batch[0].extended_sequence_number), on_assign=on_assign)


# ---- lag ----

def test_the_lag_includes_a_batch_that_blocks_or_fails(client, stream):
    def handle(batch):
        if numbers(batch)[0] == 4:
            begun.set()
            assert proceed.wait(patient(60))
            if not mended.is_set():
                raise weir.Redeliver

    begun, proceed, mended = (threading.Event() for _ in range(3))
    put(client, stream, range(10))
    with running(client.consumer(stream, application=stream, max_records=2, checkpoint_interval=0.001), handle) as consumer:
        assert begun.wait(patient(60))
        put(client, stream, range(10, 15))
        wait_for("the lag", 60, lambda: consumer.stats().records_behind == 11)
        age = consumer.stats().seconds_behind
        wait_for("a rising age", 60, lambda: consumer.stats().seconds_behind > age > 0)
        proceed.set()
        wait_for("failures", 60, lambda: consumer.stats().failures >= 2)
        assert consumer.stats().records_behind > 0 and consumer.stats().seconds_behind > age
        mended.set()
        wait_for("no lag", 60, lambda: (consumer.stats().records_behind, consumer.stats().seconds_behind) == (0, 0))


# ---- without a cluster ----

@pytest.mark.main
def test_a_unit_test_builds_records_and_batches():
    noon = datetime.datetime(2026, 5, 1, 12, tzinfo=datetime.timezone.utc)
    records = [weir.Record("größe", key="k", stream="orders", shard=3, offset=offset, timestamp=noon) for offset in (7, 8)]
    first = records[0]
    assert (first.data, first.key, first.shard, first.offset, first.timestamp) == ("größe".encode(), "k", 3, 7, noon)
    assert int(first.sequence_number) < int(records[1].sequence_number) and pickle.loads(pickle.dumps(first)) == first
    batch = weir.Batch(records, records_behind=5)
    assert (list(batch), batch.stream, batch.shard, batch.records_behind, batch.lease.checkpointed) == (records, "orders", 3, 5, None)
    batch.lease.pause()
    batch.checkpoint()
    assert batch.lease.checkpointed is records[1] and batch.lease.state is weir.LeaseState.HELD
    lease = weir.Lease(stream="orders", shard=3)
    lease.seek(first.extended_sequence_number)
    assert weir.Batch(records, lease=lease).lease.sought == first.sequence_number
    assert list(weir.Batch(lease, records, 0, 0.0, 0, 0)) == list(weir.Batch(records=records)) == records
    plain = weir.Batch([weir.Record("tea")], lease=lease)
    plain.checkpoint()
    assert lease.checkpointed is plain[0]
    with pytest.raises(weir.InvalidError, match="not of this lease"):
        lease.checkpoint(weir.Record(stream="orders", shard=2))
    for bad in lambda: weir.Batch([]), lambda: weir.Batch([first, weir.Record()]), lambda: weir.Record(offset=-1):
        with pytest.raises(weir.InvalidError):
            bad()
