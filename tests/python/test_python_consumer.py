"""Leases and checkpoints."""
import contextlib
import threading

import pytest
import weir
from numbered import by_key, numbers, put, resumes_at, run, running

from harness import patient, wait_for


@pytest.mark.main
@pytest.mark.parametrize("kind", [ValueError, KeyboardInterrupt, SystemExit])
def test_an_exception_advances_no_checkpoint(client, stream, kind):
    def handle(batch):
        if numbers(batch) == [3]:
            raise kind

    def on_lost(lease):
        with pytest.raises(weir.FencedError):
            lease.checkpoint()
        states.append(lease.state)

    states = []
    put(client, stream, range(6))
    with pytest.raises(kind):
        run(client.consumer(stream, application=stream, max_records=1), handle, threads=2, on_release=weir.Lease.checkpoint, on_lost=on_lost)
    assert states == [weir.LeaseState.GONE] and resumes_at(client, stream) == 3


def test_a_handler_that_does_not_run_is_an_error(client, stream):
    async def coroutine(batch):
        pass

    put(client, stream, [0])
    for handler in coroutine, lambda batch: (record for record in batch):
        with pytest.raises(TypeError, match="must finish its work"):
            run(client.consumer(stream, application=stream), handler)
    assert resumes_at(client, stream) == 0


@pytest.mark.parametrize("aggregate", [False, True])
def test_retries_begin_at_the_checkpoint(client, stream, caplog, aggregate):
    def handle(batch):
        for record, number in zip(batch, numbers(batch)):
            seen.append(number)
            if number in failures:
                raise failures.pop(number)
            batch.lease.checkpoint(record)
        if seen[-1] == 5:
            consumer.stop()

    seen, events, failures = [], [], {2: ConnectionError("the database is down"), 4: weir.Redeliver()}
    put(client, stream, range(6), aggregate=aggregate, linger=60)
    consumer = client.consumer(stream, application=stream, auto_checkpoint=False)
    run(consumer, handle, retry_on=OSError, **{f"on_{name}": lambda _, name=name: events.append(name) for name in ("assign", "release", "lost")})
    assert seen == [0, 1, 2, 2, 3, 4, 4, 5] and "the database is down" in caplog.text
    assert events == ["assign", "lost", "assign", "lost", "assign", "release"]


def test_own_checkpoints(client, stream):
    def handle(batch):
        batches.append(batch)
        batch.lease.checkpoint()  # which leaves this batch out
        if numbers(batch) == [2]:
            with pytest.raises(weir.InvalidError):
                batch.lease.checkpoint(last)
            batches[0].checkpoint()
            consumer.close()

    batches = []
    put(client, stream, range(6))
    *_, last = client.reader(stream, follow=False)
    consumer = client.consumer(stream, application=stream, auto_checkpoint=False, max_records=1)
    run(consumer, handle)
    with pytest.raises(weir.FencedError):
        batches[-1].checkpoint()
    assert [batch.records_behind for batch in batches] == [5, 4, 3] and resumes_at(client, stream) == 2


@pytest.mark.parametrize("checkpoints", ["automatic", "in the handler", "on release", "later"])
def test_children_follow_their_parents(client, stream, cluster, checkpoints, caplog):
    def handle(batch):
        seen.extend(numbers(batch))
        if checkpoints == "in the handler":
            batch.checkpoint()

    seen, released = [], []
    put(client, stream, range(50))
    cluster.run("weirctl", "stream", "reshard", stream, "2")
    put(client, stream, range(50, 100))
    with running(client.consumer(stream, application=stream, auto_checkpoint=checkpoints == "automatic"), handle,
                 on_release=weir.Lease.checkpoint if checkpoints == "on release" else released.append):
        if checkpoints == "later":
            wait_for("the warning", 60, lambda: "its children wait" in caplog.text)
            assert seen == list(range(50))
            released[0].checkpoint()
        wait_for("all records", 60, lambda: len(seen) >= 100)
    assert by_key(seen) == by_key(range(100))


