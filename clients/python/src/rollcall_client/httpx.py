"""Transports for httpx and httpx2. Create them with `Client.transport` and `Client.async_transport`.

The two libraries have the same interface but separate classes, so each request selects the library.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache, lru_cache
from typing import TYPE_CHECKING, Any

from ._errors import RollcallError
from ._feed import Feed
from ._http import Call, Services, redirected
from ._httpx_body import AsyncBody, SyncBody, watch_body
from ._httpx_pools import Pools, library_of

if TYPE_CHECKING:
    import httpx
    import httpx2

    class _Sync(httpx.BaseTransport, httpx2.BaseTransport): ...  # type: ignore[misc]

    class _Async(httpx.AsyncBaseTransport, httpx2.AsyncBaseTransport): ...  # type: ignore[misc]

    type Base = httpx.BaseTransport | httpx2.BaseTransport | Callable[[], Base]
    type AsyncBase = httpx.AsyncBaseTransport | httpx2.AsyncBaseTransport | Callable[[], AsyncBase]
else:
    try:
        import httpx
    except ModuleNotFoundError:
        import httpx2 as httpx
    _Sync, _Async = httpx.BaseTransport, httpx.AsyncBaseTransport

__all__ = ["AsyncTransport", "DiscoveryError", "Transport"]


class DiscoveryError(httpx.ConnectError, RollcallError):
    """No instance can be called, so nothing was sent. `reason` and `__cause__` say why."""


class Transport(_Sync):
    """Sends requests for `http://SERVICE/` to an instance, and all others to their own host."""

    def __init__(self, services: Services, base: Base | None) -> None:
        self._services = services
        self._pools = Pools(base, "HTTPTransport", services.server_name)

    def handle_request(self, request: Any) -> Any:
        services, library, url = self._services, library_of(request.__class__), request.url
        services.drop_inherited(self.close)
        if not services.matches(url.host, url.port):
            return _redirected(None, request, self._pools.get(library).handle_request(request))
        try:
            feed = services.known(url.scheme, url.host) or services.first(url.scheme, url.host, *_timeouts(request))
            call = _begin(library, services, self._pools, feed, request)
        except RollcallError as error:
            raise _discovery_error(library, error, request) from error
        while True:
            base = _base(library, self._pools, call, request)
            for unused in self._pools.secure.take_unused():
                unused.close()
            with call:
                try:
                    response = base.handle_request(_addressed(library, call, request))
                except library.TransportError as error:
                    if not _failed(library, call, error):
                        raise
                else:
                    if not call.responded(response.status_code, response.headers.get("content-type", "")):
                        watch_body(library, call, response, SyncBody)
                        return _redirected(call, request, response)
                    response.close()

    def close(self) -> None:
        for base in self._pools.all():
            base.close()


class AsyncTransport(_Async):
    """Like `Transport`, for asyncio."""

    def __init__(self, services: Services, base: AsyncBase | None) -> None:
        self._services = services
        self._pools = Pools(base, "AsyncHTTPTransport", services.server_name)

    async def handle_async_request(self, request: Any) -> Any:
        services, library, url = self._services, library_of(request.__class__), request.url
        if not services.matches(url.host, url.port):
            return _redirected(None, request, await self._pools.get(library).handle_async_request(request))
        try:
            feed = services.known(url.scheme, url.host)
            feed = feed or await services.afirst(url.scheme, url.host, *_timeouts(request))
            call = _begin(library, services, self._pools, feed, request)
        except RollcallError as error:
            raise _discovery_error(library, error, request) from error
        while True:
            base = _base(library, self._pools, call, request)
            for unused in self._pools.secure.take_unused():
                await unused.aclose()
            with call:
                try:
                    response = await base.handle_async_request(_addressed(library, call, request))
                except library.TransportError as error:
                    if not _failed(library, call, error):
                        raise
                else:
                    if not call.responded(response.status_code, response.headers.get("content-type", "")):
                        watch_body(library, call, response, AsyncBody)
                        return _redirected(call, request, response)
                    await response.aclose()

    async def aclose(self) -> None:
        for base in self._pools.all():
            await base.aclose()


def _begin(library: Any, services: Services, pools: Pools, feed: Feed, request: httpx.Request) -> Call:
    return Call(
        services,
        feed,
        request.url.scheme,
        request.method,
        request.headers,
        replayable=isinstance(request.stream, library.ByteStream),
        can_name=pools.can_name and "sni_hostname" not in request.extensions,
    )


def _base(library: Any, pools: Pools, call: Call, request: httpx.Request) -> Any:
    try:
        return pools.for_call(library, call)
    except RollcallError as error:
        raise _discovery_error(library, error, request) from error


def _failed(library: Any, call: Call, error: Exception) -> bool:
    unsent = isinstance(error, library.ConnectError | library.ConnectTimeout)
    timed_out = isinstance(error, library.ReadTimeout | library.WriteTimeout)
    broken = isinstance(error, library.NetworkError | library.RemoteProtocolError)
    # Other errors, such as a full pool or an invalid header, are not the instance's fault.
    return (unsent or timed_out or broken) and call.failed(error, sent=not unsent, timed_out=timed_out)


def _timeouts(request: httpx.Request) -> tuple[float | None, float | None]:
    timeouts = request.extensions.get("timeout", {})
    return timeouts.get("connect"), timeouts.get("read")


@lru_cache(maxsize=1024)
def _parsed(library: Any, url: str) -> Any:
    """Parsing a URL costs more than the rest of this library."""
    return library.URL(url)


def _addressed(library: Any, call: Call, request: httpx.Request) -> Any:
    """Returns a copy, so that cookies and redirects still see the name of the service."""
    timeouts = request.extensions.get("timeout", {})
    extensions = {
        **request.extensions,
        "timeout": {**timeouts, "connect": call.connect_timeout(timeouts.get("connect"))},
    }
    if call.server_name:
        extensions["sni_hostname"] = call.server_name
    url = _parsed(library, call.origin + request.url.raw_path.decode("ascii"))
    copy = library.Request(request.method, url, headers=request.headers, stream=request.stream, extensions=extensions)
    if call.host != request.url.host and copy.headers.get("host") == request.url.host:
        copy.headers["Host"] = call.host
    return copy


def _redirected(call: Call | None, request: httpx.Request, response: httpx.Response) -> httpx.Response:
    if response.has_redirect_location:
        location = redirected(str(request.url), response.headers["Location"], call)
        if location != response.headers["Location"]:
            response.headers["Location"] = location
    return response


@cache
def _error_class(library: Any) -> type[DiscoveryError]:
    return DiscoveryError if library is httpx else type("DiscoveryError", (DiscoveryError, library.ConnectError), {})


def _discovery_error(library: Any, cause: RollcallError, request: httpx.Request) -> DiscoveryError:
    error = _error_class(library)(str(cause), request=request)
    error.reason, error.field = cause.reason, cause.field
    return error
