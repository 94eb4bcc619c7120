"""The connection to a cluster, from which everything else is opened."""
from __future__ import annotations

import contextlib
import functools
import logging
import os
import queue
import sys
import threading
import weakref
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any, Literal, Protocol, TypeVar

from . import _native, _threads
from ._arguments import AFTER_SEQUENCE_NUMBER, MIB, Start, integer, milliseconds, starting_point
from ._consumer import Consumer
from ._errors import ClosedError, Error, ExistsError, InvalidError, NotFoundError
from ._producer import Producer
from ._reader import Reader
from ._resource import R, Resource, unclosed
from ._values import EPOCH, Shard, Stream

T = TypeVar("T")
_COMPRESSIONS = None, "zstd", "lz4"  # enum weir_compression
_RENEW_SECONDS = 10


@dataclass(frozen=True)
class Credentials:
    """An access key. botocore's frozen credentials have the same attributes, and work in its place."""
    access_key: str
    secret_key: str = field(repr=False)
    token: str | None = field(default=None, repr=False)


class AccessKey(Protocol):
    """weir.Credentials, or botocore's."""

    @property
    def access_key(self) -> str | None: ...

    @property
    def secret_key(self) -> str | None: ...

    @property
    def token(self) -> str | None: ...


def _setting(given: str | os.PathLike[str] | None, argument: str, variable: str) -> str:
    if value := os.environ.get(variable) if given is None else os.fspath(given):
        return value
    raise InvalidError(f'pass {argument} or set {variable} (for a local cluster: eval "$(weir dev env)")')


