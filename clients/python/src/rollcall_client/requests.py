"""An adapter for requests. Create it with `Client.adapter`."""

import copy
from typing import Any, cast
from urllib.parse import urlsplit

import requests
import urllib3
from requests.adapters import BaseAdapter, HTTPAdapter

from . import _limits as limits
from ._errors import RollcallError, invalid
from ._http import Call, Services, redirected
from ._identity import CallTls
from ._urllib3_private import was_sent, watch_body

__all__ = ["Adapter", "DiscoveryError"]

_SMALL_BODY = 16 * 1024  # Fits into the send buffer of a socket.


class DiscoveryError(RollcallError, requests.ConnectionError):
    """No instance can be called, so nothing was sent. `reason` and `__cause__` say why."""


class Adapter(BaseAdapter):
    """Sends requests for `http://SERVICE/` to an instance, without a proxy, and all others to their own host."""

    def __init__(self, services: Services, base: BaseAdapter | None) -> None:
        super().__init__()
        self._services = services
        self._base = base or HTTPAdapter(pool_connections=limits.POOL_SIZE)  # One pool for each instance.
        self._secure: dict[str, tuple[CallTls, BaseAdapter]] = {}
        self._can_name = isinstance(self._base, HTTPAdapter) and not any(
            self._base.poolmanager.connection_pool_kw.get(key) for key in ("assert_hostname", "server_hostname")
        )
        if services.server_name and not self._can_name:
            raise invalid("server_name", "needs a `base` that is an HTTPAdapter without a host name of its own")

    def send(
        self,
        request: requests.PreparedRequest,
        stream: bool = False,
        timeout: Any = None,
        verify: bool | str = True,
        cert: Any = None,
        proxies: Any = None,
    ) -> requests.Response:
        self._services.drop_inherited(self.close)
        url = urlsplit(request.url or "")
        service = url.hostname or ""
        options: dict[str, Any] = {"stream": stream, "verify": verify, "cert": cert}
        if not self._services.matches(service, url.port):
            return _redirected(None, request, self._base.send(request, timeout=timeout, proxies=proxies, **options))
        is_object = isinstance(timeout, urllib3.Timeout)
        connect, read = timeout if isinstance(timeout, tuple) else (None, None) if is_object else (timeout, timeout)
        call = self._begin(url.scheme, service, request, connect, read)
        while True:
            addressed = request.copy()
            addressed.url = call.origin + request.path_url
            addressed.headers.setdefault("Host", call.host)
            base = self._base_for(call, request)
            # urllib3 applies the connect timeout to the upload too.
            is_small = request.body is None or (
                isinstance(request.body, bytes | str) and len(request.body) <= _SMALL_BODY
            )
            limit: Any = (call.connect_timeout(connect), read) if is_small and not is_object else timeout
            with call:
                try:
                    response = base.send(addressed, timeout=limit, proxies={}, **options)
                except (requests.ConnectionError, requests.Timeout) as error:
                    if not call.failed(error, sent=was_sent(error), timed_out=isinstance(error, requests.Timeout)):
                        raise
                    continue
                if not call.responded(response.status_code, response.headers.get("content-type", "")):
                    # Redirects and digest authentication continue with the name of the service.
                    vars(response).update(url=request.url, request=request, connection=self)
                    watch_body(call, response)
                    return _redirected(call, request, response)
                response.close()

    def close(self) -> None:
        self._secure.clear()
        self._base.close()

    def _base_for(self, call: Call, request: requests.PreparedRequest) -> BaseAdapter:
        """urllib3 closes the connections of a dropped pool once its last response is gone."""
        if call.tls is None:
            self._secure.pop(call.service, None)
            return _verifying(self._base, call.server_name) if call.server_name else self._base
        if not isinstance(self._base, HTTPAdapter):
            problem = f"cannot use mutual TLS, which {call.tls.identity} needs; pass an HTTPAdapter"
            cause = invalid("base", problem)
            raise _discovery_error(cause, request) from cause
        known = self._secure.get(call.service)
        if known is None or known[0] is not call.tls:
            known = self._secure[call.service] = call.tls, _secured(self._base, call.tls)
        return known[1]

    def _begin(
        self, scheme: str, service: str, request: requests.PreparedRequest, connect: float | None, read: float | None
    ) -> Call:
        try:
            feed = self._services.known(scheme, service) or self._services.first(scheme, service, connect, read)
            method, replayable = request.method or "GET", isinstance(request.body, bytes | str | None)
            return Call(
                self._services, feed, scheme, method, request.headers, replayable=replayable, can_name=self._can_name
            )
        except RollcallError as cause:
            raise _discovery_error(cause, request) from cause


def _redirected(call: Call | None, request: requests.PreparedRequest, response: requests.Response) -> requests.Response:
    if response.is_redirect:
        response.headers["Location"] = redirected(request.url or "", response.headers["Location"], call)
    return response


def _discovery_error(cause: RollcallError, request: requests.PreparedRequest) -> DiscoveryError:
    error = DiscoveryError(str(cause), cause.reason)
    error.field, error.request = cause.field, request
    return error


def _view(base: BaseAdapter) -> Any:
    view = object.__new__(type(base))  # `copy` would drop the attributes of a subclass.
    vars(view).update(vars(base))
    return view


class _FixedPools(urllib3.PoolManager):
    """Ignores the TLS options of a request."""

    def connection_from_host(
        self, host: str | None, port: int | None = None, scheme: str | None = "http", pool_kwargs: Any = None
    ) -> urllib3.HTTPConnectionPool:
        return super().connection_from_host(host, port, scheme)


def _secured(base: HTTPAdapter, tls: CallTls) -> BaseAdapter:
    """Returns a view of an HTTPAdapter, with its retries and socket options, but pools of its own."""
    given = base.poolmanager.connection_pool_kw
    options = {name: given[name] for name in ("block", "maxsize", "socket_options", "source_address") if name in given}
    pools = _FixedPools(limits.POOL_SIZE, ssl_context=tls.context, assert_hostname=False, **options)
    view = _view(base)
    view.poolmanager = pools
    # A subclass may select other pools or certificates in these two.
    view.get_connection_with_tls_context = lambda request, *_, **__: pools.connection_from_url(request.url)
    view.cert_verify = lambda *_, **__: None
    return cast(BaseAdapter, view)


def _verifying(base: BaseAdapter, name: str) -> BaseAdapter:
    """Returns a view of an HTTPAdapter. It shares the pools, which urllib3 keeps apart by the name."""
    view = _view(base)
    view.poolmanager = manager = copy.copy(view.poolmanager)
    manager.connection_pool_kw = {**manager.connection_pool_kw, "server_hostname": name}
    return cast(BaseAdapter, view)
