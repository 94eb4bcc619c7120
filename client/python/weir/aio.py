"""The client for asyncio. Classes and arguments are those of `weir`, and whatever may wait is awaited.

    async with weir.aio.Client() as client, client.producer("orders") as producer:
        await producer.put(b"hello", key="customer-7")

Puts and reads run on the event loop. Rare calls, such as opening and closing, wait on a thread of their own."""
from __future__ import annotations

import asyncio
import collections
import contextlib
import contextvars
import functools
import inspect
import os
from collections.abc import Awaitable, Callable, Coroutine, Generator
from concurrent.futures import CancelledError, Future
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from . import _client, _consumer, _producer, _reader
from ._errors import BufferFullError, NotFoundError, Redeliver
from ._lease import Batch, Lease
from ._resource import INTERRUPTED_SECONDS, R
from ._threads import in_thread
from ._values import Position, Record

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec
    P = ParamSpec("P")

    class _Waitable(_producer.PutFuture, asyncio.Future[Position]):  # type: ignore[misc]
        """The annotations of asyncio.wait() ask for asyncio's class."""
else:
    _Waitable = _producer.PutFuture

__all__ = ["Client", "Consumer", "Producer", "PutFuture", "Reader"]
_PUTS_PER_TURN = 512  # then other tasks may run
_AWAKE_SECONDS = 1.0  # Python notices a Ctrl-C that arrives just before the event loop sleeps only when the loop wakes
T = TypeVar("T")
W = TypeVar("W", bound="_Wrapper[Any]")


class _Wrapper(Generic[R]):
    def __init__(self, blocking: R) -> None:
        self._blocking = blocking
        self._opener: object = None  # a task

    async def __aenter__(self: W) -> W:
        return self

    async def __aexit__(self, *exception: Any) -> None:
        await self._finish(self._blocking.__exit__, *exception)

    async def close(self) -> None:
        await self._finish(self._blocking._close, None)

    async def _finish(self, close: Callable[..., None], *args: Any) -> None:
        context = contextvars.copy_context()
        context.run(_producer.closing_tasks.set, (asyncio.current_task(), self._opener))  # wait_for() may close in a new task
        try:
            await asyncio.wrap_future(in_thread(context.run, close, *args))
        except asyncio.CancelledError as cancellation:
            in_thread(self._blocking._close_and_log, cancellation)  # shortens the wait, and logs what nobody awaits any more
            raise

    def __repr__(self) -> str:
        return repr(self._blocking).replace("weir.", "weir.aio.", 1)


class PutFuture(_Waitable):
    """A weir.PutFuture for asyncio.wait() and its relatives. A done callback runs on the event loop that has added it."""
    __slots__ = ()

    def add_done_callback(self, fn: Callable[[Any], object], *, context: contextvars.Context | None = None) -> None:
        try:
            loop = asyncio.get_running_loop()
        except RuntimeError:
            return super().add_done_callback(fn)
        if self.done():
            return super().add_done_callback(fn)
        waiting, entry, context = self._waiting(), [fn], context or contextvars.copy_context()
        waiting.append(entry)

        def call() -> None:
            if entry:
                entry.pop()(self)

        def on_done(_: object) -> None:
            try:
                loop.call_soon_threadsafe(call, context=context)
            except RuntimeError:  # the loop is closed
                call()

        return super().add_done_callback(on_done)

    def remove_done_callback(self, fn: Callable[[Any], object]) -> int:
        waiting = self._waiting()
        removed = [entry.pop() for entry in waiting if entry == [fn]]
        waiting[:] = filter(None, waiting)
        return len(removed)

    def _waiting(self) -> list[list[Callable[[Any], object]]]:
        """An entry becomes empty when its callback is called or removed."""
        return vars(self).setdefault("_entries", [])


