import asyncio
from concurrent.futures import Executor
from queue import Queue
from typing import Any
from unittest import mock

import pytest
from scripted import TIMEOUT, Call, Cluster, header, status, until, written

from rollcall_client import (
    Client,
    InvalidArgumentError,
    LostError,
    OutcomeUnknownError,
    Registration,
)
from rollcall_client import _limits as limits
from rollcall_client import _wire as wire

TTL = 3600
FILLED = wire.InstanceSpec(service="web", id="filled", endpoints=[wire.Endpoint(address="127.0.0.1", port=80)])


def register(client: Client, cluster: Cluster, pool: Executor, **options: Any) -> tuple[Registration, Call]:
    pending = pool.submit(client.register, "web", 80, ttl=TTL, **options)
    call, _ = cluster.open_session()
    written(call, incarnation=10, instance=FILLED)
    return pending.result(), call


def test_lost_responses_repeat_the_request_id_and_the_write(client: Client, cluster: Cluster, pool: Executor) -> None:
    pending = pool.submit(client.register, "web", 80, ttl=TTL)
    first = cluster.take("Session")
    request_id = first.take().open.request_id
    first.fail()
    second, opening = cluster.open_session()
    assert opening.request_id == request_id != ""
    assert second.member != first.member
    write = second.take().write
    second.fail()
    cluster.take("Session").fail()
    last, opening = cluster.open_session()
    assert (opening.session_id, opening.cluster_id, opening.attachment) == (7, "one", 3)
    assert written(last, incarnation=10) == write
    assert pending.result().incarnation == 10


def test_going_moves_the_session_without_ending_it(client: Client, cluster: Cluster, pool: Executor) -> None:
    _, call = register(client, cluster, pool)
    call.send(going=wire.SessionGoing())
    resumed, opening = cluster.open_session()
    assert resumed.member != call.member
    assert opening.session_id == 7
    until(lambda: resumed.pings)
    assert resumed.requests.empty()


@pytest.mark.parametrize("renews", [False, None])
def test_unrenewed_or_missing_pongs_move_the_session(
    client: Client, cluster: Cluster, pool: Executor, renews: bool | None
) -> None:
    _, first = register(client, cluster, pool)
    first.fail()
    call = cluster.take("Session")
    call.renews = renews
    limits.RESPONSE_TIMEOUT = 0.3
    call.send(opened=wire.SessionOpened(header=header(), session_id=7))
    assert cluster.next_request("Session").open.attachment >= 3
    limits.CLOSE_TIMEOUT = 0


def test_pings_continue_while_the_event_loop_is_blocked(client: Client, cluster: Cluster) -> None:
    calls: list[Call] = []

    def accept(call: Call) -> None:
        calls.append(call)
        call.send(opened=wire.SessionOpened(header=header(), session_id=7))
        call.send(written=wire.SessionWritten(sequence=1, results=[wire.SessionResult(incarnation=1)]))

    async def main() -> None:
        await client.aregister("web", 80, ttl=1)
        until(lambda: sum(call.pings for call in calls) >= 3)

    cluster.automatic["Session"] = accept
    asyncio.run(main())


@pytest.mark.parametrize("taken", [False, True])
def test_an_expired_session_is_restored_unless_the_id_is_taken(
    client: Client, cluster: Cluster, pool: Executor, taken: bool
) -> None:
    registration, call = register(client, cluster, pool)
    call.fail("NOT_FOUND", "UNKNOWN_SESSION")
    call, opening = cluster.open_session()
    rejected = {"status": wire.SESSION_RESULT_STATUS_REFUSED, "error_reason": "SUPERSEDED"}
    write = written(call, incarnation=20, **(rejected if taken else {}))
    assert (opening.session_id, write.sequence) == (0, 1)
    assert write.operations[0].register == wire.SessionRegister(
        instance=FILLED, mode=wire.SESSION_REGISTER_MODE_RESTORE, own_incarnation=10
    )
    until(lambda: registration.lost if taken else registration.incarnation == 20)


