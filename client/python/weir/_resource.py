"""How clients, producers, readers and consumers end: by `with`, with their client, when they are dropped, or when the process exits."""
from __future__ import annotations

import abc
import atexit
import functools
import logging
import os
import signal
import sys
import weakref
from collections.abc import Callable
from typing import NoReturn, TypeVar

from . import _native, _threads
from ._errors import Error

R = TypeVar("R", bound="Resource")
INTERRUPTED_SECONDS = 2.0  # how long an interrupted program waits for the cluster
_unclosed: dict[int, weakref.ref[Child]] = {}  # by id()
_dropped: set[Child] = set()  # which a thread is closing


class Resource(abc.ABC):
    _closing_order = 0  # producers come last, because handlers may still put
    _failure_of_dropped: Error | None = None  # for a client's close()

    @abc.abstractmethod
    def _close(self, timeout: float | None) -> None:
        """Harmless twice, and in a forked child."""

    def __enter__(self: R) -> R:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if error is None:
            self._close(None)
        else:
            self._close_and_log(error)

    def _close_and_log(self, cause: BaseException | None) -> None:
        """An error in closing must not hide `cause`. A program that merely calls sys.exit() is told of it."""
        try:
            self._close(INTERRUPTED_SECONDS if is_interruption(cause) else None)
        except Error as error:
            if isinstance(cause, SystemExit) and not cause.code:
                raise
            logging.getLogger("weir").error("closing %r: %s", self, error)


class Child(Resource):
    """A producer or a consumer. One that the program drops is closed in the background, and that frees its client."""
    _is_open = False

    def __init__(self, client: Resource) -> None:
        self._client, self._pid = client, os.getpid()  # the client renews the credentials
        _register_exit(self._pid)
        _unclosed[id(self)], self._is_open = weakref.ref(self), True

    def _forget(self) -> None:
        self._is_open = False
        _unclosed.pop(id(self), None)

    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        """This may interrupt any code, so it takes no lock. At the very end, the module's names may be gone."""
        if self._is_open and not is_finalizing() and self._pid == os.getpid():
            _dropped.add(self)
            _threads.callbacks.submit(functools.partial(_threads.in_thread, Child._close_dropped), self)

    def _close_dropped(self) -> None:
        try:
            self._close(None)
        except Error as error:
            logging.getLogger("weir").error("closing %r, which was dropped: %s", self, error)
            self._client._failure_of_dropped = error.with_traceback(None)
        finally:
            _dropped.discard(self)


def unclosed() -> set[Child]:
    """Of this process."""
    children = {*filter(None, (reference() for reference in _unclosed.copy().values())), *_dropped.copy()}
    return {child for child in children if child._pid == os.getpid()}


def is_interruption(error: BaseException | None) -> bool:
    """Ctrl-C, or the cancellation of a task."""
    return error is not None and not isinstance(error, (Exception, SystemExit, GeneratorExit))


def _close_all(**_: object) -> None:
    for child in sorted(unclosed(), key=lambda child: child._closing_order):
        child._close_and_log(getattr(sys, "last_value", None))


@functools.cache
def _register_exit(pid: int) -> None:
    """Forked workers end with os._exit(), which skips atexit. Those of multiprocessing and Celery have a hook before that."""
    if "multiprocessing.util" in sys.modules and sys.modules["multiprocessing"].parent_process():
        sys.modules["multiprocessing.util"].Finalize(None, _close_all, exitpriority=0)
    if "celery.signals" in sys.modules:
        sys.modules["celery.signals"].worker_process_shutdown.connect(_close_all)
    if _native.hooks_exits():
        _wrap_exits()


@functools.cache
def _wrap_exits() -> None:
    exit_now, raise_now = os._exit, signal.raise_signal

    def _exit(status: int) -> NoReturn:
        """os._exit(), after up to two seconds for the pending records of weir's producers."""
        try:
            _native.before_exit()
        finally:
            exit_now(status)

    def raise_signal(signalnum: int, /) -> None:
        """signal.raise_signal(). uvicorn ends so after SIGTERM, once it has removed every handler, including weir's."""
        if signalnum == signal.SIGTERM and signal.getsignal(signalnum) == signal.SIG_DFL:
            _native.before_exit()
        raise_now(signalnum)

    _exit.__module__, _exit.__qualname__ = "os", "_exit"  # for pickle
    raise_signal.__module__, raise_signal.__qualname__ = "signal", "raise_signal"
    os._exit, signal.raise_signal = _exit, raise_signal


atexit.register(_close_all)
