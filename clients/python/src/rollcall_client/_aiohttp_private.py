"""All uses of aiohttp's private parts. Each change is read back through the public interface."""

from contextlib import suppress
from typing import Any

import aiohttp
from aiohttp import client_reqrep
from multidict import CIMultiDictProxy

from ._errors import RollcallError, invalid

if "server_hostname" not in getattr(getattr(client_reqrep, "ConnectionKey", None), "_fields", ()):
    raise ImportError(f"aiohttp {aiohttp.__version__} shares connections between TLS names; install 3.14.1 or later")


def set_tls(request: aiohttp.ClientRequest, tls: Any) -> None:
    """The pool keeps the connections of each context apart."""
    with suppress(AttributeError):
        request._ssl = tls
    if request.ssl is not tls:
        raise _unknown("use mutual TLS")


def set_location(response: aiohttp.ClientResponse, location: str) -> None:
    """With the former location, aiohttp could follow the redirect in plaintext."""
    headers = response.headers.copy()
    headers["Location"] = location
    with suppress(AttributeError):
        response._headers = response._cache["headers"] = CIMultiDictProxy(headers)
    if response.headers["Location"] != location:
        response.close()
        raise _unknown("keep a redirect within its service")


def _unknown(feature: str) -> RollcallError:
    return invalid(
        "aiohttp",
        f"cannot {feature}, since version {aiohttp.__version__} has other private fields than Rollcall expects;"
        " install 3.14, or use httpx",
    )
