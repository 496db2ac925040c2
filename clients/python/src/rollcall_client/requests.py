"""An adapter for requests. Create it with `Client.adapter`."""

from typing import Any
from urllib.parse import urlsplit

import requests
import urllib3
from requests.adapters import BaseAdapter, HTTPAdapter

from ._errors import RollcallError
from ._http import Call, Services

__all__ = ["Adapter", "DiscoveryError"]

_SMALL_BODY = 16 * 1024  # Fits into the send buffer of a socket.


class DiscoveryError(RollcallError, requests.ConnectionError):
    """No instance was found, so nothing was sent. `reason` and `__cause__` say why."""


class Adapter(BaseAdapter):
    """Sends requests for `http://SERVICE/` to an instance, without a proxy, and all others to their own host."""

    def __init__(self, services: Services, base: BaseAdapter | None) -> None:
        super().__init__()
        self._services = services
        self._base = base or HTTPAdapter(pool_connections=100)  # One pool for each instance.

    def send(
        self,
        request: requests.PreparedRequest,
        stream: bool = False,
        timeout: Any = None,
        verify: bool | str = True,
        cert: Any = None,
        proxies: Any = None,
    ) -> requests.Response:
        self._services.drop_inherited(self._base.close)
        url = urlsplit(request.url or "")
        service = url.hostname or ""
        options: dict[str, Any] = {"stream": stream, "verify": verify, "cert": cert}
        if not self._services.matches(service, url.port):
            return self._base.send(request, timeout=timeout, proxies=proxies, **options)
        is_object = isinstance(timeout, urllib3.Timeout)
        connect, read = timeout if isinstance(timeout, tuple) else (None, None) if is_object else (timeout, timeout)
        call = self._begin(service, request, connect, read)
        while True:
            copy = request.copy()
            copy.url = call.origin(url.scheme) + request.path_url
            if not call.has_host_name:
                copy.headers.setdefault("Host", service)
            # urllib3 applies the connect timeout to the upload too.
            is_small = request.body is None or (
                isinstance(request.body, bytes | str) and len(request.body) <= _SMALL_BODY
            )
            limit: Any = (call.connect_timeout(connect), read) if is_small and not is_object else timeout
            try:
                response = self._base.send(copy, timeout=limit, proxies={}, **options)
            except (requests.ConnectionError, requests.Timeout) as error:
                if not call.failed(error, sent=_was_sent(error), timed_out=isinstance(error, requests.Timeout)):
                    raise
                continue
            if not call.responded(response.status_code):
                # Redirects and digest authentication continue with the name of the service.
                vars(response).update(url=request.url, request=request, connection=self)
                return response
            response.close()

    def close(self) -> None:
        self._base.close()

    def _begin(
        self, service: str, request: requests.PreparedRequest, connect: float | None, read: float | None
    ) -> Call:
        try:
            feed = self._services.known(service) or self._services.first(service, connect, read)
            return Call(feed, request.method or "GET", request.headers, isinstance(request.body, bytes | str | None))
        except RollcallError as cause:
            error = DiscoveryError(str(cause), cause.reason)
            error.field, error.request = cause.field, request
            raise error from cause


def _was_sent(error: Exception) -> bool:
    cause = getattr(error.args[0], "reason", None) if error.args else None
    return not isinstance(cause, urllib3.exceptions.ConnectTimeoutError | urllib3.exceptions.NewConnectionError)
