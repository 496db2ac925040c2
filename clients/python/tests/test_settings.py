import asyncio
from concurrent.futures import Executor
from contextlib import nullcontext
from pathlib import Path
from queue import Queue
from unittest.mock import Mock

import pytest
from scripted import TIMEOUT, Cluster, batch, entries, header, target, until

from rollcall_client import (
    Client,
)
from rollcall_client import _limits as limits
from rollcall_client import _wire as wire
from rollcall_client._callbacks import listener


def test_half_a_batch_is_dropped_and_the_watch_resumes(client: Client, cluster: Cluster, pool: Executor) -> None:
    changes: Queue[dict[str, str]] = Queue()
    pending = pool.submit(lambda: client.settings("shop/", on_change=changes.put))
    call = cluster.take("Watch")
    batch(call, "SNAPSHOT", 5, True, a="1")
    batch(call, "SNAPSHOT", 5, False, **{"b": "ü", "b/.next": "2", ".schema": "{}"})
    assert pending.result().get() == {"a": "1", "b": "ü"}
    batch(call, "DELTA", 6, True, a="half")
    call.fail()
    call = cluster.take("Watch")
    request = call.take()
    assert (request.resume_revision, request.cluster_id) == (5, "one")
    call.send(kind=99, entries=entries(a="unknown"))
    call.send(kind=wire.CONFIG_BATCH_KIND_DELTA, entries=[wire.ConfigEntry(key="shop/b", deleted=True)])
    assert changes.get(timeout=TIMEOUT) == {"a": "1"}
    batch(call, "RESET", 1, c="3")
    assert changes.get(timeout=TIMEOUT) == {"c": "3"}
    pending.result().close()
    until(lambda: not call.context.is_active())


def test_an_invalid_change_keeps_the_last_value(
    client: Client, cluster: Cluster, caplog: pytest.LogCaptureFixture
) -> None:
    async def main() -> None:
        events: asyncio.Queue[object] = asyncio.Queue()
        pending = asyncio.create_task(
            client.asettings("shop/", parse=lambda values: int(values["a"]), on_change=events.put, on_error=events.put)
        )
        call = await asyncio.to_thread(cluster.take, "Watch")
        batch(call, "SNAPSHOT", 1, a="1")
        settings = await pending
        batch(call, "DELTA", 2, a="hunter2")
        assert isinstance(await events.get(), ValueError)
        assert settings.get() == 1
        batch(call, "DELTA", 3, a="3")
        assert await events.get() == 3

    asyncio.run(asyncio.wait_for(main(), TIMEOUT))
    assert "hunter2" not in caplog.text


def test_invalid_first_values_raise_the_error_of_the_parser(client: Client, cluster: Cluster) -> None:
    cluster.automatic["Watch"] = lambda call: batch(call, "SNAPSHOT", 1)
    with pytest.raises(KeyError):
        client.settings("shop/", parse=lambda values: values["a"])


@pytest.mark.parametrize(("silence", "age_ms"), [(0.3, 0), (600, 601_000)])
def test_a_silent_or_outdated_member_is_left(
    client: Client, cluster: Cluster, pool: Executor, silence: float, age_ms: int
) -> None:
    pending = pool.submit(lambda: client.settings("shop/"))
    call = cluster.take("Watch")
    batch(call, "SNAPSHOT", 1, a="1")
    settings = pending.result()
    limits.SETTINGS_SILENCE = silence
    call.send(kind=wire.CONFIG_BATCH_KIND_PROGRESS, to_revision=9, header=wire.ResponseHeader(age_ms=age_ms))
    assert cluster.next_request("Watch").resume_revision == 9
    assert settings.get() == {"a": "1"}


