"""The transports that send for httpx: one for each name that TLS verifies, since a pool tells only addresses apart."""

import sys
from functools import cache
from typing import Any

from . import _limits as limits
from ._errors import invalid
from ._http import Call
from ._httpx_private import copier, secure_copier
from ._httpx_secure import SecurePools
from ._identity import CallTls


@cache
def library_of(kind: type) -> Any:
    """Returns the module httpx or httpx2, whichever the class derives from, or else None."""
    packages = (each.__module__.partition(".")[0] for each in kind.__mro__)
    return next((sys.modules[name] for name in packages if name in ("httpx", "httpx2")), None)


class Pools:
    def __init__(self, base: Any, default_class: str, server_name: str) -> None:
        is_transport = hasattr(base, "handle_request") or hasattr(base, "handle_async_request")
        is_factory = isinstance(base, type) or not is_transport
        self._given = None if is_factory else base
        self._factory = base if is_factory else copier(base)
        self._default_class = default_class
        self._transports: dict[tuple[object, str], Any] = {}
        self.secure = SecurePools(self._create_secure)
        self.can_name = base is None or self._factory is not None
        if self._factory is not None and not callable(self._factory):
            raise invalid("base", "must be a transport, or a function that creates one")
        if server_name and not self.can_name:
            raise invalid("server_name", "needs connections of its own; pass a function that creates the `base`")

    def get(self, library: Any, server_name: str = "") -> Any:
        key = library, server_name
        if self._given is not None and not server_name:
            return self._given
        return self._transports.get(key) or self._transports.setdefault(key, self._create(library))

    def for_call(self, library: Any, call: Call) -> Any:
        secure = self.secure.get(library, call)
        return self.get(library, call.server_name) if secure is None else secure

    def all(self) -> list[Any]:
        return [each for each in (self._given, *self._transports.values(), *self.secure.all()) if each is not None]

    def _create(self, library: Any, **options: object) -> Any:
        if self._factory:
            return self._factory()
        # By default, httpx keeps 20 connections, and so reuses none in a round over more instances.
        size = library.Limits(max_connections=limits.POOL_SIZE, max_keepalive_connections=limits.POOL_SIZE)
        return getattr(library, self._default_class)(limits=size, **options)

    def _create_secure(self, library: Any, tls: CallTls) -> Any:
        if self._given is None and self._factory is None:
            return self._create(library, verify=tls.context)
        create = secure_copier(self.get(library), tls)
        if create is None:
            raise invalid(
                "base",
                f"cannot use mutual TLS, which {tls.identity} needs, since Rollcall cannot copy its private fields;"
                f" omit it, or pass an {self._default_class} of a tested version without a proxy,"
                " and put wrappers around Rollcall's transport",
            )
        return create()
