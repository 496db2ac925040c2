import asyncio
import json
import socket
import ssl
from collections.abc import Iterator
from concurrent.futures import Executor
from contextlib import ExitStack, suppress
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import aiohttp
import httpx
import httpx2
import pytest
import requests
import trustme
from backend import Backend
from scripted import TIMEOUT, Cluster, serve, target
from senders import FAILURES, TIMEOUTS, Connect

from rollcall_client import Client
from rollcall_client import _limits as limits
from rollcall_client._clock import monotonic
from rollcall_client._meter import bucket_of, report_of
from rollcall_client._reasons import reason_of_error

# The library makes no gRPC calls to instances, so that table does not apply.
VECTORS = json.loads((Path(__file__).parents[3] / "test/golden/call-reasons.json").read_text())
SITUATIONS = {each["situation"]: each.get("counts", each["reason"]) for each in VECTORS["situations"]}
AUTHORITY = trustme.CA()


@pytest.fixture
def stack() -> Iterator[ExitStack]:
    with ExitStack() as stack:
        yield stack


def closed_port(stack: ExitStack) -> int:
    closed = stack.enter_context(socket.socket())
    closed.bind(("127.0.0.1", 0))
    return int(closed.getsockname()[1])


def tls_port(stack: ExitStack, certificate: trustme.LeafCert) -> int:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    certificate.configure_cert(context)
    backend = stack.enter_context(Backend(context))
    stack.callback(backend.shutdown)
    return backend.server_port


def reasons(client: Client, with_pauses: bool = False) -> dict[str, int]:
    """Takes the reasons of the only digest, and checks that they divide its counts."""
    report = report_of(("", "web", feed.take_counts()) for feed in client._core.engine().follower.feeds.values())
    (digest,) = (each for each in report.digests if each.calls)
    own = digest.reasons
    counts: dict[str, int] = {field.name: count for field, count in own.ListFields()}
    assert digest.HasField("reasons") == bool(counts)
    assert digest.errors == own.no_instance + own.no_connection + own.tls + own.timeout + own.server_error
    assert digest.client_errors == own.denied + own.throttled + own.rejected
    assert digest.calls == digest.errors + sum(digest.latency.counts)
    for name in counts.keys() - {"no_instance"}:
        assert sum(getattr(each.reasons, name) for each in report.instances) == counts[name]
    return counts | ({"pauses": sum(digest.pauses.counts)} if with_pauses else {})


def test_statuses(client: Client, cluster: Cluster, backend: Backend, connect: Connect) -> None:
    serve(cluster, backend.server_port)
    send = connect()
    for vector in VECTORS["http"]:
        expected = {vector["reason"]: 1} if vector["reason"] else {}
        send("GET", f"http://web/{vector['status']}")
        assert reasons(client) == expected, vector
        client.pick("web").done(status=vector["status"])
        assert reasons(client) == expected, vector


@pytest.mark.parametrize("path", ["slow-event-stream", "slow-chunked"])
def test_slow_bodies(client: Client, cluster: Cluster, backend: Backend, connect: Connect, path: str) -> None:
    serve(cluster, backend.server_port)
    connect()("GET", f"http://web/body/{path}")
    assert reasons(client, with_pauses=True) == {SITUATIONS["event-stream-complete"]: 1}


