"""libweir's statuses as exceptions."""


class Error(Exception):
    """The base of Weir's errors. `code` is the name of libweir's status, such as "DISK_FULL"."""
    code = "INTERNAL"


class InvalidError(Error, ValueError):
    """An argument breaks a rule or exceeds a limit."""
    code = "INVALID"


class NotFoundError(Error, LookupError):
    """There is no such stream or shard."""
    code = "NOT_FOUND"


class ExistsError(Error):
    """There is a stream of this name already."""
    code = "EXISTS"


class DeniedError(Error, PermissionError):
    """The credentials are wrong, or lack a permission."""
    code = "DENIED"


class UnavailableError(Error, ConnectionError):
    """The servers that are needed cannot be reached."""
    code = "UNAVAILABLE"


class DeadlineError(Error, TimeoutError):
    """A timeout has passed. A record that fails with this error is not stored."""
    code = "TIMEOUT"


class UncertainError(Error):
    """A request was sent, and it is unknown whether it took effect."""
    code = "UNCERTAIN"


class FencedError(Error):
    """The lease has ended, or another process has taken the worker's name."""
    code = "FENCED"


class ClosedError(Error):
    """The object is closed, or was inherited through a fork."""
    code = "CLOSING"


class BufferFullError(Error):
    """The producer had no room for a record in time, and has not taken it."""
    code = "BUSY"


class DeliveryError(Error):
    """`failed` records were not acknowledged. `code` is the status of the first."""
    failed = 0


class Redeliver(Exception):
    """Raised by a consumer's handler to leave its batch. The shard starts again at its checkpoint, and the worker continues."""


_CLASSES: dict[str, type[Error]] = {
    **{kind.code: kind for kind in (InvalidError, NotFoundError, ExistsError, DeniedError, UnavailableError, DeadlineError, UncertainError,
                                    FencedError, ClosedError)},
    "TOO_LARGE": InvalidError, "VALIDATION": InvalidError, "NO_QUORUM": UnavailableError, "CANCELLED": ClosedError,
}


def make_error(code: str, text: str) -> Error:
    error = _CLASSES.get(code, Error)(text)
    error.code = code
    return error