class Producer(_Wrapper[_producer.Producer]):
    """See weir.Producer."""

    def __init__(self, blocking: _producer.Producer) -> None:
        super().__init__(blocking)
        blocking._future_class, blocking._reopens = PutFuture, False
        self._puts = 0
        self._turns: collections.OrderedDict[asyncio.Future[None], None] = collections.OrderedDict()  # of puts that wait for room

    @property
    def stream(self) -> str:
        return self._blocking.stream

    def put(self, data: _producer.Data, key: str | bytes | None = None, *, hash_key: int | None = None,
            timeout: float | None = None) -> Coroutine[Any, Any, PutFuture]:
        """Waits only for room in the buffer, behind earlier puts. Await its result too, for the acknowledgement."""
        caller = self._caller()  # now, because gather() runs the coroutine in another task
        if caller.since is None:
            caller.since = self._blocking._report_tick
        return self._put(data, key, hash_key, timeout)

    async def _put(self, data: _producer.Data, key: str | bytes | None, hash_key: int | None, timeout: float | None) -> PutFuture:
        put: Callable[..., Any] = self._blocking.put
        try:
            future = None if self._turns else put(data, key, hash_key=hash_key, timeout=0)
        except (BufferFullError, NotFoundError):
            future = None
        if future is None:
            return await self._put_in_turn(functools.partial(put, data, key, hash_key=hash_key, timeout=0), timeout)
        self._puts += 1
        if self._puts % _PUTS_PER_TURN == 0:
            await asyncio.sleep(0)
        return future

    async def _put_in_turn(self, put: Callable[[], T], timeout: float | None) -> T:
        loop = asyncio.get_running_loop()
        turn, begin = loop.create_future(), loop.time()
        self._turns[turn] = None
        try:
            if len(self._turns) > 1 and not (await asyncio.wait([turn], timeout=timeout))[0]:
                raise BufferFullError("the producer's buffer is full")
            pauses = _producer.pauses_for_room(None if timeout is None else begin + timeout - loop.time())
            while True:
                try:
                    return put()
                except BufferFullError:
                    await asyncio.sleep(next(pauses))
                except NotFoundError:
                    await asyncio.wrap_future(in_thread(self._blocking._reopen, self._blocking._handle))
        finally:
            del self._turns[turn]
            if (first := next(iter(self._turns), None)) and not first.done():
                first.set_result(None)

    def _caller(self) -> _producer.Caller:
        try:
            task = asyncio.current_task() or self
        except RuntimeError:  # a thread makes the coroutine for run_coroutine_threadsafe()
            task = self
        return self._blocking._tasks.get(task) or self._blocking._tasks.setdefault(task, _producer.Caller())

    def flush(self, timeout: float | None = None) -> Coroutine[Any, Any, None]:
        return self._flush(timeout, self._caller())

    async def _flush(self, timeout: float | None, caller: _producer.Caller) -> None:
        with self._blocking._flushing(timeout, caller) as call:
            await asyncio.wrap_future(call)

    def stats(self) -> _producer.ProducerStats:
        return self._blocking.stats()

    async def close(self, timeout: float | None = None) -> None:
        await self._finish(self._blocking.close, timeout)


class Reader(_Wrapper[_reader.Reader]):
    """See weir.Reader. One task may read at a time. Cancelling a read loses no records."""

    @property
    def stream(self) -> str:
        return self._blocking.stream

    @property
    def gaps(self) -> int:
        return self._blocking.gaps

    @property
    def at_end(self) -> bool:
        return self._blocking.at_end

    def __aiter__(self) -> Reader:
        return self

    async def __anext__(self) -> Record:
        if not self._blocking._records:
            await self._wait()
        if (record := next(self._blocking, None)) is None:
            raise StopAsyncIteration
        return record

    async def read(self, timeout: float | None = None) -> list[Record]:
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(self._wait(), timeout)
        return self._blocking.read(0)

    async def _wait(self) -> None:
        inbox, news = self._blocking._inbox, asyncio.Event()
        if inbox.wake_task:
            raise RuntimeError("another task is already waiting for this reader")
        inbox.wake_task = functools.partial(asyncio.get_running_loop().call_soon_threadsafe, news.set)
        try:
            await asyncio.sleep(0)  # a long backlog must not starve other tasks
            while not self._blocking._is_ready():
                await news.wait()
                news.clear()
        finally:
            inbox.wake_task = None


class _Tasks:
    """Runs the program's functions on its event loop, for a consumer's threads, which wait for them."""

    def __init__(self, running: dict[Any, bool]) -> None:
        self._loop = asyncio.get_running_loop()
        self._context = contextvars.copy_context()
        self._running = running
        # What run() awaits. If all tasks are cancelled, this shows it before any of them continues.
        self.awaited: asyncio.Future[None] = self._loop.create_future()

    def blocking(self, function: Callable[[T], object] | None, is_cancellable: bool = False) -> Callable[[T], None]:
        def call(argument: T) -> None:
            if function is not None:
                coroutine, context = self._call(function, argument, is_cancellable), self._context.copy()
                context.run(_producer.current_work.set, _producer.current_work.get())
                try:
                    context.run(lambda: asyncio.run_coroutine_threadsafe(coroutine, self._loop)).result()
                except CancelledError:
                    raise Redeliver("the task was cancelled") from None
        return call

    async def _call(self, function: Callable[[T], object], argument: T, is_cancellable: bool) -> None:
        task = asyncio.current_task()
        if work := _producer.current_work.get():
            work.task = task
        if isinstance(argument, Batch) and self.awaited.cancelled():
            raise asyncio.CancelledError
        self._running[task] = is_cancellable
        try:
            result = function(argument)
            while inspect.isawaitable(result):
                result = await result
        finally:
            del self._running[task]
        if is_cancellable and self.awaited.cancelled():  # it may have caught the cancellation, with its work half done
            raise asyncio.CancelledError
        _consumer.reject_unfinished(function, result)

    def cancel_handlers(self) -> None:
        for task, is_cancellable in self._running.items():
            if is_cancellable:
                task.cancel()


