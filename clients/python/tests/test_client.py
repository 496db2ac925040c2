import asyncio
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Executor
from contextvars import ContextVar
from pathlib import Path
from queue import Queue
from typing import Any

import grpc
import pytest
import trustme
from cryptography import x509
from scripted import TIMEOUT, Call, Cluster, batch, header, until

from rollcall_client import (
    Client,
    ClosedError,
    InvalidArgumentError,
    UnavailableError,
)
from rollcall_client import _limits as limits
from rollcall_client import _wire as wire


@pytest.mark.parametrize(
    ("field", "options"),
    [
        ("servers", {"servers": "http://127.0.0.1:7400"}),
        ("servers", {"servers": []}),
        ("servers", {"servers": "127.0.0.1:70000"}),
        ("servers", {"servers": "member.invalid:7400", "token": "hunter2"}),
        ("namespace", {"namespace": "Staging"}),
        ("id", {"id": "a b"}),
        ("zone", {"zone": "z" * 65}),
        ("timeout", {"timeout": float("nan")}),
        ("token", {"token": "hunter2\nx"}),
        ("token_file", {"token_file": "hunter2"}),
        ("token_file", {"token": "hunter2", "token_file": __file__}),
        ("ca", {"ca": "-----BEGIN nonsense"}),
        ("pass_over_slow", {"pass_over_slow": "false"}),
        ("key", {"certificate": __file__}),
    ],
)
def test_invalid_options_are_rejected_before_connecting(field: str, options: dict[str, Any]) -> None:
    with pytest.raises(InvalidArgumentError) as raised:
        Client(**options)
    assert raised.value.field == field
    assert "hunter2" not in str(raised.value)


@pytest.mark.parametrize(
    ("field", "action"),
    [
        ("port", lambda client: client.register("web", "80")),
        ("verison", lambda client: client.register("web", 80, verison="v1")),
        ("metadata", lambda client: client.register("web", 80, metadata={"a": 1})),
        ("on_lost", lambda client: client.register("web", 80, on_lost=asyncio.sleep)),
        ("address", lambda client: client.lifespan("web", 80, address="0.0.0.0")),
        ("service", lambda client: client.pick("Web")),
        ("tags", lambda client: client.transport(tags="blue")),
        ("status", lambda client: client.register("web", 80, status="ready")),
        ("check", lambda client: client.register("web", 80, check="/health")),
        ("endpoints", lambda client: client.register("web", 80, endpoints=[81])),
        ("endpoint", lambda client: client.instances("web", endpoint="admin")),
        ("host_header", lambda client: client.adapter(host_header="http://web")),
        ("server_name", lambda client: client.pick("web", server_name="web")),
        ("value", lambda client: client.put_setting("shop/size", 1)),
        ("prefix", lambda client: client.settings(None)),
        ("name", lambda client: client.lock("")),
        ("ttl", lambda client: client.lock("report", ttl=0.5)),
    ],
)
def test_invalid_arguments_name_their_field(client: Client, field: str, action: Callable[[Client], object]) -> None:
    with pytest.raises(InvalidArgumentError, match=f"^{field}: "):
        action(client)


WAITS: dict[str, Callable[[Client], object]] = {
    "Follow": lambda client: client.pick("web"),
    "Watch": lambda client: client.settings("shop/"),
    "Registry/Watch": lambda client: client.watch("web"),
    "Session": lambda client: client.register("web", 80),
    "GrantLease": lambda client: client.lock("report").acquire(),
}


@pytest.mark.parametrize("method", WAITS)
def test_no_first_wait_is_endless(cluster: Cluster, method: str) -> None:
    with Client(cluster.addresses, timeout=0.05) as client, pytest.raises(UnavailableError, match="rollcall status"):
        WAITS[method](client)


@pytest.mark.parametrize("method", WAITS)
def test_close_ends_waits_calls_and_threads(client: Client, cluster: Cluster, pool: Executor, method: str) -> None:
    pending = pool.submit(WAITS[method], client)
    call = cluster.take(method)
    client.close()
    assert "rollcall" not in [thread.name for thread in threading.enumerate()]
    assert isinstance(pending.exception(), ClosedError)
    until(lambda: not call.context.is_active())
    with pytest.raises(ClosedError):
        WAITS[method](client)


def test_pauses_grow_and_obey_retry_info(
    client: Client, cluster: Cluster, pool: Executor, monkeypatch: pytest.MonkeyPatch
) -> None:
    limits.BACKOFF_MIN = 0.05
    pauses: Queue[float] = Queue()
    sleep = asyncio.sleep

    async def record(seconds: float) -> None:
        pauses.put(seconds)
        await sleep(0)

    monkeypatch.setattr(asyncio, "sleep", record)
    pool.submit(WAITS["Watch"], client)
    assert pauses.get(timeout=TIMEOUT) == limits.STALE_AFTER
    for longest in (0.1, 0.2, 0.1, 0.4, 0.1, 0.8, 0.1, 1.6, 0.1, 2):
        cluster.take("Watch").fail()
        assert longest / 2 <= pauses.get(timeout=TIMEOUT) <= longest
    cluster.take("Watch").fail("RESOURCE_EXHAUSTED", "OVERLOADED", wire.RetryInfo(retry_delay={"seconds": 7}))
    assert pauses.get(timeout=TIMEOUT) == 7


def test_streams_share_a_connection_up_to_its_limit(client: Client, cluster: Cluster, pool: Executor) -> None:
    limits.STREAMS_PER_CONNECTION = 2
    peers = []
    for method in ("Follow", "Watch", "GrantLease"):
        pool.submit(WAITS[method], client)
        peers.append(cluster.take(method).peer)
    assert peers[0] == peers[1] != peers[2]