def test_threads_and_a_hand_over(client):
    def slow(batch):
        both.wait(patient(60))
        seen.extend(numbers(batch))
        wait_for("the hand-over", 60, lambda: leaving or batch.lease.state is weir.LeaseState.LEAVING)
        leaving.append(batch.shard)

    seen, leaving, taken, both = [], [], [], threading.Barrier(2)
    client.create_stream("shared", 2)
    put(client, "shared", range(10), linger=60)
    with contextlib.ExitStack() as second:
        with running(client.consumer("shared", application="shared"), slow, threads=2):
            wait_for("both shards at once", 60, lambda: len(seen) == 10)
            second.enter_context(running(client.consumer("shared", application="shared"), lambda batch: seen.extend(numbers(batch)), on_assign=taken.append))
            wait_for("the second worker has a shard", 60, lambda: taken)
        put(client, "shared", range(10, 20))
        wait_for("all records", 60, lambda: len(seen) >= 20)
    assert by_key(seen) == by_key(range(20))


def test_pause(client, stream):
    def on_assign(lease):
        leases[lease.stream] = lease
        if lease.stream == "paused":
            lease.pause()

    seen, leases = [], {}
    client.create_stream("paused")
    put(client, "paused", [1])
    put(client, stream, [2])
    consumer = client.consumer([stream, "paused"], application=stream)
    consumer.pause()
    with running(consumer, lambda batch: seen.extend(numbers(batch)), on_assign=on_assign):
        wait_for("both leases", 60, lambda: len(leases) == consumer.stats().leases == 2)
        put(client, stream, [3])
        assert seen == []
        consumer.resume()
        wait_for("one stream", 60, lambda: seen == [2, 3])
        leases["paused"].resume()
        wait_for("the other", 60, lambda: seen == [2, 3, 1])
        with pytest.raises(weir.InvalidError, match="not of this lease"):
            leases[stream].checkpoint(next(client.reader("paused")))
        assert (consumer.stats().records, consumer.stats().trouble) == (3, None)


def test_a_worker_whose_name_is_taken_ends(client, stream):
    lost, others = [], []
    with pytest.raises(weir.FencedError):
        run(client.consumer(stream, application=stream, worker="w"), print, on_lost=lost.append,
            on_assign=lambda _: others.append(client.consumer(stream, application=stream, worker="w")))
    assert len(lost) == 1


def test_a_lag_in_the_archive_is_an_upper_bound(bin_dir, monkeypatch):
    from archived import archived

    def handle(batch):
        lags.append((batch.records_behind, batch.behind_is_upper_bound))
        if len(lags) == 30:
            consumer.close()

    lags = []
    with archived(bin_dir) as archive:
        records = archive.create("orders")
        for _ in range(3):  # roll batches lie between them
            records.put(10)
            records.wait_dropped()
        for name, value in archive.cluster.env.items():
            monkeypatch.setenv(name, value)
        with weir.Client() as client:
            consumer = client.consumer("orders", application="billing", max_records=1)
            run(consumer, handle)
    assert all(lag == 29 - at or (is_bound and lag > 29 - at) for at, (lag, is_bound) in enumerate(lags)), lags
    assert lags[-1] == (0, False)


def test_the_lag_is_exact_within_a_read_that_is_decoded_in_parts(cluster, client, stream):
    def handle(batch):
        lags.append((batch.records_behind, batch.behind_is_upper_bound))
        if len(lags) == 12:
            consumer.close()

    lags = []
    for i in range(12):
        cluster.run("weirctl", "leader", "move", stream, "0", f"broker-{1 + i % 2}")
        with client.producer(stream, compression="zstd") as producer:
            producer.put(bytes(900_000))
    consumer = client.consumer(stream, application=stream, max_records=1, prefetch_bytes=2**20)
    run(consumer, handle)
    assert lags == [(11 - i, False) for i in range(12)]
