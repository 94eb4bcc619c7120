"""Records, and descriptions of streams. All of them can be pickled."""
from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta, timezone

from . import _native
from ._errors import InvalidError

EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)


class Position:
    """Where a record is stored."""
    __slots__ = ("_place",)

    def __init__(self, place: bytes) -> None:
        self._place = place

    @property
    def shard(self) -> int:
        """The number of the shard: 7 for shardId-000000000007."""
        return _native.place_numbers(self._place)[0]

    @property
    def sequence_number(self) -> str:
        """In decimal, as the Kinesis API has it."""
        return _native.sequence_number(self._place)

    @property
    def subsequence_number(self) -> int:
        """Tells apart aggregated records, which share a sequence number. It is 0 for all others."""
        return _native.place_numbers(self._place)[2]

    @property
    def extended_sequence_number(self) -> str:
        """The sequence number, and for an aggregated record also ":" and its subsequence number. Lease.seek() takes it."""
        return _native.extended_sequence_number(self._place)

    @property
    def offset(self) -> int:
        """The place in the shard, as `weirctl app describe` counts. It rises, with gaps."""
        return _native.place_numbers(self._place)[1]

    @property
    def timestamp(self) -> datetime:
        """When the shard's leader received the record, in UTC."""
        return EPOCH + timedelta(milliseconds=_native.place_numbers(self._place)[3])

    def _order(self) -> tuple[int, int]:
        return _native.place_numbers(self._place)[1:3]

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Position) or isinstance(other, Record):
            return NotImplemented
        return self._place == other._place

    def __hash__(self) -> int:
        return hash(self._place)

    def __repr__(self) -> str:
        return f"<weir.Position shard={self.shard} sequence_number={self.sequence_number}>"


@dataclass(frozen=True)
class Details:
    """A record as Kafka's consumers see it. If no Kafka producer wrote it, it has its partition key, its arrival time and no headers.

    Outside a Kafka topic, `partition` and `offset` are the record's shard and offset. They are None for a record from before its stream
    became a topic. `created_ms` is in Unix milliseconds. A tombstone is a record whose value was null, and not only empty."""
    key: bytes | None = None
    headers: tuple[tuple[str, bytes | None], ...] = ()
    created_ms: int | None = None
    partition: int | None = None
    offset: int | None = None
    is_tombstone: bool = False

    def header(self, name: str) -> bytes | None:
        """The value of the last header with this name. None if there is no such header, or its value is null."""
        return dict(self.headers).get(name)


class Record(Position):
    """A record that was read. Bytes of a key that are not UTF-8 are kept, as with errors="surrogateescape".

    The constructor is for unit tests. Text is encoded as UTF-8, and the default timestamp is now."""
    __slots__ = ("_details", "data", "key", "stream")
    data: bytes
    key: str
    stream: str
    _details: Details | tuple[bytes | None, list[tuple[str, bytes | None]], int, int, int, bool] | None

    def __init__(self, data: bytes | str = b"", key: str = "key", *, stream: str = "stream", shard: int = 0, offset: int = 0,
                 subsequence_number: int = 0, timestamp: datetime | None = None, details: Details | None = None) -> None:
        arrival_ms = ((timestamp or datetime.now(timezone.utc)).astimezone() - EPOCH) // timedelta(milliseconds=1)
        if not (0 <= shard < 2**31 and 0 <= offset < 2**63 and 0 <= subsequence_number < 2**31 and arrival_ms >= 0):
            raise InvalidError("shard, offset, subsequence_number or timestamp is out of range")
        super().__init__(_native.make_place(shard, offset, subsequence_number, arrival_ms))
        self.data = data.encode(errors="surrogateescape") if isinstance(data, str) else bytes(memoryview(data))
        self.key, self.stream, self._details = key, stream, details

    @property
    def details(self) -> Details | None:
        """None unless the reader or consumer was opened with details=True."""
        details = getattr(self, "_details", None)
        if isinstance(details, tuple):
            key, headers, *numbers, is_tombstone = details
            created_ms, partition, offset = (number if number >= 0 else None for number in numbers)
            details = self._details = Details(key, tuple(headers), created_ms, partition, offset, is_tombstone)
        return details

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Record):
            return NotImplemented
        return (self._place, self.key, self.data) == (other._place, other.key, other.data)

    __hash__ = Position.__hash__

    def __repr__(self) -> str:
        return f"<weir.Record shard={self.shard} key={self.key!r} data={self.data[:60]!r}{'...' * (len(self.data) > 60)}>"


@dataclass(frozen=True)
class Shard:
    """`state` is as in `weirctl shard list`: "SEALED" after a split or merge, and "DELETED" once its records have expired."""
    number: int
    state: str
    parents: tuple[int, ...]
    leader: str | None
    hash_keys: range


@dataclass(frozen=True)
class Stream:
    """`shards` is indexed by number, and includes closed shards."""
    name: str
    state: str
    created: datetime
    retention_hours: int
    shards: tuple[Shard, ...]
