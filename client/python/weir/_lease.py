"""What a consumer's handler gets: batches of records, and the leases of their shards."""
from __future__ import annotations

import contextlib
import enum
import threading
import traceback
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, overload

from . import _native
from ._errors import ClosedError, Error, FencedError, InvalidError
from ._producer import Work
from ._threads import Call
from ._values import Record


class LeaseState(enum.Enum):
    HELD = 0
    LEAVING = 1  # a hand-over or a stop has begun; checkpoints still succeed
    UNCONFIRMED = 2  # it was not renewed in time, so another worker may have the shard
    GONE = 3


class Lease:
    """This worker's right to process a shard, from on_assign until on_release or on_lost. Any thread may use it.

    `context` is the program's, for whatever belongs to the shard. It is None at first. `start_offset` is where the
    application's checkpoint was at the assignment, or None if it had none.

    For unit tests, `Lease(stream=..., shard=...)` needs no cluster. Look at `checkpointed` and `sought` afterwards."""

    def __init__(self, handle: _native.Handle | None = None, stream: str = "stream", shard: int = 0, start_offset: int | None = None) -> None:
        self.stream, self.shard, self.start_offset = stream, shard, start_offset
        self.sought: str | None = None  # the argument of seek()
        self.context: Any = None
        self._handle = handle
        self._lock = threading.RLock()  # keeps checkpoints in order
        self._handled: Record | None = None  # the last record of the last batch whose handler returned
        self._requested: Record | None = None  # the furthest checkpoint
        self._work = Work()
        self._is_gone = self._is_released = self._has_ended = False

    @property
    def state(self) -> LeaseState:
        """Cheap enough to ask before each record."""
        if self._handle is None:
            return LeaseState.HELD
        try:
            return LeaseState.GONE if self._is_gone else LeaseState(_native.lease_state(self._handle))
        except ClosedError:
            return LeaseState.GONE

    @property
    def checkpointed(self) -> Record | None:
        """The furthest record for which the program has called checkpoint() during this lease."""
        return self._requested

    def seek(self, after: str) -> None:
        """Only in on_assign: the shard begins after the record with this extended_sequence_number, wherever its checkpoint is."""
        if self._is_gone:
            raise FencedError(f"the lease of {self.stream}, shard {self.shard}, has ended")
        if self._handle is not None:
            _native.lease_seek(self._handle, after)
        self.sought = after

    def checkpoint(self, record: Record | None = None) -> None:
        """Stores that the shard is processed up to and including `record`. The default is all batches whose handler has returned.

        Raises FencedError if the lease has ended."""
        self._start_checkpoint(record).result()

    async def checkpoint_async(self, record: Record | None = None) -> None:
        """checkpoint() for asyncio."""
        import asyncio
        await asyncio.wrap_future(self._start_checkpoint(record))

    def pause(self) -> None:
        """No further batch of this shard begins until resume(). The pause ends with the lease."""
        self._set_paused(True)

    def resume(self) -> None:
        self._set_paused(False)

    def _set_paused(self, pauses: bool) -> None:
        with self._lock, contextlib.suppress(ClosedError):
            if self._handle is not None and not self._is_gone:
                _native.lease_pause(self._handle, pauses)

    def _note_error(self, error: BaseException) -> None:
        """For weirctl health. Ctrl-C and a cancelled task say nothing about the records."""
        if self._handle is not None and isinstance(error, Exception):
            text = "".join(traceback.format_exception_only(type(error), error)).strip()
            with contextlib.suppress(ClosedError):
                _native.lease_set_error(self._handle, text.replace("\0", " ").encode(errors="replace"))

    def _end(self) -> None:
        with self._lock:
            self.resume()
            self._is_gone = True

    def _has(self, record: Record) -> bool:
        """In a unit test, a record that names no stream fits any lease."""
        return (record.stream, record.shard) == (self.stream, self.shard) or (self._handle is None and record.stream == "stream")

    def _start_checkpoint(self, record: Record | None) -> Call[None]:
        if record is not None and not self._has(record):
            raise InvalidError(f"the record is of {record.stream}, shard {record.shard}, and not of this lease")
        call: Call[None] = Call()

        def finish(_: None, error: Error | None) -> None:
            if isinstance(error, InvalidError):
                self._requested = before
            call.finish(None, FencedError(f"the lease of {self.stream}, shard {self.shard}, has ended") if isinstance(error, ClosedError) else error)

        with self._lock:
            before, record = self._requested, record or self._handled
            if record is None or (before is not None and before._order() > record._order()):
                record = before
            self._requested = record
            try:
                if self._is_gone:
                    raise ClosedError
                if self._handle is None:
                    finish(None, None)
                elif self._has_ended and self._is_complete():
                    _native.lease_checkpoint(self._handle, None, finish)  # the shard's end, after which its children begin
                elif record is not None:
                    _native.lease_checkpoint(self._handle, record._place, finish)
                else:
                    finish(None, None)
            except ClosedError as error:
                finish(None, error)
        return call

    def _is_complete(self) -> bool:
        return self._handled is None or (self._requested is not None and self._requested._order() == self._handled._order())

    def __repr__(self) -> str:
        return f"<weir.Lease of {self.stream!r}, shard {self.shard}>"


