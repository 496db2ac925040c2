import socket
from concurrent.futures import Executor
from typing import Any

import httpx
import httpx2
import pytest
from backend import Backend
from scripted import TIMEOUT, Cluster, serve
from senders import FAILURES, TIMEOUTS, Connect, Send

from rollcall_client import (
    Client,
    RollcallError,
)
from rollcall_client import _limits as limits
from rollcall_client import _wire as wire


@pytest.fixture
def send(connect: Connect) -> Send:
    return connect(services=["web.v2"])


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
    with pytest.raises(TIMEOUTS, match="instance web-0"):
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


def test_host_header_applies_and_its_redirects_stay_in_the_service(
    cluster: Cluster, backend: Backend, connect: Connect
) -> None:
    serve(cluster, backend.server_port)
    assert str(connect(host_header="users")("GET", "http://user_service/308").url) == "http://user_service/moved"
    assert [host for host, *_ in backend.arrivals] == ["users", "users"]


def test_httpx2_gets_its_own_exception(client: Client, cluster: Cluster) -> None:
    serve(cluster)
    with pytest.raises(httpx2.ConnectError, match="cannot call web"):
        httpx2.Client(transport=client.transport(), timeout=TIMEOUT).get("http://web/")


def test_the_default_base_gets_the_whole_url_and_a_large_pool(
    client: Client, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def instrumented(base: httpx.HTTPTransport, request: httpx.Request) -> httpx.Response:
        return httpx.Response(200, json=[str(request.url), base._pool._max_keepalive_connections])

    monkeypatch.setattr(httpx.HTTPTransport, "handle_request", instrumented)
    serve(cluster, 81)
    response = httpx.Client(transport=client.transport(), timeout=TIMEOUT).get("http://web/items/7?a=b")
    assert response.json() == ["http://127.0.0.1:81/items/7?a=b", limits.POOL_SIZE]
