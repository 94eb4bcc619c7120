"""weir.aio."""
import asyncio
import contextlib
import contextvars
import functools
import threading

import pytest
import weir
import weir.aio
from numbered import by_key, frozen_brokers, numbers, put, resumes_at, stored

from harness import patient


def on_a_loop(test):
    @functools.wraps(test)
    def run(**fixtures):
        asyncio.run(asyncio.wait_for(test(**fixtures), patient(60)))
    return run


@pytest.mark.main
@on_a_loop
async def test_put_and_read(cluster):
    async with weir.aio.Client() as client:
        await client.create_stream("awaited", 2)
        assert "awaited" in await client.list_streams()
        with pytest.raises(weir.NotFoundError):
            await client.producer("absent")
        reader = await client.reader("awaited", start="latest")
        assert await reader.read(0.01) == []
        async with client.producer("awaited", buffer_bytes=10_000) as producer:
            futures = [await producer.put(str(number), str(number % 10)) for number in range(1000)]
            assert await futures[-1] and len(set(await asyncio.gather(*futures))) == 1000
        seen = []
        while len(seen) < 1000:
            seen += numbers(await reader.read(0.0001))
        async with client.reader("awaited", follow=False) as finite:
            assert by_key(seen) == by_key(numbers([record async for record in finite])) == by_key(range(1000))
        waiting = asyncio.ensure_future(reader.read())
    with pytest.raises(weir.ClosedError):
        await waiting


@pytest.mark.main
@on_a_loop
async def test_futures_suit_the_primitives_of_asyncio(stream):
    async def note(future):
        noted.append((future.result(), threading.current_thread()))

    noted, tasks = [], []
    async with weir.aio.Client() as client, client.producer(stream, linger=60) as slow, client.producer(stream) as quick:
        futures = [await slow.put(str(number)) for number in range(10)]
        futures[0].add_done_callback(lambda future: tasks.append(asyncio.create_task(note(future))))
        futures[1].add_done_callback(noted.append)
        assert futures[1].remove_done_callback(noted.append) == 1
        done, pending = await asyncio.wait(futures, timeout=0.01)
        assert (len(done), len(pending)) == (0, 10)
        done, pending = await asyncio.wait([*futures, await quick.put("10")], return_when=asyncio.FIRST_COMPLETED)
        assert (len(done), len(pending)) == (1, 10)
        for wrap in asyncio.shield, asyncio.gather, asyncio.ensure_future, asyncio.wrap_future:
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(wrap(futures[2]), 0.01)
        flushing = asyncio.ensure_future(slow.flush())
        in_turn = asyncio.gather(*asyncio.as_completed(futures))
        done, _ = await asyncio.wait(futures)
        assert {future.result() for future in done} == set(await in_turn) and len(done) == 10
        await flushing
        await tasks[0]
    assert noted == [(futures[0].result(0), threading.current_thread())]


@on_a_loop
async def test_a_producer_follows_its_stream_and_keeps_the_order(client, stream):
    async with weir.aio.Client() as own, own.producer(stream) as producer:
        await own.delete_stream(stream)
        await own.create_stream(stream)
        await own.producer(stream)  # so the client knows of both changes
        await asyncio.gather(*(producer.put(str(number), "k") for number in range(50)))
    assert stored(client, stream) == list(range(50))


@on_a_loop
async def test_a_backlog_is_processed_from_a_position_of_the_program(client, stream):
    async def on_assign(lease):
        await asyncio.sleep(0)
        lease.seek(positions[2].extended_sequence_number)

    async def handle(batch):
        seen.extend(numbers(batch))

    seen, positions = [], [future.result() for future in put(client, stream, range(6))]
    async with weir.aio.Client() as own, own.consumer(stream, application=stream, follow=False) as consumer:
        await consumer.run(handle, on_assign=on_assign)
    assert seen == [3, 4, 5]


@on_a_loop
async def test_a_cancelled_flush_hides_no_failure(cluster, stream):
    async with weir.aio.Client() as client, client.producer(stream, buffer_bytes=8, delivery_timeout=patient(1)) as producer:
        with frozen_brokers(cluster):
            future = await producer.put("1")
            for wait in producer.put("2"), producer.flush(), future:
                with pytest.raises(asyncio.TimeoutError):
                    await asyncio.wait_for(wait, 0.01)
            with pytest.raises((weir.UncertainError, weir.DeadlineError)):
                await future

        async def another_task():
            await producer.flush()

        with pytest.raises(weir.DeliveryError):
            await asyncio.ensure_future(another_task())
        with pytest.raises(weir.DeliveryError):
            await producer.flush()
        await asyncio.ensure_future(another_task())


@on_a_loop
async def test_puts_keep_their_order_and_let_others_run(client, stream):
    async with weir.aio.Client() as own:
        async with own.producer(stream, buffer_bytes=4000) as producer:
            await asyncio.gather(*(producer.put(str(number).ljust(number % 7 * 50), "k") for number in range(500)))
        async with own.producer(stream) as producer:
            other = asyncio.ensure_future(asyncio.sleep(0))
            for number in range(500, 3000):
                await producer.put(str(number), "k")
            assert other.done()
    assert stored(client, stream) == list(range(3000))


