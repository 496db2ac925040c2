from concurrent.futures import Executor
from queue import Queue

from scripted import TIMEOUT, Cluster, status, target, written

from rollcall_client import AccessError, Client, Endpoint, HealthCheck, Instance
from rollcall_client import _wire as wire


def put(name: str) -> wire.WatchEvent:
    return wire.WatchEvent(kind=wire.WATCH_EVENT_KIND_PUT, instance={"spec": {"id": name}})


def test_a_check_may_use_a_further_endpoint(client: Client, cluster: Cluster, pool: Executor) -> None:
    endpoints, check = [Endpoint("admin", 81, "https")], HealthCheck("http", "/health", endpoint="admin")
    pool.submit(client.register, "web", 80, address="::1", endpoints=endpoints, check=check, ttl=3600)
    spec = written(cluster.open_session()[0], incarnation=1).operations[0].register.instance
    assert [(each.name, each.address, each.port) for each in spec.endpoints] == [
        ("main", "::1", 80),
        ("admin", "::1", 81),
    ]
    assert (spec.check.endpoint, spec.check.path, spec.check.tls) == ("admin", "/health", True)


def test_calls_filter_by_version_and_metadata(client: Client, cluster: Cluster, pool: Executor) -> None:
    pool.submit(client.pick, "web", version_range="^2", metadata={"tier": "gold"})
    sent = cluster.answer(target("a"))[1].open.query.filter
    assert (sent.version_range, sent.metadata[0].key, sent.metadata[0].values) == ("^2", "tier", ["gold"])


def test_a_list_has_all_pages(client: Client, cluster: Cluster, pool: Executor) -> None:
    pending = pool.submit(client.instances, "web")
    cluster.take("Discover").respond(instances=[{"spec": {"id": "a"}}], next_page_token="next")
    drained = {"spec": {"id": "b"}, "condition": {"drain": {"reason": "repair"}}}
    assert cluster.take("Discover").respond(instances=[drained]).page_token == "next"
    assert [(each.id, each.callable) for each in pending.result()] == [("a", True), ("b", False)]


def test_a_watch_applies_whole_batches_and_outlasts_its_member(
    client: Client, cluster: Cluster, pool: Executor
) -> None:
    changes: Queue[list[Instance]] = Queue()
    pending = pool.submit(client.watch, "web", on_change=changes.put)
    call = cluster.take("Registry/Watch")
    call.take()
    call.send(kind=wire.WATCH_BATCH_KIND_SNAPSHOT, events=[put("b")], more=True)
    call.send(kind=wire.WATCH_BATCH_KIND_SNAPSHOT, events=[put("a")], to_revision=4)
    assert call.take().ack.revision == 4
    assert [each.id for each in pending.result().get()] == ["a", "b"]
    call.send(kind=wire.WATCH_BATCH_KIND_DELTA, events=[{"kind": wire.WATCH_EVENT_KIND_LEAVES, "key": {"id": "a"}}])
    assert [each.id for each in changes.get(timeout=TIMEOUT)] == ["b"]
    call.fail()
    call = cluster.take("Registry/Watch")
    assert [each.id for each in pending.result().get()] == ["b"]
    call.send(kind=wire.WATCH_BATCH_KIND_SNAPSHOT, events=[put("c")])
    assert [each.id for each in changes.get(timeout=TIMEOUT)] == ["c"]


def test_a_rejected_watch_raises(client: Client, cluster: Cluster, pool: Executor) -> None:
    pending = pool.submit(client.watch, "web")
    denied = status("PERMISSION_DENIED", "PERMISSION_DENIED")
    cluster.take("Registry/Watch").send(kind=wire.WATCH_BATCH_KIND_ENDED, error_status=denied)
    assert isinstance(pending.exception(), AccessError)
