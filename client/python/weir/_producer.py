"""The producer and its futures."""
from __future__ import annotations

import contextlib
import copy
import itertools
import operator
import os
import threading
import time
import weakref
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import Future
from contextvars import ContextVar
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Union

from . import _native, _threads
from ._arguments import milliseconds
from ._errors import BufferFullError, ClosedError, DeadlineError, DeliveryError, Error, NotFoundError
from ._resource import Child, Resource
from ._values import Position

Data = Union[bytes, bytearray, memoryview, str]
_new = object.__new__
_ticks = itertools.count(1)  # a logical clock for the reports of failures


def _on_outcome(watchers: list[Any], _: object) -> None:
    """The future, and then its done callbacks. None stands for the base class, which wakes those who wait."""
    future, *callbacks = watchers
    for callback in callbacks:
        if callback is None:
            future._settle()
        else:
            _threads.callbacks.submit(callback, future)


class PutFuture(Future[Position]):
    """The outcome of a put. It is a concurrent.futures.Future that can also be awaited, but not cancelled.

    Done callbacks share one thread, so keep them short."""
    __slots__ = ("_put",)
    _put: _native.Put

    if not TYPE_CHECKING:
        def __getattr__(self, name: str) -> Any:
            # Future.__init__() costs more than a whole put. It is left out until the base class first looks for its state.
            if name != "_put":
                _native.put_outcome(self._put)  # raises if no outcome can come
                with _threads.lock:
                    if is_first := "_has_state" not in vars(self):
                        vars(self).update(vars(_threads.Call()), _has_state=True)
                if is_first and (self.done() or not _native.put_watch(self._put, _on_outcome, self, None)):
                    self._settle()
            return object.__getattribute__(self, name)

    def _settle(self) -> None:
        outcome = _native.put_outcome(self._put)
        if isinstance(outcome, bytes):
            self.set_result(Position(outcome))
        else:
            self.set_exception(outcome)

    def done(self) -> bool:
        return _native.put_outcome(self._put) is not None

    def running(self) -> bool:
        return not self.done()

    def cancelled(self) -> bool:
        return False

    def result(self, timeout: float | None = None) -> Position:
        outcome = _native.put_outcome(self._put)
        return Position(outcome) if isinstance(outcome, bytes) else super().result(timeout if outcome is None else None)

    def exception(self, timeout: float | None = None) -> BaseException | None:
        outcome = _native.put_outcome(self._put)
        return None if isinstance(outcome, bytes) else super().exception(timeout if outcome is None else None)

    def add_done_callback(self, fn: Callable[[Future[Position]], object]) -> None:
        if not _native.put_watch(self._put, _on_outcome, self, fn):
            super().exception()  # once the base class has the outcome too, it calls `fn` here
            super().add_done_callback(fn)

    def __await__(self) -> Generator[Any, None, Position]:
        if self.done():
            return self.result()
        import asyncio
        return (yield from asyncio.wrap_future(self))


@dataclass(frozen=True)
class ProducerStats:
    """Totals since the producer was opened. Latencies are in seconds, from put to acknowledgement."""
    acknowledged: int
    failed: int
    pending: int
    bytes_sent: int
    batches_resent: int
    latency_p50: float
    latency_p99: float


def pauses_for_room(timeout: float | None) -> Iterator[float]:
    """How long to sleep before each further try of a put."""
    deadline = time.monotonic() + (float("inf") if timeout is None else timeout)
    pause = 0.002
    while (left := deadline - time.monotonic()) > 0:
        yield min(pause, left)
        pause = min(2 * pause, 0.05)
    raise BufferFullError("the producer's buffer is full") from None


class Caller:
    """A thread or task that shares a producer. Its flush must fail even if another's flush has reported its failed record."""
    since: int | None = None  # the tick of the last such report before its first put that is not flushed yet


class _ThisThread(Caller, threading.local):
    is_waiting = False  # for room


