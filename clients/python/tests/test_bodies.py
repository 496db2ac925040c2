import asyncio
import importlib
import weakref
from collections.abc import Iterator
from typing import Any

import aiohttp
import httpx
import httpx2
import pytest
import requests
import urllib3
from backend import Backend
from scripted import TIMEOUT, Cluster, serve
from senders import Connect

from rollcall_client import Client, _urllib3_private
from rollcall_client._meter import report_of

BREAKS = (httpx.TransportError, httpx2.TransportError, requests.RequestException, aiohttp.ClientError)
SUCCESS, ERROR = [("web-0", 1, 0, 1)], [("web-0", 1, 1, 0)]


@pytest.fixture(autouse=True)
def _served(cluster: Cluster, backend: Backend) -> None:
    serve(cluster, backend.server_port)


@pytest.fixture
def session(client: Client) -> Iterator[requests.Session]:
    with requests.Session() as session:
        session.mount("http://", client.adapter())
        yield session


def figures(client: Client) -> list[tuple[str, int, int, int]]:
    report = report_of(("", "web", feed.take_counts()) for feed in client._core.engine().follower.feeds.values())
    return [(each.id, each.calls, each.errors, sum(each.latency.counts)) for each in report.instances]


def test_a_broken_body_is_one_error(client: Client, connect: Connect) -> None:
    send = connect()
    for how in ("truncated", "chunked", "reset", "500"):
        with pytest.raises(BREAKS):
            send("GET", f"http://web/body/{how}")
        assert figures(client) == ERROR, how
    send("GET", "http://web/body/complete")
    assert figures(client) == SUCCESS


def test_an_unknown_urllib3_causes_a_warning(monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> None:
    monkeypatch.delattr(urllib3.HTTPResponse, "_error_catcher")
    importlib.reload(_urllib3_private)
    assert "broken response bodies are not reported" in caplog.text


def test_client_errors_never_include_errors(client: Client, connect: Connect) -> None:
    def take() -> list[tuple[int, int, int]]:
        report = report_of(("", "web", feed.take_counts()) for feed in client._core.engine().follower.feeds.values())
        assert sum(each.client_errors for each in report.instances) == sum(e.client_errors for e in report.digests)
        return [(each.calls, each.errors, each.client_errors) for each in report.digests if each.calls > 0]

    send = connect()
    for status in (200, 400, 429, 499, 500):
        send("GET", f"http://web/{status}")
    assert take() == [(5, 1, 3)]
    for status in (200, 404, 500):
        client.pick("web").done(status=status)
    assert take() == [(3, 1, 1)]
    with pytest.raises(BREAKS):
        send("GET", "http://web/body/404")
    assert take() == [(1, 1, 0)]


def test_a_raw_body_breaks_after_its_report(client: Client, session: requests.Session) -> None:
    raw = session.get("http://web/body/truncated", stream=True).raw
    assert type(raw) is urllib3.HTTPResponse
    assert figures(client) == SUCCESS
    for _ in range(2):
        with pytest.raises(urllib3.exceptions.ProtocolError):
            raw.read(100), raw.read(100)
    assert figures(client) == ERROR


@pytest.mark.parametrize(("how", "expected"), [("truncated", ERROR), ("complete", SUCCESS)])
def test_a_short_body_counts_without_an_exception(
    client: Client, session: requests.Session, how: str, expected: object
) -> None:
    response = session.get(f"http://web/body/{how}", stream=True)
    response.raw.enforce_content_length = False
    assert response.content
    assert figures(client) == expected


@pytest.mark.parametrize(("seconds", "expected"), [(0, ERROR), (3600, SUCCESS)])
def test_only_a_late_cancellation_is_an_error(
    client: Client, monkeypatch: pytest.MonkeyPatch, seconds: int, expected: object
) -> None:
    monkeypatch.setattr("rollcall_client._feed.limits.CANCELLED_MAX", seconds)
    with pytest.raises(asyncio.CancelledError), client.pick("web"):
        raise asyncio.CancelledError
    assert figures(client) == expected


@pytest.mark.parametrize("method", ["close", "shutdown"])
def test_requests_may_end_a_stream(client: Client, session: requests.Session, method: str) -> None:
    raw = session.get("http://web/body/endless", stream=True).raw
    getattr(raw, method)()
    with pytest.raises(urllib3.exceptions.ProtocolError):
        raw.read(100), raw.read(100)
    assert figures(client) == SUCCESS


def test_requests_frees_a_dropped_response(client: Client, session: requests.Session) -> None:
    raw = weakref.ref(session.get("http://web/body/endless", stream=True).raw)
    assert raw() is None
    assert figures(client) == SUCCESS


@pytest.mark.parametrize("library", [httpx, httpx2])
def test_httpx_may_close_a_stream(client: Client, library: Any) -> None:
    with library.Client(transport=client.transport(), timeout=TIMEOUT) as http:
        with http.stream("GET", "http://web/body/endless") as response:
            chunks = response.iter_raw()
            next(chunks)
            assert figures(client) == SUCCESS
        with pytest.raises(BREAKS):
            list(chunks)
    assert figures(client) == []


@pytest.mark.parametrize("library", [httpx, httpx2, aiohttp])
@pytest.mark.parametrize("ending", ["cancel", "leave"])
def test_a_task_may_end_a_stream(client: Client, library: Any, ending: str) -> None:
    async def main() -> None:
        if library is aiohttp:
            http = library.ClientSession(middlewares=[client.middleware()])
        else:
            http = library.AsyncClient(transport=client.async_transport(), timeout=TIMEOUT)
        stream = http.request if library is aiohttp else http.stream
        async with http, stream("GET", "http://web/body/endless-chunked") as response:
            assert figures(client) == SUCCESS
            if ending == "cancel":
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(response.read() if library is aiohttp else response.aread(), 0.01)
            else:
                async for _ in response.content.iter_any() if library is aiohttp else response.aiter_raw():
                    break

    asyncio.run(main())
    # An abandoned call that was in an earlier report counts again.
    assert figures(client) == (SUCCESS if ending == "cancel" else [])
