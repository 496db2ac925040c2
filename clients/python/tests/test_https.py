import socket
import ssl
from collections.abc import Callable, Iterator
from concurrent.futures import Executor
from contextlib import ExitStack
from pathlib import Path

import httpx
import pytest
import trustme
from backend import Backend
from scripted import TIMEOUT, Cluster, serve, target
from senders import FAILURES, Connect

from rollcall_client import Client, InvalidArgumentError

AUTHORITY = trustme.CA()
Certified = Callable[[str], Backend]


@pytest.fixture
def ca(tmp_path: Path) -> str:
    AUTHORITY.cert_pem.write_to_path(tmp_path / "ca")
    return str(tmp_path / "ca")


@pytest.fixture
def certified(cluster: Cluster) -> Iterator[Certified]:
    """Starts the instance of all services, with a certificate for a name."""

    def start(name: str) -> Backend:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        AUTHORITY.issue_cert(name).configure_cert(context)
        backend = stack.enter_context(Backend(context))
        stack.callback(backend.shutdown)
        serve(cluster, backend.server_port)
        return backend

    with ExitStack() as stack:
        yield start


@pytest.mark.parametrize(("name", "connections"), [("127.0.0.1", 1), ("pay", 2)])
def test_a_certificate_may_name_the_address_or_the_service(
    certified: Certified, connect: Connect, ca: str, name: str, connections: int
) -> None:
    backend, send = certified(name), connect(ca)
    for _ in range(3):
        send("POST", "https://pay/", content=b"order")
    assert backend.arrivals == [("pay", "/", b"order")] * 3
    assert backend.connections == connections


def test_a_connection_for_one_name_serves_no_other(certified: Certified, connect: Connect, ca: str) -> None:
    backend, send = certified("pay"), connect(ca)
    send("GET", "https://pay/")
    for host in ("stock", f"127.0.0.1:{backend.server_port}"):
        with pytest.raises(FAILURES, match=r"(?i)certificate"):
            send("GET", f"https://{host}/")
    assert len(backend.arrivals) == 1


def test_server_name_replaces_both_names(certified: Certified, connect: Connect, ca: str) -> None:
    backend = certified("pay")
    connect(ca, server_name="pay")("GET", "https://stock/")
    with pytest.raises(FAILURES, match=r"(?i)certificate"):
        connect(ca, server_name="other")("GET", "https://pay/")
    assert backend.arrivals == [("stock", "/", b"")]


def test_a_post_is_retried_after_a_broken_handshake(
    certified: Certified, cluster: Cluster, connect: Connect, ca: str, pool: Executor
) -> None:
    backend = certified("pay")
    with socket.create_server(("127.0.0.1", 0)) as broken:
        broken.settimeout(TIMEOUT)
        serve(cluster, broken.getsockname()[1], backend.server_port)
        pool.submit(lambda: broken.accept()[0].close())
        connect(ca, server_name="pay")("POST", "https://pay/", content=b"order")
    assert backend.arrivals == [("pay", "/", b"order")]


def test_the_scheme_selects_the_endpoint(client: Client, cluster: Cluster, pool: Executor) -> None:
    base = httpx.MockTransport(lambda _: httpx.Response(200))
    pool.submit(httpx.Client(transport=client.transport(base), timeout=TIMEOUT).get, "https://pay/")
    assert cluster.answer(target("a"))[1].open.prefer == ["https", "http"]


def test_a_custom_base_needs_a_factory_for_names(client: Client, cluster: Cluster) -> None:
    def create() -> httpx.BaseTransport:
        return httpx.MockTransport(lambda request: httpx.Response(200, text=request.extensions["sni_hostname"]))

    with pytest.raises(InvalidArgumentError, match=r"^server_name: "):
        client.transport(create(), server_name="pay")
    serve(cluster, 1)
    http = httpx.Client(transport=client.transport(create, server_name="pay"), timeout=TIMEOUT)
    assert http.get("https://web/").text == "pay"