class Work:
    """One call of a consumer's handler. Any thread or task may have put for it, so its flush must fail if any flush has
    reported a failure since it began, or since the `earlier` calls that it continues."""

    def __init__(self, earlier: Work | None = None) -> None:
        self.task: object = self  # the handler's, in weir.aio
        self._begun: int = earlier._begun if earlier else next(_ticks)
        self._told: dict[tuple[int, bool], int] = earlier._told.copy() if earlier else {}

    def take_report(self, producer: Producer, caller: Caller, tick: int) -> bool:
        """Whether the report is new. Tasks that the handler has started do not take it from the handler itself."""
        key = id(producer), caller is producer._tasks.get(self.task)
        if is_new := tick > self._told.get(key, self._begun):
            self._told[key] = tick
        return is_new


current_work: ContextVar[Work | None] = ContextVar("weir.work", default=None)
closing_tasks: ContextVar[tuple[object, ...]] = ContextVar("weir.closing_tasks", default=())  # for which this thread closes something


class Producer(Child):
    """Stores each record once, and those of one key in order. Threads may share it. See Client.producer()."""
    _closing_order = 1

    def __init__(self, open_handle: Callable[[], _native.Handle], stream: str, client: Resource) -> None:
        self.stream = stream
        self._open_handle, self._handle, self._is_closed = open_handle, open_handle(), False
        self._reopening = threading.RLock()
        self._earlier_stats = self._last_stats = ProducerStats(0, 0, 0, 0, 0, 0.0, 0.0)  # at the last reopening; at the close
        self._future_class, self._reopens = PutFuture, True  # weir.aio has its own ways
        self._keys = itertools.count(int.from_bytes(os.urandom(4), "big"))
        self._unreported: list[DeliveryError] = []  # by flushes that were interrupted
        self._report_tick, self._last_report, self._thread = 0, DeliveryError(), _ThisThread()
        self._tasks: weakref.WeakKeyDictionary[object, Caller] = weakref.WeakKeyDictionary()  # of weir.aio
        self._turns: list[threading.Event] = []  # of the puts that wait for room, the oldest first
        super().__init__(client)

    def put(self, data: Data, key: str | bytes | None = None, *, hash_key: int | None = None, timeout: float | None = None) -> PutFuture:
        """Buffers a copy of the record. Text is encoded as UTF-8.

        The key selects the shard, unless there is a `hash_key`. Without either, records are spread over all shards.
        While the buffer is full it waits, behind earlier puts, and raises BufferFullError after `timeout` seconds."""
        if self._is_closed:
            raise ClosedError("the producer is closed")
        if self._thread.since is None:
            self._thread.since = self._report_tick
        if key is None:
            key = b"%x" % next(self._keys)
        decimal = None if hash_key is None else f"{operator.index(hash_key):d}"
        put = None if self._turns and self._must_queue() else self._try_put(data, key, decimal)
        future = _new(self._future_class)
        future._put = put or self._put_when_room(data, key, decimal, timeout)
        return future

    def _try_put(self, data: Data, key: str | bytes, hash_key: str | None) -> _native.Put | None:
        handle = self._handle
        try:
            return _native.put(handle, data, key, hash_key)
        except NotFoundError:
            if not self._reopens:
                raise
        self._reopen(handle)
        return _native.put(self._handle, data, key, hash_key)

    def _reopen(self, dead: _native.Handle) -> None:
        """The stream was deleted. Raises NotFoundError unless there is a new one of its name."""
        with self._reopening:
            if dead is not self._handle:
                return
            fresh = self._open_handle()
            flushed: _threads.Call[None] = _threads.Call()

            def on_flushed(counts: tuple[int, int], error: Error | None) -> None:
                self._keep_failure(self._outcome(counts, error, None))
                flushed.set_result(None)

            _native.flush(dead, 0, on_flushed)
            flushed.result()
            self._earlier_stats, self._handle = self.stats(), fresh
            if self._is_closed:
                _native.close(fresh)

    def _must_queue(self) -> bool:
        """The turn would never come for a signal handler that has interrupted a put, or in a forked child."""
        return not self._thread.is_waiting and self._pid == os.getpid()

    def _put_when_room(self, data: Data, key: str | bytes, hash_key: str | None, timeout: float | None) -> _native.Put:
        """Only the first in the queue tries, so that small records cannot take the room that a large one waits for.

        A put joins after its first pause. Otherwise busy threads would keep the queue from ever becoming empty."""
        pauses, turn, must_queue = pauses_for_room(timeout), threading.Event(), self._must_queue()
        time.sleep(next(pauses))
        try:
            if must_queue:
                self._thread.is_waiting = True
                self._turns.append(turn)
            while not self._is_closed:
                if must_queue and self._turns[0] is not turn:
                    turn.wait(next(pauses))
                elif put := self._try_put(data, key, hash_key):
                    return put
                else:
                    time.sleep(next(pauses))
            raise ClosedError("the producer is closed")
        finally:
            if turn in self._turns:
                self._turns.remove(turn)
            self._thread.is_waiting = not must_queue
            for first in self._turns[:1]:
                first.set()

    def flush(self, timeout: float | None = None) -> None:
        """Waits until all earlier puts have an outcome, and their done callbacks have run.

        Raises DeliveryError if records have failed since the last flush, or since this thread's first put after its own last
        flush. Raises DeadlineError if some are still pending after `timeout` seconds; those are not given up. The timeout
        does not limit the wait for callbacks."""
        caller = next((self._tasks[task] for task in closing_tasks.get() if task in self._tasks), self._thread)
        with self._flushing(timeout, caller) as call:
            call.result()

    @contextlib.contextmanager
    def _flushing(self, timeout: float | None, caller: Caller) -> Iterator[Future[Error | None]]:
        """The block waits for the future. libweir reports a failure once, so it is kept if that wait is interrupted."""
        call: _threads.Call[Error | None] = _threads.Call()
        pending = 0
        in_callback = _threads.callbacks.is_current()

        def on_flushed(counts: tuple[int, int], error: Error | None) -> None:
            nonlocal pending
            pending, error = counts[1], self._outcome(counts, error, timeout)
            if in_callback or pending:
                call.set_result(error)
            else:
                _threads.callbacks.submit(call.set_result, error)

        try:
            _native.flush(self._handle, 0 if timeout is None else milliseconds("timeout", timeout), on_flushed)
            yield call
        except BaseException:
            call.add_done_callback(lambda _: self._keep_failure(call.result()))
            raise
        earlier, self._unreported = self._unreported, []
        tick, work = self._report_tick, current_work.get()
        if (work and work.take_report(self, caller, tick)) or caller.since not in (None, tick):
            earlier.append(copy.copy(self._last_report))
        caller.since = tick if pending else None
        if error := max([call.result(), *earlier], key=lambda error: getattr(error, "failed", 0)):
            raise error

    def _outcome(self, counts: tuple[int, int], error: Error | None, timeout: float | None) -> Error | None:
        """What a flush of libweir means here."""
        failed, pending = counts
        if error and failed:
            code, error = error.code, DeliveryError(str(error))
            error.code, error.failed = code, failed
            self._last_report = copy.copy(error)
            self._report_tick = next(_ticks)
        elif error and pending:
            error = DeadlineError(f"{pending} of the records had no acknowledgement after {timeout} s")
        return error

    def _keep_failure(self, error: Error | None) -> None:
        if isinstance(error, DeliveryError):
            self._unreported.append(error)

    def stats(self) -> ProducerStats:
        """Also after closing."""
        before = self._earlier_stats
        try:
            now = ProducerStats(*_native.producer_stats(self._handle))
        except ClosedError:
            if self._pid != os.getpid():
                raise
            return self._last_stats
        return replace(now, **{name: getattr(before, name) + getattr(now, name) for name in ("acknowledged", "failed", "bytes_sent", "batches_resent")})

    def close(self, timeout: float | None = None) -> None:
        """Flushes, and raises what flush() raises. Records that are still pending after `timeout` seconds fail."""
        milliseconds("timeout", timeout or 0)  # a bad argument must not cost records
        self._close(timeout)

    def _close(self, timeout: float | None) -> None:
        if self._pid != os.getpid():
            return
        was_closed, self._is_closed = self._is_closed, True
        try:
            self.flush(timeout)
        except ClosedError:
            if not was_closed:
                raise
        finally:
            stats = self.stats()
            self._last_stats = replace(stats, failed=stats.failed + stats.pending, pending=0)
            _native.close(self._handle)
            self._forget()

    def __repr__(self) -> str:
        return f"<weir.Producer of {self.stream!r}>"
