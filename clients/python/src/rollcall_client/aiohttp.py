"""A client middleware for aiohttp. Create it with `Client.middleware`."""

import asyncio
import sys
from collections.abc import Iterator
from contextlib import contextmanager

import aiohttp
from yarl import URL

from ._aiohttp_private import set_location, set_tls, warn_of_unknown_fields
from ._errors import RollcallError, invalid
from ._http import Call, Services, redirected
from ._reasons import is_cancellation

__all__ = ["DiscoveryError", "Middleware"]


class DiscoveryError(RollcallError, aiohttp.ClientConnectionError):
    """No instance can be called, so nothing was sent. `reason` and `__cause__` say why."""


class Middleware:
    """Sends requests for `http://SERVICE/` to an instance, without a proxy, and all others to their own host."""

    def __init__(self, services: Services) -> None:
        warn_of_unknown_fields()
        self._services = services

    async def __call__(
        self, request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType
    ) -> aiohttp.ClientResponse:
        if not self._services.matches(request.host, None if request.url.is_default_port() else request.port):
            return _redirected(None, request, await handler(request))
        call = await self._begin(request)
        while True:
            with _mutual_tls(call, request), call:
                try:
                    response = await _send(call, request, handler)
                except (aiohttp.ClientConnectionError, aiohttp.ClientResponseError, TimeoutError) as error:
                    sent = not isinstance(error, aiohttp.ClientConnectorError | aiohttp.ConnectionTimeoutError)
                    if not call.failed(error, sent=sent, timed_out=isinstance(error, TimeoutError)):
                        raise
                else:
                    if not call.responded(response.status, response.headers.get("content-type", "")):
                        _watch_body(call, response)
                        return _redirected(call, request, response)
                    response.close()

    async def _begin(self, request: aiohttp.ClientRequest) -> Call:
        services, scheme = self._services, "https" if request.is_ssl() else "http"
        try:
            return Call(
                services,
                services.known(scheme, request.host) or await services.afirst(scheme, request.host, None, None),
                scheme,
                request.method,
                request.headers,
                replayable=isinstance(request.body, bytes | aiohttp.BytesPayload),
                can_name=not request.server_hostname,
            )
        except RollcallError as cause:
            raise _discovery_error(cause) from cause


def _discovery_error(cause: RollcallError) -> DiscoveryError:
    error = DiscoveryError(str(cause), cause.reason)
    error.field = cause.field
    return error


@contextmanager
def _mutual_tls(call: Call, request: aiohttp.ClientRequest) -> Iterator[None]:
    if call.tls is None:
        yield
        return
    own = request.ssl
    try:
        # Other connectors may ignore the TLS settings of a request.
        if not isinstance(request.session.connector, aiohttp.TCPConnector):
            raise invalid("connector", f"cannot use mutual TLS, which {call.tls.identity} needs; use a TCPConnector")
        set_tls(request, call.tls.context)
    except RollcallError as cause:
        raise _discovery_error(cause) from cause
    try:
        yield
    finally:
        set_tls(request, own)


async def _send(
    call: Call, request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    """Restores the request, which a retry or an outer middleware may send again."""
    url, name, host = request.url, request.server_hostname, request.headers["Host"]
    request.url = URL(call.origin + url.raw_path_qs, encoded=True)
    request.server_hostname = call.server_name or name
    request.headers["Host"] = call.host if host == url.raw_host else host
    request.proxy = None
    try:
        return await handler(request)
    finally:
        request.url, request.server_hostname, request.headers["Host"] = url, name, host


def _redirected(
    call: Call | None, request: aiohttp.ClientRequest, response: aiohttp.ClientResponse
) -> aiohttp.ClientResponse:
    location = response.headers.get("Location", "") if 300 <= response.status < 400 else ""
    if location and (changed := redirected(str(request.url), location, call)) != location:
        set_location(response, changed)
    return response


def _watch_body(call: Call, response: aiohttp.ClientResponse) -> None:
    if response.connection is None:
        return  # The body is complete.
    content, loop = response.content, asyncio.get_running_loop()
    earlier = sys.exception()  # The program may make this call while it handles the timeout of another.

    def released() -> None:
        # aiohttp has no hook for a failed read, but releases the connection while the exception is being handled.
        error = sys.exception()
        has_given_up = error is not earlier and (isinstance(error, TimeoutError) or is_cancellation(error))
        if isinstance(content.exception(), aiohttp.ClientPayloadError):
            # The garbage collector may release a response while this thread holds the feed's mutex.
            loop.call_soon_threadsafe(call.body_broke)
        elif has_given_up and not content.is_eof():
            loop.call_soon_threadsafe(call.body_abandoned, isinstance(error, TimeoutError))
        else:
            call.body_closed()

    call.body_awaited()
    response.connection.add_callback(released)