def test_a_restore_is_repeated_until_an_older_incarnation_expires(
    client: Client, cluster: Cluster, pool: Executor
) -> None:
    registration, call = register(client, cluster, pool)
    call.fail("NOT_FOUND", "UNKNOWN_SESSION")
    error = {"error_reason": "SUPERSEDED", "error_status": status("FAILED_PRECONDITION", "SUPERSEDED")}
    written(cluster.open_session()[0], incarnation=9, status=wire.SESSION_RESULT_STATUS_REFUSED, **error)
    assert written(cluster.open_session()[0], incarnation=20).operations[0].register.own_incarnation == 10
    until(lambda: registration.incarnation == 20)
    assert not registration.lost


def test_a_late_takeover_and_an_unknown_message_are_ignored(client: Client, cluster: Cluster, pool: Executor) -> None:
    registration, call = register(client, cluster, pool)
    call.send(lost=wire.SessionLost(incarnation=9))
    call.send()
    retired = pool.submit(registration.retire)
    assert written(call).operations[0].retire.key.id == "filled"
    retired.result()
    assert not registration.lost
    until(lambda: call.input_ended)


@pytest.mark.parametrize(("incarnation", "reason"), [(11, "SUPERSEDED"), (0, "UNKNOWN_INSTANCE")])
def test_a_loss_that_overtakes_the_result_is_final(
    client: Client, cluster: Cluster, pool: Executor, incarnation: int, reason: str
) -> None:
    losses: Queue[LostError] = Queue()
    pending = pool.submit(client.register, "web", 80, ttl=TTL, on_lost=losses.put)
    call, _ = cluster.open_session()
    call.send(lost={"incarnation": incarnation, "cause": 99})
    written(call, incarnation=10)
    assert losses.get(timeout=TIMEOUT).reason == reason
    pending.result().retire()
    until(lambda: call.input_ended)
    assert call.requests.empty()


def test_retire_is_repeated_but_never_restores(client: Client, cluster: Cluster, pool: Executor) -> None:
    registration, call = register(client, cluster, pool)
    retired = pool.submit(registration.retire)
    assert call.take().write.sequence == 2
    call.fail()
    call, _ = cluster.open_session()
    assert call.take().write.sequence == 2
    assert not retired.done()
    call.fail("NOT_FOUND", "UNKNOWN_SESSION")
    call, opening = cluster.open_session()
    assert (opening.session_id, written(call).operations[0].retire.incarnation) == (0, 10)
    retired.result()
    assert cluster.calls["Session"].empty()
    client.close()
    assert cluster.calls["Deregister"].empty()


@pytest.mark.parametrize("stage", ["resuming", "opening", "restoring"])
def test_close_deregisters_an_expired_instance(client: Client, cluster: Cluster, pool: Executor, stage: str) -> None:
    registration, call = register(client, cluster, pool)
    expired = ("NOT_FOUND", "UNKNOWN_SESSION")
    if stage == "resuming":
        call.fail()
    else:
        call.fail(*expired)
    call = cluster.open_session()[0] if stage == "restoring" else cluster.take("Session")
    call.take()
    closed = pool.submit(client.close)
    if stage == "resuming":
        until(lambda: registration._session is not None and registration._session._ending)
        call.fail(*expired)
    cluster.take("Deregister").fail()
    request = cluster.take("Deregister").respond()
    assert (request.key.service, request.key.id, request.incarnation) == ("web", "filled", 10)
    closed.result()


def test_a_rejection_names_the_field(client: Client, cluster: Cluster, pool: Executor) -> None:
    pending = pool.submit(client.register, "web", 80, ttl=TTL)
    cluster.take("Session").fail(
        "INVALID_ARGUMENT", "INVALID_FIELD", wire.BadRequest(field_violations=[{"field": "version"}])
    )
    with pytest.raises(InvalidArgumentError) as raised:
        pending.result()
    assert raised.value.field == "version"