def test_a_start_uses_the_cache_then_a_stale_list_then_the_watch(
    cluster: Cluster, pool: Executor, tmp_path: Path
) -> None:
    with Client(cluster.addresses, id="web-1", cache=tmp_path, timeout=TIMEOUT) as client:
        pending = pool.submit(lambda: client.settings("shop/"))
        call = cluster.take("Watch")
        assert call.take().instance == "web-1"
        batch(call, "SNAPSHOT", 5, a="cached", password="hunter2")
        assert pending.result().get()["password"] == "hunter2"
    assert b"hunter2" not in next(tmp_path.iterdir()).read_bytes()
    limits.STALE_AFTER = limits.CACHE_AFTER = 0
    with Client(cluster.addresses, id="web-1", cache=tmp_path, timeout=TIMEOUT) as client:
        settings = client.settings("shop/")
        assert settings.get() == {"a": "cached"}
        cluster.take("List").respond(header=header(5), entries=entries(a="stale"), more=True)
        assert cluster.take("List").respond(header=header(5), entries=entries(b="2")).after_key == "shop/a"
        until(lambda: settings.get() == {"a": "stale", "b": "2"})
        batch(cluster.take("Watch"), "SNAPSHOT", 6, a="live")
        until(lambda: settings.get() == {"a": "live"})


def test_a_start_uses_the_cache_while_a_new_cluster_lacks_the_settings(
    cluster: Cluster, pool: Executor, tmp_path: Path
) -> None:
    with Client(cluster.addresses, cache=tmp_path, timeout=TIMEOUT) as client:
        pending = pool.submit(lambda: client.settings("shop/"))
        batch(cluster.take("Watch"), "SNAPSHOT", 5, a="cached")
        pending.result()
    limits.STALE_AFTER, limits.CACHE_AFTER = 0, TIMEOUT
    with Client(cluster.addresses, cache=tmp_path, timeout=TIMEOUT) as client:
        pending = pool.submit(lambda: client.settings("shop/"))
        call = cluster.take("Watch")
        assert call.take().cluster_id == "one"
        batch(call, "PROGRESS", 0)
        cluster.take("List").respond(header=header(1, "two"))
        assert pending.result().get() == {"a": "cached"}
        batch(call, "SNAPSHOT", 2, b="new")
        until(lambda: pending.result().get() == {"b": "new"})


@pytest.mark.parametrize("restarts", [False, True])
def test_the_cache_drops_a_new_secret_while_the_settings_are_invalid(
    cluster: Cluster, pool: Executor, tmp_path: Path, restarts: bool
) -> None:
    def parse(values: dict[str, str]) -> dict[str, str]:
        int(values["a"])
        return values

    limits.CACHE_WRITE_INTERVAL = 600
    invalid = entries(token="hunter2", a="invalid", b="1")
    invalid[0].secret = True
    events: Queue[object] = Queue()
    with Client(cluster.addresses, cache=tmp_path, timeout=TIMEOUT) as client:
        pending = pool.submit(lambda: client.settings("shop/", parse=parse, on_change=events.put, on_error=events.put))
        call = cluster.take("Watch")
        batch(call, "SNAPSHOT", 5, False, **{"token": "hunter2", "token/.next": "hunter2", "a": "1"})
        pending.result()
        until(lambda: any(tmp_path.glob("*.bin")))
        batch(call, "DELTA", 6, a="2")  # Waits for the next write.
        events.get(timeout=TIMEOUT)
        if not restarts:
            call.send(kind=wire.CONFIG_BATCH_KIND_DELTA, entries=invalid)
            assert isinstance(events.get(timeout=TIMEOUT), ValueError)
    if restarts:
        with Client(cluster.addresses, cache=tmp_path, timeout=TIMEOUT) as client:
            pending = pool.submit(lambda: client.settings("shop/", parse=parse))
            cluster.take("Watch").send(kind=wire.CONFIG_BATCH_KIND_SNAPSHOT, entries=invalid)
            assert isinstance(pending.exception(), ValueError)
    assert b"hunter2" not in next(tmp_path.iterdir()).read_bytes()
    limits.STALE_AFTER = limits.CACHE_AFTER = 0
    with Client(cluster.addresses, cache=tmp_path, timeout=TIMEOUT) as client:
        assert client.settings("shop/").get() == {"a": "2"}


