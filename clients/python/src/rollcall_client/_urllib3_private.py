"""All uses of urllib3's private parts. They affect only retries and call reports, so no call fails without them."""

import weakref
from collections.abc import Iterator
from contextlib import contextmanager
from traceback import walk_tb
from typing import Any

import requests
import urllib3

from ._http import Call
from ._reasons import causes, is_cancellation
from ._runtime import log

if not hasattr(urllib3.HTTPResponse, "_error_catcher"):
    log.warning(
        "broken response bodies are not reported, since urllib3 %s has other private methods than Rollcall expects;"
        " install 2.8, or use httpx",
        vars(urllib3).get("__version__"),
    )


def was_sent(error: Exception) -> bool:
    """An error of unknown origin counts as sent, so that no request is repeated by mistake."""
    cause = getattr(error.args[0], "reason", None) if error.args else None
    if isinstance(cause, urllib3.exceptions.ConnectTimeoutError | urllib3.exceptions.NewConnectionError):
        return False
    # A failed TLS handshake has the same exceptions as a failed response. Only their origin differs.
    return not any(
        (frame.f_globals.get("__name__"), frame.f_code.co_name) == ("urllib3.connection", "connect")
        for each in causes(error)
        for frame, _ in walk_tb(each.__traceback__)
    )


def watch_body(call: Call, response: requests.Response) -> None:
    """urllib3 has no public hook, and programs rely on the class of `raw`. All its reads use `_error_catcher`."""
    kind: Any = type(response.raw)
    if not hasattr(kind, "_error_catcher"):
        return
    reference: Any = weakref.ref(response.raw)  # A cycle would keep the connection of a dropped response open.

    @contextmanager
    def error_catcher() -> Iterator[None]:
        if reference().closed:
            call.body_closed()
        call.body_awaited(lambda: getattr(reference(), "closed", True))
        try:
            with kind._error_catcher(reference()):
                yield
        except urllib3.exceptions.ProtocolError, urllib3.exceptions.SSLError:
            call.body_broke()
            raise
        except BaseException as error:
            if isinstance(error, urllib3.exceptions.ReadTimeoutError) or is_cancellation(error):
                call.body_abandoned(not is_cancellation(error))
            raise
        if reference().closed:
            # urllib3 1.26 accepts a body that is shorter than its Content-Length.
            (call.body_broke if getattr(getattr(reference(), "_fp", None), "length", 0) else call.body_closed)()

    def shutdown() -> None:
        call.body_closed()
        kind.shutdown(reference())

    vars(response.raw)["_error_catcher"] = error_catcher
    vars(response.raw)["stream"] = lambda *args, **options: _parts(call, kind.stream(reference(), *args, **options))
    if hasattr(kind, "shutdown"):
        vars(response.raw)["shutdown"] = shutdown


def _parts(call: Call, parts: Iterator[bytes]) -> Iterator[bytes]:
    for part in parts:
        call.received()
        yield part
