"""The package's threads. Callers wait in Python for them, never in libweir, so that Ctrl-C and cancellation work.

One thread dispatches libweir's events. It runs none of the program's code, which might wait for another event: done
callbacks have a second thread, and log handlers a third. They start with the first client of a process."""
from __future__ import annotations

import logging
import os
import queue
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any, TypeVar

from . import _native
from ._errors import Error, make_error
from ._values import Record

T = TypeVar("T")
_LEVELS = logging.ERROR, logging.WARNING, logging.INFO, logging.DEBUG  # enum weir_log_level


def _repeat(name: str, step: Callable[[], object]) -> threading.Thread:
    def run() -> None:
        while True:
            try:
                step()
            except BaseException:
                logging.getLogger("weir").exception("a callback has failed")

    thread = threading.Thread(target=run, name=name, daemon=True)
    thread.start()
    return thread


class Worker:
    """A thread that calls functions in order."""

    def start(self, name: str) -> None:
        self._jobs: queue.SimpleQueue[tuple[Callable[[Any], object], object]] = queue.SimpleQueue()
        self._thread = _repeat(name, self._run_one)

    def submit(self, function: Callable[[T], object], argument: T) -> None:
        self._jobs.put((function, argument))

    def _run_one(self) -> None:
        function, argument = self._jobs.get()
        function(argument)

    def is_current(self) -> bool:
        return threading.current_thread() is self._thread


callbacks, _logs = Worker(), Worker()
lock = threading.RLock()  # for brief initialisations. A fork replaces it
_started_in = 0  # a process. uWSGI forks without calling Python's hooks


def start() -> None:
    global _started_in
    with lock:
        if _started_in != os.getpid():
            if in_thread(threading.get_native_id).result() == threading.get_native_id():  # dispatch() would block the whole program
                raise RuntimeError("weir needs real threads, and cannot start one. With gevent or eventlet, use boto3 instead")
            _started_in = os.getpid()
            callbacks.start("weir-callbacks")
            _logs.start("weir-logs")
            _repeat("weir-events", _native.dispatch)


def _after_fork() -> None:
    global lock
    lock = threading.RLock()


def _log(message: tuple[int, str]) -> None:
    level, line = message
    part, _, text = line.partition(" ")
    logging.getLogger(f"weir.{part}").log(_LEVELS[level], "%s", text)


class Call(Future[T]):
    """An operation that is under way, and so cannot be cancelled."""

    def __init__(self) -> None:
        super().__init__()
        self.set_running_or_notify_cancel()

    def finish(self, value: T, error: Error | None) -> None:
        if error is None:
            self.set_result(value)
        else:
            self.set_exception(error)


def in_thread(function: Callable[..., T], *args: Any) -> Call[T]:
    """Unlike an executor's threads, this one does not delay the exit, and never waits behind other calls."""
    def run(call: Call[T]) -> None:
        try:
            call.set_result(function(*args))
        except BaseException as error:
            call.set_exception(error)

    call: Call[T] = Call()
    try:
        threading.Thread(target=run, args=(call,), name="weir-call", daemon=True).start()
    except RuntimeError:
        if threading.main_thread().is_alive():
            raise
        run(call)  # Python 3.12 starts no threads while it exits
    return call


os.register_at_fork(after_in_child=_after_fork)
_native.setup(make_error, Record, lambda message, _: _logs.submit(_log, message))
