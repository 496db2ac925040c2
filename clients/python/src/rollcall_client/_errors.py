"""The exceptions of the library, and their decoding from gRPC statuses."""

from contextlib import suppress

from google.protobuf.message import DecodeError
from grpclib.const import Status

from . import _wire as wire


class RollcallError(Exception):
    """The base class of all errors of this library.

    Attributes:
        reason: A stable name for the cause, such as `NO_LEADER`.
        field: The invalid argument or field, if any.
        retry_after: The delay in seconds that the member requested, or 0.
    """

    reason = "UNRECOGNISED"
    field: str | None = None
    retry_after = 0.0

    def __init__(self, message: str, reason: str = "") -> None:
        super().__init__(message)
        self.reason = reason or self.reason


class InvalidArgumentError(RollcallError, ValueError):
    """An argument or environment variable is invalid; see `field`."""

    reason = "INVALID_FIELD"


class AccessError(RollcallError):
    """The credentials are invalid, or lack a permission."""

    reason = "PERMISSION_DENIED"


class UnavailableError(RollcallError):
    """No member could serve the request in time. It may succeed later."""

    reason = "BROKEN"


class OutcomeUnknownError(UnavailableError):
    """A write was not confirmed, and may have been applied."""

    reason = "OUTCOME_UNKNOWN"


class UnsupportedError(RollcallError):
    """The members are too old for this library."""

    reason = "UNKNOWN_METHOD"


class NoInstanceError(RollcallError):
    """The service has no callable instance."""

    reason = "NOT_CALLABLE"


class LockedError(RollcallError):
    """Another holder still had the lock when the wait ended."""

    reason = "LOCKED"


class LostError(RollcallError):
    """A registration or lock no longer belongs to this process."""


class ClosedError(RollcallError):
    """The client is closed."""

    reason = "CLOSED"

    def __init__(self, message: str = "the client is closed; create a new one") -> None:
        super().__init__(message)


def invalid(field: str, problem: str) -> InvalidArgumentError:
    error = InvalidArgumentError(f"{field}: {problem}")
    error.field = field
    return error


def timed_out(action: str, cause: RollcallError | None, *, sent: bool = False) -> UnavailableError:
    """`sent`: a write has left this process."""
    detail = f"({cause or 'no member responded'}); check ROLLCALL_SERVER and `rollcall status`"
    if sent:
        return OutcomeUnknownError(f"the request to {action} was not confirmed, and may have been applied {detail}")
    return UnavailableError(f"could not {action} in time {detail}", cause.reason if cause else "TIMEOUT")


_CLASSES: dict[int, type[RollcallError]] = {
    Status.CANCELLED.value: UnavailableError,
    Status.DEADLINE_EXCEEDED.value: UnavailableError,
    Status.INTERNAL.value: UnavailableError,
    Status.UNAVAILABLE.value: UnavailableError,
    Status.UNKNOWN.value: UnavailableError,
    Status.INVALID_ARGUMENT.value: InvalidArgumentError,
    Status.PERMISSION_DENIED.value: AccessError,
    Status.UNAUTHENTICATED.value: AccessError,
}


def from_status(encoded: bytes, code: int = Status.UNKNOWN.value, message: str = "invalid status") -> RollcallError:
    """Decodes a google.rpc.Status. `code` and `message` apply if it is missing or corrupt."""
    info, retry, request = wire.ErrorInfo(), wire.RetryInfo(), wire.BadRequest()
    with suppress(DecodeError):
        status = wire.Status.FromString(encoded)
        code, message = status.code or code, status.message or message
        for detail in status.details:
            for known in (info, retry, request):
                if detail.type_url.endswith(f"/google.rpc.{known.DESCRIPTOR.name}"):
                    known.ParseFromString(detail.value)
    if code == Status.UNIMPLEMENTED.value:
        return UnsupportedError(f"{message}; upgrade the members to Rollcall 0.2 or later, and use their client port")
    kind = UnavailableError if retry.HasField("retry_delay") else _CLASSES.get(code, RollcallError)
    error = LockedError(message) if info.reason == "LOCKED" else kind(message, info.reason)
    error.retry_after = retry.retry_delay.seconds + retry.retry_delay.nanos / 1e9
    error.field = request.field_violations[0].field if request.field_violations else None
    return error
