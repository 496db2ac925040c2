import asyncio
import gc
import os
import socket
import ssl
import subprocess
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import ExitStack
from functools import lru_cache
from pathlib import Path
from typing import Any
from unittest.mock import patch
from urllib.parse import quote

import aiohttp
import grpc
import httpcore
import httpx
import pytest
import requests
from backend import Backend
from identities import ENFORCE, OPEN, OTHER_ROOT, REPORT, ROOT, Relay, Rules, issue, replace, spiffe
from scripted import TIMEOUT, Cluster, until
from senders import FAILURES, Connect, sender

from rollcall_client import AccessError, CallTls, Client, InvalidArgumentError, RollcallError, Target
from rollcall_client import _limits as limits

Start = Callable[..., Relay]


@pytest.fixture
def files(tmp_path: Path) -> dict[str, Any]:
    limits.IDENTITY_CHECK = 0
    replace(tmp_path / "identity", *issue("front"))
    replace(tmp_path / "roots", ROOT.cert_pem.bytes())
    return {"identity": tmp_path / "identity", "identity_roots": tmp_path / "roots"}


@pytest.fixture
def client(cluster: Cluster, files: dict[str, Any], tmp_path: Path) -> Iterator[Client]:
    with Client(cluster.addresses, timeout=TIMEOUT, cache=tmp_path / "cache", **files) as client:
        yield client


@pytest.fixture
def rules(cluster: Cluster) -> Rules:
    return Rules(cluster)


@pytest.fixture
def start(rules: Rules) -> Iterator[Start]:
    """Starts the instance of all services, under a rule."""

    def start(*services: str, **options: Any) -> Relay:
        relay = stack.enter_context(Relay(*issue(*services, **options)))
        stack.callback(relay.shutdown)
        rules.set(ENFORCE, relay.server_port)
        return relay

    with ExitStack() as stack:
        yield start


def test_calls_follow_the_rule(start: Start, rules: Rules, connect: Connect) -> None:
    relay, send = start("web"), connect()
    callers = []
    for mode in (None, OPEN, REPORT, ENFORCE, 9, OPEN, ENFORCE, None):
        rules.set(mode, relay.server_port)
        callers.append(relay.caller(send("POST", "http://web/", content=b"order")))
    assert callers == ["plaintext"] * 2 + ["front"] * 3 + ["plaintext", "front", "plaintext"]
    assert set(relay.arrivals) == {("web", "/", b"order")}
    assert (relay.names, relay.protocols) == ({"web.svc"}, {"http/1.1"})


def test_a_program_without_an_identity(start: Start, rules: Rules, cluster: Cluster) -> None:
    relay = start("web")
    with Client(cluster.addresses, timeout=TIMEOUT) as client, ExitStack() as stack:
        sends = [sender(kind, client, stack) for kind in ("httpx", "httpx-async", "requests", "aiohttp")]
        for send in sends:
            with pytest.raises(FAILURES, match=r"^web accepts only callers with an identity; start"):
                send("GET", "http://web/")
        with pytest.raises(AccessError) as raised:
            client.pick("web")
        assert (raised.value.reason, relay.connections) == ("NO_IDENTITY", 0)
        rules.set(REPORT, relay.server_port)
        assert {relay.caller(send("GET", "http://web/")) for send in sends} == {"plaintext"}


def test_a_connection_serves_only_its_service(start: Start, connect: Connect) -> None:
    relay, send = start("web"), connect(server_name="web.svc")
    for _ in range(2):
        with pytest.raises(FAILURES) as raised:
            send("GET", "http://pay/")
        send("GET", "http://web/")
    assert (len(relay.arrivals), relay.connections) == (2, 3)
    text = "".join(traceback.format_exception_only(raised.value))
    assert f"pay must have the identity {spiffe('pay')}, but the instance presented {spiffe('web')}" in text
    assert f"instance i0 at 127.0.0.1:{relay.server_port}" in text