class Client(Resource):
    """A connection to a cluster. Threads may share it. In another process, after a fork or pickling, it connects again by itself.

    Arguments that are left out come from the environment, as for the command `weir`. `bootstrap` lists controllers as
    "host:port,host:port". The client authenticates with a certificate and its key, or with `credentials`. If those are a
    function, it is called every 10 seconds to renew them. `timeout` limits each call to the cluster, in seconds.

    The constructor does not wait for the cluster, so a wrong address or key shows in the first call."""

    def __init__(self, bootstrap: str | None = None, *, ca_file: str | os.PathLike[str] | None = None,
                 cert_file: str | os.PathLike[str] | None = None, key_file: str | os.PathLike[str] | None = None,
                 credentials: AccessKey | Callable[[], AccessKey] | None = None, timeout: float = 30.0) -> None:
        self._bootstrap = _setting(bootstrap, "bootstrap", "WEIR_BOOTSTRAP")
        self._ca_file = os.path.abspath(_setting(ca_file, "ca_file", "WEIR_CA"))
        self._cert_file = self._key_file = None
        if cert_file or key_file or (credentials is None and os.environ.get("WEIR_CERT")):
            self._cert_file = os.path.abspath(_setting(cert_file, "cert_file", "WEIR_CERT"))
            self._key_file = os.path.abspath(_setting(key_file, "key_file", "WEIR_KEY"))
        self._credentials = getattr(credentials, "get_frozen_credentials", credentials)  # botocore's renew themselves
        self._timeout_ms = milliseconds("timeout", timeout)
        self._pid, self._is_closed = 0, False
        self._needs_credentials = True  # until the last flush of close() is over
        self._connection()

    def create_stream(self, name: str, shards: int = 1, *, retention_hours: int = 24, allow_fewer_zones: bool = False,
                      exist_ok: bool = False) -> None:
        """Returns when the stream is active. With `exist_ok`, an existing stream is no error, and keeps its settings."""
        try:
            self._call(_native.create_stream, name, integer("shards", shards), integer("retention_hours", retention_hours), allow_fewer_zones)
        except ExistsError:
            if not exist_ok:
                raise

    def delete_stream(self, name: str, *, missing_ok: bool = False) -> None:
        """Returns when the stream is gone."""
        try:
            self._call(_native.delete_stream, name)
        except NotFoundError:
            if not missing_ok:
                raise

    def list_streams(self) -> list[str]:
        """The names of all streams, sorted."""
        return self._call(_native.list_streams)

    def describe_stream(self, name: str) -> Stream:
        return self._describe(name, False)[0]

    def _describe(self, name: str, with_tips: bool) -> tuple[Stream, dict[int, int]]:
        """Tips are the next offsets of the shards that have no children, as far as their leaders respond."""
        state, created_ms, retention_hours, rows = self._call(_native.describe_stream, name, with_tips)
        shards = tuple(Shard(number, state, parents, leader or None, range(int(first or 0), int(last or -1) + 1))
                       for number, state, parents, leader, first, last, _ in rows)
        closed = {parent for shard in shards for parent in shard.parents}
        tips = {row[0]: tip for row in rows if (tip := row[6]) is not None and row[0] not in closed}
        return Stream(name, state, EPOCH + timedelta(milliseconds=created_ms), retention_hours, shards), tips

    def producer(self, stream: str, *, delivery_timeout: float = 120.0, buffer_bytes: int = 64 * MIB, batch_bytes: int = MIB // 8,
                 linger: float = 0.0, compression: Literal["zstd", "lz4"] | None = None, aggregate: bool = False) -> Producer:
        """Opens a producer, which stays open until it is closed or dropped, or the client is closed.

        A record is retried for `delivery_timeout` seconds. A batch waits up to `linger` seconds to reach `batch_bytes`; with 0,
        only while others are in flight. `aggregate` packs records as the Kinesis Producer Library does."""
        if compression not in _COMPRESSIONS:
            raise InvalidError(f'compression must be "zstd", "lz4" or None, not {compression!r}')
        open_handle: Callable[[], Any] = functools.partial(
            self._call, _native.producer_open, stream, milliseconds("delivery_timeout", delivery_timeout),
            integer("buffer_bytes", buffer_bytes, high=2**48), integer("batch_bytes", batch_bytes, high=8 * MIB),
            milliseconds("linger", linger, 60) if linger else 0, _COMPRESSIONS.index(compression), aggregate)
        return self._adopt(Producer(open_handle, stream, self))

    def reader(self, stream: str, *, start: Start = "trim-horizon", follow: bool = True, shard: int | None = None,
               after: str | None = None, details: bool = False) -> Reader:
        """Opens a reader of the whole stream, or only of `shard`. Without `follow`, it ends once it has read what is there now.

        `start` is the oldest record, what is put from now on, or a time. Instead, `after` may give a sequence number: then it
        reads the rest of that record's shard. With `details`, each record has Record.details."""
        kind, timestamp_ms = starting_point(start)
        if after is not None:
            own = _native.shard_of(after)
            if own is None or shard not in (None, own) or start != "trim-horizon":
                raise InvalidError(f"{after!r} is not a sequence number" if own is None else "after cannot be combined with start, or another shard")
            kind, shard = AFTER_SEQUENCE_NUMBER, own
        described, tips = self._describe(stream, not follow)
        shards: tuple[Shard, ...] | int = described.shards if shard is None else integer("shard", shard, low=0)
        return self._adopt(Reader(self._connection, self._timeout_ms, stream, shards, (kind, timestamp_ms, after), follow, tips, details))

    def consumer(self, streams: str | Iterable[str], *, application: str, start: Start = "trim-horizon", worker: str | None = None,
                 auto_checkpoint: bool = True, checkpoint_interval: float = 1.0, max_records: int | None = None,
                 prefetch_bytes: int = 64 * MIB, linger: float = 0.0, follow: bool = True,
                 dead_letter_queue: str | None = None, dead_letter_stream: str | None = None, attempts: int | None = None,
                 details: bool = False) -> Consumer:
        """Joins `application` as a worker, and creates the application if it is new. Call run() next.

        `start` applies only to streams that the application has never read. With `auto_checkpoint`, processed batches are
        checkpointed every `checkpoint_interval` seconds and at a hand-over. `max_records` limits a batch; by default it is what
        the handler processes in about 5 seconds. A smaller batch waits up to `linger` seconds for more records of its shard.

        Without `follow`, run() returns once this worker's shards are processed up to where they ended when it got them, and no
        other shard is left without a worker.

        A record that has failed alone `attempts` times (3), by Redeliver or an exception of run()'s `retry_on`, is sent to
        `dead_letter_queue` or `dead_letter_stream`, and its shard goes on. Without either, the record is retried for ever.

        With `details`, each record has Record.details."""
        handle = self._call(_native.consumer_open, application, (streams,) if isinstance(streams, str) else tuple(streams), worker,
                            starting_point(start), integer("prefetch_bytes", prefetch_bytes, high=2**48),
                            0 if max_records is None else integer("max_records", max_records), auto_checkpoint,
                            milliseconds("checkpoint_interval", checkpoint_interval), milliseconds("linger", linger) if linger else 0, details)
        if not follow:
            _native.consumer_stop_at_tip(handle)
        consumer = self._adopt(Consumer(handle, application, auto_checkpoint, self))
        if (dead_letter_queue, dead_letter_stream, attempts) != (None, None, None):
            try:
                consumer._set_dead_letters(dead_letter_queue, dead_letter_stream, 3 if attempts is None else attempts)
            except BaseException:
                consumer.close()
                raise
        return consumer

    def close(self) -> None:
        """Also closes its consumers, readers and producers, and raises what Producer.close() raises."""
        self._close(None)

    def _close(self, timeout: float | None) -> None:
        def close_child(child: Resource, kind: object, error: BaseException | None, traceback: object) -> None:
            if error is None or (timeout is not None and isinstance(error, Error)):
                child._close(timeout)
            else:
                child._close_and_log(error)

        def raise_failure_of_dropped(kind: object, error: BaseException | None, traceback: object) -> None:
            failure, self._failure_of_dropped = self._failure_of_dropped, None
            if failure and error is None and self._pid == os.getpid():
                raise failure

        with contextlib.ExitStack() as stack:
            stack.push(raise_failure_of_dropped)
            stack.callback(_native.close, self._handle)
            stack.callback(setattr, self, "_needs_credentials", False)
            with _threads.lock:
                self._is_closed = True
                children = {*self._children, *(child for child in unclosed() if child._client is self)}  # the dropped ones too
                for child in sorted(children, key=lambda child: -child._closing_order):
                    stack.push(functools.partial(close_child, child))

    def _adopt(self, child: R) -> R:
        with _threads.lock:
            if not self._is_closed:
                self._children.add(child)
                return child
        child._close(None)
        raise ClosedError("the client is closed")

    def _call(self, function: Callable[..., T], *args: Any) -> T:
        return _threads.in_thread(function, self._connection(), self._timeout_ms, *args).result()

    def _connection(self) -> _native.Handle:
        if self._pid != os.getpid() and not self._is_closed:
            self._connect(self._access_key())
        return self._handle

    def _connect(self, key: tuple[str | None, str | None, str | None]) -> None:
        _threads.start()
        with _threads.lock:
            if self._pid != os.getpid():
                self._handle: _native.Handle = _native.client_open(self._bootstrap, self._ca_file, self._cert_file, self._key_file,
                                                                   os.environ.get("WEIR_BROKERS"), key)
                self._children: weakref.WeakSet[Resource] = weakref.WeakSet()
                self._pid = os.getpid()
                if getattr(sys.modules.get("uwsgi"), "worker_id", lambda: None)() == 0:  # it will fork the workers
                    _native.yield_before_forks()
                if callable(self._credentials):
                    dropped: queue.SimpleQueue[object] = queue.SimpleQueue()
                    threading.Thread(target=_renew, args=(weakref.ref(self, dropped.put), dropped), name="weir-credentials", daemon=True).start()

    def _access_key(self) -> tuple[str | None, str | None, str | None]:
        if self._credentials is None:
            return None, None, None
        key = self._credentials() if callable(self._credentials) else self._credentials
        if not key.access_key:  # libweir would fall back to the environment
            raise InvalidError("the credentials have no access key")
        return key.access_key, key.secret_key, key.token

    def __reduce__(self) -> tuple[Any, ...]:
        return functools.partial(Client, ca_file=self._ca_file, cert_file=self._cert_file, key_file=self._key_file, credentials=self._credentials,
                                 timeout=self._timeout_ms / 1000), (self._bootstrap,)

    def __repr__(self) -> str:
        return f"<weir.Client of {self._bootstrap}>"


def _renew(reference: weakref.ref[Client], dropped: queue.SimpleQueue[object]) -> None:
    while True:
        with contextlib.suppress(queue.Empty):
            dropped.get(timeout=_RENEW_SECONDS)
        client = reference()
        if client is None or not client._needs_credentials:
            return
        try:
            _native.set_credentials(client._handle, client._access_key())
        except ClosedError:
            pass
        except Exception:
            logging.getLogger("weir").exception("the credentials could not be renewed")
        del client
