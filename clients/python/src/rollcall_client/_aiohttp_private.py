"""All uses of aiohttp's private parts. Each change is read back through the public interface."""

from contextlib import suppress
from typing import Any

import aiohttp
from aiohttp import client_reqrep
from multidict import CIMultiDict, CIMultiDictProxy

from ._errors import RollcallError, invalid
from ._runtime import log

if "server_hostname" not in getattr(getattr(client_reqrep, "ConnectionKey", None), "_fields", ()):
    raise ImportError(f"aiohttp {aiohttp.__version__} shares connections between TLS names; install 3.14.4 or later")


_TLS, _REDIRECT = "use mutual TLS", "keep a redirect within its service"


def warn_of_unknown_fields() -> None:
    """Tries each change on a blank object, since real ones need an event loop. Other calls work without them."""
    if not _sets_tls(object.__new__(aiohttp.ClientRequest), object()):
        log.warning("%s", _unknown(_TLS))
    response = object.__new__(aiohttp.ClientResponse)
    with suppress(AttributeError):
        response._cache, response._headers = {}, CIMultiDictProxy(CIMultiDict())
    if not _sets_location(response, "/"):
        log.warning("%s", _unknown(_REDIRECT))


def set_tls(request: aiohttp.ClientRequest, tls: Any) -> None:
    """The pool keeps the connections of each context apart."""
    if not _sets_tls(request, tls):
        raise _unknown(_TLS)


def set_location(response: aiohttp.ClientResponse, location: str) -> None:
    """With the former location, aiohttp could follow the redirect in plaintext."""
    if not _sets_location(response, location):
        response.close()
        raise _unknown(_REDIRECT)


def _sets_tls(request: aiohttp.ClientRequest, tls: Any) -> bool:
    with suppress(AttributeError):
        request._ssl = tls
        return request.ssl is tls
    return False


def _sets_location(response: aiohttp.ClientResponse, location: str) -> bool:
    with suppress(AttributeError):
        headers = response.headers.copy()
        headers["Location"] = location
        response._headers = response._cache["headers"] = CIMultiDictProxy(headers)
        return response.headers.get("Location") == location
    return False


def _unknown(feature: str) -> RollcallError:
    return invalid(
        "aiohttp",
        f"cannot {feature}, since version {aiohttp.__version__} has other private fields than Rollcall expects;"
        " install 3.14, or use httpx",
    )
