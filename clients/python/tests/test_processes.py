import asyncio
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from unittest.mock import Mock, patch

import pytest
import requests
from backend import Backend
from scripted import TIMEOUT, Cluster, batch, target, until, written

from rollcall_client import (
    Client,
    _serving,
)
from rollcall_client import _limits as limits
from rollcall_client import _wire as wire
from rollcall_client._config import Address
from rollcall_client._keeper import _accepts
from rollcall_client._listeners import default_address, own_listeners, reaches

GEVENT = "from gevent import monkey; monkey.patch_all()"
WITHOUT_FORK_HOOKS = "import asyncio, os, random; os.register_at_fork = lambda **_: None"


@contextmanager
def running(
    name: str, cluster: Cluster, prelude: str = "", stdin: int | None = None
) -> Iterator[subprocess.Popen[str]]:
    program = str(Path(__file__).with_name("programs.py"))
    code = f"{prelude}\nimport runpy; runpy.run_path({program!r}, run_name='__main__')"
    command = [sys.executable, "-Wignore::DeprecationWarning", "-c", code, name, *cluster.addresses]
    with subprocess.Popen(command, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.parametrize("program", ["calls_and_closes", "calls_and_exits"])
def test_a_short_program_reports_its_calls(cluster: Cluster, program: str) -> None:
    with running(program, cluster) as process:
        cluster.answer(target("a"))
        report = cluster.take("ReportCalls").respond()
        assert [(each.id, each.calls, each.errors) for each in report.instances] == [("a", 1, 1)]
        assert process.communicate(timeout=TIMEOUT) == ("", "")
    assert cluster.calls["ReportCalls"].empty()


@pytest.mark.parametrize("prelude", ["", GEVENT, WITHOUT_FORK_HOOKS], ids=["threads", "gevent", "uwsgi"])
def test_a_forked_child_works_and_leaves_the_parent_alone(cluster: Cluster, backend: Backend, prelude: str) -> None:
    with running("fork", cluster, prelude) as process:
        session, _ = cluster.open_session()
        written(session, incarnation=1)
        cluster.take("GrantLease").respond(lease_id=3)
        cluster.take("Lock").respond(fence=1)
        for reader in ("parent", "child"):
            batch(cluster.take("Watch"), "SNAPSHOT", 1, reader=reader)
            call = cluster.take("Follow")
            call.send(follow_id=call.take().follow_id, targets=[target("a", backend.server_port)])
            assert (call.peer == session.peer) == (reader == "parent")
        assert written(session).operations[0].HasField("retire")
        assert "Traceback" not in process.communicate(timeout=TIMEOUT)[1]
        assert process.returncode == 0
    assert cluster.calls["Session"].empty()
    assert cluster.calls["RenewLease"].empty()


def test_a_child_starts_from_its_parents_data_in_an_outage(cluster: Cluster) -> None:
    with running("fork_in_outage", cluster) as process:
        batch(cluster.take("Watch"), "SNAPSHOT", 1, reader="parent")
        call = cluster.take("Follow")
        call.send(follow_id=call.take().follow_id, targets=[target("a")])
        assert "Traceback" not in process.communicate(timeout=TIMEOUT)[1]
        assert process.returncode == 0


def test_greenlets_wait_together_and_see_no_event_loop(cluster: Cluster) -> None:
    with running("greenlets", cluster, GEVENT) as process:
        cluster.take("Watch").fail()  # The background thread logs this.
        watch, call = cluster.take("Watch"), cluster.take("Follow")
        batch(watch, "SNAPSHOT", 1)
        call.send(follow_id=call.take().follow_id, targets=[target("a")])
        assert process.communicate(timeout=TIMEOUT)[1] == ""
        assert process.returncode == 0


@pytest.mark.parametrize("program", ["serve", "serve_without_lifespan"])
def test_uvicorn_serves_until_the_instance_has_retired(cluster: Cluster, program: str) -> None:
    with running(program, cluster) as process:
        call, _ = cluster.open_session()
        port = written(call, incarnation=1).operations[0].register.instance.endpoints[0].port
        url = f"http://127.0.0.1:{port}"
        until(lambda: requests.get(f"{url}/registered", timeout=TIMEOUT).json())
        process.terminate()
        assert call.take().write.operations[0].HasField("retire")
        assert requests.get(f"{url}/stopping", timeout=TIMEOUT).json() is False
        call.send(written=wire.SessionWritten(sequence=2, results=[wire.SessionResult()]))
        assert process.communicate(timeout=TIMEOUT)[1] == ""
        assert process.returncode in (0, -signal.SIGTERM)


@pytest.mark.parametrize("program", ["aiohttp_with_lifespan", "aiohttp_without_lifespan"])
def test_a_server_whose_stop_cannot_be_delayed_causes_a_warning(cluster: Cluster, program: str) -> None:
    with running(program, cluster) as process:
        assert any("closes its port before the instance retires" in line for line in process.stderr or ())


def test_the_lifespan_waits_for_the_port(client: Client, cluster: Cluster, caplog: pytest.LogCaptureFixture) -> None:
    limits.LISTEN_WARNING = 0

    async def main(listener: socket.socket) -> None:
        async with client.lifespan("web", 80, listen=f"127.0.0.1:{listener.getsockname()[1]}")():
            await asyncio.to_thread(until, lambda: "nothing listens" in caplog.text)
            assert cluster.calls["Session"].empty()
            listener.listen()
            await asyncio.to_thread(cluster.take, "Session")

    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        asyncio.run(main(listener))


def test_the_lifespan_starts_nothing_under_rollcall_run(
    client: Client, backend: Backend, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ROLLCALL_RUN", "1")

    async def main() -> None:
        async with client.lifespan("web", backend.server_port)():
            assert len(asyncio.all_tasks()) == 1

    asyncio.run(main())


@pytest.mark.parametrize("program", ["without_server", "under_pytest"])
def test_a_test_does_not_register_the_port_of_another_process(cluster: Cluster, program: str) -> None:
    with running(program, cluster) as process:
        assert any("nothing listens" in line for line in process.stderr or ())
    assert cluster.calls["Session"].empty()


def test_the_probe_of_the_port_ends_although_a_fork_has_copied_it(monkeypatch: pytest.MonkeyPatch) -> None:
    connect = asyncio.open_connection

    async def connect_and_copy(host: str, port: int) -> object:
        reader, writer = await connect(host, port)
        stack.enter_context(writer.get_extra_info("socket").dup())
        return reader, writer

    monkeypatch.setattr(asyncio, "open_connection", connect_and_copy)
    limits.CONNECT_TIMEOUT = TIMEOUT
    with socket.create_server(("127.0.0.1", 0)) as listener, ExitStack() as stack:
        assert asyncio.run(_accepts([Address(*listener.getsockname())]))
        probe = stack.enter_context(listener.accept()[0])
        probe.settimeout(TIMEOUT)
        assert probe.recv(1) == b""


def test_a_server_registers_the_port_of_its_proxy(cluster: Cluster) -> None:
    with running("behind_proxy", cluster):
        cluster.take("Session")


def test_workers_replace_each_other_and_the_last_one_retires(cluster: Cluster) -> None:
    def start() -> subprocess.Popen[str]:
        process = stack.enter_context(running("worker", cluster, stdin=listener.fileno()))
        assert process.stdout
        assert process.stdout.readline() == "joined\n"
        return process

    with socket.create_server(("127.0.0.1", 0)) as listener, ExitStack() as stack:
        first = start()
        written(cluster.open_session()[0], incarnation=1)
        second = start()
        assert cluster.calls["Session"].empty()
        first.kill()
        former, _ = cluster.open_session()
        written(former, incarnation=2)
        third = start()
        second.terminate()
        last, _ = cluster.open_session()
        written(last, incarnation=3)
        assert not former.input_ended
        former.send(lost=wire.SessionLost(incarnation=3))
        assert second.communicate(timeout=TIMEOUT)[1] == ""
        assert former.requests.empty()
        third.terminate()
        assert written(last).operations[0].HasField("retire")
        assert third.wait(TIMEOUT) == -signal.SIGTERM


def test_no_worker_takes_a_lost_id_back(cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        running("worker", cluster, stdin=listener.fileno()) as first,
    ):
        call, _ = cluster.open_session()
        written(call, incarnation=1)
        with running("worker", cluster, stdin=listener.fileno()) as second:
            assert second.stdout
            assert second.stdout.readline() == "joined\n"
            call.send(lost=wire.SessionLost(incarnation=2))
            until(lambda: any(file.stat().st_size for file in tmp_path.glob("*.lock")))
            for worker in first, second:
                worker.terminate()
                worker.wait(TIMEOUT)
    assert cluster.calls["Session"].empty()


def test_an_address_without_a_listener_is_reported(
    client: Client, cluster: Cluster, backend: Backend, caplog: pytest.LogCaptureFixture
) -> None:
    async def main() -> None:
        async with client.lifespan("web", backend.server_port, address="::1", ttl=3600)():
            call, _ = await asyncio.to_thread(cluster.open_session)
            written(call, incarnation=1)
            until(lambda: "web is registered at ::1, but listens on 127.0.0.1" in caplog.text)
            await client.aclose()

    asyncio.run(main())


@pytest.mark.parametrize(
    ("host", "default", "reached"),
    [
        ("127.0.0.1", "", []),
        ("0.0.0.0", "", ["192.0.2.1"]),
        ("::", "", ["::1"]),
        ("192.0.2.1", "192.0.2.1", ["192.0.2.1"]),
    ],
)
def test_the_bound_host_decides_the_addresses(host: str, default: str, reached: list[str]) -> None:
    bound = [Address(host, 80)]
    assert default_address(bound) == default
    assert [each for each in ("192.0.2.1", "::1") if reaches(each, bound)] == reached


def test_the_search_for_listeners_leaves_them_blocking(backend: Backend, request: pytest.FixtureRequest) -> None:
    request.addfinalizer(lambda: socket.setdefaulttimeout(None))
    socket.setdefaulttimeout(TIMEOUT)
    assert Address("127.0.0.1", backend.server_port) in (own_listeners() or ())
    assert os.get_blocking(backend.fileno())


@pytest.mark.parametrize("former", [signal.SIG_DFL, None])
def test_a_native_handler_of_sigurg_stays(former: object) -> None:
    """`getsignal` returns None for a handler that a host program set before it started Python."""
    with patch("signal.getsignal", return_value=former), patch("signal.signal") as replace:
        _serving._delay_signals(Mock())
    assert (signal.SIGURG in [call.args[0] for call in replace.call_args_list]) == (former is not None)