@pytest.mark.parametrize("ending", [ValueError, asyncio.CancelledError])
@pytest.mark.parametrize("automatic", [True, False])
@on_a_loop
async def test_an_unfinished_handler_advances_no_checkpoint(client, stream, ending, automatic):
    async def handle(batch):
        await asyncio.sleep(0)
        if numbers(batch) == [3] and ending is ValueError:
            raise ValueError
        if numbers(batch) == [3]:
            task.cancel()
            await asyncio.Event().wait()
        if not automatic:
            await batch.checkpoint_async()

    put(client, stream, range(6))
    async with weir.aio.Client() as own, own.consumer(stream, application=stream, max_records=1, auto_checkpoint=automatic) as consumer:
        task = asyncio.ensure_future(consumer.run(handle, on_release=weir.Lease.checkpoint_async))
        with pytest.raises(ending):
            await task
    assert resumes_at(client, stream) == 3


@pytest.mark.parametrize("cancelled", ["run", "the handler first"])
@pytest.mark.parametrize("automatic", [True, False])
@on_a_loop
async def test_a_handler_that_catches_its_cancellation_advances_no_checkpoint(client, stream, cancelled, automatic):
    async def handle(batch):
        if numbers(batch) == [3]:
            waiting.set_result(asyncio.current_task())
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.Event().wait()
        elif not automatic:
            await batch.checkpoint_async()

    put(client, stream, range(6))
    waiting = asyncio.Future()
    async with weir.aio.Client() as own, own.consumer(stream, application=stream, max_records=1, auto_checkpoint=automatic) as consumer:
        task = asyncio.ensure_future(consumer.run(handle, on_release=weir.Lease.checkpoint_async))
        handler = await waiting
        if cancelled == "the handler first":  # as at the end of asyncio.run()
            handler.cancel()
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
    assert resumes_at(client, stream) == 3


@on_a_loop
async def test_on_assign_is_cancelled_too(stream):
    async def on_assign(lease):
        task.cancel()
        await asyncio.Event().wait()

    lost = []
    async with weir.aio.Client() as own, own.consumer(stream, application=stream) as consumer:
        task = asyncio.ensure_future(consumer.run(print, on_assign=on_assign, on_lost=lost.append))
        await asyncio.wait([task])
    assert task.cancelled() and len(lost) == 1


@on_a_loop
async def test_a_handler_has_the_callers_context_and_may_close_its_consumer(client, stream):
    async def handle(batch):
        await consumer.close()
        seen.append((tenant.get(None), batch.lease.state))

    put(client, stream, range(2))
    seen, tenant = [], contextvars.ContextVar("tenant")
    tenant.set("ann")
    async with weir.aio.Client() as own, own.consumer(stream, application=stream, max_records=1) as consumer:
        await consumer.run(handle)
    assert seen == [("ann", weir.LeaseState.LEAVING)] and resumes_at(client, stream) == 1


@pytest.mark.parametrize("closed", ["producer", "client", "in a task"])
@on_a_loop
async def test_closing_raises_what_another_task_has_flushed(cluster, stream, closed):
    async def another_task():
        with pytest.raises(weir.DeliveryError):
            await producer.flush()

    async with weir.aio.Client() as client:
        producer = await client.producer(stream, delivery_timeout=0.1)
        with frozen_brokers(cluster), pytest.raises(weir.DeliveryError):
            async with producer if closed == "producer" else client:
                await producer.put("1")
                await asyncio.ensure_future(another_task())
                if closed == "in a task":
                    await asyncio.gather(producer.close())


@pytest.mark.parametrize("automatic", [True, False])
@on_a_loop
async def test_a_handler_learns_of_failures_that_others_have_flushed(client, stream, automatic):
    """One child task puts, and another flushes first. With its own checkpoints, the handler flushes only in the next batch."""
    async def forward():
        await producer.put("0")

    async def flush_first():
        await has_flushed.wait()
        with pytest.raises(weir.DeliveryError):
            await producer.flush()

    async def handle(batch):
        if numbers(batch) == [0]:
            await asyncio.gather(forward())
            has_put.set()
            await asyncio.gather(flush_first())
        if automatic or numbers(batch) == [1]:
            consumer.stop()
            await producer.flush()
            await batch.checkpoint_async()

    put(client, stream, range(3))
    client.create_stream(f"{stream}-out")
    has_put, has_flushed = asyncio.Event(), asyncio.Event()
    async with weir.aio.Client() as own:
        producer = await own.producer(f"{stream}-out", linger=60)
        consumer = await own.consumer(stream, application=stream, max_records=1, auto_checkpoint=automatic)
        worker = asyncio.ensure_future(consumer.run(handle))
        await has_put.wait()
        await own.delete_stream(producer.stream)
        while not producer.stats().failed:
            await asyncio.sleep(0.01)
        with pytest.raises(weir.DeliveryError):
            await producer.flush()
        has_flushed.set()
        with pytest.raises(weir.DeliveryError):
            await worker
    assert resumes_at(client, stream) == 0