@pytest.mark.parametrize("flaw", ["service", "two names", "root", "expired", "plaintext"])
def test_a_post_leaves_a_wrong_instance_unsent(
    start: Start, rules: Rules, backend: Backend, connect: Connect, flaw: str
) -> None:
    services = {"service": ["pay"], "two names": ["web", "pay"]}.get(flaw, ["web"])
    wrong: Backend = start(*services, root=OTHER_ROOT if flaw == "root" else ROOT, days=-1 if flaw == "expired" else 1)
    wrong, right = backend if flaw == "plaintext" else wrong, start("web")
    rules.set(ENFORCE, wrong.server_port, right.server_port)
    connect()("POST", "http://web/", content=b"order")
    assert (wrong.connections, wrong.arrivals, len(right.arrivals)) == (1, [], 1)


def test_no_option_weakens_the_check(
    start: Start, client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    relay, foreign = start("web", root=OTHER_ROOT), str(tmp_path / "foreign")
    OTHER_ROOT.cert_pem.write_to_path(foreign)
    monkeypatch.setenv("SSL_CERT_FILE", foreign)
    with ExitStack() as stack:
        lax = stack.enter_context(httpx.Client(transport=client.transport(httpx.HTTPTransport(verify=False))))
        sends: list[Callable[..., Any]] = [
            lambda *args: lax.request(*args, timeout=TIMEOUT),
            lambda *args: sender("requests", client, stack)(*args, verify=False),
            lambda *args: sender("aiohttp", client, stack)(*args, ssl=False),
            *(sender(kind, client, stack, foreign) for kind in ("httpx", "httpx-async", "requests", "aiohttp")),
        ]
        for send in sends:
            with pytest.raises(FAILURES, match="CERTIFICATE_VERIFY_FAILED"):
                send("GET", "http://web/")
    assert not relay.arrivals


def test_an_unknown_transport_sends_nothing(start: Start, client: Client, tmp_path: Path) -> None:
    relay = start("web")
    for base in (httpx.MockTransport(lambda _: httpx.Response(200)), httpx.HTTPTransport(proxy=relay_url(relay))):
        with pytest.raises(httpx.ConnectError, match=r"^base: cannot use mutual TLS"):
            httpx.Client(transport=client.transport(base), timeout=TIMEOUT).get("http://web/")
    with pytest.raises(requests.ConnectionError, match=r"^base: cannot use mutual TLS"):
        client.adapter(requests.adapters.BaseAdapter()).send(requests.Request("GET", "http://web/").prepare())

    async def send() -> None:
        connector = aiohttp.UnixConnector(str(tmp_path / "socket"))
        async with aiohttp.ClientSession(middlewares=[client.middleware()], connector=connector) as session:
            await session.get("http://web/")

    with pytest.raises(RollcallError, match=r"^connector: cannot use mutual TLS"):
        asyncio.run(send())
    assert relay.connections == 0


def test_httpx_needs_private_fields_only_to_secure_a_base(
    start: Start, rules: Rules, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    relay = start("web")
    monkeypatch.setattr("httpcore.ConnectionPool", type("RenamedPool", (httpcore.ConnectionPool,), {}))
    with httpx.Client(transport=client.transport(httpx.HTTPTransport()), timeout=TIMEOUT) as http:
        with pytest.raises(httpx.ConnectError, match=r"cannot copy its private fields; omit it"):
            http.get("http://web/")
        assert relay.connections == 0
        with httpx.Client(transport=client.transport(), timeout=TIMEOUT) as default:
            assert relay.caller(default.get("http://web/")) == "front"
        rules.set(OPEN, relay.server_port)
        assert relay.caller(http.get("http://web/")) == "plaintext"


def test_an_unknown_aiohttp_fails_only_with_mutual_tls(
    start: Start, rules: Rules, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    relay = start("web")
    monkeypatch.setattr(aiohttp.ClientRequest, "ssl", True)
    with ExitStack() as stack:
        send = sender("aiohttp", client, stack)
        with pytest.raises(aiohttp.ClientConnectionError, match=r"^aiohttp: cannot use mutual TLS, since version"):
            send("GET", "http://web/")
        assert relay.connections == 0
        rules.set(OPEN, relay.server_port)
        assert relay.caller(send("GET", "http://web/")) == "plaintext"


@pytest.mark.parametrize(
    ("kind", "name", "feature"),
    [(aiohttp.ClientRequest, "ssl", "use mutual TLS"), (aiohttp.ClientResponse, "headers", "keep a redirect")],
)
def test_an_unknown_aiohttp_causes_a_warning_at_the_setup(
    client: Client, caplog: pytest.LogCaptureFixture, kind: type, name: str, feature: str
) -> None:
    client.middleware()
    assert not caplog.messages
    with patch.object(kind, name, property(lambda each: each._renamed)):
        client.middleware()
    [message] = caplog.messages
    assert message.startswith(f"aiohttp: cannot {feature}")


def test_an_unknown_aiohttp_follows_no_redirect_in_plaintext(
    start: Start, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    relay = start("web")
    renamed = property(lambda response: vars(response).setdefault("renamed", response._headers))
    monkeypatch.setattr(aiohttp.ClientResponse, "headers", renamed)
    with ExitStack() as stack, pytest.raises(RollcallError, match=r"^aiohttp: cannot keep a redirect"):
        sender("aiohttp", client, stack)("GET", "http://web/307", headers={"Move-To": f"{relay_url(relay)}/a"})
    assert (set(relay.callers.values()), len(relay.arrivals)) == ({"front"}, 1)


def relay_url(relay: Relay) -> str:
    return f"http://127.0.0.1:{relay.server_port}"


def test_a_redirect_to_an_instance_keeps_tls(start: Start, rules: Rules, connect: Connect) -> None:
    first, second, send = start("web"), start("web"), connect()
    rules.set(ENFORCE, first.server_port, second.server_port)
    for location in ("/a", f"{relay_url(first)}/a", relay_url(second), f"//127.0.0.1:{first.server_port}?a"):
        assert send("GET", "http://web/307", headers={"Move-To": location}).status_code == 200
    assert (set(first.callers.values()), len(first.arrivals), second.connections) == ({"front"}, 8, 0)


def test_a_redirect_to_a_name_of_the_service_keeps_tls(start: Start, connect: Connect) -> None:
    relay = start("web")
    headers = {"Move-To": f"http://localhost:{relay.server_port}/a"}
    connect(host_header="localhost")("GET", "http://web/307", headers=headers)
    connect()("GET", "http://web/307", headers={"Host": "localhost", **headers})
    assert (set(relay.callers.values()), len(relay.arrivals)) == ({"front"}, 4)


def test_a_redirect_back_from_other_hosts_keeps_tls(start: Start, connect: Connect) -> None:
    relay, send = start("web"), connect()
    with Backend() as login:
        try:
            other = f"http://127.0.0.1:{login.server_port}"
            back = f"{other}/to/{quote(relay_url(relay), safe='')}"
            for location in (back, f"{other}/to/{quote(back, safe='')}"):
                assert relay.caller(send("GET", "http://web/307", headers={"Move-To": location})) == "front"
            # Only the redirects that began at the service return to it.
            assert relay.caller(send("GET", back.replace("127.0.0.1", "localhost", 1))) == "plaintext"
        finally:
            login.shutdown()


def test_changed_files_apply_to_the_next_call(
    start: Start, connect: Connect, files: dict[str, Any], caplog: pytest.LogCaptureFixture
) -> None:
    relay, send = start("web"), connect()
    assert relay.caller(send("GET", "http://web/")) == "front"
    replace(files["identity"], issue("broken")[0], issue("broken")[1])
    assert [relay.caller(send("GET", "http://web/")) for _ in range(2)] == ["front"] * 2
    assert (caplog.text.count("keeping the last identity"), relay.connections) == (1, 1)
    replace(files["identity"], *issue("renewed"))
    assert relay.caller(send("GET", "http://web/")) == "renewed"
    replace(files["identity_roots"], OTHER_ROOT.cert_pem.bytes())
    with pytest.raises(FAILURES, match="CERTIFICATE_VERIFY_FAILED"):
        send("GET", "http://web/")


@pytest.mark.parametrize("kind", ["httpx", "httpx2-async", "requests"])
def test_a_renewal_closes_idle_connections(start: Start, client: Client, files: dict[str, Any], kind: str) -> None:
    relay = start("web")
    gc.disable()
    with ExitStack() as stack:
        stack.callback(gc.enable)
        send = sender(kind, client, stack)
        send("GET", "http://web/")
        replace(files["identity"], *issue("renewed"))
        send("GET", "http://web/")
        until(lambda: [relay.callers[port] for port in relay.open.copy()] == ["renewed"])


def test_a_renewal_lets_a_download_finish(start: Start, client: Client, files: dict[str, Any]) -> None:
    start("web")
    http = httpx.Client(transport=client.transport(), timeout=TIMEOUT)
    with http, http.stream("GET", "http://web/body/complete") as response:
        replace(files["identity"], *issue("renewed"))
        http.get("http://web/")
        assert response.read() == b"123456789"


@pytest.mark.parametrize("kind", ["httpx", "requests"])
def test_no_call_fails_during_changes(
    start: Start, rules: Rules, client: Client, files: dict[str, Any], pool: Executor, kind: str
) -> None:
    relay, stop = start("web"), threading.Event()
    with ExitStack() as stack:
        send, seen = sender(kind, client, stack), set()

        def call() -> None:
            while not stop.is_set():
                seen.add(relay.caller(send("POST", "http://web/", content=b"order")))

        send("GET", "http://web/")
        callers = [pool.submit(call) for _ in range(3)]
        stack.callback(lambda: [each.result() for each in callers])
        stack.callback(stop.set)
        for step, mode in enumerate((OPEN, REPORT, ENFORCE, ENFORCE, OPEN)):
            replace(files["identity"], *issue(f"v{step}"))
            seen.clear()
            rules.set(mode, relay.server_port)
            expected = "plaintext" if mode == OPEN else f"v{step}"
            until(lambda: expected in seen or any(each.done() for each in callers))  # noqa: B023


def test_only_a_cluster_that_sets_a_rule_replaces_it(start: Start, rules: Rules, client: Client) -> None:
    port = start("web").server_port
    assert client.pick("web").tls
    rules.set(None, port, cluster="restored")
    assert client.pick("web").tls
    assert client.pick("web", tags=["other"]).tls
    rules.set(OPEN, port, cluster="restored")
    assert not client.pick("web").tls


@pytest.mark.parametrize("modes", [(ENFORCE, None), (None, ENFORCE)])
def test_the_cache_has_the_held_rule(
    rules: Rules, client: Client, cluster: Cluster, tmp_path: Path, modes: tuple[Any, Any]
) -> None:
    rules.set(modes[0], 1)
    client.pick("web")
    rules.set(modes[1], 2, cluster="restored")
    client.close()
    del cluster.automatic["Follow"]
    limits.CACHE_AFTER = limits.STALE_AFTER = 0
    with Client(cluster.addresses, timeout=TIMEOUT, cache=tmp_path / "cache") as later, pytest.raises(AccessError):
        later.pick("web")


def test_a_new_rule_leaves_the_kept_targets_in_the_cache(
    rules: Rules, client: Client, cluster: Cluster, files: dict[str, Any], tmp_path: Path
) -> None:
    rules.set(None, 1)
    client.pick("web")
    rules.set(ENFORCE, 2, cluster="restored")
    client.close()
    del cluster.automatic["Follow"]
    limits.CACHE_AFTER = limits.STALE_AFTER = 0
    with Client(cluster.addresses, timeout=TIMEOUT, cache=tmp_path / "cache", **files) as later:
        pick = later.pick("web")
        assert (pick.target.port, bool(pick.tls)) == (1, True)


def test_a_restart_after_a_restore_keeps_the_rule(
    rules: Rules, client: Client, cluster: Cluster, tmp_path: Path
) -> None:
    rules.set(ENFORCE, 1)
    client.pick("web")
    client.close()
    Rules(cluster).set(None, 2, cluster="restored")
    with Client(cluster.addresses, timeout=TIMEOUT, cache=tmp_path / "cache") as later, pytest.raises(AccessError):
        later.pick("web")


def test_a_lagging_member_keeps_the_rule(cluster: Cluster, files: dict[str, Any], tmp_path: Path) -> None:
    for revision, mode in ((100, ENFORCE), (50, None), (60, OPEN)):
        Rules(cluster, revision).set(mode, 1)
        with Client(cluster.addresses, timeout=TIMEOUT, cache=tmp_path / "cache", **files) as client:
            assert client.pick("web").tls
            assert client.pick("web", tags=[str(revision)]).tls
    Rules(cluster, 101).set(None, 1)
    with Client(cluster.addresses, timeout=TIMEOUT, cache=tmp_path / "cache", **files) as client:
        assert not client.pick("web").tls


def test_a_lagging_member_strengthens_the_rule(cluster: Cluster, files: dict[str, Any], tmp_path: Path) -> None:
    for revision, mode, is_secure in ((100, OPEN, False), (50, ENFORCE, True), (60, None, True), (101, None, False)):
        Rules(cluster, revision).set(mode, 1)
        with Client(cluster.addresses, timeout=TIMEOUT, cache=tmp_path / "cache", **files) as client:
            assert bool(client.pick("web").tls) == is_secure


def test_a_pick_has_a_context(start: Start, client: Client) -> None:
    address = "127.0.0.1", start("web").server_port
    web, pay = client.pick("web").tls, client.pick("pay").tls
    assert web is not None
    assert pay is not None
    assert (web.identity, client.pick("web").tls) == (spiffe("web"), web)
    with web.context.wrap_socket(socket.create_connection(address)) as connection:
        connection.sendall(b"GET / HTTP/1.1\r\nHost: web\r\n\r\n")
        connection.recv(1)
        session = connection.session
    with pytest.raises(ssl.SSLCertVerificationError):
        pay.context.wrap_socket(socket.create_connection(address), session=session)
    with socket.socket() as unconnected, pytest.raises(OSError, match="not connected"):
        pay.context.wrap_socket(unconnected)


@lru_cache(maxsize=100)
def channel(target: Target, tls: CallTls | None) -> grpc.Channel:
    if tls is None:
        return grpc.insecure_channel(target.authority)
    return grpc.secure_channel(target.authority, **tls.grpc_arguments())


def test_httpx_keeps_http2_without_tls(rules: Rules, client: Client) -> None:
    server = grpc.server(ThreadPoolExecutor(1), options=[("grpc.so_reuseport", 0)])
    chain, key = issue("web")
    port = server.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([(key, chain)]))
    server.start()
    try:
        rules.set(ENFORCE, port)
        with httpx.Client(transport=client.transport(base=httpx.HTTPTransport(http1=False, http2=True))) as caller:
            headers = {"content-type": "application/grpc", "te": "trailers"}
            assert caller.post("http://web/test/Who", headers=headers).http_version == "HTTP/2"
    finally:
        server.stop(None).wait()


def test_grpcio(rules: Rules, client: Client, files: dict[str, Any]) -> None:
    def caller(_: bytes, context: grpc.ServicerContext) -> bytes:
        peer: Any = context.auth_context()
        return b"".join(peer.get("peer_spiffe_id", []))

    def call(service: str) -> str:
        pick = client.pick(service)
        with pick as target:
            method: Any = channel(target, pick.tls).unary_unary("/test/Who")
            return str(method(b"", timeout=TIMEOUT), "ascii")

    handler = grpc.method_handlers_generic_handler("test", {"Who": grpc.unary_unary_rpc_method_handler(caller)})
    server = grpc.server(ThreadPoolExecutor(2), [handler], options=[("grpc.so_reuseport", 0)])
    chain, key = issue("web")
    plain = server.add_insecure_port("127.0.0.1:0")
    port = server.add_secure_port(
        "127.0.0.1:0", grpc.ssl_server_credentials([(key, chain)], ROOT.cert_pem.bytes(), True)
    )
    server.start()
    try:
        rules.set(OPEN, plain)
        assert call("web") == ""
        rules.set(ENFORCE, port)
        assert call("web") == spiffe("front")
        with pytest.raises(grpc.RpcError, match=r"(?i)name"):
            call("pay")
        replace(files["identity"], *issue("renewed"))
        assert call("web") == spiffe("renewed")
        replace(files["identity_roots"], OTHER_ROOT.cert_pem.bytes())
        with pytest.raises(grpc.RpcError, match="CERTIFICATE_VERIFY_FAILED"):
            call("web")
    finally:
        channel.cache_clear()
        server.stop(None).wait()


def test_an_intermediate_as_the_root(start: Start, client: Client, files: dict[str, Any]) -> None:
    intermediate = ROOT.create_child_ca()
    replace(files["identity_roots"], intermediate.cert_pem.bytes())
    with ExitStack() as stack:
        send = sender("httpx", client, stack)
        assert start("web", root=intermediate).caller(send("GET", "http://web/")) == "front"


def test_files_of_other_issuers(
    start: Start, rules: Rules, cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    limits.IDENTITY_CHECK = 0
    relay, data = start("web"), tmp_path / "data"
    for variable, name in (("", "tls.crt"), ("_KEY", "tls.key"), ("_ROOTS", "ca.crt")):
        monkeypatch.setenv(f"ROLLCALL_IDENTITY{variable}", str(data / name))
    with Client(cluster.addresses, timeout=TIMEOUT) as client, ExitStack() as stack:
        send = sender("httpx", client, stack)
        with pytest.raises(FAILURES, match=r"^identity: cannot read .*tls\.crt"):
            send("GET", "http://web/")
        rules.set(None, relay.server_port)
        assert relay.caller(send("GET", "http://web/")) == "plaintext"
        rules.set(REPORT, relay.server_port)
        for version in ("first", "second"):
            (tmp_path / version).mkdir()
            contents = (*issue(version, pkcs1=True), ROOT.cert_pem.bytes())
            for name, content in zip(("tls.crt", "tls.key", "ca.crt"), contents, strict=True):
                replace(tmp_path / version / name, content)
            (tmp_path / "link").symlink_to(version)
            (tmp_path / "link").replace(data)
            assert relay.caller(send("GET", "http://web/")) == version


@pytest.mark.parametrize(
    ("options", "field"),
    [
        ({"identity": "a"}, "identity_roots"),
        ({"identity_key": "a"}, "identity"),
        ({"identity_roots": "a"}, "identity"),
        ({"identity": "a", "identity_key": "-----BEGIN", "identity_roots": "a"}, "identity_key"),
    ],
)
def test_incomplete_options(options: dict[str, Any], field: str) -> None:
    with pytest.raises(InvalidArgumentError, match=f"^{field}: "):
        Client("127.0.0.1:1", **options)


def test_an_identity_option_ignores_the_key_of_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ROLLCALL_IDENTITY_KEY", "-----BEGIN")
    Client("127.0.0.1:1", identity="a", identity_roots="a").close()


PROGRAM = """
import ssl, sys, requests, rollcall_client
with rollcall_client.Client(sys.argv[1], timeout=60, identity=sys.argv[2], identity_roots=sys.argv[3]) as client:
    session = requests.Session()
    session.mount("http://", client.adapter())
    print(session.get("http://web/").status_code)
"""


@pytest.mark.parametrize(
    "patch", ["from gevent import monkey; monkey.patch_all()", "import truststore; truststore.inject_into_ssl()"]
)
def test_a_replaced_ssl_module(
    start: Start, rules: Rules, cluster: Cluster, files: dict[str, Any], tmp_path: Path, patch: str
) -> None:
    pytest.importorskip(patch.split()[1].rstrip(";"))
    foreign, right = start("web", root=OTHER_ROOT), start("web")
    rules.set(ENFORCE, foreign.server_port, right.server_port)
    OTHER_ROOT.cert_pem.write_to_path(tmp_path / "system")
    command = [sys.executable, "-c", patch + PROGRAM, cluster.addresses[0], *files.values()]
    environment = {**os.environ, "SSL_CERT_FILE": str(tmp_path / "system")}
    output = subprocess.check_output(command, env=environment, timeout=TIMEOUT)
    assert (output, foreign.arrivals, len(right.arrivals)) == (b"200\n", [], 1)