def test_a_cancelled_registration_ends_its_session(client: Client, cluster: Cluster) -> None:
    async def main() -> Call:
        task = asyncio.create_task(client.aregister("web", 80, ttl=TTL))
        call, _ = await asyncio.to_thread(cluster.open_session)
        call.take()
        task.cancel()
        return call

    call = asyncio.run(main())
    until(lambda: call.input_ended)


def test_close_does_not_wait_again_after_an_unconfirmed_retirement(
    client: Client, cluster: Cluster, pool: Executor
) -> None:
    registration, call = register(client, cluster, pool)
    call.fail()
    cluster.take("Session")
    limits.STOP_GRACE, limits.CLOSE_TIMEOUT = 0, 600
    assert isinstance(pool.submit(registration.retire, 0).exception(TIMEOUT / 2), OutcomeUnknownError)
    pool.submit(client.close).result(TIMEOUT)


def test_an_update_is_repeated_and_restored_unless_it_is_rejected(
    client: Client, cluster: Cluster, pool: Executor
) -> None:
    registration, call = register(client, cluster, pool)
    pending = pool.submit(registration.update, status="down", metadata={"a": "b"})
    write = call.take().write
    call.fail()
    call, _ = cluster.open_session()
    assert written(call) == write
    pending.result()
    pending = pool.submit(registration.update, tags=[""])
    call.take()
    call.fail("INVALID_ARGUMENT", "INVALID_FIELD")
    assert isinstance(pending.exception(), InvalidArgumentError)
    cluster.take("Session").fail("NOT_FOUND", "UNKNOWN_SESSION")
    spec = written(cluster.open_session()[0], incarnation=20).operations[0].register.instance
    assert (spec.id, spec.status, spec.metadata, spec.tags) == ("filled", wire.INSTANCE_STATUS_DOWN, {"a": "b"}, [])
    until(lambda: registration.incarnation == 20)


def test_metadata_that_a_full_cluster_rejects_holds_back_no_status(
    client: Client, cluster: Cluster, pool: Executor
) -> None:
    registration, call = register(client, cluster, pool)
    growing = pool.submit(registration.update, metadata={"a": "b"})
    call.take()
    down = pool.submit(registration.update, status="down")
    call.fail("RESOURCE_EXHAUSTED", "OVERLOADED")
    assert getattr(growing.exception(), "reason", "") == "OVERLOADED"
    spec = written(cluster.open_session()[0]).operations[0].update.instance
    assert (spec.status, spec.metadata) == (wire.INSTANCE_STATUS_DOWN, {})
    down.result()


def test_a_status_outlasts_a_rejection_that_its_caller_did_not_see(
    client: Client, cluster: Cluster, pool: Executor
) -> None:
    registration, call = register(client, cluster, pool)
    with mock.patch("rollcall_client._session.wait", return_value=False), pytest.raises(OutcomeUnknownError):
        registration.update(status="down", metadata={"a": "b"})
    call.take()
    call.fail("RESOURCE_EXHAUSTED", "OVERLOADED")
    spec = written(cluster.open_session()[0]).operations[0].update.instance
    assert (spec.status, spec.metadata) == (wire.INSTANCE_STATUS_DOWN, {})


def test_a_restore_has_the_unconfirmed_changes_unless_they_are_rejected(
    client: Client, cluster: Cluster, pool: Executor
) -> None:
    registration, call = register(client, cluster, pool)
    pending = pool.submit(registration.update, metadata={"role": "standby"})
    call.take()
    call.fail("NOT_FOUND", "UNKNOWN_SESSION")
    cluster.take("Session").fail("RESOURCE_EXHAUSTED", "OVERLOADED")
    call, _ = cluster.open_session()
    assert call.take().write.operations[0].register.instance.metadata == {"role": "standby"}
    call.fail("RESOURCE_EXHAUSTED", "OVERLOADED")
    call, _ = cluster.open_session()
    spec = written(call, incarnation=20).operations[0].register.instance
    assert (spec.id, spec.metadata) == ("filled", {})
    assert written(call).operations[0].update.instance.metadata == {"role": "standby"}
    pending.result()
