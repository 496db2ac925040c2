"""Transports for httpx. Create them with `Client.transport` and `Client.async_transport`."""

import asyncio
from functools import lru_cache

import httpx

from ._errors import RollcallError
from ._feed import Feed
from ._http import Call, Services

__all__ = ["AsyncTransport", "DiscoveryError", "Transport"]

_UNSENT = (httpx.ConnectError, httpx.ConnectTimeout)
_TIMEOUTS = (httpx.ReadTimeout, httpx.WriteTimeout)
# Other errors, such as a full pool or an invalid header, are not the instance's fault.
_FAILURES = (*_UNSENT, *_TIMEOUTS, httpx.NetworkError, httpx.RemoteProtocolError)
_parsed_origin = lru_cache(maxsize=1024)(httpx.URL)


class DiscoveryError(httpx.ConnectError, RollcallError):
    """No instance was found, so nothing was sent. `reason` and `__cause__` say why."""


class Transport(httpx.BaseTransport):
    """Sends requests for `http://SERVICE/` to an instance, and all others to their own host."""

    def __init__(self, services: Services, base: httpx.BaseTransport | None) -> None:
        self._services = services
        self._base = base or httpx.HTTPTransport()
        self._is_default_base = base is None

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        self._services.drop_inherited(self._base.close)
        service = request.url.host
        if not self._services.matches(service, request.url.port):
            return self._base.handle_request(request)
        try:
            call = _begin(self._services.known(service) or self._services.first(service, *_timeouts(request)), request)
        except RollcallError as error:
            raise _discovery_error(error, request) from error
        while True:
            try:
                response = self._base.handle_request(_addressed(call, request, self._is_default_base))
            except _FAILURES as error:
                if not _failed(call, error):
                    raise
            else:
                if not call.responded(response.status_code):
                    return response
                response.close()

    def close(self) -> None:
        self._base.close()


class AsyncTransport(httpx.AsyncBaseTransport):
    """Like `Transport`, for asyncio."""

    def __init__(self, services: Services, base: httpx.AsyncBaseTransport | None) -> None:
        self._services = services
        self._base = base or httpx.AsyncHTTPTransport()
        self._is_default_base = base is None

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        service = request.url.host
        if not self._services.matches(service, request.url.port):
            return await self._base.handle_async_request(request)
        try:
            feed = self._services.known(service) or await self._services.afirst(service, *_timeouts(request))
            call = _begin(feed, request)
        except RollcallError as error:
            raise _discovery_error(error, request) from error
        while True:
            try:
                response = await self._base.handle_async_request(_addressed(call, request, self._is_default_base))
            except _FAILURES as error:
                if not _failed(call, error):
                    raise
            except asyncio.CancelledError:
                call.abandoned()
                raise
            else:
                if not call.responded(response.status_code):
                    return response
                await response.aclose()

    async def aclose(self) -> None:
        await self._base.aclose()


def _begin(feed: Feed, request: httpx.Request) -> Call:
    return Call(feed, request.method, request.headers, isinstance(request.stream, httpx.ByteStream))


def _failed(call: Call, error: Exception) -> bool:
    return call.failed(error, sent=not isinstance(error, _UNSENT), timed_out=isinstance(error, _TIMEOUTS))


def _timeouts(request: httpx.Request) -> tuple[float | None, float | None]:
    timeouts = request.extensions.get("timeout", {})
    return timeouts.get("connect"), timeouts.get("read")


def _addressed(call: Call, request: httpx.Request, is_default_base: bool) -> httpx.Request:
    """Returns a copy, so that cookies and redirects still see the name of the service."""
    timeouts = request.extensions.get("timeout", {})
    extensions = {
        **request.extensions,
        "timeout": {**timeouts, "connect": call.connect_timeout(timeouts.get("connect"))},
    }
    origin = call.origin(request.url.scheme)
    if is_default_base:
        # Parsing a URL costs more than the rest of this library. Other transports may not know this extension.
        url = _parsed_origin(origin)
        extensions.setdefault("target", request.url.raw_path)
    else:
        url = httpx.URL(origin + request.url.raw_path.decode("ascii"))
    copy = httpx.Request(request.method, url, headers=request.headers, stream=request.stream, extensions=extensions)
    if call.has_host_name and copy.headers.get("host") == request.url.host:
        copy.headers["Host"] = copy.url.netloc.decode("ascii")
    return copy


def _discovery_error(cause: RollcallError, request: httpx.Request) -> DiscoveryError:
    error = DiscoveryError(str(cause), request=request)
    error.reason, error.field = cause.reason, cause.field
    return error
