"""Reads a stream without leases or checkpoints, through one of libweir's readers for each shard."""
from __future__ import annotations

import collections
import contextlib
import functools
import logging
import math
import os
import queue
import time
from collections.abc import Callable, Iterator
from typing import Any

from . import _native
from ._arguments import AT_TIMESTAMP, LATEST, MIB, TRIM_HORIZON
from ._errors import ClosedError, DeadlineError, Error, UnavailableError, make_error
from ._resource import Resource
from ._threads import Call
from ._values import Record, Shard

_log = logging.getLogger("weir.reader")
_FOLLOW_WAIT_MS = 10_000
_CHUNK = 128  # records that are copied at a time, so that an iteration reuses memory that is in the CPU's cache


class _Inbox:
    """Responses of shards. Callbacks refer to this and not to the reader, so that a reader which is dropped gets closed."""

    def __init__(self) -> None:
        self.responses: collections.deque[tuple[int, Any, Error | None]] = collections.deque()
        self.wakeups: queue.SimpleQueue[None] = queue.SimpleQueue()
        self.wake_task: Callable[[], object] | None = None
        self.is_closed = False

    def add(self, shard: int, value: object, error: Error | None) -> None:
        if not self.is_closed:
            self.responses.append((shard, value, error))
            self.wake()

    def wake(self) -> None:
        if wake_task := self.wake_task:
            with contextlib.suppress(RuntimeError):  # its event loop is closed
                wake_task()
        elif self.wakeups.empty():
            self.wakeups.put(None)


