"""A worker of a consumer application. libweir decides what is due, and Python's threads run it."""
from __future__ import annotations

import contextlib
import inspect
import logging
import os
import threading
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any, Union

from . import _native
from ._arguments import integer, milliseconds
from ._errors import ClosedError, Error, FencedError, InvalidError, Redeliver
from ._lease import Batch, Lease
from ._producer import Work, closing_tasks, current_work
from ._resource import Child, Resource
from ._threads import in_thread

Exceptions = Union[type[Exception], tuple[type[Exception], ...]]
_log = logging.getLogger("weir.consumer")
_POLL_MS = 100  # signal handlers run between polls
_STOP_SECONDS = 30.0


@dataclass(frozen=True)
class ConsumerStats:
    """Totals since the consumer was opened. `leases` are held now, and `trouble` is the oldest error that is still being retried.

    `records_behind` are not processed yet in this worker's shards, as of each shard's last read; `behind_is_upper_bound` is as in
    a Batch. `seconds_behind` is the age of the oldest of them, and also rises while a handler blocks and nothing is read.
    `dead_letters` are the records that it has sent to its dead-letter queue or stream."""
    records: int
    checkpoints: int
    failures: int
    leases: int
    leases_lost: int
    trouble: Error | None
    records_behind: int = 0
    seconds_behind: float = 0.0
    behind_is_upper_bound: bool = False
    dead_letters: int = 0


def reject_unfinished(function: object, result: object) -> None:
    """A function that returns one of these has not done its work, so its records must not count as processed."""
    if inspect.iscoroutine(result):
        result.close()
    if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError(f"{function!r} returned a {type(result).__name__}: a handler must finish its work, and `async def` needs weir.aio")


@dataclass
class _Processor:
    """Turns libweir's callbacks into calls of the program's functions. Those of one shard come one at a time."""
    handler: Callable[[Batch], object]
    on_assign: Callable[[Lease], object] | None
    on_release: Callable[[Lease], object] | None
    on_lost: Callable[[Lease], object] | None
    retry_on: Exceptions
    auto_checkpoint: bool
    fail: Callable[[BaseException], None]
    leases: dict[_native.Handle, Lease] = field(default_factory=dict)

    def notify(self, event: str, handle: _native.Handle, stream: str, shard: int, delivery: Any) -> bool:
        """False makes the shard start again at its checkpoint."""
        if event == "initialised":
            self.leases[handle] = Lease(handle, stream, shard, delivery)
        lease = self.leases.get(handle)
        if lease is None:
            return False
        if event != "closed" and self._attempt(lease, lambda: self._process(event, self.leases[handle], delivery)):
            return True
        # After a failure, nothing that the program still holds may checkpoint.
        del self.leases[handle]
        lease._end()
        if not lease._is_released:
            self._attempt(lease, lambda: self._call(self.on_lost, lease))
        return False

    def _attempt(self, lease: Lease, work: Callable[[], None]) -> bool:
        outer = current_work.set(Work() if self.auto_checkpoint else lease._work)
        try:
            work()
            return True
        except (Redeliver, FencedError) as error:
            _log.info("%s, shard %d, starts again at its checkpoint: %r", lease.stream, lease.shard, error)
        except self.retry_on as error:
            lease._note_error(error)
            _log.exception("%s, shard %d, starts again at its checkpoint", lease.stream, lease.shard)
        except BaseException as error:
            lease._note_error(error)
            self.fail(error)
        finally:
            current_work.reset(outer)
            lease._work = Work(lease._work)  # tasks that outlive the call keep the old one
        return False

    def _process(self, event: str, lease: Lease, delivery: Any) -> None:
        if event == "initialised":
            self._call(self.on_assign, lease)
        elif event == "records":
            batch = Batch(lease, *delivery)
            if batch.skipped or batch.lost:
                _log.warning("%s, shard %d: records have expired or were lost before they were read", lease.stream, lease.shard)
            self._call(self.handler, batch)
            lease._handled = batch[-1]
        elif not lease._is_released:
            lease._is_released = True
            self._call(self.on_release, lease)
            if event == "ended" and not self.auto_checkpoint:
                self._finish_shard(lease)

    @staticmethod
    def _finish_shard(lease: Lease) -> None:
        with lease._lock:
            lease._has_ended = True
            if lease._is_complete():
                lease._start_checkpoint(None)  # libweir retries it
            else:
                _log.warning("%s, shard %d, has ended: its children wait until its last record is checkpointed", lease.stream, lease.shard)

    @staticmethod
    def _call(function: Callable[[Any], object] | None, argument: object) -> None:
        if function is not None:
            reject_unfinished(function, function(argument))


