"""Converts arguments for libweir, whose integers have a fixed size, and where 0 selects a default."""
from __future__ import annotations

import math
import operator
from datetime import datetime, timedelta
from typing import Literal, Union

from ._errors import InvalidError
from ._values import EPOCH

Start = Union[Literal["trim-horizon", "latest"], datetime]
TRIM_HORIZON, LATEST, AFTER_SEQUENCE_NUMBER, AT_TIMESTAMP = 0, 1, 3, 4  # enum weir_from
MIB = 1 << 20
_SECONDS_MAX = 24 * 86400


def integer(name: str, value: int, low: int = 1, high: int = 2**31 - 1) -> int:
    if not low <= operator.index(value) <= high:
        raise InvalidError(f"{name} must be from {low} to {high}, not {value}")
    return value


def milliseconds(name: str, seconds: float, most: float = _SECONDS_MAX) -> int:
    """Never 0."""
    if not 0 <= seconds <= most:
        raise InvalidError(f"{name} must be from 0 to {most} seconds, not {seconds}")
    return max(1, math.ceil(seconds * 1000))


def starting_point(start: Start) -> tuple[int, int]:
    """The kind, and the time in Unix milliseconds. A naive datetime is local time."""
    if isinstance(start, datetime):
        return AT_TIMESTAMP, max(1, (start.astimezone() - EPOCH) // timedelta(milliseconds=1))
    if start not in ("trim-horizon", "latest"):
        raise InvalidError(f'start must be "trim-horizon", "latest" or a datetime, not {start!r}')
    return LATEST if start == "latest" else TRIM_HORIZON, 0
