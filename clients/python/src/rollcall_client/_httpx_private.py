"""All uses of the private parts of httpx and httpcore, which have no public way to copy a program's `base`."""

import copy
import inspect
from collections.abc import Callable
from typing import Any

from ._identity import CallTls


def copier(base: Any, **changes: object) -> Callable[[], Any] | None:
    """Returns None unless the transport has a known pool, all of whose options are found."""
    pool: Any = getattr(base, "_pool", None)
    if type(pool).__name__ not in ("ConnectionPool", "AsyncConnectionPool"):
        return None
    try:
        options = {name: getattr(pool, f"_{name}") for name in inspect.signature(type(pool)).parameters}
    except AttributeError:
        return None

    def create() -> Any:
        transport = copy.copy(base)
        transport._pool = type(pool)(**options | changes)
        return transport

    return create if changes.keys() <= options.keys() else None


def secure_copier(base: Any, tls: CallTls) -> Callable[[], Any] | None:
    # The program behind a relay speaks what the base speaks without TLS.
    http1 = getattr(getattr(base, "_pool", None), "_http1", True)
    context = tls.context if http1 else tls._http2_context()
    return copier(base, ssl_context=context, http1=http1, http2=not http1)
