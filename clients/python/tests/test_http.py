import asyncio
import socket
import ssl
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import Executor
from typing import Any

import httpx
import pytest
import requests
from backend import Backend
from scripted import TIMEOUT, Cluster, target

from rollcall_client import (
    Client,
    RollcallError,
)
from rollcall_client import _limits as limits
from rollcall_client import _wire as wire

Send = Callable[..., Any]
FAILURES = (httpx.TransportError, requests.ConnectionError)
CONTEXT = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


@pytest.fixture(params=["httpx", "async", "requests"])
def send(request: pytest.FixtureRequest, client: Client) -> Iterator[Send]:
    """Takes the arguments of `httpx.request`. One transport has the default base, and one has its own."""
    options: dict[str, Any] = {"follow_redirects": True, "timeout": TIMEOUT}
    if request.param == "requests":
        with requests.Session() as session:
            session.mount("http://", client.adapter(services=["web.v2"]))
            yield lambda *args, content=None, **more: session.request(*args, **{"data": content, **more})
    elif request.param == "httpx":
        with httpx.Client(transport=client.transport(services=["web.v2"]), **options) as http:
            yield http.request
    else:
        ahttp = httpx.AsyncClient(
            transport=client.async_transport(httpx.AsyncHTTPTransport(CONTEXT), services=["web.v2"]), **options
        )
        with asyncio.Runner() as runner:
            yield lambda *args, content=None, **more: runner.run(
                ahttp.request(*args, content=asynchronous(content), **more)
            )
            runner.run(ahttp.aclose())


def asynchronous(content: Any) -> Any:
    async def chunks() -> AsyncIterator[bytes]:
        for chunk in content:
            yield chunk

    return chunks() if isinstance(content, Iterator) else content


def serve(cluster: Cluster, *ports: int) -> None:
    """Calls try the ports in this order."""
    targets = [target(f"web-{index}", port, priority=index) for index, port in enumerate(ports)]
    cluster.automatic["Follow"] = lambda call: call.send(follow_id=call.take().follow_id, targets=targets)


def test_an_unsent_post_goes_to_another_instance(cluster: Cluster, backend: Backend, send: Send) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        serve(cluster, closed.getsockname()[1], backend.server_port)
        assert send("POST", "http://web/a%2Fb?q=%26", content=b"order").status_code == 200
    assert backend.arrivals == [("web", "/a%2Fb?q=%26", b"order")]


def test_only_repeatable_requests_are_retried(cluster: Cluster, backend: Backend, send: Send) -> None:
    serve(cluster, *[backend.server_port] * 5)
    key = {"Idempotency-Key": "1"}
    cases: list[tuple[str, int, dict[str, object], int]] = [
        ("GET", 503, {}, 3),
        ("GET", 500, {}, 1),
        ("POST", 503, {}, 1),
        ("POST", 503, {"headers": key, "content": b"order"}, 3),
        ("POST", 503, {"headers": key, "content": iter([b"order"])}, 1),
    ]
    for method, code, options, attempts in cases:
        backend.arrivals.clear()
        assert send(method, f"http://web/{code}", **options).status_code == code
        assert len(backend.arrivals) == attempts
    for method, attempts in (("POST", 1), ("GET", 3)):
        backend.arrivals.clear()
        with pytest.raises(FAILURES, match="rollcall explain web"):
            send(method, "http://web/reset")
        assert len(backend.arrivals) == attempts


def test_a_timeout_is_not_retried(cluster: Cluster, backend: Backend, send: Send) -> None:
    serve(cluster, backend.server_port, backend.server_port)
    with pytest.raises((httpx.ReadTimeout, requests.ReadTimeout), match="instance web-0"):
        send("GET", "http://web/hang", timeout=(TIMEOUT, 0.05))


def test_one_call_in_five_is_retried(cluster: Cluster, backend: Backend, send: Send) -> None:
    serve(cluster, backend.server_port, backend.server_port)
    for _ in range(30):
        send("GET", "http://web/503")
    assert len(backend.arrivals) == 30 + 30 // 5 + limits.RETRIES_AT_START


def test_redirects_keep_the_name_of_the_service(cluster: Cluster, backend: Backend, send: Send) -> None:
    serve(cluster, backend.server_port)
    assert str(send("GET", "http://web.v2/307").url) == "http://web.v2/moved"


def test_other_hosts_are_called_directly(cluster: Cluster, backend: Backend, send: Send) -> None:
    assert send("GET", f"http://127.0.0.1:{backend.server_port}/").status_code == 200
    assert cluster.calls["Follow"].empty()


def test_no_instance_is_an_error_of_both_libraries(cluster: Cluster, send: Send) -> None:
    serve(cluster)
    with pytest.raises(FAILURES, match="cannot call web") as raised:
        send("GET", "http://web/")
    assert isinstance(raised.value, RollcallError)
    assert raised.value.reason == "NOT_CALLABLE"


@pytest.mark.parametrize(
    ("scheme", "endpoint", "url", "host"),
    [
        ("http", {"address": "::1", "protocol": "https"}, "https://[::1]:81/", "web"),
        ("https", {"address": "localhost", "protocol": "http"}, "https://localhost:81/", "localhost:81"),
    ],
)
def test_the_url_and_host_follow_the_endpoint(
    client: Client, cluster: Cluster, pool: Executor, scheme: str, endpoint: dict[str, Any], url: str, host: str
) -> None:
    echo = httpx.MockTransport(lambda request: httpx.Response(200, json=[str(request.url), request.headers["host"]]))
    pending = pool.submit(httpx.Client(transport=client.transport(echo), timeout=TIMEOUT).get, f"{scheme}://web/")
    cluster.answer(wire.Target(endpoint={"port": 81, **endpoint}))
    assert pending.result().json() == [url, host]