class Batch(Sequence[Record]):
    """One or more records of one shard, in order.

    `records_behind` and `seconds_behind` tell how far its end is behind the shard's newest record. `skipped` means that records
    before it have expired unread, and `lost` that a forced recovery or a restore has lost some.
    `behind_is_upper_bound` means that `records_behind` may be too high, because some of them are only in the archive.

    A unit test builds one as `Batch([Record(...), ...])`. It gets a lease of its own, unless one is given."""

    @overload
    def __init__(self, records: Iterable[Record], *, lease: Lease | None = None, records_behind: int = 0, seconds_behind: float = 0.0,
                 skipped: bool = False, lost: bool = False, behind_is_upper_bound: bool = False) -> None: ...

    @overload
    def __init__(self, lease: Lease, records: list[Record], records_behind: int, seconds_behind: float, skipped: int, lost: int,
                 behind_is_upper_bound: int = 0) -> None: ...

    def __init__(self, *args: Any, **options: Any) -> None:
        if len(args) == 1 and "records" not in options:
            options["records"], args = args[0], ()
        self._fill(*args, **options)

    def _fill(self, lease: Lease | None = None, records: Iterable[Record] = (), records_behind: int = 0, seconds_behind: float = 0.0,
              skipped: int = 0, lost: int = 0, behind_is_upper_bound: int = 0) -> None:
        self._records = list(records)
        if lease is None:
            if len({(record.stream, record.shard) for record in self._records}) != 1:
                raise InvalidError("a batch has one or more records, all of one shard")
            lease = Lease(None, self._records[0].stream, self._records[0].shard)
        self.lease, self.stream, self.shard = lease, lease.stream, lease.shard
        self.records_behind, self.seconds_behind = records_behind, seconds_behind
        self.behind_is_upper_bound = bool(behind_is_upper_bound)
        self.skipped, self.lost = bool(skipped), bool(lost)

    def checkpoint(self) -> None:
        """Stores that this batch and all before it are processed."""
        self.lease.checkpoint(self[-1])

    async def checkpoint_async(self) -> None:
        """checkpoint() for asyncio."""
        await self.lease.checkpoint_async(self[-1])

    def __len__(self) -> int:
        return len(self._records)

    def __iter__(self) -> Iterator[Record]:
        return iter(self._records)

    @overload
    def __getitem__(self, index: int) -> Record: ...

    @overload
    def __getitem__(self, index: slice) -> list[Record]: ...

    def __getitem__(self, index: int | slice) -> Record | list[Record]:
        return self._records[index]

    def __repr__(self) -> str:
        return f"<weir.Batch of {len(self)} from {self.stream!r}, shard {self.shard}>"