@pytest.mark.parametrize(
    "situation", sorted(SITUATIONS.keys() - {"cancelled-early", "event-stream-cancelled", "event-stream-complete"})
)
def test_situations(
    client: Client,
    cluster: Cluster,
    backend: Backend,
    connect: Connect,
    stack: ExitStack,
    tmp_path: Path,
    situation: str,
) -> None:
    url, ports = "http://web/", [backend.server_port]
    options: dict[str, object] = {}
    match situation:
        case "no-instance":
            ports = []
        case "port-closed":
            ports = [closed_port(stack)]
        case "closed-before-response":
            url += "reset"
        case "untrusted-certificate":
            url, ports = "https://web/", [tls_port(stack, trustme.CA().issue_cert("web"))]
        case "expired-certificate":
            expired = AUTHORITY.issue_cert("web", not_after=datetime.now() - timedelta(days=2))
            url, ports = "https://web/", [tls_port(stack, expired)]
        case "plaintext-port":
            url = "https://web/"
        case "no-response-in-time":
            url, options = "http://web/hang", {"timeout": (TIMEOUT, 0.05)}
        case "broken-body":
            url += "body/truncated"
        case "body-not-in-time" | "event-stream-not-in-time":
            url, options = f"http://web/body/endless-{situation}", {"timeout": (TIMEOUT, 0.5)}
        case _:
            pytest.fail(f"unknown situation {situation}")
    serve(cluster, *ports)
    AUTHORITY.cert_pem.write_to_path(tmp_path / "ca")
    with pytest.raises((*FAILURES, *TIMEOUTS, requests.RequestException, aiohttp.ClientError)):
        connect(str(tmp_path / "ca"))("GET", url, **options)
    assert reasons(client) == ({SITUATIONS[situation]: 1} if SITUATIONS[situation] else {})


@pytest.mark.parametrize("library", [httpx, httpx2, aiohttp])
@pytest.mark.parametrize(("limit", "reason"), [(600, SITUATIONS["cancelled-early"]), (0, "timeout")])
def test_cancellations(
    client: Client, cluster: Cluster, backend: Backend, library: Any, limit: float, reason: str
) -> None:
    async def cancel() -> None:
        if library is aiohttp:
            http: Any = aiohttp.ClientSession(middlewares=[client.middleware()])
        else:
            http = library.AsyncClient(transport=client.async_transport(), timeout=TIMEOUT)
        async with http:
            call = asyncio.ensure_future(http.get("http://web/hang"))
            while not backend.arrivals and not call.done():
                await asyncio.sleep(0.005)
            call.cancel()
            await asyncio.wait([call])

    limits.CANCELLED_MAX = limit
    serve(cluster, backend.server_port)
    asyncio.run(cancel())
    assert reasons(client) == {reason: 1}


@pytest.mark.parametrize("library", [httpx, httpx2, aiohttp])
@pytest.mark.parametrize(
    ("path", "reads", "expected"),
    [
        ("endless", True, {"abandoned": 1}),
        ("endless-event-stream", True, {}),
        ("endless", False, {}),
        ("complete", True, {}),
    ],
)
def test_a_timeout_around_a_body(
    client: Client, cluster: Cluster, backend: Backend, library: Any, path: str, reads: bool, expected: object
) -> None:
    async def main() -> None:
        if library is aiohttp:
            http: Any = aiohttp.ClientSession(middlewares=[client.middleware()])
        else:
            http = library.AsyncClient(transport=client.async_transport(), timeout=TIMEOUT)
        stream = http.request if library is aiohttp else http.stream
        async with http, stream("GET", f"http://web/body/{path}") as response:
            if reads:
                with suppress(TimeoutError):
                    read = response.read() if library is aiohttp else response.aread()
                    await asyncio.wait_for(read, 0.01 if "endless" in path else TIMEOUT)

    serve(cluster, backend.server_port)
    asyncio.run(main())
    assert reasons(client) == expected