class Reader(Resource):
    """An iterator over records, in order for each key. One thread may read at a time, and any may close it. See Client.reader().

    `gaps` counts the places where records had expired or were lost before they were read. Each is also logged."""

    def __init__(self, connection: Callable[[], _native.Handle], timeout_ms: int, stream: str, shards: tuple[Shard, ...] | int,
                 start: tuple[int, int, str | None], follow: bool, tips: dict[int, int], details: bool) -> None:
        self.stream, self.gaps = stream, 0
        self._connection, self._timeout_ms, self._follow, self._details = connection, timeout_ms, follow, details
        self._tips = tips  # without them, a reader that is slower than the producers would never end
        self._inbox = _Inbox()
        self._records: collections.deque[Record] = collections.deque()
        self._chunks: collections.deque[tuple[_native.Fetched, int]] = collections.deque()  # the rest of their response
        self._failure: Error | None = None
        self._open: dict[int, _native.Handle | None] = {}  # each has one request under way; None: its opening
        self._has_children = not isinstance(shards, int)
        self._child_start = start if start[0] == AT_TIMESTAMP else (TRIM_HORIZON, 0, None)
        self._ended: set[int] = set()
        if isinstance(shards, int):
            first = [shards]
        else:
            self._ended = {shard.number for shard in shards if shard.state == "DELETED" or (start[0] == LATEST and shard.state == "SEALED")}
            first = [shard.number for shard in shards if shard.number not in self._ended and self._ended.issuperset(shard.parents)]
        self._read_bytes = max(MIB // 16, min(MIB, 32 * MIB // max(1, len(first))))
        openings: dict[int, Call[_native.Handle]] = {shard: Call() for shard in first}
        for shard, opening in openings.items():
            self._open_shard(shard, start, opening.finish)
        for shard, opening in openings.items():
            self._ask(shard, opening.result())
        self._pid = os.getpid()

    def __iter__(self) -> Iterator[Record]:
        return self

    def __next__(self) -> Record:
        if not self._records and not self._wait(None):
            raise StopIteration
        try:
            return self._records.popleft()
        except IndexError:
            raise ClosedError("the reader is closed") from None

    def read(self, timeout: float | None = None) -> list[Record]:
        """The next records, all of one shard. The list is empty if none comes within `timeout` seconds, or the reader is at its end."""
        self._wait(timeout)
        records = list(self._records)
        for chunk in list(self._chunks):
            records += _native.records(self.stream, *chunk, _CHUNK)
        self._chunks.clear()
        self._records.clear()
        return records

    @property
    def at_end(self) -> bool:
        """Whether no more records can come."""
        return not (self._open or self._records or self._chunks)

    def close(self) -> None:
        self._close(None)

    def _close(self, timeout: float | None) -> None:
        self._failure = self._failure or ClosedError("the reader is closed")
        self._inbox.is_closed = True
        self._inbox.responses.clear()
        self._chunks.clear()
        self._records.clear()
        self._inbox.wake()
        for handle in filter(None, list(self._open.values())):
            _native.close(handle)

    def _wait(self, timeout: float | None) -> bool:
        """Whether there are records."""
        deadline = None if timeout is None else time.monotonic() + timeout
        with contextlib.suppress(queue.Empty):
            while not self._is_ready():
                self._inbox.wakeups.get(timeout=None if deadline is None else max(0, deadline - time.monotonic()))
        return bool(self._records)

    def _is_ready(self) -> bool:
        """Takes responses until there are records or the end, if that needs no wait."""
        if self._pid != os.getpid():
            raise ClosedError("this reader belongs to the parent process: make a new one after the fork")
        try:
            while not self._records and not self._failure and (self._chunks or self._inbox.responses):
                if self._chunks:
                    self._records.extend(_native.records(self.stream, *self._chunks.popleft(), _CHUNK))
                else:
                    self._take(*self._inbox.responses.popleft())
        except Error as error:
            self._failure = error
        except BaseException:
            if not self._failure:  # else another thread has closed it
                self._failure = ClosedError("the reader was interrupted while it took records, and would skip them")
                raise
        if self._failure and not self._records:
            raise self._failure
        return bool(self._records) or not self._open

    def _open_shard(self, shard: int, start: tuple[int, int, str | None], done: Callable[[Any, Error | None], None]) -> None:
        self._open[shard] = None
        _native.reader_open(self._connection(), self._timeout_ms, self.stream, shard, start, self._read_bytes, not self._follow, self._details, done)

    def _open_child(self, shard: int) -> None:
        self._open_shard(shard, self._child_start, functools.partial(self._inbox.add, shard))

    def _ask(self, shard: int, handle: _native.Handle) -> None:
        self._open[shard] = handle
        _native.reader_get(handle, _FOLLOW_WAIT_MS if self._follow else self._timeout_ms, functools.partial(self._inbox.add, shard))

    def _take(self, shard: int, value: Any, error: Error | None) -> None:
        handle = self._open[shard]
        if handle is None and isinstance(error, (DeadlineError, UnavailableError)):
            self._report(shard, error)
            self._open_child(shard)
        elif error:
            raise error
        elif handle is None:
            self._ask(shard, value)
        else:
            self._take_records(shard, handle, value)

    def _take_records(self, shard: int, handle: _native.Handle, fetched: _native.Fetched) -> None:
        count, next_offset, is_working, at_tip, ended, children, has_gap, obstacle = _native.unpack(fetched)
        self._chunks.extend((fetched, first) for first in range(0, count, _CHUNK))
        if has_gap:
            self.gaps += 1
            _log.warning("%s, shard %d: records have expired or were lost before they were read", self.stream, shard)
        if ended or (at_tip and not self._follow) or (count and next_offset >= self._tips.get(shard, math.inf)):
            del self._open[shard]
            _native.close(handle)
        else:
            if obstacle or not (count or is_working or self._follow):
                self._report(shard, obstacle or UnavailableError("no broker has responded in time"))
            self._ask(shard, handle)
        if ended and self._has_children:
            self._ended.add(shard)
            for child, parents in children:
                if self._ended.issuperset(parents):
                    self._open_child(child)

    def _report(self, shard: int, error: Error) -> None:
        """A reader that follows waits out any outage."""
        text = f"{self.stream}, shard {shard}: {error}"
        if not self._follow:
            raise make_error(error.code, text)
        _log.warning("%s", text)

    def __repr__(self) -> str:
        return f"<weir.Reader of {self.stream!r}>"
