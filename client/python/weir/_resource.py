"""How clients, producers, readers and consumers end: by `with`, with their client, or when the process exits."""
from __future__ import annotations

import abc
import atexit
import functools
import logging
import os
import sys
from typing import TypeVar

from ._errors import Error

R = TypeVar("R", bound="Resource")
INTERRUPTED_SECONDS = 2.0  # how long an interrupted program waits for the cluster
_unclosed: set[Resource] = set()


class Resource(abc.ABC):
    _closing_order = 0  # producers come last, because handlers may still put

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

    def _keep_until_closed(self) -> None:
        _register_exit(os.getpid())
        _unclosed.add(self)

    def _forget(self) -> None:
        _unclosed.discard(self)


def is_interruption(error: BaseException | None) -> bool:
    """Ctrl-C, or the cancellation of a task."""
    return error is not None and not isinstance(error, (Exception, SystemExit, GeneratorExit))


def _close_all() -> None:
    for resource in sorted(_unclosed, key=lambda resource: resource._closing_order):
        resource._close_and_log(getattr(sys, "last_value", None))


@functools.cache
def _register_exit(pid: int) -> None:
    if "multiprocessing.util" in sys.modules and sys.modules["multiprocessing"].parent_process():
        sys.modules["multiprocessing.util"].Finalize(None, _close_all, exitpriority=0)  # its forked children skip atexit


atexit.register(_close_all)
os.register_at_fork(after_in_child=_unclosed.clear)