def test_the_client_returns_to_a_preferred_member(
    cluster: Cluster, pool: Executor, monkeypatch: pytest.MonkeyPatch
) -> None:
    limits.PREFERRED_PROBE = 0.01
    near, far = cluster.addresses
    monkeypatch.setenv("ROLLCALL_SERVER", far)
    monkeypatch.setenv("ROLLCALL_PREFERRED_SERVER", near)
    with Client() as client:
        pool.submit(client.pick, "web")
        first = cluster.take("Follow")
        first.fail()
        second = cluster.take("Follow")
        cluster.take("Check").respond(status="SERVING")

        def has_returned() -> bool:
            second.send(header=header())
            return not cluster.calls["Follow"].empty()

        until(has_returned)
        assert [first.member, second.member, cluster.take("Follow").member] == [near, far, near]


@pytest.fixture
def authority() -> trustme.CA:
    return trustme.CA()


@pytest.fixture
def secure(authority: trustme.CA) -> Iterator[Cluster]:
    own = authority.issue_cert("127.0.0.1")
    pair = own.private_key_pem.bytes(), own.cert_chain_pems[0].bytes()
    cluster = Cluster(1, grpc.ssl_server_credentials([pair], authority.cert_pem.bytes(), require_client_auth=True))
    yield cluster
    cluster.stop()


def test_renewed_credentials_are_read_again(
    authority: trustme.CA, secure: Cluster, pool: Executor, tmp_path: Path
) -> None:
    identity, token = tmp_path / "identity", tmp_path / "token"

    def issue(name: str) -> None:
        pem = authority.issue_cert(name).private_key_and_cert_chain_pem.bytes().decode()
        identity.write_text(pem, "utf-8-sig", newline="\r\n")
        token.write_text(f"{name}\n", "utf-8-sig", newline="\r\n")

    def expect(name: str) -> Call:
        call = secure.take("Follow")
        assert dict(call.context.invocation_metadata())["authorization"] == f"Bearer {name}"
        assert list(call.context.peer_identities() or ()) == [name.encode()]
        return call

    issue("first")
    ca = authority.cert_pem.bytes().decode()
    with Client(secure.addresses, ca=ca, certificate=identity, key=identity, token_file=token) as client:
        pool.submit(client.pick, "web")
        call = expect("first")
        identity.unlink()
        token.write_text("")
        call.fail()
        call = expect("first")
        issue("second")
        call.fail("UNAUTHENTICATED", "UNAUTHENTICATED")
        expect("second")


def test_a_member_of_another_authority_gets_no_request(
    authority: trustme.CA, secure: Cluster, pool: Executor, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("DEBUG", "rollcall_client")
    pem = authority.issue_cert("me").private_key_and_cert_chain_pem.bytes().decode()
    with Client(secure.addresses, ca=trustme.CA().cert_pem.bytes().decode(), certificate=pem, key=pem) as client:
        pool.submit(client.pick, "web")
        until(lambda: "CERTIFICATE_VERIFY_FAILED" in caplog.text)
    assert secure.calls["Follow"].empty()


@pytest.mark.parametrize(
    ("name", "host", "trusted", "accepted"),
    [
        ("rollcall://member/a", "127.0.0.1", True, True),
        ("rollcall://member/a", "127.0.0.1", False, False),
        ("rollcall://client/a", "127.0.0.1", True, False),
        ("localhost", "localhost", True, True),
        ("other.invalid", "localhost", True, False),
        ("::1", "127.0.0.1", True, False),
    ],
)
def test_a_certificate_must_name_a_member_or_the_host(
    request: pytest.FixtureRequest, name: str, host: str, trusted: bool, accepted: bool
) -> None:
    authority, caplog, pool, monkeypatch = map(request.getfixturevalue, ("authority", "caplog", "pool", "monkeypatch"))
    caplog.set_level("DEBUG", "rollcall_client")
    if "://" in name:  # trustme has no option for URIs.
        monkeypatch.setattr(trustme, "_identity_string_to_x509", x509.UniformResourceIdentifier)
    own = (authority if trusted else trustme.CA()).issue_cert(name)
    cluster = Cluster(1, grpc.ssl_server_credentials([(own.private_key_pem.bytes(), own.cert_chain_pems[0].bytes())]))
    request.addfinalizer(cluster.stop)
    with Client(cluster.addresses[0].replace("127.0.0.1", host), ca=authority.cert_pem.bytes().decode()) as client:
        pool.submit(client.pick, "web")
        until(lambda: "CERTIFICATE_VERIFY_FAILED" in caplog.text or not cluster.calls["Follow"].empty())
    assert cluster.calls["Follow"].empty() != accepted


def test_the_debug_log_has_no_token(cluster: Cluster, pool: Executor, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("DEBUG")
    with Client(cluster.addresses, token="hunter2") as client:
        pool.submit(client.pick, "web")
        cluster.take("Follow")
    assert "hunter2" not in caplog.text
    assert "hpack" not in caplog.text
    caplog.clear()


def test_an_outage_and_its_end_are_logged_once(
    client: Client, cluster: Cluster, pool: Executor, caplog: pytest.LogCaptureFixture
) -> None:
    pool.submit(client.pick, "web")
    for _ in range(6):
        cluster.take("Follow").fail()
    cluster.answer()
    assert [each.partition(" (")[0] for each in caplog.messages] == [
        "no member is available",
        "a member is available again",
    ]


def test_background_work_is_outside_the_callers_trace(client: Client, cluster: Cluster) -> None:
    trace = ContextVar("trace", default="none")
    trace.set("request")
    cluster.automatic["Watch"] = lambda call: batch(call, "SNAPSHOT", 1)
    assert client.settings("shop/", parse=lambda _: trace.get()).get() == "none"