def test_a_file_with_a_new_secret_is_deleted_if_it_cannot_be_written(
    cluster: Cluster, pool: Executor, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with Client(cluster.addresses, cache=tmp_path, timeout=TIMEOUT) as client:
        pending = pool.submit(lambda: client.settings("shop/"))
        call = cluster.take("Watch")
        batch(call, "SNAPSHOT", 5, token="hunter2")
        pending.result()
        until(lambda: any(tmp_path.glob("*.bin")))
        monkeypatch.setattr("rollcall_client._cache._replace", Mock(side_effect=OSError("the disk is full")))
        call.send(kind=wire.CONFIG_BATCH_KIND_DELTA, entries=[wire.ConfigEntry(key="shop/token", secret=True)])
        until(lambda: not any(tmp_path.iterdir()))


def test_consul_locks_are_omitted(client: Client, cluster: Cluster) -> None:
    lock = wire.ConfigEntry(key="shop/leader", lock=True)
    cluster.automatic["Watch"] = lambda call: call.send(kind=wire.CONFIG_BATCH_KIND_SNAPSHOT, entries=[lock])
    assert client.settings("shop/").get() == {}


@pytest.mark.parametrize("kind", [StopIteration, SystemExit, asyncio.CancelledError])
def test_updates_continue_after_a_special_exception_of_a_callback(
    client: Client, cluster: Cluster, pool: Executor, kind: type[BaseException]
) -> None:
    def parse(values: dict[str, str]) -> str:
        if not values["a"]:
            raise kind
        return values["a"]

    errors: Queue[Exception] = Queue()
    pending = pool.submit(
        lambda: client.settings("shop/", parse=parse, on_change=lambda _: parse({"a": ""}), on_error=errors.put)
    )
    call = cluster.take("Watch")
    batch(call, "SNAPSHOT", 1, a="1")
    settings = pending.result()
    batch(call, "DELTA", 2, a="")
    assert isinstance(errors.get(timeout=TIMEOUT).__cause__, kind)
    batch(call, "DELTA", 3, a="3")
    until(lambda: settings.get() == "3")
    batch(call, "DELTA", 4, a="4")
    until(lambda: settings.get() == "4")


@pytest.mark.parametrize("locks", [True, False])
def test_coroutines_overlap_with_a_warning_unless_they_lock(locks: bool, caplog: pytest.LogCaptureFixture) -> None:
    async def main() -> list[int]:
        applied: asyncio.Queue[int] = asyncio.Queue()
        turn = asyncio.Lock()

        async def apply(value: int) -> None:
            async with turn if locks else nullcontext():
                if value == 1:
                    await asyncio.sleep(0)
                applied.put_nowait(value)

        notify = listener("on_change", apply, asyncio.get_running_loop())
        notify(1)
        notify(2)
        return [await applied.get(), await applied.get()]

    assert asyncio.run(asyncio.wait_for(main(), TIMEOUT)) == ([1, 2] if locks else [2, 1])
    assert ("hold an asyncio.Lock" in caplog.text) != locks


def test_a_short_timeout_leaves_time_for_the_cache(cluster: Cluster, pool: Executor, tmp_path: Path) -> None:
    with Client(cluster.addresses, cache=tmp_path, timeout=TIMEOUT) as client:
        pending = pool.submit(lambda: client.settings("shop/"))
        batch(cluster.take("Watch"), "SNAPSHOT", 1, a="cached")
        pending.result()
        pool.submit(client.pick, "web")
        cluster.answer(target("cached"))
    limits.STALE_AFTER, limits.CACHE_AFTER, limits.SHORT_TIMEOUT = 2 * TIMEOUT, 4 * TIMEOUT, 1e6
    with Client(cluster.addresses, cache=tmp_path, timeout=TIMEOUT) as client:
        assert client.settings("shop/").get() == {"a": "cached"}
        assert client.pick("web").target.id == "cached"


def test_a_repeated_write_keeps_its_request_id(client: Client, cluster: Cluster, pool: Executor) -> None:
    pending = pool.submit(client.put_setting, "shop/size", "1")
    call = cluster.take("Put")
    request = call.take()
    call.fail()
    assert request.request_id
    # An explicit false would make a secret key plain.
    assert not request.HasField("secret")
    assert cluster.take("Put").respond(version=3) == request
    assert pending.result() == 3