def test_only_the_longest_pause_counts(client: Client, cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    now = [monotonic()]

    def parts() -> Iterator[bytes]:
        for pause in (1, 3, 2):
            now[0] += pause
            yield b"part"

    serve(cluster, 1)
    base = httpx.MockTransport(lambda _: httpx.Response(200, content=parts()))
    monkeypatch.setattr("rollcall_client._http.monotonic", lambda: now[0])
    with httpx.Client(transport=client.transport(base)) as http:
        http.get("http://web/")
    (feed,) = client._core.engine().follower.feeds.values()
    assert [group.total().pauses for group in feed.take_counts().values()] == [{bucket_of(3_000_000): 1}]


@pytest.mark.parametrize("library", [httpx, requests, aiohttp])
def test_a_body_counts_as_open_once_in_each_doubling(
    client: Client, cluster: Cluster, backend: Backend, monkeypatch: pytest.MonkeyPatch, library: Any
) -> None:
    def open_after(*ages: float) -> list[int]:
        (feed,) = client._core.engine().follower.feeds.values()
        counts = []
        for age in ages:
            with monkeypatch.context() as patch:
                patch.setattr("rollcall_client._feed.monotonic", lambda age=age: start + age)
                counts.append(sum(group.total().open_bodies.total() for group in feed.take_counts().values()))
        return counts

    async def with_aiohttp() -> list[int]:
        async with aiohttp.ClientSession(middlewares=[client.middleware()]) as http, http.get(url):
            return open_after(*ages)

    url, ages, start = "http://web/body/endless", (0.5, 7, 12, 14), monotonic()
    serve(cluster, backend.server_port)
    monkeypatch.setattr("rollcall_client._http.monotonic", lambda: start)
    if library is aiohttp:
        counts = asyncio.run(with_aiohttp())
    elif library is httpx:
        with httpx.Client(transport=client.transport()) as http, http.stream("GET", url) as response:
            parts = response.iter_raw()
            next(parts)
            counts = open_after(*ages)
    else:
        with requests.Session() as session:
            session.mount("http://", client.adapter())
            with session.get(url, stream=True) as streamed:
                streamed.raw.read(1)
                counts = open_after(*ages)
    assert counts == [0, 1, 0, 1]
    assert open_after(30) == [0]


def test_requests_shows_the_parts_of_a_body(
    client: Client, cluster: Cluster, backend: Backend, monkeypatch: pytest.MonkeyPatch
) -> None:
    now = [monotonic()]
    serve(cluster, backend.server_port)
    monkeypatch.setattr("rollcall_client._http.monotonic", lambda: now[0])
    with requests.Session() as session:
        session.mount("http://", client.adapter())
        for _ in session.get("http://web/body/complete", stream=True).iter_content(1):
            now[0] += 1
    (feed,) = client._core.engine().follower.feeds.values()
    assert [group.total().pauses for group in feed.take_counts().values()] == [{bucket_of(1_000_000): 1}]


def test_an_interrupted_thread_abandons_its_call(client: Client, cluster: Cluster) -> None:
    def interrupt(_: httpx.Request) -> httpx.Response:
        raise KeyboardInterrupt

    limits.CANCELLED_MAX = 600
    serve(cluster, 1)
    with pytest.raises(KeyboardInterrupt):
        httpx.Client(transport=client.transport(httpx.MockTransport(interrupt)), timeout=TIMEOUT).get("http://web/")
    assert reasons(client) == {"abandoned": 1}


def test_the_last_attempt_is_not_retried(
    client: Client, cluster: Cluster, backend: Backend, connect: Connect, stack: ExitStack
) -> None:
    serve(cluster, closed_port(stack), backend.server_port)
    connect()("GET", "http://web/503")
    assert reasons(client) == {"no_connection": 1, "server_error": 1, "retried": 1}


def test_a_connect_timeout_is_no_connection() -> None:
    assert reason_of_error(TimeoutError(), sent=False, timed_out=True) == "no_connection"


def test_the_exception_of_a_block_has_a_reason(client: Client, cluster: Cluster) -> None:
    limits.CANCELLED_MAX = 600
    serve(cluster, 1)
    for error, reason in [
        (ConnectionRefusedError(), "no_connection"),
        (RuntimeError(ConnectionRefusedError()), "no_connection"),
        (ssl.SSLCertVerificationError(), "tls"),
        (TimeoutError(), "timeout"),
        (requests.HTTPError(), "server_error"),
        (ValueError(), "server_error"),
        (asyncio.CancelledError(), "abandoned"),
    ]:
        with suppress(type(error)), client.pick("web"):
            raise error
        assert reasons(client) == {reason: 1}, error


def test_a_dead_version_gives_its_share_to_the_others(
    client: Client, cluster: Cluster, backend: Backend, pool: Executor, stack: ExitStack
) -> None:
    limits.AVOID_MIN = limits.AVOID_MAX = 600
    http = stack.enter_context(httpx.Client(transport=client.transport(), timeout=TIMEOUT))
    first = pool.submit(http.get, "http://web/")
    dead = [target(name, closed_port(stack), group=1) for name in "ab"]
    cluster.answer(target("old", backend.server_port, share=2000), *dead)
    first.result()
    for _ in range(100):
        http.get("http://web/")