class Consumer(Child):
    """One worker of an application, whose workers share the shards of its streams. See Client.consumer()."""

    def __init__(self, handle: _native.Handle, application: str, auto_checkpoint: bool, client: Resource) -> None:
        self.application = application
        self._handle, self._auto_checkpoint = handle, auto_checkpoint
        self._last_stats: ConsumerStats | None = None
        self._threads: list[threading.Thread] = []  # those of run()
        self._tasks: dict[Any, bool] = {}  # of weir.aio, for which they wait. True: it is cancelled with run()
        self._has_finished = threading.Event()
        self._errors: list[BaseException] = []
        self._has_dead_letters = False
        super().__init__(client)

    def _set_dead_letters(self, queue: str | None, stream: str | None, attempts: int) -> None:
        _native.consumer_dead_letters(self._handle, queue, stream, integer("attempts", attempts))
        self._has_dead_letters = True

    def run(self, handler: Callable[[Batch], object], *, threads: int = 1, retry_on: Exceptions = (),
            on_assign: Callable[[Lease], object] | None = None, on_release: Callable[[Lease], object] | None = None,
            on_lost: Callable[[Lease], object] | None = None) -> None:
        """Calls `handler` with each batch until stop(), or without `follow` until the backlog is processed. Then it hands
        the shards over, and closes the consumer.

        A batch is processed when its handler returns. An exception stops the worker and is raised here, unless it is one of
        `retry_on`: then it is logged, and the shard starts again at its checkpoint after a pause. The records of a failed
        batch come again in halves, also at the next worker, until the bad record comes alone.

        `threads` includes the calling one; a shard is never on two at once. Each lease begins with `on_assign`. It ends with
        `on_release`, which is the last chance to checkpoint, or else with `on_lost`, as after a handler's exception."""
        if not all(isinstance(kind, type) and issubclass(kind, Exception) for kind in (retry_on if isinstance(retry_on, tuple) else (retry_on,))):
            raise TypeError(f"retry_on must be a subclass of Exception or a tuple of them, not {retry_on!r}")
        if self._has_dead_letters and retry_on == ():
            raise InvalidError("dead letters need retry_on, such as retry_on=Exception: any other exception stops the worker")
        processor = _Processor(handler, on_assign, on_release, on_lost, retry_on, self._auto_checkpoint, self._fail)
        others = [threading.Thread(target=self._poll, args=(processor,), name=f"weir-consumer-{number}", daemon=True)
                  for number in range(1, integer("threads", threads, high=1024))]
        if self._threads:
            raise RuntimeError("a consumer runs only once")
        self._threads = [threading.current_thread(), *others]
        try:
            for thread in others:
                thread.start()
            self._poll(processor)
            for thread in others:
                thread.join()
            self._close_handle()
        except BaseException:
            self.stop()
            in_thread(self._close_handle)
            raise
        finally:
            self._forget()
            self._has_finished.set()
        if self._errors:
            raise self._errors[0]

    def _poll(self, processor: _Processor) -> None:
        """Continues after Ctrl-C, because a clean stop needs callbacks too. A second Ctrl-C ends that."""
        while True:
            try:
                while _native.consumer_poll(self._handle, _POLL_MS, processor.notify):
                    pass
                return
            except Error as error:  # the worker has ended
                self._errors.append(error)
                return
            except BaseException as error:
                self._fail(error)

    def _fail(self, error: BaseException) -> None:
        if self._errors and isinstance(error, KeyboardInterrupt):
            raise error
        if self._errors:
            _log.error("a further error while the worker stops", exc_info=error)
        self._errors.append(error)
        self.stop()

    def stop(self, timeout: float = _STOP_SECONDS) -> None:
        """Makes run() return once the running handlers have. After `timeout` seconds their leases are given up.

        It does not wait, so handlers, signal handlers and other threads may call it."""
        with contextlib.suppress(ClosedError):
            _native.consumer_stop(self._handle, milliseconds("timeout", timeout))

    def pause(self) -> None:
        """No further batch begins until resume(). The worker keeps its leases."""
        _native.consumer_pause(self._handle, True)

    def resume(self) -> None:
        _native.consumer_pause(self._handle, False)

    def stats(self) -> ConsumerStats:
        """Also after closing."""
        try:
            return ConsumerStats(*_native.consumer_stats(self._handle))
        except ClosedError:
            if self._last_stats is None:
                raise
            return self._last_stats

    def _close_handle(self) -> None:
        with contextlib.suppress(ClosedError):
            self._last_stats = replace(self.stats(), leases=0)
        _native.close(self._handle)

    def close(self) -> None:
        """Stops the worker. If another thread is in run(), it waits up to 30 seconds for that."""
        self._close(None)

    def _close(self, timeout: float | None) -> None:
        if self._pid != os.getpid():
            return
        timeout = _STOP_SECONDS if timeout is None else timeout
        self.stop(timeout)
        self._forget()
        if not self._threads:
            in_thread(self._close_handle).result()
        elif threading.current_thread() not in self._threads and not any(task in self._tasks for task in closing_tasks.get()):
            self._has_finished.wait(timeout)

    def __repr__(self) -> str:
        return f"<weir.Consumer of {self.application!r}>"
