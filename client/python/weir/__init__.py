"""Weir's client for Python (docs/using/python.md).

    with weir.Client() as client, client.producer("orders") as producer:
        producer.put(b"hello", key="customer-7")

weir.aio has the same for asyncio. `with weir.dev():` runs a temporary cluster, and weir.fixtures does so for pytest."""
import importlib
import sys
from typing import TYPE_CHECKING

from ._programs import BIN, Cluster, dev, run_weir, run_weirctl

__all__ = [
    "Client", "Credentials", "Stream", "Shard", "Producer", "ProducerStats", "PutFuture", "Position", "Record", "Details", "Reader",
    "Consumer", "ConsumerStats", "Batch", "Lease", "LeaseState", "Redeliver",
    "Error", "BufferFullError", "ClosedError", "DeadlineError", "DeliveryError", "DeniedError", "ExistsError", "FencedError", "InvalidError",
    "NotFoundError", "UnavailableError", "UncertainError",
    "BIN", "Cluster", "dev", "run_weir", "run_weirctl",
]

if TYPE_CHECKING:
    from ._client import Client, Credentials
    from ._consumer import Consumer, ConsumerStats
    from ._errors import (BufferFullError, ClosedError, DeadlineError, DeliveryError, DeniedError, Error, ExistsError, FencedError,
                          InvalidError, NotFoundError, Redeliver, UnavailableError, UncertainError)
    from ._lease import Batch, Lease, LeaseState
    from ._native import __version__ as __version__
    from ._producer import Producer, ProducerStats, PutFuture
    from ._reader import Reader
    from ._values import Details, Position, Record, Shard, Stream
else:
    def __getattr__(name: str) -> object:
        """Loads the client on first use. The commands and every run of pytest import this module, and do not need it."""
        if name == "_native" and (sys.implementation.name != "cpython" or "t" in sys.abiflags):
            raise ImportError("Weir's client needs a build of CPython that has the GIL")
        if name in __all__ or name == "__version__":
            for module in "_client", "_consumer", "_errors", "_lease", "_native", "_producer", "_reader", "_values":
                members = vars(importlib.import_module(f".{module}", __name__))
                globals().update({public: members[public] for public in members.keys() & {*__all__, "__version__"}})
            return globals()[name]
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

    def __dir__() -> list[str]:
        return list({*globals(), *__all__})
