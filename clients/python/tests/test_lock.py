import asyncio
import sys
import time
from concurrent.futures import Executor
from queue import Queue
from typing import Any

import pytest
from scripted import TIMEOUT, Cluster, header

from rollcall_client import (
    Client,
    Lock,
    LockedError,
    LostError,
    OutcomeUnknownError,
)
from rollcall_client import _wire as wire

TTL = 3600


def grant(cluster: Cluster, lease_id: int = 3) -> Any:
    return cluster.take("GrantLease").respond(header=header(), lease_id=lease_id)


def revoked(cluster: Cluster) -> Any:
    assert cluster.take("RenewLease").respond().cluster_id == "one"
    return cluster.take("RevokeLease").respond().lease_id


def acquire(lock: Lock, cluster: Cluster, pool: Executor) -> Lock:
    pending = pool.submit(lock.acquire)
    grant(cluster)
    cluster.take("Lock").respond(fence=12)
    return pending.result()


def test_retries_keep_the_request_id_and_the_lease(client: Client, cluster: Cluster, pool: Executor) -> None:
    lock = client.lock("report", ttl=TTL)
    pending = pool.submit(lock.acquire)
    call = cluster.take("GrantLease")
    request = call.take()
    call.fail("RESOURCE_EXHAUSTED", "OVERLOADED", wire.RetryInfo(retry_delay={"nanos": 1000}))
    assert grant(cluster).request_id == request.request_id != ""
    cluster.take("Lock").fail()
    cluster.take("RenewLease").respond()
    assert cluster.take("Lock").respond(fence=12).lease_id == 3
    assert (pending.result().fence, lock.held) == (12, True)
    with pytest.raises(RuntimeError, match="in use"):
        lock.acquire()
    pool.submit(lock.release)
    assert revoked(cluster) == 3
    assert not lock.held


def test_a_busy_lock_raises_and_frees_its_lease(client: Client, cluster: Cluster, pool: Executor) -> None:
    pending = pool.submit(client.lock("report", ttl=TTL, wait=0).acquire)
    grant(cluster)
    call = cluster.take("Lock")
    assert call.take().HasField("wait_ms")
    call.fail("FAILED_PRECONDITION", "LOCKED")
    assert isinstance(pending.exception(), LockedError)
    assert revoked(cluster) == 3


def test_a_waiter_whose_lease_ended_queues_again(client: Client, cluster: Cluster, pool: Executor) -> None:
    pending = pool.submit(client.lock("report", ttl=TTL).acquire)
    grant(cluster)
    cluster.take("Lock").fail("NOT_FOUND", "UNKNOWN_LEASE")
    cluster.take("RenewLease").fail("NOT_FOUND", "UNKNOWN_LEASE")
    grant(cluster, 4)
    assert cluster.take("Lock").respond(fence=12).lease_id == 4
    assert pending.result().held
    assert cluster.calls["RevokeLease"].empty()


def test_a_paused_holder_sees_the_loss_while_a_third_remains(
    client: Client, cluster: Cluster, pool: Executor, monkeypatch: pytest.MonkeyPatch
) -> None:
    now = 0
    monkeypatch.setattr("rollcall_client._lease.monotonic", lambda: now)
    pending = pool.submit(client.lock("report", ttl=TTL).acquire)
    call = cluster.take("GrantLease")
    now = 100  # The lease counts from the request, not from the response.
    call.respond(lease_id=3)
    cluster.take("Lock").respond(fence=12)
    lock = pending.result()
    now = 2399
    lock.check()
    now = 2400
    with pytest.raises(LostError):
        lock.check()


@pytest.mark.parametrize("ended", [False, True])
def test_a_lost_lock_is_reported_and_never_restored(
    client: Client, cluster: Cluster, pool: Executor, monkeypatch: pytest.MonkeyPatch, ended: bool
) -> None:
    now = 0
    monkeypatch.setattr("rollcall_client._lease.monotonic", lambda: now)
    losses: Queue[LostError] = Queue()
    pending = pool.submit(client.lock("report", ttl=TTL, on_lost=losses.put).acquire)
    call = cluster.take("GrantLease")
    now = 1200  # The first renewal is due.
    call.respond(lease_id=3)
    cluster.take("Lock").respond(fence=12)
    lock, renewal = pending.result(), cluster.take("RenewLease")
    if ended:
        renewal.fail("NOT_FOUND", "UNKNOWN_LEASE")
    else:
        now = 2400
        renewal.respond()
    assert "report" in str(losses.get(timeout=TIMEOUT))
    assert not lock.held
    lock.release()
    assert all(calls.empty() for calls in cluster.calls.values())


def test_close_signals_the_loss(client: Client, cluster: Cluster, pool: Executor) -> None:
    losses: list[LostError] = []
    lock = acquire(client.lock("report", ttl=TTL, on_lost=losses.append), cluster, pool)
    client.close()
    assert (lock.held, len(losses)) == (False, 1)


def test_a_cancelled_waiter_leaves_the_queue(client: Client, cluster: Cluster) -> None:
    async def main() -> None:
        task = asyncio.create_task(client.lock("report", ttl=TTL).aacquire())
        await asyncio.to_thread(grant, cluster)
        cluster.take("Lock")
        task.cancel()

    asyncio.run(main())
    assert revoked(cluster) == 3


def test_an_unconfirmed_write_has_an_unknown_outcome(
    client: Client, cluster: Cluster, pool: Executor, monkeypatch: pytest.MonkeyPatch
) -> None:
    now = 0
    monkeypatch.setattr("rollcall_client._members.monotonic", lambda: now)
    pending = pool.submit(client.lock("report").acquire)
    call = cluster.take("GrantLease")
    now = 45
    call.fail("UNAVAILABLE", "OUTCOME_UNKNOWN")
    assert isinstance(pending.exception(), OutcomeUnknownError)


def test_a_frozen_clock_loses_no_lock(client: Client, cluster: Cluster, pool: Executor) -> None:
    lock = acquire(client.lock("report", ttl=TTL), cluster, pool)
    real = time.monotonic
    with pytest.MonkeyPatch.context() as patch:
        # Like freezegun.
        for name, module in list(sys.modules.items()):
            if name.startswith(("time", "rollcall_client")) and getattr(module, "monotonic", None) is real:
                patch.setattr(module, "monotonic", lambda: real() + 2 * TTL)
        assert lock.held