def _keep_awake(until: asyncio.Future[None]) -> None:
    if not until.done():
        until.get_loop().call_later(_AWAKE_SECONDS, _keep_awake, until)


class Consumer(_Wrapper[_consumer.Consumer]):
    """See weir.Consumer."""

    @property
    def application(self) -> str:
        return self._blocking.application

    async def run(self, handler: Callable[[Batch], Awaitable[object]], *, concurrency: int = 4, retry_on: _consumer.Exceptions = (),
                  on_assign: Callable[[Lease], object] | None = None, on_release: Callable[[Lease], object] | None = None,
                  on_lost: Callable[[Lease], object] | None = None) -> None:
        """Runs handlers as tasks, for up to `concurrency` shards at once. The on_ functions may be `async def` too.

        Cancelling it cancels the running handlers, whose batches then count as unprocessed, and hands the shards over."""
        tasks = _Tasks(self._blocking._tasks)
        running = asyncio.wrap_future(in_thread(functools.partial(
            self._blocking.run, tasks.blocking(handler, is_cancellable=True), threads=concurrency, retry_on=retry_on,
            on_assign=tasks.blocking(on_assign, is_cancellable=True), on_release=tasks.blocking(on_release), on_lost=tasks.blocking(on_lost))))
        tasks.awaited = asyncio.shield(running)
        _keep_awake(running)
        try:
            await tasks.awaited
        except asyncio.CancelledError:
            self.stop()
            tasks.cancel_handlers()
            await running
            raise

    def stop(self, timeout: float = 30.0) -> None:
        self._blocking.stop(timeout)

    def pause(self) -> None:
        self._blocking.pause()

    def resume(self) -> None:
        self._blocking.resume()

    def stats(self) -> _consumer.ConsumerStats:
        return self._blocking.stats()


class _Opening(Generic[W]):
    """For `await`, or for `async with`."""

    def __init__(self, make: Callable[[], W]) -> None:
        self._make = make

    def __await__(self) -> Generator[Any, None, W]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> W:
        call = in_thread(self._make)
        try:
            self._opened = await asyncio.wrap_future(call)
        except asyncio.CancelledError:
            call.add_done_callback(self._discard)
            raise
        self._opened._opener = asyncio.current_task()
        return self._opened

    async def __aexit__(self, *exception: Any) -> None:
        await self._opened.__aexit__(*exception)

    @staticmethod
    def _discard(call: Future[W]) -> None:
        if call.exception() is None:
            in_thread(call.result()._blocking._close, INTERRUPTED_SECONDS)


def _awaited(method: Callable[Concatenate[_client.Client, P], T]) -> Callable[Concatenate[Client, P], Coroutine[Any, Any, T]]:
    @functools.wraps(method)
    async def call(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await asyncio.wrap_future(in_thread(lambda: method(self._blocking, *args, **kwargs)))
    return call


def _opening(method: Callable[Concatenate[_client.Client, P], Any], wrapper: type[W]) -> Callable[Concatenate[Client, P], _Opening[W]]:
    @functools.wraps(method)
    def call(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> _Opening[W]:
        return _Opening(lambda: wrapper(method(self._blocking, *args, **kwargs)))
    return call


class Client(_Wrapper[_client.Client]):
    """See weir.Client. The results of producer(), reader() and consumer() are for `await` or for `async with`."""

    def __init__(self, bootstrap: str | None = None, *, ca_file: str | os.PathLike[str] | None = None,
                 cert_file: str | os.PathLike[str] | None = None, key_file: str | os.PathLike[str] | None = None,
                 credentials: _client.AccessKey | Callable[[], _client.AccessKey] | None = None, timeout: float = 30.0) -> None:
        super().__init__(_client.Client(bootstrap, ca_file=ca_file, cert_file=cert_file, key_file=key_file, credentials=credentials, timeout=timeout))

    create_stream = _awaited(_client.Client.create_stream)
    delete_stream = _awaited(_client.Client.delete_stream)
    list_streams = _awaited(_client.Client.list_streams)
    describe_stream = _awaited(_client.Client.describe_stream)
    producer = _opening(_client.Client.producer, Producer)
    reader = _opening(_client.Client.reader, Reader)
    consumer = _opening(_client.Client.consumer, Consumer)
