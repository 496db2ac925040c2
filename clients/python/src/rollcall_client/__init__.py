"""Client library for the Rollcall service registry. Start with `Client`."""

from ._balancer import Target
from ._client import Client
from ._config import HttpOptions, InstanceOptions, QueryOptions
from ._errors import (
    AccessError,
    ClosedError,
    InvalidArgumentError,
    LockedError,
    LostError,
    NoInstanceError,
    OutcomeUnknownError,
    RollcallError,
    UnavailableError,
    UnsupportedError,
)
from ._feed import Pick
from ._lifespan import Lifespan
from ._lock import Lock
from ._registration import Registration
from ._settings import Settings

__all__ = [
    "AccessError",
    "Client",
    "ClosedError",
    "HttpOptions",
    "InstanceOptions",
    "InvalidArgumentError",
    "Lifespan",
    "Lock",
    "LockedError",
    "LostError",
    "NoInstanceError",
    "OutcomeUnknownError",
    "Pick",
    "QueryOptions",
    "Registration",
    "RollcallError",
    "Settings",
    "Target",
    "UnavailableError",
    "UnsupportedError",
]
